"""Applications whose state is not only in the cluster, or whose runs need a real worker.

    python -m tests.releases.applications start|finish ADDRESS DIRECTORY NAME...

Each is a module with a tenant of its name. `start` leaves its runs waiting. `finish` lets them end about three hours
later, and asserts their results. DIRECTORY has the applications' own files: objects, databases and tokens.
Their code belongs to the recordings, so add a module for a later feature, and name its release in `launcher.py`.
"""

import asyncio
import os
import sys
from importlib import import_module

from konik.api.pb.security_pb2 import PutTenantRequest, Tenant
from konik.sdk import Client, configure_values
from tests.releases.applications.support import TENANT, Headers

SECONDS_MAX = 200


async def main(stage, address, directory, *names):
    os.makedirs(f"{directory}/objects", exist_ok=True)
    os.chdir(directory)
    keys = {"first": bytes(range(32))}
    configure_values(
        objects=os.path.abspath("objects"), keys=keys if stage == "start" else {"second": bytes(32)} | keys
    )
    for name in names:
        if stage == "start":
            async with Client(address) as client:
                await client.call("PutTenant", PutTenantRequest(id=name), Tenant)
        TENANT.set(name)
        application = import_module(f"{__package__}.{name}")
        async with Client(address, tenant=name, interceptors=[Headers(stage)]) as client, asyncio.timeout(SECONDS_MAX):
            await getattr(application, stage)(client)


asyncio.run(main(*sys.argv[1:]))
