"""Converts a state of format 0 to format 1. The same state always gives the same bytes.

| data                | difference in format 1                                                         |
|---------------------|--------------------------------------------------------------------------------|
| NodeRuns, variables | their bytes in a WfRun's keys are swapped, also in the keys of timers          |
| indexes, counts     | other keys, new indexes and all counts: they are rebuilt from the objects      |
| unclaimed events    | keyed by the thread and position that they address, then by time               |
| task queue          | the value is an AttemptRef that contains its place                             |
| assigned attempts   | keyed by ticket instead of by attempt; the timeout repeats the attempt's place |
| tickets             | each has a back pointer                                                        |
| timers              | a WfRun has a back pointer to each of its distant timers                       |
| task workers        | stored outside their group, each with a timer that drops it                    |
| ended sessions      | a table of their own, and a timer that drops them                              |
| deleted WfSpecs     | a timer drops them after their last WfRun                                      |
| client request ids  | a timer drops them                                                             |
"""

import time
from collections.abc import Callable
from dataclasses import replace
from pathlib import Path
from typing import Any, Final

import structlog
from google.protobuf.empty_pb2 import Empty

from konik.api.pb.internal_pb2 import AttemptRef, ForgetNode, TaskWorkerRef, Ticket, Timer, WaitingTicket
from konik.cluster.format0.messages import QueuedAttempt
from konik.cluster.store.checkpoint_record import Checkpoint
from konik.cluster.store.errors import UnknownStateFormat
from konik.cluster.store.image import MAP_BYTES, TABLES, Image
from konik.cluster.store.store import Store
from konik.statemachine import limits, meta
from konik.statemachine.context import Context, Plans
from konik.statemachine.dedup import NONCE_BYTES
from konik.statemachine.security.access import DEFAULT_TENANT
from konik.statemachine.storage import keys, tables
from konik.statemachine.storage.encoding import milliseconds
from konik.statemachine.storage.tables import Table
from konik.statemachine.timing import timers

BATCH_KEYS: Final = 50_000
BATCH_BYTES: Final = 32 << 20
PROGRESS_SECONDS: Final = 2.0

TENANT: Final = DEFAULT_TENANT
"""Format 0 had no way to create another tenant."""

_PARTS: Final = {
    b"\x01": keys.PART_WF_RUN,
    b"\x02": keys.PART_NODE_RUN,
    b"\x03": keys.PART_TASK_RUN,
    b"\x04": keys.PART_VARIABLE,
    b"\x05": keys.PART_EXTERNAL_EVENT,
    b"\x06": keys.PART_UNCLAIMED_EVENT,
    b"\x07": keys.PART_NODE_OUTPUT,
    b"\x08": keys.PART_QUEUED_TASK,
}
"""Maps the byte that follows a WfRun's id in a key of format 0 to that of format 1."""

_PLACE_BYTES: Final = 12
"""The length of a log index and a counter, which end the key of an unclaimed event."""
_TIMER_OWNER: Final = 9
"""The offset of the owner in a timer's key, after the table and the due time."""
_CLIENT_ID_COUNT: Final = b"mclient-ids" + keys.text(TENANT)

Converter = Callable[[Image, Context, bytes, bytes], None]
"""Writes what one key and value of the source become."""

log = structlog.get_logger()


class MigrationTarget:
    """A new state in the directory `path`. It is incomplete until `flush` was called after the last write."""

    def __init__(self, path: Path, checkpoint: Checkpoint) -> None:
        """`checkpoint` describes the finished state, except for its hash."""
        path.mkdir(mode=0o700)
        image = Image(path, MAP_BYTES)
        try:
            image.write(replace(checkpoint, hash=0), {})
            image.renew()
        except BaseException:
            image.close()
            raise
        self.store = Store(image)
        self._reported = time.monotonic()

    def progress(self, **done: int) -> None:
        """Flushes a full batch, and logs `done` at intervals. No scan of the store may be open."""
        if len(self.store.live) >= BATCH_KEYS or self.store.live.bytes >= BATCH_BYTES:
            self.flush()
        if (now := time.monotonic()) >= self._reported + PROGRESS_SECONDS:
            self._reported = now
            log.info("migrating from format 0", **done)

    def flush(self) -> None:
        """Writes all changes to the disk and syncs them."""
        store, changes = self.store, self.store.live
        fold = store.freeze()
        for _ in fold:
            pass
        assert fold.sum is not None
        checkpoint = replace(store.checkpoint, hash=fold.sum)
        store.image.reserve_and_write(checkpoint, changes.pairs)
        store.settle(checkpoint)

    def close(self) -> None:
        self.store.close()


def convert_state(source: Image, target: MigrationTarget) -> None:
    """Writes the contents of `source` into the empty `target`. Raises UnknownStateFormat for an unknown key."""
    for byte in TABLES:
        table = bytes([byte])
        if table not in _CONVERTERS and source.has_in(table, keys.after(table)):
            raise _unknown(table)
    plans, now_ms, done = Plans(), meta.now_ms(source), 0
    for table, convert in _CONVERTERS.items():
        for key, value in source.scan(table, keys.after(table)):
            context = Context(target.store, plans, TENANT, "", now_ms, index=0, counter=0)
            convert(source, context, key, value)
            context.commit()
            done += 1
            target.progress(keys_converted=done)


def ticket_key(table: bytes, node: str, nonce: bytes, ticket: Ticket) -> bytes:
    """Returns the key of a ticket in a table of format 1 that is keyed by process, stream and number."""
    return keys.of_process(table, node, nonce) + keys.long(ticket.stream) + keys.long(ticket.number)


def _unknown(key: bytes) -> UnknownStateFormat:
    return UnknownStateFormat(
        f"the state has an unknown format: it resembles format 0, but has keys that begin with {key!r:.200}. Only "
        "data that 0.1.0 (format 0) alone has written can be migrated. Restore a backup that it has taken"
    )


def _drop(source: Image, context: Context, key: bytes, value: bytes) -> None:
    """Skips an index entry. Saving an object writes its index entries and counts."""


def _copy(source: Image, context: Context, key: bytes, value: bytes) -> None:
    context.txn.put(key, value)


def _object(table: Table[Any]) -> Converter:
    return lambda source, context, key, value: context.save(table, key, table.parse(value))


def _meta(source: Image, context: Context, key: bytes, value: bytes) -> None:
    context.txn.put(key, value)
    if key == _CLIENT_ID_COUNT and any(value):
        timers.start(context, context.now_ms + limits.CLIENT_ID_AGE_MS_MAX + 1, key, Timer(client_ids=Empty()))


def _deleted_wf_spec(source: Image, context: Context, key: bytes, value: bytes) -> None:
    spec = tables.DELETED_WF_SPECS.parse(value)
    context.save(tables.DELETED_WF_SPECS, key, spec)
    timer = Timer(deleted_wf_spec=spec.id, subject_created_ms=milliseconds(spec.created_at))
    timers.start(context, context.now_ms + limits.DELETED_WF_SPEC_LOOK_MS, key, timer)


def _worker_group(source: Image, context: Context, key: bytes, value: bytes) -> None:
    group = tables.TASK_WORKER_GROUPS.parse(value)
    task_def = group.id.task_def_id.name
    for worker_id, worker in group.task_workers.items():
        owner = tables.task_worker_key(TENANT, task_def, worker_id)
        worker.ClearField("hosts")
        context.save(tables.TASK_WORKERS, owner, worker)
        due_ms = milliseconds(worker.latest_heartbeat) + limits.WORKER_SILENT_S_MAX * 1000
        silent = TaskWorkerRef(task_def=task_def, worker_id=worker_id)
        timers.start(context, due_ms, owner, Timer(task_worker_silence=silent))
    context.flush()
    group.ClearField("task_workers")
    context.save(tables.TASK_WORKER_GROUPS, key, group)


def _split(key: bytes) -> tuple[bytes, bytes, bytes]:
    """Splits a key of format 0 inside a WfRun. Returns the WfRun's prefix, the part in format 1, and the rest."""
    end = keys.end_of_wf_run(key)
    part = _PARTS.get(key[end : end + 1])
    if part is None:
        raise _unknown(key[: end + 1])
    return key[:end], part, key[end + 1 :]


def _wf_run_part(source: Image, context: Context, key: bytes, value: bytes) -> None:
    run, part, rest = _split(key)
    if part == keys.PART_UNCLAIMED_EVENT:
        event_def, place = rest[:-_PLACE_BYTES], rest[-_PLACE_BYTES:]
        stored = source.get(run + b"\x05" + event_def + keys.text(value.decode()))
        assert stored is not None, f"the unclaimed event {value!r} is not stored"
        event = tables.EXTERNAL_EVENTS.parse(stored)
        addressee = b"".join(
            b"\1" + getattr(event, field).to_bytes(4, "big", signed=True) if event.HasField(field) else b"\0"
            for field in ("thread_run_number", "node_run_position")
        )
        rest = event_def + addressee + keys.long(milliseconds(event.created_at)) + place
    table = tables.PARTS.get(part)
    if table is None:
        context.txn.put(run + part + rest, value)
    else:
        context.save(table, run + part + rest, table.parse(value))


def _timer(source: Image, context: Context, key: bytes, value: bytes) -> None:
    timer, owner = tables.TIMERS.parse(value), key[_TIMER_OWNER:]
    if timer.HasField("task_timeout"):
        timer.task_timeout.tenant = TENANT
        if (assigned := source.get(b"a" + owner)) is not None:
            timer.task_timeout.place = QueuedAttempt.FromString(assigned).place
    if owner.startswith(b"r"):
        owner = b"".join(_split(owner))
    timers.start(context, timers.due_of(key), owner, timer)


def _attempt(queued: Any) -> bytes:
    attempt: AttemptRef = queued.attempt
    attempt.place = queued.place
    return attempt.SerializeToString(deterministic=True)


def _queued_attempt(source: Image, context: Context, key: bytes, value: bytes) -> None:
    context.txn.put(key, _attempt(QueuedAttempt.FromString(value)))


def _assigned_attempt(source: Image, context: Context, key: bytes, value: bytes) -> None:
    queued = QueuedAttempt.FromString(value)
    holder = queued.ticket
    context.txn.put(ticket_key(keys.ASSIGNED, holder.node, holder.nonce, holder.ticket), _attempt(queued))


def _ticket(source: Image, context: Context, key: bytes, value: bytes) -> None:
    waiting = WaitingTicket.FromString(value)
    context.txn.put(key, value)
    context.txn.put(ticket_key(keys.TICKET_PLACE, waiting.node, waiting.nonce, waiting.ticket), key)


def _session(source: Image, context: Context, key: bytes, value: bytes) -> None:
    if value != b"ended":
        context.txn.put(key, value)
        return
    ended = keys.ENDED_SESSION + key[1:]
    context.txn.put(ended, b"")
    process = ForgetNode(node=key[1 : -NONCE_BYTES - 1].decode(), nonce=key[-NONCE_BYTES:])
    timers.start(context, context.now_ms + limits.ENDED_PROCESS_KEPT_MS, ended, Timer(ended_process=process))


_CONVERTERS: Final[dict[bytes, Converter]] = {
    b"m": _meta,
    b"T": _object(tables.TENANTS),
    b"P": _object(tables.PRINCIPALS),
    b"d": _object(tables.TASK_DEFS),
    b"e": _object(tables.EXTERNAL_EVENT_DEFS),
    b"w": _object(tables.WORKFLOW_EVENT_DEFS),
    b"s": _object(tables.WF_SPECS),
    b"S": _deleted_wf_spec,
    b"g": _worker_group,
    b"r": _wf_run_part,
    b"c": _object(tables.CORRELATED_EVENTS),
    b"k": _copy,
    b"i": _drop,
    b"t": _timer,
    b"q": _queued_attempt,
    b"p": _ticket,
    b"a": _assigned_attempt,
    b"n": _session,
    b"x": _copy,
    b"y": _copy,
    b"z": _copy,
}
"""Every table of format 0. The order matters: timers need the entry time, and variables are indexed by their WfSpec."""
