"""`konik member` lists, adds and removes the members of a cluster, and `konik leader` chooses the one that leads."""

import sys
from collections.abc import Callable
from contextlib import suppress
from typing import Annotated

import typer
from rich.table import Table

from konik.sdk.admin import membership
from konik.sdk.admin.leadership import transfer_leadership
from konik.sdk.admin.partitions import plan_rebalance
from konik.sdk.admin.status import cluster_status
from konik.sdk.cli.arguments import Yes, confirmed, duration
from konik.sdk.cli.connection import Certificates, Server, ask
from konik.sdk.cli.output import Format, Output, print_all
from konik.sdk.client.async_client import Client
from konik.sdk.errors import KonikError

app = typer.Typer(no_args_is_help=True, add_completion=False, help="List, add and remove the members of a cluster.")

Timeout = Annotated[
    float, duration("--timeout", least_s=1, help="How long to wait: seconds, or a duration such as 10m.")
]
Node = Annotated[str, typer.Argument(help="The node's id.")]

leader_app = typer.Typer(no_args_is_help=True, add_completion=False, help="Transfer the leadership of a cluster.")


@app.command(name="list")
def list_members(output: Output = Format.TABLE, server: Server = None, certificates: Certificates = None) -> None:
    """Show the members, and which of them are voters."""
    found = ask(server, certificates, cluster_status)
    table = Table("node", "address", "vote", "role")
    for member in found.members:
        table.add_row(
            member.node, member.address, "yes" if member.votes else "not yet, it is catching up", member.state
        )
    fields = (
        {"node": each.node, "address": each.address, "votes": each.votes, "state": each.state} for each in found.members
    )
    print_all(output, fields, lambda: table)
    for answer in found.ignored:
        typer.echo(f"ignored: {answer}", err=True)


@app.command()
def add(
    node: Node,
    server: Server = None,
    certificates: Certificates = None,
    timeout: Timeout = membership.TIMEOUT_S,
) -> None:
    """Add a node that was started with --join: a new node, or one that has lost its disk.

    The node copies the cluster's state, and becomes a voter when it has caught up. A member that has lost its disk
    first loses its old vote. The exit code is 1 if the node is not a voter in time, although it may still become one.
    """
    ask(server, certificates, lambda client: membership.add_member(client, node, timeout, _progress_printer()))
    typer.echo(f"{node} has a vote")


@app.command()
def remove(
    node: Node,
    server: Server = None,
    certificates: Certificates = None,
    timeout: Timeout = membership.TIMEOUT_S,
    yes: Yes = False,
) -> None:
    """Remove a member from the cluster.

    A leader first transfers its leadership. With several partitions, the node's replicas first move to other nodes.
    The node then stops, and cannot rejoin with its data directory. If too few nodes remain for the number of replicas,
    the command warns, and asks for confirmation on a terminal.

    The removal is refused if the remaining members would lack a quorum. The exit code is 1 if the member is not removed
    in time. Its replicas then keep moving: run the command again to finish, or `konik member add` to cancel.
    """
    now, then = ask(server, certificates, lambda client: membership.replicas_without(client, node))
    if 0 < then < now:
        survived = ("no failure", "one failure", "two failures")[(then - 1) // 2]
        typer.echo(
            f"warning: without {node}, the number of replicas falls from {now} to {then}, and the cluster survives "
            f"{survived}. Add a node first to avoid that",
            err=True,
        )
        # Scripts that were written before there was a question have no --yes.
        if sys.stdin.isatty() and sys.stdout.isatty() and not (yes or confirmed(f"Remove {node}?")):
            raise typer.Exit(1)

    async def remove_and_describe(client: Client) -> str:
        was_listed = await _is_listed(client, node)
        # The request is sent in any case, because an earlier removal may not be committed yet.
        after = await membership.remove_member(client, node, timeout, _progress_printer())
        if was_listed:
            return f"{node} is no longer a member"
        members = ", ".join(member.node for member in after.members)
        return f"there is no member {node}, so nothing was removed; members are {members}"

    typer.echo(ask(server, certificates, remove_and_describe))


async def _is_listed(client: Client, node: str) -> bool:
    """Whether the node is a member, or was one until a recovery of partition 0."""
    found = await cluster_status(client)
    if any(member.node == node for member in found.members):
        return True
    with suppress(KonikError):  # The removal reports the cause itself.
        return bool(found.leader) and any(each.node == node for each in (await plan_rebalance(client)).nodes)
    return False


def _progress_printer() -> Callable[[str], None]:
    """Prints the reason for waiting whenever it changes."""
    said = ""

    def say(reason: str) -> None:
        nonlocal said
        if reason != said:
            said = reason
            typer.echo(f"waiting: {reason}", err=True)

    return say


@leader_app.callback()
def _group() -> None:
    """Typer would drop the name `transfer` of the only command without this."""


@leader_app.command()
def transfer(
    node: Annotated[str | None, typer.Argument(help="The new leader (default: the most up-to-date member).")] = None,
    partition: Annotated[int, typer.Option(min=0, help="The partition whose leader changes.")] = 0,
    server: Server = None,
    certificates: Certificates = None,
) -> None:
    """Transfer the leadership to another node, for example before maintenance on the leader's machine.

    Callers notice a pause of a few milliseconds. A node with a wrong clock, or with a backlog of entries to apply, is
    refused. The exit code is 1 if the leader does not change.
    """
    now = ask(server, certificates, lambda client: transfer_leadership(client, node, partition=partition))
    typer.echo(f"{now.leader} leads, in term {now.term}")
