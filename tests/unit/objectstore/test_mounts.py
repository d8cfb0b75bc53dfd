"""A node that has used a directory refuses it while its mount is missing, also after a restart."""

import pytest

from konik.objectstore import mounts
from konik.objectstore.errors import ValueAccessError
from konik.objectstore.mounts import MountedDirectory
from konik.objectstore.stores import Directory


@pytest.fixture(params=["mnt", "mnt/objects"], ids=["the mount point", "below it"])
def root(request, tmp_path):
    (tmp_path / "mnt").mkdir()
    return tmp_path / request.param


@pytest.fixture
def start(root, tmp_path):
    return lambda node="n1": MountedDirectory(root, tmp_path / node)


def unmount(tmp_path):
    (tmp_path / "mnt").rename(tmp_path / "away")
    (tmp_path / "mnt").mkdir()


def test_nothing_is_written_until_the_mount_returns(start, tmp_path):
    start().put("a/old", b"old")
    unmount(tmp_path)
    store = start()
    for request in (lambda: store.put("a/new", b""), lambda: store.get_part("a/old", 0, 1), store.check):
        with pytest.raises(ValueAccessError, match="Mount it again.*konik objects accept"):
            request()
    assert not any((tmp_path / "mnt").iterdir())

    (tmp_path / "away").replace(tmp_path / "mnt")
    store.put("a/new", b"")
    assert store.get("a/old") == b"old"


def test_a_node_records_a_store_that_only_others_have_written_to(start, root, tmp_path):
    store = start()
    assert not store.check()
    assert not any((tmp_path / "mnt").iterdir())
    Directory(root).put("a/of-a-worker", b"")
    assert store.check()

    unmount(tmp_path)
    Directory(root).put("a/astray", b"")
    for same_node in (store, start()):
        with pytest.raises(ValueAccessError):
            same_node.put("a/new", b"")


def test_one_acceptance_serves_all_nodes(start, root, tmp_path):
    stores = [start(node) for node in ("n1", "n2")]
    for store in stores:
        store.put("a/old", b"")
    unmount(tmp_path)
    mounts.accept(Directory(root))
    assert [store.check() for store in stores] == [True, True]
