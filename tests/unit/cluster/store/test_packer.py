"""A plain state is packed in the background, and its file shrinks."""

import errno
from random import Random

import pytest

from konik.cluster.store import packer
from konik.cluster.store.errors import CorruptState
from konik.cluster.store.image import DATA_FILE, Image
from konik.cluster.store.packer import CHECK_SECONDS, RETRY_SECONDS, SHRINK_FILE, Packer
from tests.unit.cluster.store.conftest import WITH_BLOCKS
from tests.unit.cluster.store.stores import leave_free, run, save


@pytest.fixture
def model():
    chance = Random(0)
    return {key: value for _ in range(200) for key, value in run(chance).items()}


@pytest.fixture
def store(bench, model, monkeypatch):
    monkeypatch.setattr(packer, "SLICE_RECORDS_MAX", 500)
    store = bench.store()
    save(bench, store, model)
    return store


def start(bench, store):
    def when_checkpointed(then):
        bench.checkpointer(store).start(store.checkpoint.index + 1, 1, {}, lambda _: then())

    Packer(store, bench.thread, bench, bench, when_checkpointed, bench.fatal.append).start()


def wait(bench, checks=30):
    for _ in range(checks):
        bench.advance(CHECK_SECONDS)


def file_bytes(store):
    return (store.image.path / DATA_FILE).stat().st_size


def assert_shrunk(bench, store, model, before):
    assert not bench.fatal and store.image.layout.next_to_pack is None and file_bytes(store) < before / 8
    assert dict(store.scan(b"r", b"s")) == model and store.image.recount() == store.checkpoint.hash
    assert not (store.image.path / SHRINK_FILE).exists()


def test_nothing_is_written_before_the_version_is_active(bench, store):
    content = (store.image.path / DATA_FILE).read_bytes()
    start(bench, store)
    wait(bench)
    assert (store.image.path / DATA_FILE).read_bytes() == content


def test_an_idle_replica_is_packed_in_its_own_file_and_then_shrinks(bench, store, model):
    before, largest = file_bytes(store), 0
    store.write(WITH_BLOCKS)
    start(bench, store)
    for _ in range(30):
        wait(bench, 1)
        largest = max(largest, file_bytes(store))
    assert largest < 1.1 * before
    assert_shrunk(bench, store, model, before)


@pytest.mark.parametrize("checks", [2, 6, 13, 14, 15])
def test_it_continues_after_a_crash(bench, store, model, checks):
    before = file_bytes(store)
    save(bench, store, WITH_BLOCKS)
    start(bench, store)
    wait(bench, checks)
    packed = store.image.layout.inner_keys
    bench.run_nothing_more()
    bench.close(store)
    store = bench.store()
    assert store.image.layout.inner_keys == packed > 0
    start(bench, store)
    wait(bench)
    assert_shrunk(bench, store, model, before)


def test_it_waits_while_a_copy_has_pinned_the_state(bench, store, model):
    before = file_bytes(store)
    save(bench, store, WITH_BLOCKS)
    pin = store.image.pin()
    start(bench, store)
    wait(bench)
    assert store.image.layout.inner_keys == 0
    pin.release()
    wait(bench)
    assert_shrunk(bench, store, model, before)


def test_a_full_disk_delays_the_packing_and_then_the_compaction(bench, store, model, monkeypatch):
    def fail(*arguments):
        raise OSError(errno.ENOSPC, "No space left on device")

    before = file_bytes(store)
    save(bench, store, WITH_BLOCKS)
    start(bench, store)
    with monkeypatch.context() as full:
        leave_free(full, 100 << 20)
        store.copies.spare_bytes = 100 << 20  # the reserve
        with monkeypatch.context() as failing:
            failing.setattr(Image, "pack", fail)
            wait(bench)
        bench.advance(RETRY_SECONDS)
        wait(bench)
        assert store.image.layout.next_to_pack is None and file_bytes(store) >= before
    bench.advance(RETRY_SECONDS)
    wait(bench)
    assert_shrunk(bench, store, model, before)


def test_a_damaged_record_is_not_sealed_into_a_block(bench, store, model):
    save(bench, store, WITH_BLOCKS)
    with store.image._environment.begin(write=True) as transaction:
        transaction.put(max(model), b"no checksum")
    start(bench, store)
    wait(bench)
    assert [type(error) for error in bench.fatal] == [CorruptState]
