"""Counts and deletes the runs of a workflow by their status and start time."""

from collections.abc import Sequence
from datetime import datetime
from typing import Final

from konik.api.pb.bulk_job_pb2 import BulkDeleteWfRun, BulkJob, CreateBulkJobRequest
from konik.api.pb.queries_pb2 import SearchWfRunRequest, WfRunIdList
from konik.sdk.resources.machine_version import require_history
from konik.sdk.resources.searches import count_runs, pages, search_request
from konik.sdk.resources.timelines import OnProgress, Timeline, follow, no_progress
lazy from konik.sdk.transport.interfaces import ApiClient

_PAGE_RUNS: Final = 1_000
_STATUSES: Final = ("completed", "failed", "error", "exception", "paused", "halted")


def select(workflow: str, status: str, since: datetime | None, until: datetime) -> list[BulkDeleteWfRun]:
    """Returns one operation for each of the cluster's statuses that `status` means. Raises ValueError."""
    if not workflow.strip():
        raise ValueError("the workflow's name is empty")
    if status.strip().lower() not in _STATUSES:
        raise ValueError(f"runs cannot be deleted by the status {status!r}; write one of {', '.join(_STATUSES)}")
    search = search_request(workflow, status=status, since=since, until=until)
    if since is not None and since > until:
        raise ValueError("since is after until, so nothing can match; swap them")
    first, last = search.earliest_start, search.latest_start
    return [
        BulkDeleteWfRun(wf_spec_name=workflow, wf_run_status=each, earliest_start=first, latest_start=last)
        for each in search.statuses or [search.status]
    ]


def _search(operation: BulkDeleteWfRun) -> SearchWfRunRequest:
    """The search reads the same range of the same index as the job."""
    return SearchWfRunRequest(
        wf_spec_name=operation.wf_spec_name,
        status=operation.wf_run_status,
        earliest_start=operation.earliest_start,
        latest_start=operation.latest_start,
        limit=_PAGE_RUNS,
    )


async def count(client: ApiClient, operations: Sequence[BulkDeleteWfRun]) -> int:
    """Returns how many runs match now."""
    return sum([await count_runs(client, _search(each)) for each in operations])


async def survey(client: ApiClient, operations: Sequence[BulkDeleteWfRun], progress: OnProgress) -> list[Timeline]:
    """Like `count`, with a timeline for each operation."""
    found = list[Timeline]()
    for each in operations:
        before = sum(earlier.total for earlier in found)
        found.append(timeline := Timeline())
        async for page in pages(client, "SearchWfRun", _search(each), WfRunIdList):
            await timeline.add(client, page.results)
            progress(before + timeline.total, before + timeline.expected(each.latest_start.ToMilliseconds()))
    return found


async def delete(
    client: ApiClient,
    operations: Sequence[BulkDeleteWfRun],
    reason: str = "",
    surveyed: Sequence[Timeline] = (),
    progress: OnProgress = no_progress,
) -> None:
    """Starts all jobs before it waits for them, so that none depends on the caller. Raises WorkflowError."""
    await require_history(client, reason)
    requests = [CreateBulkJobRequest(bulk_delete_wf_run=each, reason=reason) for each in operations]
    started = [await client.call("CreateBulkJob", request, BulkJob) for request in requests]
    await follow(client, list(zip(started, surveyed or [Timeline()] * len(started), strict=True)), progress)
