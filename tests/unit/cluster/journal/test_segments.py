"""The tail's files stay within their limits, and no damage makes them return a wrong entry."""

import errno
import os
import time

import pytest

from konik.cluster.journal.segments import BLOCK_BYTES, Directory, Retention, Segments
from konik.cluster.raft.messages import Entry

LOG = [Entry(index, 1 + index // 3, b"entry %d" % index) for index in range(20)]


@pytest.fixture
def folder(tmp_path):
    return tmp_path / "tail"


def opened(folder, owner=b"me", ahead=0):
    """Each segment takes two entries."""
    segments = Segments(Directory(folder), owner, lambda: time.time() + ahead, segment_bytes=200)
    segments.open()
    return segments


@pytest.fixture
def segments(folder):
    segments = opened(folder)
    segments.append(LOG[:9], Retention(), None)
    return segments


def kept(segments):
    found = []
    while (segment := segments.read(found[-1].index if found else 0)) is not None:
        assert segment.term_at(segment.base) == LOG[segment.base].term
        found += segment.slice(segment.base + 1, segment.last)
    return found


def test_entries_that_are_cut_again_after_a_crash_are_stored_once(segments, folder):
    (folder / "unfinished").write_bytes(b"half")
    segments = opened(folder)
    assert len(os.listdir(folder)) == 4
    segments.append(LOG[5:12], Retention(), None)
    assert kept(segments) == LOG[1:12]


def test_a_start_reads_one_segment(segments, folder, monkeypatch):
    names, read = [], Directory.read
    monkeypatch.setattr(Directory, "read", lambda self, name: names.append(name) or read(self, name))
    assert opened(folder).size == 4 * BLOCK_BYTES and names == ["6-8"]


def test_the_base_of_a_snapshot_is_never_served_as_an_entry(segments):
    segments.append([LOG[9]._replace(data=b""), LOG[10]], Retention(), None)
    assert kept(segments) == [LOG[10]]


@pytest.mark.parametrize(
    ("retention", "pinned", "first"),
    [
        (Retention(size=2 * BLOCK_BYTES), None, 7),
        (Retention(size=0), None, 11),
        (Retention(seconds=0), None, 11),
        (Retention(seconds=0, size=0), 4, 5),
        (Retention(size=0, pinned_size=BLOCK_BYTES), 4, 9),
    ],
)
def test_the_oldest_segments_give_way(segments, folder, retention, pinned, first):
    segments.append(LOG[8:11], retention, pinned)
    assert kept(segments) == LOG[first:11]
    assert segments.size == len(os.listdir(folder)) * BLOCK_BYTES


@pytest.mark.parametrize(("ahead", "left"), [(1_000, 4), (4_000, 0), (-4_000, 0)])
def test_segments_expire_without_further_entries_and_across_restarts(segments, folder, ahead, left):
    opened(folder, ahead=ahead).trim(Retention(seconds=3_600), None)
    assert len(os.listdir(folder)) == left


DAMAGE = {
    "flipped": lambda file: file.write_bytes(file.read_bytes().replace(b"entry 3", b"entry 7")),
    "empty": lambda file: file.write_bytes(b""),
    "missing": lambda file: file.unlink(),
    "swapped": lambda file: file.write_bytes(file.with_name("0-2").read_bytes()),
}


@pytest.mark.parametrize("damage", DAMAGE)
def test_a_damaged_segment_shortens_the_tail(segments, folder, damage):
    DAMAGE[damage](folder / "2-4")
    assert segments.read(2).base == 4
    assert kept(segments) == LOG[5:9]


def test_the_files_of_another_log_are_deleted(segments, folder):
    assert opened(folder, owner=b"other").size == 0 and not os.listdir(folder)


def test_a_full_disk_gets_the_space_of_the_tail(segments, folder, monkeypatch):
    def full(_):
        raise OSError(errno.ENOSPC, "No space left on device")

    with monkeypatch.context() as patch:
        patch.setattr(os, "fsync", full)
        segments.append(LOG[8:11], Retention(), None)
    assert not os.listdir(folder)
    segments.append(LOG[10:13], Retention(), None)
    assert kept(segments) == LOG[11:13]


def test_only_the_owner_can_read_the_files(segments, folder):
    assert not any(path.stat().st_mode & 0o077 for path in (folder, *folder.iterdir()))
