"""What the commands that change a cluster say about their outcome."""

from typing import Any
from unittest.mock import AsyncMock

import grpc
import pytest

from konik.api.pb.cluster_pb2 import ChangeOfMembers, RebalancePlan
from konik.api.pb.splits_pb2 import Split
from konik.sdk.cli.commands import partition
from tests.unit.sdk.cli.scripted_nodes import always, answer_as, konik_at
from tests.unit.sdk.conftest import Node

pytestmark = pytest.mark.asyncio


@pytest.fixture
def leader(nodes: list[Node]) -> Node:
    answer_as(nodes[0], "n0", leader="n0", addresses=[nodes[0].address])
    return nodes[0]


@pytest.mark.parametrize(
    ("name", "said"),
    [("n1", "n1 is no longer a member"), ("n9", "there is no member n9, so nothing was removed; members are n0, n1")],
)
async def test_a_removal_succeeds_and_says_whether_the_node_was_a_member(
    nodes: list[Node], name: str, said: str
) -> None:
    for number in (0, 1):
        answer_as(nodes[number], f"n{number}", leader="n0", addresses=[nodes[0].address, nodes[1].address])
    nodes[0].answers["RemoveMember"] = always(ChangeOfMembers(done=True))
    result = await konik_at(nodes[0], "member", "remove", name)
    assert (result.exit_code, result.stdout) == (0, f"{said}\n")


async def test_the_removal_of_a_leader_continues_after_a_refused_transfer(nodes: list[Node]) -> None:
    def lead(name: str) -> None:
        for number in (0, 1):
            answer_as(nodes[number], f"n{number}", leader=name, addresses=[nodes[0].address, nodes[1].address])

    async def refuse(request: bytes, context: Any) -> None:
        lead("n1")
        await context.abort(grpc.StatusCode.FAILED_PRECONDITION, "n1 has a backlog of entries to apply")

    lead("n0")
    nodes[0].answers["TransferLeadership"] = refuse
    nodes[1].answers["RemoveMember"] = always(ChangeOfMembers(done=True))
    result = await konik_at(nodes[0], "member", "remove", "n0")
    assert (result.exit_code, result.stdout) == (0, "n0 is no longer a member\n")


@pytest.mark.parametrize(("is_running", "said"), [(True, "no further move starts"), (False, "no rebalance is running")])
async def test_stop_says_whether_a_rebalance_was_running(leader: Node, is_running: bool, said: str) -> None:
    leader.answers["Rebalance"] = always(RebalancePlan(rebalancing=is_running))
    result = await konik_at(leader, "rebalance", "--stop")
    assert result.exit_code == 0 and result.stdout.startswith(said)


@pytest.mark.parametrize("new", [1, 2])
async def test_the_first_split_advises_a_restart(leader: Node, new: int, monkeypatch: pytest.MonkeyPatch) -> None:
    leader.answers["GetServerVersion"] = always(Split())
    monkeypatch.setattr(partition, "_running_split", AsyncMock(return_value=None))
    monkeypatch.setattr(partition, "_split", AsyncMock(return_value=Split(new_partition=new, end_slot=1)))
    result = await konik_at(leader, "partition", "split", "0", "--yes")
    assert result.exit_code == 0 and ("restart the nodes one at a time" in result.stderr) == (new == 1)


async def test_a_suggestion_keeps_its_question_mark(leader: Node) -> None:
    assert "Did you mean 'partition'? See `" in (await konik_at(leader, "partitions")).stderr


async def test_a_node_without_a_leader_is_not_reported_as_silent(leader: Node, monkeypatch: pytest.MonkeyPatch) -> None:
    async def serve(request: bytes, context: Any) -> bytes:
        if ("konik-read", "stale") not in tuple(context.invocation_metadata()):
            await context.abort(grpc.StatusCode.UNAVAILABLE, "no leader")
        return b""

    monkeypatch.setattr("konik.sdk.cli.servers.ANSWER_S", 0.01)
    leader.answers["GetServerVersion"] = serve
    result = await konik_at(leader, "partition", "split", "0", "--yes")
    assert result.exit_code == 1 and f"{leader.address} answers, but no leader could be reached" in result.stderr
