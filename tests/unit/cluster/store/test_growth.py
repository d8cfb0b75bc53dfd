"""LMDB copies every page that a checkpoint changes, so the size of checkpoints bounds the growth of the file."""

import random
from itertools import count

import pytest

from konik.cluster.store import checkpoint
from tests.unit.cluster.store.conftest import WITH_BLOCKS
from tests.unit.cluster.store.stores import run

KEYS = 20_000
KEYS_PER_ENTRY = 20


@pytest.fixture
def keys():
    return [b"t%06d" % number for number in random.Random(1).sample(range(KEYS), KEYS)]


@pytest.fixture
def store(bench, keys):
    store = bench.store()
    store.write(dict.fromkeys(keys, b"x" * 400))
    bench.checkpoint(store, 1)
    return store


def growth(bench, store, checkpointer, changes):
    """Applies the changes as entries, and returns by how many bytes the file has grown."""
    before, indexes = store.image.usage().used_bytes, count(2)
    for first in range(0, len(changes), KEYS_PER_ENTRY):
        store.write(dict(changes[first : first + KEYS_PER_ENTRY]))
        if checkpointer.due_after(1):
            checkpointer.start(next(indexes), 1, {}, lambda _: None)
            bench.run()
    bench.checkpoint(store, next(indexes))
    return store.image.usage().used_bytes - before


def test_deleting_keys_all_over_the_state_hardly_grows_it(bench, store, keys, monkeypatch):
    monkeypatch.setattr(checkpoint, "DELETION_PAGE_BYTES_MIN", 1)
    size = store.image.usage().used_bytes
    assert growth(bench, store, bench.checkpointer(store), [(key, None) for key in keys[: KEYS // 4]]) < size / 8


def test_deleting_runs_in_blocks_hardly_grows_the_state(bench, monkeypatch):
    monkeypatch.setattr(checkpoint, "DELETION_PAGE_BYTES_MIN", 1)
    store, chance = bench.store(), random.Random(1)
    runs = [run(chance) for _ in range(2_000)]
    store.write(WITH_BLOCKS | {key: value for pairs in runs for key, value in pairs.items()})
    bench.checkpoint(store, 1)
    size, deletions = store.image.usage().used_bytes, [(key, None) for pairs in runs[:200] for key in pairs]
    assert growth(bench, store, bench.checkpointer(store), deletions) < size / 16


def test_checkpoints_shrink_with_the_free_space(bench, store, keys):
    checkpointer, free = bench.checkpointer(store), 4 << 20
    checkpointer.limit_disk(free)
    assert store.image.usage().used_bytes > 2 * free
    assert growth(bench, store, checkpointer, [(key, b"y" * 400) for key in keys[: KEYS // 4]]) < free * 3 / 4


def test_a_workload_that_deletes_as_much_as_it_adds_gets_no_further_checkpoints(bench, store, keys):
    checkpointer = bench.checkpointer(store)
    changes = [change for key in keys[:3_000] for change in ((key, None), (key + b"new", b"y"))]
    growth(bench, store, checkpointer, changes)
    assert checkpointer.statistics.checkpoints == 0
