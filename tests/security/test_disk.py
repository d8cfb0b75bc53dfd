"""What other users of a node's machine can read: nothing that is in the state, the log, the audit trail or a copy."""

import os
from collections.abc import Iterator
from pathlib import Path

import pytest

from konik.cluster.config import load
from konik.cluster.data_directory import make_data_directory
from konik.cluster.replica.replica import Replica
from konik.cluster.store.snapshot import IncomingSnapshot


@pytest.fixture
def careless() -> Iterator[None]:
    """A process whose files anybody may read and write, unless it says otherwise."""
    before = os.umask(0)
    yield
    os.umask(before)


def open_to_others(directory: Path) -> list[str]:
    """What is in there that others can come to."""
    if directory.stat().st_mode & 0o077 == 0:
        return []
    within = [found for each in directory.iterdir() if each.is_dir() for found in open_to_others(each)]
    return within + [str(each) for each in directory.iterdir() if each.is_file() and each.stat().st_mode & 0o077]


@pytest.mark.asyncio
@pytest.mark.parametrize("made", ["by the node", "by an operator"])
async def test_others_can_read_nothing_of_what_a_node_keeps(
    careless: None, tmp_path: Path, unused_tcp_port: int, made: str
) -> None:
    data = tmp_path / "data"
    if made == "by an operator":
        data.mkdir()
    addresses = {"peer": f"127.0.0.1:{unused_tcp_port}", "client": "127.0.0.1:2"}
    config = load(cluster_id="c", node="n1", data_dir=data, members={"n1": addresses})
    make_data_directory(config)
    node = Replica(config, fatal=pytest.fail)
    await node.start()
    IncomingSnapshot(node.store.image.path, 1, 1, 1, b"")
    await node.stop()
    await node.close()
    assert len(list(data.iterdir())) >= 4, "the log, the state, what comes of a copy, the audit trail"
    assert open_to_others(data) == []
