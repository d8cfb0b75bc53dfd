"""Takes a backup of a cluster into a file.

The node decides the file's bytes. This module only writes them and checks the announced sizes and checksums.
"""

import asyncio
import hashlib
import os
from collections.abc import Callable, Generator
from contextlib import contextmanager
from pathlib import Path
from typing import BinaryIO

import grpc
import grpc.aio

from konik.api.pb.cluster_pb2 import BackupDescription, BackupPart, BackupRequest
from konik.sdk.admin.status import cluster_status
from konik.sdk.client.async_client import Client
from konik.sdk.errors import KonikError, RequestError, Unavailable
from konik.sdk.transport.failover import ELSEWHERE
from konik.sdk.transport.statuses import from_status

OnProgress = Callable[[int, int], None]
"""Receives the number of bytes transferred so far, and the total."""

BACKUP = "/konik.v1.Cluster/Backup"

SILENCE_MAX_S = 180.0
"""A node may need more than a minute for the checkpoint that a backup begins with, and then copies its state."""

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
        raise NotBackedUp(f"{part} already exists; if no other backup is being written to it, remove it") from None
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
) -> BackupDescription:
    """Takes a backup from the first of the client's servers that can make one, and returns its description.

    `progress` receives the bytes so far and the total. `on_failover` receives the reason whenever a server has failed
    and the next one is tried. An existing file is an error unless `replace` is set. Raises NotBackedUp, or the
    `RequestError` of the last server.
    """
    with atomic_file(file, replace=replace) as output:
        return await _from_any(client, output, progress, on_failover)


async def _from_any(
    client: Client, output: BinaryIO, progress: OnProgress, on_failover: Callable[[str], None]
) -> BackupDescription:
    last: RequestError | None = None
    for address in client.servers.addresses:
        if last is not None:
            on_failover(f"{last.message} (trying {address} next)")
        output.seek(0)
        output.truncate()
        try:
            return await _from(client, address, output, progress)
        except RequestError as error:
            if error.code not in ELSEWHERE:
                raise
            last = error
    assert last is not None, "a client knows at least one server"
    await cluster_status(client)  # If no server responds at all, this raises with the diagnosis.
    raise last


async def _from(client: Client, address: str, output: BinaryIO, progress: OnProgress) -> BackupDescription:
    method = client.channel(address).unary_stream(BACKUP, BackupRequest.SerializeToString, BackupPart.FromString)
    call = method(BackupRequest(accepts_partitions=True), metadata=await client.metadata())
    try:
        first = await _next(call)
        if first is None or not first.HasField("description"):
            raise NotBackedUp(f"{address} did not describe its backup; is it a later release of Konik?")
        output.write(first.data)
        await _write_copy(call, first.description, output, progress)
    except grpc.aio.AioRpcError as error:
        raise from_status("Backup", error.code(), f"{address}: {error.details()}") from None
    except TimeoutError:
        silent = f"{address} sent nothing for {SILENCE_MAX_S:.0f} s"
        raise Unavailable("Backup", grpc.StatusCode.UNAVAILABLE, silent) from None
    finally:
        call.cancel()
    return first.description


async def _write_copy(
    call: "grpc.aio.UnaryStreamCall[BackupRequest, BackupPart]",
    description: BackupDescription,
    output: BinaryIO,
    progress: OnProgress,
) -> None:
    """Writes and verifies the snapshot of each partition. No part holds bytes of two snapshots."""
    done = 0
    for snapshot in description.partitions or [description]:
        total, end = hashlib.blake2b(digest_size=CHECKSUM_BYTES), done + snapshot.size
        while done < end and (part := await _next(call)) is not None:
            output.write(part.data)
            total.update(part.data)
            done += len(part.data)
            progress(done, description.size)
        if done != end or total.digest() != snapshot.checksum:
            raise NotBackedUp(DAMAGED)
    if await _next(call) is not None:
        raise NotBackedUp(DAMAGED)


async def _next(call: "grpc.aio.UnaryStreamCall[BackupRequest, BackupPart]") -> BackupPart | None:
    """The next part; None at the end."""
    async with asyncio.timeout(SILENCE_MAX_S):
        part = await call.read()
    return part if isinstance(part, BackupPart) else None
