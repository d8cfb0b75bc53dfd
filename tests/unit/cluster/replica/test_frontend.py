"""What the door gets of a node: results, and peace when a caller goes away at the wrong moment."""

import asyncio
import threading
from collections.abc import Callable
from types import SimpleNamespace
from typing import Any

import pytest

from konik.cluster.callers import analyses, query_scheduler
from konik.cluster.callers.fairness import Budget, Contention
from konik.cluster.callers.proposer import Proposer
from konik.cluster.callers.query_scheduler import RUNNING_MAX
from konik.cluster.callers.reads import Reads
from konik.cluster.callers.watches import KeyWaiters
from konik.cluster.config.resources import DEFAULT_MEMORY, Memory
from konik.cluster.peers.frames import REQUEST_BYTES_MAX
from konik.cluster.replica import frontend
from konik.cluster.replica.frontend import HELD_CALL_BYTES, Call, Frontend
from konik.statemachine.entry import CommandId, KeyChanged, Process, Result, TransactionOutput, ok, refused
from konik.statemachine.rejection import Code
from tests.unit.cluster.hand_clock import HandClock

pytestmark = pytest.mark.asyncio

NONCE = b"n" * 16
CALL = Call("M", "default", "anonymous")


class World:
    def __init__(self, clock: HandClock) -> None:
        self.contention, self.scheduler = Contention(clock), clock
        self.query_time, self.payer = Budget(1, self.contention, clock), lambda method, tenant: tenant
        self.proposer = Proposer(
            Process("a", NONCE),
            clock,
            clock,
            lambda data: None,
            lambda peer, frame: False,
            lambda: 1,
            contention=self.contention,
        )
        self.asked: list[object] = []
        self.applier: Any = SimpleNamespace(when_applied=lambda index, then: then(), is_sound=True)
        self.reads = Reads(
            Process("a", b"n" * 16), self.applier, lambda token: not self.asked.append(token), lambda peer, frame: False
        )
        self.query: Callable[..., Result] = lambda *call, **order: ok(b"found")
        self.key_waiters, self.draining = KeyWaiters(), False
        self.memory = DEFAULT_MEMORY
        self.over_quota: Callable[..., Result | None] = lambda *caller: None
        self.over_backlog: Callable[[str], Result | None] = lambda method: None
        self.disk_alarms = SimpleNamespace(refusal=lambda method: None)
        self.barrier = SimpleNamespace(guard=lambda method, done: done)
        self.callers = self.reader = self
        self.serving = Frontend(self)

    def apply(self, number: int) -> None:
        self.proposer.on_step(TransactionOutput(CommandId("a", NONCE, number), ok(b"done"), ()))


@pytest.fixture
def world(clock: HandClock) -> World:
    return World(clock)


TURNS = 5
"""Of the loop, within which a call comes as far as it can."""


async def some_turns() -> None:
    for _ in range(TURNS):
        await asyncio.sleep(0)


async def begun(call: "asyncio.Future[Result]") -> None:
    """The call waits for its answer."""
    await some_turns()
    assert not call.done()


async def test_a_command_is_answered_when_it_is_applied(world: World) -> None:
    call = asyncio.ensure_future(world.serving.command(CALL, b"", None))
    await begun(call)
    world.apply(1)
    assert await call == ok(b"done")


async def test_a_result_that_comes_just_when_its_caller_goes_harms_nobody(world: World) -> None:
    call = asyncio.ensure_future(world.serving.command(CALL, b"", None))
    await begun(call)
    call.cancel()
    world.apply(1)  # the task that is cancelled has not run yet
    with pytest.raises(asyncio.CancelledError):
        await call
    assert world.proposer.waiting == 0


async def test_a_caller_that_goes_takes_with_it_what_was_not_sent(world: World) -> None:
    call = asyncio.ensure_future(world.serving.command(CALL, b"", None))
    await begun(call)
    call.cancel()
    with pytest.raises(asyncio.CancelledError):
        await call
    assert world.proposer.waiting == 0


async def test_a_request_that_no_peer_would_take_is_refused_before_it_is_passed_on(world: World) -> None:
    result = await world.serving.command(CALL, b"x" * (REQUEST_BYTES_MAX + 1), None)
    assert result.code is Code.INVALID_ARGUMENT and world.proposer.waiting == 0


async def test_a_query_waits_until_the_node_is_current(world: World) -> None:
    call = asyncio.ensure_future(world.serving.query(CALL, b"", None))
    await begun(call)
    world.reads.on_leader_change("a")
    world.reads.on_confirmed(world.asked[0], 1)
    assert await call == ok(b"found")


async def test_a_query_that_nobody_can_answer_in_time_is_unavailable_and_leaves_nothing(world: World) -> None:
    result = await world.serving.query(CALL, b"", 0.01)
    assert result.code is Code.UNAVAILABLE
    assert world.reads.waiting == 0


async def test_a_query_waits_for_others_of_its_tenant_no_longer_than_its_caller_does(world: World) -> None:
    others = [asyncio.ensure_future(world.serving.query(CALL, b"", None)) for _ in range(RUNNING_MAX)]
    await some_turns()
    result = await world.serving.query(CALL, b"", 0.01)
    assert (result.code, result.message) == (Code.UNAVAILABLE, frontend.QUEUE_TIMEOUT)
    for call in others:
        call.cancel()
    await asyncio.gather(*others, return_exceptions=True)


async def test_a_stale_query_asks_nobody(world: World) -> None:
    assert await world.serving.query(CALL._replace(stale=True), b"", None) == ok(b"found")
    assert world.asked == []


async def test_not_even_a_stale_query_is_answered_from_a_state_that_may_be_wrong(world: World) -> None:
    world.applier.is_sound = False
    call = asyncio.ensure_future(world.serving.query(CALL._replace(stale=True), b"", None))
    await begun(call)
    world.applier.is_sound = True
    world.reads.on_leader_change("a")
    world.reads.on_confirmed(world.asked[0], 1)
    assert await call == ok(b"found")


@pytest.mark.parametrize("stale", [False, True])
async def test_no_more_queries_of_a_tenant_wait_than_may(
    clock: HandClock, monkeypatch: pytest.MonkeyPatch, stale: bool
) -> None:
    """For the leader's word, or, if they are stale, for something that has not happened yet."""
    monkeypatch.setattr(frontend, "WAITING_MAX", 10)
    world = World(clock)
    world.query = lambda *call, **order: NOT_YET
    calls = [asyncio.ensure_future(world.serving.query(CALL._replace(stale=stale), b"", None)) for _ in range(10)]
    await some_turns()
    [refused] = [call for call in calls if call.done()]
    assert refused.result().code is Code.RESOURCE_EXHAUSTED
    other = asyncio.ensure_future(world.serving.query(CALL._replace(stale=stale, tenant="other"), b"", None))
    await begun(other)
    for call in (*calls, other):
        call.cancel()
    await asyncio.gather(*calls, other, return_exceptions=True)
    assert world.serving._waiting.has("default")


def later(world: World, *answers: Result) -> "asyncio.Future[Result]":
    """A query that gets these answers, one after the other."""
    left = list(answers)
    world.query = lambda *call, **order: left.pop(0)
    return asyncio.ensure_future(world.serving.query(CALL._replace(stale=True), b"", 60))


NOT_YET = Result(Code.DEADLINE_EXCEEDED, "not yet", b"", awaits=b"place")


async def test_a_caller_waits_until_there_is_an_answer(world: World) -> None:
    call = later(world, NOT_YET, NOT_YET, ok(b"found"))
    await begun(call)
    world.key_waiters.on_change(KeyChanged(b"elsewhere"))
    await begun(call)
    world.key_waiters.on_change(KeyChanged(b"place"))
    await asyncio.sleep(0)
    await begun(call)
    world.key_waiters.on_change(KeyChanged(b"place"))
    assert await call == ok(b"found")
    assert world.key_waiters.waiting == 0


async def test_a_caller_that_waits_in_vain_is_told_what_for(world: World) -> None:
    world.query = lambda *call, **order: NOT_YET
    assert await world.serving.query(CALL._replace(stale=True), b"", 0.01) == NOT_YET
    assert world.key_waiters.waiting == 0


async def test_callers_that_wait_do_not_keep_a_node_from_stopping(world: World) -> None:
    call = later(world, NOT_YET)
    await begun(call)
    world.draining = True
    world.key_waiters.wake_all()
    assert (await call).code is Code.UNAVAILABLE


async def test_what_exceeds_a_quota_costs_no_command(world: World) -> None:
    refusal = refused(Code.RESOURCE_EXHAUSTED, "too much", retry_ms=500)
    world.over_quota = lambda *caller: refusal if caller == ("default", "anonymous") else None
    assert await world.serving.command(CALL, b"", None) == refusal
    assert world.proposer.waiting == 0
    call = asyncio.ensure_future(world.serving.command(CALL._replace(principal="ada"), b"", None))
    await begun(call)
    world.apply(1)
    assert await call == ok(b"done")


async def test_what_a_worker_sends_waits_for_its_quota_instead_of_being_refused(world: World) -> None:
    refusals = [refused(Code.RESOURCE_EXHAUSTED, "too much", retry_ms=1)] * 3
    world.over_quota = lambda *caller: refusals.pop() if refusals else None
    world.proposer.submit = lambda *command: command[5](ok(b"done")) or 1  # type: ignore[method-assign]
    assert await world.serving.command(CALL._replace(method="ReportTask"), b"", None) == ok(b"done")
    assert refusals == []


async def test_a_worker_is_told_of_its_quota_in_time_to_come_again_or_when_the_node_stops(world: World) -> None:
    refusal = refused(Code.RESOURCE_EXHAUSTED, "too much", retry_ms=60_000)
    world.over_quota = lambda *caller: refusal
    report = CALL._replace(method="ReportTask")
    assert await world.serving.command(report, b"", 0.02) == refusal
    call = asyncio.ensure_future(world.serving.command(report, b"", None))
    await begun(call)
    world.draining = True
    world.key_waiters.wake_all()
    assert await call == refusal


async def test_no_more_of_it_waits_than_there_is_room_for(world: World) -> None:
    world.memory = Memory(held=HELD_CALL_BYTES + 10)
    refusal = refused(Code.RESOURCE_EXHAUSTED, "too much", retry_ms=60_000)
    world.over_quota = lambda *caller: refusal
    report = CALL._replace(method="ReportTask")
    assert await world.serving.command(report, b"x" * 11, None) == refusal
    first = asyncio.ensure_future(world.serving.command(report, b"x", None))
    await begun(first)
    assert await world.serving.command(report, b"x", None) == refusal
    first.cancel()


async def test_reading_is_not_subject_to_a_quota(world: World) -> None:
    world.over_quota = lambda *caller: refused(Code.RESOURCE_EXHAUSTED, "too much", retry_ms=500)
    assert await world.serving.query(CALL._replace(stale=True), b"", None) == ok(b"found")


async def test_the_leaders_answer_counts_for_all_in_line_who_came_before_the_question_and_for_nobody_else(
    world: World, monkeypatch: Any
) -> None:
    monkeypatch.setattr(query_scheduler, "RUNNING_MAX", 1)
    world.reads.on_leader_change("a")
    early = [asyncio.ensure_future(world.serving.query(CALL, b"", None)) for _ in range(4)]
    await some_turns()
    world.reads.on_confirmed(world.asked[0], 1)
    await begun(early[1])
    late = asyncio.ensure_future(world.serving.query(CALL, b"", None))
    await begun(late)
    world.reads.on_confirmed(world.asked[1], 1)
    await asyncio.wait_for(asyncio.gather(*early), 5)
    await begun(late)
    world.reads.on_confirmed(world.asked[2], 1)
    assert await late == ok(b"found")


async def test_a_query_gets_its_analyses_from_another_thread(monkeypatch) -> None:
    def thread_of(number: int) -> bytes:
        return threading.current_thread().name.encode()

    monkeypatch.setattr(analyses, "RESULTS_KEPT_MAX", 1)
    world = World(HandClock())
    world.query = lambda *call, analyse, **order: ok(analyse(thread_of, 1) + analyse(thread_of, 2))
    assert await world.serving.query(CALL._replace(stale=True), b"", None) == ok(2 * b"analysis_0")
