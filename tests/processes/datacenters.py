"""Starts three real nodes at different distances from each other."""

from konik.sdk import task
from tests.polling import eventually
from tests.processes.wide_area import WideArea

NEAREST_ROUND_TRIP_S = 0.03


@task
async def measure(text: str) -> int:
    return len(text)


def started(cluster, bits_per_s):
    near, middle, far = (node.name for node in cluster.nodes)
    cluster.configure(preferred_leaders=[near, middle])
    links = WideArea(
        cluster, {(near, middle): NEAREST_ROUND_TRIP_S, (near, far): 0.07, (middle, far): 0.05}, bits_per_s
    )
    cluster.bootstrap()
    eventually(lambda: is_leading(cluster.nodes[0]), "the preferred node leads", 60)
    return links


def is_leading(node):
    return (status := node.status()) is not None and status.leader == node.name
