"""The gateway's merged queries in simulated time, over partitions that are state machines in memory."""

import asyncio
from collections.abc import AsyncGenerator, Awaitable, Callable, Coroutine
from functools import wraps
from selectors import SelectSelector
from typing import Any, cast

from google.protobuf.message import Message

from konik.cluster.gateway import merging
from konik.cluster.partitions.interface import Partitions
from konik.cluster.replica.frontend import Call
from konik.statemachine.entry import Result
from konik.statemachine.registry import METHODS
from konik.statemachine.rejection import Code
from konik.statemachine.topology.routing import Routing
from konik.testing.engine import Engine
from tests.engine.partitions.harness import Partitioned

Fault = Callable[[], Awaitable[Result | None]]
"""Runs before a partition answers. It may delay the answer, or return another one."""


class _SkippingSelector(SelectSelector):
    """Advances `now` instead of waiting."""

    now = 0.0

    def select(self, timeout: float | None = None) -> list[Any]:
        assert timeout is not None, "the test waits for something that never happens"
        self.now += timeout
        return []


def in_simulated_time(test: Callable[..., Coroutine[Any, Any, None]]) -> Callable[..., None]:
    """Runs an async test on a loop whose timers take no time. The test must leave no task behind."""

    def new_loop() -> asyncio.AbstractEventLoop:
        selector = _SkippingSelector()
        loop = asyncio.SelectorEventLoop(selector)
        loop.time = lambda: selector.now  # type: ignore[method-assign]
        return loop

    async def checked(test: Awaitable[None]) -> None:
        await test
        await asyncio.sleep(0.001)
        assert asyncio.all_tasks() == {asyncio.current_task()}

    @wraps(test)
    def run(*args: Any, **fixtures: Any) -> None:
        with asyncio.Runner(loop_factory=new_loop) as runner:
            runner.run(checked(test(*args, **fixtures)))

    return run


def answer(engine: Engine, call: Call, request: bytes) -> Result:
    return engine.machine.query(
        call.method, call.tenant, call.principal, request, last_first=call.last_first, share=call.share
    )


class Gateway:
    """The part of `Partitions` that merged queries and surveys use."""

    def __init__(self, cluster: Partitioned, faults: dict[int, Fault] | None = None) -> None:
        self.cluster = cluster
        self.routing: Routing = cluster.routing
        self.faults = faults or {}
        self.asked = list[int]()
        """The partition of each query so far."""

    def __getitem__(self, number: int) -> "_Partition":
        return _Partition(self, number)

    async def query(
        self,
        method: str,
        request: Message,
        *,
        last_first: bool = False,
        deadline_s: float | None = None,
        principal: str = "anonymous",
    ) -> Result:
        call = Call(method, "default", principal, last_first=last_first)
        return await merging.query(cast(Partitions, self), call, request.SerializeToString(), deadline_s)

    def follow(self, method: str, request: Message) -> AsyncGenerator[Result]:
        call = Call(method, "default", "anonymous")
        return merging.follow(cast(Partitions, self), call, request.SerializeToString())


class _Partition:
    def __init__(self, gateway: Gateway, number: int) -> None:
        self.number = number
        self._gateway, self._engine = gateway, gateway.cluster.partitions[number]

    async def query(self, call: Call, request: bytes, deadline_s: float | None) -> Result:
        self._gateway.asked.append(self.number)
        fault = self._gateway.faults.get(self.number)
        return (fault and await fault()) or answer(self._engine, call, request)

    async def command(self, call: Call, request: bytes, deadline_s: float | None) -> Result:
        """Its definitions reach the partitions without a fault only after the reply."""
        (result,) = self._engine.apply(
            self._engine.command(call.method, METHODS[call.method].request.FromString(request))
        )
        asyncio.get_running_loop().call_later(0.1, self._gateway.cluster.deliver, self._gateway.faults)
        await asyncio.sleep(0.01)
        return result

    async def follow(self, call: Call, request: bytes) -> AsyncGenerator[Result]:
        """Answers again after each entry."""
        while True:
            result, index = await self.query(call, request, None), self._engine.index
            yield result
            if result.code is not Code.OK:
                return
            while self._engine.index == index:
                await asyncio.sleep(0.01)
