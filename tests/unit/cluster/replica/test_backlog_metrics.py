"""The metrics of backlogs add up over partitions, and have a bounded cost and size."""

from datetime import timedelta

import pytest

from konik.api.pb.changes_pb2 import CHANGE_WF_RUN
from konik.api.pb.run_requests_pb2 import RunWfRequest
from konik.cluster.replica import backlog_metrics
from konik.cluster.replica.backlog_metrics import OTHER
from konik.sdk import Failure, Limit, sleep, workflow
from konik.statemachine.queries import backlogs
from tests.engine.feed import Feed
from tests.engine.partitions.harness import Partitioned
from tests.engine.partitions.purchases import deploy
from tests.engine.partitions.splitting import Splitting
from tests.engine.workshop import works
from tests.unit.cluster.replica.scrapes import meter, scrape, total

COUNTED = "backlogs_counted_timestamp_seconds"
imports = Limit("imports", concurrent=1)


class Declined(Failure):
    pass


@workflow
def fails(number: int) -> int:
    if number == 0:
        raise Declined("no")
    return [0][number] if number % 2 else number // 0


@workflow(hold_failures=timedelta(days=1))
def holds(number: int) -> int:
    return number // 0


@workflow
def queues(number: int) -> None:
    with imports(number % 3):
        sleep(timedelta(days=1))


@pytest.fixture
def cluster(monkeypatch):
    monkeypatch.setattr(backlogs, "_PAGE_ROWS", 2)
    return Partitioned(1)


def start(cluster, function, numbers):
    deploy(cluster, function)
    ids = {f"{function.name}-{number}": {"number": {"int": number}} for number in numbers}
    for id, inputs in ids.items():
        cluster.home(id).call("RunWf", RunWfRequest(wf_spec_name=function.name, id=id, variables=inputs))
    cluster.deliver()
    return list(ids)


def queue_tasks(partition, name, number):
    partition.put_task_def(name)
    partition.put_workflow(works(name), name)
    for each in range(number):
        partition.start(f"{name}-{each}", name)


def test_incidents_and_limits_add_up_through_a_split_and_vanish_with_their_runs(cluster):
    ids = [id for each in (fails, holds, queues) for id in start(cluster, each, range(8))]

    def check():
        assert total(cluster, "incident_runs") == {"fails failed": 7, "fails business_error": 1, "holds held": 8}
        assert total(cluster, "limit_waiters") == {"imports": 5}

    check()
    splitting = Splitting(cluster.partitions)
    for phase in (splitting.fork, splitting.finish):
        phase()
        check()
    for id in ids:
        cluster.home(id).delete(id)
    cluster.wait(1)
    assert [list(scrape(meter(each))) for each in cluster.partitions] == [[COUNTED]] * 2


def test_changes_from_before_splits_count_once(cluster):
    Feed(cluster.partitions[0], kinds=[CHANGE_WF_RUN])
    for round, parent in enumerate((0, 1, 0), 1):
        start(cluster, queues, range(10 * round, 10 * round + 5))
        cluster.fail_over()
        assert total(cluster, "changes_waiting") == {"feed": 5 * round}
        splitting = Splitting(cluster.partitions, parent)
        splitting.fork()
        splitting.finish()
        assert total(cluster, "changes_waiting") == {"feed": 5 * round}


def test_a_gap_lasts_until_it_is_acknowledged_and_leaves_its_time(cluster):
    [partition], of = cluster.partitions, ("default", "feed")
    feed, metrics = Feed(partition, kinds=[CHANGE_WF_RUN], max_bytes=1024), meter(partition)
    assert scrape(metrics)["last_dropped_change_timestamp_seconds"] == {of: 0}
    start(cluster, queues, range(15))
    full, (gap, *kept) = scrape(metrics), feed.read()
    assert full["subscription_gap"] == {of: 1} and 0.5 < full["subscription_fill_ratio"][of] <= 1
    assert full["changes_waiting"] == {of: len(kept)}
    assert full["oldest_waiting_change_timestamp_seconds"] == {of: kept[0].time_ms / 1000}
    feed.ack()
    left = {name: values[of] for name, values in scrape(metrics).items() if values.get(of)}
    assert left == {"last_dropped_change_timestamp_seconds": gap.time_ms / 1000}
    feed.delete()
    assert not any(of in values for values in scrape(metrics).values())


def test_the_smallest_backlogs_are_combined_and_keep_their_state_and_age(cluster, monkeypatch):
    [partition], oldest = cluster.partitions, "oldest_waiting_task_timestamp_seconds"
    for name, number in (("b", 1), ("a", 3), ("d", 2), ("c", 4)):
        queue_tasks(partition, name, number)
        cluster.wait(1)
    first_s = total(cluster, oldest)["b"]
    monkeypatch.setattr(backlog_metrics, "NAMED_MAX", 2)
    assert total(cluster, "tasks_waiting") == {"c": 4, "a": 3, OTHER: 3}
    assert total(cluster, oldest)[OTHER] == first_s
    assert total(cluster, "queue_queued_calls") == {"c default": 4, "a default": 3, f"{OTHER} {OTHER}": 3}
    assert total(cluster, "queue_oldest_call_timestamp_seconds")[f"{OTHER} {OTHER}"] == first_s
    monkeypatch.setattr(backlog_metrics, "NAMED_MAX", 0)
    start(cluster, holds, [1, 2])
    start(cluster, fails, [1])
    assert total(cluster, "incident_runs") == {f"{OTHER} held": 2, f"{OTHER} failed": 1}


def test_long_names_with_the_same_start_have_their_own_series(cluster):
    names = ["x" * 90 + end for end in "ab"]
    for name in names:
        queue_tasks(cluster.partitions[0], name, 1)
    assert total(cluster, "tasks_waiting") == dict.fromkeys(names, 1)


def test_a_long_count_spans_scrapes_and_is_exported_only_whole_and_not_after_a_split(cluster):
    [partition] = cluster.partitions
    for number in range(2 * backlog_metrics.SLICES_MAX):
        queue_tasks(partition, f"task-{number}", 1)
    slow, whole, nothing = meter(partition, step_seconds=1), scrape(meter(partition)), {COUNTED: {(): 0}}
    assert [scrape(slow) for _ in range(6)] == [nothing] * 4 + [whole] * 2
    Splitting(cluster.partitions).fork()
    assert scrape(slow) == nothing
