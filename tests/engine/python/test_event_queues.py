"""Events that queue for a key or expire: each reaches one wait, in order, whatever happens to the waiters."""

import random
from datetime import timedelta

import pytest
from grpc import StatusCode

from konik.api.pb.event_requests_pb2 import (
    DeleteCorrelatedEventRequest,
    PutCorrelatedEventRequest,
    PutExternalEventDefRequest,
)
from konik.api.pb.external_event_pb2 import CorrelatedEvent, CorrelatedEventConfig
from konik.api.pb.ids_pb2 import CorrelatedEventId, ExternalEventDefId
from konik.api.pb.run_requests_pb2 import DeleteWfRunRequest
from konik.sdk import (
    Event,
    RequestError,
    WorkflowError,
    WorkflowEvent,
    WorkflowSyntaxError,
    first,
    sleep,
    to_value,
    workflow,
)
from konik.statemachine import limits
from konik.statemachine.runs.events import queues
from konik.statemachine.storage import keys
from konik.testing import Cluster
from konik.testing.engine import Engine, Refused
from tests.engine import invariants
from tests.samples import sample

HOUR = timedelta(hours=1)

item = Event("item", int, queue=5)
other = Event("other", int, queue=5)
offer = Event("offer", int, queue=5, expires=HOUR)
quote = Event("quote", int, expires=HOUR)
taken = WorkflowEvent("taken", int)


@workflow
def collect(key: str, count: int, delay: timedelta = timedelta()) -> list[int]:
    sleep(delay)
    return [item.wait(key) for _ in range(count)]


@workflow
def impatient(key: str) -> int:
    try:
        return item.wait(key, timeout=HOUR)
    except TimeoutError:
        return -1


@workflow
def select(key: str, count: int) -> list[int]:
    return [first(lambda: item.wait(key), lambda: other.wait(key)) for _ in range(count)]


@workflow
def drain(key: str, delay: timedelta = timedelta()) -> list[int]:
    sleep(delay)
    found: list[int] = []
    try:
        while True:
            found.append(offer.wait(key, timeout=timedelta()))
    except TimeoutError:
        return found


@workflow
def one_quote(key: str, delay: timedelta = timedelta()) -> int:
    sleep(delay)
    return quote.wait(key)


@workflow
def consume(key: str) -> None:
    for _ in range(3):
        try:
            taken.throw(item.wait(key, timeout=timedelta(seconds=2)))
        except TimeoutError:
            sleep(timedelta(seconds=1))


def send(cluster, event, *contents, key="k"):
    for content in contents:
        cluster.send(event, key, content)


def left_of_events(cluster):
    tables = (keys.EVENT_QUEUE, keys.CORRELATED_EVENT, keys.CORRELATION_WAITER, keys.TIMER)
    found = [key for key in cluster.engine.view.pairs if key[:1] in tables]
    return [key for key in found if key[:1] != keys.TIMER or key[9:10] == keys.CORRELATED_EVENT]


def test_events_that_were_sent_early_are_taken_in_order():
    cluster = Cluster(collect)
    send(cluster, item, 1, 2, 3)
    send(cluster, item, 9, key="another")
    run = cluster.start(collect, "k", 4)
    assert run.status == "RUNNING"
    send(cluster, item, 4)
    assert run.result == [1, 2, 3, 4]
    assert cluster.start(collect, "another", 1).result == [9]
    assert left_of_events(cluster) == []


def test_a_full_queue_refuses_an_event_until_one_is_taken():
    cluster = Cluster(collect)
    send(cluster, item, 1, 2, 3, 4, 5)
    with pytest.raises(RequestError, match="the queue of item for this key is full: its limit is 5") as refused:
        send(cluster, item, 6)
    assert refused.value.code is StatusCode.RESOURCE_EXHAUSTED
    assert cluster.start(collect, "k", 1).result == [1]
    send(cluster, item, 7)
    assert cluster.start(collect, "k", 5).result == [2, 3, 4, 5, 7]


@pytest.mark.parametrize(("active", "longest", "is_advised"), [(8, 6, True), (8, 5, False), (7, 5, True)])
def test_a_longer_queue_is_advised_only_if_one_can_be_declared(active, longest, is_advised, monkeypatch):
    monkeypatch.setattr(queues, "EVENTS_QUEUED_MAX", longest)
    engine = Engine(active_version=active)
    definition = PutExternalEventDefRequest(name="item", correlated_event_config={"queue_limit": 5})
    engine.call("PutExternalEventDef", definition)
    with pytest.raises(Refused, match="is full") as refused:
        for _ in range(6):
            engine.call(
                "PutCorrelatedEvent", PutCorrelatedEventRequest(key="k", external_event_def_id={"name": "item"})
            )
    assert refused.value.message.endswith("taken one, or declare a longer queue") == is_advised


def test_the_events_that_are_sent_to_a_run_have_the_same_limit():
    cluster = Cluster(collect)
    run = cluster.start(collect, "k", 5, HOUR)
    for number in range(5):
        cluster.interrupt(run, item, number)
    with pytest.raises(RequestError, match="the queue of item for WfRun .* is full"):
        cluster.interrupt(run, item, 5)
    cluster.skip(HOUR)
    assert run.result == [0, 1, 2, 3, 4]


def test_without_a_queue_a_second_event_is_refused():
    cluster = Cluster(one_quote)
    with pytest.raises(RequestError, match="already"):
        send(cluster, quote, 1, 2)


def test_each_event_goes_to_one_of_several_waiters():
    cluster = Cluster(collect)
    runs = [cluster.start(collect, "k", 1) for _ in range(3)]
    send(cluster, item, 1, 2)
    assert sorted(run.result for run in runs if run.status == "COMPLETED") == [[1], [2]]


def test_the_branch_that_loses_in_first_leaves_its_event_in_the_queue():
    cluster = Cluster(select)
    send(cluster, item, 1, 2, 3)
    send(cluster, other, 11, 12, 13)
    found = cluster.start(select, "k", 6).result
    assert [each for each in found if each < 10] == [1, 2, 3] and [each for each in found if each > 10] == [11, 12, 13]
    assert left_of_events(cluster) == []


def test_a_wait_that_takes_an_event_sent_to_its_run_loses_none_of_the_queue():
    cluster = Cluster(collect)
    run = cluster.start(collect, "k", 4, HOUR)
    cluster.interrupt(run, item, 1)
    cluster.interrupt(run, item, 2)
    send(cluster, item, 3, 4)
    cluster.skip(HOUR)
    assert run.result == [1, 2, 3, 4]


@pytest.mark.parametrize("end", ["abort", "terminate", "delete"])
def test_an_event_returns_to_the_head_of_the_queue_if_its_run_ends_without_it(end):
    cluster = Cluster(collect)
    run = cluster.start(collect, "k", 1)
    cluster.pause(run)
    send(cluster, item, 1, 2)
    later = cluster.start(collect, "k", 2)
    assert later.status == "RUNNING"
    if end == "delete":
        cluster.engine.call("DeleteWfRun", DeleteWfRunRequest(id=run.id))
    else:
        getattr(cluster, end)(run)
    assert later.result == [1, 2]
    invariants.check_unclaimed(cluster.engine.view)
    invariants.check_indexes(cluster.engine.view)


def test_a_paused_run_keeps_an_event_that_came_before_its_timeout_and_nobody_else_gets_it():
    cluster = Cluster(impatient)
    run = cluster.start(impatient, "k")
    cluster.pause(run)
    send(cluster, item, 1, 2)
    cluster.skip(2 * HOUR)
    cluster.resume(run)
    assert (run.result, cluster.start(impatient, "k").result) == (1, 2)


def test_an_event_that_comes_after_the_timeout_of_a_paused_run_stays_in_the_queue():
    cluster = Cluster(impatient)
    run = cluster.start(impatient, "k")
    cluster.pause(run)
    cluster.skip(2 * HOUR)
    send(cluster, item, 1)
    cluster.resume(run)
    assert (run.result, cluster.start(impatient, "k").result) == (-1, 1)


def test_each_queued_event_expires_at_its_own_time():
    cluster = Cluster(drain)
    send(cluster, offer, 1, 2)
    cluster.skip(HOUR / 2)
    send(cluster, offer, 3, 4)
    cluster.skip(HOUR / 2)
    run = cluster.start(drain, "k")
    cluster.skip(timedelta(seconds=1))
    assert run.result == [3, 4]
    assert left_of_events(cluster) == []


def test_a_queue_that_nobody_reads_leaves_nothing_behind():
    cluster = Cluster(drain)
    send(cluster, offer, 1, 2, 3)
    cluster.skip(HOUR)
    assert left_of_events(cluster) == []
    invariants.check_indexes(cluster.engine.view)


def test_an_event_without_a_queue_expires_whether_it_was_sent_to_a_key_or_to_a_run():
    cluster = Cluster(one_quote)
    run = cluster.start(one_quote, "k", 2 * HOUR)
    send(cluster, quote, 1)
    cluster.interrupt(run, quote, 2)
    cluster.skip(2 * HOUR)
    send(cluster, quote, 3)
    assert run.result == 3


def test_an_event_that_a_paused_run_waited_for_does_not_expire():
    cluster = Cluster(one_quote)
    run = cluster.start(one_quote, "k")
    cluster.pause(run)
    send(cluster, quote, 1)
    cluster.skip(2 * HOUR)
    cluster.resume(run)
    assert run.result == 1


def test_clients_see_and_delete_the_earliest_event_and_learn_their_place():
    cluster = Cluster(collect)
    id = CorrelatedEventId(key="k", external_event_def_id=ExternalEventDefId(name="item"))
    for number in range(3):
        put = PutCorrelatedEventRequest(
            key="k", external_event_def_id=id.external_event_def_id, content=to_value(number)
        )
        assert cluster.engine.call("PutCorrelatedEvent", put, CorrelatedEvent).events_ahead == number
    assert cluster.engine.get("GetCorrelatedEvent", id, CorrelatedEvent).content.int == 0
    cluster.engine.call("DeleteCorrelatedEvent", DeleteCorrelatedEventRequest(id=id))
    assert cluster.start(collect, "k", 2).result == [1, 2]


def test_stored_events_survive_when_a_deploy_adds_or_removes_the_queue():
    cluster = Cluster(collect)

    def redefine(queue_limit):
        config = CorrelatedEventConfig(delete_after_first_correlation=True, queue_limit=queue_limit)
        request = PutExternalEventDefRequest(name="item", correlated_event_config=config)
        cluster.engine.call("PutExternalEventDef", request)

    redefine(0)
    send(cluster, item, 1)
    redefine(5)
    send(cluster, item, 2, 3)
    redefine(0)
    assert cluster.start(collect, "k", 3).result == [1, 2, 3]
    assert left_of_events(cluster) == []


@pytest.mark.parametrize("seed", sample(range(4), every=2))
def test_no_event_is_lost_repeated_or_overtaken_whatever_happens_to_the_waiters(seed, monkeypatch):
    """With few messages in each entry, offers and answers cross timeouts, pauses and aborts."""
    chance = random.Random(seed)
    monkeypatch.setattr(limits, "SENT_PER_ENTRY_MAX", chance.choice((1, 2, 3)))
    cluster = Cluster(consume, collect)
    monkeypatch.setattr(cluster, "_work", lambda: True)
    engine, runs, sent = cluster.engine, [cluster.start(consume, "k")], 0
    for _ in range(120):
        action = chance.choice(("start", "send", "send", "wait", "wait", "wait", "pause", "resume", "terminate"))
        try:
            if action == "start":
                runs.append(cluster.start(consume, "k"))
            elif action == "send":
                send(cluster, item, sent)
                sent += 1
            elif action == "wait":
                engine.wait(chance.choice((0, 0, 1)))
            else:
                getattr(cluster, action)(chance.choice(runs[-3:]))
        except RequestError as refused:
            assert refused.code in (StatusCode.RESOURCE_EXHAUSTED, StatusCode.FAILED_PRECONDITION)
    monkeypatch.undo()
    for run in runs:
        cluster.terminate(run)
    received = [[content for _, content in run.thrown] for run in runs]
    assert all(each == sorted(each) for each in received)
    count = sum(map(len, received))
    rest = cluster.start(collect, "k", sent - count).result
    assert count > 0 and sorted(sum(received, [])) + rest == list(range(sent))
    assert left_of_events(cluster) == []


@pytest.mark.parametrize("options", [{"queue": 0}, {"queue": 1001}, {"queue": True}, {"expires": 60}])
def test_an_option_out_of_range_is_refused_where_the_event_is_declared(options):
    with pytest.raises(WorkflowError, match="the event bad"):
        Event("bad", int, **options)


def test_the_cluster_refuses_a_longer_queue_too():
    config = CorrelatedEventConfig(queue_limit=limits.EVENTS_QUEUED_MAX + 1)
    refused = Engine().refusal(
        "PutExternalEventDef", PutExternalEventDefRequest(name="e", correlated_event_config=config)
    )
    assert "must be from 0 to 1000" in refused.message


def test_one_name_cannot_have_two_sets_of_options():
    plain = Event("item", int)

    @workflow
    def confused() -> int:
        return item.wait("k") + plain.wait("k")

    with pytest.raises(WorkflowSyntaxError, match="two events are named item"):
        confused.compile()
