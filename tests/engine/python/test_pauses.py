"""Pauses and interrupts keep threads from moving and lose nothing."""

import pytest

from konik.api.pb.user_task_pb2 import CompleteUserTaskRunRequest
from tests.engine.python.specs import (
    OUTPUT,
    after,
    assign,
    caught_class,
    child,
    each,
    event,
    form,
    note,
    program,
    raising,
    sleep,
    task,
    until,
    var,
)
from tests.engine.workshop import value

SLOW_HANDLER = {"handler": [program(note(OUTPUT)), sleep(7200)]}


def answer(engine, amount):
    id = engine.history()[1].user_task.user_task_run_id
    request = CompleteUserTaskRunRequest(user_task_run_id=id, user_id="ada", results={"amount": value(amount)})
    engine.call("CompleteUserTaskRun", request)


@pytest.mark.parametrize(("minutes", "expected"), [(5, "visa"), (70, "NotInTime")])
@pytest.mark.parametrize("by", ["pause", "interrupt"])
def test_an_event_counts_if_it_came_in_time(engine, by, minutes, expected):
    waiting = event(timeout=after(3600), catch={"": "late"})
    nodes = [waiting, program(note(OUTPUT), to="exit"), program(note(caught_class()), name="late")]
    engine.launch(*nodes, threads=SLOW_HANDLER, handler="handler")
    engine.pause() if by == "pause" else engine.event("moved")
    engine.wait(60 * minutes)
    engine.event("paid", "visa")
    assert not engine.read().HasField("end_time")
    engine.wait(7200)
    engine.unpause()
    assert engine.result()[-1] == expected


@pytest.mark.parametrize("amount", [5, None])
def test_a_form_stays_open_through_a_pause_and_an_interrupt(engine, amount):
    engine.launch(form(), program(note(OUTPUT)), threads=SLOW_HANDLER, handler="handler")
    engine.pause()
    engine.event("moved", "Rome")
    assert engine.read().greatest_threadrun_number == 0
    engine.unpause()
    answer(engine, amount)
    assert engine.state() == "RUNNING"
    engine.wait(7200)
    assert engine.result() == ["Rome", {"amount": amount}]


def test_a_handler_holds_back_the_threads_of_a_group(engine):
    threads = {**SLOW_HANDLER, "item": [task("work"), program(note(OUTPUT))]}
    engine.launch(each("item", 1), threads=threads, handler="handler")
    engine.event("moved", "first")
    engine.do("work", 1)
    engine.event("moved", "second")
    engine.wait(7200)
    assert engine.result() == ["first", "second", 1]


def test_a_failed_handler_raises_in_thread_0(engine):
    nodes = [sleep(60, catch={"Lost": "handled"}), program(note(caught_class()), name="handled")]
    engine.launch(*nodes, threads={"handler": [program(raising("Lost", "gone"))]}, handler="handler")
    engine.event("moved")
    assert engine.result() == ["Lost"]


def test_a_failed_handler_raises_at_a_condition_that_it_has_made_true(engine):
    nodes = [
        until(["compare", "==", var("n"), 1], catch={"Lost": "handled"}, to="exit"),
        program(note(caught_class()), name="handled"),
    ]
    engine.launch(*nodes, threads={"handler": [program(assign("n", 1), raising("Lost", "gone"))]}, handler="handler")
    engine.event("moved")
    assert engine.result() == ["Lost"]


def test_an_abort_ends_handlers_first_and_resumes_a_paused_run(engine):
    engine.launch(sleep(60), threads=SLOW_HANDLER, handler="handler")
    engine.event("moved")
    engine.pause()
    engine.abort()
    assert [each.failure.failure_name for each in engine.read().thread_runs] == ["aborted", "aborted"]


@pytest.mark.parametrize("inner", ["inner", "built"])
def test_a_pause_includes_awaited_child_workflows(engine, inner):
    engine.register(sleep(10), task("work"), name="inner")
    engine.put_workflow(lambda thread: (thread.sleep(10), thread.execute("work", 1)), name="built")
    engine.launch(each("item", 1), threads={"item": child(inner, "a")})
    engine.pause()
    engine.wait(60)
    assert (engine.state(), engine.state("a"), engine.poll("work")) == ("HALTED", "HALTED", None)
    engine.unpause()
    engine.succeed(engine.delivered(0))
    assert engine.state() == "COMPLETED"
