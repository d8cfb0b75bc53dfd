"""Clusters of real nodes that begin on a release, and a load for their upgrade."""

import json
import subprocess
import sys
from contextlib import contextmanager
from functools import partial

from tests.polling import eventually
from tests.processes.callers import waits_for_go
from tests.processes.partitioned import PartitionedCluster
from tests.processes.published_client import PublishedClient
from tests.processes.server_processes import Cluster
from tests.releases.history import release
from tests.releases.record_data import PROGRAMS

WORKFLOW = "waits-for-go"
KONIK = (sys.executable, "-m", "konik.sdk.cli")
SECONDS_MAX = 120
"""A deadline that holds on a busy machine too."""


def old_cluster(commit, directory, partitions=1, **settings):
    kind = Cluster if partitions == 1 else partial(PartitionedCluster, partitions=partitions)
    return kind(directory, command=lambda node: (str(release(commit).konik), "server"), log_format="json", **settings)


def start(cluster, *flags):
    for node in cluster.nodes:
        node.start(*flags)
    cluster.whole(SECONDS_MAX)


def deploy(cluster):
    with PublishedClient(cluster.addresses[0]) as client:
        client.deploy(WORKFLOW, waits_for_go)


def versions(cluster):
    """Returns the active machine versions of the running nodes' replicas."""

    def look():
        found = cluster.replicas().values()
        return found if found and all(len(replicas) == len(cluster.running) for replicas in found) else None

    found = eventually(look, "all replicas answer")
    return {status.machine_version for replicas in found for status in replicas.values()}


def assert_no_errors(cluster):
    for node in cluster.nodes:
        lines = [json.loads(line) for line in node.log.read_text().splitlines() if line.startswith("{")]
        assert lines and [line for line in lines if line["level"] in ("error", "critical")] == []
        assert not node.logged("is not compared") and not node.logged("the states of nodes differ")


@contextmanager
def sagas(cluster, is_light=False):
    """Runs a client and a worker of the release. Yields a function that waits for more finished runs."""
    finished, errors = cluster.directory / "finished", cluster.directory / "errors"
    command = [release().python, PROGRAMS / "load.py", ",".join(cluster.addresses), str(int(is_light))]

    def wait_for_more():
        goal = finished.read_text().count("\n") + (4 if is_light else 20)
        eventually(lambda: finished.read_text().count("\n") >= goal, "more sagas", SECONDS_MAX, errors.read_text)

    with finished.open("w") as out, errors.open("w") as err:
        program = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=out, stderr=err)
        try:
            yield wait_for_more
            program.communicate(timeout=SECONDS_MAX)
        finally:
            program.kill()
    assert program.returncode == 0, errors.read_text()
