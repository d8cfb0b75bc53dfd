"""What happens to a run while its value waits for the worker that validates it."""

import re
from datetime import timedelta
from functools import cache

import pytest

from konik.sdk import (
    DeployError,
    Event,
    KonikError,
    Request,
    RunFailed,
    ask,
    first,
    interrupt,
    sleep,
    task,
    timeout,
    undo,
    wait_until,
    workflow,
)
from konik.testing import Cluster
from tests.earlier_versions import cluster_of_0_8, unchecked_values
from tests.unit.sdk.cli.terminal import connect, konik
from tests.workflows.python import module_of
from tests.workflows.schemas.validated_types import BAD, GOOD, Period, answer, booked, claimed, moved, start
from tests.workflows.secrets.reader import answers

LOOSE = Event("moved", dict)


@task
def release() -> None: ...


@cache
def flow_of(body, **options):
    return workflow(name="flow", **options)(body)


def by_input(period: Period) -> int:
    return period.end


def by_event() -> int:
    undo(release)
    return moved.wait("k").end


def by_answer() -> int:
    undo(release)
    return ask(Period, group="staff").end


def by_interrupt() -> int:
    end = 0

    @interrupt(moved)
    def on_move(period: Period) -> None:
        nonlocal end
        end = period.end

    undo(release)
    wait_until(lambda: end > 0)
    return end


@pytest.fixture(params=[by_input, by_event, by_answer, by_interrupt])
def waiting(request):
    body = request.param
    flow = flow_of(body)
    cluster = cluster_of_0_8(flow) if body is by_answer else Cluster(flow)  # A node asks about any newer answer.
    (step,) = (each.name for each in flow.tasks if "validate" in each.name)
    cluster.pause_queue(step)
    run = start(cluster, flow, **({"period": claimed(GOOD)} if body is by_input else {}))
    if body is by_event:
        cluster.send(LOOSE, "k", claimed(GOOD))
    elif body is by_answer:
        answer(cluster, GOOD)
    elif body is by_interrupt:
        cluster.interrupt(run, LOOSE, claimed(GOOD))
    assert run.status not in ("COMPLETED", "ERROR")
    return cluster, run, step, body


def test_a_pause_only_delays_the_step(waiting):
    cluster, run, step, _ = waiting
    cluster.pause(run)
    cluster.resume_queue(step)
    assert run.status not in ("COMPLETED", "ERROR")
    cluster.resume(run)
    assert run.result == 3


def test_an_abort_ends_the_step_and_compensates(waiting):
    cluster, run, step, body = waiting
    cluster.abort(run)
    cluster.resume_queue(step)
    with pytest.raises(RunFailed, match="abort"):
        _ = run.result
    assert cluster.calls.count(("release",)) == (body is not by_input)
    assert not cluster.forms()


def test_a_migration_keeps_the_value(waiting):
    cluster, run, step, body = waiting
    cluster.deploy(flow_of(body, debug_logs=True, keep_steps=500), migrate=True)
    cluster.resume_queue(step)
    assert run.result == 3


def test_a_timeout_does_not_discard_an_event_that_has_arrived_in_time():
    @workflow(deadline=timedelta(days=30))
    def flow() -> int:
        with timeout(timedelta(days=1)):
            return moved.wait("k").end

    cluster = Cluster(flow)
    cluster.pause_queue("flow-validate-event-moved")
    run = cluster.start(flow)
    cluster.send(LOOSE, "k", claimed(GOOD))
    cluster.skip(timedelta(days=2))
    cluster.resume_queue("flow-validate-event-moved")
    assert run.result == 3


def test_a_step_drops_a_refused_interrupt_with_the_reason():
    cluster = Cluster(flow := flow_of(by_interrupt))
    run = cluster.start(flow)
    cluster.interrupt(run, LOOSE, claimed(BAD))
    assert "An event moved was dropped" in str(run.logs) and not cluster.incidents()
    assert "it ends before it starts" in str(list(answers(cluster.engine, run.id)))
    cluster.interrupt(run, LOOSE, claimed(GOOD))
    assert run.result == 3 and ("release",) not in cluster.calls


def test_the_reply_to_a_request_that_a_step_refuses_is_the_refusal():
    extend = Request("extend", Period, int)

    @workflow
    def flow() -> int:
        @interrupt(extend)
        def on_extend(period: Period) -> int:
            return period.end

        return closed.wait("k")

    cluster = Cluster(flow)
    run = cluster.start(flow)
    with pytest.raises(KonikError, match="it ends before it starts"):
        cluster.request(run, extend, claimed(BAD))
    assert cluster.request(run, extend, claimed(GOOD)) == 3
    cluster.send(closed, "k", 7)
    assert run.result == 7


@pytest.mark.parametrize(("contents", "ends"), [([GOOD, BAD, {**GOOD, "end": 4}], [3, 4]), ([BAD, BAD, GOOD], [3])])
def test_a_batch_leaves_out_a_refused_event(contents, ends):
    @workflow
    def flow() -> list[int]:
        return [period.end for period in booked.collect("k", up_to=3)]

    cluster = Cluster(flow)
    for content in contents:
        cluster.send(Event("booked", dict), "k", claimed(content))
    run = cluster.start(flow)
    assert run.result == ends
    assert str(run.logs).count("An event booked was dropped") == contents.count(BAD)


def by_batch() -> list[int]:
    try:
        return [period.end for period in booked.collect("k", up_to=3, quiet=DAY, timeout=3 * DAY)]
    except TimeoutError:
        return []


@pytest.mark.parametrize(("later", "ends"), [([], []), ([GOOD], [3])])
def test_a_batch_of_refused_events_is_collected_again_until_its_timeout(later, ends):
    cluster = Cluster(flow := flow_of(by_batch))
    run = cluster.start(flow)
    cluster.send(Event("booked", dict), "k", claimed(BAD))
    cluster.skip(1.5 * DAY)
    for content in later:
        cluster.send(Event("booked", dict), "k", content)
    cluster.skip(1.6 * DAY)
    assert run.result == ends


def test_a_batch_has_a_step_only_for_the_events_that_nobody_has_validated():
    cluster = Cluster(flow := flow_of(by_batch))
    cluster.pause_queue("flow-validate-events-booked")
    for content in (GOOD, claimed(BAD), Period(1, 4)):
        cluster.send(booked, "k", content)
    run = cluster.start(flow)
    assert run.result == [3, 4] and str(run.logs).count("was dropped") == 1


@pytest.mark.parametrize("content", [GOOD, claimed(GOOD)])
def test_an_abort_loses_no_event_of_a_batch(content):
    @task
    def book(periods: list[Period]) -> int:
        return len(periods)

    @workflow
    def flow() -> int:
        return book(booked.collect("k", up_to=3, quiet=DAY))

    cluster = Cluster(flow)
    aborted = cluster.start(flow)
    cluster.send(booked, "k", content)
    cluster.abort(aborted)
    run = cluster.start(flow)
    cluster.skip(2 * DAY)
    assert run.result == 1


def test_an_answer_that_is_older_than_the_code_of_its_class_is_asked_for_again():
    with unchecked_values():
        cluster = Cluster(old := workflow(name="flow")(by_answer))
    run = cluster.start(old)
    cluster.pause(run)
    answer(cluster, BAD)
    assert cluster.deploy(flow_of(by_answer), migrate=True).moved
    cluster.resume(run)
    assert "it ends before it starts" in cluster.forms()[0].notes
    answer(cluster, GOOD)
    assert run.result == 3


closed = Event("closed", int)
DAY = timedelta(days=1)


@task
def quote() -> int:
    return 0


def against_an_event() -> int:
    return first(lambda: moved.wait("k").end, lambda: closed.wait("k"))


def against_a_sleep() -> int:
    return first(lambda: sleep(DAY) or 0, lambda: moved.wait("k").end)


def against_a_task() -> int:
    return first(lambda: quote(), lambda: moved.wait("k").end)


def against_an_outer_race() -> int:
    return first(lambda: first(lambda: moved.wait("k").end, lambda: moved.wait("other").end), lambda: closed.wait("k"))


def against_a_timeout() -> int:
    try:
        with timeout(DAY):
            return first(lambda: moved.wait("k").end, lambda: moved.wait("other").end)
    except TimeoutError:
        return 0


RACES = [against_an_event, against_a_sleep, against_a_task, against_an_outer_race, against_a_timeout]
STEP = "flow-validate-event-moved"


def racing(body, content):
    """The event is the first to arrive. Every rival arrives before a worker has validated it."""
    cluster = Cluster(flow_of(body), quote)
    cluster.pause_queue(STEP)
    cluster.pause_queue("quote")
    run = cluster.start(flow_of(body))
    cluster.send(LOOSE, "k", claimed(content))
    if body in (against_an_event, against_an_outer_race):
        cluster.send(closed, "k", 0)
    cluster.resume_queue("quote")
    cluster.skip(2 * DAY)
    return cluster, run


@pytest.mark.parametrize(("content", "result"), [(GOOD, 3), (BAD, 0)])
@pytest.mark.parametrize("body", RACES)
def test_the_first_valid_arrival_wins_a_race(body, content, result):
    cluster, run = racing(body, content)
    cluster.resume_queue(STEP)
    assert run.result == result


@pytest.mark.parametrize("body", RACES)
def test_an_abort_ends_a_race_that_waits_for_a_validation(body):
    cluster, run = racing(body, GOOD)
    cluster.abort(run)
    with pytest.raises(RunFailed, match="abort"):
        _ = run.result


@pytest.mark.parametrize(("content", "result"), [(GOOD, 3), (BAD, 0)])
@pytest.mark.parametrize("change", ["pause", "migration"])
def test_a_race_keeps_its_order_through(change, content, result):
    cluster, run = racing(against_an_event, content)
    if change == "pause":
        cluster.pause(run)
        cluster.resume_queue(STEP)
        cluster.resume(run)
    else:
        cluster.deploy(flow_of(against_an_event, keep_steps=500), migrate=True)
        cluster.resume_queue(STEP)
    assert run.result == result


RACE = """
from dataclasses import dataclass
from konik.sdk import Event, first, workflow

@dataclass
class Period:
    start: int
    end: int

    def METHOD(self): ...

@dataclass
class Other:
    def __post_init__(self): ...

moved = Event("moved", Period)
closed = Event("closed", int)
other = Event("other", Other)

@workflow
def flow() -> int:
    return first(lambda: moved.wait("k").end and other.wait("k") and 1, lambda: closed.wait("k"))
"""


def test_a_migration_that_drops_the_validation_releases_the_rivals():
    cluster = Cluster(flow := module_of(RACE.replace("METHOD", "__post_init__")).flow)
    cluster.pause_queue(STEP)
    run = cluster.start(flow)
    cluster.send(LOOSE, "k", claimed(GOOD))
    cluster.send(closed, "k", 0)
    cluster.deploy(module_of(RACE.replace("METHOD", "check")).flow, migrate=True)
    assert run.result == 0


def test_a_loop_of_races_gets_every_event_in_order():
    @workflow
    def flow() -> list[int]:
        ends = []
        while True:
            ends.append(first(lambda: booked.wait("k").end, lambda: moved.wait("k").end, lambda: closed.wait("k")))
            if not ends[-1]:
                return ends

    cluster = Cluster(flow)
    steps = STEP, "flow-validate-event-booked"
    for step in steps:
        cluster.pause_queue(step)
    run = cluster.start(flow)
    for name, content in [("booked", GOOD), ("booked", BAD), ("moved", {**GOOD, "end": 4}), ("booked", GOOD)]:
        cluster.send(Event(name, dict), "k", claimed(content))
    cluster.send(closed, "k", 0)
    for step in steps:
        cluster.resume_queue(step)
    assert run.result == [3, 4, 3, 0]


def test_an_answer_in_time_beats_a_sleep():
    @workflow
    def flow() -> int:
        return first(lambda: ask(Period, group="staff").end, lambda: sleep(DAY) or 0)

    cluster = cluster_of_0_8(flow)
    cluster.pause_queue("flow-validate-form-period")
    run = cluster.start(flow)
    answer(cluster, GOOD)
    cluster.skip(2 * DAY)
    cluster.resume_queue("flow-validate-form-period")
    assert run.result == 3


def test_the_command_fails_if_the_step_refuses_its_answer(monkeypatch):
    cluster = connect(monkeypatch, cluster_of_0_8(flow := workflow(by_answer)))
    run = cluster.start(flow)
    refused = konik("answer", cluster.forms()[0].id, *(f"{name}={value}" for name, value in BAD.items()), code=1)
    (again,) = cluster.forms()
    assert "it ends before it starts" in refused.stderr and again.id in refused.stderr
    konik("answer", again.id, "start=1", "end=3")
    assert run.result == 3


def test_a_missing_worker_is_an_incident():
    cluster = Cluster(flow := workflow(by_input))
    cluster._worker.tasks.clear()
    start(cluster, flow, period=claimed(GOOD))
    cluster.skip(timedelta(hours=1))
    (incident,) = cluster.incidents()
    assert "konik worker" in str(incident) and "@task" not in str(incident)


SIGNUP = """
from pydantic import BaseModel, Field
from konik.sdk import ask, workflow

class Signup(BaseModel):
    name: str = Field(pattern="^[a-z]+$")
    FIELD

@workflow
def by_input(signup: Signup) -> None:
    ask(Other, group="staff")

class Other(BaseModel):
    note: str

@workflow
def by_form() -> None:
    ask(Other, group="staff")
    ask(Signup, group="staff")
"""


def test_a_validated_class_can_get_a_required_field_unless_a_live_run_needs_the_old_one():
    old, new = (module_of(SIGNUP.replace("FIELD", field)) for field in ("", "team: str"))
    cluster = Cluster(old.by_input, old.by_form)
    cluster.start(old.by_input, old.Signup(name="ada"))
    run = cluster.start(old.by_form)
    cluster.deploy(new.by_input)
    start(cluster, new.by_input, signup={"name": "bob", "team": "a"})
    assert len(cluster.forms()) == 3
    with pytest.raises(DeployError, match="live runs of by-form still need the earlier class"):
        cluster.deploy(new.by_form)
    cluster.terminate(run)
    cluster.deploy(new.by_form)


ORDERS = """
from enum import StrEnum
from pydantic import BaseModel, Field
from konik.sdk import sleep, validate, workflow

class Status(StrEnum):
    NEW = "new"

class Order(BaseModel):
    id: str = Field(pattern="^[a-z]+$")
    status: Status

@workflow
def flow(order: Order, id: str) -> str:
    sleep(60)
    return validate(Order(id=id, status=order.status)).id
"""


@pytest.mark.parametrize(
    "edit", [('"new"', '"new"\n    VOID = "void"'), ("status: Status", "status: Status\n    n: int")]
)
def test_a_deploy_reports_no_task_that_the_compiler_has_added(monkeypatch, tmp_path, edit):
    connect(monkeypatch, Cluster(module_of(ORDERS).flow))
    source = ORDERS.replace(*edit).replace("status=order.status", "status=order.status, n=1")
    (path := tmp_path / f"orders_{len(source)}.py").write_text(source)
    report = konik("deploy", str(path), "--dry-run")
    assert "flow" in report.stdout and not re.search("validate-|build-|incompatibly|may fail", report.stdout)
