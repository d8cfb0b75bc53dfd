"""MigrateWfRuns and PreviewMigration over several partitions, with failovers and splits."""

from collections import Counter
from itertools import groupby
from unittest.mock import patch

import pytest

from konik.api.pb.bulk_job_pb2 import BULK_JOB_COMPLETED, BULK_JOB_FAILED, BulkJob
from konik.api.pb.bulk_migration_pb2 import (
    MigrateWfRunsRequest,
    MigrationPreview,
    MigrationReport,
    PreviewMigrationRequest,
)
from konik.api.pb.ids_pb2 import WfRunId, WfSpecId
from konik.api.pb.repairs_pb2 import Finding, Verdict
from konik.api.pb.run_requests_pb2 import StopWfRunRequest
from konik.api.pb.security_pb2 import ACL_WORKFLOW, READ, REPAIR, WRITE_METADATA, PutPrincipalRequest
from konik.sdk import task, workflow
from konik.statemachine import limits
from konik.statemachine.rejection import Code
from konik.statemachine.runs import bulk_migration, migration_reports
from konik.statemachine.topology import slots
from konik.testing.engine import Refused
from tests.engine.partitions.bulk_jobs import PAUSE_SECONDS, job_of
from tests.engine.partitions.harness import Partitioned
from tests.engine.partitions.merged import Gateway, in_simulated_time
from tests.engine.partitions.purchases import deploy, paid, revision, start
from tests.engine.partitions.recovering import Survivor, finish_review
from tests.engine.partitions.routed import call
from tests.engine.partitions.splitting import Splitting

pytestmark = pytest.mark.slow


@task
def check() -> None: ...


@workflow(name="buy")
def old_buy(number: int) -> int:
    total = number
    paid.wait(number)
    return total


@workflow(name="buy")
def buy(number: int) -> int:
    total = number + number % 2
    if number % 4 == 0:
        check()
    paid.wait(number)
    return total


@workflow(name="buy")
def later_buy(number: int) -> int:
    paid.wait(number)
    return 0


RUNS = 24
EXPECTED = {Verdict.SAME: 6, Verdict.RECOMPUTED: 12, Verdict.DIFFERS: 6}
MIGRATE = {"wf_spec_id": WfSpecId(name="buy", revision=1)}


@pytest.fixture
def cluster():
    """Three partitions with runs of the first version of `buy`."""
    cluster = Partitioned(3)
    deploy(cluster, old_buy)
    for number in range(RUNS):
        start(cluster, number)
    cluster.deliver()
    yield cluster
    assert not any(partition.unexpected for partition in cluster.partitions)


def migrate(cluster):
    deploy(cluster, buy)
    return call(cluster, "MigrateWfRuns", MigrateWfRunsRequest(migrate=MIGRATE), BulkJob)


def counted(*reports):
    totals = Counter()
    for line in (line for report in reports for line in report.lines):
        totals[line.verdict.kind] += line.wf_runs
    return totals


def assert_finishes(cluster, job, between=lambda: None):
    for _ in range(10 * RUNS):
        between()
        cluster.wait(PAUSE_SECONDS)
        if (job := job_of(cluster, job.id)).status == BULK_JOB_COMPLETED:
            break
    assert job.status == BULK_JOB_COMPLETED
    assert counted(job.bulk_migration.report) == EXPECTED
    assert [revision(cluster, number) for number in range(RUNS)] == [int(number % 4 > 0) for number in range(RUNS)]


def test_a_job_migrates_the_runs_of_every_partition_also_paused_ones(cluster):
    call(cluster, "StopWfRun", StopWfRunRequest(wf_run_id=WfRunId(id="run-1")))
    assert_finishes(cluster, migrate(cluster))


def test_a_failed_run_makes_a_job_visit_each_partition_again_and_count_no_run_twice(cluster):
    @workflow(name="buy")
    def broken_buy(number: int) -> int:
        return number // (number - RUNS)

    deploy(cluster, buy)
    deploy(cluster, broken_buy)
    start(cluster, RUNS)
    job, left = call(cluster, "MigrateWfRuns", MigrateWfRunsRequest(migrate=MIGRATE), BulkJob), []

    def count_partitions():
        left.append(sum(each.status != BULK_JOB_COMPLETED for each in job_of(cluster, job.id).subprocesses))

    assert_finishes(cluster, job, count_partitions)
    assert [count for count, _ in groupby(left)] == [3, 2, 1] * 2


def test_a_job_continues_under_new_leaders_that_have_only_the_state(cluster):
    assert_finishes(cluster, migrate(cluster), cluster.fail_over)


@pytest.mark.parametrize(("parent", "batches_before"), [(0, 0), (0, 5), (0, 20), (1, 14), (2, 22)])
def test_a_split_makes_a_job_neither_miss_a_run_nor_count_it_twice(cluster, parent, batches_before):
    job = migrate(cluster)
    for _ in range(batches_before):
        cluster.wait(PAUSE_SECONDS)
    splitting = Splitting(cluster.partitions, parent)
    splitting.fork()
    for _ in range(3):  # Partition 0 does not know of the new partition yet.
        cluster.wait(PAUSE_SECONDS, down=[3])
    splitting.finish()
    assert_finishes(cluster, job)


@pytest.mark.parametrize("batches_before", [0, 3, 12, 22])
def test_a_later_deploy_ends_a_job_even_if_a_batch_is_on_its_way(cluster, batches_before):
    job = migrate(cluster)
    for _ in range(batches_before):
        cluster.wait(PAUSE_SECONDS)
    for partition in cluster.partitions:
        partition.wait(PAUSE_SECONDS)
    before = [revision(cluster, number) for number in range(RUNS)]
    deploy(cluster, later_buy)
    start(cluster, RUNS)
    for _ in range(5):
        cluster.wait(PAUSE_SECONDS)
    assert job_of(cluster, job.id).is_cancelled
    assert [revision(cluster, number) for number in range(RUNS + 1)] == [*before, 2]


def revisions(cluster):
    return [revision(cluster, number) for number in range(RUNS)]


def assert_lost(cluster, job):
    job = job_of(cluster, job.id)
    assert (job.status, job.is_cancelled) == (BULK_JOB_FAILED, False) and "Start it again" in job.reason


@pytest.mark.parametrize("lost", range(3))
def test_a_recovery_fails_the_running_jobs_but_not_one_that_starts_afterwards(cluster, lost):
    jobs, survivor = [migrate(cluster), migrate(cluster)], Survivor(cluster.partitions[lost])
    for _ in range(12):
        cluster.wait(PAUSE_SECONDS)
    survivor.recover()
    again = migrate(cluster)
    finish_review(cluster)
    for job in jobs:
        assert_lost(cluster, job)
    assert job_of(cluster, again.id).status == BULK_JOB_COMPLETED
    assert revisions(cluster) == [int(number % 4 > 0) for number in range(RUNS)]


@pytest.mark.parametrize("ahead", [0, 1])
def test_a_recovery_fails_only_the_completed_jobs_whose_batches_it_has_lost(cluster, ahead, monkeypatch):
    cluster.partitions[ahead].now_ms += 7_200_000
    assert_finishes(cluster, kept := migrate(cluster))
    survivor, lost = Survivor(cluster.partitions[0]), migrate(cluster)
    finish_review(cluster)
    monkeypatch.setattr(limits, "BULK_DELETED_PER_BATCH", 1)
    survivor.recover()
    finish_review(cluster)
    assert_lost(cluster, lost)
    assert job_of(cluster, kept.id).status == BULK_JOB_COMPLETED


@pytest.mark.parametrize("partitions", [1, 3])
def test_a_job_whose_cancellation_was_lost_moves_no_run(partitions):
    cluster = Partitioned(partitions)
    deploy(cluster, old_buy)
    start(cluster, 1)
    job, survivor = migrate(cluster), Survivor(cluster.owner(slots.of_bulk_jobs("default")))
    call(cluster, "CancelBulkJob", job.id)
    survivor.recover()
    finish_review(cluster)
    assert_lost(cluster, job)
    assert revision(cluster, 1) == 0


@pytest.mark.parametrize("batches_before", [0, 1])
def test_a_survivor_does_not_run_the_batch_that_has_waited_for_it(cluster, batches_before):
    job = migrate(cluster)
    for _ in range(batches_before):
        cluster.wait(PAUSE_SECONDS)
    cluster.wait(PAUSE_SECONDS, down=[0])
    before = revisions(cluster)
    Survivor(cluster.partitions[0]).recover()
    finish_review(cluster)
    assert_lost(cluster, job)
    assert revisions(cluster) == before


def test_a_new_job_moves_no_run_for_a_survivor_that_has_missed_a_later_deploy(cluster):
    deploy(cluster, buy)
    survivor = Survivor(cluster.owner(slots.of_bulk_jobs("default")))
    deploy(cluster, later_buy)
    survivor.recover()
    job = call(cluster, "MigrateWfRuns", MigrateWfRunsRequest(migrate=MIGRATE), BulkJob)
    cluster.wait(PAUSE_SECONDS, down=[0])
    finish_review(cluster)
    assert job_of(cluster, job.id).is_cancelled and not any(revisions(cluster))


def test_a_batch_that_fails_in_another_partition_is_tried_again(cluster):
    job = migrate(cluster)
    with patch.object(bulk_migration, "run_batch", side_effect=RuntimeError), pytest.raises(RuntimeError):
        cluster.wait(PAUSE_SECONDS)
    assert_finishes(cluster, job)


def test_a_job_passes_runs_that_have_the_version_in_bounded_batches(cluster, monkeypatch):
    monkeypatch.setattr(limits, "MIGRATION_PASSED_PER_BATCH", 2)
    assert_finishes(cluster, migrate(cluster))
    job = migrate(cluster)
    for _ in range(2 * RUNS):
        cluster.wait(PAUSE_SECONDS)
    job = job_of(cluster, job.id)
    assert (job.status, counted(job.bulk_migration.report)) == (BULK_JOB_COMPLETED, {Verdict.DIFFERS: 6})


def test_an_entry_judges_one_run_and_the_pause_after_it_follows_its_fuel(monkeypatch):
    def pause_ms():
        cluster = Partitioned(1)
        deploy(cluster, old_buy)
        for number in (1, 3):
            start(cluster, number)
        job, partition = migrate(cluster), cluster.partitions[0]
        cluster.wait(60)
        assert counted(job_of(cluster, job.id).bulk_migration.report).total() == 1
        return partition.next_due_ms() - partition.now_ms - limits.MIGRATION_PAUSE_MS_MIN

    monkeypatch.setattr(limits, "MIGRATION_FUEL_PER_MS", 1)
    fuel = pause_ms()
    monkeypatch.setattr(limits, "MIGRATION_FUEL_PER_MS", 10)
    assert pause_ms() == fuel // 10 > 0


@pytest.mark.parametrize("page", [1, 5, limits.PAGE_RESULTS_DEFAULT])
@in_simulated_time
async def test_a_preview_counts_each_run_once_across_pages_and_a_split(cluster, page, monkeypatch):
    monkeypatch.setattr(limits, "PAGE_RESULTS_DEFAULT", page)
    request, reports = PreviewMigrationRequest(migrate=MIGRATE, candidate=buy.compile()), []
    while not reports or request.bookmark:
        result = await Gateway(cluster).query("PreviewMigration", request)
        assert result.code is Code.OK, result
        answer = MigrationPreview.FromString(result.body)
        reports.append(answer.report)
        request.bookmark = answer.bookmark
        if len(reports) == 1:
            splitting = Splitting(cluster.partitions, 1)
            splitting.fork()
            splitting.finish()
    assert counted(*reports) == EXPECTED
    assert {revision(cluster, number) for number in range(RUNS)} == {0}


def test_an_overdue_preview_ends_its_page_after_one_run(cluster):
    request = PreviewMigrationRequest(migrate=MIGRATE, candidate=buy.compile()).SerializeToString()
    result = cluster.partitions[0].machine.query(
        "PreviewMigration", "default", "anonymous", request, is_overdue=lambda: True
    )
    page = MigrationPreview.FromString(result.body)
    assert counted(page.report).total() == 1 and page.bookmark


def refusal(cluster, **fields):
    with pytest.raises(Refused) as refused:
        cluster.home("run-1").get("PreviewMigration", PreviewMigrationRequest(**fields), MigrationPreview)
    return refused.value


def test_a_preview_refuses_bad_requests(cluster):
    broken, renamed, candidate = buy.compile(), buy.compile(), buy.compile()
    broken, renamed = (type(each).FromString(each.SerializeToString()) for each in (broken, renamed))
    next(
        node for node in broken.thread_specs[broken.entrypoint_thread_name].nodes.values() if node.nop.program
    ).nop.program = "["
    renamed.name = "sell"
    assert refusal(cluster, migrate=MIGRATE).code is Code.NOT_FOUND
    assert "program is invalid" in refusal(cluster, migrate=MIGRATE, candidate=broken).message
    assert "differ" in refusal(cluster, migrate=MIGRATE, candidate=renamed).message
    assert "bookmark" in refusal(cluster, migrate=MIGRATE, candidate=candidate, bookmark=b"x").message
    other = {"wf_spec_id": {"name": "sell"}}
    assert "WfRun run-1 of WfSpec sell" in refusal(cluster, migrate=other, wf_run_id={"id": "run-1"}).message


@pytest.mark.parametrize("actions", [[READ], [READ, REPAIR], [READ, WRITE_METADATA]])
def test_a_candidate_needs_the_permissions_to_deploy_and_to_repair(cluster, actions):
    deploy(cluster, buy)
    acls = {"acls": [{"resources": [ACL_WORKFLOW], "allowed_actions": actions}]}
    cluster.partitions[0].call("PutPrincipal", PutPrincipalRequest(id="ada", per_tenant_acls={"default": acls}))
    cluster.deliver()
    partition = cluster.home("run-1")
    partition.principal = "ada"
    assert partition.get("PreviewMigration", PreviewMigrationRequest(migrate=MIGRATE), MigrationPreview).report.lines
    assert refusal(cluster, migrate=MIGRATE, candidate=buy.compile()).code is Code.PERMISSION_DENIED


@pytest.mark.parametrize("text_bytes", [1, 5_000])
def test_a_report_is_bounded_and_counts_every_run(text_bytes):
    report = MigrationReport()
    for number in range(500):
        finding = Finding(kind=Verdict.STAYS, text=f"{number:{text_bytes}}")
        migration_reports.count(report, WfRunId(id=str(number)), Verdict(kind=Verdict.STAYS, findings=[finding]))
    assert counted(report).total() == 500 and not report.lines[-1].verdict.findings
    assert len(report.lines) <= limits.MIGRATION_LINES_MAX + 1
    assert report.ByteSize() < limits.MIGRATION_REPORT_BYTES_MAX + 2 * text_bytes
