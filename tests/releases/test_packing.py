"""The states of the releases before 0.8.0 are packed into blocks while they serve, and 0.7.0 refuses the result."""

import subprocess
from contextlib import closing

import pytest

from konik.cluster.data_directory import STATE_DIRECTORY
from konik.cluster.store.image import DATA_FILE, MAP_BYTES, Image
from konik.cluster.store.packer import SHRINK_FILE
from tests.polling import eventually
from tests.processes.server_processes import Cluster
from tests.releases import stored
from tests.releases.history import FORMAT_0, RELEASE_0_7, RELEASES, SINCE_0_8, release
from tests.releases.sources import assert_same_answers, cluster_id, prepare, time_of_answers
from tests.samples import fuzzed

UNPACKED = [commit for commit in RELEASES if commit not in SINCE_0_8]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("commit", "source"),
    [
        (RELEASE_0_7, "directory"),
        (FORMAT_0, "backup"),
        *fuzzed(*((commit, "directory") for commit in UNPACKED[:-1]), *((commit, "backup") for commit in UNPACKED[1:])),
    ],
)
def test_a_stored_state_shrinks_by_itself_and_gives_the_same_answers(commit, source, tmp_path):
    config = stored.single_node(tmp_path, cluster_id=cluster_id(source))
    prepare(config, commit, source)
    state = config.data_dir / STATE_DIRECTORY

    with stored.serving(config, time_of_answers(source)) as api:
        before = (state / DATA_FILE).stat().st_size
        eventually(lambda: (state / DATA_FILE).stat().st_size < before, "the file shrinks", 60)
        eventually(lambda: not (state / SHRINK_FILE).exists(), "the packer finishes")
        assert_same_answers(api, commit, stored.expected(commit, source))

    with closing(Image(state, MAP_BYTES)) as image:
        assert image.layout.inner_keys > 0 and image.layout.next_to_pack is None
        assert image.recount() == image.checkpoint().hash


@pytest.mark.slow
def test_0_7_refuses_a_packed_state_and_leaves_it_unchanged(tmp_path):
    with Cluster(tmp_path, size=1) as cluster:
        (node,) = cluster.bootstrap().nodes
        node.terminate()
        file = node.data / STATE_DIRECTORY / DATA_FILE
        content = file.read_bytes()
        command = [release(RELEASE_0_7).konik, "server", "--config", node.configuration]
        refused = subprocess.run(command, capture_output=True, text=True, timeout=120, check=False)
        assert refused.returncode and "Install the release that wrote it, or a later one" in refused.stderr
        assert "Traceback" not in refused.stderr and file.read_bytes() == content
