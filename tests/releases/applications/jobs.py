"""A migration with each other kind of bulk job queued behind it. Its recorder submits `requests` at the last moment."""

from konik.api.pb.bulk_job_pb2 import (
    BULK_JOB_COMPLETED,
    BULK_JOB_RUNNING,
    BulkJob,
    BulkJobIdList,
    GetBulkJobRequest,
    SearchBulkJobRequest,
)
from konik.sdk import run_id, workflow
from tests.releases.applications.support import WEEK, assert_equal, go, until

RUNS = 12
"""More than one batch of any job."""


def renewing(price):
    @workflow(name="renewing")
    def renewal(number: int) -> int:
        total = sum(price for _ in range(5_000))  # The pause after a batch grows with its fuel.
        go.wait(run_id() if number else f"{run_id()}-{price}")  # Before version 4, run 0 stays.
        return total

    return renewal


@workflow(hold_failures=WEEK)
def dividing(number: int, divisor: int = 0) -> int:
    return number // divisor


@workflow(hold_failures=WEEK)
def abandoned(number: int) -> None:
    raise ValueError("broken")


@workflow
def scrap(number: int) -> None: ...


RENEWING = renewing(1)


async def start(client):
    for flow in (RENEWING, dividing, abandoned, scrap):
        await client.deploy(flow)
        for number in range(RUNS):
            await client.start(flow.options(id=f"{flow.name}-{number}"), number)
    await client.deploy(renewing(2))


def requests(incidents):
    """Returns the method and the request of each job. `incidents` has the id of each workflow's incident."""

    def resolution(name, **fields):
        return "ResolveIncident", {"wf_spec_name": name, "id": incidents[name], **fields}

    period = {"earliest_start": "1970-01-01T00:00:01Z", "latest_start": "2025-01-02T00:00:00Z"}
    return [
        ("MigrateWfRuns", {"migrate": {"wf_spec_id": {"name": "renewing", "revision": 1}}}),
        resolution("abandoned", action="ABORT"),
        resolution("dividing", action="REPAIR", repair={"assign": {"variables": {"divisor": {"int": 2}}}}),
        ("CreateBulkJob", {"bulk_delete_wf_run": {"wf_spec_name": "scrap", "wf_run_status": "COMPLETED", **period}}),
    ]


async def listed(client):
    ids = (await client.call("SearchBulkJob", SearchBulkJobRequest(), BulkJobIdList)).results
    return [await client.call("GetBulkJob", GetBulkJobRequest(id=id), BulkJob) for id in ids]


def have_ended(jobs):
    return all(job.status != BULK_JOB_RUNNING for job in jobs)


def report_lines(jobs):
    return sorted((line.verdict.moves, line.wf_runs) for job in jobs for line in job.bulk_migration.report.lines)


async def finish(client, *, first_moves=None):
    """Each job has reached each of its runs, and has counted it once.

    On a real node, the version rises before or after run 0 is judged. The run must then do what the report says.
    """
    jobs = await until(lambda: listed(client), have_ended)
    assert_equal([job.status for job in jobs], [BULK_JOB_COMPLETED] * 4)
    if first_moves is None:
        first_moves = all(moves for moves, _ in report_lines(jobs))
    assert_equal(report_lines(jobs), [(first_moves, 1), (True, RUNS - 1)])
    assert_equal(sorted(job.incident_resolution.succeeded for job in jobs), [0, 0, RUNS, RUNS])
    assert_equal([run async for run in client.runs(scrap)], [])
    for number in range(RUNS):
        price = 2 if number or first_moves else 1
        await client.send(go, f"renewing-{number}" if number else f"renewing-0-{price}", "now")
        assert_equal(await client.run(RENEWING, f"renewing-{number}").result(), 5_000 * price)
        assert_equal((await client.run(dividing, f"dividing-{number}").variables())["divisor"], 2)
        assert_equal(await client.run(abandoned, f"abandoned-{number}").status(), "EXCEPTION")
