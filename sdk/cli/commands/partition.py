"""`konik partition` splits a partition or sets the number of replicas, and `konik rebalance` spreads them evenly."""

from collections import Counter
from typing import Annotated

import typer
from rich.table import Table

from konik.api.pb.cluster_pb2 import RebalancePlan, ReplicaMove
from konik.api.pb.splits_pb2 import Split
from konik.sdk.admin.partitions import (
    follow_moves,
    follow_rebalance,
    follow_split,
    latest_split,
    plan_rebalance,
    set_replicas,
    start_rebalance,
    start_split,
    stop_rebalance,
)
from konik.sdk.admin.status import ClusterStatus, cluster_status
from konik.sdk.cli.arguments import Yes, confirmed
from konik.sdk.cli.commands.partition_recovery import recover
from konik.sdk.cli.connection import Certificates, Server, ask, ask_cluster
from konik.sdk.cli.output import console
from konik.sdk.cli.progress import TimeLeft
from konik.sdk.client.async_client import Client
from konik.sdk.errors import NotFound, Unavailable

app = typer.Typer(
    no_args_is_help=True, add_completion=False, help="Split or recover a partition, or set the number of replicas."
)
app.command()(recover)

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
        found = await latest_split(client)
    except NotFound:
        return None
    return found if found.partition == partition and found.phase not in (Split.DONE, Split.ROLLED_BACK) else None


async def _split(client: Client, partition: int, running: Split | None, wait: bool) -> Split:
    started = running or await start_split(client, partition)
    if wait:
        phase, printed_at, time_left = None, 0.0, TimeLeft()
        async for found in follow_split(client, started):
            if found.phase != phase or client.clock.monotonic() - printed_at >= LINE_EVERY_S:
                time_left = time_left if found.phase == phase else TimeLeft()
                phase, printed_at = found.phase, client.clock.monotonic()
                typer.echo(await _describe_split(client, found, time_left), err=True)
    return started


async def _describe_split(client: Client, found: Split, time_left: TimeLeft) -> str:
    if found.phase == Split.STARTING:
        return f"starting partition {found.new_partition}"
    try:
        status = await cluster_status(client)
    except Unavailable:
        status = ClusterStatus(())
    read, now, parent = found.keys_read, client.clock.monotonic(), _keys(status, found.partition)
    if found.phase == Split.PREPARING:  # It reads only the keys of runs, and their number is not known.
        return (
            f"preparing: {read:,} keys read{time_left.describe(read, parent, now, 'at most')}{status.awaited_by(found)}"
        )
    # Each half reads all the keys that it had at the fork, and deletes half of them.
    total = parent + _keys(status, found.new_partition) + read // 2
    return (
        f"both partitions serve; deleting each other's data: {read:,} keys read{time_left.describe(read, total, now)}"
    )


def _keys(status: ClusterStatus, partition: int) -> int:
    replicas = status.partition(partition).reachable if partition < max(len(status.partitions), 1) else []
    return max((each.state_keys for each in replicas), default=0)


@app.command()
def replicas(
    count: Annotated[int | None, typer.Argument(help="3, 5 or 7. Without it, the current number is shown.")] = None,
    server: Server = None,
    certificates: Certificates = None,
    wait: Annotated[bool, typer.Option(help="Show the progress until every partition has them.")] = True,
    yes: Yes = False,
) -> None:
    """Show or set the number of replicas of each partition, while the cluster serves.

    Three replicas survive one failure, five survive two, and seven survive three. Partition 0 is on every node. The
    cluster adds or removes one replica at a time, and continues if this command is interrupted. The command asks for
    confirmation before it lowers the number.
    """
    if count not in (None, 3, 5, 7):
        raise typer.BadParameter(f"a partition can have 3, 5 or 7 replicas, but not {count}")
    plan = ask(server, certificates, plan_rebalance)
    if count is not None:
        question = f"Lower the replicas from {plan.replicas} to {count}? Partitions will survive fewer failures."
        if count < plan.replicas and not (yes or confirmed(question)):
            raise typer.Exit(1)
        plan = ask(server, certificates, lambda client: set_replicas(client, count))
        if wait:
            plan = ask(server, certificates, _follow_required)
    typer.echo(_describe_replicas(plan, ask(server, certificates, cluster_status)))


async def _follow_required(client: Client) -> RebalancePlan:
    said, plan = "", RebalancePlan()
    async for plan, status in follow_moves(client):
        if not plan.required_moves:
            break
        line = f"{_step(plan.moves[0], status)}; moves left: {plan.required_moves}"
        if plan.moves[0].phase != ReplicaMove.PLANNED and line != said:
            typer.echo(said := line, err=True)
    return plan


def _describe_replicas(plan: RebalancePlan, status: ClusterStatus) -> str:
    wanted = plan.replicas
    nodes = sum(not (node.draining or node.dead) for node in plan.nodes)
    if not plan.nodes:
        return f"{wanted} replicas for each partition, from the first split on; the only partition is on every node"
    if plan.required_moves:
        return f"{wanted} replicas for each partition; moves left: {plan.required_moves}"
    if nodes < wanted:
        away = [
            f"; {node.node} {'is being removed' if node.draining else 'counts as dead'}"
            for node in plan.nodes
            if node.draining or node.dead
        ]
        few = "1 node" if nodes == 1 else f"{nodes} nodes"
        return f"{wanted} replicas for each partition, but only {few} can hold them{''.join(away)}"
    if short := [str(each.partition) for each in status.partitions[1:] if len(each.nodes) < wanted]:
        return (
            f"{wanted} replicas for each partition, but these have fewer: {', '.join(short)}. Check that they have a "
            "majority, and that `memory_bytes` lets the other nodes hold more replicas"
        )
    return f"{wanted} replicas for each partition"


def rebalance(
    dry_run: Annotated[bool, typer.Option("--dry-run", help="Only show the plan.")] = False,
    yes: Yes = False,
    stop: Annotated[bool, typer.Option("--stop", help="Start no further moves of a running rebalance.")] = False,
    server: Server = None,
    certificates: Certificates = None,
) -> None:
    """Spread the replicas of the partitions evenly over the nodes and zones, for example after adding nodes.

    Shows the plan, then moves one replica at a time while the cluster serves. The cluster does the moves by itself: if
    you interrupt this command they continue, and running it again shows their progress.
    """
    if stop:
        if dry_run:
            raise typer.BadParameter("--stop changes the cluster, so it cannot be combined with --dry-run")
        if ask(server, certificates, plan_rebalance).rebalancing:
            ask(server, certificates, stop_rebalance)
            typer.echo("no further move starts; one that is in progress is completed")
        else:
            typer.echo("no rebalance is running, so nothing was stopped")
        return
    plan = ask(server, certificates, plan_rebalance)
    if not plan.moves:
        typer.echo("nothing to move: the replicas are evenly spread")
        return
    _show(plan)
    if dry_run:
        return
    if not plan.rebalancing:
        if not (yes or confirmed("Start these moves?")):
            raise typer.Exit(1)
        ask(server, certificates, lambda client: start_rebalance(client, plan))
    if ask(server, certificates, _follow).moves:
        typer.echo("the rebalance was stopped before its last move", err=True)
        raise typer.Exit(1)
    typer.echo("the replicas are evenly spread")


def _show(plan: RebalancePlan) -> None:
    change = Counter[str]()
    for number, move in enumerate(plan.moves, start=1):
        typer.echo(f"{number}. {_describe(move)}{'' if move.phase == ReplicaMove.PLANNED else ' (in progress)'}")
        if move.phase != ReplicaMove.LEAVING:
            change[move.joining] += 1
            change[move.leaving] -= 1
    table = Table("node", "zone", "replicas now", "afterwards", caption="Every node also holds partition 0.")
    for node in plan.nodes:
        name = node.node + (" (being removed)" if node.draining else " (dead)" if node.dead else "")
        table.add_row(name, node.zone or "unknown", str(node.replicas), str(node.replicas + change[node.node]))
    console().print(table)


async def _follow(client: Client) -> RebalancePlan:
    """Prints each step of the current move, and returns the plan at the end."""
    said, plan = "", RebalancePlan()
    async for plan, status in follow_rebalance(client):
        if plan.moves and plan.moves[0].phase != ReplicaMove.PLANNED:
            line = f"{_step(plan.moves[0], status)}; moves left: {len(plan.moves)}"
            if line != said:
                said = line
                typer.echo(line)
    return plan


def _describe(move: ReplicaMove) -> str:
    if not move.leaving:
        return f"partition {move.partition}: add a replica on {move.joining}"
    if not move.joining:
        return f"partition {move.partition}: remove the replica on {move.leaving}"
    return f"partition {move.partition}: move a replica from {move.leaving} to {move.joining}"


def _step(move: ReplicaMove, status: ClusterStatus) -> str:
    """Says what the move is doing, or what it is waiting for."""
    if move.partition < len(status.partitions) and not status.partition(move.partition).leader:
        return f"partition {move.partition}: waiting for its leader"
    if move.phase == ReplicaMove.LEAVING:
        return f"partition {move.partition}: removing the replica on {move.leaving}"
    if all(member.role is None for member in status.members if member.node == move.joining):
        return f"partition {move.partition}: waiting for {move.joining}, which does not answer"
    return f"partition {move.partition}: copying to {move.joining}"
