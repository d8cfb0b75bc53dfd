"""Replicas check each other: what most of them have is right, and who has something else learns that."""

from collections.abc import Callable
from typing import Any

import pytest

from konik.cluster.maintenance.checksums import Checksums, fingerprint
from konik.statemachine import version
from konik.statemachine.limits import CHECKSUM_EVERY_ENTRIES
from konik.statemachine.version import release
from tests.unit.cluster.hand_clock import HandClock


class Fold:
    def __init__(self, sum: int, steps: int) -> None:
        self.sum: int | None = None
        self._sum, self._steps = sum, steps

    def __next__(self) -> None:
        self._steps -= 1
        if self._steps <= 0:
            self.sum = self._sum


class World:
    """The marks of "a", which votes with "b" and "c"; "d" does not."""

    def __init__(self, clock: HandClock) -> None:
        self.clock = clock
        self.frames: list[tuple[str, tuple[Any, ...]]] = []
        self.wrong: list[str] = []
        self.others: list[tuple[str, str]] = []
        self.next_sum = 1
        self.fold: Callable[[], Any] = lambda: Fold(self.next_sum, 3)
        self.marks = Checksums(
            "a",
            lambda: self.fold(),
            clock,
            clock,
            lambda peer, frame: self.frames.append((peer, frame)) is None,
            lambda: ("b", "c", "d"),
            lambda: ("a", "b", "c"),
            self.wrong.append,
            lambda peer, versions: self.others.append((peer, versions)),
        )

    def mark(self) -> None:
        """This replica works out its hash, which is 1."""
        self.marks.on_applied(CHECKSUM_EVERY_ENTRIES)
        self.clock.advance(1.0)

    def hear(self, peer: str, sum: int, versions: str | None = None) -> None:
        self.marks.on_peer_checksum(peer, CHECKSUM_EVERY_ENTRIES, sum.to_bytes(16, "big"), versions or fingerprint())


@pytest.fixture
def world(clock: HandClock) -> World:
    return World(clock)


def test_each_tells_its_hash_to_all(world: World) -> None:
    world.mark()
    assert [peer for peer, _ in world.frames] == ["b", "c", "d"]
    assert world.marks.last == (CHECKSUM_EVERY_ENTRIES, 1)


def test_the_loop_is_left_to_callers_for_a_while_between_slices(world: World, clock: HandClock) -> None:
    world.marks.on_applied(CHECKSUM_EVERY_ENTRIES)
    clock.advance()
    assert not world.frames
    clock.advance(1.0)
    assert world.frames


def test_only_every_so_manieth_entry_is_a_mark(world: World, clock: HandClock) -> None:
    world.marks.on_applied(CHECKSUM_EVERY_ENTRIES + 1)
    clock.advance(1.0)
    assert world.marks.last == (0, 0)


@pytest.mark.parametrize("own_first", [True, False])
def test_equal_hashes_pass_whichever_comes_first(world: World, own_first: bool) -> None:
    if own_first:
        world.mark()
    world.hear("b", 1)
    if not own_first:
        world.mark()
    assert world.marks.compared == 1 and world.wrong == []


@pytest.mark.parametrize("own_first", [True, False])
def test_a_replica_is_wrong_when_most_have_another_hash(world: World, own_first: bool) -> None:
    if own_first:
        world.mark()
    world.hear("b", 2)
    assert world.wrong == [], "one against one says nothing"
    world.hear("c", 2)
    if not own_first:
        world.mark()
    (why,) = world.wrong
    assert str(CHECKSUM_EVERY_ENTRIES) in why


def test_one_that_differs_from_most_does_not_make_them_wrong(world: World) -> None:
    world.mark()
    world.hear("b", 2)
    world.hear("c", 1)
    assert world.wrong == []


def test_where_each_has_another_hash_nobody_is_wrong(world: World) -> None:
    world.mark()
    world.hear("b", 2)
    world.hear("c", 3)
    assert world.wrong == []


def test_who_has_no_vote_is_no_judge(world: World) -> None:
    world.mark()
    world.hear("b", 2)
    world.hear("d", 2)
    assert world.wrong == []


def test_what_a_replaced_state_had_is_held_against_nobody(world: World) -> None:
    world.mark()
    world.marks.on_snapshot_installed()
    world.hear("b", 2)
    world.hear("c", 2)
    assert world.wrong == []


def test_replicas_of_other_versions_are_not_compared_and_that_is_said_once(world: World) -> None:
    world.mark()
    for _ in range(2):
        world.hear("b", 2, "machine 9")
        world.hear("c", 2, "machine 9")
    assert world.wrong == [] and world.others == [("b", "machine 9"), ("c", "machine 9")]


class Abandoned:
    """The hash of a state that was replaced while it was worked out."""

    sum: int | None = None

    def __init__(self) -> None:
        self.steps = 0

    def __next__(self) -> None:
        self.steps += 1
        assert self.steps == 1, "nobody needs it any more"
        raise StopIteration


def test_a_mark_of_a_state_that_was_replaced_is_given_up(world: World) -> None:
    fold = Abandoned()
    world.fold = lambda: fold
    world.mark()
    assert fold.steps == 1 and world.marks.last == (0, 0)


def test_what_the_machine_knows_does_not_keep_replicas_from_comparing(
    world: World, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(version, "KNOWN", version.KNOWN + 1)
    monkeypatch.setattr(release, "THIS", release.THIS._replace(known=version.KNOWN))
    later = fingerprint()
    monkeypatch.undo()
    world.mark()
    world.hear("b", 1, later)
    assert world.others == [] and world.marks.compared == 1
