"""Compacts the state of one replica, which returns the space of deleted runs to the file system."""

import asyncio
from collections.abc import AsyncIterator

from konik.api.pb.cluster_pb2 import Compaction, CompactRequest
from konik.sdk.admin.node_calls import call_node
from konik.sdk.client.async_client import Client
from konik.sdk.errors import RequestError

COMPACT = "/konik.v1.Cluster/Compact"
CALL_S = 10.0
CANCEL_S = 2.0
ASK_EVERY_S = 0.2


async def compact_replica(client: Client, address: str, partition: int) -> AsyncIterator[Compaction]:
    """Starts a compaction on the node at `address`, or follows the running one, and yields its progress.

    The last value is DONE or FAILED. Raises a `RequestError` if the node refuses or does not answer. If the
    task is cancelled, so is the compaction.
    """
    request = CompactRequest(partition=partition, start=True)
    try:
        while True:
            progress = await call_node(client, address, COMPACT, request, Compaction, CALL_S)
            if isinstance(progress, RequestError):
                raise progress
            yield progress
            if progress.phase in (Compaction.DONE, Compaction.FAILED):
                return
            request.start = False
            await client.clock.sleep(ASK_EVERY_S)
    except asyncio.CancelledError:
        request = CompactRequest(partition=partition, cancel=True)
        await call_node(client, address, COMPACT, request, Compaction, CANCEL_S)
        raise
