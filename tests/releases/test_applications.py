"""The applications that a release has left waiting finish with today's nodes and SDK, or the last release's SDK."""

import sys

import pytest

from tests.processes.server_processes import Cluster
from tests.releases import finishing, nodes, stored
from tests.releases.applications import launcher
from tests.releases.history import LAST_RELEASE, SINCE_0_3, release
from tests.releases.sources import SOURCES, cluster_id, prepare

pytestmark = pytest.mark.slow


def cases():
    """`test_data.py` finishes all applications of the last release, on two partitions."""
    yield pytest.param(LAST_RELEASE, "directory", ["tail"], False, id="quick")
    for commit in SINCE_0_3:
        for source in SOURCES:
            names = launcher.recorded(commit, source)
            yield pytest.param(commit, source, names, False, id=f"{commit}-{source}", marks=pytest.mark.fuzz)
    names = launcher.recorded(LAST_RELEASE)
    yield pytest.param(LAST_RELEASE, "directory", names, True, id="old-sdk", marks=pytest.mark.fuzz)


@pytest.mark.parametrize(("commit", "source", "names", "has_old_sdk"), list(cases()))
def test_recorded_applications_finish_with_the_right_results(commit, source, names, has_old_sdk, tmp_path):
    config = stored.single_node(tmp_path, cluster_id=cluster_id(source), has_public=True)
    prepare(config, commit, source)
    python = release(commit).python if has_old_sdk else sys.executable
    with stored.serving(config, finishing.LATER) as api:
        stored.wait_for_newest_version(api)
        launcher.run("finish", api.address, stored.unpack_files(commit, tmp_path), names, python)


def test_the_last_release_finishes_what_todays_sdk_has_started(tmp_path):
    """Workers are upgraded one at a time too, so old ones must read the envelopes, checkpoints and rows of new ones."""
    names = [name for name in launcher.recorded(LAST_RELEASE, "backup") if name != "assistants"]
    with launcher.provide_secrets(Cluster(tmp_path, size=1, has_public=True)) as cluster:
        with nodes.serving(cluster, finishing.EPOCH, "--bootstrap") as api:
            launcher.run("start", api.address, tmp_path / "files", names)
        with nodes.serving(cluster, finishing.LATER) as api:
            launcher.run("finish", api.address, tmp_path / "files", names, release().python)
