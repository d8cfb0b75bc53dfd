"""Task workers: the validation of their polls, and RegisterTaskWorker, which is also their heartbeat."""

from google.protobuf.message import Message

from konik.api.pb.internal_pb2 import TaskWorkerRef, Timer
from konik.api.pb.security_pb2 import ACL_TASK, ACL_WORKFLOW, READ
from konik.api.pb.task_requests_pb2 import (
    PollTaskRequest,
    RegisterTaskWorkerRequest,
    RegisterTaskWorkerResponse,
    TaskSet,
    TaskWorkerGroup,
    TaskWorkerMetadata,
)
from konik.statemachine import limits, meta, version
from konik.statemachine.context import Context
from konik.statemachine.registry import Traits, command, stream
from konik.statemachine.rejection import invalid
from konik.statemachine.runs.tasks import plain_workers, presence
from konik.statemachine.storage import keys
from konik.statemachine.storage.encoding import milliseconds, set_timestamp
from konik.statemachine.storage.tables import (
    TASK_DEFS,
    TASK_WORKER_GROUPS,
    TASK_WORKERS,
    task_def_key,
    task_worker_group_key,
    task_worker_key,
    task_workers_prefix,
)
from konik.statemachine.timing import timers

stream("PollTask", PollTaskRequest, (ACL_TASK, READ), "task_def_id")


def check_poll(request: PollTaskRequest) -> None:
    """Raises INVALID_ARGUMENT if a string of the poll is too long for a ticket."""
    _check_text("client_id", request.client_id)
    _check_text("task_def_id", request.task_def_id.name)
    _check_text("task_worker_version", request.task_worker_version)
    if request.HasField("shared"):
        raise invalid("only a node may set `shared` in a poll; name the tasks in the first message of a Work stream")


def check_task_set(tasks: TaskSet) -> None:
    """Raises INVALID_ARGUMENT unless the set can be stored."""
    count, most, bytes_max = len(tasks.queues), limits.TASK_SET_QUEUES_MAX, limits.TASK_SET_BYTES_MAX
    if not 0 < count <= most or tasks.ByteSize() > bytes_max:
        size = f"{count:,} queues in {tasks.ByteSize():,} bytes"
        raise invalid(f"`tasks` has {size}; it needs 1 to {most:,} queues in at most {bytes_max:,} bytes")
    if len({(each.task_def, each.queue) for each in tasks.queues}) < count:
        raise invalid("`tasks` has a queue twice")
    for each in tasks.queues:
        _check_text("task_def", each.task_def)
        if not each.task_def or "/" in each.task_def:
            raise invalid(f"`tasks` has {each.task_def!r}, which is not the name of a TaskDef")


def _check_text(what: str, text: str) -> None:
    size = len(text.encode())
    if size > limits.WORKER_TEXT_BYTES_MAX:
        raise invalid(f"{what} has {size} bytes; {limits.WORKER_TEXT_BYTES_MAX} at most")


@command(
    "RegisterTaskWorker",
    RegisterTaskWorkerRequest,
    (ACL_WORKFLOW, READ),
    "task_def_id",
    traits=Traits(from_worker=True, idempotent=True),
)
def register_task_worker(context: Context, request: RegisterTaskWorkerRequest) -> RegisterTaskWorkerResponse:
    """Records the worker, and tells it to poll every node. If a node dies, the worker's other streams continue."""
    name, id = request.task_def_id.name, request.task_worker_id
    _check_text("task_worker_id", id)
    _check_text("task_def_id", name)
    if not request.only_hosts:
        _record_heartbeat(context, name, id)
    return RegisterTaskWorkerResponse(your_hosts=meta.hosts(context.txn), is_cluster_healthy=True)


def _record_heartbeat(context: Context, name: str, id: str) -> None:
    _ensure_group(context, name)
    key = task_worker_key(context.tenant, name, id)
    worker = context.load(TASK_WORKERS, key)
    if worker is None:
        worker = TaskWorkerMetadata(task_worker_id=id)
        _start_silence_timer(context, TaskWorkerRef(task_def=name, worker_id=id), context.now_ms)
        presence.review_versions(context, name)
    set_timestamp(worker.latest_heartbeat, context.now_ms)
    _record_sender(context, name, worker)
    context.save(TASK_WORKERS, key, worker)


def _record_sender(context: Context, task_def: str, worker: TaskWorkerMetadata) -> None:
    """A request id is one of Konik's extensions, which its workers of every release use."""
    if not version.PLAIN_WORKERS.is_active(context.txn):
        return
    assert context.command is not None
    was_plain = plain_workers.is_plain(worker)
    worker.node = context.command.id.node
    worker.has_extensions |= context.command.client_id is not None
    if plain_workers.is_plain(worker) != was_plain:
        plain_workers.review(context, task_def)


def _ensure_group(context: Context, task_def: str) -> None:
    key = task_worker_group_key(context.tenant, task_def)
    if context.load(TASK_WORKER_GROUPS, key) is None:
        group = TaskWorkerGroup()
        group.id.task_def_id.name = task_def
        set_timestamp(group.created_at, context.now_ms)
        context.save(TASK_WORKER_GROUPS, key, group)


def _start_silence_timer(context: Context, worker: TaskWorkerRef, heartbeat_ms: int) -> None:
    """Starts a timer for the time at which the worker will have been silent for too long."""
    owner = task_worker_key(context.tenant, worker.task_def, worker.worker_id)
    timers.start(context, heartbeat_ms + limits.WORKER_SILENT_S_MAX * 1000, owner, Timer(task_worker_silence=worker))


@timers.on("task_worker_silence")
def _on_silence_timer(context: Context, subject: Message, created_ms: int) -> None:
    assert isinstance(subject, TaskWorkerRef)
    key = task_worker_key(context.tenant, subject.task_def, subject.worker_id)
    worker = context.load(TASK_WORKERS, key)
    if worker is None:
        return
    heartbeat_ms = milliseconds(worker.latest_heartbeat)
    if heartbeat_ms <= context.now_ms - limits.WORKER_SILENT_S_MAX * 1000:
        context.remove(TASK_WORKERS, key)
        _delete_unused_group(context, subject.task_def)
        presence.review_versions(context, subject.task_def)
        if plain_workers.is_plain(worker):
            plain_workers.review(context, subject.task_def)
    else:
        _start_silence_timer(context, subject, heartbeat_ms)


def _delete_unused_group(context: Context, task_def: str) -> None:
    """Deletes the group if it has neither a TaskDef nor workers. Otherwise it is deleted with its TaskDef."""
    workers = task_workers_prefix(context.tenant, task_def)
    if context.load(TASK_DEFS, task_def_key(context.tenant, task_def)) is None:
        if context.first(workers, keys.after(workers)) is None:
            context.remove(TASK_WORKER_GROUPS, task_worker_group_key(context.tenant, task_def))
