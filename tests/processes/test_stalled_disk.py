"""A disk takes nothing for a while, as under a snapshot or a burst of writes: commands wait, and nothing else does."""

import time
from collections.abc import Iterator
from contextlib import ExitStack
from pathlib import Path

import grpc
import pytest

from konik.cluster.store.scrubber import SCRUB_SECONDS
from konik.server.grpc.admin import AUDIT_PATH, STATUS_PATH
from tests.chaos.disks import Disk
from tests.processes.published_client import PublishedClient
from tests.processes.server_processes import Cluster
from tests.processes.small_disks import NotPermitted

pytestmark = pytest.mark.slow

ANSWER_SECONDS_MAX = 5.0


@pytest.fixture
def disk(tmp_path: Path) -> Iterator[Disk]:
    """That of the only node of a cluster in this directory."""
    with ExitStack() as mounted:
        try:
            yield mounted.enter_context(Disk(Cluster(tmp_path, 1).nodes[0].data))
        except NotPermitted as reason:
            pytest.skip(str(reason))


def test_a_node_goes_on_answering_while_it_verifies_its_state_and_reads_its_audit(tmp_path: Path, disk: Disk) -> None:
    """One that stood still would send no heartbeats, and be taken for lost."""
    with Cluster(tmp_path, 1) as cluster:
        (node,) = cluster.bootstrap().nodes
        with PublishedClient(node.client) as client, grpc.insecure_channel(node.client) as channel:
            client.put_task_def("before")
            with disk.frozen():
                until = time.monotonic() + 3 * SCRUB_SECONDS
                while time.monotonic() < until:
                    assert channel.unary_unary(STATUS_PATH)(b"", timeout=ANSWER_SECONDS_MAX)
                assert b"before" in b"".join(channel.unary_stream(AUDIT_PATH)(b"", timeout=ANSWER_SECONDS_MAX))
            client.put_task_def("after")
