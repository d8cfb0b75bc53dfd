"""`konik backups verify`. The replay is the server's code, which the SDK reaches through an entry point."""

import asyncio
import signal
import sys
import threading
from collections.abc import Callable, Generator, Iterator, Sequence
from contextlib import contextmanager
from importlib.metadata import entry_points
from typing import Annotated, NamedTuple

import typer
from rich.text import Text

from konik.api.pb.continuous_backup_pb2 import BackupReport
from konik.sdk.admin.backup_reports import backup_report, send_report
from konik.sdk.admin.continuous_backup.catalogue import shown
from konik.sdk.admin.encryption import MissingKey, PrivateKeys
from konik.sdk.admin.status import node_status
from konik.sdk.cli.backup_keys import KeyFiles
from konik.sdk.cli.connection import Certificates, ask
from konik.sdk.cli.output import Format, Output, print_all, print_note
from konik.sdk.cli.previews import counted
from konik.sdk.client import environment
from konik.sdk.client.async_client import Client
from konik.sdk.errors import KonikError, SettingError


class Verified(NamedTuple):
    """A successful trial restore. `name` is that of the single backup or of the base."""

    name: str
    segments: int
    cluster_id: str
    time_ms: int
    runs: int
    restore_s: float
    founding_id: str = ""


Verifier = Callable[[str, str | None, PrivateKeys], Iterator[Verified]]


def verify(
    source: Annotated[str, typer.Argument(help="A backup file, a directory or s3://BUCKET/PREFIX.")],
    to: Annotated[
        str | None,
        typer.Option(metavar="TIME", help="Verify this time of a continuous backup, and report to no cluster."),
    ] = None,
    key_file: KeyFiles = None,
    server: Annotated[
        str | None,
        typer.Option(
            metavar="HOST:PORT,…",
            envvar=environment.SERVERS,
            help="Report the result to this cluster, for `konik health` (default: to none).",
        ),
    ] = None,
    certificates: Certificates = None,
    output: Output = Format.TABLE,
) -> None:
    """Check that a backup can be restored, without a cluster.

    It does the work of `konik restore` in TMPDIR, and prints the restored time, the number of runs and how long it
    took. In a directory or bucket, it verifies the latest time of the continuous backup, and the latest single backup.
    The exit code is 1 if a restore would fail. Files and Stored values are not in a backup, and are not checked.
    """

    def report(restorable_ms: int = 0, problem: str = "") -> None:
        if server and to is None:
            result = backup_report(BackupReport.VERIFICATION, source, restorable_ms=restorable_ms, problem=problem)
            ask(server, certificates, lambda client: send_report(client, result, print_note))

    if server or certificates:  # This calls nobody. A wrong option must not fail only after a long replay.
        ask(server, certificates, lambda _: asyncio.sleep(0))
    try:
        with _exit_at_sigterm():
            found = list(_verifier()(source, to, PrivateKeys(key_file or ())))
    except MissingKey, SettingError:  # They say nothing about the backup.
        raise
    except Exception as error:  # A bug in the replay would stop a restore too.
        report(problem=str(error) or repr(error))
        raise
    print_all(output, map(_fields, found), lambda: Text("\n".join(map(_summary, found))))
    if server and to is None and not ask(server, certificates, lambda client: _is_origin(client, found)):
        print_note(f"the backup is not of the cluster at {server}, so the result was not reported to it")
        return
    report(max(each.time_ms for each in found))


async def _is_origin(client: Client, found: Sequence[Verified]) -> bool:
    """A server that does not say which cluster it belongs to gets the report."""
    for address in client.servers.addresses:
        if (status := await node_status(client, address)) is not None:
            name, id = status.cluster_id, status.founding_id
            return any(name in ("", each.cluster_id) and (not id or each.founding_id in ("", id)) for each in found)
    return True


def _verifier() -> Verifier:
    try:
        verifier: Verifier = entry_points(group="konik.backups")["verify"].load()
    except (ImportError, KeyError) as missing:
        raise KonikError(
            f"verifying needs the server's packages: run pip install '.[server]' in a clone of Konik ({missing})"
        ) from None
    return verifier


@contextmanager
def _exit_at_sigterm() -> Generator[None]:
    """Unwinds the stack, so that the decrypted files are deleted."""
    if threading.current_thread() is not threading.main_thread():
        yield
        return
    previous = signal.signal(signal.SIGTERM, lambda number, _: sys.exit(128 + number))
    try:
        yield
    finally:
        signal.signal(signal.SIGTERM, previous)


def _fields(verified: Verified) -> dict[str, object]:
    return {
        "name": verified.name,
        "segments": verified.segments,
        "clusterId": verified.cluster_id,
        "time": shown(verified.time_ms),
        "runs": verified.runs,
        "restoreSeconds": round(verified.restore_s, 3),
    }


def _summary(verified: Verified) -> str:
    log = f" and {counted(verified.segments, 'segment')}" if verified.segments else ""
    return (
        f"verified {verified.name}{log}\n"
        f"  cluster {verified.cluster_id} as of {shown(verified.time_ms)}, with {counted(verified.runs)}\n"
        f"  a restore takes {verified.restore_s:.1f} s on this machine\n"
        "  it contains no files or Stored values, which are in the object store, no sealing keys and no audit trail"
    )
