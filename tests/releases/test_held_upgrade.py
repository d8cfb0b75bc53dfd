"""With `max_machine_version`, an operator tries the new nodes, and then finalises or returns to the release."""

import subprocess
from contextlib import closing

import pytest

from konik.cluster.config import ConfigurationError
from konik.statemachine.version import KNOWN
from tests.polling import eventually
from tests.processes.callers import GO, Callers, assert_states_agree
from tests.processes.commands import konik_in_process as konik
from tests.processes.health import until_problems
from tests.processes.published_client import PublishedClient
from tests.processes.server_processes import SERVER, Cluster
from tests.releases import finishing, stored
from tests.releases.api import Api
from tests.releases.clusters import (
    SECONDS_MAX,
    WORKFLOW,
    assert_no_errors,
    deploy,
    old_cluster,
    sagas,
    start,
    versions,
)
from tests.releases.history import LAST_RELEASE, release
from tests.samples import fuzzed


@pytest.mark.parametrize("value", [0, 2, KNOWN + 1, 0.5, "0.5.0", True])
def test_a_value_that_cannot_be_held_is_refused(value, tmp_path):
    with pytest.raises(ConfigurationError, match=f"max_machine_version: .* 3 to {KNOWN}, but not {value}: write"):
        stored.single_node(tmp_path, max_machine_version=value)


def test_random_run_ids_are_refused_with_the_only_version_that_cannot_give_them(tmp_path):
    for held in (4, 6):
        assert stored.single_node(tmp_path, max_machine_version=held, random_run_ids=True).random_run_ids
    with pytest.raises(ConfigurationError, match="random_run_ids has no effect"):
        stored.single_node(tmp_path, max_machine_version=5, random_run_ids=True)


@pytest.mark.slow
def test_a_single_node_holds_its_version_and_reports_a_hold_that_comes_too_late(tmp_path):
    with Cluster(tmp_path, size=1, max_machine_version=KNOWN - 1) as cluster:
        (node,) = cluster.bootstrap().nodes
        for held, active in ((KNOWN - 1, KNOWN - 1), (KNOWN, KNOWN), (KNOWN - 1, KNOWN)):
            node.terminate()
            cluster.configure(max_machine_version=held)
            cluster.start()
            deploy(cluster)  # A leader raises the version before it takes a command.
            assert node.figures.machine_version == active
        until_problems(cluster.addresses, "version-not-held node-1")


@pytest.mark.slow
@pytest.mark.parametrize("partitions", [1, *fuzzed(2)])
def test_a_held_cluster_returns_to_the_release_and_is_finalised_later(partitions, tmp_path):
    version, backup = KNOWN - 1, tmp_path / "backup"
    hold = "env", f"KONIK_MAX_MACHINE_VERSION={version}"
    old, held = (*hold, release().konik, "server"), (*hold, *SERVER)

    def roll(command, meanwhile=lambda: None):
        for node in cluster.nodes:
            assert versions(cluster) == {version}
            node.terminate()
            if node is first:
                meanwhile()
            node.start(command=command)
            cluster.whole(SECONDS_MAX)
        wait_for_more_sagas()

    def cut_logs():
        with callers:
            callers.wait_for_more(300 * partitions)

    with old_cluster(
        LAST_RELEASE, tmp_path / "nodes", partitions, checkpoint_commands=100, log_tail_entries=0
    ) as cluster:
        start(cluster, "--bootstrap")
        deploy(cluster)
        first, callers = cluster.nodes[0], Callers(cluster.addresses[1:], WORKFLOW, event=GO)
        with sagas(cluster, is_light=True) as wait_for_more_sagas:
            roll(held)
            assert f"holds node-1, node-2, node-3 at machine version {version}" in konik(cluster, "status")
            konik(cluster, "backup", str(backup))

            roll(old, meanwhile=cut_logs)
            assert first.logged_since_start("state installed"), "the release has read a held node's snapshot"
            assert_states_agree(cluster, WORKFLOW)

            roll(held)
            roll(SERVER)
            eventually(lambda: versions(cluster) == {KNOWN}, "the version rises")
            wait_for_more_sagas()
        assert_no_errors(cluster)
        with PublishedClient(first.client) as client:
            assert (callers.failures, callers.lost(client)) == ([], set())

    with old_cluster(LAST_RELEASE, tmp_path / "restored", partitions, size=1, cluster_id="restored") as cluster:
        (node,) = cluster.nodes
        subprocess.run([release().konik, "restore", backup, "--config", node.configuration], check=True)
        start(cluster)
        with closing(Api(node.client)) as api:
            assert finishing.runs(api, status="COMPLETED")
