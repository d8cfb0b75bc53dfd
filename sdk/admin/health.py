"""Asks a cluster for its current problems. A node computes the list; this module chooses which node to ask."""

import asyncio
from collections.abc import Sequence

import grpc

from konik.api.pb.cluster_pb2 import HealthReport, HealthRequest, NodeStatus, Problem
from konik.sdk.admin.node_calls import call_node
from konik.sdk.admin.status import ClusterStatus, NoStatus, cluster_status
from konik.sdk.client.async_client import Client
from konik.sdk.errors import Unavailable
from konik.sdk.transport.failover import ELSEWHERE

HEALTH = "/konik.v1.Cluster/Health"
TIMEOUT_S = 60.0
"""A node takes several seconds to confirm a new problem, and longer if it waits for dead machines."""

PARTITION_UNAVAILABLE = "partition-unavailable"
CLUSTER_UNREACHABLE = "cluster-unreachable"
"""The only kind of problem that no node can report."""


async def cluster_health(client: Client) -> HealthReport:
    """Returns the problems, also if no node answers."""
    try:
        return await health_of(client, await cluster_status(client))
    except Unavailable as silence:
        if isinstance(silence, NoStatus) and (report := await _widest_report(client, silence.running)) is not None:
            return report
        problem = Problem(kind=CLUSTER_UNREACHABLE, message=silence.message, runbook="unreachable-node")
        problem.severity = Problem.CRITICAL
        return HealthReport(problems=[problem])


async def health_of(client: Client, status: ClusterStatus) -> HealthReport:
    """Asks the best connected member that can answer. Raises Unavailable if there is none."""
    routes = {each.route: each.answer for each in status.members if each.route and each.answer}
    for route in sorted(routes, key=lambda route: _reach(routes[route], status), reverse=True):
        if (report := await _ask(client, route)) is not None:
            return report
    raise Unavailable("Health", grpc.StatusCode.UNAVAILABLE, "no member has answered the health check")


def _reach(answer: NodeStatus, status: ClusterStatus) -> tuple[bool, bool, bool, int]:
    """A node that is cut off would report that all others are down. The leader reaches a majority.

    A node that refuses members as too old comes first, because no other node knows that reason.
    """
    refuses = any(member.is_too_old for member in answer.members)
    connections = sum(member.connected for member in answer.members)
    return refuses, answer.node == status.leader, bool(answer.leader), connections


async def _widest_report(client: Client, addresses: Sequence[str]) -> HealthReport | None:
    answers = await asyncio.gather(*(_ask(client, address) for address in addresses))
    reports = [each for each in answers if each is not None]
    return max(reports, key=lambda report: len(report.answered), default=None)


async def _ask(client: Client, address: str) -> HealthReport | None:
    """Returns the node's report, or None if another node may do better."""
    answer = await call_node(client, address, HEALTH, HealthRequest(), HealthReport, TIMEOUT_S)
    if isinstance(answer, HealthReport):
        return answer
    if answer.code not in ELSEWHERE:
        raise answer
    return None
