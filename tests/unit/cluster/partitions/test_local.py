"""The refusals of the replica in this process."""

from unittest.mock import AsyncMock, Mock

import pytest

from konik.cluster.callers.proposer import NO_LEADER, no_leader
from konik.cluster.partitions import local
from konik.cluster.replica.frontend import Call
from konik.statemachine.entry import refused
from konik.statemachine.rejection import Code
from konik.statemachine.topology import routing

NO_LEADER_OF_0 = (
    "no leader of partition 0 could be reached; try again. If this lasts, most of its replicas are down, cut off or "
    "without their data, and `konik health` says what to do"
)


@pytest.mark.asyncio
@pytest.mark.parametrize(
    ("table", "message"),
    [
        (routing.SINGLE, NO_LEADER.message),
        (routing.Routing(routing.even([[], ["a"]])), NO_LEADER_OF_0),
    ],
)
async def test_a_missing_leader_is_reported_with_its_partition_if_there_are_several(monkeypatch, table, message):
    refuse, node = AsyncMock(return_value=NO_LEADER), Mock()
    monkeypatch.setattr(local, "Frontend", lambda _: Mock(command=refuse, query=refuse))
    node.services.machine.routing, node.services.draining = table, False
    node.services.callers.reader.authorise.return_value = None
    replica, call = local.LocalPartition(node), Call("GetWfRun", "t", "ada")
    replica.operations |= {"returns": refuse, "raises": AsyncMock(side_effect=no_leader())}
    calls = replica.command(call, b"", None), replica.query(call, b"", None)
    for asking in (*calls, replica.operate("returns", b""), replica.operate("raises", b"")):
        assert await asking == NO_LEADER._replace(message=message)


@pytest.mark.asyncio
@pytest.mark.parametrize("code", [Code.PERMISSION_DENIED, Code.UNIMPLEMENTED])
@pytest.mark.parametrize("is_still_refused", [False, True])
async def test_a_replica_catches_up_before_it_refuses_a_call_because_of_its_state(monkeypatch, code, is_still_refused):
    refusal, node = refused(code, "according to an old state"), Mock()
    monkeypatch.setattr(local, "Frontend", lambda _: Mock(catch_up=AsyncMock(return_value=None)))
    node.services.draining, current = False, refusal if is_still_refused else None
    node.services.callers.reader.authorise.side_effect = [refusal, current]
    assert await local.LocalPartition(node).admit(Call("TerminateWfRun", "t", "ada"), b"") == current


@pytest.mark.asyncio
@pytest.mark.parametrize(
    ("leader", "is_fenced", "message"),
    [("a", False, "partition 1 is starting"), (None, False, "no leader of partition 1"), ("a", True, "no leader of")],
)
async def test_an_empty_replica_is_starting_only_while_it_has_a_leader(monkeypatch, leader, is_fenced, message):
    node = Mock(store={})
    monkeypatch.setattr(local, "Frontend", Mock())
    monkeypatch.setattr(local, "START_SECONDS_MAX", 0.0)
    node.services.leader, node.services.draining = leader, False
    replica = local.LocalPartition(node, 1)
    replica.is_fenced = is_fenced
    assert (await replica.admit(Call("GetWfRun", "t", "ada"))).message.startswith(message)
