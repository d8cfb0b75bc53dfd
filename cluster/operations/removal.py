"""Tells a removed node that it was removed, and lets this node learn the same about itself.

A removed node gets no further entries, but keeps dialling the members that it knows. They answer with a notice instead
of a Hello. The node therefore also learns of a removal that happened while it was down or cut off.
"""

import structlog

from konik.cluster.peers import removal
from konik.cluster.replica.replica import Replica

log = structlog.get_logger()


def register(replica: Replica) -> None:
    """Makes a replica of partition 0 send and accept notices of removal."""

    def on_removed(peer: str, directory: bytes, index: int) -> None:
        config, own = replica.config, replica.journal.identity.directory
        # The notice may be about an earlier data directory of this node, or the node may have been added again since.
        if directory != own or members.is_member_at(index) or removal.is_removed(config):
            return
        try:
            removal.record(config)
        except OSError as error:  # The next notice repeats this.
            replica.transport.connection_errors.warn(peer, f"this node was removed, and cannot record that: {error}")
        if removal.is_removed(config):
            log.warning(f"this node was removed from the cluster, and stops; {removal.advice(config)}", told_by=peer)

    members = replica.services.maintenance.members
    replica.transport.removed_at = members.removed_at
    replica.transport.on_removed = on_removed
