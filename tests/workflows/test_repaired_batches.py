"""A rewind, a move or an unreadable event neither loses nor repeats the events of a batch."""

from contextlib import suppress
from datetime import date
from itertools import permutations

import pytest

from konik.sdk import Event, FailedPrecondition, interrupt, sleep, workflow
from tests.durations import HOUR, MINUTE
from tests.earlier_versions import unchecked_values
from tests.samples import sample
from tests.workflows.batch_workflows import drains, poke, row, store, stored
from tests.workflows.limited_workflows import Desk

pytestmark = pytest.mark.slow

day, untyped_day = Event("day", date, queue=10), Event("day", str, queue=10)


@pytest.mark.parametrize("place", range(4))
@pytest.mark.parametrize("is_keyed", [True, False])
@unchecked_values()
def test_an_unreadable_event_fails_alone(place, is_keyed):
    """Only a workflow of 0.7.0 can get such an event."""

    @workflow
    def reads() -> None:
        while True:
            try:
                store([str(each) for each in day.collect("k", quiet=MINUTE)])
            except Exception:
                store(["bad"])

    sent, desk = ["2020-01-01", "2020-01-02", "2020-01-03"], Desk(reads)
    sent.insert(place, "bad")
    run = desk.start(reads)
    for each in sent:
        desk.send(untyped_day, "k", each) if is_keyed else desk.interrupt(run, untyped_day, each)
    desk.skip(HOUR)
    assert stored(desk) == sent


def reader(singles):
    """It takes that many events one by one, and the others in a batch. A poke cuts that short."""

    @workflow
    def reads() -> None:
        @interrupt(poke)
        def fail(number: int) -> None:
            raise ValueError

        rows: list[str] = []
        store([])
        with suppress(ValueError):
            for _ in range(singles):
                rows.append(row.wait("k"))
            store(row.collect("k", quiet=HOUR))
        sleep(HOUR)
        store(rows)

    return reads


def with_two_events(flow):
    desk = Desk(flow, drains)
    run = desk.start(flow)
    for each in "ab":
        desk.send(row, "k", each)
    return desk, run


def stored_in_the_end(desk, run):
    desk.skip(3 * HOUR)
    desk.delete(run)
    desk.start(drains)
    desk.skip(HOUR)
    return stored(desk)


@pytest.mark.parametrize("step", ["row", "store"])
def test_a_rewind_past_a_returned_batch_collects_it_once(step):
    desk, run = with_two_events(reader(0))
    desk.interrupt(run, poke, 0)
    run.rewind(step, accept=["discard:row"])
    assert stored_in_the_end(desk, run) == ["a", "b"]


def test_a_rewind_cannot_enter_a_batch():
    desk, run = with_two_events(drains)
    with pytest.raises(FailedPrecondition, match="accept discard:row"):
        run.rewind("row")
    with pytest.raises(FailedPrecondition, match="inside a batch"):
        run.rewind(3)
    desk.abort(run)
    assert stored_in_the_end(desk, run) == ["a", "b"]


@pytest.mark.sampled(8)
@pytest.mark.parametrize(("old", "new"), sample(list(permutations(range(4), 2)), every=6))
@pytest.mark.parametrize("has_returned", [False, True])
def test_a_move_that_changes_the_start_of_a_batch_keeps_each_event_once(old, new, has_returned):
    desk, run = with_two_events(reader(old))
    if has_returned:
        desk.interrupt(run, poke, 0)
    desk.deploy(reader(new), migrate=True)
    if not has_returned:
        desk.interrupt(run, poke, 0)
    assert stored_in_the_end(desk, run) == ["a", "b"]
