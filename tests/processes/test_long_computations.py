"""Real nodes in the middle of a long computation."""

import pytest

from konik.sdk import SyncClient, workflow
from tests.polling import eventually
from tests.processes.server_processes import Cluster

pytestmark = pytest.mark.slow

ROUNDS = 1_000_000


@workflow
def summing(rounds: int) -> int:
    total = 0
    for number in range(rounds):
        total += number
    return total


def test_a_follower_that_restarts_in_the_middle_computes_again_and_catches_up(tmp_path):
    with Cluster(tmp_path) as cluster, SyncClient(cluster.bootstrap().leader().client) as client:
        client.deploy(summing)
        follower, before = cluster.followers()[0], cluster.committed()
        run = client.start(summing, ROUNDS)
        eventually(lambda: cluster.committed() > before + 15, "some slices are done")
        follower.terminate()  # Its checkpoint has the allowance, and no session.
        follower.start()
        assert run.result() == sum(range(ROUNDS))
        cluster.whole()
        assert not any(node.logged("internal error") for node in cluster.running)
