"""A pause that a release has stored keeps its meaning for the keys that have an override."""

import subprocess

import pytest

from konik.sdk import SyncClient
from konik.statemachine.version import KNOWN
from tests.polling import eventually
from tests.processes.commands import konik_in_process as konik
from tests.processes.server_processes import SERVER
from tests.releases.clusters import SECONDS_MAX, assert_no_errors, old_cluster, start, versions
from tests.releases.history import release
from tests.releases.recording import paused_limits
from tests.releases.recording.paused_limits import CANARIES, regions, roll_out
from tests.samples import fuzzed


@pytest.mark.slow
@pytest.mark.parametrize(("commit", "allowed"), [("cbccb435", 2), *fuzzed(("a70f04fc", 0))], ids=["0.3.0", "0.4.0"])
def test_overridden_keys_keep_running_or_waiting(commit, allowed, tmp_path):
    with old_cluster(commit, tmp_path, partitions=2, size=1) as cluster:
        (node,) = cluster.nodes
        start(cluster, "--bootstrap")
        assert int(subprocess.check_output([release(commit).python, paused_limits.__file__, node.client])) == allowed
        node.terminate()
        node.start(command=SERVER)
        cluster.whole(SECONDS_MAX)
        eventually(lambda: versions(cluster) == {KNOWN}, "the version rises")

        with SyncClient(cluster.addresses) as client:
            assert {client.limit(regions, key).concurrent for key in CANARIES} == {allowed}
            _, *runs = [client.start(roll_out, key) for key in ("other", *CANARIES)]
            if not allowed:
                konik(cluster, "limit", "set", "regions", "--concurrent", "0", "--except-overridden")
            assert [run.result(SECONDS_MAX) for run in runs] == list(CANARIES)
            eventually(lambda: client.limit(regions, "other").waiting == 1, "the other key waits")
        assert "paused, except" in konik(cluster, "limit", "list")
        assert_no_errors(cluster)
