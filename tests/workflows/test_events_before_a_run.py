"""With `before_run=False`, a run drops the events that were sent before it started."""

from datetime import timedelta

import pytest

from konik.sdk import Event, WorkflowError, first, interrupt, restart, sleep, spawn, task, workflow
from konik.sdk.client.recordings import record
from konik.sdk.language.attempts import run_blocking
from konik.testing import Cluster, replay
from konik.testing.client import EngineClient
from tests.samples import sample
from tests.workflows.run_records import dropped

DAY = timedelta(days=1)
cancelled = Event("cancelled", str, queue=10, before_run=False)


@task
def note(text: str) -> None: ...


@workflow
def waits() -> None:
    sleep(DAY)
    note(cancelled.wait("ada", timeout=timedelta()))


@workflow
def collects() -> None:
    sleep(DAY)
    note("".join(cancelled.collect("ada")))


@workflow
def races() -> None:
    sleep(DAY)
    note(str(first(lambda: cancelled.wait("ada"), lambda: sleep(timedelta()))))


@workflow
def restarts(is_first: bool = True) -> None:
    if is_first:
        sleep(DAY)
        restart(False)
    note(cancelled.wait("ada"))


@workflow
def calls() -> None:
    sleep(DAY)
    waits()


@workflow
def spawns() -> None:
    sleep(DAY)
    spawn(waits)


@workflow
def handles() -> None:
    @interrupt(cancelled)
    def on_cancel(text: str) -> None:
        note(text)

    sleep(DAY)


@pytest.mark.parametrize("flow", sample([races, waits, collects, restarts, calls], every=2), ids=lambda flow: flow.name)
def test_only_an_event_since_the_start_counts(flow):
    cluster = Cluster(flow)
    for text in ("older", "old"):
        cluster.send(cancelled, "ada", text)
    run = cluster.start(flow)
    cluster.send(cancelled, "ada", "new")
    cluster.skip(3 * DAY)
    assert cluster.calls == [("note", "new")]
    assert sorted(dropped(cluster, run)) == ([] if flow is calls else ["old", "older"])
    if flow is collects:
        assert replay(flow, run_blocking(record(EngineClient(cluster.engine), run.id))) == []


def test_a_spawned_run_counts_from_its_own_start():
    cluster = Cluster(spawns)
    cluster.start(spawns)
    for text in ("old", "new"):
        cluster.send(cancelled, "ada", text)
        cluster.skip(1.5 * DAY)
    assert cluster.calls == [("note", "new")]


@pytest.mark.parametrize("flow", [handles, waits])
def test_an_event_for_the_id_counts_only_if_it_comes_with_the_start_or_later(flow):
    @workflow
    def sends() -> None:
        cancelled.interrupt("ada", "old")

    cluster = Cluster(flow, sends)
    cluster.start(sends)
    run = cluster.start(flow.options(id="ada").with_event(cancelled, "new"))
    cluster.skip(2 * DAY)
    assert (cluster.calls, dropped(cluster, run)) == ([("note", "new")], ["old"])


def subscription(before_run):
    event = Event("cancelled", str, queue=10, before_run=before_run)

    @workflow
    def subscribes() -> str:
        sleep(DAY)
        return event.wait("ada")

    return subscribes


@workflow
def cancels(text: str, is_for_id: bool) -> None:
    if is_for_id:
        cancelled.interrupt("ada", text)
    else:
        cancelled.send("ada", text)


@pytest.mark.parametrize("is_for_id", [False, True])
def test_a_moved_run_drops_the_same_events_as_a_new_one(is_for_id):
    cluster = Cluster(old := subscription(True), cancels)
    cluster.start(cancels, "old", is_for_id)
    run = cluster.start(old.options(id="ada"))
    cluster.start(cancels, "new", is_for_id)
    cluster.deploy(subscription(False), migrate=True)
    cluster.skip(2 * DAY)
    assert (run.result, dropped(cluster, run)) == ("new", ["old"])


def test_it_needs_a_queue():
    with pytest.raises(WorkflowError, match="Add queue"):
        Event("cancelled", str, before_run=False)
