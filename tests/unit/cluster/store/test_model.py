"""Whatever happens in whatever order, a store is a plain dict that a crash sets back to its last checkpoint."""

import random
from itertools import count

import pytest
from hypothesis import HealthCheck, given, settings
from hypothesis import strategies as st

from konik.cluster.store import blocks, compaction, fronts, table_keys, writer
from konik.cluster.store import checkpoint as checkpoint_module
from konik.cluster.store import state_checksum as hash_module
from konik.cluster.store.state_checksum import MODULUS, pair_hash
from konik.cluster.store.thread import Job
from konik.statemachine.indexing import indexes
from tests.unit.cluster.store.conftest import WITH_BLOCKS

TABLES = b"ijr"
"""The second stays plain, and lies between two that are packed."""
KEYS = st.tuples(st.sampled_from(TABLES), st.integers(0, 12)).map(bytes)
VALUES = st.binary(max_size=2) | st.sampled_from([random.Random(0).randbytes(size) for size in (30, 90, 300)])
WRITE = st.tuples(st.just("put"), KEYS, VALUES) | st.tuples(st.just("delete"), KEYS)
LOOK = (
    st.tuples(st.just("get"), KEYS)
    | st.tuples(st.just("scan"), st.sampled_from(TABLES), st.integers(0, 12), st.integers(0, 13))
    | st.tuples(st.just("first"), st.sampled_from(TABLES), st.integers(0, 6), st.integers(7, 13))
    | st.just(("mark",))
)
LIFE = st.sampled_from([("turn",), ("turn",), ("checkpoint",), ("run",), ("crash",), ("upgrade",), ("pack",)])
STEPS = st.lists(WRITE | WRITE | LOOK | LIFE, max_size=60)
NAMES = count()


@pytest.fixture
def small(monkeypatch: pytest.MonkeyPatch) -> None:
    """Limits so small that a short history meets them."""
    monkeypatch.setattr(fronts, "HIDDEN_KEYS_WALKED_MAX", 1)
    monkeypatch.setattr(fronts, "STARTS_MAX", 3)
    monkeypatch.setattr(table_keys, "CHUNK_KEYS", 1)
    monkeypatch.setattr(hash_module, "SLICE_KEYS", 2)
    monkeypatch.setattr(checkpoint_module, "DRAIN_SLICE_KEYS", 2)
    monkeypatch.setattr(writer, "SLICE_KEYS", 3)
    monkeypatch.setattr(blocks, "USUAL", blocks.Sizes(30, 45, 70))
    monkeypatch.setattr(blocks, "CONTENT_BYTES_MAX", 200)
    monkeypatch.setattr(compaction, "SLICE_RECORDS_MAX", 4)
    monkeypatch.setattr(indexes, "is_ordered_by_value", lambda key: False)


def total(pairs: dict[bytes, bytes]) -> int:
    return sum(pair_hash(key, value) for key, value in pairs.items()) % MODULUS


class History:
    """A store and the dict that it should be, through one list of steps."""

    def __init__(self, bench) -> None:
        self.bench, self.name = bench, f"state-{next(NAMES)}"
        self.store = bench.store(self.name)
        self.store.image.cache.bytes_max = 1_000
        self.checkpointer = bench.checkpointer(self.store)
        self.model: dict[bytes, bytes] = {}
        self.durable = 0  # index of the last checkpoint that was reported
        self.frozen: dict[int, dict[bytes, bytes]] = {0: {}}
        self.folds: list[tuple[object, int]] = []
        self.compactions: list[compaction.Compaction] = []

    def put(self, key: bytes, value: bytes) -> None:
        self.store.put(key, value)
        self.model[key] = value

    def delete(self, key: bytes) -> None:
        self.store.delete(key)
        self.model.pop(key, None)

    def get(self, key: bytes) -> None:
        assert self.store.get(key) == self.model.get(key)

    def scan(self, table: int, low: int, high: int) -> None:
        start, stop = bytes([table, low]), bytes([table, high])
        expected = sorted(pair for pair in self.model.items() if start <= pair[0] < stop)
        assert list(self.store.scan(start, stop)) == expected
        assert list(self.store.scan_back(start, stop)) == expected[::-1]

    def first(self, table: int, low: int, high: int) -> None:
        start, stop = bytes([table, low]), bytes([table, high])
        expected = min((pair for pair in self.model.items() if start <= pair[0] < stop), default=None)
        assert self.store.first(start, stop) == expected

    def mark(self) -> None:
        self.folds.append((self.store.begin_checksum(), total(self.model)))

    def checkpoint(self) -> None:
        if self.store.frozen is not None:
            return
        index = self.durable + 1
        self.frozen[index] = dict(self.model)

        def done(checkpoint) -> None:
            assert checkpoint.hash == total(self.frozen[index])
            self.durable = index

        self.checkpointer.start(index, 1, {}, done)

    def upgrade(self) -> None:
        self.store.write(WITH_BLOCKS)
        self.model |= WITH_BLOCKS

    def pack(self) -> None:
        image = self.store.image
        self.bench.thread.submit(
            Job(lambda: image.pack(2, 100, lambda: None), lambda _: image.renew(), self.bench.fatal.append)
        )

    def compact(self) -> None:
        if not self.store.is_compacting:
            self.compactions.append(compaction.Compaction(self.store, self.bench.thread, self.bench.fatal.append))

    def turn(self) -> None:
        if self.folds:
            next(self.folds[-1][0], None)  # the newest first: order must not matter
        self.bench.turn()

    def run(self) -> None:
        self.bench.run()

    def crash(self) -> None:
        self.bench.run_nothing_more()
        self.bench.close(self.store)
        self.store = self.bench.store(self.name)
        self.checkpointer = self.bench.checkpointer(self.store)
        found = self.store.checkpoint.index
        assert found in (self.durable, self.durable + 1)  # the next one may be written and not reported yet
        self.durable, self.model, self.folds = found, dict(self.frozen[found]), []
        assert self.store.recount() == self.store.checkpoint.hash == total(self.model)

    def end(self) -> None:
        for fold, expected in self.folds:
            list(fold)
            assert fold.sum == expected
        self.run()
        assert not self.bench.fatal and not [failed.reason for failed in self.compactions if failed.reason]
        assert self.store.recount() == total(self.model)
        assert self.store.image.recount() == self.store.checkpoint.hash
        assert self.store.image.keys == len(self.frozen[self.durable]) + 1
        self.bench.close(self.store)


@settings(
    max_examples=300, derandomize=True, deadline=None, suppress_health_check=[HealthCheck.function_scoped_fixture]
)
@given(steps=STEPS)
def test_a_store_is_a_dict_that_a_crash_sets_back_to_its_last_checkpoint(bench, small, steps) -> None:
    history = History(bench)
    for name, *arguments in steps:
        getattr(history, name)(*arguments)
    history.end()


@settings(
    max_examples=100, derandomize=True, deadline=None, suppress_health_check=[HealthCheck.function_scoped_fixture]
)
@given(
    writes=st.lists(WRITE, min_size=1, max_size=30),
    plans=st.tuples(*[st.lists(st.sampled_from(["", "checkpoint", "mark", "turn"]), min_size=30, max_size=30)] * 2),
)
def test_two_replicas_that_mark_and_checkpoint_at_other_times_have_equal_hashes(bench, small, writes, plans) -> None:
    sums = []
    for plan in plans:
        history = History(bench)
        for (name, *arguments), extra in zip(writes, plan, strict=False):
            getattr(history, name)(*arguments)
            if extra:
                getattr(history, extra)()
        history.mark()
        sums.append(history.folds[-1][0])
        history.end()
    assert sums[0].sum == sums[1].sum is not None


@pytest.mark.parametrize("seed", range(5))
def test_a_long_history_that_reads_after_every_step(bench, small, seed: int) -> None:
    """What a read has learned about a lower layer must survive writes and a freeze, but not the checkpoint's end."""
    chance, history = random.Random(seed), History(bench)
    for _ in range(600):
        key = bytes([table := chance.choice(TABLES), chance.randint(0, 12)])
        steps = ("put", key, chance.randbytes(1)), ("delete", key), ("turn",), ("checkpoint",), ("mark",), ("run",)
        ((name, *arguments),) = chance.choices(steps, (20, 20, 4, 2, 1, 1))
        getattr(history, name)(*arguments)
        history.get(key)
        chance.choice((history.first, history.scan))(table, chance.choice((0, 0, 3, 7)), chance.randint(0, 13))
    history.end()


@pytest.mark.parametrize("seed", [0, 1, *(pytest.param(seed, marks=pytest.mark.slow) for seed in range(2, 20))])
def test_a_long_history_in_which_the_state_is_packed(bench, small, seed: int) -> None:
    chance, history, layouts = random.Random(seed), History(bench), set()
    for number in range(900):
        if number >= 200:  # A crash can undo it.
            history.upgrade()
        key = bytes([table := chance.choice(TABLES), chance.randint(0, 40)])
        value = chance.randbytes(chance.choice((0, 1, 1, 5, 5, 5, 40, 90, 300)))
        deletions = 60 if number % 300 > 220 else 10
        steps = ("put", key, value), ("delete", key), ("turn",), ("checkpoint",), ("run",), ("pack",), ("compact",)
        ((name, *arguments),) = chance.choices((*steps, ("crash",)), (30, deletions, 12, 5, 2, 8, 1, 0.5))
        getattr(history, name)(*arguments)
        history.get(key)
        chance.choice((history.first, history.scan))(table, chance.choice((0, 0, 9, 25)), chance.randint(0, 41))
        layout = history.store.image.layout
        layouts.add((layout.has_blocks, layout.next_to_pack is None))
    assert layouts == {(False, True), (True, False), (True, True)}, "it was plain, half packed and packed"
    history.end()
