"""A replica whose state is wrong gets a copy of the leader's, and does not lead meanwhile."""

from collections.abc import Callable
from types import SimpleNamespace
from typing import Any

import pytest

from konik.cluster.maintenance.repair import ASK_SECONDS, Repair
from konik.cluster.peers import frames
from konik.cluster.raft.membership import Membership
from konik.cluster.raft.roles import Role
from tests.unit.cluster.hand_clock import HandClock


class Driver:
    def __init__(self) -> None:
        self.core = SimpleNamespace(
            me="b", role=Role.FOLLOWER, leader="a", membership=Membership.of("a", "b", "c", "d")
        )
        self.frames: list[tuple[str, Any]] = []
        self.transfers: list[str] = []
        self.copies: list[str] = []

    def send(self, peer: str, frame: Any) -> bool:
        self.frames.append((peer, frame))
        return True

    def transfer(self, target: str) -> bool:
        self.transfers.append(target)
        return True

    def send_snapshot(self, peer: str) -> None:
        self.copies.append(peer)

    def is_sending_snapshot(self, peer: str) -> bool:
        return peer in self.copies


class World:
    """Of "b", which has applied entry 5."""

    def __init__(self, clock: HandClock) -> None:
        self.clock, self.driver = clock, Driver()
        self.applier = SimpleNamespace(applied=5, halted=False, halt=self._halt)
        self.checkpoints: list[Callable[[], None]] = []
        self.begun = 0
        self.repair = Repair(
            self.applier,  # type: ignore[arg-type]  # an applier in all that is used
            self.driver,  # type: ignore[arg-type]  # and a driver
            clock,
            clock,
            self.checkpoints.append,
            self._begin,
        )

    def _halt(self) -> None:
        self.applier.halted = True

    def _begin(self) -> None:
        self.begun += 1


@pytest.fixture
def world(clock: HandClock) -> World:
    return World(clock)


def test_whose_state_is_wrong_asks_the_leader_for_a_copy_until_it_has_one(world: World, clock: HandClock) -> None:
    world.repair.begin("it differs")
    world.repair.begin("it differs again")
    assert world.begun == 1 and world.applier.halted
    assert world.driver.frames == [("a", frames.snapshot_request(5))]
    world.driver.core.leader = "c"
    clock.advance(ASK_SECONDS)
    assert world.driver.frames[1:] == [("c", frames.snapshot_request(5))]
    world.applier.halted = False
    clock.advance(2 * ASK_SECONDS)
    assert len(world.driver.frames) == 2


def test_a_leader_whose_state_is_wrong_tries_each_successor_in_turn(world: World, clock: HandClock) -> None:
    world.driver.core.role = Role.LEADER
    world.repair.begin("it differs")
    clock.advance(3 * ASK_SECONDS)
    assert world.driver.transfers == ["c", "d", "a", "c"] and world.driver.frames == []


def test_the_leader_gives_a_copy_of_all_that_it_has_applied(world: World) -> None:
    world.driver.core.role = Role.LEADER
    world.repair.on_snapshot_request("c", 4)
    world.repair.on_snapshot_request("c", 4)
    assert world.driver.copies == []
    (checkpointed,) = world.checkpoints
    checkpointed()
    world.repair.on_snapshot_request("c", 4)
    assert world.driver.copies == ["c"] and len(world.checkpoints) == 1


@pytest.mark.parametrize("reason", ["it does not lead", "its own state is wrong", "it is not as far"])
def test_others_give_none(world: World, reason: str) -> None:
    world.driver.core.role = Role.FOLLOWER if reason == "it does not lead" else Role.LEADER
    world.applier.halted = reason == "its own state is wrong"
    world.repair.on_snapshot_request("c", 5 if reason == "it is not as far" else 4)
    assert world.checkpoints == []
