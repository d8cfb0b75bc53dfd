"""So many queries of a tenant are at work at once, and fewer while another tenant is there."""

import asyncio

import pytest

from konik.cluster.callers.fairness import CONTENTION_SECONDS, Budget, Contention
from konik.cluster.callers.query_scheduler import CONTENDED_RUNNING_MAX, RUNNING_MAX, TURN_SECONDS, QueryScheduler
from tests.unit.cluster.hand_clock import HandClock

pytestmark = pytest.mark.asyncio

SHARE = 0.1


class World:
    def __init__(self, clock: HandClock) -> None:
        self.contention = Contention(clock)
        self.budget = Budget(SHARE, self.contention, clock)
        self.turns = QueryScheduler(self.contention, self.budget, clock)
        self.at_work: list[str] = []
        self.end = asyncio.Event()

    def come(self, tenant: str, count: int) -> list[asyncio.Task[None]]:
        return [asyncio.create_task(self._work(tenant)) for _ in range(count)]

    async def _work(self, tenant: str) -> None:
        async with self.turns.turn(tenant):
            self.at_work.append(tenant)
            await self.end.wait()


@pytest.fixture
def world(clock: HandClock) -> World:
    return World(clock)


async def settled() -> None:
    for _ in range(5):
        await asyncio.sleep(0)


async def test_a_tenant_that_is_alone_may_keep_the_node_busy(world: World) -> None:
    queries = world.come("a", RUNNING_MAX + 10)
    await settled()
    assert len(world.at_work) == RUNNING_MAX
    world.end.set()
    await asyncio.gather(*queries)
    assert len(world.at_work) == len(queries) and not world.turns._running and not world.turns._queues


async def test_who_floods_a_node_gets_little_of_it_while_there_are_others(world: World, clock: HandClock) -> None:
    for tenant in ("a", "b"):
        world.contention.note(tenant)
    queries = [*world.come("a", RUNNING_MAX), *world.come("b", 1)]
    await settled()
    assert (world.at_work.count("a"), world.at_work.count("b")) == (CONTENDED_RUNNING_MAX, 1)
    clock.advance(CONTENTION_SECONDS)
    queries[0].cancel()
    await settled()
    assert world.at_work.count("a") == RUNNING_MAX, "those who wait go on once the tenant is alone again"
    world.end.set()
    await asyncio.gather(*queries, return_exceptions=True)


@pytest.mark.parametrize("is_called", [False, True])
async def test_who_goes_while_it_waits_takes_no_turn_with_it(world: World, is_called: bool) -> None:
    first, *_, impatient, last = world.come("a", RUNNING_MAX + 2)
    await settled()
    first.cancel()
    if is_called:
        while not first.done():
            await asyncio.sleep(0)
    impatient.cancel()
    await settled()
    assert impatient.cancelled() and len(world.at_work) == RUNNING_MAX + 1
    world.end.set()
    await last


async def test_who_has_used_up_its_time_goes_on_at_the_pace_of_its_share(world: World, clock: HandClock) -> None:
    world.budget.spend("a", 1_000)
    for tenant in ("a", "b"):
        world.contention.note(tenant)
    world.end.set()
    queries = [*world.come("a", 100), *world.come("b", 10)]
    for served in range(1, 5):
        await settled()
        assert (world.at_work.count("a"), world.at_work.count("b")) == (served, 10)
        clock.advance(1.01 * TURN_SECONDS / SHARE)
    clock.advance(CONTENTION_SECONDS)
    await asyncio.wait_for(asyncio.gather(*queries), 5)
