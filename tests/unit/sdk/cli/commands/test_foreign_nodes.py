"""`konik status` lists only the members of one cluster, whatever addresses it is given."""

import json

import grpc
import pytest

from konik.api.pb.cluster_pb2 import LEADER
from tests.unit.sdk.cli.scripted_nodes import answer, konik, members, serve

pytestmark = pytest.mark.asyncio


async def shown(*servers):
    found = json.loads((await konik("status", "-o", "json", servers=servers)).stdout)
    return {each["node"]: each["role"] for each in found["members"]}, found["leader"], " ".join(found["ignored"])


@pytest.mark.parametrize(("disks", "ids"), [(("", ""), ("", "")), ("xy", ("dev", "dev")), (("", ""), "xy")])
async def test_a_node_of_another_cluster_is_ignored_even_with_a_members_name(nodes, disks, ids):
    a, b, foreign = nodes
    ours = members({"a": a, "b": b}, disks[0])
    serve(a, answer("a", ours, LEADER, cluster_id=ids[0]))
    serve(b, answer("b", ours, cluster_id=ids[0]))
    theirs = members({"b": foreign, "z": foreign}, disks[1])
    serve(foreign, answer("b", theirs, LEADER, term=50, commit_index=999, cluster_id=ids[1]))
    roles, leader, ignored = await shown(a, foreign)
    assert (roles, leader) == ({"a": "leader", "b": "follower"}, "a")
    assert ignored.startswith(f"{foreign.address} is b of another cluster")


async def test_a_foreign_node_at_a_members_address_does_not_answer_for_it(nodes):
    a, b, _ = nodes
    serve(a, answer("a", members({"a": a, "b": b}, "x"), LEADER))
    serve(b, answer("b", members({"b": b}, "y"), LEADER, term=50))
    assert (await shown(a))[:2] == ({"a": "leader", "b": "unreachable"}, "a")


@pytest.mark.parametrize("given", [(2,), (2, 0), (0, 1, 2)])
async def test_a_removed_node_is_not_listed_although_it_lists_itself(nodes, given):
    a, b, removed = nodes
    now = members({"a": a, "b": b}, "x")
    serve(a, answer("a", now, LEADER))
    serve(b, answer("b", now))
    serve(removed, answer("c", members({"a": a, "b": b, "c": removed}, "x"), commit_index=5))
    roles, _, ignored = await shown(*(nodes[each] for each in given))
    assert roles == {"a": "leader", "b": "follower"}
    assert "c, which is not a member" in ignored


async def test_a_node_that_has_lost_its_disk_is_empty_and_not_a_follower(nodes):
    a, b, _ = nodes
    serve(a, answer("a", members({"a": a, "b": b}, "x"), LEADER))
    serve(b, answer("b", members({"a": a}), term=0, commit_index=0, log_bytes=128))
    assert (await shown(b))[0] == {"a": "leader", "b": "empty"}


async def test_a_refusal_is_not_diagnosed_as_a_problem_of_the_network(nodes):
    serve(nodes[0], (grpc.StatusCode.UNAUTHENTICATED, "the token has expired"))
    assert (await konik("status", servers=nodes[:1])).output == "konik status: the token has expired\n"
