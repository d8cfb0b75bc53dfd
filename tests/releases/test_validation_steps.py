"""Runs of 0.8.0 that wait in a validation step, or in a form that was asked again, finish or move to today's code."""

from datetime import timedelta

import pytest

from tests.releases.history import SINCE_0_8
from tests.releases.live_runs import left_by, upgraded
from tests.workflows.python import module_of

pytestmark = [pytest.mark.slow, pytest.mark.filterwarnings("ignore")]

PROGRAM = """
from dataclasses import dataclass
from konik.api.pb.run_requests_pb2 import RunWfRequest
from konik.sdk import Event, ask, interrupt, run_id, sleep, to_value, wait_until, workflow

@dataclass
class Period:
    start: int
    end: int

    def __post_init__(self):
        if self.end < self.start:
            raise ValueError("it ends before it starts")

GOOD, BAD = {"start": 1, "end": 3}, {"start": 3, "end": 1}
moved = Event("moved", Period)
extended = Event("extended", Period)
booked = Event("booked", Period, queue=10)

@workflow
def by_input(period: Period) -> int:
    return period.end

@workflow
def by_event() -> int:
    return moved.wait(run_id()).end

@workflow
def by_batch() -> int:
    batch = booked.collect(run_id(), up_to=2)
    sleep(60)
    return batch[-1].end

@workflow
def by_answer() -> int:
    return ask(Period, group="staff").end

@workflow
def by_interrupt() -> int:
    end = 0

    @interrupt(extended)
    def on_extension(period: Period) -> None:
        nonlocal end
        end = period.end

    wait_until(lambda: end > 0)
    return end

FLOWS = by_input, by_event, by_batch, by_answer, by_interrupt
RUNS = {
    "input": by_input,
    "event": by_event,
    "bad-event": by_event,
    "batch": by_batch,
    "validated-batch": by_batch,
    "answer": by_answer,
    "bad-answer": by_answer,
    "asked-again": by_answer,
    "interrupt": by_interrupt,
}

def answer(cluster, id, values):
    (form,) = cluster.forms(cluster.run(by_answer, id))
    cluster.sync_client().answer(id, values, "ada", id=form.id)

def before_upgrade(cluster):
    cluster.deploy(*FLOWS)
    cluster.send(Event("booked", dict), "validated-batch", GOOD)
    for id in RUNS.keys() - {"input"}:
        cluster.start(RUNS[id].options(id=id))
    answer(cluster, "asked-again", BAD)
    for flow in FLOWS:
        for step in flow.tasks:
            cluster.pause_queue(step.name)
    start = RunWfRequest(wf_spec_name="by-input", id="input", variables={"period": to_value(GOOD)})
    cluster.engine.call("RunWf", start)
    cluster.send(Event("moved", dict), "event", GOOD)
    cluster.send(Event("moved", dict), "bad-event", BAD)
    cluster.send(Event("booked", dict), "batch", GOOD)
    answer(cluster, "answer", GOOD)
    answer(cluster, "bad-answer", BAD)
    cluster.interrupt(cluster.run(by_interrupt, "interrupt"), Event("extended", dict), GOOD)
    return [step.name for flow in FLOWS for step in flow.tasks]
"""


@pytest.fixture(scope="module")
def left():
    return left_by(SINCE_0_8[0], PROGRAM)


@pytest.mark.parametrize("migrates", [False, True])
def test_each_value_gets_the_verdict_of_its_step(left, migrates):
    state, paused = left
    program = module_of(PROGRAM)
    cluster = upgraded(state, [step for flow in program.FLOWS for step in flow.tasks])
    report = cluster.deploy(*program.FLOWS, migrate=migrates)
    if migrates:
        assert report.moved == len(program.RUNS), report
    for step in paused:
        cluster.resume_queue(step)
    cluster.send(program.moved, "bad-event", program.Period(1, 3))
    for id in ("bad-answer", "asked-again"):
        (form,) = cluster.forms(cluster.run(program.by_answer, id))
        assert form.user == "ada" and "it ends before it starts" in form.notes
        program.answer(cluster, id, program.GOOD)
    cluster.skip(timedelta(minutes=2))
    assert {id: cluster.run(flow, id).result for id, flow in program.RUNS.items()} == dict.fromkeys(program.RUNS, 3)
