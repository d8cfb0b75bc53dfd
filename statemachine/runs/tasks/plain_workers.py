"""Records which tasks have a *plain* worker: one that sends heartbeats and, like LittleHorse's, has no extensions.

A plain worker can poll only for the default queue and the first revision. Only partition 0 gets heartbeats, so the
other partitions copy the record like any definition.
"""

from collections.abc import Iterator

from konik.api.pb.ids_pb2 import TaskDefId
from konik.api.pb.internal_pb2 import Ticket
from konik.api.pb.task_requests_pb2 import TaskWorkerMetadata
from konik.api.pb.task_run_pb2 import TaskRun
from konik.statemachine import messages
from konik.statemachine.context import Context, Reader
from konik.statemachine.runs.tasks import revisions
from konik.statemachine.storage import keys
from konik.statemachine.storage.tables import (
    PLAIN_TASKS,
    TASK_WORKERS,
    plain_task_key,
    task_worker_key,
    task_workers_prefix,
)
from konik.statemachine.topology import routing


def heartbeats_of(reader: Reader, task_def: str) -> Iterator[TaskWorkerMetadata]:
    """Yields all workers of the task that send heartbeats."""
    prefix = task_workers_prefix(reader.tenant, task_def)
    return (TASK_WORKERS.parse(raw) for _, raw in reader.scan(prefix, keys.after(prefix)))


def is_plain(worker: TaskWorkerMetadata) -> bool:
    """A record from before version 6 has no node, and does not say what its worker can serve."""
    return bool(worker.node) and not worker.has_extensions


def exist(reader: Reader, task_def: str) -> bool:
    return reader.txn.get(plain_task_key(reader.tenant, task_def)) is not None


def can_serve(reader: Reader, task_run: TaskRun) -> bool:
    return not _needs_extensions(task_run) and exist(reader, task_run.task_def_id.name)


def _needs_extensions(wanted: TaskRun | Ticket) -> bool:
    return bool(wanted.queue) or wanted.task_def_revision > revisions.FIRST


def on_polls(context: Context, alike: list[Ticket]) -> None:
    """Notes that workers are not plain after all, if these tickets of one queue and revision show it."""
    if _needs_extensions(alike[0]) and exist(context, task_def := alike[0].task_def):
        for id in dict.fromkeys(ticket.worker_id for ticket in alike):
            worker = context.load(TASK_WORKERS, key := task_worker_key(context.tenant, task_def, id))
            if worker is not None and is_plain(worker):
                worker.has_extensions = True
                context.save(TASK_WORKERS, key, worker)
                review(context, task_def)


def review(context: Context, task_def: str) -> None:
    """Call it when a plain worker comes or goes."""
    context.send(_on_workers_changed, TaskDefId(name=task_def))


@messages.on("ReviewPlainWorkers", TaskDefId)
def _on_workers_changed(context: Context, id: TaskDefId) -> None:
    # The new partition of a split inherits the heartbeats, which then expire.
    if routing.own_number(context.txn) == routing.DEFINITIONS:
        has_any = any(map(is_plain, heartbeats_of(context, id.name)))
        if has_any != exist(context, id.name):
            context.save(PLAIN_TASKS, plain_task_key(context.tenant, id.name), id if has_any else None)
