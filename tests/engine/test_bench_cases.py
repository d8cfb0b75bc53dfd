"""What `konik bench case` runs and `konik bench search` asks for, on the engine alone: both do what they say."""

import pytest

from konik.api.pb.queries_pb2 import SearchVariableRequest, VariableIdList, WfRunIdList
from konik.api.pb.run_requests_pb2 import RunWfRequest
from konik.bench.load import TASK
from konik.bench.scenarios import search
from konik.bench.scenarios.cases import CASES, Name, outcome, run_id
from konik.sdk.builder import Workflow
from tests.engine.reading import status_of
from tests.engine.workshop import Cluster, value


@pytest.mark.thorough
@pytest.mark.parametrize("name", Name)
def test_a_round_is_over_when_its_runs_have_completed(cluster: Cluster, name: Name) -> None:
    case, attempts = CASES[name], 0
    cluster.put_task_def(TASK, "number:INT", returns="INT")
    for method, definition in case.definitions:
        cluster.call(method, definition)
    cluster.call("PutWfSpec", case.workflow)
    ids = [run_id("round", number) for number in range(case.runs)]
    for id in ids:
        cluster.call("RunWf", RunWfRequest(wf_spec_name=case.workflow.name, id=id, variables={"key": value("round")}))
    if case.release is not None:
        cluster.call(*case.release("round"))
        while cluster.is_due:
            cluster.apply()
    while (task := cluster.poll(TASK)) is not None:
        cluster.call("ReportTask", outcome(case, task))
        attempts += 1
    assert attempts == case.attempts
    assert {status_of(cluster, id) for id in ids} == {"COMPLETED"}


def test_every_search_finds_something(cluster: Cluster) -> None:
    """Except in the last moments, there is always a WfRun that was started later."""
    cluster.call("PutWfSpec", Workflow(search.WORKFLOW, search.with_variables).compile())
    for number in [*range(20)] * 2:  # among many runs each value comes again
        cluster.call("RunWf", search.start(number))
        cluster.now_ms += 1000
    searches = search.Searches(20, 1000, 1019)
    for make in searches.kinds.values():
        for request in (make() for _ in range(5)):
            of_variables = isinstance(request, SearchVariableRequest)
            rpc, answer = ("SearchVariable", VariableIdList) if of_variables else ("SearchWfRun", WfRunIdList)
            assert cluster.get(rpc, request, answer).results
