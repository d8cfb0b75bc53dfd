"""Reads and sets retentions, and applies them to the runs that have already finished."""

import time
from collections.abc import Sequence
from typing import Final, NamedTuple

from google.protobuf.empty_pb2 import Empty

from konik.api.pb.bulk_job_pb2 import BulkJob, CreateBulkJobRequest
from konik.api.pb.queries_pb2 import SearchWfSpecRequest, WfSpecIdList
from konik.api.pb.retention_pb2 import (
    BulkRetention,
    GetRetentionRequest,
    ListRetentionChangesRequest,
    PutRetentionRequest,
    Retention,
    RetentionChangeList,
)
from konik.sdk.names import TASK_PREFIX
from konik.sdk.resources.machine_version import require_konik
from konik.sdk.resources.searches import every_page, pages
from konik.sdk.resources.timelines import OnProgress, Timeline, follow, no_progress
lazy from konik.sdk.transport.interfaces import ApiClient

_PAGE_RUNS: Final = 1_000


class Preview(NamedTuple):
    """The finished runs that an operation would change, and how many of those are older than its retention."""

    operation: BulkRetention
    changed: Timeline
    expired: int


async def names(client: ApiClient) -> list[str]:
    """Returns the names of the tenant's workflows and jobs."""
    requests = SearchWfSpecRequest(), SearchWfSpecRequest(prefix=TASK_PREFIX)
    return sorted({id.name for each in requests for id in await every_page(client, "SearchWfSpec", each, WfSpecIdList)})


async def get(client: ApiClient, name: str) -> Retention:
    await require_konik(client, "reading a retention")
    return await client.call("GetRetention", GetRetentionRequest(wf_spec_name=name), Retention)


async def put(client: ApiClient, name: str, retention: Retention | None) -> None:
    """The empty name stands for the tenant's default, and None removes what was set."""
    await require_konik(client, "setting a retention")
    await client.call("PutRetention", PutRetentionRequest(wf_spec_name=name, retention=retention), Empty)


async def preview(client: ApiClient, name: str, progress: OnProgress = no_progress) -> Preview:
    operation = BulkRetention(wf_spec_name=name, retention=await get(client, name))
    request, changed, expired = ListRetentionChangesRequest(operation=operation, limit=_PAGE_RUNS), Timeline(), 0
    async for page in pages(client, "ListRetentionChanges", request, RetentionChangeList):
        await changed.add(client, [each.wf_run_id for each in page.results])
        expired += sum(each.has_expired for each in page.results)
        progress(changed.total, changed.expected(int(time.time() * 1000)))
    return Preview(operation, changed, expired)


async def apply(client: ApiClient, previews: Sequence[Preview], progress: OnProgress = no_progress) -> None:
    """Starts all jobs before it waits for them, so that none depends on the caller. Raises WorkflowError."""
    requests = [(CreateBulkJobRequest(bulk_retention=each.operation), each.changed) for each in previews]
    started = [(await client.call("CreateBulkJob", request, BulkJob), changed) for request, changed in requests]
    await follow(client, started, progress)
