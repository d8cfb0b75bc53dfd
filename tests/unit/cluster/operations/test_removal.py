"""A node stops only on a notice of removal that is about its own directory, and that its log does not disprove."""

from types import SimpleNamespace

import pytest

from konik.cluster.operations.removal import register
from konik.cluster.peers import removal

OWN, OTHER = b"a" * 16, b"b" * 16
COMMITTED = 100


@pytest.mark.parametrize(
    ("directory", "index", "stops"),
    [(OWN, COMMITTED + 1, True), (OTHER, COMMITTED + 1, False), (OWN, COMMITTED, False)],
    ids=["its own removal", "an earlier directory of the node", "a stale peer"],
)
def test_which_notice_stops_a_node(tmp_path, directory, index, stops):
    members = SimpleNamespace(removed_at=None, is_member_at=lambda index: index <= COMMITTED)
    replica = SimpleNamespace(
        config=SimpleNamespace(data_dir=tmp_path, cluster_id="c"),
        journal=SimpleNamespace(identity=SimpleNamespace(directory=OWN)),
        services=SimpleNamespace(maintenance=SimpleNamespace(members=members)),
        transport=SimpleNamespace(),
    )
    register(replica)
    replica.transport.on_removed("peer", directory, index)
    assert removal.is_removed(replica.config) == stops
