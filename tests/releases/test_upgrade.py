"""Upgrades real nodes of the last release, and of format 0, as docs/operations/upgrading.md describes.

The tests export the releases from git history. `test_full_stop.py` upgrades every release from format 1 on.
"""

import subprocess
from contextlib import closing

import pytest

from konik.statemachine.version import KNOWN
from tests.polling import eventually
from tests.processes.callers import GO, Callers, assert_states_agree
from tests.processes.published_client import PublishedClient
from tests.processes.server_processes import SERVER, Cluster
from tests.releases import finishing, stored
from tests.releases.api import Api
from tests.releases.clusters import (
    KONIK,
    SECONDS_MAX,
    WORKFLOW,
    assert_no_errors,
    deploy,
    old_cluster,
    sagas,
    start,
    versions,
)
from tests.releases.history import FORMAT_0, LAST_RELEASE, release
from tests.releases.record_data import PROGRAMS
from tests.releases.recording import questions, scenario
from tests.samples import fuzzed

QUICK_RUNS = 10


@pytest.mark.slow
def test_konik_server_migrates_a_single_node_of_format_0(tmp_path):
    with Cluster(tmp_path, size=1) as cluster:
        (node,) = cluster.nodes
        stored.unpack_directory(FORMAT_0, node.data)
        start(cluster)
        with closing(Api(node.client)) as api:
            assert api.call("GetWfRun", id="b-completed")["status"] == "COMPLETED"
        assert node.logged("migrated the data directory from format 0")


@pytest.mark.slow
@pytest.mark.parametrize(("partitions", "runs"), [(1, QUICK_RUNS), *fuzzed((1, 50), (2, 50))])
def test_three_nodes_of_the_last_release_are_upgraded_one_at_a_time_under_load(partitions, runs, tmp_path):
    settings = {"checkpoint_commands": max(100, 4 * runs), "log_tail_entries": 0}
    with old_cluster(LAST_RELEASE, tmp_path, partitions, **settings) as cluster:
        start(cluster, "--bootstrap")
        deploy(cluster)
        batches = []
        with sagas(cluster, is_light=runs == QUICK_RUNS) as wait_for_more_sagas:
            for node in cluster.nodes:
                wait_for_more_sagas()
                assert versions(cluster) == {KNOWN - 1}
                with Callers(
                    [each.client for each in cluster.nodes if each is not node], WORKFLOW, event=GO
                ) as callers:
                    node.terminate()
                    for _ in range(10 * partitions):  # The log is cut meanwhile, so the node needs a snapshot.
                        callers.wait_for_more(runs)
                    if runs == QUICK_RUNS:
                        callers.stop()  # They would use both cores while the node starts. The sagas continue.
                    node.start(command=SERVER)
                    cluster.whole(SECONDS_MAX)
                    wait_for_more_sagas()
                assert callers.failures == []
                batches.append(callers)
                if runs > QUICK_RUNS:  # Most of the test's time goes into reaching the next checksum.
                    assert_states_agree(cluster, WORKFLOW)
            eventually(lambda: versions(cluster) == {KNOWN}, "the version rises")
            wait_for_more_sagas()
            if runs > QUICK_RUNS:
                assert_states_agree(cluster, WORKFLOW)
        assert cluster.nodes[0].logged_since_start("state installed")
        assert_no_errors(cluster)
        with PublishedClient(cluster.addresses[0]) as client:
            assert [batch.lost(client) for batch in batches] == [set()] * 3


@pytest.mark.slow
def test_three_nodes_of_format_0_are_upgraded_with_a_full_stop(tmp_path):
    old, backup = release(FORMAT_0), tmp_path / "upgrade.backup"
    with old_cluster(FORMAT_0, tmp_path / "nodes") as cluster:
        start(cluster, "--bootstrap")
        deploy(cluster)
        subprocess.run([old.python, PROGRAMS / "graphs.py", cluster.addresses[0]], check=True)
        with closing(Api(cluster.addresses[0])) as api:
            scenario.before_restart(api, has_functions=False)
            answers = questions.answers(api)
        subprocess.run([old.konik, "backup", backup, "--server", ",".join(cluster.addresses)], check=True)
        for node in cluster.nodes:
            node.terminate()

        first = cluster.nodes[0]
        first.start(command=SERVER)
        assert first.ended(SECONDS_MAX) == 1
        assert first.logged_since_start("cannot be upgraded one node at a time")

        cluster.configure(cluster_id="upgraded")
        for node in cluster.nodes:
            node.data.rename(node.data.with_name(f"{node.name}.format0"))
            subprocess.run([*KONIK, "restore", backup, "--config", node.configuration], check=True)
            node.command = SERVER
        start(cluster)
        for node in cluster.nodes:
            with closing(Api(node.client)) as api:
                stored.assert_same_answers(api, FORMAT_0, answers)
        with closing(Api(first.client)) as api:
            api.work("reserve")
            api.send("a-queued-0", "paid", "after the upgrade")
            api.work("ship")
            assert api.call("GetWfRun", id="a-queued-0")["status"] == "COMPLETED"
        assert_states_agree(cluster, WORKFLOW)
        assert_no_errors(cluster)

        cluster.kill()  # The way back.
        cluster.configure()
        for node in cluster.nodes:
            node.data.rename(node.data.with_name(f"{node.name}.format1"))
            node.data.with_name(f"{node.name}.format0").rename(node.data)
            node.start(command=(old.konik, "server"))
        cluster.whole(SECONDS_MAX)
        with closing(Api(first.client)) as api:
            assert {"id": "a-queued-0"} in finishing.runs(api, status="RUNNING")


@pytest.mark.slow
def test_a_new_node_does_not_form_a_cluster_with_nodes_of_format_0(tmp_path):
    with old_cluster(FORMAT_0, tmp_path) as cluster:
        *old, new = cluster.nodes
        new.command = SERVER
        for node in cluster.nodes:
            node.bootstrap()
        cluster.leader()
        deploy(cluster)
        with Callers([node.client for node in old], WORKFLOW, event=GO) as callers:
            eventually(lambda: all(node.figures.mark_index for node in old), "a state checksum", SECONDS_MAX)
        assert callers.failures == []
        eventually(lambda: new.logged("runs a release before 0.8.0"), "the new node refuses a peer", SECONDS_MAX)
        assert (new.figures.leader, new.figures.commit_index) == ("", 0)


@pytest.mark.slow
def test_a_single_node_of_format_0_that_is_killed_under_load_loses_nothing(tmp_path):
    with old_cluster(FORMAT_0, tmp_path, size=1, checkpoint_commands=700) as cluster:
        (node,) = cluster.nodes
        start(cluster, "--bootstrap")
        deploy(cluster)
        with Callers(cluster.addresses, WORKFLOW, event=GO, each=4) as callers:
            callers.wait_for_more(1_000)
            node.kill()
        node.start(command=SERVER)
        cluster.whole(SECONDS_MAX)
        with PublishedClient(node.client) as client:
            assert callers.lost(client) == set()
        assert_no_errors(cluster)
