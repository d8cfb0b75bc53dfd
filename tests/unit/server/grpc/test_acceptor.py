"""What gRPC's own server for asyncio does while its loop is busy, and what Konik's does."""

import asyncio
import select
import socket
import time
from collections import deque
from collections.abc import Callable, Iterator
from contextlib import suppress
from typing import Any
from unittest.mock import Mock

import grpc
import pytest

from konik.server.grpc import acceptor
from konik.server.grpc.acceptor import eager_server

pytestmark = pytest.mark.asyncio

CALLERS = 300
TURN_SECONDS = 0.005
BUSY_SECONDS = 0.1
CALL_SECONDS_MAX = 60.0


class Turns(grpc.GenericRpcHandler):  # type: ignore[type-arg]
    """Notes how many calls come in each turn of the loop."""

    def __init__(self) -> None:
        self.calls = 0

    def service(self, _: Any) -> Any:
        return grpc.unary_unary_rpc_method_handler(self._answer)

    async def _answer(self, request: bytes, _: Any) -> bytes:
        self.calls += 1
        return request


async def turns_for_all(server: Any, callers: int = CALLERS) -> int:
    """Lets many call while the loop is busy. Returns how many turns it takes until all of them have been heard."""
    turns = Turns()
    server.add_generic_rpc_handlers((turns,))
    port = server.add_insecure_port("127.0.0.1:0")
    await server.start()
    with grpc.insecure_channel(f"127.0.0.1:{port}") as channel:
        call = channel.unary_unary("/any/method")
        await asyncio.to_thread(call, b"the first one connects", timeout=CALL_SECONDS_MAX)
        calls = [call.future(b"", timeout=CALL_SECONDS_MAX) for _ in range(callers)]
        count = 0
        while turns.calls <= callers and not all(each.done() for each in calls):
            time.sleep(TURN_SECONDS)  # noqa: ASYNC251  # the loop is busy, while gRPC's threads go on
            await asyncio.sleep(0)
            count += 1
        answers = await asyncio.to_thread(lambda: [each.result() for each in calls])
        assert answers == [b""] * callers
    await server.stop(0)
    return count


async def test_all_who_have_called_a_busy_node_are_heard_within_a_few_turns() -> None:
    assert await turns_for_all(eager_server([])) < CALLERS / 2


async def test_grpc_reads_its_events_through_konik(monkeypatch: pytest.MonkeyPatch) -> None:
    handle_many = Mock(wraps=acceptor._handle_many)
    monkeypatch.setattr(acceptor, "_handle_many", handle_many)
    await turns_for_all(eager_server([]), callers=1)
    assert handle_many.called


@pytest.mark.slow
async def test_grpcs_own_server_hears_one_in_a_turn() -> None:
    """Fails once gRPC does better: then `server/grpc/acceptor.py` can go."""
    assert await turns_for_all(grpc.aio.server()) > CALLERS


def watch_in_a_closed_loop(address: str) -> grpc.aio.Channel:
    """Returns an idle channel. When it connects, gRPC gets an event for a loop that is closed."""

    async def watch() -> grpc.aio.Channel:
        channel = grpc.aio.insecure_channel(address, [("grpc.use_local_subchannel_pool", 1)])
        with suppress(TimeoutError):
            await asyncio.wait_for(channel.wait_for_state_change(grpc.ChannelConnectivity.IDLE), TURN_SECONDS)
        return channel

    return asyncio.run(watch())


async def test_calls_that_arrive_after_an_event_of_a_closed_loop_are_answered() -> None:
    server = eager_server([])
    server.add_generic_rpc_handlers((Turns(),))
    address = f"127.0.0.1:{server.add_insecure_port('127.0.0.1:0')}"
    await server.start()
    abandoned = await asyncio.to_thread(watch_in_a_closed_loop, address)
    with grpc.insecure_channel(address) as channel:
        abandoned.get_state(try_to_connect=True)
        time.sleep(BUSY_SECONDS)
        calls = [channel.unary_unary("/any/method").future(b"", timeout=CALL_SECONDS_MAX) for _ in range(5)]
        time.sleep(BUSY_SECONDS)  # The loop finds all events at once, and no later one wakes it.
        codes = await asyncio.to_thread(lambda: [call.code() for call in calls])
    await server.stop(0)
    assert codes == [grpc.StatusCode.OK] * 5


class Poller:
    """A model of gRPC's queue of events, which all loops of a process share. Negative events are a closed loop's."""

    def __init__(self, signals: socket.socket, writer: socket.socket) -> None:
        self.signals, self._writer = signals, writer
        self.events, self.handled = deque[int](), list[int]()
        signals.setblocking(False)

    def push(self, *events: int) -> None:
        self.events.extend(events)
        self._writer.send(b"1" * len(events))

    def handle(self) -> None:
        with suppress(BlockingIOError):
            self.signals.recv(1)
        while self.events:
            if (event := self.events.popleft()) < 0:
                raise RuntimeError("Event loop is closed")
            self.handled.append(event)

    def run_until_idle(self, reader: Callable[[], None]) -> None:
        while select.select([self.signals], [], [], 0)[0]:
            with suppress(RuntimeError):
                reader()


@pytest.fixture
def poller() -> Iterator[Poller]:
    signals, writer = socket.socketpair()
    with signals, writer:
        yield Poller(signals, writer)


@pytest.mark.parametrize("failing", range(5))
async def test_an_event_that_raises_leaves_signals_for_the_later_ones(poller, failing):
    poller.push(*(-1 if event == failing else event for event in range(5)))
    poller.run_until_idle(lambda: acceptor._handle_many(poller.signals, poller.handle))
    assert poller.handled == [event for event in range(5) if event != failing]


async def test_no_event_is_lost_if_another_loop_takes_the_counted_signals(poller):
    def handle_beside_another_loop():
        poller.handle()
        if poller.handled == [1, 2, 3, 4, 5]:
            poller.run_until_idle(poller.handle)
            poller.push(-1, -1, 6)

    poller.push(1, 2, 3, 4, 5)
    poller.run_until_idle(lambda: acceptor._handle_many(poller.signals, handle_beside_another_loop))
    assert poller.handled == [1, 2, 3, 4, 5, 6]


async def test_it_is_no_error_if_another_loop_has_taken_every_signal(poller):
    acceptor._handle_many(poller.signals, poller.handle)
