"""Operators' commands through one address that is not a member's own, such as a forwarded port."""

import json
from typing import Any

import pytest

from konik.api.pb.cluster_pb2 import ChangeOfMembers
from tests.unit.sdk.cli.scripted_nodes import NO_ROUTE, answer_as, konik_at
from tests.unit.sdk.conftest import Node

pytestmark = pytest.mark.asyncio


async def roles(node: Node) -> Any:
    status = json.loads((await konik_at(node, "status", "-o", "json")).stdout)
    return status["leader"], [(member["role"], member["reported_by"]) for member in status["members"]]


async def test_members_without_a_route_are_shown_as_the_reached_node_sees_them(nodes: list[Node]) -> None:
    answer_as(nodes[0], "n0", leader="n1", connected=("n0", "n1"))
    assert await roles(nodes[0]) == ("n1", [("follower", None), ("leader", "n0"), ("unreachable", None)])
    assert "n1: no route from here. Shown as reported by n0." in (await konik_at(nodes[0], "status")).stdout
    assert "leader" in (await konik_at(nodes[0], "member", "list")).stdout


async def test_a_silent_member_is_unreachable_if_this_client_can_dial_other_members(nodes: list[Node]) -> None:
    addresses = [nodes[0].address, nodes[1].address, NO_ROUTE]
    for number in (0, 1):
        answer_as(nodes[number], f"n{number}", leader="n1", addresses=addresses)
    assert await roles(nodes[0]) == ("n1", [("follower", None), ("leader", None), ("unreachable", None)])


async def test_a_node_without_a_leader_vouches_for_no_other(nodes: list[Node]) -> None:
    answer_as(nodes[0], "n0", leader="")
    assert await roles(nodes[0]) == ("", [("follower", None), ("unreachable", None), ("unreachable", None)])


async def test_the_answer_of_one_node_is_not_shown_for_all_that_advertise_the_same_address(nodes: list[Node]) -> None:
    answer_as(nodes[0], "n0", leader="n0", addresses=[nodes[1].address] * 3)
    answer_as(nodes[1], "n0", leader="n0", addresses=[nodes[1].address] * 3)
    assert [role for role, _ in (await roles(nodes[0]))[1]].count("leader") == 1


async def test_members_are_changed_through_a_port_that_is_forwarded_to_the_leader(nodes: list[Node]) -> None:
    async def done(request: bytes, context: Any) -> bytes:
        return ChangeOfMembers(done=True).SerializeToString()

    answer_as(nodes[0], "n0", leader="n0")
    nodes[0].answers.update(AddMember=done, RemoveMember=done)
    for change in ("add", "remove"):
        result = await konik_at(nodes[0], "member", change, "n2")
        assert result.exit_code == 0, result.output


@pytest.mark.parametrize("command", [("member", "remove", "n2"), ("leader", "transfer")])
async def test_a_command_for_the_leader_says_which_node_to_connect_to(
    nodes: list[Node], command: tuple[str, ...]
) -> None:
    answer_as(nodes[0], "n0", leader="n1")
    result = await konik_at(nodes[0], *command)
    assert result.exit_code == 1 and "Forward a port to n1" in " ".join(result.output.split())
