"""Copies in the file's order: what they hold, how they read, and when they stop."""

import errno
import os
import shutil
from contextlib import closing
from random import Random
from types import SimpleNamespace

import lmdb.verify
import pytest

from konik.cluster.store import copier, pacing, pages, prefetch
from konik.cluster.store.checkpoint_record import Checkpoint
from konik.cluster.store.compaction import Compaction, Phase, compacting_directory
from konik.cluster.store.errors import CorruptState, ReadStopped
from konik.cluster.store.image import DATA_FILE, MAP_BYTES, PAGE_BYTES, Image
from tests.unit.cluster.store.stores import exported

SECRET = b"deleted!"


def churn(bench, store, seed: int, keys: int) -> None:
    """Writes records of all sizes, and then deletes or shortens those that hold SECRET."""
    rng = Random(seed)
    for _ in range(3):
        doomed, shortened = [], []
        for _ in range(keys):
            key, words = b"t" + rng.randbytes(rng.choice((4, 40, 300))), rng.choice((0, 1, 9, 40, 280, 1300))
            store.put(key, b"remains." * words + bytes(rng.randrange(2)))
            doomed.append(key[:3] + SECRET + key[3:])
            shortened.append(key + b"s")
            store.write(dict.fromkeys((doomed[-1], shortened[-1]), SECRET * words))
        bench.checkpoint(store, store.checkpoint.index + 1)
        store.write(dict.fromkeys(doomed) | {key: b"x" * (len(store.get(key)) // 2) for key in shortened})
        bench.checkpoint(store, store.checkpoint.index + 1)


@pytest.fixture
def store(bench):
    store = bench.store()
    churn(bench, store, 0, 60)
    return store


def check(bench, content: bytes, pairs: dict) -> None:
    (directory := bench.directory / "copy").mkdir()
    (directory / DATA_FILE).write_bytes(content)
    assert lmdb.verify.verify(str(directory)) == []
    with closing(Image(directory, MAP_BYTES)) as copy:
        assert dict(copy.scan(b"t", b"u")) == {key: copy.get(key) for key in pairs} == pairs
        assert copy.recount() == copy.checkpoint().hash
        assert len(content) == copy.occupied_bytes + 2 * PAGE_BYTES
        copy.write(copy.checkpoint(), dict.fromkeys(list(pairs)[::2]))
    assert lmdb.verify.verify(str(directory)) == []


def meanwhile(monkeypatch, action) -> None:
    """Runs `action` after the state is pinned, and before it is read."""
    copy = copier.copy

    def delayed(*arguments):
        action()
        return copy(*arguments)

    monkeypatch.setattr(copier, "copy", delayed)


@pytest.mark.parametrize("keys", [0, 1, 2, 20, 200, pytest.param(4_000, marks=pytest.mark.slow)])
@pytest.mark.parametrize("piece_pages", [2, 1024])
def test_a_copy_has_every_record_and_no_deleted_key_or_value(bench, monkeypatch, keys, piece_pages) -> None:
    monkeypatch.setattr(pages, "PIECE_BYTES", piece_pages * PAGE_BYTES)
    store = bench.store()
    churn(bench, store, piece_pages, keys)
    assert not keys or SECRET in (store.image.path / DATA_FILE).read_bytes()
    content = exported(bench, store)
    assert content.count(SECRET) == 0
    check(bench, content, dict(store.scan(b"t", b"u")))


def test_a_child_process_writes_the_same_copy(bench, store, monkeypatch) -> None:
    content = exported(bench, store)
    monkeypatch.setattr(copier, "IN_PROCESS_BYTES_MAX", 0)
    monkeypatch.setattr(copier, "copy_pages", None)
    assert exported(bench, store) == content


@pytest.mark.parametrize("words", [2, 2_000])
@pytest.mark.parametrize("in_process_bytes", [0, 1 << 30])
def test_a_damaged_value_fails_the_copy(bench, monkeypatch, words, in_process_bytes) -> None:
    monkeypatch.setattr(copier, "IN_PROCESS_BYTES_MAX", in_process_bytes)
    store = bench.store()
    store.put(b"tkey", b"word" * words + b"right")
    bench.checkpoint(store, 1)
    path = store.image.path / DATA_FILE
    path.write_bytes(path.read_bytes().replace(b"right", b"wrong"))
    error = exported(bench, store)
    assert isinstance(error, CorruptState) and "tkey" in str(error)


@pytest.mark.parametrize("bit", range(32))
def test_a_leaf_with_damaged_bounds_fails_the_copy_or_loses_nothing(bench, bit) -> None:
    store, pairs = bench.store(), {b"t%d" % number: b"value" for number in range(6)}
    store.write(pairs)
    bench.checkpoint(store, 1)
    content = bytearray((store.image.path / DATA_FILE).read_bytes())
    leaf = content.index(b"value") // PAGE_BYTES * PAGE_BYTES
    content[leaf + pages.HEADER.size - 4 + bit // 8] ^= 1 << bit % 8
    (store.image.path / DATA_FILE).write_bytes(content)
    copy = exported(bench, store)
    assert isinstance(copy, CorruptState) or all(key + value in copy for key, value in pairs.items())


def test_later_checkpoints_are_written_and_do_not_change_the_copy(bench, store, monkeypatch) -> None:
    pairs = dict(store.scan(b"t", b"u"))
    meanwhile(monkeypatch, lambda: churn(bench, store, 1, 60))
    check(bench, exported(bench, store), pairs)
    size = store.image.usage().used_bytes
    churn(bench, store, 2, 5)
    assert store.image.usage().used_bytes == size, "pages are reused again"


def test_a_map_that_must_grow_stops_the_copy_and_is_not_taken_for_damage(bench, store, monkeypatch) -> None:
    meanwhile(monkeypatch, lambda: (store.image.reserve(1 << 30), churn(bench, store, 1, 60)))
    assert isinstance(exported(bench, store), ReadStopped)
    assert store.copies.finished == {("snapshot", "copying", "stopped"): 1}


def test_a_copy_gives_up_before_it_takes_the_reserve(bench, store, monkeypatch) -> None:
    store.copies.spare_bytes = 1 << 30
    monkeypatch.setattr(shutil, "disk_usage", lambda _: SimpleNamespace(free=(1 << 30) + 100))
    assert exported(bench, store).errno == errno.ENOSPC
    monkeypatch.setattr(shutil, "disk_usage", lambda _: SimpleNamespace(free=1 << 29))
    assert isinstance(exported(bench, store), bytes), "a node whose alarm is raised can still be backed up"


@pytest.fixture
def reads(monkeypatch) -> list[range]:
    """The pages of each read of a state's file."""
    read, found = pages.PageFile.read, []

    def noted(file, number, count=1):
        found.append(range(number, number + count))
        return read(file, number, count)

    monkeypatch.setattr(pages.PageFile, "read", noted)
    return found


def test_a_copy_and_a_recount_need_few_reads(bench, store, reads) -> None:
    exported(bench, store)
    store.image.recount()
    assert len(reads) < store.image.occupied_bytes // PAGE_BYTES // 10


def test_a_compaction_prefetches_every_page_in_windows(bench, store, reads, monkeypatch) -> None:
    monkeypatch.setattr(prefetch, "STATE_BYTES_MIN", 0)
    monkeypatch.setattr(prefetch, "GAP_PAGES_MAX", 0)
    monkeypatch.setattr(prefetch, "WINDOW_BYTES", 8 * PAGE_BYTES)
    with closing(store.image.open_pages()) as file:
        occupied = {number for number, mark in enumerate(file.occupied()) if mark}
    reads.clear()
    compaction = Compaction(store, bench.thread, bench.fatal.append)
    bench.run()
    assert compaction.phase is Phase.DONE and store.recount() == store.checkpoint.hash
    assert {number for each in reads for number in each} == occupied


def windows_read_ahead(monkeypatch, cursors: dict[float, int]) -> list[tuple[int, int]]:
    """Returns the start and the MiB of each window, given the cursor at each time. A window holds ten keys."""
    windows, clock = [], SimpleNamespace()

    def load(store, thread, start, done, size):
        windows.append((start[0], size >> 20))
        done(bytes([start[0] + 10]))

    monkeypatch.setattr(prefetch, "prefetch", load)
    ahead = prefetch.ReadAhead(None, None, clock)
    for now, cursor in cursors.items():
        clock.monotonic = lambda now=now: now
        ahead.on_cursor(bytes([cursor]) if cursor else b"")
    return windows


def test_reading_ahead_stays_one_window_before_the_cursor(monkeypatch) -> None:
    windows = windows_read_ahead(monkeypatch, dict(enumerate((1, 2, 3, 11, 12, 50, 5))))
    assert [start for start, _ in windows] == [1, 11, 21, 50, 5]


def test_the_window_follows_the_speed_of_the_cursor_in_each_pass(monkeypatch) -> None:
    fast = {step / 4: 1 + 10 * step for step in range(7)}
    steady, slow, overtaking, next_pass = {4: 61}, {12: 71, 20: 81}, {30: 101}, {31: 0, 32: 121, 40: 122}
    windows = windows_read_ahead(monkeypatch, fast | steady | slow | overtaking | next_pass)
    assert [size for _, size in windows] == [1, 2, 4, 8, 16, 32, 32, 32, 16, 8, 16, 1, 1]


def test_background_work_pauses_only_after_waiting_for_a_core_and_always_continues(monkeypatch) -> None:
    worked, waited, pauses = iter(range(0, 500, 100)), iter((7, 7, 8, 1000, 1000)), []
    monkeypatch.setattr(pacing, "time", SimpleNamespace(thread_time=worked.__next__, sleep=pauses.append))
    monkeypatch.setattr(pacing, "_waited_seconds", waited.__next__)
    pacer = pacing.Pacer()
    for _ in range(4):
        pacer.pause()
    assert pauses == [0, pacing.PAUSE_PER_WAIT, 100 * pacing.PAUSE_PER_WORK_MAX, 0]


@pytest.mark.slow
def test_a_paced_copy_without_a_digest_has_every_record(bench, store, tmp_path, monkeypatch) -> None:
    monkeypatch.setattr(copier, "IN_PROCESS_BYTES_MAX", 0)
    with closing(store.image.open_pages()) as source, (tmp_path / "paced").open("wb") as file:
        target = copier.CopyTarget(file.fileno(), str(tmp_path), needs_digest=False, is_paced=True)
        assert copier.copy(source, target) == b""
    check(bench, (tmp_path / "paced").read_bytes(), dict(store.scan(b"t", b"u")))


def test_a_cancelled_compaction_leaves_no_copy(bench, store) -> None:
    compaction = Compaction(store, bench.thread, bench.fatal.append)
    while not compacting_directory(store.image.path).exists():
        assert bench.turn()
    compaction.cancel()
    bench.run()
    assert (compaction.phase, compaction.reason) == (Phase.FAILED, "it was cancelled")
    assert os.listdir(bench.directory) == ["state.lmdb"]


def test_the_long_free_list_that_a_copy_leaves_is_read_by_the_next(bench, store) -> None:
    pin = store.image.pin()
    for number in range(12):
        store.put(b"tlarge", bytes(PAGE_BYTES * (100 if number else 300)))
        bench.checkpoint(store, store.checkpoint.index + 1)
    pin.release()
    with closing(store.image.open_pages()) as file:
        assert file.commit.free_list.depth > 1 and file.commit.free_list.overflow_pages
    check(bench, exported(bench, store), dict(store.scan(b"t", b"u")))


@pytest.mark.parametrize("size", [4096, 16384, 32768])
def test_a_state_from_another_machine_is_measured_in_its_own_pages(tmp_path, size):
    empty = (pages.MetaPage(number, 2, pages.Tree(size, 8), pages.Tree(0, 0)) for number in range(2))
    (file := tmp_path / DATA_FILE).write_bytes(b"".join(each.pack().ljust(size, b"\0") for each in empty))
    with closing(Image(tmp_path, 1 << 20)) as image:
        for index in range(5):
            image.reserve(300_000 + 16 * image.page_bytes)
            image.write(Checkpoint(b"c", "n", index, 1, 0, {}), {b"t%d" % index: bytes(300_000)})
            image.renew()
        assert 1_500_000 < image.occupied_bytes < image.usage().used_bytes == file.stat().st_size
