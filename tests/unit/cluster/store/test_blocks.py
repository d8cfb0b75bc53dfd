"""Blocks: their sizes, what a change rewrites, their cache, and what becomes of damaged and deleted data."""

from compression import zstd
from contextlib import closing
from random import Random

import lmdb
import pytest

from konik.cluster.store import blocks
from konik.cluster.store.compaction import Compaction, Phase
from konik.cluster.store.errors import CorruptState
from konik.cluster.store.image import DATA_FILE, MAP_BYTES, PAGE_BYTES, Image
from konik.cluster.store.pages import BRANCH, HEADER
from konik.statemachine import version
from konik.statemachine.indexing import indexes
from konik.statemachine.storage import keys
from tests.unit.cluster.store.conftest import WITH_BLOCKS
from tests.unit.cluster.store.stores import exported, run, save

usual_pages = pytest.mark.skipif(PAGE_BYTES != blocks.PAGE_BYTES, reason="blocks are cut for pages of 4 KiB")


def records(image, table=b"r"):
    return {key: record for key, record in image.records(b"\0", 10**9, 1 << 40, lambda: None) if key[:1] == table}


def readable(image):
    """Returns the file's bytes, followed by the content of its blocks."""
    contents = (zstd.decompress(record[:-4]) for key, record in records(image).items() if is_block(image, key))
    return (image.path / DATA_FILE).read_bytes() + b"".join(contents)


def is_block(image, key):
    return key < image.layout.frontiers[key[0]]


@pytest.fixture
def runs():
    chance = Random(0)
    return [run(chance) for _ in range(400)]


@pytest.fixture
def store(bench, runs):
    """The runs have arrived at random places, over several checkpoints."""
    store = bench.store()
    save(bench, store, WITH_BLOCKS)
    for first in range(0, len(runs), 40):
        save(bench, store, {key: value for pairs in runs[first : first + 40] for key, value in pairs.items()})
    return store


def test_a_state_stays_plain_until_its_version_allows_blocks(bench, runs):
    store = bench.store()
    save(bench, store, runs[0] | {version.KEY: keys.number(version.PACKED_STATE.version - 1)})
    store.image.pack(1_000, 1 << 20, lambda: None)
    store.image.renew()
    assert not store.image.layout.has_blocks and records(store.image).keys() == runs[0].keys()


@usual_pages
def test_blocks_fill_most_of_their_pages(store, runs):
    stored = sum(map(len, records(store.image).values()))
    assert store.image.occupied_bytes < 1.5 * stored
    assert stored < sum(len(key + value) for pairs in runs for key, value in pairs.items()) / 8


def test_a_change_rewrites_only_its_block(bench, store, runs):
    before = records(store.image)
    save(bench, store, {min(runs[7]): b"changed"})
    assert 1 <= len(before.items() - records(store.image).items()) <= 2


def test_the_next_checkpoint_reuses_the_pages_of_replaced_blocks(bench, store, runs):
    for value in b"a", b"b", b"c", b"d":
        save(bench, store, {min(pairs): value for pairs in runs})
    assert store.image.usage().used_bytes < 2.5 * store.image.occupied_bytes


def test_blocks_that_have_shrunk_are_merged(bench, store, runs):
    count = len(records(store.image))
    save(bench, store, {key: None for number, pairs in enumerate(runs) if number % 4 for key in pairs})
    assert len(records(store.image)) < 0.55 * count
    save(bench, store, {key: None for pairs in runs for key in pairs})
    assert (records(store.image), store.image.keys) == ({}, len(WITH_BLOCKS) + 1)


def test_a_large_value_is_compressed_alone_and_not_rewritten_for_its_neighbours(bench, store):
    large = Random(1).randbytes(1_000) * 500
    save(bench, store, {b"r5 large": large})
    record, touched = records(store.image)[b"r5 large"], []
    assert blocks.BlockCodec().open(b"r5 large", record).keys == (b"r5 large",) and len(record) < 2_000
    store.image.on_written = touched.extend
    save(bench, store, {b"r5 before": b"1", b"r5 later": b"2"})
    assert touched and b"r5 large" not in touched
    assert dict(store.scan(b"r5 ", b"r5!")) == {b"r5 before": b"1", b"r5 large": large, b"r5 later": b"2"}


@usual_pages
def test_copies_of_a_value_that_exceeds_a_page_share_a_block():
    value = Random(1).randbytes(9_000)
    ((_, record),) = blocks.BlockCodec().cut([b"r1", b"r2", b"r3"], [value] * 3)
    assert len(record) < 3 * PAGE_BYTES


def test_entries_that_are_ordered_by_users_values_get_small_blocks():
    chance = Random(1)
    entries = sorted(
        indexes.wf_runs_with_input("default", "buy", "email", chance.randbytes(9).hex()) for _ in range(999)
    )
    sizes = [len(record) for _, record in blocks.BlockCodec().cut(entries, [b""] * len(entries))]
    assert blocks.SCATTERED.least < min(sizes) and max(sizes) <= blocks.SCATTERED.most


def test_the_cache_stays_within_its_limit_and_drops_replaced_blocks(bench, store, runs):
    cache = store.image.cache
    cache.bytes_max = 300_000
    for pairs in runs:
        assert store.get(min(pairs)) == pairs[min(pairs)] and 0 < cache.bytes <= cache.bytes_max
    save(bench, store, {min(runs[-1]): b"changed"})
    assert store.get(min(runs[-1])) == b"changed"


@pytest.fixture
def damaged(store):
    """Flips a bit of a block, and returns the block's last key."""
    key, record = list(records(store.image).items())[5]
    file = store.image.path / DATA_FILE
    with file.open("r+b") as opened:
        content, position = opened.read(), -1
        while (position := content.find(record, position + 1)) >= 0:
            opened.seek(position + 100)
            opened.write(bytes([record[100] ^ 1]))
    store.image.renew()
    return key


@pytest.mark.parametrize(
    "read",
    [
        lambda store, key: store.get(key),
        lambda store, key: store.delete(key),
        lambda store, key: store.first(key, b"s"),
        lambda store, key: list(store.scan(b"r", b"s")),
        lambda store, key: list(store.scan_back(b"r", b"s")),
        lambda store, key: store.scrub(10_000, 1 << 30),
        lambda store, key: store.image.recount(),
        lambda store, key: store.image.write(store.checkpoint, {key: b"never sealed again with the damage"}),
    ],
)
def test_damage_in_a_block_is_found(store, damaged, read):
    with pytest.raises(CorruptState, match="wrong checksum"):
        read(store, damaged)


def test_damage_in_a_block_stops_a_snapshot_and_a_compaction(bench, store, damaged):
    assert isinstance(exported(bench, store), CorruptState)
    Compaction(store, bench.thread, bench.fatal.append)
    bench.run()
    assert [type(error) for error in bench.fatal] == [CorruptState]


@pytest.mark.parametrize("packed_records", [0, 500, 100_000])
def test_deleted_runs_are_neither_in_a_snapshot_nor_in_the_compacted_file(bench, runs, packed_records, tmp_path):
    store, runs = bench.store(), sorted(runs[:60], key=min)
    save(bench, store, {key: value for pairs in runs for key, value in pairs.items()})
    save(bench, store, WITH_BLOCKS)
    store.image.pack(packed_records, 1 << 30, lambda: None)
    store.image.renew()
    doomed = runs[::2]  # These include the run at the frontier.
    secrets = [part for pairs in doomed for part in pairs[min(pairs)].split()[:2]]
    assert all(secret in readable(store.image) for secret in secrets)
    save(bench, store, {key: None for pairs in doomed for key in pairs})

    (tmp_path / "snapshot").mkdir()
    (tmp_path / "snapshot" / DATA_FILE).write_bytes(exported(bench, store))
    compaction = Compaction(store, bench.thread, bench.fatal.append)
    bench.run()
    assert compaction.phase is Phase.DONE
    with closing(Image(tmp_path / "snapshot", MAP_BYTES)) as snapshot:
        for image in snapshot, store.image:
            content = readable(image)
            assert [secret for secret in secrets if secret in content] == []
            assert image.recount() == store.checkpoint.hash


def test_lmdbs_own_copy_keeps_deleted_keys_in_its_branches(tmp_path):
    """If this fails, that copy may be able to replace `page_copy`."""
    stored = [b"%04d %b" % (number, b"deleted" if number % 2 else b"remains") for number in range(2_000)]
    (tmp_path / "copy").mkdir()
    with lmdb.open(str(tmp_path / "state"), sync=False) as environment:
        with environment.begin(write=True) as transaction:
            transaction.cursor().putmulti((key, bytes(110)) for key in stored)
        with environment.begin(write=True) as transaction:
            assert all(transaction.delete(key) for key in stored[1::2])
        environment.copy(str(tmp_path / "copy"), compact=True)
    content = (tmp_path / "copy" / DATA_FILE).read_bytes()
    pages = [content[start : start + PAGE_BYTES] for start in range(0, len(content), PAGE_BYTES)]
    assert any(b"deleted" in page for page in pages if HEADER.unpack_from(page)[1] == BRANCH)
