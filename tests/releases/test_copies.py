"""This checkout and the last release take backups from each other's nodes. The upgrade tests exchange snapshots."""

import subprocess

import pytest

from konik.cluster.recovery.base import unpack_state
from tests.processes.server_processes import SERVER
from tests.releases.clusters import KONIK, SECONDS_MAX, deploy, old_cluster, start
from tests.releases.history import LAST_RELEASE, release


@pytest.mark.slow
def test_old_and_new_sides_exchange_backups(tmp_path):
    def back_up(name, *command):
        (directory := tmp_path / name).mkdir()
        file, counted_ms = directory / "backup", node.figures.last_backup_ms
        subprocess.run([*command, "backup", file, "--server", node.client], check=True, timeout=SECONDS_MAX)
        assert unpack_state(file, 0, directory).index and node.figures.last_backup_ms > counted_ms

    with old_cluster(LAST_RELEASE, tmp_path, size=1) as cluster:
        (node,) = cluster.nodes
        start(cluster, "--bootstrap")
        deploy(cluster)
        back_up("from an old node", *KONIK)
        node.terminate()
        node.start(command=SERVER)
        cluster.whole(SECONDS_MAX)
        back_up("by an old client", release().konik)
