"""Compacts the state of one replica, which returns the space of deleted runs to the file system."""

from collections.abc import AsyncIterator

import grpc.aio

from konik.api.pb.cluster_pb2 import Compaction, CompactRequest
from konik.sdk.client.async_client import Client
from konik.sdk.transport.statuses import from_status

COMPACT = "/konik.v1.Cluster/Compact"
CALL_S = 10.0
ASK_EVERY_S = 0.2


async def compact_replica(client: Client, address: str, partition: int) -> AsyncIterator[Compaction]:
    """Starts a compaction on the node at `address`, or follows the running one, and yields its progress.

    The last value is DONE or FAILED. Raises a `RequestError` if the node refuses or does not answer.
    """
    method = client.channel(address).unary_unary(COMPACT, CompactRequest.SerializeToString, Compaction.FromString)
    request = CompactRequest(partition=partition, start=True)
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
