"""The applications that a release has left waiting finish with today's nodes, and with either SDK."""

import sys

import pytest

from tests.processes.server_processes import Cluster
from tests.releases import finishing, nodes, stored
from tests.releases.applications import launcher
from tests.releases.cases import newest
from tests.releases.history import LAST_RELEASE, SINCE_0_3, release
from tests.releases.test_data import cluster_id, prepare

pytestmark = pytest.mark.slow


def cases():
    """`test_data.py` finishes all applications of the last release, on two partitions."""
    yield pytest.param(LAST_RELEASE, "directory", ["features", "queues", "claims"], False, id="quick")
    for commit in SINCE_0_3:
        for source, has_old_sdk in (("directory", False), ("backup", False), ("directory", True)):
            id = f"{commit}-{'old-sdk' if has_old_sdk else source}"
            names = launcher.recorded(commit, source)
            yield pytest.param(commit, source, names, has_old_sdk, id=id, marks=pytest.mark.fuzz)


@pytest.mark.parametrize(("commit", "source", "names", "has_old_sdk"), list(cases()))
def test_recorded_applications_finish_with_the_right_results(commit, source, names, has_old_sdk, tmp_path):
    config = stored.single_node(tmp_path, cluster_id=cluster_id(source))
    prepare(config, commit, source)
    python = release(commit).python if has_old_sdk else sys.executable
    with stored.serving(config, finishing.LATER) as api:
        stored.wait_for_newest_version(api)
        launcher.run("finish", api.address, stored.unpack_files(commit, tmp_path), names, python)


@pytest.mark.parametrize("commit", newest(SINCE_0_3))
def test_a_release_finishes_what_todays_sdk_has_started_on_its_node(commit, tmp_path):
    """Workers are upgraded one at a time too, so old ones must read the envelopes, checkpoints and rows of new ones."""
    old, names = release(commit), [each for each in launcher.recorded(commit, "backup") if each != "assistants"]
    with Cluster(tmp_path, size=1) as cluster:
        with nodes.serving(cluster, finishing.EPOCH, "--bootstrap", command=(old.konik, "server")) as api:
            launcher.run("start", api.address, tmp_path / "files", names)
        with nodes.serving(cluster, finishing.LATER, command=(old.konik, "server")) as api:
            launcher.run("finish", api.address, tmp_path / "files", names, old.python)
