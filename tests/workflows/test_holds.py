"""A pause or a handler changes only timing: each wait ends as its arrivals decide, and no event is lost."""

import contextlib
import itertools
from datetime import timedelta

import pytest

from konik.sdk import Event, Request, first, interrupt, parallel, sleep, task, timeout, wait_until, workflow
from konik.statemachine import limits
from konik.statemachine.storage import keys
from konik.testing import Cluster
from tests.samples import sample

pytestmark = pytest.mark.slow

SECOND, LIMIT = timedelta(seconds=1), timedelta(seconds=6)

paid = Event("paid", str, before_run=True)
cancelled = Event("cancelled", str)
item = Event("item", str, queue=9)
checked_out = Event("checked-out", str, queue=9)
coupon = Event("coupon", str, expires=LIMIT)
moved = Event("moved", str)
reviewed = Event("reviewed", str, before_run=True)
review = Request("review", str, reply=str)

HOLDS = ("pause", "handler")


@task
def pack() -> str:
    return "packed"


@workflow
def payment() -> str:
    return paid.wait("k")


@workflow
def cancellation() -> str:
    return cancelled.wait("k")


@workflow
def shop(case: str) -> list[str]:
    address = ""

    @interrupt(review)
    def check_by_hand(note: str) -> str:
        return item.wait("k") if note == "item" else reviewed.wait("k")

    @interrupt(moved)
    def move(to: str) -> None:
        nonlocal address
        address = to

    match case:
        case "pay":
            return [paid.wait("k")]
        case "item":
            return [item.wait("k")]
        case "both":
            return [first(lambda: paid.wait("k"), lambda: cancelled.wait("k")) for _ in range(2)]
        case "timer first":
            return [first(lambda: sleep(LIMIT), lambda: paid.wait("k")) or "expired"]
        case "event first":
            return [first(lambda: paid.wait("k"), lambda: sleep(LIMIT)) or "expired"]
        case "child":
            return [first(lambda: sleep(LIMIT), lambda: payment()) or "expired"]
        case "child in a timeout":
            with contextlib.suppress(TimeoutError), timeout(LIMIT):
                return [payment()]
            return ["expired"]
        case "child and a slow rival":
            return [first(lambda: payment(), lambda: sleep(SECOND) or cancelled.wait("k"))]
        case "children":
            return [first(lambda: payment(), lambda: cancellation())]
        case "nested":
            inner = first(lambda: sleep(LIMIT), lambda: first(lambda: cancelled.wait("k"), lambda: paid.wait("k")))
            return [inner or "expired"]
        case "two in a row":
            return [first(lambda: cancelled.wait("k") + paid.wait("k"), lambda: sleep(LIMIT)) or "expired"]
        case "condition":
            first(lambda: sleep(LIMIT), lambda: wait_until(lambda: address != ""))
            return [address or "expired"]
        case "condition with a timeout":
            with contextlib.suppress(TimeoutError):
                wait_until(lambda: address != "", timeout=LIMIT)
            return [address or "expired"]
        case "branches":
            return [item.wait("k", timeout=LIMIT) for _ in parallel(range(2))]
        case "coupon":
            return [coupon.wait("k")]
    items: list[str] = []
    while chosen := first(lambda: checked_out.wait("k"), lambda: item.wait("k")):
        items.append(chosen)
    return items


@contextlib.contextmanager
def held(case, hold):
    cluster = Cluster(shop)
    run = cluster.start(shop.options(id="shop"), case)
    if hold == "pause":
        cluster.pause(run)
    elif hold == "handler":
        with pytest.raises(TimeoutError):
            cluster.request(run, review, "")
    yield cluster, run
    if hold == "pause":
        cluster.resume(run)
    elif hold == "handler":
        cluster.send(reviewed, "k", "fine")


def stored_at_keys(cluster):
    return [key for key in cluster.engine.view.pairs if key[:1] in (keys.EVENT_QUEUE, keys.CORRELATED_EVENT)]


@pytest.mark.parametrize("hold", HOLDS)
@pytest.mark.parametrize("end", ["abort", "terminate", "replace"])
def test_an_event_that_a_held_run_has_not_acted_on_is_there_for_the_next_run(hold, end):
    with held("pay", hold) as (cluster, run):
        cluster.send(paid, "k", "visa")
        if end != "replace":
            getattr(cluster, end)(run)
        assert cluster.start(shop.options(id="shop", if_exists="replace"), "pay").result == ["visa"]
        assert stored_at_keys(cluster) == []


def test_the_events_of_several_paused_runs_return_in_the_order_of_their_arrival():
    for order in itertools.permutations(range(3)):
        cluster, runs = Cluster(payment), []
        for number in range(3):
            runs.append(cluster.start(payment))
            cluster.pause(runs[-1])
            cluster.send(paid, "k", str(number))
        cluster.send(paid, "k", "3")
        for number in order:
            cluster.terminate(runs[number])
        assert [cluster.start(payment).result for _ in range(4)] == list("0123")
        assert stored_at_keys(cluster) == []


@pytest.mark.parametrize("hold", HOLDS)
def test_first_gives_the_earlier_of_two_events_and_leaves_the_other(hold):
    with held("both", hold) as (cluster, run):
        cluster.send(cancelled, "k", "cancelled")
        cluster.send(paid, "k", "paid")
    assert run.result == ["cancelled", "paid"]


@pytest.mark.parametrize(
    ("case", "hold", "is_in_time"),
    sample(
        itertools.product(
            ["timer first", "event first", "child", "child in a timeout", "nested"], HOLDS, [True, False]
        ),
        every=6,
    ),
)
def test_an_event_wins_against_a_timer_exactly_if_it_came_in_time(hold, case, is_in_time):
    with held(case, hold) as (cluster, run):
        cluster.skip(LIMIT - SECOND if is_in_time else LIMIT)
        cluster.send(paid, "k", "paid")
        cluster.skip(LIMIT)
    assert run.result == ["paid" if is_in_time else "expired"]
    assert bool(stored_at_keys(cluster)) != is_in_time


def test_a_child_gets_its_event_after_a_held_rival_has_moved_without_winning():
    with held("child and a slow rival", "handler") as (cluster, run):
        cluster.skip(LIMIT)
        cluster.send(paid, "k", "paid")
    assert run.result == ["paid"]


def test_paused_children_finish_in_the_order_of_their_events():
    with held("children", "pause") as (cluster, run):
        cluster.send(cancelled, "k", "cancelled")
        cluster.send(paid, "k", "paid")
    assert (run.result, cluster.start(payment).result) == (["cancelled"], "paid")


@pytest.mark.parametrize("hold", HOLDS)
@pytest.mark.parametrize(("delay", "result"), [(SECOND, "12"), (LIMIT, "expired")])
def test_a_wait_that_begins_after_the_hold_is_judged_by_its_event_too(hold, delay, result):
    with held("two in a row", hold) as (cluster, run):
        cluster.send(cancelled, "k", "1")
        cluster.skip(delay)
        cluster.send(paid, "k", "2")
        cluster.skip(LIMIT)
    assert run.result == [result]


@pytest.mark.parametrize("case", ["condition", "condition with a timeout"])
@pytest.mark.parametrize(("delay", "result"), [(SECOND, "Rome"), (LIMIT, "expired")])
def test_an_interrupt_of_a_pause_has_its_turn_among_the_timers(case, delay, result):
    with held(case, "pause") as (cluster, run):
        cluster.skip(delay)
        cluster.interrupt(run, moved, "Rome")
        cluster.interrupt(run, moved, "Oslo")
        cluster.skip(LIMIT)
    assert run.result == [result]


@pytest.mark.parametrize(
    ("to_run", "hold", "messages"),
    sample(itertools.product(list(itertools.product((False, True), repeat=2)), HOLDS, [1, 1000]), every=6),
)
def test_a_loop_takes_the_events_of_several_names_in_their_order(hold, to_run, messages, monkeypatch):
    monkeypatch.setattr(limits, "SENT_PER_ENTRY_MAX", messages)
    with held("cart", hold) as (cluster, run):
        for event, content in ((item, "pen"), (item, "ink"), (checked_out, ""), (item, "late")):
            if to_run[event is item]:
                cluster.interrupt(run, event, content)
            else:
                cluster.send(event, "k", content)
    assert run.result == ["pen", "ink"]


@pytest.mark.parametrize("hold", HOLDS)
def test_a_held_branch_does_not_keep_the_next_queued_event_from_its_sibling(hold):
    with held("branches", hold) as (cluster, run):
        cluster.send(item, "k", "pen")
        cluster.send(item, "k", "ink")
        cluster.skip(LIMIT)
    assert (run.result, stored_at_keys(cluster)) == (["pen", "ink"], [])


def test_a_handler_gets_the_queued_event_after_the_one_that_the_body_holds():
    cluster = Cluster(shop)
    run = cluster.start(shop, "item")
    with pytest.raises(TimeoutError):
        cluster.request(run, review, "item", id="r")
    cluster.send(item, "k", "pen")
    cluster.send(item, "k", "ink")
    assert (run.result, cluster.request(run, review, "item", id="r")) == (["pen"], "ink")


@pytest.mark.parametrize("hold", HOLDS)
def test_an_event_for_a_held_run_does_not_expire(hold):
    with held("coupon", hold) as (cluster, run):
        cluster.interrupt(run, coupon, "10 %")
        cluster.skip(timedelta(days=1))
    assert run.result == ["10 %"]


@workflow
def polls() -> list[str]:
    sleep(SECOND)
    return [first(lambda: paid.wait("k"), lambda: sleep(timedelta())) or "", first(lambda: item.wait("k"), pack)]


def test_a_stored_event_of_the_run_wins_before_a_later_branch_starts():
    cluster = Cluster(polls)
    run = cluster.start(polls)
    cluster.interrupt(run, item, "pen")
    cluster.interrupt(run, paid, "visa")
    cluster.skip(SECOND)
    assert (run.result, cluster.calls) == (["visa", "pen"], [])
