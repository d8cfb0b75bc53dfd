"""The trailer `konik-cluster`, from which Konik's client learns which cluster it has reached, and its other nodes.

Its value is the id of the founding, followed by addresses, with spaces between them. gRPC's health check has the id
too, so a client can test an address before it sends a token to it.
"""

from functools import lru_cache
from typing import Final

from konik.api.pb.founding_pb2 import Founding
from konik.api.pb.internal_pb2 import ConfigureCluster
from konik.cluster.links.partitions import ClusterPartitions
from konik.cluster.links.roster import ClusterRecords
from konik.server.auth.callers import Listener

CLUSTER: Final = "konik-cluster"

NODES_MAX: Final = 4
"""A client needs only one that works, and every response has the trailer."""

Trailers = tuple[tuple[str, str], ...]


def announcement(partitions: ClusterPartitions, listener: Listener | None = None) -> Trailers:
    """Returns the trailer, or none before the cluster has an id. With `listener`, it has addresses on that one."""
    records, config = partitions.records, partitions.config
    return _announcement(records, config.cluster_id, config.node, listener) if records.founding else ()


@lru_cache(maxsize=64)
def _announcement(records: ClusterRecords, name: str, node: str, listener: Listener | None) -> Trailers:
    founding = Founding.FromString(records.founding)
    if founding.name != name:  # A restored cluster has its predecessor's until it has had a leader.
        return ()
    others = (each for each in ConfigureCluster.FromString(records.members).members if each.node != node)
    named = () if listener is None else (listener.address_of(f"{each.host}:{each.port}") for each in others)
    addresses = [each for each in dict.fromkeys(named) if each is not None and each.isascii()]
    return ((CLUSTER, " ".join([founding.id, *addresses[:NODES_MAX]])),)
