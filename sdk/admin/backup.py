"""Takes a backup of a cluster into a file.

The node decides the file's bytes. This module only writes them and checks the announced sizes and checksums. After a
broken connection it asks the same node for the rest.
"""

import asyncio
import hashlib
import os
from collections.abc import Callable, Generator, Sequence
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import BinaryIO

import grpc
import grpc.aio

from konik.api.pb.cluster_pb2 import BackupDescription, BackupPart, BackupRequest
from konik.api.pb.continuous_backup_pb2 import BackupReport
from konik.sdk.admin.backup_reports import BACKUP, backup_report, send_report
from konik.sdk.admin.encryption import Writer, encrypting
from konik.sdk.admin.status import cluster_status
from konik.sdk.client.async_client import Client
from konik.sdk.errors import KonikError, RequestError, Unavailable
from konik.sdk.transport.failover import ELSEWHERE
from konik.sdk.transport.statuses import from_status

OnProgress = Callable[[int, int], None]
"""Receives the number of bytes transferred so far, and the total."""

SILENCE_MAX_S = 180.0

RESUME_MAX_S = 30.0
"""How long a node is asked for the rest of its backup, before the next node is asked for a new one."""
RESUME_EVERY_S = 0.5
RELEASE_MAX_S = 2.0

_BROKEN = (*ELSEWHERE, grpc.StatusCode.DEADLINE_EXCEEDED, grpc.StatusCode.INTERNAL)
"""How a call ends if its connection breaks or stalls, or if a proxy resets it."""

CHECKSUM_BYTES = 16
DAMAGED = "the backup was damaged in transit: its checksum is wrong; try again"


class NotBackedUp(KonikError):
    """The backup file was not written. An earlier file of that name is unchanged."""


def no_progress(done: int, total: int) -> None:
    """An `OnProgress` that shows nothing."""


@contextmanager
def atomic_file(file: Path, *, replace: bool = False) -> Generator[BinaryIO]:
    """Opens `FILE.part`, and renames it to `file` if the block succeeds. Otherwise it is deleted.

    Raises NotBackedUp if `file` exists and `replace` is not set, or if it cannot be written.
    """
    if file.exists() and not replace:
        raise NotBackedUp(f"{file} already exists; choose another name, or replace it with --force")
    part = file.with_name(file.name + ".part")
    try:
        output = open(part, "xb", opener=_owner_only)  # noqa: SIM115  # Windows renames only a closed file
        try:
            with output:
                yield output
                output.flush()
                os.fsync(output.fileno())
            part.replace(file)
        except BaseException:
            part.unlink(missing_ok=True)
            raise
        _sync_directory(file.absolute().parent)
    except FileExistsError:
        raise NotBackedUp(f"{part} already exists; if no other command is writing to it, remove it") from None
    except OSError as error:
        raise NotBackedUp(f"{file} cannot be written: {error}") from error


def _owner_only(path: str, flags: int) -> int:
    """A backup contains the data of all tenants."""
    return os.open(path, flags, 0o600)


def _sync_directory(path: Path) -> None:
    if hasattr(os, "O_DIRECTORY"):  # Windows cannot open a directory
        descriptor = os.open(path, os.O_RDONLY | os.O_DIRECTORY)
        try:
            os.fsync(descriptor)
        finally:
            os.close(descriptor)


async def take_backup(
    client: Client,
    file: Path,
    *,
    replace: bool = False,
    progress: OnProgress = no_progress,
    on_failover: Callable[[str], None] = lambda _: None,
    copying: OnProgress = no_progress,
    recipients: Sequence[str] = (),
    report: bool = True,
) -> BackupDescription:
    """Takes a backup from the first of the client's servers that can make one, and returns its description.

    The file is encrypted to the public keys in `recipients`, if there are any. Once it is written, the cluster is
    told that it has a backup. A caller that has yet to upload the file turns `report` off, and calls `send_report`.

    `copying` receives the progress of the node's copy of its state, and then `progress` that of the download.
    `on_failover` receives the reason whenever a download resumes, or the next server is tried. An existing file is an
    error unless `replace` is set. Raises NotBackedUp, or the `RequestError` of the last server.
    """
    with atomic_file(file, replace=replace) as output:
        taken = await write_backup(client, output, progress, on_failover, copying, recipients)
    if report:
        await send_report(client, backup_report(BackupReport.SINGLE, "", restorable_ms=taken.time_ms), on_failover)
    return taken


async def write_backup(
    client: Client,
    output: BinaryIO,
    progress: OnProgress = no_progress,
    on_failover: Callable[[str], None] = lambda _: None,
    copying: OnProgress = no_progress,
    recipients: Sequence[str] = (),
) -> BackupDescription:
    """Like `take_backup`, but replaces the content of an open file, and leaves the report to the caller."""
    last: RequestError | None = None
    for address in client.servers.addresses:
        if last is not None:
            on_failover(f"{last.message} (trying {address} next)")
        output.seek(0)
        output.truncate()
        try:
            return await _Download(client, address, on_failover).write(output, progress, copying, recipients)
        except RequestError as error:
            if error.code not in ELSEWHERE:
                raise
            last = error
    assert last is not None, "a client knows at least one server"
    await cluster_status(client)  # If no server responds at all, this raises with the diagnosis.
    raise last


class _Download:
    """One backup from one node, over as many calls as it takes."""

    def __init__(self, client: Client, address: str, on_resume: Callable[[str], None]) -> None:
        self._client, self._address, self._on_resume = client, address, on_resume
        self._call: grpc.aio.UnaryStreamCall[BackupRequest, BackupPart]
        self._rest = BackupRequest()
        """The request for the bytes that are missing."""

    async def write(
        self, output: BinaryIO, progress: OnProgress, copying: OnProgress, recipients: Sequence[str]
    ) -> BackupDescription:
        await self._start(BackupRequest(accepts_partitions=True, accepts_compression=True, will_report=True))
        try:
            while (first := await self._read()) is not None and first.HasField("progress"):
                if first.progress.total_bytes:
                    copying(first.progress.done_bytes, first.progress.total_bytes)
            if first is None or not first.HasField("description"):
                raise NotBackedUp(f"{self._address} did not describe its backup; is it a later release of Konik?")
            self._rest.resume_id = first.resume_id
            with encrypting(output, first.description.SerializeToString(), recipients) as plain:
                plain.write(first.data)
                await self._write_snapshots(first.description, plain, progress)
            return first.description
        finally:
            self._call.cancel()
            await self._release()

    async def _write_snapshots(self, description: BackupDescription, output: Writer, progress: OnProgress) -> None:
        """Writes and verifies the snapshot of each partition. No part holds bytes of two snapshots."""
        rest = self._rest
        for snapshot in description.partitions or [description]:
            total, end = hashlib.blake2b(digest_size=CHECKSUM_BYTES), rest.offset + snapshot.size
            while rest.offset < end and (part := await self._read_or_resume()) is not None:
                output.write(data := part.data)
                total.update(data)
                rest.offset += len(data)
                progress(rest.offset, description.size)
            if rest.offset != end or total.digest() != snapshot.checksum:
                raise NotBackedUp(DAMAGED)
        if await self._read_or_resume() is not None:
            raise NotBackedUp(DAMAGED)

    async def _read_or_resume(self) -> BackupPart | None:
        clock, deadline = self._client.clock, None
        while True:
            try:
                return await self._read()
            except RequestError as error:
                if error.code is grpc.StatusCode.NOT_FOUND:  # The node has lost this backup. Others can make a new one.
                    raise Unavailable("Backup", grpc.StatusCode.UNAVAILABLE, error.message) from None
                if error.code not in _BROKEN:
                    raise
                if deadline is None:
                    deadline = clock.monotonic() + RESUME_MAX_S
                    self._on_resume(f"{error.message} (resuming after {self._rest.offset:,} bytes)")
                elif clock.monotonic() >= deadline:
                    raise
            self._call.cancel()
            await clock.sleep(RESUME_EVERY_S)
            await self._start(self._rest)

    async def _release(self) -> None:
        """Lets the node delete its copy now. Otherwise it does so after a few minutes."""
        if id := self._rest.resume_id:
            with suppress(KonikError):
                request = BackupRequest(resume_id=id, release=True, will_report=True)
                await self._start(request, RELEASE_MAX_S)
                await self._read()

    async def _start(self, request: BackupRequest, timeout_s: float | None = None) -> None:
        channel = self._client.channel(self._address)
        method = channel.unary_stream(BACKUP, BackupRequest.SerializeToString, BackupPart.FromString)
        self._call = method(request, timeout=timeout_s, metadata=await self._client.metadata())

    async def _read(self) -> BackupPart | None:
        """The next part; None at the end."""
        try:
            async with asyncio.timeout(SILENCE_MAX_S):
                part = await self._call.read()
        except grpc.aio.AioRpcError as error:
            raise from_status("Backup", error.code(), f"{self._address}: {error.details()}") from None
        except TimeoutError:
            silent = f"{self._address} sent nothing for {SILENCE_MAX_S:.0f} s"
            raise Unavailable("Backup", grpc.StatusCode.UNAVAILABLE, silent) from None
        return part if isinstance(part, BackupPart) else None
