"""A batch that is cut short reaches code that can process it, or returns to its queue in order."""

from contextlib import suppress
from datetime import timedelta
from itertools import product

import pytest

from konik.sdk import Aborted, first, interrupt, parallel, sleep, timeout, workflow
from konik.sdk.client.recordings import record
from konik.sdk.language.attempts import run_blocking
from konik.statemachine import version
from konik.statemachine.storage import keys
from konik.testing import Cluster, replay
from konik.testing.client import EngineClient
from tests.durations import HOUR, MINUTE
from tests.samples import sample
from tests.workflows.batch_workflows import cut, drains, poke, row, store, stored
from tests.workflows.python import module_of

pytestmark = pytest.mark.slow


@workflow
def fetches() -> list[str]:
    return row.collect("k", quiet=HOUR)


@workflow
def loses() -> None:
    first(drains, lambda: sleep(MINUTE))


@workflow
def loses_result() -> None:
    first(fetches, lambda: sleep(MINUTE))


@workflow(keep_steps=10)
def loops() -> None:
    @interrupt(poke)
    def fail(number: int) -> None:
        row.wait("other", timeout=timedelta())

    count = 0
    while True:
        try:
            rows = row.collect("k", quiet=HOUR)
        except TimeoutError:
            continue
        count += len(rows)
        store(rows)


@workflow
def stores_inside() -> None:
    with suppress(TimeoutError), timeout(MINUTE):
        for each in row.collect("k", quiet=HOUR):
            store([each])


@workflow(deadline=MINUTE)
def outer_deadline() -> None:
    with timeout(2 * MINUTE):
        rows = row.collect("k", quiet=HOUR)
    store(rows)


@workflow
def branches() -> None:
    with timeout(MINUTE), parallel():
        store(row.collect("k", quiet=HOUR))
        sleep(HOUR)


@workflow
def cleans_up() -> None:
    try:
        rows = row.collect("k", quiet=HOUR)
    finally:
        store([])
    store(rows)


@workflow(deadline=HOUR)
def stores_after() -> None:
    with timeout(MINUTE):
        rows = row.collect("k", quiet=HOUR)
    with timeout(MINUTE):
        store(rows)


@workflow
def stores_in_except() -> None:
    rows: list[str] = []
    try:
        with timeout(MINUTE):
            rows += row.collect("k", quiet=HOUR)
            sleep(HOUR)
    except Aborted, TimeoutError:
        store(rows)


RETURNED = [(loses, "time"), (loops, "poke"), (drains, "abort"), (drains, "terminate"), (cleans_up, "abort")]
RETURNED += [(each, "time") for each in (loses_result, stores_inside, outer_deadline, branches)]
KEPT = [(stores_after, "time"), (stores_in_except, "time"), (stores_in_except, "abort")]


@pytest.mark.parametrize(
    ("flow", "how"), sample(RETURNED + KEPT, every=3), ids=lambda each: getattr(each, "name", each)
)
@pytest.mark.parametrize("active", [version.KNOWN, pytest.param(4, marks=pytest.mark.slow)])
@pytest.mark.usefixtures("any_version")
def test_each_event_is_stored_once_and_in_order(flow, how, active):
    sent = list("abcdefghijklm")
    cluster = Cluster(tasks=[store])
    cluster.engine.view.put(version.KEY, keys.number(active))
    cluster.sync_client().register(flow)
    cluster.sync_client().register(drains)
    run = cluster.start(flow)
    for each in sent:
        cluster.send(row, "k", each)
    cut(cluster, run, how)
    assert stored(cluster) == (sent if (flow, how) in KEPT else [])
    cluster.send(row, "k", "z")
    cluster.start(drains)
    cluster.skip(2 * HOUR)
    assert stored(cluster) == [*sent, "z"]


def test_events_that_were_sent_to_the_run_return_to_it():
    cluster = Cluster(loops)
    run = cluster.start(loops.options(id="r").with_event(row, "a"))
    cluster.interrupt(run, row, "b")
    cluster.send(row, "k", "c")
    for _ in range(2):
        cut(cluster, run, "poke")
    cluster.skip(HOUR)
    assert stored(cluster) == ["a", "b", "c"]


def test_a_batch_that_fills_during_a_pause_returns_if_its_time_is_over():
    @workflow(deadline=MINUTE)
    def pairs() -> None:
        store(row.collect("k", up_to=2, quiet=HOUR))

    cluster = Cluster(pairs)
    run = cluster.start(pairs)
    cluster.send(row, "k", "a")
    cluster.pause(run)
    cluster.send(row, "k", "b")
    cluster.skip(HOUR)
    cluster.start(pairs)
    assert stored(cluster) == ["a", "b"]


def test_a_replay_sends_a_returned_event_once():
    @workflow
    def tries_twice() -> None:
        with suppress(TimeoutError), timeout(MINUTE):
            store(row.collect("k", quiet=HOUR))
        store(row.collect("k", quiet=HOUR))

    cluster = Cluster(tries_twice)
    run = cluster.start(tries_twice)
    for each in "abc":
        cluster.send(row, "k", each)
        cluster.skip(0.75 * MINUTE)
    cluster.skip(HOUR)
    assert stored(cluster) == ["a", "b", "c"]
    assert replay(tries_twice, run_blocking(record(EngineClient(cluster.engine), run.id))) == []


@pytest.mark.sampled(1)
@pytest.mark.parametrize(("count", "size"), [(1_500, 4), (15, 900_000)])
def test_a_large_batch_returns(count, size):
    @workflow
    def counts() -> list[int]:
        return [int(each[:4]) for each in row.collect("k", up_to=2_000, quiet=HOUR)]

    cluster = Cluster(counts)
    run = cluster.start(counts)
    for number in range(count):
        cluster.send(row, "k", str(number).ljust(size))
    cluster.terminate(run)
    run = cluster.start(counts)
    cluster.skip(2 * HOUR)
    assert run.result == list(range(count))


@workflow
def delegates() -> list[str]:
    return fetches()


@pytest.mark.parametrize("child", [fetches, delegates])
@pytest.mark.parametrize("is_race", [True, False])
def test_a_child_that_has_lost_during_a_handler_does_not_finish_its_batch(child, is_race):
    @workflow
    def parent() -> None:
        @interrupt(poke)
        def linger(number: int) -> None:
            sleep(3 * HOUR)

        if is_race:
            first(child, lambda: sleep(MINUTE))
        else:
            with suppress(TimeoutError), timeout(MINUTE):
                store(child())
        drains()

    cluster = Cluster(parent)
    run = cluster.start(parent)
    cluster.send(row, "k", "a")
    cluster.interrupt(run, poke, 1)
    cluster.skip(5 * HOUR)
    assert cluster.calls == [("store", ["a"])]


CLEANS_UP = """
import logging
from konik.sdk import Aborted, parallel, workflow
from tests.durations import HOUR
from tests.workflows.batch_workflows import row, store

@workflow
def flow() -> None:
    rows: list[str] = []
    other: list[str] = []
    try:
        rows = row.collect("k", quiet=HOUR)
        store(rows)
    {}:
        {}
"""
LOOKS = [
    "logging.info('lost %s', rows)",
    "for each in rows: logging.info(f'lost {each}')",
    "count = len(rows); store([f'{count} rows'])",
    "if rows: store(['some'])",
    "store(['some' if rows else 'none'])",
    "if rows: store([rows[0], rows[-1]])",
    "store(rows[:1])",
    "other = rows; other = []; store(other)",
    "for each in parallel(rows): store(['one'])",
]
PROCESSES = [
    "if len(rows) > 0: store(rows)",
    "for each in rows: store([each])",
    "for each in parallel(rows): store([each])",
    "store([]); store([each.lower() for each in rows])",
    "for each in rows: other.append(each)\n        store(other)",
    "for at in range(0, len(rows), 2): store(rows[at : at + 2])",
    "while rows: store([rows.pop(0)])",
]


@pytest.mark.parametrize(("clause", "code"), [(x, y) for x in ("except Aborted", "finally") for y in LOOKS + PROCESSES])
def test_only_a_clause_that_passes_the_events_to_a_step_gets_the_batch(clause, code):
    flow = module_of(CLEANS_UP.format(clause, code)).flow
    cluster = Cluster(flow, drains)
    run = cluster.start(flow)
    for each in "abc":
        cluster.send(row, "k", each)
    cluster.abort(run)
    assert (stored(cluster) == list("abc")) == (code in PROCESSES)
    cluster.calls.clear()
    cluster.start(drains)
    cluster.skip(2 * HOUR)
    assert stored(cluster) == ([] if code in PROCESSES else list("abc"))


@pytest.mark.parametrize(
    ("child", "is_race", "how"),
    sample(product([fetches, delegates, drains], [False, True], ["raise", "abort", "return"]), every=10),
)
def test_a_run_warns_if_it_gets_a_childs_batch_together_with_a_failure(child, is_race, how):
    @workflow
    def parent() -> None:
        @interrupt(poke)
        def linger(number: int) -> None:
            sleep(3 * HOUR)
            if how == "raise":
                raise ValueError

        with suppress(ValueError):
            rows = first(child, lambda: sleep(9 * HOUR)) if is_race else child()
            store(rows or [])

    cluster = Cluster(parent)
    run = cluster.start(parent)
    cluster.send(row, "k", "a")
    cluster.interrupt(run, poke, 1)
    cluster.skip(2 * HOUR)
    if how == "abort":
        cluster.abort(run)
    cluster.skip(2 * HOUR)
    warnings = [level for level, text in run.logs if "a batch of the event row" in text]
    assert (stored(cluster), warnings) == ((["a"], []) if child is drains or how == "return" else ([], ["WARNING"]))
