"""Random graphs under random operations: no internal error, no lost wake-up, and no state left behind."""

from random import Random

import pytest

from konik.api.pb.run_requests_pb2 import (
    DeleteWfRunRequest,
)
from konik.statemachine import limits
from konik.statemachine.context import Context
from konik.statemachine.engines.python import scheduler
from konik.statemachine.runs import wf_runs
from konik.statemachine.runs.wf_runs import TERMINAL
from konik.statemachine.storage import keys, tables
from tests.engine import invariants
from tests.engine.python.random_graphs import THREADS, Operator, random_thread


def register(engine, chance):
    engine.put_workflow(lambda thread: thread.execute("work", 1), name="built")
    for name, children in (("python", ("built",)), ("wf", ("built", "python", "python"))):
        threads = {kind: random_thread(chance, THREADS[place + 2 :], children) for place, kind in enumerate(THREADS)}
        threads["handler"] = random_thread(chance, THREADS[-1:], ())
        engine.register(*random_thread(chance, THREADS, children), threads=threads, handler="handler", name=name)


def keep_two_steps(engine, monkeypatch):
    """Makes short runs drop their history, in many small transactions."""
    call = engine.call

    def with_retention(method, request, *rest):
        if method == "PutWfSpec" and request.module:
            request.retention_policy.steps_kept = 2
        return call(method, request, *rest)

    monkeypatch.setattr(engine, "call", with_retention)
    for name in ("STEPS_KEPT_MIN", "HANDLERS_KEPT_MIN", "DROPPED_PER_TRANSACTION_MAX"):
        monkeypatch.setattr(limits, name, 2)


def assert_no_thread_can_move(engine, runs):
    for wf_run in runs:
        for number in range(wf_run.greatest_threadrun_number + 1):
            context = Context(engine.view, engine.machine._transactions.plans, "default", "", engine.now_ms, 0, 0)
            run = wf_runs.find(context, wf_run.id)
            if run.plan.semantics.has_separate_threads and run.active_thread(number) is not None:
                before = run.thread(number).SerializeToString()
                scheduler.wake(run, number)
                assert run.thread(number).SerializeToString() == before, f"thread {number} of {wf_run.id} was not woken"


def assert_ended_runs_have_no_work_left(engine, runs):
    ended = {keys.wf_run_text(run.id) for run in runs if run.status in TERMINAL}
    for _, stored in invariants.objects(engine.view, tables.INACTIVE_THREAD_RUNS):
        assert stored.thread_run.status in TERMINAL or keys.wf_run_text(stored.id.wf_run_id) not in ended
    for run in runs:
        if run.parent_trigger.HasField("waiting_node_run") and keys.wf_run_text(run.id.parent_wf_run_id) in ended:
            assert run.status in TERMINAL, "an awaited child outlives its parent"


@pytest.mark.slow
@pytest.mark.sampled(8)
@pytest.mark.parametrize("seed", [*range(26, 32), *(pytest.param(n, marks=pytest.mark.slow) for n in range(100, 300))])
def test_random_operations_keep_the_invariants(engine, seed, monkeypatch):
    chance = Random(seed)
    if seed % 2:
        keep_two_steps(engine, monkeypatch)
    monkeypatch.setattr(limits, "FUEL_PER_SHARE", chance.choice((2_000, limits.FUEL_PER_SHARE)))
    monkeypatch.setattr(limits, "WOKEN_PER_TRANSACTION_MAX", 2)
    register(engine, chance)
    engine.start()
    operator = Operator(engine, chance)
    for _ in range(100):
        operator.act()
        if chance.random() < 0.3:
            engine.settle()
            invariants.check_incidents(engine.view)
            assert_no_thread_can_move(engine, operator.runs())
            assert_ended_runs_have_no_work_left(engine, operator.runs())
    engine.terminate()
    engine.settle()
    assert_ended_runs_have_no_work_left(engine, operator.runs())
    for check in (invariants.check_queue, invariants.check_assigned, invariants.check_indexes, invariants.check_counts):
        check(engine.view)
    while runs := operator.runs():
        engine.call("DeleteWfRun", DeleteWfRunRequest(id=runs[0].id))
        engine.settle()
    left = (keys.WF_RUN, keys.INCIDENT, keys.BACKLOG, keys.RESTING, keys.CORRELATION_WAITER, keys.TASK_QUEUE)
    assert [key for key in engine.view.pairs if key.startswith(left)] == []
