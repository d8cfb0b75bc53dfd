"""LittleHorse's Python client, unchanged, starts and reads a workflow that has programs."""

import json
from dataclasses import dataclass
from datetime import timedelta
from decimal import Decimal

import grpc
import pytest
from google.protobuf.json_format import MessageToJson
from littlehorse.model import (
    GetLatestWfSpecRequest,
    LHStatus,
    ListNodeRunsRequest,
    ListTaskRunsRequest,
    ListVariablesRequest,
    RunWfRequest,
    SearchWfRunRequest,
    VariableValue,
)

from konik.sdk import Event, Failure, Run, SyncClient, parallel, task, timeout, undo, wf_run_id, workflow
from tests.polling import eventually
from tests.processes.client_clusters import client_cluster
from tests.processes.published_client import PublishedClient


@dataclass
class Line:
    price: Decimal
    amount: int = 1


class TooExpensive(Failure): ...


approved = Event("approved", bool)


async def reserve_by_published_worker(amount: int) -> int:
    return amount


@task
def reserve(amount: int) -> int:
    raise AssertionError("A published worker does this task.")


@workflow
def reserve_line(line: Line) -> Decimal:
    return line.price * reserve(line.amount)


@workflow
def order(lines: list[Line], needs_approval: bool = False) -> Decimal:
    undo(reserve, 0)
    prices = [reserve_line(line) for line in parallel(lines, limit=2)]
    total = sum(prices, Decimal(0))
    if total > 100:
        raise TooExpensive("over 100")
    if total < 0:
        raise ValueError("below 0")
    if needs_approval:
        with timeout(timedelta(hours=1)):
            approved.wait("never")
    return total


@workflow(keep_steps=10)
def repeated_order(rounds: int) -> None:
    for _ in range(rounds):
        for line in parallel([Line(Decimal(1))]):
            reserve_line(line)


@pytest.fixture(scope="module")
def node(tmp_path_factory):
    with client_cluster(tmp_path_factory.mktemp("node"), size=1) as cluster:
        yield cluster.bootstrap().addresses[0]


@pytest.fixture(scope="module")
def konik(node):
    with SyncClient(node) as client:
        yield client


@pytest.fixture(scope="module")
def client(node, konik):
    with PublishedClient(node) as client:
        client.work(reserve_by_published_worker, "reserve")
        konik.register(order)
        yield client


def start(client, lines, needs_approval=False):
    variables = {
        "lines": VariableValue(json_arr=json.dumps(lines)),
        "needs_approval": VariableValue(bool=needs_approval),
    }
    return client.stub.RunWf(RunWfRequest(wf_spec_name="order", variables=variables))


def read_everything(client, run):
    """Reads a run and its children as a dashboard does, and returns its variables."""
    stub = client.stub
    spec = stub.GetWfSpec(run.wf_spec_id)
    node_runs = stub.ListNodeRuns(ListNodeRunsRequest(wf_run_id=run.id)).results
    task_runs = stub.ListTaskRuns(ListTaskRunsRequest(wf_run_id=run.id)).results
    variables = stub.ListVariables(ListVariablesRequest(wf_run_id=run.id)).results
    for message in (spec, run, *node_runs, *task_runs, *variables):
        assert json.loads(MessageToJson(message))
    for thread in run.thread_runs:
        assert thread.thread_spec_name in spec.thread_specs
        assert any(each.id.thread_run_number == thread.number for each in node_runs)
    for node_run in node_runs:
        assert node_run.WhichOneof("node_type") is not None
        assert node_run.node_name in spec.thread_specs[node_run.thread_spec_name].nodes
        assert stub.GetNodeRun(node_run.id).id == node_run.id
        if node_run.HasField("run_child_wf"):
            read_everything(client, stub.GetWfRun(node_run.run_child_wf.child_wf_run_id))
    return {each.id.name: stub.GetVariable(each.id).value for each in variables if each.id.thread_run_number == 0}


def test_the_wf_spec_is_a_graph_of_known_nodes(client):
    spec = client.stub.GetLatestWfSpec(GetLatestWfSpecRequest(name="order"))
    inputs = spec.thread_specs[spec.entrypoint_thread_name].variable_defs
    assert [each.var_def.name for each in inputs if each.required] == ["lines"]
    for thread in spec.thread_specs.values():
        for node in thread.nodes.values():
            assert node.WhichOneof("node") is not None
            assert all(edge.sink_node_name in thread.nodes for edge in node.outgoing_edges)


def test_a_run_that_has_dropped_steps_is_read(client, konik):
    konik.register(repeated_order)
    request = RunWfRequest(wf_spec_name="repeated-order", variables={"rounds": VariableValue(int=12)})
    run = client.ended(client.stub.RunWf(request))
    assert read_everything(client, run)["rounds"].int == 12
    assert [each.number for each in run.thread_runs] == [0, *run.thread_runs[0].child_thread_ids] == [0, *range(4, 13)]


def test_a_completed_run_has_its_result_and_variables(client):
    run = client.ended(start(client, [{"price": "1.50", "amount": 2}, {"price": 4}, {"price": "0.10"}]))
    assert (run.status, run.thread_runs[0].output.str) == (LHStatus.COMPLETED, "7.10")
    variables = read_everything(client, run)
    assert json.loads(variables["prices"].json_arr) == ["3.00", "4", "0.10"]
    found = client.stub.SearchWfRun(SearchWfRunRequest(wf_spec_name="order", status=LHStatus.COMPLETED))
    assert run.id in found.results


@pytest.mark.parametrize(
    ("lines", "status", "message"),
    [([{"price": 101}], LHStatus.EXCEPTION, "over 100"), ([{"price": -1}], LHStatus.ERROR, "below 0")],
)
def test_a_failed_run_says_why(client, lines, status, message):
    run = client.ended(start(client, lines))
    assert run.status == status and message in run.thread_runs[0].error_message
    read_everything(client, run)


def test_an_input_that_does_not_fit_starts_no_run(client):
    with pytest.raises(grpc.RpcError, match="lines/0/price") as refused:
        start(client, [{"amount": 1}])
    assert refused.value.code() is grpc.StatusCode.INVALID_ARGUMENT


def test_a_waiting_run_and_an_aborted_one_can_be_read(client, konik):
    run = start(client, [{"price": 1}], needs_approval=True)

    def is_waiting():
        node_runs = client.stub.ListNodeRuns(ListNodeRunsRequest(wf_run_id=run.id)).results
        return any(each.HasField("external_event") for each in node_runs)

    eventually(is_waiting, "the run waits for its event")
    assert read_everything(client, client.stub.GetWfRun(run.id))["total"].str == "1"
    konik.wait_for(Run(konik.client, wf_run_id(run.id.id), Decimal).abort("changed my mind"))
    aborted = client.ended(run)
    assert aborted.status == LHStatus.EXCEPTION and "changed my mind" in aborted.thread_runs[0].error_message
    read_everything(client, aborted)
