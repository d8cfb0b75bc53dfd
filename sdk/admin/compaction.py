"""Compacts the state of one replica, which returns the space of deleted runs to the file system."""

import asyncio
from collections.abc import AsyncIterator
from contextlib import suppress

import grpc.aio

from konik.api.pb.cluster_pb2 import Compaction, CompactRequest
from konik.sdk.client.async_client import Client
from konik.sdk.transport.statuses import from_status

COMPACT = "/konik.v1.Cluster/Compact"
CALL_S = 10.0
CANCEL_S = 2.0
ASK_EVERY_S = 0.2


async def compact_replica(client: Client, address: str, partition: int) -> AsyncIterator[Compaction]:
    """Starts a compaction on the node at `address`, or follows the running one, and yields its progress.

    The last value is DONE or FAILED. Raises a `RequestError` if the node refuses or does not answer. If the
    task is cancelled, so is the compaction.
    """
    method = client.channel(address).unary_unary(COMPACT, CompactRequest.SerializeToString, Compaction.FromString)
    request = CompactRequest(partition=partition, start=True)
    try:
        while True:
            try:
                progress = await method(request, timeout=CALL_S, metadata=await client.metadata())
            except grpc.aio.AioRpcError as error:
                raise from_status("Compact", error.code(), error.details() or "") from None
            yield progress
            if progress.phase in (Compaction.DONE, Compaction.FAILED):
                return
            request.start = False
            await client.clock.sleep(ASK_EVERY_S)
    except asyncio.CancelledError:
        with suppress(grpc.aio.AioRpcError):
            request = CompactRequest(partition=partition, cancel=True)
            await method(request, timeout=CANCEL_S, metadata=await client.metadata())
        raise
