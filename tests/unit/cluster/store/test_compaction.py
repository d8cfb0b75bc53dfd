"""A compaction shrinks the state's file and changes nothing in it, whatever happens meanwhile."""

import random
from itertools import count

import pytest

from konik.cluster.store import compaction
from konik.cluster.store.compaction import SPARE_BYTES, Compaction, Phase, compacting_directory
from konik.cluster.store.errors import CorruptState
from konik.cluster.store.scrubber import POSITION_FILE
from konik.cluster.store.seals import seal
from konik.cluster.store.snapshot import DATA_FILE
from tests.unit.cluster.store.conftest import WITH_BLOCKS
from tests.unit.cluster.store.stores import leave_free

KEYS = [b"t%05d" % number for number in range(3_000)]


@pytest.fixture
def model():
    """Two thirds of the keys are deleted. Some of the values have pages of their own."""
    chance = random.Random(1)
    return {key: chance.randbytes(chance.choice((10, 300, 300, 1_900, 5_000))) for key in KEYS[::3]}


@pytest.fixture
def store(bench, model, monkeypatch):
    monkeypatch.setattr(compaction, "SLICE_RECORDS_MAX", 100)
    store = bench.store()
    store.write(dict.fromkeys(KEYS, b"x" * 1_000) | model)
    bench.checkpoint(store, 1)
    store.write(dict.fromkeys(set(KEYS) - set(model)))
    bench.checkpoint(store, 2)
    return store


def start(bench, store):
    return Compaction(store, bench.thread, bench.fatal.append)


def copy_a_part(bench, running):
    while running.phase is not Phase.COPYING or not running.keys_read:
        assert bench.turn()


def file_bytes(store):
    return (store.image.path / DATA_FILE).stat().st_size


def assert_holds(bench, store, model):
    """Also after a restart."""
    assert not bench.fatal and not compacting_directory(store.image.path).exists()
    assert dict(store.scan(b"t", b"u")) == model
    bench.checkpoint(store, store.checkpoint.index + 1)
    bench.close(store)
    store = bench.store()
    assert dict(store.scan(b"t", b"u")) == model and store.recount() == store.checkpoint.hash


def test_the_file_shrinks_below_its_occupied_pages(bench, store, model):
    before, occupied, running = file_bytes(store), store.image.occupied_bytes, start(bench, store)
    bench.run()
    assert (running.phase, running.bytes_before, running.bytes_after) == (Phase.DONE, before, file_bytes(store))
    assert file_bytes(store) < occupied < before
    assert_holds(bench, store, model)


def test_a_file_that_would_hardly_shrink_loses_its_deleted_data_too(bench, store):
    store.put(b"t00001 doomed", b"its value")
    bench.checkpoint(store, 3)
    start(bench, store)
    bench.run()
    store.delete(b"t00001 doomed")
    bench.checkpoint(store, 4)
    (store.image.path / POSITION_FILE).write_bytes(seal(b"", b"t00001 doomed"))
    again = start(bench, store)
    bench.run()
    content = b"".join(file.read_bytes() for file in store.image.path.iterdir())
    assert again.phase is Phase.DONE and b"doomed" not in content and b"its value" not in content


@pytest.mark.parametrize("seed", [0, *(pytest.param(seed, marks=pytest.mark.slow) for seed in range(1, 10))])
@pytest.mark.parametrize("packed_records", [0, 500])
def test_writes_and_checkpoints_continue(bench, store, model, seed, packed_records):
    if packed_records:
        store.write(WITH_BLOCKS)
        bench.checkpoint(store, 3)
        store.image.pack(packed_records, 1 << 30, lambda: None)
        store.image.renew()
    chance, indexes, checkpointer = random.Random(seed), count(4), bench.checkpointer(store)
    running, during_the_copy = start(bench, store), 0
    while running.phase in (Phase.MEASURING, Phase.COPYING):
        for key in chance.sample(KEYS, 5):
            value = chance.choice((None, chance.randbytes(50)))
            store.write({key: value})
            model.pop(key, None) if value is None else model.update({key: value})
        if store.frozen is None and chance.random() < 0.7:
            checkpointer.start(next(indexes), 1, {}, lambda _: None)
            during_the_copy += running.phase is Phase.COPYING
        bench.turn()
    bench.run()
    assert running.phase is Phase.DONE and running.bytes_after < running.bytes_before and during_the_copy
    assert_holds(bench, store, model)


def test_it_says_how_much_space_it_needs_and_needs_no_more(bench, store, model, monkeypatch):
    leave_free(monkeypatch, 1 << 20)
    before, refused = file_bytes(store), start(bench, store)
    bench.run()
    assert refused.phase is Phase.FAILED and file_bytes(store) == before
    assert refused.reason.startswith("it needs 11 MiB of free disk space, which is 10 MiB more than there is")
    leave_free(monkeypatch, 11 << 20)
    start(bench, store)
    bench.run()
    assert 10 << 20 < file_bytes(store) + SPARE_BYTES <= 11 << 20
    assert_holds(bench, store, model)


def test_it_gives_up_if_the_disk_fills_during_the_copy(bench, store, model, monkeypatch):
    copy_a_part(bench, running := start(bench, store))
    leave_free(monkeypatch, 0)
    bench.run()
    assert running.phase is Phase.FAILED and "has filled up" in running.reason
    assert_holds(bench, store, model)


def test_it_gives_up_if_a_snapshot_replaces_the_state(bench, store, model):
    copy_a_part(bench, running := start(bench, store))
    store.reopen()
    bench.run()
    assert running.phase is Phase.FAILED and "snapshot" in running.reason
    assert_holds(bench, store, model)


def test_damage_stops_the_replica_instead_of_being_copied(bench, store):
    with store.image._environment.begin(write=True) as transaction:
        transaction.put(KEYS[3], b"no checksum")
    store.image.renew()
    start(bench, store)
    bench.run()
    assert [type(error) for error in bench.fatal] == [CorruptState]
