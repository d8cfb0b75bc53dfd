"""`konik compact` returns the disk space of deleted runs to the file system."""

import re
from typing import Annotated

import typer

from konik.api.pb.cluster_pb2 import Compaction
from konik.sdk.admin.compaction import compact_replica
from konik.sdk.admin.status import ClusterStatus, MemberStatus, cluster_status
from konik.sdk.cli.connection import Certificates, Server, ask
from konik.sdk.client.async_client import Client
from konik.sdk.errors import PermissionDenied, RequestError

LINE_EVERY_S = 5.0
"""How often the progress is printed."""


def compact(
    node: Annotated[str | None, typer.Option(help="Compact only the replicas on this node.")] = None,
    partition: Annotated[int | None, typer.Option(min=0, help="Compact only the replicas of this partition.")] = None,
    server: Server = None,
    certificates: Certificates = None,
) -> None:
    """Return the disk space of deleted runs to the file system, one replica at a time, while the cluster serves.

    A replica needs free space for a copy of the data that remains. If it lacks that, the command says how much is
    missing, continues with the others, and exits with 1. Interrupting it cancels the running compaction.
    """
    if node is not None and not re.fullmatch(r"[-A-Za-z0-9.]+", node):
        raise typer.BadParameter(f"{node!r} is not a node id; `konik member list` shows them", param_hint="--node")
    replicas = _replicas(ask(server, certificates, cluster_status), node, partition)
    if not ask(server, certificates, lambda client: _compact_all(client, replicas)):
        raise typer.Exit(1)


def _replicas(status: ClusterStatus, node: str | None, partition: int | None) -> list[tuple[int, MemberStatus]]:
    """Returns the wanted replicas. The smallest come first, because they make space for the larger ones."""
    numbers = range(max(len(status.partitions), 1)) if partition is None else [partition]
    found = [(number, member) for number in numbers for member in status.partition(number).members]
    wanted = [(number, member) for number, member in found if node in (None, member.node)]
    if not wanted:
        names = ", ".join(sorted({member.node for _, member in found}))
        raise typer.BadParameter(f"{node} holds no such replica; choose one of {names}", param_hint="--node")
    return sorted(wanted, key=lambda each: each[1].answer.state_bytes if each[1].answer else 0)


async def _compact_all(client: Client, replicas: list[tuple[int, MemberStatus]]) -> bool:
    """Returns whether all of them are compact."""
    is_complete = True
    for number, member in replicas:
        name = f"partition {number} on {member.node}"
        last = await _compact(client, number, member, name)
        if last.phase != Compaction.DONE:
            is_complete = False
            typer.echo(f"{name} was not compacted: {last.reason}", err=True)
        elif last.bytes_after >= last.bytes_before:
            typer.echo(f"{name}: {_mib(last.bytes_after)}, which is compact already")
        else:
            typer.echo(f"{name}: from {_mib(last.bytes_before)} to {_mib(last.bytes_after)}")
    return is_complete


async def _compact(client: Client, number: int, member: MemberStatus, name: str) -> Compaction:
    """Prints the progress, and returns the outcome."""
    if member.route is None:
        return Compaction(phase=Compaction.FAILED, reason=f"{member.address} cannot be reached from here")
    printed_at, progress = client.clock.monotonic(), Compaction()
    try:
        async for progress in compact_replica(client, member.route, number):
            if client.clock.monotonic() - printed_at >= LINE_EVERY_S and progress.phase < Compaction.DONE:
                printed_at, phase = client.clock.monotonic(), Compaction.Phase.Name(progress.phase).lower()
                typer.echo(f"{name}: {phase}, {progress.keys_read:,} of {progress.keys:,} records", err=True)
    except PermissionDenied:
        raise
    except RequestError as error:
        return Compaction(phase=Compaction.FAILED, reason=str(error))
    return progress


def _mib(size: int) -> str:
    return f"{size / 2**20:,.1f} MiB"
