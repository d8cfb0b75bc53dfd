"""Adds and removes members. The request is repeated at the current leader until the change is complete."""

import asyncio
from collections.abc import Awaitable, Callable
from contextlib import suppress

import grpc
from google.protobuf.message import Message

from konik.api.pb.cluster_pb2 import AddMemberRequest, ChangeOfMembers, RemoveMemberRequest
from konik.sdk.admin.leadership import route_to_leader, transfer_leadership
from konik.sdk.admin.node_calls import call_node
from konik.sdk.admin.partitions import plan_rebalance
from konik.sdk.admin.status import ClusterStatus, cluster_status
from konik.sdk.client.async_client import Client
from konik.sdk.errors import FailedPrecondition, KonikError

ADD = "/konik.v1.Cluster/AddMember"
REMOVE = "/konik.v1.Cluster/RemoveMember"
TIMEOUT_S = 120.0
"""Long enough for a new member to copy the state."""
ASK_EVERY_S = 0.2
REPLICAS_DEFAULT = 3
"""The number of replicas that is assumed while no leader reports it."""
CALL_S = 5.0

OnProgress = Callable[[str], None]


class NotChanged(KonikError):
    """The membership change did not complete in time."""


async def add_member(
    client: Client, node: str, timeout_s: float = TIMEOUT_S, progress: OnProgress = lambda _: None
) -> ClusterStatus:
    """Adds a node that was started with --join, and returns the cluster's status once the node is a voter.

    The node replaces an earlier member of the same name. `progress` receives the reason for waiting. Raises NotChanged,
    with that reason, after `timeout_s`.
    """
    request = AddMemberRequest(node=node)
    what, waiting_for = f"add {node}", "it is catching up with the leader"

    async def ask(found: ClusterStatus) -> tuple[bool, str]:
        return await _ask(client, found, ADD, request, waiting_for)

    return await _until(client, ask, lambda found: _votes(found, node), what, timeout_s, progress)


async def replicas_without(client: Client, node: str) -> tuple[int, int]:
    """Returns how many replicas the cluster has nodes for now, and without `node`, up to the wanted number."""
    found = await cluster_status(client)
    nodes, wanted = {member.node for member in found.members}, REPLICAS_DEFAULT
    if found.leader:
        with suppress(KonikError):  # The removal reports the cause itself.
            plan = await plan_rebalance(client)
            nodes |= {each.node for each in plan.nodes if each.replicas}  # A recovery may have left these behind.
            nodes -= {each.node for each in plan.nodes if each.draining and each.node != node}
            wanted = plan.replicas
    return min(wanted, len(nodes)), min(wanted, len(nodes - {node}))


async def remove_member(
    client: Client, node: str, timeout_s: float = TIMEOUT_S, progress: OnProgress = lambda _: None
) -> ClusterStatus:
    """Removes a member, and returns the cluster's new status. A leader first transfers its leadership.

    Raises NotChanged, with the reason, after `timeout_s`.
    """
    request = RemoveMemberRequest(node=node)
    what, waiting_for = f"remove {node}", "the change is not committed yet"

    async def ask(found: ClusterStatus) -> tuple[bool, str]:
        # The node stops when it is removed, and may be the only one whose address the client was given.
        client.servers.add(member.route for member in found.members if member.route)
        if found.leader == node and len(found.members) > 1:
            try:
                found = await transfer_leadership(client)
            except FailedPrecondition as refusal:  # No other member is fit to lead yet.
                return False, str(refusal)
        return await _ask(client, found, REMOVE, request, waiting_for)

    return await _until(client, ask, lambda _: True, what, timeout_s, progress)


def _votes(found: ClusterStatus, node: str) -> bool:
    """Whether the node is a voter. Its own answer is preferred, since others may mean its predecessor of that name."""
    member = next((member for member in found.members if member.node == node), None)
    source = None if member is None else member.answer or member.witness
    return source is not None and any(each.node == node and each.votes for each in source.members)


async def _until(
    client: Client,
    ask: Callable[[ClusterStatus], Awaitable[tuple[bool, str]]],
    holds: Callable[[ClusterStatus], bool],
    what: str,
    timeout_s: float,
    progress: OnProgress,
) -> ClusterStatus:
    reason = "the cluster has no leader at the moment"
    try:
        async with asyncio.timeout(timeout_s):
            while True:
                found = await cluster_status(client)
                if found.leader:
                    done, reason = await ask(found)
                    if done:
                        found = await cluster_status(client)
                        if holds(found):
                            return found
                progress(reason)
                await client.clock.sleep(ASK_EVERY_S)
    except TimeoutError:
        raise NotChanged(f"could not {what} within {timeout_s:.0f} s: {reason}") from None


async def _ask(client: Client, found: ClusterStatus, path: str, request: Message, waiting_for: str) -> tuple[bool, str]:
    """Sends the request to the leader. Returns whether the change is complete, and otherwise the reason."""
    answer = await call_node(client, route_to_leader(found), path, request, ChangeOfMembers, CALL_S)
    if isinstance(answer, ChangeOfMembers):
        return answer.done, waiting_for
    if answer.code not in (grpc.StatusCode.FAILED_PRECONDITION, grpc.StatusCode.UNAVAILABLE):
        raise answer
    return False, answer.message or "the leader cannot be reached"
