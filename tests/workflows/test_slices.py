"""A long computation runs in slices. Only its timing changes."""

import logging
from concurrent.futures import ThreadPoolExecutor
from datetime import UTC, datetime, timedelta

import pytest

from konik.api.pb.enums_pb2 import COMPLETED
from konik.api.pb.event_requests_pb2 import PutExternalEventRequest
from konik.api.pb.ids_pb2 import WfRunId
from konik.api.pb.repairs_pb2 import RepairWfRunRequest
from konik.api.pb.run_requests_pb2 import DeleteWfRunRequest
from konik.api.pb.runs_pb2 import AbortWfRunRequest, TerminateWfRunRequest
from konik.api.pb.values_pb2 import VariableValue
from konik.api.pb.wf_run_pb2 import WfRun
from konik.sdk import Aborted, Event, interrupt, sleep, task, workflow
from konik.statemachine import limits, version
from konik.statemachine.limits import budget
from konik.statemachine.programs.meter import Meter
from konik.statemachine.storage import keys
from konik.testing import Cluster, Run
from tests.capacities import limit_fuel
from tests.samples import batches
from tests.workflows.generated.comparison import difference
from tests.workflows.replicas import forget, paused, replicate

SLICE = 3_000


@pytest.fixture(autouse=True)
def short_slices(monkeypatch):
    limit_fuel(monkeypatch)
    for name in ("FUEL_PER_SLICE", "FUEL_PER_UNSHARED_SLICE", "FUEL_PER_BUSY_SLICE_MAX", "FUEL_PER_IDLE_SLICE"):
        monkeypatch.setattr(limits, name, SLICE)


@pytest.fixture
def version_8(monkeypatch):
    monkeypatch.setattr(budget, "is_shared", lambda *given: True)
    for change in ("COMPUTATION_QUEUE", "LARGE_RUNS"):
        monkeypatch.setattr(version, change, version.Change(version.KNOWN + 1))


@pytest.mark.slow
@pytest.mark.parametrize("seeds", [range(1, 6), *batches(3, 300)[1:]], ids=str)
def test_random_workflows_give_the_same_bytes_and_fuel_with_the_cache_on_off_and_emptied(seeds, monkeypatch):
    """`difference` compares the outcome with Python's."""
    kept = replicate(monkeypatch)
    for seed in seeds:
        for name in ("FUEL_PER_SLICE", "FUEL_PER_UNSHARED_SLICE", "FUEL_PER_BUSY_SLICE_MAX"):
            monkeypatch.setattr(limits, name, 90 + seed % 4 * 50)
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


COUNT = 2_000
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
    return [key for key in cluster.engine.view.pairs if key.startswith(keys.COMPUTATION)]


def kept(cluster):
    return paused(cluster.engine.machine)


def count_fuel(monkeypatch):
    """Returns a list to whose last item all fuel is added."""
    spent, spend = [0], Meter.spend

    def counted_spend(meter, cost):
        spent[-1] += cost
        spend(meter, cost)

    monkeypatch.setattr(Meter, "spend", counted_spend)
    return spent


@pytest.mark.no_oracle
@pytest.mark.parametrize("flow", [spinning, timed], ids=lambda flow: flow.name)
def test_no_entry_computes_much_more_than_a_slice(monkeypatch, flow):
    cluster, spent = Cluster(flow), count_fuel(monkeypatch)
    run = begin(cluster, flow)
    while paused_computations(cluster):
        spent.append(0)
        next_entry(cluster)
    assert len(spent) > 5 and max(spent) < 1.2 * SLICE and not kept(cluster)
    assert run.is_held if flow is spinning else run.result is True


def test_other_runs_of_the_tenant_do_not_wait_for_a_computation():
    cluster = Cluster(spinning, timed)
    begin(cluster, spinning)
    next_entry(cluster)
    request = timed.request(2)
    assert cluster.engine.call("RunWf", request, WfRun).status == COMPLETED and paused_computations(cluster)


def test_a_shorter_computation_overtakes_endless_ones_and_few_are_in_memory():
    cluster = Cluster(spinning, timed)
    loops = [begin(cluster, spinning, id) for id in "abcd"]
    run = begin(cluster, timed)
    while run.status == "RUNNING":
        next_entry(cluster)
        assert len(kept(cluster)) <= 1 + len(limits.COMPUTATION_LEVELS)
    assert not any(each.is_held for each in loops)
    cluster.skip(timedelta(minutes=1))
    assert all(each.is_held for each in loops) and not kept(cluster)


def test_the_queue_rests_while_callers_use_the_partition():
    cluster, rests_ms = Cluster(spinning), []
    begin(cluster, spinning)
    for _ in range(2):
        next_entry(cluster)
        rests_ms.append(cluster.engine.next_due_ms() - cluster.engine.now_ms)
        cluster.engine.now_ms += 2 * limits.BUSY_MS_MAX
    assert rests_ms == [1 + SLICE // limits.COMPUTED_FUEL_PER_MS, 1]


def test_a_replica_that_has_lost_a_computation_gives_it_the_same_time_and_can_retrace_it():
    cluster = Cluster(timed)
    run = begin(cluster, timed)
    while paused_computations(cluster):
        next_entry(cluster)
        forget(cluster.engine.machine)
    assert run.result is True and run.variables(at=1)["started"] == run.variables["started"]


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
    assign = {"variables": {"factor": {"int": 2}}}
    cluster.engine.call("RepairWfRun", RepairWfRunRequest(wf_run_id=run.id, action={"assign": assign}))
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
    assert paused_computations(cluster) and kept(cluster)
    cluster.engine.call(method, kind(wf_run_id=run.id))
    cluster.skip(timedelta(minutes=1))
    assert run.status == status and cluster.calls == []
    assert not paused_computations(cluster) and not kept(cluster)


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


def test_a_failure_that_is_caught_after_the_last_slice_comes_before_a_handler():
    cluster = Cluster(late_transfer)
    run = begin(cluster, late_transfer)
    assert paused_computations(cluster)
    while paused_computations(cluster):
        next_entry(cluster)
    nudge(cluster)
    cluster.skip(timedelta(minutes=1))
    assert run.result == [10]


def test_interrupts_wait_for_the_end_of_a_computation():
    cluster = Cluster(transfer)
    run = begin(cluster, transfer)
    while not paused_computations(cluster):
        next_entry(cluster)
    nudges = 0
    while paused_computations(cluster):
        nudge(cluster)
        next_entry(cluster)
        nudges += 1
    cluster.skip(timedelta(minutes=1))
    assert 3 < nudges < 30 and run.result == [10] * nudges


@pytest.mark.no_oracle
def test_version_8_slices_through_the_backlog_until_the_clock_is_read(monkeypatch, version_8):
    sizes = replicate(monkeypatch)
    cluster = Cluster(summing, timed)
    assert begin(cluster, timed, "timed").status == "COMPLETED"
    run = begin(cluster, summing)
    cluster.skip(timedelta(minutes=1))
    assert run.result == TOTAL and sum(sizes) > 3 and not paused_computations(cluster) and not kept(cluster)


def test_version_2_computes_in_one_entry(monkeypatch, version_8):
    monkeypatch.setattr(version, "SLICED_PROGRAMS", version.Change(version.KNOWN + 1))
    assert begin(Cluster(late_transfer), late_transfer).variables["right"] == 5


@pytest.mark.parametrize("first_slice", [SLICE, 100 * SLICE])
def test_code_that_exceeds_the_share_and_then_catches_a_failure_finishes_before_a_handler(first_slice, monkeypatch):
    monkeypatch.setattr(limits, "FUEL_PER_UNSHARED_SLICE", first_slice)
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
    assert run.status == "HALTED" and cluster.calls == [] and not kept(cluster)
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
    assert not paused_computations(cluster) and not kept(cluster)
