"""A run that reaches a limit is held, and continues on corrected code. An abort stops a long computation."""

from datetime import timedelta
from functools import partial

import pytest

from konik.api.pb.ids_pb2 import VariableId
from konik.api.pb.repairs_pb2 import RepairResult, RepairWfRunRequest
from konik.api.pb.runs_pb2 import AbortWfRunRequest
from konik.api.pb.variable_pb2 import Variable
from konik.sdk import KonikError, from_value, parallel, sleep, task, undo, wait_until, workflow
from konik.statemachine import limits
from konik.statemachine.engines.python.live.computations import queue
from konik.statemachine.programs import meter
from konik.statemachine.queries import variables
from konik.statemachine.storage import keys
from konik.statemachine.yielding import Fiber
from konik.testing import Cluster
from tests.capacities import limit_fuel
from tests.workflows.replicas import paused, replicate

DAY = timedelta(days=1)


@pytest.fixture(autouse=True)
def little_fuel(monkeypatch):
    limit_fuel(monkeypatch)
    monkeypatch.setattr(meter, "_PORTION", 2_000)
    monkeypatch.setattr(limits, "FUEL_PER_DETACHED_SLICE", 10_000)


@task
def charge() -> int:
    return 1


@task
def refund(payment: int) -> None: ...


@task
def report(total: int) -> int:
    return total


def summing(size):
    def flow() -> int:
        payment = charge()
        undo(refund, payment)
        total = 0
        for number in range(size):
            total += number
        total = report(total)
        sleep(DAY)
        return total

    return workflow(flow)


def names(cluster):
    return [call[0] for call in cluster.calls]


def held():
    cluster = Cluster(flow := summing(10**9))
    return cluster, cluster.start(flow)


def test_the_incident_names_the_line_and_the_limit_and_nothing_is_compensated():
    cluster, run = held()
    (incident,) = cluster.incidents()
    assert incident.error.endswith("exceeded the fuel limit of 200,000 units")
    assert incident.place.startswith("test_held_limits.py:") and incident.state == "held"
    assert run.is_held and names(cluster) == ["charge"]
    assert run.variables["number"] < limits.FUEL_KEPT_MAX, "it has kept all of its writes"


@pytest.mark.parametrize("end", [Cluster.abort, lambda cluster, run: cluster.skip(31 * DAY)], ids=["abort", "expiry"])
def test_the_end_of_the_hold_compensates_the_step_before_the_computation(end):
    cluster, run = held()
    end(cluster, run)
    assert run.status in ("ERROR", "EXCEPTION") and names(cluster) == ["charge", "refund"]


@pytest.mark.no_oracle
def test_a_held_run_moves_to_corrected_code_in_slices_that_no_cache_changes(monkeypatch):
    cluster, run = held()
    cluster.deploy(summing(5_000))
    assert run.migrate(dry_run=True).moved == 1
    kept = replicate(monkeypatch, [0.3])
    assert run.migrate().moved == 1 and sum(kept) > 3
    assert run.variables(at=4)["total"] == sum(range(5_000))
    run.rewind(to="report")
    cluster.skip(DAY)
    assert run.result == sum(range(5_000)) and names(cluster) == ["charge", "report", "report"]
    assert not paused(cluster.engine.machine)


def test_a_run_that_moves_during_its_retracing_is_finished_in_one_slice():
    cluster = Cluster(flow := summing(5_000))
    run = cluster.start(flow)
    cluster.deploy(workflow(flow.function, name="flow", hold_failures=DAY))
    request = RepairWfRunRequest(wf_run_id=run.id, action={"migrate": {"wf_spec_id": {"name": "flow", "revision": 1}}})
    assert not cluster.engine.call("RepairWfRun", request, RepairResult).is_done
    cluster.pause(run)
    assert cluster.engine.call("RepairWfRun", request, RepairResult).steps
    assert cluster.engine.view.get(keys.META + b"detached") is None and not paused(cluster.engine.machine)


def test_a_rescue_does_not_compute_all_of_it_in_one_transaction(monkeypatch):
    monkeypatch.setattr(limits, "FUEL_PER_UNSLICED_RETRACING", 50_000)
    _, run = held()
    with pytest.raises(KonikError, match="konik incidents migrate"):
        run.rescue()


@workflow
def too_long(size: int) -> int:
    try:
        return len([charge()] * size)
    except BaseException:
        return -1


@workflow
def too_large(size: int) -> int:
    texts = [f"{number}" * 100 for number in range(size)]
    return report(len(texts))


def test_a_collection_and_a_heap_beyond_their_limits_hold_the_run(monkeypatch):
    monkeypatch.setattr(queue, "HEAP_BYTES_MAX", 100_000)
    cluster = Cluster(too_long, too_large)
    assert cluster.start(too_long, 250_001).is_held and cluster.start(too_large, 1_000).is_held
    assert sorted(each.error.split()[2] for each in cluster.incidents()) == ["collection", "values"]


@workflow
def guarded(size: int) -> int:
    try:
        payment = charge()
        undo(refund, payment)
        while size:
            size += 1
    finally:
        report(sum(number for number in range(5_000)))
    return size


@workflow
def branched(size: int) -> int:
    for each in parallel([size]):
        undo(refund, charge())
        while each:
            each += 1
    return size


@pytest.mark.parametrize(
    ("flow", "expected"), [(guarded, ["report", "refund"]), (branched, ["refund"])], ids=["body", "branch"]
)
def test_an_abort_stops_a_computation_and_its_clean_up_runs(monkeypatch, flow, expected):
    cluster = Cluster(flow)
    with monkeypatch.context() as patch:
        patch.setattr("konik.testing.worker.RESTED_MS_MAX", 2)
        with pytest.warns(RuntimeWarning, match="keeps computing"):
            run = cluster.start(flow, 1)
    assert run.read().computation
    cluster.engine.call("AbortWfRun", AbortWfRunRequest(wf_run_id=run.id))
    cluster.skip(DAY)
    assert run.read().failure.classes[0] == "Aborted" and names(cluster) == ["charge", *expected]
    assert not cluster.incidents() and not paused(cluster.engine.machine)


@workflow
def collecting(size: int) -> None:
    numbers = [*range(size)]
    texts = ["x" * 9_000] * size
    sleep(DAY)
    report(len(numbers) + len(texts))


def test_a_variable_that_is_too_large_for_its_list_is_read_alone_from_a_snapshot(monkeypatch):
    monkeypatch.setattr(variables, "FUEL_MAX", 1_000)
    cluster = Cluster(collecting)
    run = cluster.start(collecting, 2_000)
    assert run.variables == {"size": 2_000, "numbers": [*range(2_000)], "texts": ...}
    fiber = Fiber()
    read = partial(cluster.engine.get, "GetVariable", VariableId(wf_run_id=run.id, name="numbers"), Variable)
    assert fiber.run(read, lambda: True) is None
    run.set(numbers=[1])
    assert from_value(fiber.run(read, lambda: False).value) == [*range(2_000)]
    assert run.variables["numbers"] == [1] and not paused(cluster.engine.machine)


def test_a_run_that_is_held_in_a_condition_continues_on_corrected_code():
    @workflow(name="settle")
    def endless() -> int:
        payment = charge()
        wait_until(lambda: any(number < 0 for number in range(10**9)), timeout=DAY)
        return payment

    @workflow(name="settle")
    def corrected() -> int:
        payment = charge()
        wait_until(lambda: payment > 0, timeout=DAY)
        return payment

    cluster = Cluster(endless)
    run = cluster.start(endless)
    assert run.is_held
    cluster.deploy(corrected, migrate=True)
    assert (run.result, names(cluster)) == (1, ["charge"])


def test_a_variable_that_is_too_large_for_an_earlier_step_is_marked(monkeypatch):
    @workflow
    def padding() -> None:
        text = "x" * 5_000
        report(len(text))
        sleep(DAY)

    run = Cluster(padding).start(padding)
    monkeypatch.setattr(limits, "PAGE_BYTES_MAX", 8_000)
    assert run.variables(at=report) == {"text": ...}
