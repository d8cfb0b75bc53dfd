"""Finds the runs that wait for the permits of other runs. A key is in another home, so no query of a run has them."""

from collections.abc import AsyncIterator, Collection
from contextlib import suppress

from konik.api.pb import limits_pb2 as pb
from konik.api.pb.ids_pb2 import WfRunId
from konik.api.pb.wf_run_pb2 import WfRun
from konik.sdk.errors import NotFound, PermissionDenied
from konik.sdk.resources.limits import run_of
from konik.sdk.resources.searches import pages
from konik.sdk.transport.interfaces import ApiClient


async def contended_limits(client: ApiClient) -> set[str]:
    """Returns the limits on concurrency that have waiters, as far as the caller may read them."""
    found = set[str]()
    with suppress(PermissionDenied):
        async for page in pages(client, "ListLimits", pb.ListLimitsRequest(), pb.LimitList):
            found |= {each.limit.name for each in page.results if each.waiters and each.limit.declared.concurrent}
    return found


async def behind(client: ApiClient, id: WfRunId, limits: Collection[str]) -> list[str]:
    """Returns the ids of the first runs that wait for one of these limits, held by the run or by one that awaits it."""
    found = list[str]()
    with suppress(NotFound, PermissionDenied):
        async for holder in _with_awaiting_parents(client, id):
            claims = await client.call("ListClaims", pb.ListClaimsRequest(wf_run_id=holder), pb.ClaimList)
            for permit in (each for claim in claims.results for each in claim.permits):
                if permit.is_granted and permit.limit.name in limits:
                    key = await client.call("GetLimitKey", pb.GetLimitKeyRequest(id=permit.limit), pb.LimitKeyDetails)
                    found += (each for each in map(run_of, key.waiters) if each != run_of(permit))
    return found


async def _with_awaiting_parents(client: ApiClient, id: WfRunId) -> AsyncIterator[WfRunId]:
    yield id
    while id.HasField("parent_wf_run_id"):
        if not (await client.call("GetWfRun", id, WfRun)).parent_trigger.HasField("waiting_node_run"):
            return
        id = id.parent_wf_run_id
        yield id
