"""A long computation runs in slices while tenants share a partition. Only its timing changes."""

import logging
from concurrent.futures import ThreadPoolExecutor
from datetime import UTC, datetime, timedelta
from random import Random

import pytest

from konik.api.pb.event_requests_pb2 import PutExternalEventRequest
from konik.api.pb.ids_pb2 import WfRunId
from konik.api.pb.run_requests_pb2 import DeleteWfRunRequest
from konik.api.pb.runs_pb2 import AbortWfRunRequest, TerminateWfRunRequest
from konik.api.pb.values_pb2 import VariableValue
from konik.api.pb.wf_run_pb2 import WfRun
from konik.sdk import Aborted, Event, interrupt, sleep, task, workflow
from konik.statemachine import limits, version
from konik.statemachine.engines.python.live.scheduling import wakeups
from konik.statemachine.limits import budget
from konik.statemachine.machine import Machine
from konik.statemachine.programs.meter import Meter
from konik.statemachine.storage import keys
from konik.statemachine.storage.tables import VARIABLES
from konik.testing import Cluster, Run
from konik.testing.engine import MemoryView
from tests.samples import batches
from tests.workflows.generated.comparison import difference

pytestmark = pytest.mark.slow


@pytest.fixture(autouse=True)
def shared(monkeypatch):
    monkeypatch.setattr(budget, "is_shared", lambda *given: True)


def empty(machine):
    while machine._transactions.plans.computations:
        machine._transactions.plans.computations.popitem()[1].close()


@pytest.mark.parametrize(
    "seeds", [range(1, 3), pytest.param(range(3, 8), marks=pytest.mark.slow), *batches(3, 300)[1:]], ids=str
)
def test_random_workflows_give_the_same_bytes_and_fuel_with_the_cache_on_off_and_emptied(seeds, monkeypatch):
    """Two more replicas apply each entry. `difference` compares the outcome with Python's."""
    apply, chance, kept = Machine.apply, Random(1), []

    def outcome(machine, index, entry):
        return list(apply(machine, index, entry)), machine._transactions.budget._total, machine.view.pairs

    def apply_everywhere(machine, index, entry):
        before = machine.view.snapshot()
        kept.append(len(machine._transactions.plans.computations))
        cached = outcome(machine, index, entry)
        for replica, loss in zip(replicas, (1, 0.3), strict=True):
            replica.view.restore(before)  # The test kit ends rests outside the log.
            if chance.random() < loss:
                empty(replica)
            assert outcome(replica, index, entry) == cached
        return cached[0]

    monkeypatch.setattr(Machine, "apply", apply_everywhere)
    for seed in seeds:
        replicas = [Machine(MemoryView(), lambda index, command, error: None) for _ in range(2)]
        monkeypatch.setattr(limits, "FUEL_PER_SLICE", 90 + seed % 4 * 50)
        assert difference(seed) is None
    assert sum(kept) > 10 * len(seeds)


@task
def report(total: int) -> int:
    return total


@workflow
def summing(count: int, factor: int = 1) -> int:
    try:
        return report(sum(factor * each for each in range(count)))
    except Aborted:
        return -1


@workflow
def spinning(count: int) -> int:
    while True:
        count += 1


@workflow
def timed(count: int) -> bool:
    started = datetime.now(UTC)
    return sum(each for each in range(count)) > 0 and started == datetime.now(UTC)


COUNT = 20_000
TOTAL = sum(range(COUNT))


def begin(cluster, flow, id="run", **arguments):
    """Starts a run, and applies no further entry."""
    request = flow.request(COUNT, **arguments)
    request.id = id
    cluster.engine.call("RunWf", request, WfRun)
    return Run(cluster.engine, WfRunId(id=id), object)


def next_entry(cluster):
    cluster.engine.wait_until(cluster.engine.next_due_ms())


def paused_computations(cluster):
    return [key for key in cluster.engine.view.pairs if key.endswith(wakeups.COMPUTING + keys.number(0))]


@pytest.mark.no_oracle
def test_no_entry_computes_much_more_than_a_slice_and_the_limit_stays_the_same(monkeypatch):
    cluster, spent, spend = Cluster(spinning), [0], Meter.spend

    def counted_spend(meter, cost):
        spent[-1] += cost
        spend(meter, cost)

    monkeypatch.setattr(Meter, "spend", counted_spend)
    run = begin(cluster, spinning)
    while run.status == "RUNNING":
        spent.append(0)
        next_entry(cluster)
    assert max(spent) < 2.1 * limits.FUEL_PER_SLICE and sorted(spent)[-2] < 1.1 * limits.FUEL_PER_SLICE
    assert run.read().failure.classes[0] == "LimitExceeded"
    assert not paused_computations(cluster) and not cluster.engine.machine._transactions.plans.computations
    sliced = run.variables["count"]
    cluster.skip(timedelta(minutes=1))  # The tenant rests after the last slice.
    monkeypatch.setattr(budget, "is_shared", lambda *given: False)
    assert begin(cluster, spinning, "alone").variables["count"] == sliced


def test_the_tenant_rests_after_the_last_slice_as_after_the_one_before():
    cluster, rests_ms = Cluster(summing), []
    begin(cluster, summing)
    while paused_computations(cluster):
        next_entry(cluster)
        rests_ms.append(cluster.engine.next_due_ms() - cluster.engine.now_ms)
    assert rests_ms[-1] >= rests_ms[-2] > 1


def test_a_tenant_finishes_one_computation_before_it_starts_the_next():
    cluster = Cluster(summing)
    runs = [begin(cluster, summing, id) for id in "abc"]
    for _ in range(15):
        next_entry(cluster)
        assert len(paused_computations(cluster)) <= 1
    cluster.skip(timedelta(minutes=1))
    assert [run.result for run in runs] == [TOTAL] * 3


def test_a_computation_continues_on_another_os_thread():
    cluster = Cluster(summing)
    run = begin(cluster, summing)
    with ThreadPoolExecutor(1) as other:
        other.submit(next_entry, cluster).result()
        next_entry(cluster)
        other.submit(next_entry, cluster).result()
    cluster.skip(timedelta(minutes=1))
    assert run.result == TOTAL


def test_a_computation_starts_over_if_a_value_that_it_has_read_changes():
    cluster = Cluster(summing)
    run = begin(cluster, summing)
    next_entry(cluster)
    (key,) = (key for key in cluster.engine.view.pairs if key.startswith(keys.WF_RUN) and b"factor" in key)
    stored = VARIABLES.parse(cluster.engine.view.get(key))
    stored.value.int = 2
    cluster.engine.view.put(key, stored.SerializeToString())
    cluster.skip(timedelta(minutes=1))
    assert run.result == 2 * TOTAL


@pytest.mark.parametrize(
    ("method", "kind", "status"),
    [("AbortWfRun", AbortWfRunRequest, "COMPLETED"), ("TerminateWfRun", TerminateWfRunRequest, "EXCEPTION")],
)
def test_a_run_can_be_stopped_between_two_slices_and_leaves_nothing(method, kind, status):
    cluster = Cluster(summing)
    run = begin(cluster, summing)
    next_entry(cluster)
    assert paused_computations(cluster) and cluster.engine.machine._transactions.plans.computations
    cluster.engine.call(method, kind(wf_run_id=run.id))
    cluster.skip(timedelta(minutes=1))
    assert run.status == status and cluster.calls == []
    assert not paused_computations(cluster) and not cluster.engine.machine._transactions.plans.computations


nudged = Event("nudged", str)


@workflow
def transfer(count: int, logs: bool = False) -> list[int]:
    left, right = 10, 0
    sums: list[int] = []

    @interrupt(nudged)
    def note(text: str) -> None:
        sums.append(left + right)

    sleep(timedelta(milliseconds=10))
    left -= 5
    if logs:
        logging.info("halfway")
    try:
        if count > 0:
            raise ValueError("halfway")
        report(1)
    except ValueError:
        pass
    if sum(each for each in range(count)) > 0:
        right += 5
    sleep(timedelta(seconds=5))
    return sums


def nudge(cluster):
    request = PutExternalEventRequest(wf_run_id=WfRunId(id="run"), content=VariableValue(str="now"))
    request.external_event_def_id.name = "nudged"
    cluster.engine.call("PutExternalEvent", request)


@pytest.mark.parametrize("logs", [False, True])
def test_a_handler_does_not_see_half_of_the_code_between_two_steps(logs):
    cluster = Cluster(transfer)
    run = begin(cluster, transfer, logs=logs)
    while not paused_computations(cluster):
        next_entry(cluster)
    nudge(cluster)
    cluster.skip(timedelta(minutes=1))
    assert run.result == [10]


@workflow
def late_transfer(count: int) -> list[int]:
    left, right = 10, 0
    sums: list[int] = []

    @interrupt(nudged)
    def note(text: str) -> None:
        sums.append(left + right)

    left -= 5
    try:
        if sum(each for each in range(count // 4)) > 0:
            raise ValueError("halfway")
        report(1)
    except ValueError:
        right += 5
    sleep(timedelta(seconds=5))
    return sums


def test_the_rest_after_the_last_slice_does_not_stop_at_a_caught_failure():
    cluster = Cluster(late_transfer)
    run = begin(cluster, late_transfer)
    assert paused_computations(cluster)
    while paused_computations(cluster):
        next_entry(cluster)
    nudge(cluster)
    cluster.skip(timedelta(minutes=1))
    assert run.result == [10]


def test_interrupts_do_not_starve_a_computation():
    cluster = Cluster(transfer)
    run = begin(cluster, transfer)
    while not paused_computations(cluster):
        next_entry(cluster)
    for _ in range(3):
        nudge(cluster)
        next_entry(cluster)
    assert run.variables["right"] == 5 and not paused_computations(cluster)


def test_a_slice_counts_towards_the_fuel_of_its_entry():
    cluster = Cluster(spinning)
    begin(cluster, spinning)
    assert cluster.engine.machine._transactions.budget._total >= limits.FUEL_PER_SLICE


def test_a_computation_that_has_read_the_clock_finishes_in_its_entry():
    assert begin(Cluster(timed), timed).status == "COMPLETED"


def test_version_2_computes_in_one_entry(monkeypatch):
    monkeypatch.setattr(version, "SLICED_PROGRAMS", version.Change(version.KNOWN + 1))
    assert begin(cluster := Cluster(spinning), spinning).variables["count"] > 2 * COUNT
    assert not paused_computations(cluster)


@pytest.mark.parametrize("is_shared", [False, True])
def test_code_that_exceeds_the_share_and_then_catches_a_failure_finishes_before_a_handler(is_shared, monkeypatch):
    monkeypatch.setattr(budget, "is_shared", lambda *given: is_shared)
    monkeypatch.setattr(limits, "FUEL_PER_SHARE", 5_000)
    cluster = Cluster(late_transfer)
    run = begin(cluster, late_transfer)
    while paused_computations(cluster):
        next_entry(cluster)
    nudge(cluster)
    cluster.skip(timedelta(minutes=1))
    assert run.result == [10]


@workflow
def polling(count: int) -> int:
    texts: list[str] = []

    @interrupt(nudged)
    def note(text: str) -> None:
        texts.append(text)

    while True:
        try:
            if not texts:
                raise ValueError("not yet")
            return report(len(texts))
        except ValueError:
            pass


def test_a_handler_still_reaches_an_endless_loop_of_caught_failures(monkeypatch):
    monkeypatch.setattr(limits, "FUEL_PER_SHARE", 5_000)
    cluster = Cluster(polling)
    run = begin(cluster, polling)
    nudge(cluster)
    cluster.skip(timedelta(seconds=1))
    assert run.result == 1


def test_a_pause_between_two_slices_changes_only_the_timing():
    cluster = Cluster(summing)
    run = begin(cluster, summing)
    next_entry(cluster)
    cluster.pause(run)
    cluster.skip(timedelta(minutes=1))
    assert (
        run.status == "HALTED" and cluster.calls == [] and not cluster.engine.machine._transactions.plans.computations
    )
    cluster.resume(run)
    cluster.skip(timedelta(minutes=1))
    assert run.result == TOTAL and not paused_computations(cluster)


def test_a_run_that_is_deleted_between_two_slices_passes_nothing_to_the_next_with_its_id():
    cluster = Cluster(summing)
    run = begin(cluster, summing)
    next_entry(cluster)
    cluster.engine.call("DeleteWfRun", DeleteWfRunRequest(id=run.id))
    run = begin(cluster, summing, factor=2)
    cluster.skip(timedelta(minutes=1))
    assert run.result == 2 * TOTAL
    assert not paused_computations(cluster) and not cluster.engine.machine._transactions.plans.computations
