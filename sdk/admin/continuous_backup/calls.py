"""The calls of the admin service that belong to continuous backups. Each raises a `RequestError` if it fails."""

import asyncio
from collections.abc import Sequence
from contextlib import closing
from typing import BinaryIO, Final

import grpc
import grpc.aio

from konik.api.pb.continuous_backup_pb2 import (
    BackupRecord,
    BackupReport,
    Cut,
    ForgetContinuousBackupRequest,
    ReadSegmentRequest,
    ResumeClusterResponse,
    SegmentPart,
)
from konik.sdk.admin.continuous_backup.segment_file import SegmentWriter
from konik.sdk.admin.status import cluster_status
from konik.sdk.client.async_client import Client
from konik.sdk.errors import RequestError, Unavailable
from konik.sdk.resources.machine_version import require_konik
from konik.sdk.transport.statuses import from_status

SERVICE: Final = "/konik.v1.Cluster/"
CALL_S: Final = 20.0


async def read_segment(
    client: Client,
    address: str,
    request: ReadSegmentRequest,
    file: BinaryIO,
    silence_s: float,
    recipients: Sequence[str] = (),
) -> Cut | None:
    """Writes the next segment into the file, and returns its cut. Returns None if the cluster is idle."""
    method = client.channel(address).unary_stream(
        SERVICE + "ReadSegment", ReadSegmentRequest.SerializeToString, SegmentPart.FromString
    )
    call, cut = method(request, metadata=await client.metadata()), None
    try:
        with closing(SegmentWriter(file, recipients)) as writer:
            while True:
                async with asyncio.timeout(silence_s):
                    part = await call.read()
                if not isinstance(part, SegmentPart):
                    return cut
                cut = cut or part.cut
                writer.add(part)
    except grpc.aio.AioRpcError as error:
        raise _refusal("ReadSegment", address, error) from None
    except TimeoutError:
        silent = f"{address} sent nothing for {silence_s:g} s"
        raise Unavailable("ReadSegment", grpc.StatusCode.UNAVAILABLE, silent) from None
    finally:
        call.cancel()


async def forget_continuous_backup(client: Client, destination: str = "") -> None:
    if destination:  # An old cluster ignores it, and would forget all.
        await require_konik(client, "forgetting one destination")
    request = ForgetContinuousBackupRequest(destination=destination)
    await _call(client, "ForgetContinuousBackup", request.SerializeToString())


async def resume_cluster(client: Client) -> bool:
    """Resumes all partitions, and returns whether any was paused."""
    return ResumeClusterResponse.FromString(await _call(client, "ResumeCluster")).was_paused


async def reachable_servers(client: Client) -> list[str]:
    """Returns the addresses of the members that answer, starting with those that the user gave."""
    routes = [each.route for each in (await cluster_status(client)).members if each.route]
    return sorted(routes, key=lambda each: each not in client.servers.configured) or list(client.servers.configured)


async def failed_verification(client: Client, destination: str) -> BackupRecord | None:
    """Returns the record of the destination's last verification if that has failed."""
    records = (record for node in (await cluster_status(client)).reachable for record in node.backups.records)
    own = (each for each in records if (each.kind, each.destination) == (BackupReport.VERIFICATION, destination))
    return max((each for each in own if each.problem), key=lambda each: each.reported_ms, default=None)


async def failed_verification_ms(client: Client, destination: str) -> int:
    """Returns the time of that verification, or 0."""
    return (await failed_verification(client, destination) or BackupRecord()).reported_ms


async def _call(client: Client, name: str, request: bytes = b"") -> bytes:
    address = (await reachable_servers(client))[0]
    method = client.channel(address).unary_unary(SERVICE + name, None, None)
    try:
        answer: bytes = await method(request, timeout=CALL_S, metadata=await client.metadata())
    except grpc.aio.AioRpcError as error:
        raise _refusal(name, address, error) from None
    return answer


def _refusal(name: str, address: str, error: grpc.aio.AioRpcError) -> RequestError:
    return from_status(name, error.code(), f"{address}: {error.details()}")
