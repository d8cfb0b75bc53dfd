"""Runs conversions that may transfer objects, without blocking an event loop.

Only the value shows whether a conversion reaches a `Stored` part. It is therefore tried in place first, where a
transfer interrupts it, and is then repeated in a thread. A value without such a part pays for no thread.
"""

from collections.abc import Awaitable, Callable, Iterable
from contextlib import AbstractContextManager
from contextvars import ContextVar
from typing import Final
lazy import asyncio

from konik.api.pb.ids_pb2 import WfRunId
from konik.api.pb.task_requests_pb2 import ScheduledTask
from konik.api.pb.task_run_pb2 import VarNameAndVal
from konik.api.pb.values_pb2 import VariableValue
from konik.objectstore.names import Owner
from konik.sdk.context_variables import setting
from konik.sdk.errors import ValueConversionError


class NeedsTransfer(BaseException):
    """Interrupts a conversion that must not block. It passes the handlers of unions and of the record libraries."""


def _interrupt() -> Owner:
    raise NeedsTransfer


def _no_owner() -> Owner:
    raise ValueConversionError(
        "a Stored value is written for a run, a schedule or an event, so it cannot be converted by itself. "
        "Pass it to client.start, send or interrupt, or return it from a task"
    )


def _in_definition() -> Owner:
    raise ValueConversionError(
        "a Stored or Sealed value cannot be a constant or a default, because it would be part of the definition. "
        "Pass it as an input, or return it from a task"
    )


_owner: Final = ContextVar[Callable[[], Owner]]("owner", default=_no_owner)
_task_inputs: Final = ContextVar[Iterable[VarNameAndVal] | None]("task_inputs", default=None)


def begin_upload() -> Owner:
    """Returns the owner of a new object. Raises NeedsTransfer, or ValueConversionError if there is none."""
    return _owner.get()()


def receiver() -> Owner | None:
    """Like `begin_upload`, but returns None if the value is not converted for a run, a schedule or an event."""
    return None if _owner.get() is _no_owner else begin_upload()


def task_inputs() -> Iterable[VariableValue]:
    """The inputs of the task whose values are converted. Its run has their objects already."""
    return (each.value for each in _task_inputs.get() or ())


def in_task(scheduled: ScheduledTask) -> AbstractContextManager[None]:
    return setting(_task_inputs, scheduled.variables)


def is_in_task() -> bool:
    return _task_inputs.get() is not None


def is_defining() -> bool:
    return _owner.get() is _in_definition


def require_outside_definition() -> None:
    """Raises ValueConversionError while a definition is written."""
    if is_defining():
        _in_definition()


def begin_download() -> None:
    """Raises NeedsTransfer if the conversion must not block."""
    if _owner.get() is _interrupt:
        raise NeedsTransfer


def owned_by(owner: Callable[[], Owner]) -> AbstractContextManager[None]:
    """Lets the conversions in the block upload objects, and block meanwhile. `owner` is called for each object."""
    return setting(_owner, owner)


def defining() -> AbstractContextManager[None]:
    """Refuses envelopes in the block. A definition outlives objects and keys, and must be the same in each process."""
    return owned_by(_in_definition)


def without_transfers[T](convert: Callable[[], T]) -> T:
    """Calls `convert`. Raises NeedsTransfer if it reaches a `Stored` value."""
    token = _owner.set(_interrupt)
    try:
        return convert()
    finally:
        _owner.reset(token)


async def converted[T](
    convert: Callable[[], T], owner: Callable[[], Awaitable[Owner]] | None = None, *, may_block: bool = False
) -> T:
    """Returns the result of `convert`, which may be called twice. `owner` is awaited only if there is a transfer.

    It suspends only in a running event loop, and never with `may_block`, unless `owner` does.
    """
    try:
        return without_transfers(convert)
    except NeedsTransfer:
        pass

    found = None if owner is None else await owner()
    with owned_by(_no_owner if found is None else lambda: found):
        return convert() if may_block or asyncio._get_running_loop() is None else await asyncio.to_thread(convert)


def run_owner(tenant: str, run: WfRunId) -> Owner:
    """The owner of a run's objects. The id must be the cluster's, because a string does not show its parents."""
    while run.HasField("parent_wf_run_id"):
        run = run.parent_wf_run_id
    return Owner(tenant, "runs", (run.id,))
