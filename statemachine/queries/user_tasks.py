"""Reading UserTaskDefs and UserTaskRuns."""

from konik.api.pb.ids_pb2 import UserTaskDefId, UserTaskRunId
from konik.api.pb.queries_pb2 import (
    ListUserTaskRunRequest,
    SearchUserTaskDefRequest,
    SearchUserTaskRunRequest,
    UserTaskDefIdList,
    UserTaskRunIdList,
    UserTaskRunList,
)
from konik.api.pb.security_pb2 import ACL_USER_TASK, READ
from konik.api.pb.user_task_pb2 import UserTaskDef, UserTaskRun
from konik.api.pb.user_task_requests_pb2 import GetLatestUserTaskDefRequest
from konik.statemachine.context import Reader
from konik.statemachine.definitions import StoredDefinitions
from konik.statemachine.indexing import indexes
from konik.statemachine.limits import PAGE_ENTRIES_MIN
from konik.statemachine.queries.form_masks import FormMasks
from konik.statemachine.queries.shared.lookups import get, require_natural
from konik.statemachine.queries.shared.pagination import beginning_with, created, everything, fill, in_key
from konik.statemachine.registry import query
from konik.statemachine.rejection import invalid, not_found
from konik.statemachine.storage import keys
from konik.statemachine.storage.tables import USER_TASK_DEFS, USER_TASK_RUNS, user_task_def_key, user_task_run_key


@query("GetUserTaskDef", UserTaskDefId, (ACL_USER_TASK, READ))
def get_user_task_def(reader: Reader, request: UserTaskDefId) -> UserTaskDef:
    missing = f"Couldn't find UserTaskDef {request.name} version {request.version}"
    require_natural(request.version, missing=missing)
    return get(reader, USER_TASK_DEFS, user_task_def_key(reader.tenant, request), missing)


@query("GetLatestUserTaskDef", GetLatestUserTaskDefRequest, (ACL_USER_TASK, READ))
def get_latest_user_task_def(reader: Reader, request: GetLatestUserTaskDefRequest) -> UserTaskDef:
    found = StoredDefinitions(reader).user_task_def(request.name, None)
    if found is None:
        raise not_found(f"Couldn't find UserTaskDef {request.name}")
    return found


@query("SearchUserTaskDef", SearchUserTaskDefRequest, (ACL_USER_TASK, READ))
def search_user_task_def(reader: Reader, request: SearchUserTaskDefRequest) -> UserTaskDefIdList:
    """Finds UserTaskDefs, ordered by name and version."""
    name = keys.text(request.name) if request.name else keys.text_prefix(request.prefix)
    wanted = everything(indexes.user_task_defs(reader.tenant) + name)
    return fill(
        reader, request, UserTaskDefIdList(), wanted, pick=beginning_with(request.prefix, UserTaskDefId.FromString)
    )


@query("GetUserTaskRun", UserTaskRunId, (ACL_USER_TASK, READ))
def get_user_task_run(reader: Reader, request: UserTaskRunId) -> UserTaskRun:
    task = get(reader, USER_TASK_RUNS, user_task_run_key(reader.tenant, request))
    FormMasks(reader).hide_from_viewer(task)
    return task


@query("ListUserTaskRuns", ListUserTaskRunRequest, (ACL_USER_TASK, READ))
def list_user_task_runs(reader: Reader, request: ListUserTaskRunRequest) -> UserTaskRunList:
    prefix = keys.wf_run(reader.tenant, request.wf_run_id) + keys.PART_USER_TASK_RUN
    page = fill(reader, request, UserTaskRunList(), everything(prefix))
    FormMasks(reader).hide_from_viewer(*page.results)
    return page


@query("SearchUserTaskRun", SearchUserTaskRunRequest, (ACL_USER_TASK, READ), "user_task_def_name")
def search_user_task_run(reader: Reader, request: SearchUserTaskRunRequest) -> UserTaskRunIdList:
    """Finds UserTaskRuns in the order of their creation. A finished one is found by its last assignee."""
    criteria = ("status", "user_task_def_name", "user_id", "user_group")
    status, name, user, group = (getattr(request, it) if request.HasField(it) else None for it in criteria)
    if status is None and name is None and user is None and group is None:
        raise invalid(f"Must provide at least one search criteria: {', '.join(criteria)}")
    if not in_key(status):
        return UserTaskRunIdList()
    prefix = indexes.user_task_runs(reader.tenant, status, name, user, group)
    return fill(reader, request, UserTaskRunIdList(), created(prefix, request), at_least=PAGE_ENTRIES_MIN)
