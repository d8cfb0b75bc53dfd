"""An event or a request can be a bare signal."""

from datetime import timedelta
from types import NoneType

import pytest

from konik.sdk import Event, Request, WorkflowEvent, WorkflowSyntaxError, interrupt, wait_until, workflow
from konik.testing import Cluster, rehearse

confirmed, nudged, ticked = Event("confirmed"), Event("nudged", None), Event("ticked", NoneType, queue=5)
count, named, done = Request("count", reply=int), Event("named", str), WorkflowEvent("done", NoneType)


@workflow
def gate() -> int:
    nudges = 0

    @interrupt(nudged)
    def on_nudge() -> None:
        nonlocal nudges
        nudges += 1

    @interrupt(count)
    def on_count() -> int:
        return nudges

    assert confirmed.wait("key") is None
    wait_until(lambda: nudges)
    done.throw(None)
    return nudges


@workflow
def opener(run: str) -> list[None]:
    nudged.interrupt(run)
    confirmed.send("key")
    for _ in range(2):
        ticked.send("key", None)
    return ticked.collect("key")


def test_a_client_sends_them_without_content():
    cluster = Cluster(gate)
    run = cluster.start(gate.options(id="a").with_event(nudged))
    cluster.interrupt(run, nudged)
    assert cluster.request(run, count) == 2
    cluster.deploy(gate)
    cluster.send(confirmed, "key")
    assert run.result == 2


def test_a_workflow_sends_and_collects_them():
    cluster = Cluster(gate, opener)
    run = cluster.start(gate.options(id="a"))
    sender = cluster.start(opener, "a")
    cluster.skip(timedelta(seconds=1))
    assert sender.result == opener("a") == [None, None]
    assert run.result == 1


def test_a_local_run_calls_a_handler_without_a_parameter():
    with rehearse({"confirmed": [None], "nudged": [None]}):
        assert gate() == 1


def test_missing_and_surplus_content_are_errors():
    cluster = Cluster(gate)
    with pytest.raises(TypeError, match="named has content"):
        cluster.send(named, "key")
    with pytest.raises(TypeError, match="confirmed has no content"):
        cluster.send(confirmed, "key", "yes")

    @workflow
    def wrong() -> None:
        @interrupt(named)
        def on_name() -> None: ...

        named.send("key")
        confirmed.send("key", "yes")

    with pytest.raises(WorkflowSyntaxError) as refusal:
        wrong.compile()
    assert len(refusal.value.others) == 2
