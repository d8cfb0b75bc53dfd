"""Lists, follows and cancels bulk jobs."""

from collections.abc import AsyncIterator
from contextlib import suppress
from dataclasses import dataclass
from datetime import UTC, datetime
from typing import Final, Literal

from konik.api.pb import bulk_job_pb2 as pb
from konik.api.pb.bulk_control_pb2 import BulkControl
from konik.api.pb.ids_pb2 import BulkJobId
from konik.api.pb.incidents_pb2 import ResolveIncidentRequest
from konik.sdk.errors import NotFound, WorkflowError
from konik.sdk.resources.machine_version import require_konik
from konik.sdk.resources.searches import every_page
lazy from konik.sdk.transport.interfaces import ApiClient

_POLL_S: Final = 0.2
_ENDED_LISTED_MAX: Final = 20
_AGAIN: Final = "Start it again"
"""After a recovery, the reason has this advice, and the job's counts are unreliable."""

_State = Literal["running", "completed", "failed", "cancelled"]
_STATES: Final[dict[int, _State]] = {pb.BULK_JOB_RUNNING: "running", pb.BULK_JOB_COMPLETED: "completed"}


@dataclass(frozen=True, slots=True)
class BulkJob:
    """A migration, a deletion or an action on an incident or on selected runs, which runs in the background.

    `action` describes it, such as "migrate to 0.2". `runs` counts the runs that it has changed, and is None for a
    deletion. A job that waits for its turn is "running" too. `reason` says why it has failed or was cancelled.
    `caller` has ordered it, and has given `caller_reason`.
    """

    id: str
    workflow: str
    action: str
    state: _State
    created: datetime
    runs: int | None
    reason: str
    caller: str = ""
    caller_reason: str = ""


async def list_jobs(client: ApiClient) -> list[BulkJob]:
    """The running jobs are searched first, so that one which ends meanwhile is not missed."""
    request = pb.SearchBulkJobRequest(status=pb.BULK_JOB_RUNNING)
    ids: list[BulkJobId] = await every_page(client, "SearchBulkJob", request, pb.BulkJobIdList)
    for status in (pb.BULK_JOB_FAILED, pb.BULK_JOB_COMPLETED):
        request = pb.SearchBulkJobRequest(status=status, limit=_ENDED_LISTED_MAX)
        ids += (await client.call("SearchBulkJob", request, pb.BulkJobIdList, last_first=True)).results
    found = dict[str, BulkJob]()
    for id in ids:
        with suppress(NotFound):
            found[id.id] = _described(await _get(client, id))
    return sorted(found.values(), key=lambda each: (each.state == "running", each.created, each.id), reverse=True)


async def cancel(client: ApiClient, id: str) -> BulkJob:
    await require_konik(client, "cancelling a job")
    return _described(await client.call("CancelBulkJob", BulkJobId(id=id), pb.BulkJob))


async def follow(client: ApiClient, job: pb.BulkJob) -> AsyncIterator[pb.BulkJob]:
    """Yields the job's progress, up to its completion. Raises WorkflowError if it fails or is cancelled."""
    while job.status != pb.BULK_JOB_FAILED:
        yield job
        if job.status == pb.BULK_JOB_COMPLETED:
            return
        await client.clock.sleep(_POLL_S)
        job = await _get(client, job.id)
    ended = _described(job)
    message = f"the job {ended.id} ({ended.workflow}: {ended.action}) has stopped, because {ended.reason.rstrip('.')}"
    if ended.runs is not None and _AGAIN not in ended.reason:
        message += f". It has changed {ended.runs:,} of the runs, and these changes stay. {_AGAIN} to handle the others"
    raise WorkflowError(message)


async def finish_switches(client: ApiClient) -> None:
    """Waits for the jobs that changes from now on have started. Raises WorkflowError like `follow`."""
    request = pb.SearchBulkJobRequest(status=pb.BULK_JOB_RUNNING)
    for id in await every_page(client, "SearchBulkJob", request, pb.BulkJobIdList):
        if (job := await _get(client, id)).bulk_migration.migrate.from_now_on:
            async for _ in follow(client, job):
                pass


async def _get(client: ApiClient, id: BulkJobId) -> pb.BulkJob:
    return await client.call("GetBulkJob", pb.GetBulkJobRequest(id=id), pb.BulkJob)


def _described(job: pb.BulkJob) -> BulkJob:
    workflow, action, runs = job.bulk_delete_wf_run.wf_spec_name, "delete", None
    if job.HasField("bulk_migration"):
        to = job.bulk_migration.migrate.wf_spec_id
        verb = "switch" if job.bulk_migration.migrate.from_now_on else "migrate"
        workflow, action = to.name, f"{verb} to {to.major_version}.{to.revision}"
        runs = sum(line.wf_runs for line in job.bulk_migration.report.lines if line.verdict.moves)
    elif job.HasField("bulk_retention"):
        workflow, action = job.bulk_retention.wf_spec_name, "apply retention"
    elif job.HasField("bulk_control"):
        workflow = job.bulk_control.wf_spec_name
        action = f"{BulkControl.Action.Name(job.bulk_control.action).lower()} selected runs"
        runs = job.bulk_control.succeeded
    elif job.HasField("incident_resolution"):
        request, runs = job.incident_resolution.request, job.incident_resolution.succeeded
        verb = request.repair.WhichOneof("action") or ResolveIncidentRequest.Action.Name(request.action).lower()
        workflow, action = request.wf_spec_name, f"{'set' if verb == 'assign' else verb} in incident {request.id}"
    state = _STATES.get(job.status, "cancelled" if job.is_cancelled else "failed")
    return BulkJob(
        job.id.id,
        workflow,
        action,
        state,
        job.created_at.ToDatetime(UTC),
        runs,
        job.reason,
        job.caller,
        job.caller_reason,
    )
