from collections import Counter

from hypothesis import given, settings
from hypothesis import strategies as st

from konik.cluster.store.state_checksum import MODULUS, SLICE_KEYS, StateChecksum, pair_hash


class State:
    """Keeps the changes since the last freeze for a checksum, as the store does."""

    def __init__(self, held: dict[bytes, bytes]) -> None:
        self.checksum, self.changes = StateChecksum(total(held), lookup_in(held)), {}

    def write(self, changes: dict[bytes, bytes | None]) -> None:
        self.changes.update(changes)
        if self.checksum.is_recording:
            self.checksum.record(changes, ())

    def begin_checksum(self):
        return self.checksum.begin_checksum(self.changes)

    def freeze(self, held: dict[bytes, bytes]):
        changes, self.changes = self.changes, {}
        return self.checksum.freeze(changes, lookup_in(held))


def lookup_in(held: dict[bytes, bytes]):
    return lambda keys: [(key, held[key]) for key in keys if key in held]


def total(pairs: dict[bytes, bytes]) -> int:
    return sum(pair_hash(key, value) for key, value in pairs.items()) % MODULUS


@settings(derandomize=True)
@given(st.dictionaries(st.binary(min_size=1, max_size=3), st.binary(max_size=3), min_size=1))
def test_each_pair_counts_once_whatever_the_order(pairs: dict[bytes, bytes]) -> None:
    state = State({})
    for key, value in reversed(pairs.items()):
        state.write({key: value})
    fold = state.begin_checksum()
    list(fold)
    assert fold.sum == total(pairs)


def test_bytes_cannot_move_between_key_and_value_unnoticed() -> None:
    hashes = Counter(pair_hash(b"abcd"[:cut], b"abcd"[cut:]) for cut in range(1, 5))
    assert len(hashes) == 4


def test_a_mark_counts_what_was_there_at_its_moment_though_it_is_worked_out_later() -> None:
    state = State({})
    state.write({b"a": b"1"})
    first = state.begin_checksum()
    state.write({b"a": b"2"})
    state.write({b"b": b"3"})
    second = state.begin_checksum()
    state.write({b"a": None})
    third = state.begin_checksum()
    list(third)
    assert first.sum == total({b"a": b"1"})
    assert second.sum == total({b"a": b"2", b"b": b"3"})
    assert third.sum == total({b"b": b"3"})


def test_a_fold_is_done_in_slices() -> None:
    state = State({})
    for number in range(2 * SLICE_KEYS + 1):
        state.write({b"%d" % number: b""})
    fold = state.begin_checksum()
    assert len(list(fold)) == 3
    assert list(fold) == []


def test_a_sum_starts_from_what_a_checkpoint_held() -> None:
    held = {b"a": b"old", b"b": b"same"}
    state = State(held)
    state.write({b"a": None})
    state.write({b"c": b"new"})
    fold = state.begin_checksum()
    list(fold)
    assert fold.sum == total({b"b": b"same", b"c": b"new"})


def test_old_values_are_those_of_the_epoch_also_across_a_freeze() -> None:
    before, after = {b"a": b"0"}, {b"a": b"1"}
    state = State(before)
    state.write({b"a": b"1"})
    frozen = state.freeze(after)
    state.write({b"a": b"2"})
    later = state.begin_checksum()
    list(later)
    assert frozen.sum == total(after)
    assert later.sum == total({b"a": b"2"})


def test_an_abandoned_fold_ends_without_a_sum() -> None:
    state = State({})
    state.write({b"a": b"1"})
    fold = state.begin_checksum()
    state.checksum.abandon()
    assert list(fold) == []
    assert fold.sum is None
