"""Timeouts and lost workers, for the attempts of workers with shared polls."""

from datetime import timedelta
from types import SimpleNamespace

import pytest

from konik.api.pb.enums_pb2 import TASK_RUNNING, TASK_SCHEDULED, TASK_TIMEOUT
from konik.api.pb.internal_pb2 import ReturnAttempts
from konik.api.pb.run_requests_pb2 import DeleteWfRunRequest, RunWfRequest
from konik.sdk import FailedPrecondition, RunFailed, task, task_context, to_value
from konik.sdk.builder import Workflow
from konik.sdk.client.recordings import record
from konik.sdk.language.attempts import run_blocking
from konik.sdk.worker import attempt, executors, leases, poller
from konik.statemachine import limits
from konik.statemachine.entry import Cancellation
from konik.testing import Cluster, replay
from konik.testing.client import EngineClient
from konik.testing.engine import NODE, NONCE
from tests.engine.partitions.splitting import MOVES, STAYS, Splitting
from tests.engine.workers.fleet import Worker, keys_of_workers, pass_time, unserved
from tests.engine.workers.lost_attempts import export, few, lock, locked, lost, running, statuses, twice


def test_the_retry_and_the_lock_wait_until_the_worker_confirms_a_timeout():
    cluster, _, worker, first = running(export.options(limit=lock))
    cluster.start(export.options(limit=lock))
    pass_time(cluster, 200)
    assert not worker.poll(2)
    cluster.engine.report(first, status=TASK_TIMEOUT)
    assert len(worker.tasks) == 2 and statuses(cluster, first)[0] == TASK_TIMEOUT


def test_a_success_after_the_timeout_counts():
    cluster, run, _, first = running()
    pass_time(cluster, 100)
    cluster.engine.report(first, output=to_value("slow"))
    assert run.result == "slow"


@pytest.mark.parametrize(("retries", "seconds"), [(0, 60 + 15), (1, 4 * 60 + 15)])
def test_a_timeout_that_is_never_confirmed_takes_effect_after_the_stated_time(retries, seconds):
    cluster, _, _, first = running(export.options(retries=retries))
    pass_time(cluster, seconds - 1)
    assert statuses(cluster, first) == [TASK_RUNNING]
    pass_time(cluster, 1)
    assert statuses(cluster, first)[0] == TASK_TIMEOUT


def test_a_heartbeat_that_crosses_the_timeout_restarts_it():
    cluster, _, _, first = running(export.options(retries=0))
    pass_time(cluster, 61)
    cluster.engine.report(first, status=TASK_RUNNING)
    pass_time(cluster, 70)
    assert statuses(cluster, first) == [TASK_RUNNING]


def test_a_workflow_of_the_builder_keeps_its_plain_timeout():
    built = Workflow("built", lambda wf: wf.execute("export", retries=1))
    cluster = unserved(built, export)
    cluster.engine.call("RunWf", RunWfRequest(wf_spec_name="built"))
    worker = Worker(cluster, "export")
    (first,) = worker.poll()
    worker.disconnect()
    pass_time(cluster, 59)
    assert not first.is_supervised and statuses(cluster, first) == [TASK_RUNNING]
    pass_time(cluster, 1)
    assert statuses(cluster, first)[0] == TASK_TIMEOUT


@pytest.mark.parametrize("limit", [None, few])
def test_the_attempt_of_a_lost_worker_is_retried_after_15_seconds(limit):
    cluster, _, worker, first = running(export.options(limit=limit))
    worker.disconnect()
    pass_time(cluster, 14)
    assert statuses(cluster, first) == [TASK_RUNNING]
    pass_time(cluster, 1)
    assert statuses(cluster, first) == [TASK_TIMEOUT, TASK_SCHEDULED] and not keys_of_workers(cluster)


def test_that_retry_goes_ahead_of_the_backlog_and_is_counted():
    cluster, _, worker, first = running()
    cluster.start(export)
    worker.disconnect()
    pass_time(cluster, 15)
    (second,) = Worker(cluster, "export", id="other").poll()
    assert (second.task_run_id, first.retries_left, second.retries_left) == (first.task_run_id, 1, 0)


def test_a_connection_to_any_node_keeps_a_worker():
    cluster, _, worker, first = running()
    Worker(cluster, "export", node="node-2")
    worker.disconnect()
    pass_time(cluster, 30)
    assert statuses(cluster, first) == [TASK_RUNNING]


@pytest.mark.parametrize("returns", [True, False])
def test_the_time_without_a_leader_does_not_count(returns):
    cluster, _, worker, first = running()
    cluster.engine.begin_term(3)
    cluster.engine.wait(3_600)
    pass_time(cluster, 11)
    if returns:
        worker.connect()
    pass_time(cluster, 20)
    assert statuses(cluster, first)[0] == (TASK_RUNNING if returns else TASK_TIMEOUT)


WAITING = pytest.mark.parametrize("target", [export.options(retries=0), export.options(limit=lock), locked])


@WAITING
def test_a_last_attempt_and_one_under_a_lock_wait_for_their_timeout(target):
    cluster, _, _, first = lost(target)
    pass_time(cluster, 44)
    assert statuses(cluster, first) == [TASK_RUNNING]
    pass_time(cluster, 1)
    assert statuses(cluster, first)[0] == TASK_TIMEOUT and not keys_of_workers(cluster)


@WAITING
def test_a_rescue_confirms_that_the_worker_is_gone(target):
    cluster, run, _, first = lost(target)
    run.rescue()
    pass_time(cluster, 1)
    (second,) = Worker(cluster, "export", id="other").poll()
    cluster.engine.report(second, output=to_value("rescued"))
    assert (run.result, second.retries_left) == ("rescued", first.retries_left)


def test_the_failure_of_a_last_attempt_names_the_lost_worker():
    cluster, run, _, _ = lost(export.options(retries=0))
    pass_time(cluster, 45)
    with pytest.raises(RunFailed, match="because its worker was lost"):
        _ = run.result


def test_a_rescue_is_refused_once_the_worker_is_back():
    _, run, worker, _ = lost(export.options(retries=0))
    worker.connect()
    with pytest.raises(FailedPrecondition):
        run.rescue()


def test_a_late_success_replaces_a_waiting_retry_and_a_late_failure_does_not():
    cluster, run, _, first = lost()
    cluster.engine.fail(first)
    assert run.status == "RUNNING"
    cluster.engine.report(first, output=to_value("late"))
    assert run.result == "late" and not Worker(cluster, "export", id="other").poll()


@pytest.mark.parametrize("end", ["reported", "lost", "unwritten"])
def test_a_late_success_cancels_a_running_retry_and_waits_for_its_end(end):
    cluster, run, _, first = lost()
    other = Worker(cluster, "export", id="other")
    (second,) = other.poll()
    cluster.engine.report(first, output=to_value("late"))
    assert run.status == "RUNNING"
    assert [each.attempt_number for each in cluster.engine.effects if type(each) is Cancellation] == [1]
    if end == "reported":
        cluster.engine.fail(second)
    elif end == "lost":
        other.disconnect()
        pass_time(cluster, 15)
    else:
        tickets = [{"stream": other.stream, "number": other.numbers}]
        cluster.engine.call("konik.ReturnAttempts", ReturnAttempts(node=NODE, nonce=NONCE, tickets=tickets))
    assert run.result == "late"


def test_a_paused_run_holds_the_retry_and_takes_the_late_success():
    cluster, run, worker, first = running()
    run.pause()
    worker.disconnect()
    pass_time(cluster, 15)
    other = Worker(cluster, "export", id="other")
    other.poll()
    cluster.engine.report(first, output=to_value("late"))
    run.resume()
    assert run.result == "late" and not other.tasks


def test_an_attempt_that_completes_later_needs_no_worker():
    cluster, _, worker, first = running()
    cluster.engine.report(first, status=TASK_RUNNING, completes_within_ms=30_000)
    cluster.engine.report(first, status=TASK_TIMEOUT)
    worker.disconnect()
    pass_time(cluster, 29)
    assert statuses(cluster, first) == [TASK_RUNNING] and not keys_of_workers(cluster)
    pass_time(cluster, 1)
    assert statuses(cluster, first)[0] == TASK_TIMEOUT


def test_a_deleted_run_leaves_nothing_with_its_worker():
    cluster, run, _, _ = lost(export.options(retries=0))
    cluster.engine.call("DeleteWfRun", DeleteWfRunRequest(id=run.id))
    pass_time(cluster, 1)
    assert not keys_of_workers(cluster)


def test_a_task_sees_its_last_attempt():
    @task(retries=2)
    def stubborn() -> int:
        if not task_context().is_last_attempt:
            raise ConnectionError
        return task_context().attempt_number

    cluster = Cluster(retries=True)
    run = cluster.start(stubborn)
    cluster.skip(timedelta(minutes=5))
    assert run.result == 2


def test_the_worker_and_the_cluster_agree_on_their_limits():
    assert attempt.FURTHER_TIMEOUTS == limits.FURTHER_TIMEOUTS_MAX
    assert 1000 * (leases.UNCONFIRMED_S_MAX + executors.STOP_GRACE_S) < limits.TIMEOUT_CONFIRMATION_MS_MAX
    assert poller.QUEUES_MAX == limits.TASK_SET_QUEUES_MAX
    assert poller.TASK_SET_BYTES_MAX == limits.TASK_SET_BYTES_MAX


@pytest.mark.parametrize("is_lost", [False, True])
def test_a_replay_accepts_a_slow_success_and_a_lost_worker(is_lost):
    cluster, run, worker, last = (lost if is_lost else running)(twice)
    if is_lost:
        worker.connect()
        (last,) = worker.poll()
    pass_time(cluster, 1 if is_lost else 200)
    cluster.engine.fail(last) if is_lost else cluster.engine.report(last, output=to_value("slow"))
    for following in worker.poll():
        cluster.engine.report(following, output=to_value("quick"))
    assert replay(twice, run_blocking(record(EngineClient(cluster.engine), run.id))) == []


def test_both_halves_of_a_split_retry_their_own_attempts_of_a_lost_worker():
    cluster = unserved()
    for id in MOVES, STAYS:
        cluster.start(export.options(id=id))
    worker = Worker(cluster, "export")
    moving, staying = worker.poll(2)
    split = Splitting([cluster.engine])
    split.fork()
    worker.disconnect()
    for engine, first in (split.parent, staying), (split.child, moving):
        half = SimpleNamespace(engine=engine)
        pass_time(half, 16)
        assert statuses(half, first) == [TASK_TIMEOUT, TASK_SCHEDULED]
    split.finish()
    assert not keys_of_workers(cluster) and not keys_of_workers(half)
