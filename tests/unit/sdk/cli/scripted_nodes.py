"""Gives scripted nodes their answers to an operator's commands, and runs `konik` against them."""

import asyncio
from collections.abc import Sequence
from typing import Any

from typer.testing import CliRunner

from konik.api.pb.cluster_pb2 import FOLLOWER, LEADER, Member, NodeStatus
from konik.sdk.cli.main import app
from tests.unit.sdk.conftest import Node

NO_ROUTE = "127.0.0.1:1"


def always(response: Any) -> Any:
    async def serve(request: bytes, context: Any) -> bytes:
        return response.SerializeToString()

    return serve


def serve(node, answer, method="Status"):
    async def handle(request, context):
        if isinstance(answer, tuple):
            await context.abort(*answer)
        return answer.SerializeToString()

    node.answers[method] = handle


def members(nodes, disk=""):
    """`nodes` has each member's name and fake server. Earlier releases name no directories."""
    return [
        Member(node=name, address=node.address, votes=True, directory=disk and f"{disk}-{name}")
        for name, node in nodes.items()
    ]


def answer(name, listed, role=FOLLOWER, **fields):
    return NodeStatus(**{"node": name, "role": role, "term": 2, "commit_index": 9, "members": listed} | fields)


async def konik(*arguments, servers):
    addresses = ",".join(node.address for node in servers)
    return await asyncio.to_thread(CliRunner().invoke, app, [*arguments, "--server", addresses])


def answer_as(
    node: Node,
    name: str,
    *,
    leader: str,
    connected: Sequence[str] = ("n0", "n1", "n2"),
    addresses: Sequence[str] = (NO_ROUTE,) * 3,
) -> None:
    members = [
        Member(node=f"n{number}", address=address, votes=True, connected=f"n{number}" in connected)
        for number, address in enumerate(addresses)
    ]
    status = NodeStatus(node=name, role=LEADER if name == leader else FOLLOWER, leader=leader, term=4, members=members)

    async def serve(request: bytes, context: Any) -> bytes:
        return status.SerializeToString()

    node.answers["Status"] = serve


async def konik_at(node: Node, *arguments: str) -> Any:
    return await asyncio.to_thread(CliRunner().invoke, app, [*arguments, "--server", node.address])
