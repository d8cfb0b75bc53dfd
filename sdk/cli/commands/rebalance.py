"""`konik rebalance`: spreads the replicas of the partitions over the nodes and zones."""

from collections import Counter
from typing import Annotated

import typer
from rich.table import Table

from konik.api.pb.cluster_pb2 import RebalancePlan, ReplicaMove
from konik.sdk.admin.rebalance import follow_rebalance, plan_rebalance, start_rebalance, stop_rebalance
from konik.sdk.admin.status import ClusterStatus
from konik.sdk.cli.confirmation import Yes, confirmed
from konik.sdk.cli.connection import Certificates, Server, ask
from konik.sdk.cli.output import console
from konik.sdk.client.async_client import Client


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
        name = f"{node.node} (being removed)" if node.draining else node.node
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
