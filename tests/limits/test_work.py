"""The work of a transaction has a limit, and an entry defers what follows much work. Both need version 3."""

import json

import pytest

from konik.api.pb.enums_pb2 import COMPLETED, ERROR, JSON_ARR, RUNNING
from konik.api.pb.ids_pb2 import WfRunId
from konik.api.pb.values_pb2 import VariableValue
from konik.api.pb.wf_run_pb2 import WfRun
from konik.statemachine import limits
from konik.statemachine.context import Context
from konik.statemachine.rejection import Code
from konik.statemachine.values import work
from tests.engine.reading import last_failure, run_of, variable
from tests.engine.workshop import Cluster
from tests.limits.examples import request

NUMBERS = VariableValue(json_arr=json.dumps(list(range(1_000))))


@pytest.fixture(autouse=True)
def low_limits(monkeypatch):
    monkeypatch.setattr(limits, "WORK_PER_TRANSACTION_MAX", 100_000)
    monkeypatch.setattr(limits, "WORK_PER_PHASE_MAX", 20_000)


def reading(count, **settings):
    """A cluster whose workflow sleeps, and then adds up a document `count` times in one step."""

    def entrypoint(thread):
        numbers, total = thread.add_variable("numbers", JSON_ARR), thread.declare_double("total")
        thread.sleep(1)
        for _ in range(count):
            total.assign(numbers.with_json_path("$.sum()"))

    cluster = Cluster(**settings)
    cluster.put_workflow(entrypoint)
    return cluster


def statuses(cluster, ids):
    return [cluster.get("GetWfRun", WfRunId(id=id), WfRun).status for id in ids]


def skip(cluster):
    cluster.call("RescueThreadRun", request("RescueThreadRun", wf_run_id={"id": "run"}, skip_current_node=True))
    cluster.settle()


def test_a_step_with_too_much_work_fails_its_node_and_can_be_skipped():
    cluster = reading(100)
    cluster.start(numbers=NUMBERS)
    cluster.wait(1)
    cluster.settle()
    failure = last_failure(cluster, 0, 1)
    assert statuses(cluster, ["run"]) == [ERROR] and failure.failure_name == "VAR_SUB_ERROR"
    assert failure.message.startswith("node 1-sleep-SLEEP exceeds the limit of 100,000 units of work")
    skip(cluster)
    assert statuses(cluster, ["run"]) == [COMPLETED]


def test_a_node_that_starts_too_much_starts_nothing_and_its_handler_runs():
    def entrypoint(thread):
        numbers, n = thread.add_variable("numbers", JSON_ARR), thread.declare_int("n", default_value=0)
        n.assign(n.add(1))
        thread.spawn_thread_for_each(numbers, lambda child: None, "child")
        thread.spawn_thread(lambda handler: n.assign(n.add(10)), "handler")

    def handled(spec):
        nodes = spec.thread_specs["entrypoint"].nodes
        (name,) = (name for name in nodes if nodes[name].HasField("start_multiple_threads"))
        nodes[name].failure_handlers.add(handler_spec_name="handler", specific_failure="VAR_ERROR")

    cluster = Cluster()
    cluster.put_workflow(entrypoint, change=handled)
    cluster.start(numbers=VariableValue(json_arr=json.dumps([0] * 2_000)))
    cluster.settle()
    assert statuses(cluster, ["run"]) == [COMPLETED] and variable(cluster, "n").int == 21
    assert run_of(cluster).greatest_threadrun_number == 2


def indexing(steps, lists_per_step):
    def entrypoint(thread):
        numbers = thread.add_variable("numbers", JSON_ARR)
        for step in range(steps):
            copies = [thread.declare_json_arr(f"v{step}-{number}").searchable() for number in range(lists_per_step)]
            thread.do_if(
                numbers.is_not_equal_to(None), lambda _, copies=copies: [each.assign(numbers) for each in copies]
            )

    cluster = Cluster()
    cluster.put_workflow(entrypoint)
    cluster.start(numbers=NUMBERS)
    cluster.settle()
    return cluster


def test_the_work_of_indexing_belongs_to_the_step_that_assigns():
    assert statuses(indexing(steps=6, lists_per_step=1), ["run"]) == [COMPLETED]
    cluster = indexing(steps=1, lists_per_step=6)
    assert "node 1-nop-NOP exceeds the limit" in run_of(cluster).thread_runs[0].error_message


def test_the_straight_path_gives_up_early_on_a_step_with_too_much_work(monkeypatch):
    discarded, start_over = [], Context.start_over

    def counted(context, *arguments):
        discarded.append(context.work)
        start_over(context, *arguments)

    monkeypatch.setattr(Context, "start_over", counted)
    assert statuses(indexing(steps=1, lists_per_step=6), ["run"]) == [ERROR]
    one_list = 1_000 * work.PER_INDEX_ENTRY
    assert 0 < max(discarded) - limits.WORK_PER_TRANSACTION_MAX // 10 <= one_list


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
