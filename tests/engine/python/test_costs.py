"""Endless loops take a bounded part of each entry, and a group's cost is linear in its size."""

import pytest

from konik.api.pb.ids_pb2 import WfRunId
from konik.api.pb.security_pb2 import PutTenantRequest
from konik.api.pb.wf_run_pb2 import WfRun
from konik.statemachine import limits, version
from tests.engine.python.specs import (
    INDEX,
    Python,
    caught_class,
    child,
    each,
    note,
    program,
    raising,
    sleep,
    task,
    throw,
)

SPIN = ["while", True, [["do", 1]], []]

LOOPS = {
    "events": [throw(name="loop", to="loop")],
    "empty groups": [each("item", 0, name="loop", to="loop")],
    "sleeps of zero": [sleep(0, name="loop", to="loop")],
    "caught exceptions": [program(raising("ValueError", "again"), name="loop", catch={"ValueError": "loop"})],
    "caught limits": [program(SPIN, name="loop", catch={"LimitExceeded": "loop"})],
}


def test_fuel_that_runs_out_is_a_failure_whose_edge_gets_fresh_fuel(engine):
    handled = program(note(caught_class()), name="handled")
    engine.launch(program(note("before"), SPIN, catch={"": "handled"}), handled)
    engine.settle()
    assert engine.result() == ["before", "LimitExceeded"]


@pytest.mark.parametrize("nodes", LOOPS.values(), ids=LOOPS)
def test_an_endless_loop_yields_and_rests_and_can_be_terminated(engine, nodes, monkeypatch):
    monkeypatch.setattr(limits, "FUEL_PER_SHARE", 20_000)
    engine.launch(*nodes, threads={"item": []})
    due_ms = engine.machine.next_due_ms()
    assert engine.state() == "RUNNING" and due_ms > engine.now_ms
    before = dict(engine.view.pairs)
    engine.wait((due_ms - engine.now_ms) / 1000)
    assert engine.state() == "RUNNING" and engine.view.pairs != before
    assert engine.machine.next_due_ms() > engine.now_ms
    engine.terminate()
    assert engine.state() == "EXCEPTION"


@pytest.mark.slow
def test_a_long_turn_makes_its_tenant_rest_longer_only_while_another_tenant_is_active(engine, monkeypatch):
    monkeypatch.setattr(version, "COMPUTATION_QUEUE", version.Change(version.KNOWN + 1))

    def rest_ms(id):
        started_ms = engine.now_ms
        engine.start(id, "spin")
        while not engine.get("GetWfRun", WfRunId(id=id), WfRun).HasField("end_time"):
            engine.wait_until(engine.machine.next_due_ms())
        return engine.now_ms - started_ms

    engine.call("PutTenant", PutTenantRequest(id="other"))
    engine.register(program(SPIN), name="spin")
    alone = rest_ms("alone")
    engine.tenant = "other"
    engine.launch(program(note("hello")))
    engine.tenant = "default"
    assert rest_ms("shared") / alone == pytest.approx(limits.LONG_TURN_WEIGHT, rel=0.05)
    engine.wait(limits.SHARED_MS / 1000)
    assert rest_ms("alone-again") == alone


def test_a_computation_that_a_timer_starts_pauses_for_a_tenant_that_alone_has_sent_commands(engine):
    engine.call("PutTenant", PutTenantRequest(id="other"))
    engine.launch(sleep(3600), program(SPIN))
    engine.tenant = "other"
    engine.register(program(note("hello")))
    engine.wait(3600)
    assert engine.machine.next_due_ms() - engine.now_ms < 50


def test_a_resting_tenants_threads_wait_their_turn_and_other_tenants_do_not(engine):
    engine.call("PutTenant", PutTenantRequest(id="other"))
    engine.launch(*LOOPS["events"])
    engine.register(name="short")
    assert not engine.start("second", "short").HasField("end_time")
    engine.tenant = "other"
    engine.launch(sleep(0.002))
    engine.wait(0.002)
    assert engine.state() == "COMPLETED"
    engine.tenant = "default"
    for _ in range(2):
        engine.wait(1)
    assert engine.get("GetWfRun", WfRunId(id="second"), WfRun).HasField("end_time")


def operations(members, body):
    """Returns the keys that a group reads and the bytes that it writes."""
    engine, counts = Python(), [0, 0]
    engine.register(sleep(60), name="inner")
    engine.register(each("item", members), threads={"item": [*body, program(note(INDEX))]})
    get, put = engine.view.get, engine.view.put

    def counted_get(key):
        counts[0] += 1
        return get(key)

    def counted_put(key, value):
        counts[1] += len(key) + len(value)
        put(key, value)

    engine.view.get, engine.view.put = counted_get, counted_put
    engine.start()
    engine.settle()
    for _ in range(members * body[0].node.HasField("task")):
        engine.do("work")
    engine.wait(60)
    engine.settle()
    assert len(engine.result()) == members
    return counts


@pytest.mark.slow
@pytest.mark.sampled(1)
@pytest.mark.parametrize("body", [[task("work")], [sleep(60)], child("inner")], ids=["tasks", "sleeps", "children"])
def test_ten_times_the_threads_cost_at_most_thirteen_times_as_much(body):
    for small, large in zip(operations(300, body), operations(3000, body), strict=True):
        assert large <= 13 * small
