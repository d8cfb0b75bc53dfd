"""One partition, whichever of its replicas can serve.

A request goes to the replica on this node. If this node has none, or that one is down or catching up, it goes to the
leader, and failing that to any replica. Callers wait while there is no replica at all, as they do while there is no
leader.

A request whose link is lost may or may not have run. It is sent to another replica only if running it twice is
harmless: a query, a command with a request id, or a command that is idempotent.
"""

import asyncio
from collections.abc import AsyncGenerator, Awaitable, Callable, Coroutine, Sequence
from contextlib import aclosing, suppress
from functools import partial
from time import monotonic
from typing import Any, Final

from konik.cluster.callers.proposer import HOLD_SECONDS_MAX, UNKNOWN_OUTCOME, Done
from konik.cluster.links.client import LinkedPartition
from konik.cluster.partitions.local import LocalPartition
from konik.cluster.partitions.streams import Stream
from konik.cluster.replica.frontend import Call
from konik.statemachine.entry import DONE, Result, refused
from konik.statemachine.registry import traits_of
from konik.statemachine.rejection import Code, RefusalCause
from konik.statemachine.topology.routing import refused_slot

RETRY_SECONDS: Final = 0.05
"""The pause after a replica has refused a request because it is stopping. Its status may not say so yet."""

INVITE_RETRY: Final = frozenset((Code.UNAVAILABLE, Code.RESOURCE_EXHAUSTED))
"""After these a client may conclude that its command has not run, and send it again without the same request id."""


ReplicaHandle = LocalPartition | LinkedPartition


class Failover:
    """A `Partition` that chooses a replica for each request."""

    def __init__(
        self, number: int, own: Callable[[], ReplicaHandle | None], others: Callable[[], Sequence[ReplicaHandle]]
    ) -> None:
        """`own` returns the replica on this node. `others` returns the rest, and dials them if necessary."""
        self.number = number
        self._own, self._others = own, others
        self._unreachable = refused(Code.UNAVAILABLE, f"no replica of partition {number} can be reached; try again")
        self._changed = asyncio.Event()
        self._background: set[asyncio.Task[None]] = set()

    def on_change(self) -> None:
        """Wakes the waiting callers, because the replicas or the status of one have changed."""
        self._changed.set()

    def close(self) -> None:
        for task in self._background:
            task.cancel()

    # -- choosing a replica -----------------------------------------------------------------------------------------

    @property
    def is_serving(self) -> bool:
        """Whether a request would be answered without waiting for a replica or a leader."""
        replica = self._choose()
        return replica is not None and replica.status is not None and replica.status.is_serving

    @property
    def preferred(self) -> ReplicaHandle | None:
        """The replica that a request would go to now."""
        return self._choose()

    def _choose(self, method: str = "") -> ReplicaHandle | None:
        own = self._own()
        # `_others` dials the other nodes, so it is not called while this node's replica serves.
        if own is not None and (status := own.status) is not None and status.is_serving:
            return own
        chosen, best = None, (False, False, False)
        for replica in self._others() if own is None else (own, *self._others()):
            status = replica.status
            if status is None or (status.is_draining and not traits_of(method).served_while_draining):
                continue
            rank = status.is_serving, status.is_serving and status.is_leader, not status.is_draining
            if chosen is None or rank > best:
                chosen, best = replica, rank
        return chosen

    async def _wait_for_replica(self, until: float, method: str = "") -> ReplicaHandle | None:
        """Returns a replica, or None if there is none at the monotonic time `until`."""
        while (replica := self._choose(method)) is None and (seconds := until - monotonic()) > 0:
            self._changed.clear()
            with suppress(TimeoutError):
                async with asyncio.timeout(seconds):
                    await self._changed.wait()
        return replica

    async def _send(
        self,
        ask: Callable[[ReplicaHandle, float | None], Awaitable[Result]],
        deadline_s: float | None,
        *,
        repeatable: bool,
        method: str = "",
    ) -> tuple[Result, bool]:
        """Calls `ask(replica, seconds left)` until one answers. Also returns whether a link was lost on the way."""
        started, until, was_lost = monotonic(), None, False
        while True:
            left_s = None if deadline_s is None else deadline_s - (monotonic() - started)
            if (replica := self._choose(method)) is None:
                until = until or _hold_until(left_s)
                if await self._wait_for_replica(until, method) is None:
                    return self._unreachable, was_lost
                continue
            result = await ask(replica, left_s)
            if result.code is not Code.UNAVAILABLE or not _failed(replica, result):
                return result, was_lost
            was_lost = was_lost or _was_lost(replica, result)
            until = until or _hold_until(None if deadline_s is None else deadline_s - (monotonic() - started))
            # The request may have run before its link was lost, so only a repeatable one goes to another replica.
            if (was_lost and not repeatable) or monotonic() >= until:
                return result, was_lost
            if result.cause is RefusalCause.STOPPING:
                await asyncio.sleep(RETRY_SECONDS)

    # -- Partition --------------------------------------------------------------------------------------------------

    async def command(self, call: Call, request: bytes, deadline_s: float | None) -> Result:
        return await self._command(call, request, deadline_s, was_lost=False)

    async def _command(self, call: Call, request: bytes, deadline_s: float | None, *, was_lost: bool) -> Result:
        is_idempotent = traits_of(call.method).idempotent
        repeatable = is_idempotent or call.client_id is not None
        if was_lost and not repeatable:
            return UNKNOWN_OUTCOME
        result, lost = await self._send(
            lambda replica, left_s: replica.command(call, request, left_s),
            deadline_s,
            repeatable=repeatable,
            method=call.method,
        )
        may_have_run = (was_lost or lost) and not is_idempotent
        # A later replica's refusal says nothing about the lost attempt, and would invite the client to run it again.
        if not may_have_run or result.code not in INVITE_RETRY:
            return result
        # The router takes a refused slot to its new owner, and the cause tells it that the command may have run.
        return UNKNOWN_OUTCOME if refused_slot(result) is None else result._replace(cause=RefusalCause.UNKNOWN_OUTCOME)

    def submit(self, call: Call, request: bytes, done: Done) -> None:
        replica = self._choose(call.method)
        if replica is None:
            self._in_background(self.command(call, request, None), done)
        else:
            replica.submit(call, request, partial(self._on_submitted, replica, call, request, done))

    def _on_submitted(self, replica: ReplicaHandle, call: Call, request: bytes, done: Done, result: Result) -> None:
        if result.code is Code.UNAVAILABLE and _failed(replica, result):
            self._in_background(self._command(call, request, None, was_lost=_was_lost(replica, result)), done)
        else:
            done(result)

    async def query(self, call: Call, request: bytes, deadline_s: float | None) -> Result:
        result, _ = await self._send(
            lambda replica, left_s: replica.query(call, request, left_s), deadline_s, repeatable=True
        )
        return result

    async def admit(self, call: Call, request: bytes | None = None) -> Result | None:
        async def ask(replica: ReplicaHandle, _: float | None) -> Result:
            return await replica.admit(call, request) or DONE

        result, _ = await self._send(ask, None, repeatable=True)
        return None if result is DONE else result

    async def follow(self, call: Call, request: bytes) -> AsyncGenerator[Result]:
        while (replica := await self._wait_for_replica(_hold_until(None))) is not None:
            async with aclosing(replica.follow(call, request)) as results:
                async for result in results:
                    if _failed(replica, result):
                        break
                    yield result
                else:
                    return
            await asyncio.sleep(RETRY_SECONDS)
        yield self._unreachable

    def submit_internal(self, method: str, request: bytes, done: Done) -> None:
        if (replica := self._choose()) is not None:
            replica.submit_internal(method, request, done)
            return

        async def when_reachable() -> Result:
            if (replica := await self._wait_for_replica(_hold_until(None))) is None:
                return self._unreachable
            answer: asyncio.Queue[Result] = asyncio.Queue()
            replica.submit_internal(method, request, answer.put_nowait)
            return await answer.get()

        self._in_background(when_reachable(), done)

    async def operate(self, name: str, request: bytes) -> Result:
        result, _ = await self._send(lambda replica, _: replica.operate(name, request), None, repeatable=False)
        return result

    def open(self, name: str, request: bytes = b"") -> Stream:
        replica = self._choose()
        return Stream.refused(self._unreachable) if replica is None else replica.open(name, request)

    def _in_background(self, work: Coroutine[Any, Any, Result], done: Done) -> None:
        async def run() -> None:
            done(await work)

        task = asyncio.create_task(run())
        self._background.add(task)
        task.add_done_callback(self._background.discard)


def _hold_until(left_s: float | None) -> float:
    return monotonic() + (HOLD_SECONDS_MAX if left_s is None else min(left_s, HOLD_SECONDS_MAX))


def _was_lost(replica: ReplicaHandle, result: Result) -> bool:
    return isinstance(replica, LinkedPartition) and result is replica.lost


def _failed(replica: ReplicaHandle, result: Result) -> bool:
    """Whether the result is about that replica, so that another one may do better."""
    was_not_sent = isinstance(replica, LinkedPartition) and result is replica.not_sent
    return was_not_sent or _was_lost(replica, result) or result.cause is RefusalCause.STOPPING
