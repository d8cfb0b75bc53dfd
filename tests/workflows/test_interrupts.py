"""Every interrupt reaches its handler or is shown as dropped, and a run that waits only for itself is an incident."""

import contextlib
from datetime import timedelta

import pytest

from konik.api.pb.queries_pb2 import ExternalEventList, ListExternalEventsRequest
from konik.sdk import (
    Event,
    FailedPrecondition,
    Request,
    WorkflowSyntaxError,
    interrupt,
    sleep,
    task,
    undo,
    wait_until,
    workflow,
)
from konik.statemachine import limits
from konik.testing import Cluster

HOUR = timedelta(hours=1)

noted = Event("noted", str)
done = Event("done", str)
ready = Request("ready", str, reply=str)
status = Request("status", str, reply=bool)
acquire, release = Request("acquire", str), Request("release", str)


@task
def work(what: str) -> str:
    return what


@workflow
def notes() -> list[str]:
    seen: list[str] = []

    @interrupt(noted)
    def note(text: str) -> None:
        seen.append(text)

    work(done.wait("k"))
    sleep(HOUR)
    return seen


def dropped(cluster, run):
    found = cluster.engine.get("ListExternalEvents", ListExternalEventsRequest(wf_run_id=run.id), ExternalEventList)
    return {each.content.str: each.dropped_reason for each in found.results if each.dropped_reason}


def finish(cluster, run):
    cluster.send(done, "k", "")
    cluster.skip(HOUR)
    return run.result


@pytest.mark.parametrize("count", [1, 7])
@pytest.mark.parametrize("when", ["before the start", "during a pause"])
def test_interrupts_wait_for_their_run_in_order_however_many_they_are(count, when, monkeypatch):
    monkeypatch.setattr(limits, "INTERRUPT_HANDLERS_MAX", 2)
    monkeypatch.setattr(limits, "REQUESTS_QUEUED_MAX", 3)
    cluster, texts, start = (
        Cluster(notes),
        [str(number) for number in range(count)],
        notes.options(id="n", if_exists="use"),
    )
    if when == "during a pause":
        cluster.pause(cluster.start(start))
    for text in texts:
        cluster.sync_client().interrupt("n", noted, text)
    cluster.resume(run := cluster.start(start))
    assert (finish(cluster, run), dropped(cluster, run)) == (texts, {})


def test_an_interrupt_that_no_handler_will_get_has_a_reason():
    cluster = Cluster(notes)
    aborted, completed = cluster.start(notes), cluster.start(notes)
    cluster.pause(aborted)
    cluster.interrupt(aborted, noted, "a")
    cluster.abort(aborted)
    finish(cluster, completed)
    with pytest.raises(FailedPrecondition, match="has finished"):
        cluster.interrupt(completed, noted, "b")
    assert dropped(cluster, aborted) == {"a": "the run was aborted before it handled the event"}
    assert dropped(cluster, completed) == {}


def test_the_interrupts_of_a_failed_run_are_handled_after_its_rescue():
    cluster = Cluster(notes, retries=False)
    cluster.replace(work, lambda what: str(1 / 0))
    cluster.pause(run := cluster.start(notes))
    cluster.send(done, "k", "")
    cluster.interrupt(run, noted, "a")
    cluster.resume(run)
    cluster.interrupt(run, noted, "b")
    assert (run.status, list(dropped(cluster, run))) == ("ERROR", ["b"])
    cluster.replace(work, str)
    cluster.rescue_incident(cluster.incidents()[0])
    cluster.skip(HOUR)
    assert (run.result, dropped(cluster, run)) == (["a", "b"], {})


# Handlers that do not pause


@workflow
def beside(outcome: str) -> str:
    state = "new"

    @interrupt(ready, pauses=False)
    def on_ready(what: str) -> str:
        try:
            wait_until(lambda: state != "new")
            if what == "slow":
                sleep(2 * HOUR)
            return state
        finally:
            undo(work, "undone")

    @interrupt(noted, pauses=False)
    def on_note(text: str) -> None:
        sleep(2 * HOUR)
        raise KeyError(text)

    sleep(HOUR)
    if outcome == "fails":
        raise ValueError(outcome)
    state = outcome
    return outcome


def ask(cluster, run, request, content="", id="r"):
    with contextlib.suppress(TimeoutError):
        return cluster.request(run, request, content, id=id)


def test_a_concurrent_handler_can_wait_for_the_body_and_the_run_completes_after_it():
    cluster = Cluster(beside, retries=False)
    run = cluster.start(beside, "started")
    assert ask(cluster, run, ready, id="quick") is ask(cluster, run, ready, "slow", id="slow") is None
    assert cluster.incidents() == []
    cluster.skip(HOUR)
    assert (ask(cluster, run, ready, id="quick"), run.status) == ("started", "RUNNING")
    cluster.skip(2 * HOUR)
    assert (ask(cluster, run, ready, "slow", id="slow"), run.result) == ("started", "started")


def test_a_body_that_fails_aborts_its_concurrent_handlers_before_it_compensates():
    cluster = Cluster(beside, retries=False)
    run = cluster.start(beside, "fails")
    ask(cluster, run, ready)
    cluster.skip(HOUR)
    assert (run.status, cluster.calls) == ("ERROR", [("work", "undone")])


def test_the_exception_of_a_concurrent_handler_fails_a_run_whose_body_has_returned():
    cluster = Cluster(beside, retries=False)
    run = cluster.start(beside, "started")
    ask(cluster, run, ready)
    cluster.interrupt(run, noted, "late")
    cluster.skip(2 * HOUR)
    assert (run.status, cluster.calls) == ("ERROR", [("work", "undone")])


def test_pauses_must_be_a_constant():
    @workflow
    def undecided(flag: bool) -> None:
        @interrupt(noted, pauses=flag)
        def note(text: str) -> None: ...

    with pytest.raises(WorkflowSyntaxError, match="pauses= takes True or False"):
        undecided.compile()


# Stuck runs


@workflow
def manager() -> None:
    started = False

    @interrupt(ready)
    def on_ready(_: str) -> str:
        wait_until(lambda: started)
        return "ready"

    @interrupt(status)
    def on_status(_: str) -> bool:
        return started

    sleep(HOUR)
    started = True


@workflow
def lock() -> None:
    holders = ["somebody"]

    def is_free() -> bool:
        return not holders

    @interrupt(acquire)
    def on_acquire(who: str) -> None:
        wait_until(is_free)
        holders.append(who)

    @interrupt(release)
    def on_release(_: str) -> None:
        holders.clear()

    wait_until(lambda: False)


@workflow
def hopeless() -> None:
    wait_until(lambda: False)


def stuck(cluster):
    return [each.error for each in cluster.incidents() if each.state == "stuck"]


@pytest.mark.parametrize("end", ["abort", "terminate", "pause", "resolve"])
def test_a_handler_that_waits_for_the_body_that_it_pauses_is_an_incident(end):
    cluster = Cluster(manager)
    ask(cluster, run := cluster.start(manager), ready)
    assert ["pauses=False" in each for each in stuck(cluster)] == [True]
    if end == "resolve":
        with pytest.raises(FailedPrecondition, match="its runs are stuck"):
            cluster.rescue_incident(cluster.incidents()[0])
        cluster.abort_incident(cluster.incidents()[0])
        assert run.status == "EXCEPTION"
    else:
        getattr(cluster, end)(run)
    assert cluster.incidents() == []


def test_handlers_that_wait_for_another_handler_are_stuck_only_if_that_cannot_start(monkeypatch):
    monkeypatch.setattr(limits, "INTERRUPT_HANDLERS_MAX", 3)
    cluster = Cluster(lock)
    run = cluster.start(lock)
    for who in "ab":
        ask(cluster, run, acquire, who, id=who)
    assert stuck(cluster) == []
    ask(cluster, run, acquire, "c", id="c")
    assert ["no further handler can start" in each for each in stuck(cluster)] == [True]


def test_a_condition_that_nothing_can_change_is_an_incident():
    cluster = Cluster(hopeless)
    cluster.start(hopeless)
    assert stuck(cluster) == ["the run waits for a condition that none of its code can make true"]
