"""A lock has one holder throughout its block and its compensations, and a held run keeps no other permit."""

import asyncio
from contextlib import suppress
from datetime import timedelta

import pytest
from rich.console import Console

from konik.sdk import Event, KonikError, Limit, NotFound, first, interrupt, parallel, sleep, undo, wait_until, workflow
from konik.sdk.cli.commands.incidents import _incident_table
from tests.durations import HOUR, SECOND
from tests.engine import permits
from tests.workflows.limited_workflows import Desk, fail_on, go, guarded, lock, note, pair, poke

pytestmark = pytest.mark.slow

slow = pytest.mark.slow
inner, stop = Limit("inner", concurrent=2), Event("stop", str)


def cases(name, quick, *others):
    return pytest.mark.parametrize(name, [quick, *(pytest.param(each, marks=slow) for each in others)])


def failing(*flows, word="fails"):
    desk = Desk(guarded, *flows)
    desk.replace(note, fail_on(word))
    return desk


def rescue(desk):
    desk.replace(note, fail_on(None))
    for each in desk.incidents():
        with suppress(NotFound):  # The rescue of a parent includes its child.
            desk.rescue_incident(each)


# Held failures


@workflow(hold_failures=HOUR)
def child() -> None:
    note("fails")


@workflow
def middle() -> None:
    child()


def holding(shape, limit):
    async def branch() -> None:
        note("fails")

    @workflow(hold_failures=HOUR)
    async def flow(name: str) -> None:
        with limit:
            if shape == "plain":
                note("fails")
            elif shape == "parallel":
                for text in parallel(["fails", "works", "fails", "later"], limit=2):
                    note(text)
            elif shape == "gather":
                await asyncio.gather(branch(), branch())
            elif shape == "first":
                first(lambda: note("fails"), lambda: note("fails"))
            elif shape == "child":
                middle()
            else:
                for _ in parallel(range(2)):
                    with parallel():
                        child()
                        sleep(SECOND)
            note("done")

    return flow


@cases("shape", "parallel", "plain", "gather", "first", "child", "nested")
def test_a_held_run_returns_its_permits_and_its_rescue_waits_for_them(shape):
    desk = failing(flow := holding(shape, pair))
    (run,) = desk.begin(flow, "a")
    assert desk.api.limit(pair).held == (shape == "nested")
    desk.skip(SECOND)
    permits.check_nothing_is_left(desk.engine.view)
    desk.api.set_limit(pair, concurrent=0)
    before = desk.texts
    rescue(desk)
    assert desk.texts == before
    desk.api.set_limit(pair, reset=True)
    assert run.status == "COMPLETED"


@cases("shape", "plain", "parallel", "gather", "first", "child", "nested")
def test_a_held_run_keeps_its_lock_and_the_incident_says_who_waits(shape):
    desk = failing(flow := holding(shape, lock))
    desk.begin(flow, "a")
    desk.begin(guarded, "b", "c")
    desk.skip(SECOND)
    assert {each.blocked_runs for each in desk.incidents()} == {("b", "c")}
    rescue(desk)
    assert desk.texts[-2:] == ["done", "b"]


def test_a_held_branch_keeps_the_permits_outside_its_lock_and_returns_those_inside():
    @workflow(hold_failures=HOUR)
    def flow() -> None:
        with pair:
            for text in parallel(["fails"]):
                with lock:
                    note("read")
                    with inner:
                        note(text)

    desk = failing(flow)
    desk.start(flow)
    assert [desk.api.limit(each).held for each in (pair, lock, inner)] == [1, 1, 0]


def test_the_clean_up_after_an_expired_hold_waits_for_the_returned_permit():
    @workflow
    def cleans() -> None:
        try:
            child()
        finally:
            note("cleans")

    @workflow
    def flow() -> None:
        with pair:
            cleans()

    desk = failing(flow)
    desk.start(flow)
    desk.api.set_limit(pair, concurrent=0)
    desk.skip(2 * HOUR)
    assert desk.texts == ["fails"]
    desk.api.set_limit(pair, reset=True)
    assert desk.texts == ["fails", "cleans"]


@pytest.mark.parametrize(("inside", "after", "held"), [(0, 1, 1), (1, 0, 0)])
def test_held_code_keeps_a_lock_only_if_its_block_continues(inside, after, held):
    @workflow(hold_failures=HOUR)
    def flow(inside: int, after: int) -> float:
        with lock:
            note("read")
            if 1 / inside:
                note("write")
        result = 1 / after
        note("later")
        return result

    desk = Desk(flow)
    assert desk.start(flow, inside, after).is_held
    assert desk.api.limit(lock).held == held


@cases("shape", "plain", "branches", "child")
@cases("ends_first", False, True)
def test_a_body_that_a_held_handler_pauses_returns_its_permits_once_its_step_is_over(shape, ends_first):
    def work() -> None:
        sleep(SECOND)
        note("done")

    def body() -> None:
        with pair:
            if shape == "plain":
                work()
            else:
                for _ in parallel(range(2)):
                    work()

    paused = work if shape == "child" else body

    @workflow(hold_failures=HOUR)
    def handles(name: str) -> None:
        @interrupt(poke)
        def on_poke(text: str) -> None:
            sleep(SECOND * 2 * ends_first)
            note(text)

        paused()

    @workflow
    def parent(name: str) -> None:
        with pair:
            handles.options(id="c")(name)

    desk = failing(flow := parent if shape == "child" else handles)
    (run,) = desk.begin(flow, "a")
    desk.interrupt("a_c" if shape == "child" else run, poke, "fails")
    assert desk.api.limit(pair).held == 1
    desk.skip(2 * SECOND)
    assert desk.api.limit(pair).held == 0
    desk.api.set_limit(pair, concurrent=0)
    rescue(desk)
    assert "done" not in desk.texts
    desk.api.set_limit(pair, reset=True)
    assert run.status == "COMPLETED"


@cases("pauses", True, False)
def test_a_handler_of_a_held_child_waits_for_the_returned_permit(pauses):
    @workflow(hold_failures=HOUR)
    def handles() -> None:
        @interrupt(poke, pauses=pauses)
        def on_poke(text: str) -> None:
            note(text)

        note("fails")

    @workflow
    def between() -> None:
        handles.options(id="c")()

    @workflow
    def flow(name: str) -> None:
        with pair:
            between.options(id="b")()

    desk = failing(flow)
    desk.begin(flow, "a")
    desk.api.set_limit(pair, concurrent=0)
    desk.interrupt("a_b_c", poke, "handled")
    assert desk.texts == ["fails"]
    desk.api.set_limit(pair, reset=True)
    assert (desk.texts, desk.api.limit(pair).held) == (["fails", "handled"], 0)


def test_a_permit_that_is_kept_with_a_lock_is_reported(caplog, capsys):
    @workflow(hold_failures=HOUR)
    def flow(name: str) -> None:
        with inner, lock(name), pair:
            note("fails")

    desk = failing(flow)
    (warning,) = (each for each in caplog.messages if "a held failure" in each)
    assert "the limit inner is taken together with the lock lock" in warning
    desk.begin(flow, *"abcdef")
    Console(width=300).print(_incident_table(desk.incidents()))
    assert "waiting for its permits: c, d, e and more" in capsys.readouterr().out


# Repairs after a lock was released


@workflow
def reads_and_writes() -> None:
    note("read")
    note("fails")


def updating(shape):
    @workflow
    def flow(name: str) -> None:
        with lock:
            if shape == "child":
                reads_and_writes()
            elif shape == "branch":
                for _ in parallel([1]):
                    note("read")
                    note("fails")
            else:
                note("read")
                note("fails")

    desk = failing(flow)
    return desk, desk.begin(flow, "a")[0]


def intrude(desk):
    desk.abort(*desk.begin(guarded, "b"))


@cases("shape", "plain", "branch", "child")
def test_a_rescue_pauses_if_another_run_has_had_the_lock(shape):
    desk, run = updating(shape)
    intrude(desk)
    rescue(desk)
    (incident,) = desk.incidents()
    assert (run.status, incident.state, desk.texts) == ("HALTED", "stuck", ["read", "fails", "b"])
    assert "may have taken the lock lock" in incident.error
    desk.resume(run)
    assert (run.status, desk.incidents()) == ("COMPLETED", [])


@cases("shape", "plain", "branch", "child")
def test_a_rescue_continues_if_nobody_has_had_the_lock(shape):
    desk, run = updating(shape)
    desk.skip(HOUR)
    rescue(desk)
    assert run.status == "COMPLETED"
    desk.skip(timedelta(days=7))
    permits.check_nothing_is_left(desk.engine.view)


def test_a_rewind_into_the_block_pauses_too_and_one_to_its_start_reads_again():
    desk, run = updating("plain")
    intrude(desk)
    desk.replace(note, fail_on(None))
    run.rewind(to=note)
    assert run.status == "HALTED"
    run.rewind(to="lock")
    desk.resume(run)
    assert (desk.texts[2:], run.status, desk.incidents()) == (["b", "read", "fails"], "COMPLETED", [])


@pytest.mark.parametrize("ending", [Desk.abort, Desk.terminate, Desk.delete], ids=lambda each: each.__name__)
def test_a_run_that_is_paused_for_its_lock_can_be_ended(ending):
    desk, run = updating("branch")
    intrude(desk)
    rescue(desk)
    ending(desk, run)
    assert (desk.texts, desk.incidents()) == (["read", "fails", "b"], [])
    permits.check_nothing_is_left(desk.engine.view)


def test_a_rewind_into_the_middle_of_a_finished_block_needs_a_consent():
    desk = Desk(guarded)
    (run,) = desk.begin(guarded, "a")
    desk.send(go, "a", "")
    with pytest.raises(KonikError, match="accept stale:lock"):
        run.rewind(to=note)


def test_a_move_that_returns_from_clean_up_into_the_block_pauses():
    def version(divisor):
        @workflow(name="divides")
        def flow(name: str) -> None:
            try:
                with lock:
                    note("read")
                    note(str(len(name) / divisor))
            finally:
                note("cleans")

        return flow

    desk = Desk(guarded, version(0))
    (run,) = desk.begin(version(0), "a")
    intrude(desk)
    desk.deploy(version(1))
    run.migrate(accept=["cleanup:note"])
    assert (run.status, desk.texts) == ("HALTED", ["read", "cleans", "b"])


# Compensations


def saga(shape, suffix=""):
    def book(key: str) -> None:
        with lock(key):
            undo(note, "undo 1")
            if shape == "own limit":
                undo(note.options(limit=lock(key)), "undo 2")
            elif shape == "branch inside":
                for text in parallel(["undo 2"]):
                    undo(note, text)
                    note("booked")
            else:
                undo(note, "undo 2")

    @workflow(name="saga")
    def flow(name: str, key: str = "x") -> None:
        if shape == "branch outside":
            for each in parallel([key]):
                book(each)
        else:
            book(key)
        while True:
            note(go.wait(name) + suffix)

    return flow


@cases("shape", "plain", "own limit", "branch inside", "branch outside", "move", "switch", "move while waiting")
def test_compensations_wait_for_the_lock_of_a_block_that_was_left(shape):
    desk = Desk(guarded, flow := saga(shape))
    (run,) = desk.begin(flow, "a")
    desk.begin(guarded, "b", key="x")
    if shape in ("move", "switch"):
        desk.deploy(saga(shape, "!"), **{"migrate" if shape == "move" else "from_now_on": True})
        desk.send(go, "a", "new")
        assert desk.texts[-1] == "new!"
    desk.abort(run)
    desk.abort(run)
    desk.begin(guarded, "c", key="x")
    if shape == "move while waiting":
        desk.deploy(saga(shape, "!"), migrate=True)
    assert "undo 2" not in desk.texts
    desk.abort("b")
    assert desk.texts[-3:] == ["undo 2", "undo 1", "c"]


def test_a_switch_is_refused_if_an_owed_compensation_would_lose_its_lock():
    @workflow(name="saga")
    def unlocked(name: str, key: str = "x") -> None:
        undo(note, "undo 1")
        while True:
            note(go.wait(name))

    desk = Desk(flow := saga("plain"))
    desk.begin(flow, "a")
    assert "under other locks" in desk.deploy(unlocked, from_now_on=True).groups[0].findings[0].text


@workflow
def books(name: str) -> None:
    with pair:
        note("begins")
        with lock:
            undo(note, "undo 1")
            for text in parallel(["undo 2"]):
                undo(note, text)
                raise ValueError(go.wait(name))


def test_nobody_gets_the_lock_between_a_failure_and_its_compensations():
    desk = Desk(guarded, books)
    desk.begin(books, "a")
    desk.begin(guarded, "b")
    desk.send(go, "a", "")
    assert desk.texts == ["begins", "undo 2", "undo 1", "b"]


@pytest.mark.parametrize("word", ["undo 1", "undo 2"])
def test_the_retry_of_a_failed_compensation_waits_for_its_lock(word):
    desk = failing(books, word=word)
    desk.abort(*desk.begin(books, "a"))
    desk.begin(guarded, "b")
    rescue(desk)
    assert desk.texts[-1] == "b"
    desk.abort("b")
    assert (desk.texts[-1], desk.incidents()) == (word, [])


def test_a_rewind_does_not_skip_a_compensation_that_waits_for_its_lock():
    @workflow
    def flow(name: str) -> None:
        with lock:
            undo(note, "undone")
        sleep(SECOND)
        raise ValueError(name)

    desk = Desk(guarded, flow)
    (run,) = desk.begin(flow, "a")
    desk.begin(guarded, "b")
    desk.skip(SECOND)
    run.rewind(to="lock", compensate=True)
    desk.abort("b")
    assert (desk.texts, run.status) == (["b", "undone"], "RUNNING")


def test_a_pausing_handler_gets_the_lock_between_two_compensations():
    @workflow
    def flow(name: str) -> None:
        @interrupt(poke)
        def on_poke(text: str) -> None:
            with lock:
                undo(note, text)

        raise ValueError(go.wait(name))

    desk = Desk(flow, holds=True)
    (run,) = desk.begin(flow, "a")
    desk.interrupt(run, poke, "one")
    desk.send(go, "a", "")
    desk.interrupt(run, poke, "two")
    desk.finish("one")
    desk.finish("two")
    assert run.status == "ERROR"


# Runs that wait for themselves


@workflow
def locks_and_notes(key: str) -> None:
    with lock(key):
        note(key)


def settling(shape):
    def in_task(key: str) -> None:
        note.options(limit=[lock(key), inner])(key)

    def in_block(key: str) -> None:
        with lock(key):
            note(key)

    book = {"task": in_task, "child": locks_and_notes}.get(shape, in_block)
    cancel = note if shape == "way out" else in_block

    @workflow
    def flow(name: str) -> None:
        is_paid = False

        @interrupt(poke, pauses=False)
        def on_poke(key: str) -> None:
            nonlocal is_paid
            book(key)
            is_paid = True

        @interrupt(stop, pauses=False)
        def on_stop(text: str) -> None:
            nonlocal is_paid
            cancel(name)
            is_paid = True

        with lock(name):
            wait_until(lambda: is_paid)

    return flow


@cases("shape", "block", "task", "child")
def test_a_body_that_waits_for_a_handler_that_needs_its_lock_is_stuck(shape):
    desk = Desk(guarded, flow := settling(shape))
    (run,) = desk.begin(flow, "a")
    desk.begin(guarded, "b", key="a")
    desk.interrupt(run, poke, "a")
    assert [(each.state, each.blocked_runs[0]) for each in desk.incidents()] == [("stuck", "b")]
    desk.api.set_limit(lock, concurrent=3)
    assert (run.status, desk.incidents()) == ("COMPLETED", [])


@pytest.mark.parametrize(("shape", "key"), [("way out", "a"), ("block", "other")])
def test_a_run_is_not_stuck_if_another_handler_or_another_run_can_help(shape, key):
    desk = Desk(guarded, flow := settling(shape))
    (run,) = desk.begin(flow, "a")
    desk.begin(guarded, "b", key="other")
    desk.interrupt(run, poke, key)
    assert (run.status, desk.incidents()) == ("RUNNING", [])


def test_branches_that_hold_all_permits_and_wait_for_another_branch_are_stuck():
    @workflow
    def flow() -> None:
        entered: list[int] = []
        for each in parallel(range(3)):
            with pair:
                entered.append(each)
                wait_until(lambda: len(entered) == 3)

    desk = Desk(flow)
    desk.start(flow)
    assert ["holds pair" in each.error for each in desk.incidents()] == [True]


def test_a_handler_that_needs_the_lock_of_a_body_that_stays_paused_is_stuck():
    @workflow
    def flow(name: str) -> None:
        is_paid = False

        @interrupt(stop)
        def on_stop(text: str) -> None:
            wait_until(lambda: is_paid)

        @interrupt(poke, pauses=False)
        def on_poke(text: str) -> None:
            nonlocal is_paid
            with lock:
                is_paid = True

        for _ in parallel([1]):
            with lock:
                go.wait(name)

    desk = Desk(flow)
    (run,) = desk.begin(flow, "a")
    desk.interrupt(run, stop, "")
    desk.interrupt(run, poke, "")
    assert ["holds lock" in each.error for each in desk.incidents()] == [True]
