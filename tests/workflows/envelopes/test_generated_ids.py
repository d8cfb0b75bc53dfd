"""With `random_run_ids`, ids differ from their first digits on, whether the cluster or a program generates them."""

import os
import subprocess
import sys
from datetime import timedelta
from functools import partial
from typing import Annotated

import pytest

from konik.api.pb.internal_pb2 import ConfigureCluster
from konik.sdk import SettingError, Stored, SyncClient, run_id, spawn, task, workflow
from konik.sdk.outbox.commands import Start
from konik.statemachine import meta
from konik.testing import Cluster
from tests.earlier_versions import cluster_of_version
from tests.processes.server_processes import Cluster as Nodes
from tests.workflows.restored_clusters import new_cluster, restored

SECOND = timedelta(seconds=1)
COUNT = 4


@task
def job() -> None:
    pass


@workflow
def invoice() -> str:
    return run_id()


@workflow
def spawning() -> str:
    return spawn(invoice)


@workflow
def scanned(scan: Annotated[bytes, Stored()]) -> None:
    pass


def are_random(generate):
    return len({generate()[:8] for _ in range(COUNT)}) == COUNT


def next_firing(cluster):
    cluster.skip(SECOND)
    return max(cluster.runs(invoice), key=lambda run: run.read().start_time.seconds).result


STARTS = {
    "workflow": lambda client: client.start(invoice).id,
    "job": lambda client: client.start(job).id,
    "stored argument": lambda client: client.start(scanned, b"scan").id,
    "spawned": lambda client: client.start(spawning).result(),
    "triggered": lambda client: client.start(invoice.every("0 0 1 1 *")).trigger().id,
}


@pytest.mark.parametrize("is_on", [False, True])
def test_the_test_kit_and_the_outbox_follow_the_variable(is_on, monkeypatch):
    monkeypatch.setenv("KONIK_RANDOM_RUN_IDS", str(is_on))
    cluster = Cluster(spawning, scanned, job)
    for name, start in STARTS.items():
        assert are_random(partial(start, cluster.sync_client())) == is_on, name
    assert are_random(lambda: Start(invoice, (), {}, (), "default").id) == is_on
    cluster.sync_client().start(invoice.every(SECOND, id="often"))
    assert are_random(partial(next_firing, cluster)) == is_on


def test_another_value_of_the_variable_is_refused(monkeypatch):
    monkeypatch.setenv("KONIK_RANDOM_RUN_IDS", "random")
    with pytest.raises(SettingError, match="KONIK_RANDOM_RUN_IDS: 'random' is not a boolean"):
        Cluster()


@pytest.mark.parametrize("active", [5, 6])
@pytest.mark.usefixtures("any_version")
def test_the_setting_needs_version_6_and_can_be_turned_off(active):
    cluster = cluster_of_version(active)
    cluster.deploy(invoice)
    for is_on in (True, False):
        cluster.engine.call("konik.ConfigureCluster", ConfigureCluster(random_run_ids=is_on))
        assert are_random(lambda: cluster.start(invoice).result) == (is_on and active == 6)


def test_a_restored_cluster_repeats_the_random_id_of_a_scheduled_run():
    cluster = new_cluster()
    cluster.deploy(invoice)
    cluster.engine.call("konik.ConfigureCluster", ConfigureCluster(random_run_ids=True))
    cluster.sync_client().start(invoice.every(timedelta(days=1), id="daily"))
    copy = restored(cluster)
    copy.engine.view.delete(meta.MEMBERS_KEY)  # As `konik restore` does.
    for each in (cluster, copy):
        each.skip(timedelta(days=1))
    (run,), (repeated,) = cluster.runs(invoice), copy.runs(invoice)
    assert run.id == repeated.id


@pytest.mark.slow
def test_clients_and_the_command_line_follow_the_setting_of_the_node(tmp_path):
    with Nodes(tmp_path / "node", size=1, random_run_ids=True) as nodes:
        nodes.nodes[0].start("--bootstrap")
        with SyncClient(nodes.addresses) as client:
            client.deploy(spawning, scanned)
            command = [
                sys.executable,
                "-m",
                "konik.sdk.cli",
                "start",
                "scanned",
                "scan=a",
                "--server",
                *nodes.addresses,
            ]
            for _ in range(3):
                subprocess.run(command, env=os.environ | {"KONIK_OBJECTS": str(tmp_path / "objects")}, check=True)
            assert len({run.id[:8] for run in client.runs(scanned)}) == 3
            for name, start in STARTS.items():
                assert are_random(partial(start, client)), name
