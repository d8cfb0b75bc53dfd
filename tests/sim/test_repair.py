"""A state that differs from the majority's is replaced by a snapshot, on a leader as on a follower."""

from pathlib import Path

import pytest
from structlog.testing import capture_logs

from konik.api.pb.event_requests_pb2 import PutExternalEventDefRequest
from konik.cluster.maintenance.repair import WRONG
from konik.statemachine import limits
from konik.statemachine.storage import keys
from tests.sim.clients import Call
from tests.sim.nodes import Nodes

SECONDS = 6.0


@pytest.mark.parametrize("leads", [True, False])
def test_a_state_that_differs_from_the_others_is_replaced(
    leads: bool, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(limits, "CHECKSUM_EVERY_ENTRIES", 10)
    cluster = Nodes(1, tmp_path)
    cluster.compares_states = False
    corrupted = keys.META + b"corrupt"
    with capture_logs() as lines:
        for node in cluster.nodes:
            node.start()
        cluster._define()
        (leader,) = cluster.leaders()
        wrong = leader if leads else next(node for node in cluster.nodes if node is not leader)
        wrong.store.put(corrupted, b"")
        for number in range(20):
            Call(cluster, "PutExternalEventDef", PutExternalEventDefRequest(name=f"e{number}"), lambda _: None).send()
            cluster.world.run(cluster.world.now + 0.1)
        cluster._until(lambda: wrong.store.get(corrupted) is None, SECONDS, lambda: "the state was not replaced")
    assert [line["event"] for line in lines].count(WRONG) == 1
    assert not leads or wrong not in cluster.leaders()
