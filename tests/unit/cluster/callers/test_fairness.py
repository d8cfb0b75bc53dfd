"""A busy tenant delays only itself: budgets, capacities and the fair queue."""

import pytest
from hypothesis import given
from hypothesis import strategies as st

from konik.cluster.callers.fairness import (
    BURST_SECONDS_MAX,
    CONTENTION_SECONDS,
    DEBT_SECONDS_MAX,
    RETRY_SECONDS_MAX,
    Budget,
    Capacity,
    Contention,
    FairQueue,
)
from tests.unit.cluster.hand_clock import HandClock

PER_SECOND = 8
SAVINGS = PER_SECOND * BURST_SECONDS_MAX

Item = tuple[str, int]


class World:
    def __init__(self, clock: HandClock) -> None:
        self.clock, self.contention = clock, Contention(clock)
        self.budget = Budget(PER_SECOND, self.contention, clock)

    def share(self, after_s: float = 0.0) -> None:
        self.clock.advance(after_s)
        self.contention.note("a")
        self.contention.note("b")


@pytest.fixture
def world(clock: HandClock) -> World:
    return World(clock)


def test_a_tenant_that_is_alone_is_never_held_but_has_no_savings_when_another_comes(world: World) -> None:
    world.budget.spend("a", 1_000_000)
    assert world.budget.held_until("a") is None
    world.share()
    assert world.budget.held_until("a") is None
    world.budget.spend("a", 1)
    assert world.budget.held_until("a") == world.clock.now + 1 / PER_SECOND


def test_however_long_a_tenant_has_rested_it_has_saved_no_more_than_that(world: World) -> None:
    world.budget.spend("a", 1)
    world.share(after_s=3600)
    world.budget.spend("a", SAVINGS)
    assert world.budget.held_until("a") is None
    world.budget.spend("a", 1)
    assert world.budget.held_until("a") is not None
    assert world.budget.held_until("b") is None


def test_a_debt_holds_nobody_once_the_others_have_gone(world: World) -> None:
    world.share()
    world.budget.spend("a", 1_000_000)
    assert world.budget.held_until("a") == world.clock.now + CONTENTION_SECONDS
    world.clock.advance(CONTENTION_SECONDS)
    assert world.budget.held_until("a") is None


def test_no_debt_holds_a_tenant_for_long(world: World) -> None:
    world.share()
    world.budget.spend("a", 1_000_000)
    world.share(after_s=DEBT_SECONDS_MAX - 1)
    assert world.budget.held_until("a") is not None
    world.share(after_s=1)
    assert world.budget.held_until("a") is None


def test_those_who_are_sent_away_do_not_come_back_together_however_many_they_are(world: World) -> None:
    world.share()
    world.budget.spend("a", SAVINGS + PER_SECOND)
    waits = [world.budget.reserve_retry("a") for _ in range(int(PER_SECOND * RETRY_SECONDS_MAX * 1.5))]
    assert waits[:2] == [1 + 1 / PER_SECOND, 1 + 2 / PER_SECOND]
    assert (min(waits), max(waits)) == (1, RETRY_SECONDS_MAX)
    assert max(map(waits.count, waits)) == 2


def fill(room: Capacity, *tenants: str) -> None:
    """Each takes one after the other, as long as anybody may."""
    while any([room.has(tenant) and not room.take(tenant) for tenant in tenants]):
        pass


def taken(room: Capacity, tenant: str) -> int:
    return room._taken[tenant]


def test_whoever_comes_next_finds_a_tenth_of_what_the_last_one_found() -> None:
    room = Capacity(10_000)
    for tenant, found in (("a", 10_000), ("b", 1_000), ("c", 100)):
        assert room.has(tenant, found) and not room.has(tenant, found + 1)
        fill(room, tenant)


def test_one_alone_gets_nine_tenths_and_two_share_alike() -> None:
    alone, shared = Capacity(1_000), Capacity(1_000)
    fill(alone, "a")
    fill(shared, "a", "b")
    assert taken(alone, "a") == 900
    assert taken(shared, "a") == taken(shared, "b") == 474


def test_what_does_not_fit_has_no_room_though_its_tenant_has_nothing() -> None:
    room = Capacity(10)
    assert room.has("a", 10) and not room.has("a", 11)


def test_a_place_is_free_again_whatever_happened_in_it() -> None:
    room = Capacity(1)
    with pytest.raises(RuntimeError), room.place("a") as there_is_room:
        assert there_is_room and not room.has("a")
        with room.place("a") as there_is_more:
            assert not there_is_more
        raise RuntimeError
    assert room.has("a") and not room._taken


def queue(*items: Item) -> FairQueue[Item]:
    made = FairQueue[Item](lambda item: item[0])
    for item in items:
        made.append(item)
    return made


def drained(waiting: FairQueue[Item]) -> list[Item]:
    return [waiting.take() for _ in range(len(waiting))]


def test_each_tenant_gets_one_out_in_turn() -> None:
    assert drained(queue(("a", 1), ("a", 2), ("a", 3), ("b", 4), ("c", 5), ("b", 6))) == [
        ("a", 1),
        ("b", 4),
        ("c", 5),
        ("a", 2),
        ("b", 6),
        ("a", 3),
    ]


def test_what_is_put_back_comes_first_among_its_own() -> None:
    waiting = queue(("a", 1), ("a", 2), ("b", 3))
    waiting.put_back(waiting.take())
    assert [item for item in drained(waiting) if item[0] == "a"] == [("a", 1), ("a", 2)]


def test_only_what_is_wanted_is_kept() -> None:
    waiting = queue(("a", 1), ("a", 2), ("b", 3))
    waiting.keep(lambda item: item[1] == 2)
    assert len(waiting) == 1 and list(waiting) == [("a", 2)]
    waiting.clear()
    assert not waiting


@given(st.lists(st.tuples(st.sampled_from("abc"), st.integers())))
def test_nothing_is_lost_and_each_tenant_keeps_its_order(items: list[Item]) -> None:
    out = drained(queue(*items))
    for tenant in "abc":
        assert [item for item in out if item[0] == tenant] == [item for item in items if item[0] == tenant]
