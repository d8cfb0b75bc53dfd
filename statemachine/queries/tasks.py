"""Reads and searches of TaskRuns, their checkpoints, and the workers that serve them."""

from collections.abc import Iterator

from konik.api.pb.enums_pb2 import TASK_RUNNING, TASK_SCHEDULED, TASK_TIMEOUT
from konik.api.pb.ids_pb2 import CheckpointId, TaskDefId, TaskRunId
from konik.api.pb.queries_pb2 import ListTaskRunsRequest, SearchTaskRunRequest, TaskRunIdList, TaskRunList
from konik.api.pb.security_pb2 import ACL_TASK, ACL_TASK_WORKER_GROUP, ACL_WORKFLOW, READ, RUN
from konik.api.pb.task_requests_pb2 import TaskWorkerGroup, TaskWorkerMetadata
from konik.api.pb.task_run_pb2 import Checkpoint, TaskRun
from konik.statemachine import limits, meta
from konik.statemachine.context import Reader
from konik.statemachine.indexing import indexes
from konik.statemachine.limits import PAGE_ENTRIES_MIN
from konik.statemachine.queries import calls
from konik.statemachine.queries.shared.lookups import get, require_natural
from konik.statemachine.queries.shared.masks import visible
from konik.statemachine.queries.shared.pagination import created, everything, fill, in_key
from konik.statemachine.registry import query
from konik.statemachine.rejection import Rejection, failed_precondition
from konik.statemachine.runs.tasks import plain_workers, presence
from konik.statemachine.security import carriers
from konik.statemachine.storage import keys
from konik.statemachine.storage.encoding import set_timestamp
from konik.statemachine.storage.tables import (
    CHECKPOINTS,
    TASK_DEFS,
    TASK_RUNS,
    TASK_WORKER_GROUPS,
    checkpoint_key,
    task_def_key,
    task_run_key,
    task_worker_group_key,
)
from konik.statemachine.values.value import MASK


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
    tasks = carriers.tasks(reader.txn, reader.tenant, request.task_def_name)
    groups = [indexes.task_runs(reader.tenant, each, status) for each in tasks]
    scan = calls.scheduled(reader, *tasks) if status == TASK_SCHEDULED else calls.union(reader, groups, groups[0])
    return fill(reader, request, TaskRunIdList(), created(groups[0], request), scan=scan, at_least=PAGE_ENTRIES_MIN)


@query("GetCheckpoint", CheckpointId, (ACL_TASK, READ), "task_run")
def get_checkpoint(reader: Reader, request: CheckpointId) -> Checkpoint:
    """A masked checkpoint, or one of a masked TaskRun, is shown only to a possible worker of the running attempt.

    Raises FAILED_PRECONDITION if the worker of an attempt that has timed out could take the mask for the value.
    """
    require_natural(request.checkpoint_number)
    checkpoint = get(reader, CHECKPOINTS, checkpoint_key(reader.tenant, request))
    task_run = reader.load(TASK_RUNS, task_run_key(reader.tenant, request.task_run))
    if task_run is None or not (task_run.masked or checkpoint.masked):
        return checkpoint
    if _may_run(reader, task_run):
        if task_run.status == TASK_RUNNING:
            return checkpoint
        if any(each.status == TASK_TIMEOUT for each in task_run.attempts):
            raise failed_precondition(
                "the TaskRun is masked, so its checkpoints can be read only while an attempt runs"
            )
    checkpoint.value.CopyFrom(MASK)
    if checkpoint.HasField("logs"):
        checkpoint.logs = MASK.str
    return checkpoint


def _may_run(reader: Reader, task_run: TaskRun) -> bool:
    """Returns whether the caller may run the task. It could then poll for it, and get its masked inputs anyway."""
    try:
        reader.require((ACL_TASK, RUN), task_run.task_def_id.name)
    except Rejection:
        return False
    return True


@query("GetTaskWorkerGroup", TaskDefId, (ACL_TASK_WORKER_GROUP, READ))
def get_task_worker_group(reader: Reader, request: TaskDefId) -> TaskWorkerGroup:
    """Returns the group with as many workers as fit into one answer, because this RPC has no pagination.

    Raises NOT_FOUND until a worker has registered for the TaskDef.
    """
    workers, size = dict[str, TaskWorkerMetadata](), 0
    polled = TaskWorkerMetadata(hosts=meta.hosts(reader.txn))
    for worker in workers_of(reader, request.name):
        size += 2 * worker.ByteSize() + polled.ByteSize()  # The worker's id is also the map's key.
        if size > limits.PAGE_BYTES_MAX:
            break
        worker.MergeFrom(polled)
        workers[worker.task_worker_id] = worker
    key = task_worker_group_key(reader.tenant, request.name)
    if workers and reader.txn.get(key) is None:  # Workers with shared polls store no group.
        group = TaskWorkerGroup(created_at=get(reader, TASK_DEFS, task_def_key(reader.tenant, request.name)).created_at)
        group.id.task_def_id.CopyFrom(request)
    else:
        group = get(reader, TASK_WORKER_GROUPS, key)
    group.MergeFrom(TaskWorkerGroup(task_workers=workers))
    return group


def workers_of(reader: Reader, task_def: str) -> Iterator[TaskWorkerMetadata]:
    """Yields the workers that send heartbeats, and those that are connected with shared polls."""
    yield from plain_workers.heartbeats_of(reader, task_def)
    for record in presence.serving(reader, task_def):
        worker = TaskWorkerMetadata(task_worker_id=record.worker_id)
        set_timestamp(worker.latest_heartbeat, reader.now_ms + reader.lag_ms)
        yield worker
