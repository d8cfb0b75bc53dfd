"""The contract of a journal, tested against LMDB and against the model that simulations use.

LMDB runs in real time on a mapped file, so simulations need a model. If the two differed, the simulations would not
show what a server does.
"""

import contextlib
from collections.abc import Iterator, Sequence
from pathlib import Path

import pytest
from hypothesis import HealthCheck, given, settings
from hypothesis import strategies as st

from konik.cluster.consensus import disk
from konik.cluster.consensus.disk import Stored
from konik.cluster.journal.records import HARD_STATE, CorruptLog, entry_key
from konik.cluster.raft.messages import Entry
from konik.cluster.raft.ready import HardState
from tests.sim.journals import LOGS, Log
from tests.unit.cluster.journal.journals import entries

BASE, NO_HARD_STATE = Entry(0, 0, b""), HardState(0, None, 0)


@pytest.fixture(params=LOGS)
def log(request: pytest.FixtureRequest, tmp_path: Path) -> Log:
    return LOGS[request.param](tmp_path)


@contextlib.contextmanager
def running(log: Log) -> Iterator[disk.Journal]:
    log.start()
    try:
        yield log.journal
    finally:
        log.close()


def stored(log: Log) -> Stored:
    found = log.start()
    log.close()
    return found


def until_synced(log: Log, number: int) -> None:
    log.until(lambda: bool(log.synced) and log.synced[-1] >= number)


def test_a_new_log_holds_the_entry_before_the_first(log: Log) -> None:
    assert stored(log) == (NO_HARD_STATE, [BASE])


def test_synced_entries_and_their_hard_state_survive_a_restart(log: Log) -> None:
    with running(log) as journal:
        journal.write(1, HardState(1, "b", 0), entries(1, 3))
        until_synced(log, 1)
        journal.write(2, HardState(2, None, 2), ())
        until_synced(log, 2)
    assert stored(log) == (HardState(2, None, 2), [BASE, *entries(1, 3)])


def test_syncs_are_reported_in_order_and_each_covers_the_earlier_writes(log: Log) -> None:
    with running(log) as journal:
        for number in range(1, 10):
            journal.write(number, NO_HARD_STATE, entries(number, number))
        until_synced(log, 9)
    assert log.synced == sorted(set(log.synced)) and log.synced[-1] == 9


def test_a_sync_is_never_reported_within_the_write_call(log: Log) -> None:
    with running(log) as journal:
        journal.write(1, NO_HARD_STATE, entries(1, 1))
        assert log.synced == []


def test_entries_replace_everything_from_the_first_ones_index_on(log: Log) -> None:
    with running(log) as journal:
        journal.write(1, HardState(1, None, 0), entries(1, 9))
        until_synced(log, 1)
        journal.write(2, HardState(2, None, 0), entries(4, 5, term=2, data=b"new"))
    assert stored(log)[1] == [BASE, *entries(1, 3), *entries(4, 5, term=2, data=b"new")]


def test_a_write_may_reset_the_log(log: Log) -> None:
    with running(log) as journal:
        journal.write(1, HardState(1, None, 0), entries(1, 9))
        journal.write(2, HardState(3, None, 50), entries(50, 51, term=3), reset=True)
    assert stored(log) == (HardState(3, None, 50), [*entries(50, 51, term=3)])


def test_a_reset_before_the_start_is_durable_at_once(log: Log) -> None:
    with running(log) as journal:
        journal.write(1, HardState(4, "b", 3), entries(1, 9))
    assert log.start(reset=Entry(70, 4, b"")) == (HardState(4, "b", 70), [Entry(70, 4, b"")])
    log.crash()
    assert stored(log) == (HardState(4, "b", 70), [Entry(70, 4, b"")])


def test_a_cut_keeps_its_entry_and_what_follows(log: Log) -> None:
    with running(log) as journal:
        journal.write(1, HardState(1, None, 0), entries(1, 9))
        until_synced(log, 1)
        journal.cut(6)
        journal.write(2, HardState(1, None, 8), entries(10, 10))
    assert stored(log) == (HardState(1, None, 8), [*entries(6, 10)])


def test_a_cut_takes_effect_without_a_write(log: Log) -> None:
    with running(log) as journal:
        journal.write(1, NO_HARD_STATE, entries(1, 9))
        until_synced(log, 1)
        journal.cut(6)
    assert stored(log)[1] == [*entries(6, 9)]


def test_a_cut_ahead_of_the_disk_leaves_the_last_entry(log: Log) -> None:
    with running(log) as journal:
        journal.write(1, NO_HARD_STATE, entries(1, 3))
        until_synced(log, 1)
        journal.cut(100)
    assert stored(log)[1] == [*entries(3, 3)]


def test_a_reset_cancels_a_pending_cut(log: Log) -> None:
    with running(log) as journal:
        journal.write(1, NO_HARD_STATE, entries(1, 3))
        until_synced(log, 1)
        journal.cut(20)
        journal.write(2, NO_HARD_STATE, entries(10, 30, term=2), reset=True)
    assert stored(log)[1] == [*entries(10, 30, term=2)]


def test_a_long_cut_continues_by_itself(log: Log) -> None:
    with running(log) as journal:
        journal.write(1, NO_HARD_STATE, entries(1, 2500))
        until_synced(log, 1)
        journal.cut(2400)
    assert stored(log)[1] == [*entries(2400, 2500)]


def test_a_crash_loses_nothing_that_was_synced(log: Log) -> None:
    log.start()
    log.journal.write(1, HardState(1, "b", 0), entries(1, 3))
    until_synced(log, 1)
    log.crash()
    assert stored(log) == (HardState(1, "b", 0), [BASE, *entries(1, 3)])


def test_a_crash_leaves_a_transaction_whole_or_not_at_all(log: Log) -> None:
    log.start()
    log.journal.write(1, HardState(1, "b", 0), entries(1, 9))
    until_synced(log, 1)
    log.stall()
    log.journal.write(2, HardState(2, "c", 1), entries(4, 12, term=2))
    log.journal.write(3, HardState(3, None, 2), entries(13, 14, term=3))
    log.crash()
    before = HardState(1, "b", 0), [BASE, *entries(1, 9)]
    second = HardState(2, "c", 1), [BASE, *entries(1, 3), *entries(4, 12, term=2)]
    third = HardState(3, None, 2), [*second[1], *entries(13, 14, term=3)]
    assert stored(log) in (before, second, third)
    assert log.synced == [1]


def test_a_log_accepts_writes_after_a_crash(log: Log) -> None:
    log.start()
    log.journal.write(1, NO_HARD_STATE, entries(1, 3))
    until_synced(log, 1)
    log.crash()
    log.synced.clear()
    with running(log) as journal:
        journal.write(1, HardState(2, None, 0), entries(4, 6, term=2))
        until_synced(log, 1)
    assert stored(log) == (HardState(2, None, 0), [BASE, *entries(1, 3), *entries(4, 6, term=2)])


def test_a_full_disk_is_reported_once_and_loses_nothing(log: Log) -> None:
    with running(log) as journal:
        log.fill()
        journal.write(1, HardState(1, None, 0), entries(1, 2))
        log.until(lambda: bool(log.troubles))
        journal.write(2, HardState(2, None, 0), entries(3, 4))
        assert log.synced == []
        log.free_space()
        until_synced(log, 2)
        assert len(log.troubles) == 2 and log.troubles[0] is not None and log.troubles[1] is None
    assert stored(log) == (HardState(2, None, 0), [BASE, *entries(1, 4)])


def test_a_process_that_ends_on_a_full_disk_loses_what_was_not_synced(log: Log) -> None:
    with running(log) as journal:
        journal.write(1, NO_HARD_STATE, entries(1, 2))
        until_synced(log, 1)
        log.fill()
        journal.write(2, HardState(1, "b", 0), entries(3, 4))
        log.until(lambda: bool(log.troubles))
    assert stored(log) == (NO_HARD_STATE, [BASE, *entries(1, 2)])


OPERATIONS = st.lists(
    st.tuples(
        st.sampled_from(["append", "replace", "cut", "reset", "crash"]), st.integers(1, 20), st.binary(max_size=9)
    ),
    max_size=20,
)


@settings(max_examples=40, deadline=None, suppress_health_check=[HealthCheck.function_scoped_fixture])
@given(operations=OPERATIONS)
def test_both_store_the_same_after_any_operations(
    operations: list[tuple[str, int, bytes]], tmp_path_factory: pytest.TempPathFactory
) -> None:
    logs = [make(tmp_path_factory.mktemp("any")) for make in LOGS.values()]
    found = [after_operations(log, operations) for log in logs]
    assert found == found[:1] * len(found)


def after_operations(log: Log, operations: Sequence[tuple[str, int, bytes]]) -> Stored:
    """Runs the operations one at a time, and returns what is stored afterwards."""
    _, held = log.start()
    for number, (kind, size, content) in enumerate(operations, 1):
        first, last = held[0].index, held[-1].index
        hard_state = HardState(number, content.hex() or None, 0)
        if kind == "crash":
            log.crash()
            _, held = log.start()
            continue
        if kind == "cut":
            cut = min(last, first + size)
            held = held[cut - first :]
            log.journal.cut(cut)
            log.journal.write(number, hard_state, ())
        else:
            start = {"append": last + 1, "replace": max(first + 1, last - size), "reset": last + size}[kind]
            new = entries(start, start + size, term=number, data=content)
            held = [*new] if kind == "reset" else [*held[: start - first], *new]
            log.journal.write(number, hard_state, new, reset=kind == "reset")
        until_synced(log, number)
    log.close()
    return stored(log)


# -- corruption -----------------------------------------------------------------------------------------------------


@pytest.fixture
def filled(log: Log) -> Log:
    with running(log) as journal:
        journal.write(1, HardState(7, "b", 3), entries(1, 5, term=7, data=b"precious"))
    return log


KEYS = (*(entry_key(index) for index in range(6)), HARD_STATE)


@pytest.mark.parametrize("key", KEYS)
def test_a_flipped_bit_is_noticed(filled: Log, key: bytes) -> None:
    place = len(filled.record(key)) - 1
    filled.change(key, lambda record: record[:place] + bytes([record[place] ^ 4]))
    with pytest.raises(CorruptLog):
        stored(filled)


@pytest.mark.parametrize("key", KEYS)
def test_the_bytes_of_another_record_are_noticed(filled: Log, key: bytes) -> None:
    other = filled.record(entry_key(2) if key != entry_key(2) else HARD_STATE)
    filled.change(key, lambda record: other)
    with pytest.raises(CorruptLog):
        stored(filled)


@pytest.mark.parametrize("key", KEYS)
def test_half_a_record_is_noticed(filled: Log, key: bytes) -> None:
    filled.change(key, lambda record: record[: len(record) // 2])
    with pytest.raises(CorruptLog):
        stored(filled)


@pytest.mark.parametrize("key", [entry_key(2), entry_key(5), HARD_STATE])
def test_a_missing_record_is_noticed(filled: Log, key: bytes) -> None:
    filled.change(key, lambda record: None)
    with pytest.raises(CorruptLog):
        stored(filled)


def test_a_log_that_lost_its_first_record_looks_compacted(filled: Log) -> None:
    """Start-up refuses such a log unless the checkpoint includes the missing entry."""
    filled.change(entry_key(0), lambda record: None)
    assert stored(filled) == (HardState(7, "b", 3), [*entries(1, 5, term=7, data=b"precious")])
