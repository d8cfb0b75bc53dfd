"""A destination that a real release wrote, without foundings, still restores and continues."""

import json
import shutil
import subprocess
import sys
import time
from contextlib import closing

import pytest

from konik.sdk.admin.backup_locations import Directory
from konik.sdk.admin.continuous_backup import owners
from konik.sdk.admin.continuous_backup.catalogue import shown
from konik.statemachine.version import KNOWN
from tests.polling import eventually
from tests.processes.commands import done
from tests.processes.server_processes import SERVER, Cluster
from tests.releases.api import Api
from tests.releases.clusters import SECONDS_MAX, WORKFLOW, deploy, old_cluster, start
from tests.releases.history import RELEASE_0_5, release

pytestmark = pytest.mark.slow

BEFORE_FOUNDINGS = RELEASE_0_5
WITH_SHORT_WAITS = """
import runpy
from konik.sdk.admin.continuous_backup import archiver, watch
archiver.CUT_EVERY_S, archiver.LOOK_EVERY_S, watch.QUIET_S = 0.3, 0.3, 3.0
runpy.run_module("konik.sdk.cli", run_name="__main__")
"""


def catalogue(destination):
    return owners.select(Directory(destination))[1]


def back_up_a_run(cluster, destination, run_id, konik=(sys.executable, "-c", WITH_SHORT_WAITS), options=()):
    """Starts the run once a base is stored, so that a restore must replay it from the log."""
    started_ms = 1000 * time.time()

    def is_following():
        assert follower.poll() is None
        return any(end_ms > started_ms for _, end_ms in catalogue(destination).periods())

    command = [*konik, "backup", destination, "--follow", "--server", cluster.addresses[0], *options]
    with subprocess.Popen(command) as follower:
        try:
            eventually(is_following, "a new time can be restored", SECONDS_MAX)
            with closing(Api(cluster.addresses[0])) as api:
                api.run(WORKFLOW, run_id)
            started_ms = 1000 * time.time()
            eventually(is_following, "the run is stored", SECONDS_MAX)
        finally:
            follower.terminate()
    assert follower.returncode == 0


def verified(destination, *flags):
    found = json.loads(done("backups", "verify", destination, "--output=json", *flags))
    return found["clusterId"], found["runs"]


def wait_for_version(node):
    eventually(lambda: node.figures.machine_version == KNOWN, "the version rises", SECONDS_MAX)


@pytest.fixture(scope="module")
def old(tmp_path_factory):
    """A stopped cluster of the release, with its backup in `destination`."""
    with old_cluster(BEFORE_FOUNDINGS, tmp_path_factory.mktemp("old"), size=1, cluster_id="old") as cluster:
        start(cluster, "--bootstrap")
        deploy(cluster)
        (destination := cluster.directory / "destination").mkdir()
        back_up_a_run(cluster, destination, "before", [release(BEFORE_FOUNDINGS).konik])
        cluster.nodes[0].terminate()
        yield cluster


@pytest.fixture
def destination(old, tmp_path):
    return shutil.copytree(old.directory / "destination", tmp_path / "destination")


def test_an_upgraded_cluster_continues_the_log_of_the_released_base(old, destination):
    (node,), bases = old.nodes, catalogue(destination).bases
    node.start(command=SERVER)
    old.whole(SECONDS_MAX)
    wait_for_version(node)
    back_up_a_run(old, destination, "after")
    node.kill()
    assert catalogue(destination).bases == bases
    assert verified(destination) == ("old", 2)


def test_a_restored_cluster_takes_over_and_keeps_the_earlier_times(destination, tmp_path):
    lost_at = shown(catalogue(destination).end_ms)
    with Cluster(tmp_path, size=1, cluster_id="restored") as cluster:
        (node,) = cluster.nodes
        done("restore", destination, "--config", node.configuration)
        start(cluster)
        wait_for_version(node)
        back_up_a_run(cluster, destination, "after", options=["--take-over", "restored"])
    assert verified(destination) == ("restored", 2)
    assert verified(destination, "--to", lost_at) == ("old", 1)
