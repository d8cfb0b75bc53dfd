"""Tells a cluster what was stored or verified. The nodes never see a destination, so their health depends on this."""

import os
import re
from collections.abc import Callable
from typing import Final

import grpc
import grpc.aio

from konik.api.pb.cluster_pb2 import BackupRequest
from konik.api.pb.continuous_backup_pb2 import BackupReport
from konik.objectstore.buckets import local_path
from konik.sdk.client.async_client import Client
from konik.sdk.errors import KonikError

BACKUP: Final = "/konik.v1.Cluster/Backup"
REPORT_BACKUP: Final = "/konik.v1.Cluster/ReportBackup"
CALL_S: Final = 10.0
TEXT_BYTES_MAX: Final = 1_024
"""The cluster's limit for a destination and for a problem."""

_URL: Final = re.compile(r"://(?:[^\s/]*@|[^\s/]*:\S*@)?(?P<location>[^\s?#]*)\S*")
"""A password may contain a slash, as AWS's secret keys do."""
_STORE_ERROR: Final = re.compile(r"(?P<url>://.*?: )(?:.*?status code: (?P<status>\d{3}))?.*", re.DOTALL)
"""`Bucket` writes a store's own words after its URL and a colon."""


def destination_name(written: str) -> str:
    """Returns the name by which the cluster knows a destination: an absolute path, or a URL without credentials."""
    path = local_path(written)
    return _shortened(_without_credentials(written).rstrip("/") if path is None else os.path.abspath(path))


def backup_report(
    kind: BackupReport.Kind,
    destination: str,
    *,
    restorable_ms: int = 0,
    problem: str = "",
    is_encrypted: bool | None = None,
) -> BackupReport:
    """Builds a report that every caller of the cluster may read. `destination` is as the user wrote it, or empty."""
    report = BackupReport(
        kind=kind,
        destination=destination and destination_name(destination),
        restorable_ms=restorable_ms,
        problem=_shortened(_without_credentials(_STORE_ERROR.sub(_only_status, problem))),
    )
    if is_encrypted is not None:
        report.is_encrypted = is_encrypted
    return report


async def send_report(client: Client, report: BackupReport, note: Callable[[str], None]) -> None:
    """Sends the report to the first server that takes it. A failure goes to `note`, because it harms no backup."""
    failure = None
    for address in client.servers.addresses:
        try:
            await _send_to(client, address, report)
            return
        except grpc.aio.AioRpcError as error:
            failure = f"{address}: {error.details()}"
        except KonikError as error:
            failure = str(error)
    if failure is not None:
        note(f"the result was not reported to the cluster, so `konik health` will not show it: {failure}")


async def _send_to(client: Client, address: str, report: BackupReport) -> None:
    """If a proxy does not forward the method, Backup takes its place."""
    channel, options = client.channel(address), {"timeout": CALL_S, "metadata": await client.metadata()}
    try:
        await channel.unary_unary(REPORT_BACKUP)(report.SerializeToString(), **options)
    except grpc.aio.AioRpcError as error:
        if error.code() not in (grpc.StatusCode.UNIMPLEMENTED, grpc.StatusCode.PERMISSION_DENIED):
            raise
        request = BackupRequest(report=report)
        await channel.unary_stream(BACKUP)(request.SerializeToString(), **options).read()


def _only_status(error: re.Match[str]) -> str:
    """A store's response can quote the request, with its access key and session token."""
    outcome = f"HTTP status {error['status']}" if error["status"] else "the request failed"
    return f"{error['url']}{outcome}; the client's output has the details"


def _without_credentials(text: str) -> str:
    """Removes the user, the password, the query and the fragment of each URL."""
    return _URL.sub(r"://\g<location>", text)


def _shortened(text: str) -> str:
    return text.encode(errors="replace")[:TEXT_BYTES_MAX].decode(errors="ignore")
