"""Prepares a node from one source of a recording, and knows what the node must then answer."""

from contextlib import closing

from konik.cluster.recovery.restore import restore_data_directory
from konik.server.cli.restores import restore_node
from tests.releases import finishing, stored
from tests.releases.api import Api
from tests.releases.history import RELEASE_0_2, RELEASES, SINCE_0_3, SINCE_0_5
from tests.releases.record_data import PARTITIONED

SOURCES = ("directory", "backup")
CONTINUOUS = [name for name in (*RELEASES, *PARTITIONED) if name.partition("/")[0] in SINCE_0_5]
"""The recordings that also have the source "continuous"."""


def prepare(config, name, source):
    if source == "directory":
        stored.unpack_directory(name, config.data_dir)
    elif source == "backup":
        restore_data_directory(config, stored.unpack_backup(name, config.data_dir.parent))
    else:
        stored.unpack_directory(name, files := config.data_dir.with_name("continuous"), "continuous.tar.xz")
        restore_node(config, str(files / "destination"), None, paused=False, key_files=list(files.glob("key")))


def time_of_answers(source):
    return finishing.FOLLOWED if source == "continuous" else finishing.RECORDED


def cluster_id(source):
    return "tests" if source == "directory" else "restored"


def assert_same_answers(api, commit, expected):
    stored.assert_same_answers(api, commit, expected["answers"])
    if commit in SINCE_0_3:
        with closing(Api(api.address, "features")) as tenant:
            stored.assert_same_answers(tenant, commit, expected["features"])


def corrected(commit, outcomes):
    """Returns the recorded outcomes with the corrections that the changelog lists. Both arise after the upgrade."""
    if commit != RELEASE_0_2:
        return outcomes
    heap, incident = outcomes["a-heap"], outcomes["a-incident"]
    failed, succeeded = ["TASK_FAILED", None], ["TASK_SUCCESS", {"str": "bill(a-incident)"}]
    # A task that gets a masked input no longer shows it in its result.
    assert heap["tasks"] == {"0-3": ["weigh", ["TASK_SUCCESS", {"str": "weigh(1234)"}]]}
    heap = heap | {"tasks": {"0-3": ["weigh", ["TASK_SUCCESS", {"str": "*****"}]]}}
    # A rescue adds an attempt to the failed TaskRun, so the call keeps its idempotency key.
    assert incident["tasks"] == {"0-1": ["bill", failed], "0-2": ["bill", succeeded]}
    incident = incident | {"tasks": {"0-1": ["bill", failed, succeeded]}}
    return outcomes | {"a-heap": heap, "a-incident": incident}
