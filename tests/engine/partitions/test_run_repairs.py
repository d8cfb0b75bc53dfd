"""A split moves a run that is held, or is in the middle of a rewind."""

from datetime import timedelta

import pytest

from konik.api.pb.enums_pb2 import COMPLETED, ERROR, RUNNING
from konik.api.pb.ids_pb2 import WfRunId
from konik.api.pb.incidents_pb2 import Incident
from konik.api.pb.internal_pb2 import Timer
from konik.api.pb.repairs_pb2 import RepairResult, RepairWfRunRequest
from konik.api.pb.run_requests_pb2 import RescueThreadRunRequest, RunWfRequest
from konik.api.pb.wf_run_pb2 import WfRun
from konik.sdk import from_value, task, to_value, undo, workflow
from konik.statemachine import limits
from konik.statemachine.storage import keys
from tests.engine import invariants
from tests.engine.incidents import incidents
from tests.engine.partitions.harness import Partitioned
from tests.engine.partitions.purchases import deploy
from tests.engine.partitions.routed import call
from tests.engine.partitions.splitting import Splitting, visible

IDS = [f"run-{number}" for number in range(6)]
HOLD = timedelta(days=3)


@task
def count() -> int: ...


@task
def release() -> None: ...


@workflow(name="wf", hold_failures=HOLD)
def share(seats: int) -> int:
    prices = [count(), count()]
    undo(release)
    return sum(prices) // seats


@pytest.fixture
def cluster():
    """One partition, whose runs have counted 10 and 20, and hold a ZeroDivisionError."""
    cluster = Partitioned(1)
    deploy(cluster, share)
    for id in IDS:
        call(cluster, "RunWf", RunWfRequest(wf_spec_name="wf", id=id, variables={"seats": to_value(0)}))
        cluster.home(id).do("count", 10)
        cluster.home(id).do("count", 20)
    yield cluster
    assert not any(partition.unexpected for partition in cluster.partitions)


def split(cluster):
    splitting = Splitting(cluster.partitions)
    splitting.fork()
    splitting.finish()
    cluster.deliver()
    assert {id(cluster.home(each)) for each in IDS} == set(map(id, cluster.partitions))
    for each in cluster.partitions:
        invariants.check_incidents(visible(each))
        invariants.check_far_timers(visible(each))


def repair(cluster, id, **action):
    return call(cluster, "RepairWfRun", RepairWfRunRequest(wf_run_id={"id": id}, action=action), RepairResult)


def runs(cluster):
    return [call(cluster, "GetWfRun", WfRunId(id=id), WfRun) for id in IDS]


def results(cluster):
    return [from_value(each.thread_runs[0].output) for each in runs(cluster) if each.status == COMPLETED]


def listed(partition):
    return [(each.state, each.wf_runs) for each in incidents(partition).results]


def test_the_incident_and_the_timer_of_a_hold_move_with_the_run(cluster):
    split(cluster)
    for each in cluster.partitions:
        assert listed(each) == [(Incident.HELD, sum(cluster.home(id) is each for id in IDS))]
    cluster.wait(HOLD.total_seconds() - 60)
    assert {(each.status, each.threads_held) for each in runs(cluster)} == {(RUNNING, 1)}

    cluster.wait(60)
    for id in IDS:
        cluster.home(id).do("release")
    assert {each.status for each in runs(cluster)} == {ERROR}
    for each in cluster.partitions:
        assert each.poll("release") is None
        assert listed(each) == [(Incident.FAILED, sum(cluster.home(id) is each for id in IDS))]


def test_a_hold_that_has_moved_ends_with_its_timer_and_its_incident(cluster):
    split(cluster)
    for id in IDS:
        repair(cluster, id, assign={"variables": {"seats": to_value(3)}})
        call(cluster, "RescueThreadRun", RescueThreadRunRequest(wf_run_id={"id": id}), WfRun)
    assert results(cluster) == [10] * len(IDS)
    for each in cluster.partitions:
        assert listed(each) == []
        assert not any(timer.HasField("failure_hold") for timer in timers_of(each))


def timers_of(partition):
    return [Timer.FromString(raw) for _, raw in partition.view.scan(keys.TIMER, keys.after(keys.TIMER))]


@pytest.mark.parametrize("is_compensating", [False, True])
def test_a_rewind_continues_after_a_split(cluster, monkeypatch, is_compensating):
    """The split comes between two slices, or while the finished trace waits for a compensation."""
    monkeypatch.setattr(limits, "FUEL_PER_RETRACED_SLICE", 1)
    rewind = {"step": "count", "compensate": True}
    for id in IDS:
        repair(cluster, id, assign={"variables": {"seats": to_value(2)}})
        slices = [repair(cluster, id, rewind=rewind) for _ in range(2)]
        while is_compensating and not slices[-1].is_done:
            slices.append(repair(cluster, id, rewind=rewind))
        assert slices[-1].is_done == is_compensating
    split(cluster)

    for id in IDS:
        if not is_compensating:
            assert (done := repair(cluster, id, rewind=rewind)).steps == slices[-1].steps + 1
            while not done.is_done:
                done = repair(cluster, id, rewind=rewind)
    for name, output in (("release", None), ("count", 40)):
        for id in IDS:
            cluster.home(id).do(name, output)
    assert results(cluster) == [25] * len(IDS)
    for each in cluster.partitions:
        assert listed(each) == [] and each.poll("release") is None
        workspaces = tuple(keys.wf_run("default", WfRunId(id=id)) + keys.PART_WORKSPACE for id in IDS)
        assert not any(key.startswith(workspaces) for key in each.view.pairs)


@workflow(name="wf")
def summing(seats: int) -> int:
    return sum(each for each in range(seats))


def test_queued_computations_continue_in_both_halves():
    cluster = Partitioned(1)
    deploy(cluster, summing)
    for id in IDS:
        call(cluster, "RunWf", RunWfRequest(wf_spec_name="wf", id=id, variables={"seats": to_value(10_000)}))
    assert not results(cluster)
    split(cluster)
    while len(results(cluster)) < len(IDS):
        assert cluster.partitions[0].now_ms < runs(cluster)[0].start_time.ToMilliseconds() + 600_000
        cluster.wait(1)
    assert results(cluster) == [sum(range(10_000))] * len(IDS)
