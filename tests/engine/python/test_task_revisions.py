"""A call goes only to a worker that has its revision of the TaskDef, or a later one."""

import random
from typing import Annotated

import pytest

from konik.api.pb.enums_pb2 import TASK_FAILED
from konik.api.pb.ids_pb2 import TaskDefId
from konik.api.pb.run_requests_pb2 import RescueThreadRunRequest, RunWfRequest
from konik.api.pb.task_def_pb2 import TaskDef
from konik.api.pb.wf_run_pb2 import WfRun
from konik.sdk import AlreadyExists, Var, Workflow, from_value, task, workflow
from konik.sdk.language.attempts import run_blocking
from konik.sdk.registration.tasks import register_task
from konik.statemachine import limits
from konik.statemachine.rejection import Code
from konik.testing.client import EngineClient
from konik.testing.engine import Engine


@task(name="add", retries=0)
def first(a: int) -> int:
    return a


@task(name="add", retries=0)
def second(a: int, b: int = 0) -> int:
    return a + b


@task(name="add", retries=0)
def third(a: float, b: int = 0) -> int:
    return int(a) + b


def calling(add, name):
    @workflow(name=name)
    def calls(number: int) -> int:
        return add(number)

    return calls


FLOWS = {revision: calling(add, f"calls-{revision}") for revision, add in enumerate((first, second, third), 1)}


@pytest.fixture
def engine():
    engine = Engine()
    for flow in FLOWS.values():
        run_blocking(flow.register(EngineClient(engine)))
    return engine


def poll(engine, revision):
    before = len(engine.deliveries)
    engine.offer("add", revision=revision)
    return engine.delivered(before)


@pytest.mark.parametrize("seed", range(3))
def test_each_worker_gets_the_oldest_call_that_it_can_serve(engine, seed):
    chance, calls, tickets = random.Random(seed), {}, {}
    for number in range(80):
        before = len(engine.deliveries)
        if chance.random() < 0.5:
            calls[number] = chance.randint(1, 3)
            engine.call("RunWf", FLOWS[calls[number]].request(number))
        else:
            revision = chance.choice([0, 1, 2, 3, 2**32 - 1])
            engine.offer("add", revision=revision)
            tickets[engine.tickets] = max(1, revision)
        if (scheduled := engine.delivered(before)) is not None:
            has = tickets.pop(engine.deliveries[-1].number)
            call = int(from_value(scheduled.variables[0].value))
            assert call == min(each for each, needs in calls.items() if needs <= has)
            del calls[call]
        assert min(calls.values(), default=2**32) > max(tickets.values(), default=0), "a worker is idle for nothing"
    assert engine.deliveries


def test_a_call_has_a_revision_that_was_registered_after_earlier_calls():
    engine = Engine()
    for revision, inputs in ((1, ["a"]), (2, ["a", "b"])):
        run_blocking(FLOWS[revision].register(EngineClient(engine)))
        engine.call("RunWf", FLOWS[revision].request(7))
        assert [each.var_name for each in poll(engine, revision).variables] == inputs


def test_a_rescued_call_keeps_its_revision(engine):
    run = engine.call("RunWf", FLOWS[2].request(1), WfRun)
    engine.report(poll(engine, 2), status=TASK_FAILED)
    engine.call("RescueThreadRun", RescueThreadRunRequest(wf_run_id=run.id))
    assert poll(engine, 1) is None and len(poll(engine, 2).variables) == 2


@pytest.mark.parametrize(("arguments", "revision"), [((1,), 1), ((1, 2), 2), ((1.5, 2), 3)])
def test_a_built_workflow_calls_the_first_revision_that_takes_its_arguments(engine, arguments, revision):
    engine.call("PutWfSpec", Workflow("built", lambda thread: thread.execute("add", *arguments)).compile())
    engine.call("RunWf", RunWfRequest(wf_spec_name="built"))
    assert revision == 1 or poll(engine, revision - 1) is None
    assert tuple(from_value(each.value) for each in poll(engine, revision).variables) == arguments


def test_a_client_without_revisions_still_finds_the_first_signature(engine):
    assert len(engine.call("PutTaskDef", first.definition(), TaskDef).input_vars) == 1
    assert engine.refusal("PutTaskDef", second.definition()).code is Code.ALREADY_EXISTS


def test_a_task_that_was_registered_without_python_types_can_change_and_its_old_code_can_return():
    engine = Engine()
    engine.call("PutTaskDef", first.definition())
    assert [run_blocking(register_task(EngineClient(engine), each)) for each in (third, first, third)] == [2, 1, 2]


def test_a_cluster_at_the_first_version_takes_an_equal_task_and_refuses_a_changed_one():
    client = EngineClient(Engine(active_version=1))
    assert run_blocking(register_task(client, first)) == 0
    assert run_blocking(register_task(client, task(name="add", description="Other.")(first.function))) == 0
    with pytest.raises(AlreadyExists, match="input 2 'b' is missing in the cluster"):
        run_blocking(register_task(client, second))


def test_a_new_mask_covers_every_revision(engine):
    @task(name="add")
    def masked(a: Annotated[float, Var(masked=True)], b: int = 0) -> int:
        return b

    for each in (masked, first):
        run_blocking(register_task(EngineClient(engine), each))
    stored = engine.get("GetTaskDef", TaskDefId(name="add"), TaskDef)
    assert all(each.input_vars[0].type_def.masked for each in (stored, *stored.revisions))


def test_a_revision_must_follow_the_latest_one_and_revisions_are_limited(engine, monkeypatch):
    request = third.definition()
    request.fingerprint, request.follows_revision = "other", 2
    assert engine.refusal("PutTaskDef", request).code is Code.ALREADY_EXISTS
    request.follows_revision = 3
    monkeypatch.setattr(limits, "TASK_DEF_REVISIONS_MAX", 3)
    assert "has reached 3 revisions" in engine.refusal("PutTaskDef", request).message
