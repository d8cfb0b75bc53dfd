"""A malformed WfSpec with a module is refused with the reason, and never causes an internal error."""

import json
from random import Random

import pytest

from konik.api.pb.enums_pb2 import STR
from konik.api.pb.metadata_requests_pb2 import PutTaskDefRequest
from konik.api.pb.runs_pb2 import AbortWfRunRequest
from konik.api.pb.task_def_pb2 import TaskDef
from konik.api.pb.wf_spec_pb2 import WfSpec
from konik.statemachine.rejection import Code
from konik.testing.engine import Engine, Refused
from tests.engine.python.random_graphs import THREADS, Operator, random_thread
from tests.engine.python.specs import Python, Spec, after, child, each, program, raising, run_id, sketch, sleep, task
from tests.unit.statemachine.plan.garbage import spoil

pytestmark = pytest.mark.slow

LONG = ["do", ["list", *range(30_000)]]

MALFORMED = {
    "The program is invalid": [sketch(nop={"program": "[["})],
    "leaves by edge 1, which the node does not have": [program(["exit", 1])],
    "selects place 1, which the node does not have": [program(["at", 1])],
    "more than 50,000 elements": [program(LONG), program(LONG, ["do", 0])],
    "must be a program or a literal value": [sketch(sleep={"timestamp": {"variable_name": "n"}})],
    "The program of sleep.timestamp is invalid": [sketch(sleep={"timestamp": {"program": "1"}})],
    "A failure edge must lead to a program node": [task("work", catch={"": "exit"})],
    "There is no such node": [task("work", catch={"": "nowhere"})],
    "needs 1 outgoing edges, but has 2": [task("work", to=["exit", "exit"])],
    "nonexistent TaskDef rest": [task("rest")],
    "Only a TASK node can compensate": [sleep(1, compensates=True)],
    "Only a step can have a timeout": [program(timeout=after(1))],
    "cannot use START_THREAD": [sketch(start_thread={"thread_spec_name": "main"})],
    "cannot use failure handlers": [task("work", failure_handlers=[{"handler_spec_name": "main"}])],
    "must directly follow each RUN_CHILD_WF": child("inner")[:1],
    "missing ThreadSpec: item": [each("item", 1)],
    "ThreadSpec main is recursive": [each("main", 1)],
}


@pytest.mark.parametrize(("reason", "nodes"), MALFORMED.items(), ids=MALFORMED)
def test_a_malformed_wf_spec_is_refused(engine, reason, nodes):
    refused = engine.refusal("PutWfSpec", Spec(nodes).request())
    assert refused.code is Code.INVALID_ARGUMENT
    assert reason in refused.message


def test_extension_fields_need_a_module(engine):
    request = Spec([]).request()
    request.ClearField("module")
    assert "can only be used in a WfSpec that has a module" in engine.refusal("PutWfSpec", request).message


def test_version_1_does_not_know_the_extensions():
    engine = Engine(active_version=1)
    assert "missing source" in engine.refusal("PutWfSpec", Spec([]).request()).message
    assert engine.refusal("AbortWfRun", AbortWfRunRequest(wf_run_id=run_id())).code is Code.UNIMPLEMENTED


def test_moving_the_source_updates_the_places_without_a_new_version(engine):
    request = Spec([program(raising("ValueError", "no"), name="fails")]).request()
    first = engine.call("PutWfSpec", request, WfSpec)
    request.thread_specs["main"].nodes["fails"].places[0] = "moved.py:9"
    assert engine.call("PutWfSpec", request, WfSpec).id == first.id
    engine.start()
    assert engine.read().failure.place == "moved.py:9"
    request.thread_specs["main"].nodes["fails"].nop.program = json.dumps([])
    assert engine.call("PutWfSpec", request, WfSpec).id.revision == 1


def test_a_task_def_gains_masks_only_on_request(engine):
    def request(masked, merge_masks):
        inputs = [{"name": "card", "type_def": {"primitive_type": STR, "masked": masked}}]
        return PutTaskDefRequest(name="charge", input_vars=inputs, merge_masks=merge_masks)

    engine.call("PutTaskDef", request(False, False))
    assert engine.refusal("PutTaskDef", request(True, False)).code is Code.ALREADY_EXISTS
    for masked in (True, False):
        assert engine.call("PutTaskDef", request(masked, True), TaskDef).input_vars[0].type_def.masked


@pytest.mark.sampled(4)
@pytest.mark.parametrize("seed", [*range(3), *(pytest.param(n, marks=pytest.mark.slow) for n in range(3, 60))])
def test_a_spoilt_wf_spec_is_refused_or_runs_without_an_internal_error(seed):
    chance = Random(seed)
    for _ in range(20):
        engine = Python()
        engine.register(task("work"), name="inner")
        threads = {name: random_thread(chance, (), ()) for name in THREADS[:1]}
        request = Spec(random_thread(chance, THREADS[:1], ("inner",)), threads, handler="outer").request()
        spoil(request, chance, chance.randint(1, 3))
        try:
            engine.call("PutWfSpec", request)
            engine.start()
        except Refused as refused:
            is_outdated = request.HasField("if_latest") and refused.code is Code.ALREADY_EXISTS
            assert is_outdated or refused.code in (Code.INVALID_ARGUMENT, Code.NOT_FOUND), refused
            continue
        operator = Operator(engine, chance)
        for _ in range(20):
            if operator.runs():  # A changed retention policy can delete the run.
                operator.act()
