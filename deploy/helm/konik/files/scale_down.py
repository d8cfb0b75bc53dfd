"""Removes the members that a lower replicaCount is about to stop, or fails so that Helm changes nothing.

Members whose pods are gone still count towards the majority: three of five would stop at the next eviction.

Arguments: the number of nodes that stay, then NODE=HOST:PORT for every pod that the chart can have, in order. This is
part of the chart and not of the image, because the chart also runs the image of the previous release.
"""

import asyncio
import re
import socket
import sys
import urllib.request
from collections.abc import Mapping, Sequence
from contextlib import suppress

from konik.sdk import Client, KonikError, from_environment
from konik.sdk.admin.membership import remove_member
from konik.sdk.admin.status import cluster_status
from konik.sdk.transport.channels import host_and_port

HTTP_PORT = 1822
ALWAYS_RESOLVES = "kubernetes.default:443"
REMOVE_SECONDS_MAX = 240.0
"""Less than Helm's default timeout, so that Helm shows the reason."""


class Unsafe(Exception):
    """Scaling down would leave members without pods."""


async def scale_down(staying: Sequence[str], pods: Mapping[str, str]) -> None:
    """Removes all members but `staying`. `pods` has the address of each pod that exists. Raises Unsafe."""
    if not pods:
        return
    try:
        client = Client(**(from_environment() | {"servers": ",".join(pods.values())}))
        status = await cluster_status(client)
    except (KonikError, OSError) as error:
        _check_by_metrics(staying, pods, error)
        return
    surplus = {member.node for member in status.members} - set(staying)
    async with client:
        # Concurrently, so that no replica moves to a node that is removed next. The leader is removed last, because it
        # could otherwise transfer leadership to a node that is leaving.
        await asyncio.gather(*(_remove(client, node) for node in sorted(surplus - {status.leader})))
        if status.leader in surplus:
            await _remove(client, status.leader)


async def _remove(client: Client, node: str) -> None:
    print(f"removing {node} from the cluster", flush=True)
    try:
        await remove_member(client, node, REMOVE_SECONDS_MAX)
    except KonikError as error:
        raise Unsafe(f"{node} is still a member and could not be removed: {error}") from error


def _check_by_metrics(staying: Sequence[str], pods: Mapping[str, str], error: Exception) -> None:
    """Without an operator's certificate the members can only be counted."""
    counts = [count for node in staying if node in pods and (count := _count_members(pods[node])) is not None]
    if max(counts, default=0) > len(staying):
        raise Unsafe(f"the cluster still has {max(counts)} members, and this job cannot remove any: {error}")
    if not counts and pods.keys() - set(staying):
        raise Unsafe(f"the members are unknown: {error}")


def _count_members(address: str) -> int | None:
    url = f"http://{host_and_port(address)[0]}:{HTTP_PORT}/metrics"
    with suppress(OSError), urllib.request.build_opener(urllib.request.ProxyHandler({})).open(url, timeout=5) as page:
        if found := re.search(r"^konik_members(?:\{.*\})? (\d+)", page.read().decode(), re.MULTILINE):
            return int(found[1])
    return None


def _resolves(address: str) -> bool:
    try:
        socket.getaddrinfo(*host_and_port(address))
    except OSError:
        return False
    return True


def main(count: str, *pods: str) -> None:
    """Exits with the reason if scaling down to `count` nodes is not safe."""
    addresses = dict(pod.split("=") for pod in pods)
    staying = list(addresses)[: int(count)]
    existing = {node: address for node, address in addresses.items() if _resolves(address)}
    try:
        if not existing and not _resolves(ALWAYS_RESOLVES):
            raise Unsafe("the members are unknown, because DNS does not work in this pod")
        asyncio.run(scale_down(staying, existing))
    except Unsafe as error:
        sys.exit(
            f"Refusing to scale down to {count}: {error}. Remove each surplus member with `kubectl exec LEADER -- "
            "konik member remove NODE`, then try again. `--no-hooks` skips this check."
        )


if __name__ == "__main__":
    main(*sys.argv[1:])
