"""The rules of a continuous backup: which times its files restore, which files expire, and when a base is due."""

import random
import tracemalloc
from types import SimpleNamespace

import pytest

from konik.api.pb.continuous_backup_pb2 import Cut, PartitionCut
from konik.sdk.admin.backup_locations import Directory
from konik.sdk.admin.continuous_backup.archiver import REPLAYED_ENTRIES_MAX, reason_for_base
from konik.sdk.admin.continuous_backup.catalogue import NAMES, Catalogue, NotRestorable, Span, base_name, shown
from konik.sdk.admin.continuous_backup.listing import listing
from konik.sdk.admin.continuous_backup.retrieval import retrieve
from konik.sdk.admin.continuous_backup.segment_file import SegmentFile
from tests.unit.sdk.admin.backup_files import log, write


def names(bases: list[int], segments: list[Span]) -> list[str]:
    return [*map(base_name, bases), *(each.name for each in segments)]


def restored(directory, until_ms: int) -> int:
    place = Directory(directory)
    return retrieve(place, Catalogue.of(place.names(NAMES)), until_ms, directory)[0].end_ms


@pytest.mark.parametrize(
    ("bases", "segments", "periods"),
    [
        pytest.param([], log(10, 20), [], id="no base"),
        pytest.param([15, 35], log(10, 20, 30, 40), [(15, 40)], id="two bases"),
        pytest.param([15, 55], log(10, 20) + log(40, 50, 60), [(15, 20), (55, 60)], id="a gap"),
        pytest.param([15], log(10, 20, 90_000, 90_010), [(15, 20), (90_000, 90_010)], id="an outage"),
        pytest.param([15], log(10, 20, 30) + [Span(20, 25), Span(25, 35)], [(15, 35)], id="two processes"),
    ],
)
def test_restorable_periods(bases, segments, periods):
    assert Catalogue.of([*names(bases, segments), "notes.txt"]).periods() == periods


def test_a_time_restores_the_last_cut_that_is_not_later(tmp_path):
    write(tmp_path, [15, 35], log(10, 20, 30, 40))
    assert [restored(tmp_path, each) for each in (15, 19, 20, 34, 39, 99)] == [15, 15, 20, 30, 35, 40]
    with pytest.raises(NotRestorable, match=f"earliest time .* {shown(15)}"):
        restored(tmp_path, 14)


@pytest.mark.parametrize("fault", ["missing", "damaged"])
@pytest.mark.parametrize(("span", "good_ms"), [(Span(10, 20), 15), (Span(20, 30), 20), (Span(40, 50), 40)])
def test_a_bad_segment_is_named_with_the_latest_good_time(tmp_path, fault, span, good_ms):
    write(tmp_path, [15, 65], log(10, 20, 30, 40, 50, 60, 70))
    (tmp_path / span.name).unlink()
    if fault == "damaged":
        (tmp_path / span.name).touch()
    with pytest.raises(NotRestorable, match=f"{span.name} is {fault}.* --to {shown(good_ms)}"):
        restored(tmp_path, 60)
    assert (restored(tmp_path, good_ms), restored(tmp_path, 70)) == (good_ms, 70)


def test_an_overlapping_segment_replaces_a_damaged_one(tmp_path):
    write(tmp_path, [15], log(10, 20, 30) + [Span(20, 40)])
    (tmp_path / Span(20, 30).name).write_bytes(b"damaged")
    assert restored(tmp_path, 40) == 40


def test_every_truncation_and_every_change_of_the_content_is_detected(tmp_path):
    write(tmp_path, [], log(10))
    file = SegmentFile(tmp_path / Span(10, 10).name)
    whole, entries = file.path.read_bytes(), list(file.entries(0))
    assert file.is_intact(10) and not file.is_intact(11)
    for at in range(len(whole)):
        file.path.write_bytes(whole[:at])
        assert not file.is_intact(10)
        file.path.write_bytes(whole[:at] + bytes([whole[at] ^ 0x55]) + whole[at + 1 :])
        assert not file.is_intact(10) or list(file.entries(0)) == entries


def test_pruning_changes_no_restore_within_the_kept_period():
    chance = random.Random(1)
    for _ in range(50):
        segments = [each for each in log(*sorted(chance.sample(range(1, 60), 20))) if chance.random() < 0.9]
        stored, oldest_ms = names(chance.sample(range(1, 60), 3), segments), chance.randrange(70)
        before = Catalogue.of(stored)
        with listing(SimpleNamespace(scan=lambda _, stored=stored: stored)) as files:
            after = Catalogue.of(set(stored) - set(files.expired(oldest_ms)))
            assert files.reach_ms(before.bases[-1]) == before.chain(70).end_ms
        assert all(after.chain(each) == before.chain(each) for each in range(oldest_ms, 71))
        assert sum(each <= oldest_ms for each in after.bases) <= 1
        assert sum(each.end_ms < min(oldest_ms, after.bases[0]) for each in after.segments) <= 1


@pytest.mark.slow
def test_a_listing_does_not_hold_the_names_in_memory():
    count = 4_000
    segments = (Span(time_ms, time_ms + 1).name for time_ms in reversed(range(count)))
    tracemalloc.start()
    try:
        with listing(SimpleNamespace(scan=lambda _: segments)) as files:
            assert files.reach_ms(0) == count and sum(1 for _ in files.expired(count + 1)) == count - 1
        assert tracemalloc.get_traced_memory()[1] < 20 * count
    finally:
        tracemalloc.stop()


def cut(seconds=0, index=100, error=0, partitions=1) -> Cut:
    return Cut(time_ms=1000 * seconds, partitions=[PartitionCut(index=index, internal_error_index=error)] * partitions)


@pytest.mark.parametrize(
    ("base", "latest", "word"),
    [
        (None, cut(), "no base"),
        (cut(), cut(5, 200), None),
        (cut(), cut(5, 200, partitions=2), "split"),
        (cut(), cut(5, 200, error=150), "internal error"),
        (cut(error=50), cut(700, 200, error=50), None),
        (cut(error=50), cut(5, 200, error=150), None),
        (cut(error=50), cut(700, 200, error=150), "internal error"),
        (cut(), cut(5, 101 + REPLAYED_ENTRIES_MAX), "too long"),
        (cut(), cut(3_601, 200), "old"),
    ],
)
def test_when_a_base_is_due(base, latest, word):
    reason = reason_for_base(base, latest, 3_600)
    assert reason is None if word is None else word in reason
