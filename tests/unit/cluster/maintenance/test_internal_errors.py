"""A defect of the code: replicas find out whether it has struck all of them, before anybody hears what came of it."""

from typing import Any

import pytest

from konik.cluster.maintenance.internal_errors import ASK_SECONDS, MAJORITY_SECONDS_MAX, InternalErrors
from konik.cluster.peers import frames
from konik.statemachine.storage import keys
from tests.unit.cluster.hand_clock import HandClock

ENTRY = 7
NONE = b""


def failed(*steps: int) -> bytes:
    return b"".join(map(keys.number, steps))


class Applier:
    """It has applied what lies before the entry in doubt."""

    def __init__(self) -> None:
        self.applied, self.doubted, self.halted = ENTRY - 1, None, False
        self.settled: list[int] = []

    def settle(self) -> None:
        assert self.doubted is not None
        self.settled.append(self.doubted)
        self.applied, self.doubted = self.doubted, None


class World:
    """The doubts of "a"."""

    def __init__(self, clock: HandClock, voters: tuple[str, ...] = ("a", "b", "c"), election_seconds=0.3) -> None:
        self.clock, self.applier = clock, Applier()
        self.state: dict[bytes, bytes] = {}
        self.frames: list[tuple[str, Any]] = []
        self.wrong: list[str] = []
        self.leads = False
        self.defects = InternalErrors(
            "a",
            self.state,  # type: ignore[arg-type]  # it is only read
            self.applier,  # type: ignore[arg-type]  # an applier in all that is used
            clock,
            clock,
            lambda peer, frame: self.frames.append((peer, frame)) is None,
            lambda: voters,
            lambda: self.leads,
            self._is_wrong,
            election_seconds,
        )

    def _is_wrong(self, why: str) -> None:
        self.wrong.append(why)
        self.applier.halted = True

    def fail(self, *steps: int) -> None:
        """Steps of the entry have failed here."""
        self.state[keys.DEFECT + keys.long(ENTRY)] = failed(*steps)
        self.applier.doubted = ENTRY
        self.defects.on_doubt(ENTRY)
        self.clock.advance()

    def hear(self, peer: str, outcome: bytes, *, asks: bool = False) -> None:
        self.defects.on_peer_outcome(peer, ENTRY, outcome, asks)


@pytest.fixture
def world(clock: HandClock) -> World:
    return World(clock)


def test_what_fails_on_a_majority_counts(world: World) -> None:
    world.fail(3)
    assert world.frames == [(peer, frames.outcome(ENTRY, failed(3), asks=True)) for peer in ("b", "c")]
    assert world.applier.settled == []
    world.hear("b", failed(3), asks=True)
    assert world.applier.settled == [ENTRY] and world.wrong == []


def test_what_others_have_said_before_counts_as_well(world: World) -> None:
    world.hear("b", failed(3), asks=True)
    world.fail(3)
    assert world.applier.settled == [ENTRY]
    assert ("b", frames.outcome(ENTRY, failed(3), asks=True)) in world.frames, "it still waits for this replica"


def test_who_fails_where_most_others_do_not_is_wrong(world: World) -> None:
    world.fail(3, 5)
    world.hear("b", failed(3))
    assert world.wrong == []
    world.hear("c", failed(3))
    assert len(world.wrong) == 1 and world.applier.settled == []


def test_a_node_that_is_alone_in_its_cluster_asks_nobody(clock: HandClock) -> None:
    world = World(clock, ("a",))
    world.fail(3)
    assert world.applier.settled == [ENTRY] and world.frames == []


def test_who_is_not_there_yet_is_asked_again_until_it_answers(world: World, clock: HandClock) -> None:
    world.fail(3)
    clock.advance(ASK_SECONDS)
    assert [peer for peer, _ in world.frames] == ["b", "c"] * 2
    world.hear("c", failed(3))
    clock.advance(ASK_SECONDS)
    assert len(world.frames) == 4, "nobody asks any more"


@pytest.mark.parametrize(
    ("own", "others", "is_right"),
    [
        (failed(3), NONE, False),
        (failed(3), failed(5), False),
        (failed(5), failed(3), True),
        (failed(3), failed(3, 5), True),
        (failed(3, 5), failed(3), False),
    ],
)
def test_where_a_majority_cannot_agree_who_came_furthest_is_right(
    world: World, clock: HandClock, own: bytes, others: bytes, is_right: bool
) -> None:
    world.fail(*(int.from_bytes(own[place : place + 4], "big") for place in range(0, len(own), 4)))
    world.hear("b", others)
    clock.advance(MAJORITY_SECONDS_MAX / 2)
    assert world.applier.settled == [] and world.wrong == [], "the third one may say more"
    clock.advance(MAJORITY_SECONDS_MAX)
    assert (len(world.applier.settled), len(world.wrong)) == ((1, 0) if is_right else (0, 1))


@pytest.mark.parametrize("leads", [True, False])
def test_who_hears_nobody_goes_on_only_if_it_leads(world: World, clock: HandClock, leads: bool) -> None:
    world.leads = leads
    world.fail(3)
    clock.advance(2 * MAJORITY_SECONDS_MAX)
    assert world.applier.settled == ([ENTRY] if leads else [])


def test_a_leader_that_was_paused_waits_for_the_answers_that_it_has_missed(world, clock):
    world.leads = True
    world.fail(3)
    clock.now += 10 * MAJORITY_SECONDS_MAX
    clock.advance()
    assert world.applier.settled == []


def test_a_new_leader_waits_for_the_peers_that_it_could_not_reach_before(world, clock):
    world.fail(3)
    clock.advance(10 * MAJORITY_SECONDS_MAX)
    world.leads = True
    clock.advance(MAJORITY_SECONDS_MAX / 2)
    assert world.applier.settled == []
    clock.advance(MAJORITY_SECONDS_MAX)
    assert world.applier.settled == [ENTRY]


def test_a_leader_does_not_decide_alone_before_it_would_notice_that_it_is_cut_off(clock):
    world = World(clock, election_seconds=5.0)
    world.leads = True
    world.fail(3)
    clock.advance(6.0)
    assert world.applier.settled == []
    clock.advance(6.0)
    assert world.applier.settled == [ENTRY]


def test_others_are_told_what_came_of_an_entry_once_it_is_applied(world: World) -> None:
    world.hear("b", failed(3), asks=True)
    assert world.frames == [], "nobody knows yet"
    world.applier.applied = ENTRY
    world.hear("b", failed(3), asks=True)
    world.hear("b", failed(3))
    assert world.frames == [("b", frames.outcome(ENTRY, NONE, asks=False))]


def test_a_doubted_entry_is_told_of_even_by_who_is_wrong(world: World) -> None:
    world.fail(3)
    world.applier.halted = True
    world.frames.clear()
    world.hear("b", failed(5), asks=True)
    assert world.frames == [("b", frames.outcome(ENTRY, failed(3), asks=False))]
    assert world.applier.settled == []
