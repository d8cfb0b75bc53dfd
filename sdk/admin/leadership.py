"""Transfers the leadership of a cluster, before maintenance or to move the leader close to its clients."""

import asyncio

from konik.api.pb.cluster_pb2 import TransferLeadershipRequest, TransferLeadershipResponse
from konik.sdk.admin.node_calls import call_node
from konik.sdk.admin.status import ClusterStatus, cluster_status
from konik.sdk.client.async_client import Client
from konik.sdk.errors import KonikError, RequestError

TRANSFER = "/konik.v1.Cluster/TransferLeadership"
TIMEOUT_S = 10.0
POLL_S = 0.02


class NotTransferred(KonikError):
    """The leadership did not move to the requested member."""


class LeaderUnreachable(KonikError):
    """The cluster has a leader, but this client can reach only other nodes."""


async def transfer_leadership(
    client: Client, to: str | None = None, timeout_s: float = TIMEOUT_S, *, partition: int = 0
) -> ClusterStatus:
    """Transfers a partition's leadership to the member `to`, or to any other, and returns the partition's status.

    Does nothing if `to` is already the leader. Raises NotTransferred if there is no leader, or if the leader has not
    changed within `timeout_s`. Raises a `RequestError` if the leader refuses.
    """
    before = (await cluster_status(client)).partition(partition)
    if not before.leader:
        what = f"partition {partition}" if partition else "the cluster"
        raise NotTransferred(f"{what} has no leader at the moment; check `konik status`")
    if before.leader == to:
        return before
    leader, request = route_to_leader(before), TransferLeadershipRequest(node=to, partition=partition)
    answer = await call_node(client, leader, TRANSFER, request, TransferLeadershipResponse, TIMEOUT_S)
    if isinstance(answer, RequestError):
        raise answer
    try:
        async with asyncio.timeout(timeout_s):
            while True:
                now = (await cluster_status(client)).partition(partition)
                # A new term ends the transfer even if another member was elected, which is reported below.
                if now.leader and (now.leader == to or now.term > before.term):
                    break
                await client.clock.sleep(POLL_S)
    except TimeoutError:
        raise NotTransferred(
            f"{before.leader} is still the leader after {timeout_s:.0f} s; is {to or 'another member'} up to date?"
        ) from None
    if to not in (None, now.leader):
        raise NotTransferred(f"{now.leader} was elected instead of {to}; try again")
    return now


def route_to_leader(found: ClusterStatus) -> str:
    """The address at which this client reaches the leader. Raises LeaderUnreachable if there is none."""
    leader = found.member(found.leader)
    if leader.route is None:
        raise LeaderUnreachable(
            f"this command needs the leader, {leader.node}, and its address {leader.address} cannot be reached from "
            f"here. Forward a port to {leader.node} and pass that with --server, or run the command next to the nodes"
        )
    return leader.route
