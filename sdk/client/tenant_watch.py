"""Runs a long-lived job once for each tenant of a cluster."""

import asyncio
from collections.abc import Awaitable, Callable
from typing import Final, Never

from konik.api.pb.queries_pb2 import SearchTenantRequest, TenantIdList
from konik.sdk.client.async_client import Client
from konik.sdk.client.feed_acks import OUTAGES
from konik.sdk.errors import KonikError
from konik.sdk.logs import logger
from konik.sdk.resources.searches import every_page

log = logger(__name__)

INTERVAL_S: Final = 60


async def for_every_tenant(
    client: Client, client_of: Callable[[str], Client], job: Callable[[Client], Awaitable[object]]
) -> Never:
    """Runs until it is cancelled. A job that fails starts again after a pause, and the other tenants' continue."""
    jobs: dict[str, asyncio.Task[None]] = {}

    async def run(tenant: str) -> None:
        try:
            async with client_of(tenant) as own:
                await job(own)
        except KonikError as error:
            log.error("Tenant %s has failed, and is tried again: %s", tenant, error)

    try:
        while True:
            for tenant in await _tenants(client):
                if tenant in jobs and jobs[tenant].done():
                    jobs.pop(tenant).result()  # An internal error ends the process.
                if tenant not in jobs:
                    jobs[tenant] = asyncio.create_task(run(tenant))
            await client.clock.sleep(INTERVAL_S)
    finally:
        for running in jobs.values():
            running.cancel()
        await asyncio.gather(*jobs.values(), return_exceptions=True)


async def _tenants(client: Client) -> list[str]:
    try:
        return [tenant.id for tenant in await every_page(client, "SearchTenant", SearchTenantRequest(), TenantIdList)]
    except OUTAGES as error:
        log.warning("The tenants cannot be listed now, and are tried again: %s", error)
        return []
