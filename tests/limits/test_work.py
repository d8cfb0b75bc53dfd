"""The work of a transaction has a limit, and an entry defers what follows much work. Both need version 3."""

import json

import pytest

from konik.api.pb.enums_pb2 import COMPLETED, ERROR, JSON_ARR, RUNNING
from konik.api.pb.ids_pb2 import WfRunId
from konik.api.pb.values_pb2 import VariableValue
from konik.api.pb.wf_run_pb2 import WfRun
from konik.statemachine import limits
from konik.statemachine.rejection import Code
from tests.engine.workshop import Cluster
from tests.limits.examples import request

NUMBERS = VariableValue(json_arr=json.dumps(list(range(1_000))))


@pytest.fixture(autouse=True)
def low_limits(monkeypatch):
    monkeypatch.setattr(limits, "WORK_PER_TRANSACTION_MAX", 100_000)
    monkeypatch.setattr(limits, "WORK_PER_PHASE_MAX", 20_000)


def reading(count, **settings):
    """A cluster whose workflow sleeps, and then reads a document `count` times."""

    def entrypoint(thread):
        numbers, first = thread.add_variable("numbers", JSON_ARR), thread.declare_int("first")
        thread.sleep(1)
        for _ in range(count):
            first.assign(numbers.with_json_path("$.[0]"))

    cluster = Cluster(**settings)
    cluster.put_workflow(entrypoint)
    return cluster


def statuses(cluster, ids):
    return [cluster.get("GetWfRun", WfRunId(id=id), WfRun).status for id in ids]


def test_a_step_with_too_much_work_fails_its_run_and_says_why():
    cluster = reading(100)
    cluster.start(numbers=NUMBERS)
    cluster.wait(1)
    run = cluster.get("GetWfRun", WfRunId(id="run"), WfRun)
    assert run.status == ERROR and "units of work" in run.thread_runs[0].error_message


def test_a_command_with_too_much_work_is_refused_and_changes_nothing():
    cluster = reading(1)
    large = VariableValue(json_arr=json.dumps([0] * 50_000))
    refused = cluster.refusal("RunWf", request("RunWf", wf_spec_name="wf", id="run", variables={"numbers": large}))
    assert refused.code is Code.RESOURCE_EXHAUSTED and "units of work" in refused.message
    cluster.start(numbers=NUMBERS)


def test_a_query_with_too_much_work_is_refused():
    cluster = reading(1)
    fields = {"a": {"default_value": {"json_arr": json.dumps([0] * 50_000)}}}
    query = request("ValidateStructDefEvolution", struct_def_id={"name": "a"}, struct_def={"fields": fields})
    result = cluster.machine.query("ValidateStructDefEvolution", "default", "anonymous", query.SerializeToString())
    assert result.code is Code.RESOURCE_EXHAUSTED


def test_a_report_with_too_much_work_ends_its_task():
    cluster = Cluster()
    cluster.put_task_def("work")
    cluster.put_workflow(lambda thread: thread.execute("work"))
    cluster.start()
    cluster.do("work", VariableValue(json_arr=json.dumps([0] * 50_000)))
    cluster.settle()
    assert statuses(cluster, ["run"]) == [ERROR]


def test_timers_and_messages_after_much_work_wait_for_the_next_entries():
    cluster = reading(30)
    for id in "abc":
        cluster.start(id, numbers=NUMBERS)
    cluster.wait(1)
    assert statuses(cluster, "abc") == [COMPLETED, RUNNING, RUNNING] and cluster.is_due
    cluster.settle()
    assert statuses(cluster, "abc") == [COMPLETED] * 3


def test_version_2_has_neither_limit():
    cluster = reading(100, active_version=2)
    for id in "abc":
        cluster.start(id, numbers=NUMBERS)
    cluster.wait(1)
    assert statuses(cluster, "abc") == [COMPLETED] * 3
