"""Counts and deletes the runs of a workflow by their status and start time."""

from collections.abc import Sequence
from datetime import datetime
from typing import TYPE_CHECKING, Final

from konik.api.pb.bulk_job_pb2 import BulkDeleteWfRun, BulkJob, CreateBulkJobRequest
from konik.api.pb.queries_pb2 import SearchWfRunRequest
from konik.sdk.resources import jobs
from konik.sdk.resources.machine_version import require_history
from konik.sdk.resources.searches import count_runs, search_request

if TYPE_CHECKING:
    from konik.sdk.transport.interfaces import ApiClient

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


async def count(client: "ApiClient", operations: Sequence[BulkDeleteWfRun]) -> int:
    """Returns how many runs match now. The search reads the same range of the same index as the job."""
    total = 0
    for each in operations:
        search = SearchWfRunRequest(
            wf_spec_name=each.wf_spec_name,
            status=each.wf_run_status,
            earliest_start=each.earliest_start,
            latest_start=each.latest_start,
        )
        total += await count_runs(client, search)
    return total


async def delete(client: "ApiClient", operations: Sequence[BulkDeleteWfRun], reason: str = "") -> None:
    """Starts all jobs before it waits for them, so that none depends on the caller. Raises WorkflowError."""
    await require_history(client, reason)
    requests = [CreateBulkJobRequest(bulk_delete_wf_run=each, reason=reason) for each in operations]
    for job in [await client.call("CreateBulkJob", request, BulkJob) for request in requests]:
        async for _ in jobs.follow(client, job):
            pass
