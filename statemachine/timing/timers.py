"""Timers: keys that are sorted by due time, and fire when an entry's time reaches them.

A timer never fires early. One that is started with a due time in the past fires with a later entry. Time therefore
never runs backwards for its handler, and timers that start timers cannot keep an entry from finishing.

Most obsolete timers are not deleted; their handlers ignore them. A timer carries the creation time of its subject, so
that the handler can tell the subject from a newer object with the same id. `runs/node_type.py` does this check for all
timers of NodeRuns. Timers that are due far ahead would waste space for long, so a WfRun keeps a pointer to each of
those and deletes them with itself.
"""

from collections.abc import Callable
from typing import Any, NamedTuple

from konik.api.pb.ids_pb2 import WfRunId
from konik.api.pb.internal_pb2 import Timer
from konik.statemachine import limits, meta
from konik.statemachine.context import Context
from konik.statemachine.storage import keys
from konik.statemachine.storage.tables import TIMERS
from konik.statemachine.storage.transaction import View

Handler = Callable[[Context, Any, int], None]


class _Kind(NamedTuple):
    handler: Handler
    wf_run_of: Callable[[Any], WfRunId] | None


_KINDS: dict[str, _Kind] = {}
"""The handlers, by the name of their field in the oneof `Timer.subject`."""

RANGE = keys.TIMER, keys.after(keys.TIMER)

_OWNER = len(keys.TIMER + keys.long(0))
"""The offset of the owner in a timer's key."""


def on(subject: str, wf_run_of: Callable[[Any], WfRunId] | None = None) -> Callable[[Handler], Handler]:
    """Registers `handler(context, subject, subject_created_ms)`. In it, `context.now_ms` is the timer's due time.

    `wf_run_of` maps the subject to the WfRun that waits for the timer. That run is aborted if the handler fails.
    """

    def register(handler: Handler) -> Handler:
        if subject in _KINDS:
            raise ValueError(f"timers of {subject} are registered twice")
        _KINDS[subject] = _Kind(handler, wf_run_of)
        return handler

    return register


def require_all() -> None:
    """Raises ValueError if a kind of timer has no handler. A run that waited for it would wait forever."""
    declared = {field.name for field in Timer.DESCRIPTOR.oneofs_by_name["subject"].fields}
    if declared != _KINDS.keys():
        raise ValueError(f"timers without a handler, or handlers without a timer: {sorted(declared ^ _KINDS.keys())}")


def key(due_ms: int, owner: bytes) -> bytes:
    """Returns a timer's key. `owner` is the key of its object, plus a suffix if that can have several timers."""
    return keys.TIMER + keys.long(min(due_ms, limits.TIME_MS_MAX)) + owner


def start(context: Context, due_ms: int, owner: bytes, timer: Timer) -> None:
    timer.tenant = context.tenant
    if due_ms <= context.fired_ms:
        due_ms = meta.now_ms(context.txn) + 1
    timer_key = key(due_ms, owner)
    context.txn.put(timer_key, timer.SerializeToString(deterministic=True))
    if due_ms - context.now_ms >= limits.TIMER_FAR_MS and owner[:1] == keys.WF_RUN:
        context.txn.put(_pointer_key(timer_key), timer_key)


def stop(context: Context, due_ms: int, owner: bytes, *, may_be_far: bool = True) -> None:
    """Removes an obsolete timer, so that it does not take up space until it is due.

    A timer that was started less than `limits.TIMER_FAR_MS` ahead has no pointer. Saying so saves looking for one.
    """
    if may_be_far:
        take(context.txn, key(due_ms, owner))
    else:
        context.txn.delete(key(due_ms, owner))


def take(view: View, timer_key: bytes) -> None:
    """Removes a timer by its key, and its WfRun's pointer to it if there is one."""
    view.delete(timer_key)
    if timer_key[_OWNER : _OWNER + 1] == keys.WF_RUN and view.get(pointer := _pointer_key(timer_key)) is not None:
        view.delete(pointer)


def _pointer_key(timer_key: bytes) -> bytes:
    """Returns the key of the WfRun's pointer to a timer."""
    part = keys.end_of_wf_run(timer_key, _OWNER)
    return timer_key[_OWNER:part] + keys.PART_TIMER + timer_key[1:_OWNER] + timer_key[part:]


def due_of(raw: bytes) -> int:
    return int.from_bytes(raw[1:9], "big")


def owner_of(raw: bytes) -> bytes:
    return raw[_OWNER:]


def first(view: View, until_ms: int | None = None, start_key: bytes = RANGE[0]) -> tuple[bytes, Timer] | None:
    """Returns the earliest timer from `start_key` on with its key, or None if no timer is due by `until_ms`."""
    stop_key = RANGE[1] if until_ms is None else keys.TIMER + keys.long(until_ms + 1)
    found = view.first(start_key, stop_key)
    return None if found is None else (found[0], TIMERS.parse(found[1]))


def wf_run_of(timer: Timer) -> WfRunId | None:
    """Returns the WfRun that waits for the timer, or None."""
    subject = subject_of(timer)
    found = _KINDS[subject].wf_run_of
    return None if found is None else found(getattr(timer, subject))


def fire(context: Context, timer: Timer) -> None:
    subject = subject_of(timer)
    _KINDS[subject].handler(context, getattr(timer, subject), timer.subject_created_ms)


def subject_of(timer: Timer) -> str:
    subject: str | None = timer.WhichOneof("subject")
    if subject is None:
        raise ValueError("a timer without a subject")
    return subject
