"""The log is kept short by what it holds, even if none of that changes the state."""

from collections.abc import Iterator
from dataclasses import dataclass, field
from types import SimpleNamespace
from typing import Any

import pytest

from konik.cluster.raft.log import ENTRY_OVERHEAD_BYTES, Log
from konik.cluster.raft.messages import Entry
from konik.cluster.store.log_compaction import FreshCheckpoints, LogCompactor

LARGE = 1_000 - ENTRY_OVERHEAD_BYTES


@dataclass
class FreshWorld:
    """Store and applier in all that is asked of them."""

    durable: int = 5
    applied: int = 5
    applied_term: int = 2
    frozen: object = None
    is_between_entries: bool = True
    started: list[tuple[int, int]] = field(default_factory=list)
    heard: list[str] = field(default_factory=list)

    def __post_init__(self) -> None:
        fresh_world: Any = self
        self.fresh = FreshCheckpoints(fresh_world, fresh_world, self.start)

    @property
    def checkpoint(self) -> Any:
        @dataclass
        class Checkpoint:
            index: int

        return Checkpoint(self.durable)

    def start(self, index: int, term: int) -> None:
        self.started.append((index, term))
        self.frozen = index

    def end(self) -> None:
        assert isinstance(self.frozen, int), "no checkpoint is on its way"
        self.durable, self.frozen = self.frozen, None
        self.fresh.poll()

    def ask(self, name: str) -> int:
        return self.fresh.when_taken(lambda: self.heard.append(name))


@pytest.fixture
def fresh_world() -> FreshWorld:
    return FreshWorld()


def test_nothing_is_done_if_the_last_checkpoint_has_everything(fresh_world: FreshWorld) -> None:
    fresh_world.ask("a")
    assert fresh_world.heard == ["a"] and fresh_world.started == []


def test_a_checkpoint_of_what_is_applied_is_taken_and_heard_of_when_it_is_durable(fresh_world: FreshWorld) -> None:
    fresh_world.applied = 9
    fresh_world.ask("a")
    assert fresh_world.started == [(9, 2)] and fresh_world.heard == []
    fresh_world.end()
    assert fresh_world.heard == ["a"] and fresh_world.started == [(9, 2)]


def test_none_begins_in_the_middle_of_an_entry(fresh_world: FreshWorld) -> None:
    fresh_world.applied, fresh_world.is_between_entries = 9, False
    fresh_world.ask("a")
    assert fresh_world.started == []
    fresh_world.applied, fresh_world.is_between_entries = 10, True
    fresh_world.fresh.poll()
    assert fresh_world.started == [(10, 2)]


def test_one_that_was_on_its_way_before_is_not_enough(fresh_world: FreshWorld) -> None:
    fresh_world.applied = 9
    fresh_world.start(8, 2)
    fresh_world.ask("a")
    assert fresh_world.started == [(8, 2)]
    fresh_world.end()
    assert fresh_world.heard == [] and fresh_world.started == [(8, 2), (9, 2)]
    fresh_world.end()
    assert fresh_world.heard == ["a"]


def test_one_that_is_on_its_way_is_shared_by_all_for_whom_it_is_enough(fresh_world: FreshWorld) -> None:
    fresh_world.applied = 9
    fresh_world.ask("a")
    fresh_world.ask("b")
    fresh_world.applied = 10
    fresh_world.ask("c")
    fresh_world.end()
    assert fresh_world.heard == ["a", "b"] and fresh_world.started == [(9, 2), (10, 2)]


def test_a_state_that_was_installed_is_as_good(fresh_world: FreshWorld) -> None:
    fresh_world.applied, fresh_world.is_between_entries = 9, False
    fresh_world.ask("a")
    fresh_world.durable = fresh_world.applied = 20
    fresh_world.fresh.poll()
    assert fresh_world.heard == ["a"] and fresh_world.started == []


def test_what_is_forgotten_is_neither_heard_of_nor_begun(fresh_world: FreshWorld) -> None:
    fresh_world.applied, fresh_world.is_between_entries = 9, False
    fresh_world.fresh.forget(fresh_world.ask("a"))
    fresh_world.is_between_entries = True
    fresh_world.fresh.poll()
    assert fresh_world.heard == [] and fresh_world.started == []


class World:
    """A log of 10,000 bytes at most, of which all is applied, and the checkpoints that are taken of it."""

    def __init__(self, tail_entries: int = 100) -> None:
        self.log = Log([Entry(0, 1, b"")])
        self.core, self.frozen, self.is_due = self, None, False
        self.is_between_entries = True
        self.durable = self.applied = 0
        self.applied_term = 1
        self.started: list[int] = []
        world: Any = self
        self.fresh = FreshCheckpoints(world, world, self.start)
        self.trimming = LogCompactor(world, self.fresh, self.start, world, tail_entries=tail_entries, log_bytes=10_000)

    @property
    def checkpoint(self) -> Any:
        return Entry(self.durable, 1, b"")

    def due_after(self, commands: int) -> bool:
        return self.is_due

    def start(self, index: int, term: int) -> None:
        assert self.frozen is None
        self.started.append(index)
        self.frozen = self

    def cut(self, index: int) -> None:
        self.log.cut(index)

    def apply(self, size: int, count: int = 1) -> None:
        for _ in range(count):
            self.log.append(Entry(self.log.last + 1, 1, bytes(size)))
            self.applied = self.log.last
            self.trimming.applied(self.applied, 1, 1)

    def end(self) -> None:
        """The checkpoint that was begun last is durable."""
        self.frozen, self.durable = None, self.started[-1]
        self.trimming.checkpointed(self.durable)


@pytest.fixture
def world() -> Iterator[World]:
    yield World()


def test_a_log_that_is_half_full_is_cut_behind_a_checkpoint(world: World) -> None:
    world.apply(LARGE, 4)
    assert world.started == []
    world.apply(LARGE)
    assert world.started == [5]
    world.end()
    assert world.log.base == 3, "a quarter stays for slow followers"
    assert world.trimming.cuts == 1


def test_what_fills_the_log_during_a_checkpoint_asks_for_the_next_one_without_a_further_entry(world: World) -> None:
    world.is_due = True
    world.apply(LARGE)
    world.is_due = False
    world.apply(LARGE, 8)
    assert world.started == [1]
    world.end()
    assert world.started == [1, 9]
    world.end()
    assert world.log.bytes < 5_000
    assert world.started == [1, 9], "one that gains nothing is not taken"


def test_a_follower_that_catches_up_applies_half_of_its_backlog_before_a_checkpoint(world: World) -> None:
    world.log.extend([Entry(index, 1, bytes(LARGE)) for index in range(1, 11)])
    world.core = SimpleNamespace(log=world.log, applied=10)
    for index in range(1, 7):
        world.applied = index
        world.trimming.applied(index, 1, 1)
    world.end()
    assert world.started == [5]


def test_small_entries_stay_as_many_as_slow_followers_may_need() -> None:
    world = World(tail_entries=3)
    world.apply(1, 10)
    world.start(world.applied, 1)
    world.end()
    assert (world.log.base, world.log.last) == (7, 10)


def test_a_tail_and_one_large_entry_do_not_leave_the_log_full(world: World) -> None:
    world.apply(LARGE, 2)
    world.apply(8_500)
    world.end()
    assert world.log.bytes < 10_000
