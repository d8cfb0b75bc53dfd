"""Reading TaskRuns."""

from konik.api.pb.ids_pb2 import TaskRunId
from konik.api.pb.queries_pb2 import ListTaskRunsRequest, SearchTaskRunRequest, TaskRunIdList, TaskRunList
from konik.api.pb.security_pb2 import ACL_TASK, ACL_WORKFLOW, READ
from konik.api.pb.task_run_pb2 import TaskRun
from konik.statemachine.context import Reader
from konik.statemachine.indexing import indexes
from konik.statemachine.limits import PAGE_ENTRIES_MIN
from konik.statemachine.queries.shared.lookups import get
from konik.statemachine.queries.shared.masks import visible
from konik.statemachine.queries.shared.pagination import created, everything, fill, in_key
from konik.statemachine.registry import query
from konik.statemachine.storage import keys
from konik.statemachine.storage.tables import TASK_RUNS, task_run_key


@query("GetTaskRun", TaskRunId, (ACL_WORKFLOW, READ), "wf_run_id")
def get_task_run(reader: Reader, request: TaskRunId) -> TaskRun:
    return visible(get(reader, TASK_RUNS, task_run_key(reader.tenant, request)))


@query("ListTaskRuns", ListTaskRunsRequest, (ACL_TASK, READ))
def list_task_runs(reader: Reader, request: ListTaskRunsRequest) -> TaskRunList:
    prefix = keys.wf_run(reader.tenant, request.wf_run_id) + keys.PART_TASK_RUN
    return visible(fill(reader, request, TaskRunList(), everything(prefix)))


@query("SearchTaskRun", SearchTaskRunRequest, (ACL_TASK, READ), "task_def_name")
def search_task_run(reader: Reader, request: SearchTaskRunRequest) -> TaskRunIdList:
    """Finds TaskRuns in the order in which they were scheduled. The status is the TaskRun's, not an attempt's."""
    status = request.status if request.HasField("status") else None
    if not in_key(status):
        return TaskRunIdList()
    prefix = indexes.task_runs(reader.tenant, request.task_def_name, status)
    return fill(reader, request, TaskRunIdList(), created(prefix, request), at_least=PAGE_ENTRIES_MIN)
