"""Aborting, terminating, timeouts and deadlines."""

import pytest

from konik.api.pb.enums_pb2 import EXCEPTION, TASK_PENDING
from konik.api.pb.runs_pb2 import TerminateWfRunRequest
from konik.api.pb.user_task_pb2 import CANCELLED, UserTaskRun
from konik.statemachine import limits
from konik.statemachine.entry import Cancellation
from tests.engine import invariants
from tests.engine.python.specs import (
    CAUGHT,
    OUTPUT,
    after,
    argument,
    assign,
    caught_class,
    child,
    each,
    event,
    form,
    note,
    program,
    sleep,
    task,
    until,
    var,
)

pytestmark = pytest.mark.slow

STEPS = {
    "task": lambda **more: [task("work", **more)],
    "sleep": lambda **more: [sleep(3600, **more)],
    "event": lambda **more: [event("key", **more)],
    "form": lambda **more: [form(**more)],
    "condition": lambda **more: [until(False, **more)],
    "group": lambda **more: [each("item", 2, **more)],
    "child": lambda **more: child("inner", "a", **more),
    "built child": lambda **more: child("built", "a", **more),
}
every_step = pytest.mark.parametrize("step", STEPS.values(), ids=STEPS)


def launch_at(engine, step, **more):
    engine.register(task("work"), name="inner")
    engine.put_workflow(lambda thread: thread.execute("work", 1), name="built")
    handled = program(note(caught_class()), name="handled")
    engine.launch(*step(catch={"": "handled"}, **more), handled, threads={"item": [task("work")]})


def assert_nothing_is_left(engine):
    assert all(each.HasField("end_time") for each in engine.all_threads())
    assert all(
        form.status == CANCELLED for _, form in invariants.objects(engine.view, invariants.tables.USER_TASK_RUNS)
    )
    assert all(run.HasField("end_time") for _, run in invariants.objects(engine.view, invariants.WF_RUNS))
    invariants.check_queue(engine.view)
    invariants.check_waiters(engine.view)
    assert engine.poll("work") is None


@every_step
def test_an_abort_is_raised_at_the_step(engine, step):
    launch_at(engine, step)
    engine.abort()
    assert engine.result() == ["Aborted"]
    assert_nothing_is_left(engine)


@every_step
@pytest.mark.parametrize(("limit", "raised"), [("timeout", "NotInTime"), ("deadline", "DeadlineReached")])
def test_a_step_that_runs_out_of_time_is_cancelled(engine, step, limit, raised):
    launch_at(engine, step, **{limit: after(10)})
    engine.wait(9.999)
    assert engine.state() == "RUNNING"
    engine.wait(0.001)
    assert engine.result() == [raised]
    assert_nothing_is_left(engine)


@every_step
def test_a_step_does_not_start_after_its_deadline(engine, step):
    launch_at(engine, step, deadline=after(0))
    assert engine.result() == ["DeadlineReached"]
    assert_nothing_is_left(engine)


@every_step
def test_terminating_runs_no_more_code(engine, step):
    launch_at(engine, step)
    engine.terminate()
    run = engine.read()
    assert (run.status, run.failure.failure_name, run.failure.text) == (EXCEPTION, "terminated", "enough")
    assert_nothing_is_left(engine)


@pytest.mark.parametrize("step", ["task", "group", "child", "built child"])
@pytest.mark.parametrize("earlier", ["read", "abort", "terminate"])
def test_a_kill_reaches_every_running_attempt(engine, monkeypatch, step, earlier):
    def killed():
        return {each.attempts[-1].is_killed for _, each in invariants.objects(engine.view, invariants.tables.TASK_RUNS)}

    monkeypatch.setattr(limits, "HELD_PER_TRANSACTION_MAX", 2)
    launch_at(engine, STEPS[step])
    for _ in range(2 if step == "group" else 1):
        taken = engine.take()
    getattr(engine, earlier)()
    assert killed() == {False}
    id = engine.read().id
    if (earlier, step) == ("abort", "built child"):  # That child has ended at once, so its parent has completed.
        id = taken.task_run_id.wf_run_id
    engine.call("TerminateWfRun", TerminateWfRunRequest(wf_run_id=id, kill=True))
    for _ in range(5):
        engine.wait(1)
    assert killed() == {True}


def test_a_timeout_of_zero_still_takes_an_event_that_is_there(engine):
    engine.correlate("paid", "key", 5)
    engine.launch(event("key", timeout=after(0)), program(note(OUTPUT)))
    assert engine.result() == [5]


def test_a_running_task_is_told_and_waited_for_and_not_retried(engine):
    engine.launch(task("work", options={"retries": 3}))
    taken = engine.take()
    engine.abort()
    assert Cancellation("default", taken.task_run_id.SerializeToString(), 0) in engine.effects
    assert engine.state() == "RUNNING"
    engine.crash(taken)
    failure = engine.read().failure
    assert (failure.failure_name, failure.text) == ("aborted", "changed my mind")
    assert engine.poll("work") is None


def test_a_cancelled_task_that_is_handed_back_does_not_start_again(engine):
    engine.launch(task("work"))
    taken = engine.take()
    engine.abort()
    engine.report(taken, status=TASK_PENDING)
    assert (engine.state(), engine.poll("work")) == ("EXCEPTION", None)


def test_a_task_in_its_backoff_is_dropped(engine):
    backoff = {"base_interval_ms": 5000, "max_delay_ms": 5000, "multiplier": 1}
    engine.launch(task("work", options={"retries": 1, "exponential_backoff": backoff}))
    engine.crash(engine.take())
    engine.abort()
    engine.wait(10)
    assert (engine.state(), engine.poll("work")) == ("EXCEPTION", None)


def test_a_task_that_succeeds_anyway_can_be_compensated(engine):
    engine.launch(
        task("work"),
        program(assign("n", OUTPUT)),
        task("work", catch={"": "unwind"}, to="exit"),
        program(assign("error", CAUGHT), name="unwind"),
        task("undo", var("n"), shielded=True, compensates=True),
        program(["raise", var("error")]),
    )
    taken = engine.take()
    engine.abort()
    engine.succeed(taken, 77)
    engine.abort()
    compensation = engine.take("undo")
    assert argument(compensation) == 77
    engine.crash(compensation)
    (recorded,) = engine.read().compensations
    assert (recorded.task_name, recorded.succeeded, recorded.failure.text) == ("undo", False, "away")


def test_an_abort_waits_for_a_shielded_step_and_is_raised_at_the_exit(engine):
    engine.launch(sleep(10, shielded=True))
    engine.abort()
    assert engine.state() == "RUNNING"
    engine.wait(10)
    assert engine.read().failure.failure_name == "aborted"


def test_a_child_workflow_that_finishes_anyway_delivers_its_result(engine):
    engine.register(task("work"), program(note(OUTPUT)), name="inner")
    engine.launch(
        *child("inner"), program(note(OUTPUT)), sleep(5, catch={"Aborted": "handled"}), program(name="handled")
    )
    taken = engine.take()
    engine.abort()
    engine.succeed(taken, 3)
    assert engine.result() == [[3]]


def test_a_detached_child_is_neither_paused_nor_aborted(engine):
    engine.register(sleep(60), name="inner")
    engine.launch(*child("inner", "a", detached=True), sleep(60))
    engine.pause()
    engine.abort()
    assert (engine.state(), engine.state("a")) == ("EXCEPTION", "RUNNING")


def test_failed_compensations_displace_successful_ones_from_the_limited_list(engine):
    again = ["if", ["compare", "<", var("n"), 60], [["exit", 1]], []]
    count = program(assign("n", ["binary", "+", var("n"), 1]), again, name="count", to=["exit", "undo"])
    engine.launch(task("undo", name="undo", compensates=True, catch={"": "count"}), count)
    for _ in range(59):
        engine.do("undo")
    engine.crash(engine.take("undo"))
    run = engine.read()
    assert (run.compensations_succeeded, run.compensations_failed, len(run.compensations)) == (59, 1, 50)
    assert not run.compensations[-1].succeeded


def test_aborting_a_run_without_a_module_terminates_it(engine):
    engine.put_workflow(lambda thread: thread.assign_user_task("form", user_group="finance"))
    engine.start()
    engine.abort()
    assert engine.read().failure.failure_name == "aborted"
    id = engine.history()[1].user_task.user_task_run_id
    assert engine.get("GetUserTaskRun", id, UserTaskRun).status == CANCELLED
