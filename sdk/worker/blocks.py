"""The blocks of one attempt that hold or await permits: `with crm:` in the body of a task.

If the call has `limit=` with the same key, that permit pays for the first block, and later blocks go ahead of other
waiters. Blocks that are nested so that they could deadlock raise WorkerError, but a cycle across processes or with a
workflow's blocks is not detected. If all slots have waited for 5 s, queued calls may have the permits, so the worker
starts up to 100 further attempts.
"""

import asyncio
import math
import threading
from abc import ABC, abstractmethod
from collections.abc import Callable, Iterable
from concurrent.futures import Future, InvalidStateError
from contextlib import suppress
from contextvars import ContextVar
from dataclasses import dataclass, field
from functools import cached_property
from graphlib import CycleError, TopologicalSorter
from weakref import WeakKeyDictionary

from konik.api.pb.limits_pb2 import AcquireTaskPermitRequest, ReleaseTaskPermitRequest, TaskBlockId
from konik.api.pb.task_requests_pb2 import ScheduledTask
from konik.sdk.errors import WorkerError
from konik.sdk.language.attempts import Cancellation
from konik.sdk.language.limits import CallPermit, permits_of
from konik.sdk.language.retries import RetryAfter
from konik.sdk.language.task_context import CANCELLED, is_sealed, task_context
from konik.sdk.worker import block_checks

_OVER = "the attempt is over, so it gets no further permit"


@dataclass(eq=False)
class Block:
    manager: object
    """The Limit, Permit or CallPermit in the `with` statement."""
    request: AcquireTaskPermitRequest
    granted: Future[bool] = field(default_factory=Future[bool])
    """Its result is False if the task is cancelled instead."""

    def resolve(self, outcome: bool | Exception) -> None:
        with suppress(InvalidStateError):  # The task has stopped waiting.
            if isinstance(outcome, bool):
                self.granted.set_result(outcome)
            else:
                self.granted.set_exception(outcome)


_around: ContextVar[tuple[Block, ...]] = ContextVar("blocks", default=())
"""The blocks that the running code has entered. Some may have been left."""


class Blocks(ABC):
    """Any thread or event loop may enter a block. A subclass talks to the cluster."""

    is_parked = False

    def __init__(
        self, scheduled: ScheduledTask, cancellation: Cancellation, is_in_shared_loop: Callable[[], bool]
    ) -> None:
        self.scheduled, self.cancellation, self._is_in_shared_loop = scheduled, cancellation, is_in_shared_loop
        self._open: dict[Block, None] = {}
        self._count, self._is_closed = 0, False
        self._lock = threading.Lock()

    @abstractmethod
    def _acquire(self, block: Block) -> None:
        """Asks for the permit without waiting for it, and resolves the block later."""

    @abstractmethod
    def _release(self, request: ReleaseTaskPermitRequest) -> None:
        """Returns the permit, or withdraws the request, without waiting."""

    @property
    def waiting(self) -> list[Block]:
        return [each for each in self._open.copy() if not each.granted.done()]

    def is_waiting(self) -> bool:
        """Whether a block waits, and no block works. A block that hangs must time out, although others wait for it."""
        waiting = [each.request for each in self.waiting]
        # A block counts as idle while it waits, and so does each block around a waiting one.
        idle = {number for each in waiting for number in (each.id.number, *each.within)}
        return bool(waiting) and all(each.request.id.number in idle for each in self._open.copy())

    def needs_heartbeats(self) -> bool:
        """Whether the timeout must not run. That of a cancelled attempt does, because its workflow waits for it."""
        return self.is_waiting() and not self.cancellation.is_requested()

    def enter(self, manager: object) -> None:
        if self._is_in_shared_loop():
            raise WorkerError("`with` on a Limit would block the event loop of an `async def` task; write `async with`")
        block = self._begin(manager)
        try:
            if not block.granted.result():
                self.cancellation.request()
                raise WorkerError(CANCELLED)
        except BaseException:
            self._end(block)
            raise

    async def enter_async(self, manager: object) -> None:
        block = self._begin(manager)
        try:
            if not await asyncio.wrap_future(block.granted):
                self.cancellation.request()
                await asyncio.sleep(0)  # An `async def` task gets its CancelledError here.
                raise WorkerError(CANCELLED)
        except BaseException:
            self._end(block)
            raise

    @cached_property
    def _plain_texts(self) -> set[str] | None:
        """The keys and shares that the task may use, or None if it has no sealed value."""
        return block_checks.plain_texts(self.scheduled) if is_sealed(task_context()) else None

    def _request(self, manager: object, around: list[Block]) -> AcquireTaskPermitRequest:
        if isinstance(manager, CallPermit):
            return AcquireTaskPermitRequest(call_permit=manager.number)
        (permit,) = permits_of(manager)
        if self._plain_texts is not None:
            block_checks.require_plain(permit, self._plain_texts)
        for outer in permits_of([each.manager for each in around if not each.request.call_permit]):
            block_checks.warn_of_order(self.scheduled.task_def_id.name, outer, permit)
        return AcquireTaskPermitRequest(
            limit=permit.limit.name,
            key=None if permit.key is None else str(permit.key),
            cost=permit.cost,
            priority=permit.priority,
            share=None if permit.share is None else str(permit.share),
            weight=permit.weight,
        )

    def _begin(self, manager: object) -> Block:
        around, scheduled = [each for each in _around.get() if each in self._open], self.scheduled
        request = self._request(manager, around)
        request.id.CopyFrom(TaskBlockId(task_run_id=scheduled.task_run_id, attempt_number=scheduled.attempt_number))
        request.within.extend(each.request.id.number for each in around)
        with self._lock:
            if self._is_closed:
                raise WorkerError(_OVER)
            request.id.number = self._count = self._count + 1
            self._open[block := Block(manager, request)] = None
        _around.set((*around, block))
        self._acquire(block)
        return block

    def leave(self, manager: object, error: BaseException | None) -> None:
        # A generator or an exit stack can leave its block in another context than the one that has entered it.
        for block in (*reversed(_around.get()), *self._open.copy()):
            if block.manager is manager and block in self._open and block.granted.done():
                self._end(block, _closes_for_ms(block.request.limit, error))
                return

    def _end(self, block: Block, closes_for_ms: int = 0) -> None:
        block.granted.cancel()
        if not self._is_closed:
            self._release(ReleaseTaskPermitRequest(id=block.request.id, closes_for_ms=closes_for_ms))
        self._open.pop(block, None)

    def adopt(self, request: AcquireTaskPermitRequest) -> Block:
        """Asks for the permit of a block that the task has entered in a child process."""
        if self._is_closed:
            raise WorkerError(_OVER)
        self._open[block := Block(None, request)] = None
        self._acquire(block)
        return block

    def give_back(self, request: ReleaseTaskPermitRequest) -> None:
        """Ends an adopted block."""
        for block in [each for each in self._open if each.request.id.number == request.id.number]:
            self._end(block, request.closes_for_ms)

    def close(self) -> None:
        """Fails the blocks that still wait when the attempt is over. The cluster releases all its permits."""
        with self._lock:
            self._is_closed = True
        for block in self.waiting:
            block.resolve(WorkerError(_OVER))


def _closes_for_ms(limit: str, error: BaseException | None) -> int:
    if isinstance(error, RetryAfter) and error.close is not None and error.close.name == limit:
        return math.ceil(error.delay.total_seconds() * 1000)
    return 0


_NESTINGS = WeakKeyDictionary[object, dict[str, frozenset[str]]]()
"""For each client and limit, the limits inside which tasks have taken it."""


def record_nesting(client: object, inner: str, outer: Iterable[str]) -> None:
    """Raises WorkerError if the client's tasks have nested limits in a cycle. A deploy cannot see inside a task."""
    nestings = _NESTINGS.setdefault(client, {})
    added = {inner: nestings.get(inner, frozenset[str]()).union(outer)}
    try:
        TopologicalSorter(nestings | added).prepare()
    except CycleError as error:
        raise WorkerError(
            f"limits are nested in a cycle, so tasks could wait for each other forever: "
            f"{' around '.join(error.args[1])}. Nest them in one order"
        ) from None
    nestings.update(added)
