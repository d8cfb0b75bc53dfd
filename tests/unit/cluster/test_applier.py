"""Applying in slices: order, pauses, waiting for an index, and stopping at the first error."""

from collections.abc import Callable, Iterator

import pytest

from konik.cluster import entries
from konik.cluster.applier import SLICE_SECONDS, SMALL_ENTRY_COMMANDS_MAX, Applier
from konik.cluster.histogram import distribution
from konik.cluster.raft.messages import Entry
from konik.statemachine.entry import Batch, Command, CommandId, TransactionOutput, ok
from konik.statemachine.yielding import yield_point
from tests.unit.cluster.hand_clock import HandClock


class SlowMachine:
    """Each command takes `cost` seconds."""

    def __init__(self, clock: HandClock) -> None:
        self.clock, self.cost = clock, 0.0
        self.applied: list[int] = []
        self.terms: list[int] = []
        self.fails_at = 0
        self.time_ms = 1
        self.internal_errors = 0
        self.defect_at: int | None = None
        self.portions = 0
        """The yield points of each command."""
        self.can_suspend = True

    def replaced(self) -> None:
        self.applied.clear()

    def begin_term(self, index: int, term: int) -> None:
        self.terms.append(term)

    def apply(self, index: int, entry: Batch) -> Iterator[TransactionOutput]:
        for command in entry.commands:
            if index == self.fails_at:
                raise OSError("the disk is gone")
            self.clock.now += self.cost
            for _ in range(self.portions):
                self.clock.now += SLICE_SECONDS
                yield_point()
            self.applied.append(command.id.number)
            self.internal_errors += command.id.number == self.defect_at
            yield TransactionOutput(command.id, ok(), ())


class World:
    def __init__(self, clock: HandClock) -> None:
        self.machine = SlowMachine(clock)
        self.steps: list[TransactionOutput] = []
        self.entries: list[int] = []
        self.on_entry: Callable[[int], None] = self.entries.append
        self.doubts: list[int] = []
        self.errors: list[BaseException] = []
        self.applier = Applier(
            self.machine,  # type: ignore[arg-type]  # a machine in all that the applier uses
            (0, 0),
            clock,
            clock,
            on_step=self.steps.append,
            on_term=lambda term: None,
            on_entry=lambda index, term, commands: self.on_entry(index),
            on_doubt=self.doubts.append,
            on_fatal=self.errors.append,
        )


@pytest.fixture
def world(clock: HandClock) -> World:
    return World(clock)


def entry(index: int, *numbers: int) -> Entry:
    commands = tuple(Command("M", "", "", CommandId("a", b"n" * 16, number), None, b"") for number in numbers)
    return Entry(index, 1, entries.pack(Batch(1, 0, (), commands)))


def test_a_leaders_first_entry_begins_its_term(world: World) -> None:
    world.applier.feed([Entry(1, 7, b"")])
    assert world.machine.terms == [7] and world.applier.applied == 1 and world.applier.applied_term == 7


def test_a_long_entry_is_applied_in_slices_and_counts_only_when_it_is_done(world: World, clock: HandClock) -> None:
    world.machine.cost = SLICE_SECONDS * 0.6
    world.applier.feed([entry(1, *range(6))])
    assert world.machine.applied == [0, 1] and world.applier.applied == 0 and world.entries == []
    clock.advance(1.0)
    assert world.machine.applied == [0, 1, 2, 3, 4, 5] and world.applier.applied == 1 and world.entries == [1]


@pytest.mark.parametrize("can_suspend", [True, False])
def test_a_long_transaction_is_suspended_where_the_machine_allows_it(world, clock, can_suspend):
    world.machine.portions, world.machine.can_suspend = 3, can_suspend
    world.applier.feed([entry(1, 7), entry(2, 8)])
    assert world.machine.applied == ([] if can_suspend else [7]) and not world.applier.is_between_entries
    clock.advance(1.0)
    assert world.machine.applied == [7, 8] and world.entries == [1, 2]


def test_a_snapshot_ends_a_suspended_transaction(world, clock):
    world.machine.portions = 3
    world.applier.feed([entry(1, 7)])
    world.applier.installed(5, 1)
    world.applier.feed([entry(6, 8)])
    clock.advance(1.0)
    assert world.machine.applied == [8] and world.entries == [6] and not world.errors


def test_the_entry_that_writes_the_initial_state_is_applied_in_one_slice(world: World) -> None:
    world.machine.cost = SLICE_SECONDS * 2
    world.machine.time_ms = 0
    world.applier.feed([entry(1, 1, 2, 3)])
    assert world.machine.applied == [1, 2, 3] and world.applier.applied == 1


def test_what_the_loop_does_between_slices_does_not_count_as_the_time_of_an_entry(
    world: World, clock: HandClock
) -> None:
    world.machine.cost = SLICE_SECONDS
    world.applier.feed([entry(1, 1, 2), entry(2, 3)])
    clock.now += 10.0
    clock.advance(1.0)
    spread = distribution(world.applier.statistics.apply_seconds)
    assert spread.buckets[-1] == ("+Inf", 2) and spread.total == pytest.approx(3 * SLICE_SECONDS)


def test_entries_that_come_while_one_is_applied_wait_behind_it(world: World, clock: HandClock) -> None:
    world.machine.cost = SLICE_SECONDS * 2
    world.applier.feed([entry(1, 1, 2)])
    world.applier.feed([entry(2, 3)])
    clock.advance(1.0)
    assert world.machine.applied == [1, 2, 3] and world.applier.applied == 2


def test_who_waits_for_an_index_is_called_when_it_is_applied_and_at_once_if_it_is(world: World) -> None:
    called: list[int] = []
    world.applier.when_applied(2, lambda: called.append(2))
    world.applier.when_applied(1, lambda: called.append(1))
    world.applier.feed([entry(1, 1)])
    assert called == [1]
    world.applier.feed([entry(2, 2)])
    world.applier.when_applied(1, lambda: called.append(3))
    assert called == [1, 2, 3]


def test_a_gap_in_the_log_stops_the_replica(world: World) -> None:
    world.applier.feed([entry(2, 1)])
    assert isinstance(world.errors[0], AssertionError) and world.machine.applied == []


def test_after_an_error_nothing_more_is_applied_and_the_index_has_not_moved(world: World) -> None:
    world.machine.fails_at = 1
    world.applier.feed([entry(1, 1)])
    world.applier.feed([entry(2, 2)])
    assert isinstance(world.errors[0], OSError) and len(world.errors) == 1
    assert world.applier.applied == 0 and world.machine.applied == []


def test_bytes_that_are_no_entry_stop_the_replica(world: World) -> None:
    world.applier.feed([Entry(1, 1, b"garbage")])
    assert isinstance(world.errors[0], entries.UnreadableEntry)


def test_nothing_is_applied_while_the_state_is_being_replaced(world: World, clock: HandClock) -> None:
    world.applier.pause()
    world.applier.feed([entry(1, 1)])
    clock.advance()
    assert world.machine.applied == []
    world.applier.installed(5, 3)
    world.applier.feed([entry(6, 6)])
    world.applier.resume()
    assert world.machine.applied == [6] and (world.applier.applied, world.applier.applied_term) == (6, 1)


def test_a_pause_after_an_entry_keeps_the_state_at_that_entry(world: World) -> None:
    """A backup takes its snapshot that way, at the entry of its cut."""
    world.on_entry = lambda index: world.applier.pause()
    world.applier.feed([entry(1, 1), entry(2, 2)])
    assert world.machine.applied == [1]
    world.applier.resume()
    assert world.machine.applied == [1, 2]


def test_an_entry_that_is_half_applied_when_the_state_is_replaced_is_never_finished(
    world: World, clock: HandClock
) -> None:
    world.machine.cost = SLICE_SECONDS * 2
    world.applier.feed([entry(1, 1, 2, 3)])
    world.applier.pause()
    world.applier.installed(1, 1)
    world.applier.feed([entry(2, 4)])
    world.applier.resume()
    clock.advance(1.0)
    assert world.machine.applied == [4], "2 and 3 belong to a state that is gone"
    assert world.applier.applied == 2


def test_from_a_defect_on_nobody_hears_of_an_entry_before_it_is_settled(world: World, clock: HandClock) -> None:
    called: list[int] = []
    world.machine.defect_at = 2
    world.applier.when_applied(1, lambda: called.append(1))
    world.applier.feed([entry(1, 1, 2, 3), entry(2, 4)])
    assert [step.id.number for step in world.steps if step.id] == [1] and world.doubts == [1]
    assert world.applier.applied == 0 and called == [] and not world.applier.is_between_entries
    world.applier.settle()
    clock.advance()
    assert [step.id.number for step in world.steps if step.id] == [1, 2, 3, 4] and world.doubts == [1]
    assert world.applier.applied == 2 and called == [1]


def test_what_a_wrong_state_has_led_to_is_never_told(world: World, clock: HandClock) -> None:
    world.machine.defect_at = 1
    world.applier.feed([entry(1, 1), entry(2, 2)])
    world.applier.halt()
    world.applier.installed(1, 1)
    world.applier.feed([entry(2, 2)])
    clock.advance()
    assert [step.id.number for step in world.steps if step.id] == [2]
    assert world.applier.applied == 2 and world.applier.is_between_entries


def test_a_wrong_state_is_neither_built_on_nor_kept_even_if_a_copy_could_not_be_installed(world: World) -> None:
    world.applier.feed([entry(1, 1)])
    world.applier.halt()
    world.applier.pause()
    world.applier.resume()
    world.applier.feed([entry(2, 2)])
    assert world.applier.applied == 1 and not world.applier.is_between_entries


@pytest.mark.parametrize("why", ["in doubt", "wrong"])
def test_nobody_reads_a_state_that_may_be_wrong(world: World, clock: HandClock, why: str) -> None:
    read: list[str] = []
    world.applier.feed([entry(1, 1)])
    if why == "wrong":
        world.applier.halt()
    else:
        world.machine.defect_at = 2
        world.applier.feed([entry(2, 2)])
    world.applier.when_applied(1, lambda: read.append("what is there"))
    assert read == [] and not world.applier.is_sound
    if why == "wrong":
        world.applier.installed(2, 1)
    else:
        world.applier.settle()
        clock.advance()
    assert read == ["what is there"] and world.applier.is_sound


def test_an_entry_behind_which_the_state_proves_wrong_is_the_last(world: World) -> None:
    read: list[int] = []
    world.on_entry = lambda index: world.applier.halt()
    world.applier.when_applied(1, lambda: read.append(1))
    world.applier.feed([entry(1, 1), entry(2, 2)])
    assert world.machine.applied == [1] and read == []


@pytest.mark.parametrize("cost", [SLICE_SECONDS / 5, SLICE_SECONDS, 60.0])
def test_a_applier_that_is_braked_rests_between_entries_but_never_for_long(
    world: World, clock: HandClock, cost: float
) -> None:
    world.machine.cost, world.applier.brake = cost, lambda: 3.0
    world.applier.feed([entry(1, 1)])
    world.applier.feed([entry(2, 2)])
    clock.advance(2.9 * min(cost, SLICE_SECONDS))
    assert world.machine.applied == [1]
    clock.advance(0.2 * min(cost, SLICE_SECONDS))
    assert world.machine.applied == [1, 2]


def yield_at_step(world: World, number: int) -> None:
    """The machine hands a task to this replica in a step of its own, before the result of that command."""
    apply = world.machine.apply

    def with_delivery(index: int, batch: Batch) -> Iterator[TransactionOutput]:
        for step in apply(index, batch):
            if step.id is not None and step.id.number == number:
                world.applier.yield_after_command()
                yield TransactionOutput(None, None, ())
            yield step

    world.machine.apply = with_delivery  # type: ignore[method-assign, assignment]


def test_an_idle_replica_yields_once_after_the_result_of_an_urgent_command(world: World, clock: HandClock) -> None:
    yield_at_step(world, 1)
    world.applier.feed([entry(1, 1, 2, 3)])
    assert world.machine.applied == [1] and world.steps[-1].result is not None and world.applier.applied == 0
    seen: list[int] = []
    clock.call_soon(lambda: seen.append(world.applier.applied))
    clock.advance()
    assert seen == [1]


@pytest.mark.parametrize(
    "committed",
    [[entry(1, *range(SMALL_ENTRY_COMMANDS_MAX + 1))], [entry(1, 1, 2), entry(2, 3)]],
    ids=["large entry", "backlog"],
)
def test_a_replica_under_load_does_not_yield_for_an_urgent_command(world: World, committed: list[Entry]) -> None:
    yield_at_step(world, 1)
    world.applier.feed(committed)
    assert world.applier.applied == len(committed)
