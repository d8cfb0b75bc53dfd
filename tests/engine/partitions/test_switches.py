"""A change from now on over several partitions: its counts, its rule and its job."""

from datetime import timedelta

import pytest

from konik.api.pb.bulk_job_pb2 import BULK_JOB_COMPLETED, BULK_JOB_FAILED, BulkJob
from konik.api.pb.bulk_migration_pb2 import MigrateWfRunsRequest, MigrationPreview, PreviewMigrationRequest, SwitchRule
from konik.api.pb.event_requests_pb2 import PutCorrelatedEventRequest
from konik.api.pb.ids_pb2 import WfRunId
from konik.api.pb.run_requests_pb2 import RunWfRequest
from konik.api.pb.wf_run_pb2 import WfRun
from konik.sdk import first, sleep, timeout, to_value, workflow
from konik.statemachine import limits
from konik.testing.engine import Refused
from tests.engine.partitions.bulk_jobs import PAUSE_SECONDS, job_of
from tests.engine.partitions.harness import Partitioned
from tests.engine.partitions.merged import Gateway, in_simulated_time
from tests.engine.partitions.purchases import RULE, deploy, paid, revision, start
from tests.engine.partitions.routed import call
from tests.workflows.switches import periods

pytestmark = pytest.mark.slow

RUNS = 12
MIGRATE = {"wf_spec_id": RULE.wf_spec_id, "from_now_on": True}


def costing(price):
    @workflow
    def buy(number: int) -> None:
        total = 0
        while True:
            paid.wait(number)
            total += price

    return buy


@pytest.fixture
def cluster():
    cluster = Partitioned(3)
    deploy(cluster, costing(10))
    for number in range(RUNS):
        start(cluster, number)
    deploy(cluster, costing(12))
    call(cluster, "PutSwitchRule", RULE)
    cluster.deliver()
    yield cluster
    assert not any(partition.unexpected for partition in cluster.partitions)


@pytest.mark.parametrize(("counted_max", "expected"), [(RUNS, (RUNS, False)), (1, (3, True))])
@in_simulated_time
async def test_each_partition_counts_its_runs_up_to_a_limit(cluster, monkeypatch, counted_max, expected):
    monkeypatch.setattr(limits, "WF_RUNS_COUNTED_MAX", counted_max)
    result = await Gateway(cluster).query("PreviewMigration", PreviewMigrationRequest(migrate=MIGRATE))
    page = MigrationPreview.FromString(result.body)
    assert ([(each.wf_runs, each.has_more) for each in page.switches], page.rule) == ([expected], RULE)


@in_simulated_time
async def test_a_preview_of_verdicts_stops_at_the_first_run_of_each_partition(cluster):
    request = PreviewMigrationRequest(migrate=MIGRATE, verdicts_only=True)
    page = MigrationPreview.FromString((await Gateway(cluster).query("PreviewMigration", request)).body)
    assert [(each.wf_runs, each.verdict.moves) for each in page.switches] == [(3, True)]


@pytest.mark.parametrize(("price", "status"), [(15, BULK_JOB_COMPLETED), (10, BULK_JOB_FAILED)])
def test_the_job_outlasts_a_plain_deploy_but_not_a_rollback(cluster, price, status):
    def switched():
        return sum(revision(cluster, number) == 1 for number in range(RUNS))

    job = call(cluster, "MigrateWfRuns", MigrateWfRunsRequest(migrate=MIGRATE), BulkJob)
    deploy(cluster, costing(price))
    assert (so_far := switched()) < RUNS
    for _ in range(3 * RUNS):
        cluster.wait(PAUSE_SECONDS)
    assert (job_of(cluster, job.id).status, switched()) == (status, RUNS if status == BULK_JOB_COMPLETED else so_far)


def beside_a_sleep(time, key):
    return first(lambda: sleep(time), lambda: paid.wait(key))


def in_a_block(time, key):
    with timeout(time):
        return paid.wait(key)


def around_a_race(time, key):
    with timeout(time):
        return first(lambda: paid.wait(key + 100), lambda: paid.wait(key))


def in_a_race(time, key):
    return first(lambda: paid.wait(key + 100, timeout=time), lambda: paid.wait(key, timeout=time))


@pytest.mark.parametrize("wait", [beside_a_sleep, in_a_block, around_a_race, in_a_race])
def test_an_overdue_timer_waits_for_an_earlier_event_in_another_partition(wait):
    def waiting(hours, offset):
        @workflow
        def buy(number: int) -> str:
            while True:
                try:
                    result = wait(timedelta(hours=hours), number + offset)
                except TimeoutError:
                    result = None
                if result != "again":
                    return result or "late"

        return buy

    cluster = Partitioned(3)
    deploy(cluster, waiting(9, RUNS))
    for number in range(RUNS):
        start(cluster, number)
    for numbers in (range(0, RUNS, 2), range(1, RUNS, 2)):
        cluster.wait(2_400)
        for number in numbers:
            event = {"external_event_def_id": {"name": "paid"}, "key": str(number), "content": to_value("card")}
            call(cluster, "PutCorrelatedEvent", PutCorrelatedEventRequest(**event))
    deploy(cluster, waiting(1, 0))
    call(cluster, "PutSwitchRule", SwitchRule(wf_spec_id=RULE.wf_spec_id, accept=["skip:paid"]))  # The key changes.
    cluster.deliver()
    request = MigrateWfRunsRequest(migrate=MIGRATE)
    request.migrate.accept.append("skip:paid")
    call(cluster, "MigrateWfRuns", request)
    for _ in range(3 * RUNS):
        cluster.wait(PAUSE_SECONDS)
    runs = [call(cluster, "GetWfRun", WfRunId(id=f"run-{number}"), WfRun) for number in range(RUNS)]
    assert [each.thread_runs[0].output.str for each in runs] == ["card", "late"] * (RUNS // 2)


def test_a_run_in_another_partition_makes_the_rule_need_its_consent():
    cluster, (old, new, consent) = Partitioned(3), periods.CROSSINGS["in a child"]
    deploy(cluster, old)
    id = next(each for each in "abcdefgh" if cluster.home(each) is not cluster.partitions[0])
    call(cluster, "RunWf", RunWfRequest(wf_spec_name="billing", id=id))
    deploy(cluster, new)
    with pytest.raises(Refused, match=consent):
        call(cluster, "PutSwitchRule", SwitchRule(wf_spec_id={"name": "billing", "revision": 1}))
