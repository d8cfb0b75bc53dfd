"""Knows which workers are connected to the cluster, and notices those that are lost. Each partition does so by itself.

A worker with shared polls has one record, and one *connection* for each of its streams. A connection is a ticket that
never gets a task, so it ends with its stream, its node or the term, and its node submits it again as for any ticket.

A worker without a connection is checked a few times, and is lost if it misses all checks. Each check is timed from the
entry that made the previous one. An election or a stop of the whole cluster therefore costs at most one.

Whenever a connection starts or ends, the worker is asked about its attempts. A connection ends after the last
assignment to its stream. The start covers a worker that could not be asked then.
"""

from collections.abc import Iterator
from typing import Final

from konik.api.pb.ids_pb2 import TaskDefId, TaskRunId
from konik.api.pb.internal_pb2 import Ticket, Timer, WorkerRecord
from konik.api.pb.task_requests_pb2 import TaskSet
from konik.statemachine import limits, messages, meta, version
from konik.statemachine.context import Context, Reader
from konik.statemachine.entry import Reconciliation
from konik.statemachine.runs.tasks import task_sets
from konik.statemachine.runs.tasks.task_sets import DIGEST_BYTES, POSITION
from konik.statemachine.storage import keys
from konik.statemachine.storage.tables import SERVED_VERSIONS, served_versions_key
from konik.statemachine.timing import timers
from konik.statemachine.topology import routing

_CONNECTIONS: Final = keys.TICKET + b"\xff"
"""No encoded tenant starts with this byte."""

REVIEW: Final = messages.MessageKind("ReviewWorkerOfTaskRun", TaskRunId)
"""The worker of the running attempt was lost, or has come back. `supervision.py` handles it."""
REVIEW_VERSIONS: Final = messages.MessageKind("ReviewVersionsOfTask", TaskDefId)
"""A worker of the task has come or gone. `job_versions.py` handles it."""


def is_known(reader: Reader, worker: bytes) -> bool:
    """Returns whether the worker has connected, and has not been lost since."""
    return reader.txn.get(_key(reader.tenant, worker)) is not None


def attempts_of(tenant: str, worker: bytes) -> bytes:
    """Returns the prefix of the worker's supervised attempts. Each value is a TaskRunId."""
    return keys.WORKER_ATTEMPT + keys.text(tenant) + worker


def serving(reader: Reader, task_def: str) -> Iterator[WorkerRecord]:
    """Yields the workers of the TaskDef that have neither left nor missed a check."""
    for digest in dict.fromkeys(task_sets.serving(reader.txn, reader.tenant, task_def)):
        yield from with_set(reader, digest)


def with_set(reader: Reader, digest: bytes) -> Iterator[WorkerRecord]:
    """Like `serving`, for one task set."""
    prefix = _key(reader.tenant, digest)
    records = (WorkerRecord.FromString(raw) for _, raw in reader.txn.scan(prefix, keys.after(prefix)))
    return (each for each in records if not each.missed_checks and not each.has_left)


def job_versions(context: Context, task_def: str) -> set[int]:
    """Returns the versions of `task:NAME` that are named by workers which have neither left nor been lost."""
    digests = set(task_sets.serving(context.txn, context.tenant, task_def))
    named = (task_sets.job_versions(context, each).get(task_def) for each in digests if _has_worker(context, each))
    return {each for each in named if each is not None}


def review_versions(context: Context, task_def: str, named: int | None = None) -> None:
    """Call it when a worker of the task comes or goes, with the version that it names."""
    record = context.definition(SERVED_VERSIONS, served_versions_key(context.tenant, task_def))
    if record is not None and record.revisions != [named]:
        context.send(REVIEW_VERSIONS, TaskDefId(name=task_def))


def _has_worker(context: Context, digest: bytes) -> bool:
    prefix = _key(context.tenant, digest)
    return any(not WorkerRecord.FromString(raw).has_left for _, raw in context.txn.scan(prefix, keys.after(prefix)))


def _review_set(context: Context, worker: bytes) -> None:
    """Call it before a worker counts as live, and after it has ceased to."""
    digest = worker[:DIGEST_BYTES]
    if routing.own_number(context.txn) == routing.DEFINITIONS and not _has_worker(context, digest):
        for task_def, named in task_sets.job_versions(context, digest).items():
            review_versions(context, task_def, named)


def connect(context: Context, ticket: Ticket, tasks: TaskSet) -> bytes:
    """Records that the ticket's worker is connected. Returns the prefix under which the caller stores the ticket."""
    worker = ticket.shared.worker
    key = _key(context.tenant, worker)
    if (known := _load(context, key)) is None:
        task_sets.store(context, worker[:DIGEST_BYTES], tasks)
        _review_attempts(context, worker)
    elif known.check_ms:
        timers.stop(context, known.check_ms, key)
    _review_set(context, worker)
    record = WorkerRecord(tenant=context.tenant, worker=worker, worker_id=ticket.worker_id)
    context.txn.put(key, record.SerializeToString(deterministic=True))
    reconcile(context, Reconciliation(context.tenant, worker))
    return _CONNECTIONS + key


def reconcile(context: Context, reconciliation: Reconciliation) -> None:
    if version.DISOWNED_ATTEMPTS.is_active(context.txn):
        context.effects.append(reconciliation)


def on_ticket_removed(context: Context, key: bytes, *, has_left: bool = False) -> None:
    """Starts the checks if that was a worker's last connection. Switches the context to its tenant."""
    if not key.startswith(_CONNECTIONS):
        return
    line = key[: -POSITION.size]
    record = _load(context, line.removeprefix(_CONNECTIONS))
    assert record is not None, "a connection without its worker"
    if context.txn.first(line, keys.after(line)) is not None:
        reconcile(context, Reconciliation(record.tenant, record.worker))
        return
    record.has_left = has_left
    _check_later(context, record)
    _review_set(context, record.worker)


def on_all_tickets_removed(context: Context) -> None:
    """It reads the records, because the new partition of a split has them without their connections."""
    for _, raw in list(context.txn.scan(keys.WORKER, keys.after(keys.WORKER))):
        if not (record := WorkerRecord.FromString(raw)).check_ms:
            _check_later(context, record)


def _check_later(context: Context, record: WorkerRecord) -> None:
    context.enter(record.tenant)
    key = _key(record.tenant, record.worker)
    record.check_ms = meta.now_ms(context.txn) + limits.WORKER_CHECK_MS
    context.txn.put(key, record.SerializeToString(deterministic=True))
    timers.start(context, record.check_ms, key, Timer(worker_check=record.worker))


@timers.on("worker_check")
def _on_missed_check(context: Context, worker: bytes, created_ms: int) -> None:
    key = _key(context.tenant, worker)
    record = _load(context, key)
    assert record is not None, "the check of a worker has outlasted its record"
    record.missed_checks += 1
    if record.missed_checks < limits.WORKER_MISSED_CHECKS_MAX:
        _check_later(context, record)
        return
    context.txn.delete(key)
    _review_set(context, worker)
    alike = _key(context.tenant, worker[:DIGEST_BYTES])
    if context.txn.first(alike, keys.after(alike)) is None:
        task_sets.delete(context, worker[:DIGEST_BYTES])
    _review_attempts(context, worker)


def _review_attempts(context: Context, worker: bytes) -> None:
    prefix = attempts_of(context.tenant, worker)
    for _, raw in context.txn.scan(prefix, keys.after(prefix)):
        context.send(REVIEW, TaskRunId.FromString(raw))


def _load(context: Context, key: bytes) -> WorkerRecord | None:
    raw = context.txn.get(key)
    return None if raw is None else WorkerRecord.FromString(raw)


def _key(tenant: str, worker: bytes) -> bytes:
    return keys.WORKER + keys.text(tenant) + worker
