"""An event with an id arrives once, and an event of `use-running` outlives a run that was past its last wait."""

import random
from datetime import timedelta

import pytest

from konik.api.pb.run_requests_pb2 import RescueThreadRunRequest
from konik.sdk import Event, FailedPrecondition, WorkflowError, interrupt, sleep, task, undo, workflow
from konik.statemachine import limits
from konik.statemachine.storage import keys
from konik.testing import Cluster
from konik.testing.engine import Refused
from tests.samples import sample

HOUR = timedelta(hours=1)

paid = Event("paid", str, expires=HOUR, before_run=True)
queued = Event("queued", str, queue=50, expires=HOUR)
noted = Event("noted", str)

both = pytest.mark.parametrize("event", [paid, queued], ids=lambda event: event.name)


@task
def record(what: str) -> None: ...


@workflow(retention=HOUR)
def once(name: str) -> str:
    return paid.wait("k") if name == "paid" else queued.wait("k")


@workflow(keep_steps=10)
def endless() -> None:
    while True:
        record(queued.wait("k"))


def remembered(cluster):
    return [key for key in cluster.engine.view.pairs if key[:1] == keys.EVENT_QUEUE]


@both
def test_a_repeated_id_is_ignored_while_the_event_or_its_run_is_kept(event):
    cluster = Cluster(once)
    for _ in range(2):
        cluster.send(event, "k", "first", id="hook-1")
    assert cluster.start(once, event.name).result == "first"
    later = cluster.start(once, event.name)
    cluster.send(event, "k", "first", id="hook-1")
    assert later.status == "RUNNING"
    cluster.skip(HOUR)
    assert remembered(cluster) == []
    cluster.send(event, "k", "forgotten", id="hook-1")
    assert later.result == "forgotten"


@both
def test_an_id_is_kept_while_a_paused_run_holds_its_event_and_ends_when_that_expires(event):
    cluster = Cluster(once)
    cluster.pause(run := cluster.start(once, event.name))
    cluster.send(event, "k", "first", id="hook-1")
    cluster.send(event, "k", "first", id="hook-1")
    cluster.terminate(run)
    assert cluster.start(once, event.name).result == "first"
    cluster.send(event, "k", "unused", id="hook-2")
    cluster.skip(HOUR)
    assert remembered(cluster) == []


def test_an_id_is_kept_until_the_last_run_that_took_its_event_is_deleted():
    cluster = Cluster(once)
    runs = [cluster.start(once, "paid") for _ in range(2)]
    cluster.pause(runs[1])
    cluster.send(paid, "k", "first", id="hook-1")
    cluster.skip(HOUR / 2)
    cluster.resume(runs[1])
    cluster.skip(HOUR / 2)
    assert len(remembered(cluster)) == 1
    cluster.skip(HOUR / 2)
    assert remembered(cluster) == []


def test_an_endless_run_forgets_its_oldest_ids(monkeypatch):
    monkeypatch.setattr(limits, "EVENT_RECORDS_KEPT", 2)
    cluster = Cluster(endless)
    cluster.start(endless)
    for number in range(30):
        cluster.send(queued, "k", "", id=str(number))
    assert len(cluster.calls) == 30 and len(remembered(cluster)) <= 6 + limits.EVENT_RECORDS_KEPT


def test_an_empty_id_is_refused():
    with pytest.raises(WorkflowError, match="the id of the event paid is empty"):
        Cluster(once).send(paid, "k", "", id="")


@workflow
def batch(size: int) -> None:
    @interrupt(noted)
    def note(text: str) -> None:
        record(text)

    for _ in range(size):
        record(queued.wait("no-such-key"))
    sleep(timedelta(seconds=2))
    record("end")


def add(cluster, content, event=queued, size=1):
    return cluster.start(batch.options(id="b", if_exists="use-running").with_event(event, content), size)


def recorded(cluster):
    return [what for _, what in cluster.calls]


def test_events_for_a_run_that_is_past_its_last_wait_go_to_its_successors():
    cluster = Cluster(batch)
    for content in "abc":
        run = add(cluster, content)
    cluster.skip(HOUR)
    assert (recorded(cluster), run.status) == (["a", "end", "b", "end", "c", "end"], "COMPLETED")


def test_a_run_that_takes_no_event_has_only_as_many_successors_as_it_has_events():
    cluster = Cluster(batch)
    for content in "ab":
        add(cluster, content, size=0)
    cluster.skip(HOUR)
    assert recorded(cluster) == ["end", "end"]


@task(retries=0)
def refund(item: str) -> None:
    raise ConnectionError


@workflow
def owing() -> None:
    undo(refund, queued.wait("no-such-key"))
    sleep(HOUR)


def test_a_run_with_a_failed_compensation_is_not_replaced_until_that_is_resolved():
    cluster = Cluster(owing, retries=False)
    start = owing.options(id="o", if_exists="use-running")
    cluster.abort(cluster.start(start.with_event(queued, "pen")))
    with pytest.raises(FailedPrecondition, match="has a failed compensation.*konik incidents owing"):
        cluster.start(start.with_event(queued, "ink"))
    with pytest.raises(Refused, match="only compensations have failed: .*konik rescue o --compensations"):
        cluster.engine.call("RescueThreadRun", RescueThreadRunRequest(wf_run_id={"id": "o"}))
    (incident,) = cluster.incidents()
    cluster.replace(refund, lambda item: None)
    cluster.rescue_incident(incident)
    assert cluster.start(start.with_event(queued, "ink")).status == "RUNNING"


def test_a_failed_run_stays_and_passes_its_events_on_when_it_is_replaced():
    cluster = Cluster(batch)
    add(cluster, "a")
    cluster.terminate(run := add(cluster, "b"))
    assert (run.status, recorded(cluster)) == ("EXCEPTION", ["a"])
    add(cluster, "c")
    cluster.skip(HOUR)
    assert recorded(cluster) == ["a", "b", "end", "c", "end"]


@pytest.mark.slow
@pytest.mark.parametrize("seed", sample(range(5), every=2))
def test_each_event_of_use_running_arrives_once_and_in_order(seed):
    chance, cluster, sent = random.Random(seed), Cluster(batch), []
    run = add(cluster, "start", size=2)
    for number in range(40):
        match chance.choice(("send", "send", "note", "time", "pause", "resume")):
            case "send" | "note" as kind:
                sent.append(f"{kind} {number}")
                run = add(cluster, sent[-1], queued if kind == "send" else noted, size=2)
            case "time":
                cluster.skip(timedelta(seconds=chance.choice((1, 3))))
            case control:
                getattr(cluster, control)(run)
    cluster.resume(run)
    cluster.skip(HOUR / 2)
    for kind in ("send", "note"):
        assert [each for each in recorded(cluster) if kind in each] == [each for each in sent if kind in each]
