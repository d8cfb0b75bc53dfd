"""The applications that a release has left waiting finish with today's nodes, and with either SDK."""

import sys

import pytest

from tests.processes.server_processes import Cluster
from tests.releases import finishing, nodes, stored
from tests.releases.applications import launcher
from tests.releases.history import SINCE_0_3, release
from tests.releases.test_data import cluster_id, prepare

THOROUGH = pytest.mark.thorough


@pytest.mark.parametrize(
    ("source", "names", "has_old_sdk"),
    [
        pytest.param("directory", ["features"], False, id="features"),
        pytest.param("directory", ["outboxes", "assistants", "jobs"], False, id="others", marks=THOROUGH),
        pytest.param("backup", launcher.NAMES["backup"], False, id="backup", marks=THOROUGH),
        pytest.param("directory", launcher.NAMES["directory"], True, id="old-sdk", marks=THOROUGH),
    ],
)
@pytest.mark.parametrize("commit", SINCE_0_3)
def test_recorded_applications_finish_with_the_right_results(commit, source, names, has_old_sdk, tmp_path):
    config = stored.single_node(tmp_path, cluster_id=cluster_id(source))
    prepare(config, commit, source)
    python = release(commit).python if has_old_sdk else sys.executable
    with stored.serving(config, finishing.LATER) as api:
        stored.wait_for_newest_version(api)
        launcher.run("finish", api.address, stored.unpack_files(commit, tmp_path), names, python)


@THOROUGH
@pytest.mark.parametrize("commit", SINCE_0_3)
def test_a_release_finishes_what_todays_sdk_has_started_on_its_node(commit, tmp_path):
    """Workers are upgraded one at a time too, so old ones must read the envelopes, checkpoints and rows of new ones."""
    old, names = release(commit), ("features", "outboxes")
    with Cluster(tmp_path, size=1) as cluster:
        with nodes.serving(cluster, finishing.EPOCH, "--bootstrap", command=(old.konik, "server")) as api:
            launcher.run("start", api.address, tmp_path / "files", names)
        with nodes.serving(cluster, finishing.LATER, command=(old.konik, "server")) as api:
            launcher.run("finish", api.address, tmp_path / "files", names, old.python)
