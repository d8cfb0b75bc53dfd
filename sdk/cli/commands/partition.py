"""`konik partition`: split a partition."""

from typing import Annotated

import typer

from konik.api.pb.splits_pb2 import Split
from konik.sdk.admin import splits
from konik.sdk.cli.confirmation import Yes, confirmed
from konik.sdk.cli.connection import Certificates, Server, ask_cluster
from konik.sdk.client.async_client import Client
from konik.sdk.errors import NotFound

app = typer.Typer(no_args_is_help=True, add_completion=False, help="Split a partition.")

LINE_EVERY_S = 5.0
"""How often the progress within one phase is printed."""

RESTART_ADVICE = (
    "After this first split, restart the nodes one at a time. Until then partition 0 shares one process, and so one "
    "core, with the gateway. Nodes with `separate_gateway` need no restart."
)


@app.command()
def split(
    partition: Annotated[int, typer.Argument(min=0, max=2**32 - 1, help="The partition's number. The first is 0.")],
    server: Server = None,
    certificates: Certificates = None,
    wait: Annotated[bool, typer.Option(help="Show the progress until the split is done.")] = True,
    yes: Yes = False,
) -> None:
    """Move half of a partition's slots to a new partition on the same nodes, while the cluster serves.

    Each of those nodes needs free disk space for a copy of the partition. Partitions cannot be merged again. The
    cluster continues if this command is interrupted; repeat it to follow the same split. The exit code is 1 if the
    split is rolled back.
    """
    running = ask_cluster(server, certificates, lambda client: _running_split(client, partition))
    if not (running or yes or confirmed(f"Split partition {partition}? Partitions cannot be merged again.")):
        raise typer.Exit(1)
    started = ask_cluster(server, certificates, lambda client: _split(client, partition, running, wait))
    moved = f"slots {started.first_slot} to {started.end_slot - 1} of partition {partition}"
    typer.echo(f"partition {started.new_partition} {'has taken' if wait else 'will take'} {moved}")
    if started.new_partition == 1:
        typer.echo(RESTART_ADVICE, err=True)


async def _running_split(client: Client, partition: int) -> Split | None:
    try:
        found = await splits.latest(client)
    except NotFound:
        return None
    return found if found.partition == partition and found.phase not in (Split.DONE, Split.ROLLED_BACK) else None


async def _split(client: Client, partition: int, running: Split | None, wait: bool) -> Split:
    started = running or await splits.start(client, partition)
    if wait:
        phase, printed_at = None, 0.0
        async for found in splits.follow(client, started):
            if found.phase != phase or client.clock.monotonic() - printed_at >= LINE_EVERY_S:
                phase, printed_at = found.phase, client.clock.monotonic()
                typer.echo(_describe(found), err=True)
    return started


def _describe(found: Split) -> str:
    if found.phase == Split.PREPARING:
        waiting = f", waiting for the copy and the new process on {', '.join(found.copying)}" if found.copying else ""
        return f"preparing: {found.keys_read:,} keys read{waiting}"
    if found.phase == Split.STARTING:
        return f"starting partition {found.new_partition}"
    return f"both partitions serve; deleting each other's data: {found.keys_read:,} keys read"
