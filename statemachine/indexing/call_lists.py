"""Lists and counts the unfinished calls of each queue by their state, in the transaction that changes a call.

    COUNT + group                   the number of its calls, and two earlier readings of that number
    INDEX + group + time + id       the call's id; the time is when it was queued, or else when it was made
    WfRun + PART_LISTED_CALL + guid the key of that entry

A call that runs in the default queue is not listed, so one that finds a worker at once costs no write. The index of
TaskRuns by status has those, with keys that end alike.

Most other calls are *fresh*: queued since their creation. Their entry follows from the TaskRun, so they have no
pointer, and it stands in for their entry in that index and their share of `counts.waiting_task_runs`.
"""

from functools import lru_cache
from struct import Struct
from typing import Final, NamedTuple, Protocol

from konik.api.pb.calls_pb2 import OpenCall
from konik.api.pb.enums_pb2 import TASK_PENDING, TASK_RUNNING, TASK_SCHEDULED
from konik.api.pb.ids_pb2 import TaskRunId
from konik.api.pb.task_run_pb2 import TaskRun
from konik.statemachine import version
from konik.statemachine.indexing.indexes import CACHED_GROUPS, FRESH
from konik.statemachine.storage import keys
from konik.statemachine.storage.encoding import milliseconds
from konik.statemachine.storage.transaction import Transaction
from konik.statemachine.values.value import MASK

LETTER: Final = b"\x40"
"""Follows the tenant in the keys of both the index and the counts."""

DEFAULT_QUEUE: Final = "default"

READING_MS: Final = 15_000
"""A change of a count is recorded as a reading if the last reading is at least this old."""

_WAITING: Final = (TASK_SCHEDULED, TASK_PENDING)
_TRAITS: Final = Struct(">BI??")
_COUNT: Final = Struct(">5Q")


class CallWriter(Protocol):
    """The part of `Context` that this module needs."""

    tenant: str
    txn: Transaction
    now_ms: int


class CallGroup(NamedTuple):
    """Calls that are alike. The names are encoded by `keys.text`."""

    prefix: bytes
    """That of its index entries."""
    task: bytes
    queue: bytes
    wf_spec: bytes
    state: OpenCall.State
    revision: int
    has_permits: bool
    is_fresh: bool
    calls: int
    newer_ms: int
    newer_calls: int
    older_ms: int
    older_calls: int


@lru_cache(maxsize=CACHED_GROUPS)
def group(
    tenant: str, task: str, queue: str, wf_spec: str, state: int, revision: int, has_permits: bool, is_fresh: bool
) -> bytes:
    """Returns the key of a group without its table."""
    names = keys.text(task) + keys.text(queue) + keys.text(wf_spec)
    return keys.text(tenant) + LETTER + names + _TRAITS.pack(state, revision, has_permits, is_fresh)


def counts_of(tenant: str) -> bytes:
    return keys.COUNT + keys.text(tenant) + LETTER


def parse(key: bytes, count: bytes) -> CallGroup:
    _, task, queue, wf_spec, traits = key.split(b"\0", 4)
    names = task.removeprefix(LETTER) + b"\0", queue + b"\0", wf_spec + b"\0"
    return CallGroup(keys.INDEX + key[1:], *names, *_TRAITS.unpack(traits), *_unpack(count))


def count_key(entry: bytes) -> bytes:
    """Returns the key of the count that includes an index entry."""
    return keys.COUNT + entry[1 : len(entry) - len(entry.split(b"\0", 4)[4]) + _TRAITS.size]


def state_of(task_run: TaskRun) -> OpenCall.State:
    if (status := task_run.status) == TASK_SCHEDULED:
        return OpenCall.QUEUED
    if status != TASK_PENDING:
        return OpenCall.RUNNING if status == TASK_RUNNING else OpenCall.NONE
    attempt = task_run.attempts[-1]
    return OpenCall.PAUSED if attempt.paused else OpenCall.LIMITED if attempt.awaits_permit else OpenCall.RETRYING


def queue_of(task_run: TaskRun) -> str:
    """A masked name stays out of the keys, because bookmarks show them."""
    return MASK.str if task_run.is_queue_masked else task_run.queue or DEFAULT_QUEUE


def pointer_key(tenant: str, id: TaskRunId) -> bytes:
    return keys.wf_run(tenant, id.wf_run_id) + keys.PART_LISTED_CALL + keys.rare_text(id.task_guid)


def group_of(tenant: str, task_run: TaskRun) -> bytes:
    traits = state_of(task_run), task_run.task_def_revision, bool(task_run.permits), task_run.is_fresh
    return group(tenant, task_run.task_def_id.name, queue_of(task_run), task_run.source.wf_spec_id.name, *traits)


def update(context: CallWriter, key: bytes, stored: bytes | None, task_run: TaskRun | None, was: int | None) -> None:
    """Moves the TaskRun under `key` into its new group. See `index_entries.update` for the other arguments."""
    if stored is not None and was in (FRESH, None) and (before := TaskRun.FromString(stored)).is_fresh:
        left = group_of(context.tenant, before)
        context.txn.delete(_entry(left, before.id, milliseconds(before.scheduled_at)))
        add_to_count(context, keys.COUNT + left, -1)
    is_listed = task_run is not None and put_with_pointer(context, key, task_run)
    if not is_listed and stored is not None and was != FRESH:
        remove(context, _pointer_of(key))
    if task_run is not None and task_run.is_fresh:
        to = group_of(context.tenant, task_run)
        _insert(context, to, _entry(to, task_run.id, milliseconds(task_run.scheduled_at)), task_run.id)


def put_with_pointer(context: CallWriter, key: bytes, task_run: TaskRun) -> bool:
    """Lists the TaskRun under `key`, if it is one that needs a pointer. Returns whether it is."""
    status = task_run.status
    has_pointer = bool(task_run.queue) if status == TASK_RUNNING else status in _WAITING and not task_run.is_fresh
    if has_pointer and version.CALL_STATES.is_active(context.txn):
        since = task_run.attempts[-1].schedule_time if status == TASK_SCHEDULED else task_run.scheduled_at
        put(context, _pointer_of(key), group_of(context.tenant, task_run), task_run.id, milliseconds(since))
    return has_pointer


def _pointer_of(key: bytes) -> bytes:
    part = keys.end_of_wf_run(key)
    return key[:part] + keys.PART_LISTED_CALL + key[part + 1 :]


def put(context: CallWriter, pointer: bytes, to: bytes, id: TaskRunId, since_ms: int) -> None:
    """Lists a call in the group `to`, and in no other."""
    entry = _entry(to, id, since_ms)
    if (listed := context.txn.get(pointer)) != entry:
        if listed is not None:
            remove(context, pointer)
        context.txn.put(pointer, entry)
        _insert(context, to, entry, id)


def _entry(of: bytes, id: TaskRunId, since_ms: int) -> bytes:
    return keys.INDEX + of + keys.long(since_ms) + keys.rare_text(f"{keys.wf_run_text(id.wf_run_id)}/{id.task_guid}")


def _insert(context: CallWriter, to: bytes, entry: bytes, id: TaskRunId) -> None:
    context.txn.put(entry, id.SerializeToString(deterministic=True))
    add_to_count(context, keys.COUNT + to, 1)


def remove(context: CallWriter, pointer: bytes) -> None:
    """Takes a call out of its group, if it is listed."""
    if (entry := context.txn.get(pointer)) is not None:
        context.txn.delete(pointer)
        context.txn.delete(entry)
        add_to_count(context, count_key(entry), -1)


def add_to_count(context: CallWriter, key: bytes, by: int) -> None:
    calls, newer_ms, newer_calls, older_ms, older_calls = _unpack(context.txn.get(key) or b"")
    calls += by
    assert calls >= 0, "a count became negative"
    if not calls:
        context.txn.delete(key)
    elif context.now_ms - newer_ms < READING_MS:
        context.txn.put(key, _COUNT.pack(calls, newer_ms, newer_calls, older_ms, older_calls))
    else:
        context.txn.put(key, _COUNT.pack(calls, context.now_ms, calls, newer_ms, newer_calls))


def _unpack(count: bytes) -> tuple[int, ...]:
    """A split divides a count and drops its readings. A reading that is absent has the time 0."""
    return _COUNT.unpack(count.ljust(_COUNT.size, b"\0"))
