"""A run recognises an id after its event is gone, and records the events that expire."""

from datetime import timedelta

import pytest

from konik.api.pb.queries_pb2 import ExternalEventList, ListExternalEventsRequest
from konik.sdk import AlreadyExists, Event, Request, configure_values, interrupt, restart, sleep, workflow
from konik.statemachine import limits
from tests.durations import HOUR
from tests.workflows.envelopes.clinic import KEY, Secret
from tests.workflows.limited_workflows import Desk, go, note

offer, ask = Event("offer", str, queue=10, expires=HOUR), Request("ask", str, str)


@pytest.fixture(autouse=True)
def short_memory(monkeypatch):
    for name in ("EARLIER_STEPS_KEPT", "HANDLERS_KEPT_MIN"):
        monkeypatch.setattr(limits, name, 1)
    for name in ("EVENT_IDS_KEPT", "EVENT_RECORDS_KEPT"):
        monkeypatch.setattr(limits, name, 4)


@workflow
def once(name: str) -> None:
    note(go.wait(name))


@workflow
def forever(name: str) -> None:
    @interrupt(ask)
    def on_ask(text: str) -> str:
        note(text)
        return text

    note(go.wait(name))
    restart(name)


def start(desk, flow, text, id, event=go):
    return desk.start(flow.options(id="a", if_exists="use-running").with_event(event, text, id=id), "a")


@pytest.mark.parametrize("flow", [once, forever], ids=["replaced", "restarted"])
def test_the_latest_ids_of_start_events_are_recognised(flow):
    desk = Desk(flow)
    for text in "1234" + "1234" + "51":
        start(desk, flow, text, text)
    start(desk, flow, "other content", "3")
    assert desk.texts == [*"123451", "other content"]


def test_a_sealed_event_is_recognised_by_its_id_alone(request):
    configure_values(keys={"one": KEY})
    request.addfinalizer(configure_values)
    sealed = Event("sealed", Secret)

    @workflow
    def flow(name: str) -> None:
        sealed.wait(name)
        note(name)

    desk = Desk(flow)
    for text in "121":
        start(desk, flow, text, text, sealed)
    assert desk.texts == ["a", "a"]


def test_a_key_knows_the_ids_of_the_latest_dropped_steps_until_the_run_is_deleted():
    desk = Desk(forever)
    (run,) = desk.begin(forever, "a")
    for text in "1234" + "1234" + "561":
        desk.send(go, "a", text, id=text)
    desk.delete(run)
    desk.begin(forever, "a")
    desk.send(go, "a", "5", id="5")
    assert desk.texts == [*"12345615"]


def test_a_key_knows_the_id_of_an_event_from_before_the_run_until_the_run_is_deleted():
    cancelled = Event("cancelled", str, queue=10, before_run=False)

    @workflow
    def subscribes(key: str) -> None:
        note(cancelled.wait(key))

    desk = Desk(subscribes)
    desk.send(cancelled, "a", "old", id="1")
    (run,) = desk.begin(subscribes, "a")
    desk.send(cancelled, "a", "old", id="1")
    assert desk.texts == []
    desk.delete(run)
    desk.begin(subscribes, "a")
    desk.send(cancelled, "a", "new", id="1")
    assert desk.texts == ["new"]


def test_a_repeated_request_whose_reply_was_dropped_is_refused():
    desk = Desk(forever)
    (run,) = desk.begin(forever, "a")
    for text in "123":
        desk.request(run, ask, text, id=text)
    desk.send(go, "a", "restarts")
    with pytest.raises(AlreadyExists, match="has already received"):
        desk.request(run, ask, "1", id="1")
    assert desk.texts == [*"123", "restarts"]


def test_the_latest_expired_events_leave_a_record_and_can_be_sent_again():
    @workflow
    def late(name: str) -> None:
        sleep(3 * HOUR)
        note(offer.wait(name))

    desk = Desk(late)
    for text in "12345":
        run = start(desk, late, text, text, offer)
        desk.skip(timedelta(seconds=1))
    desk.skip(3 * HOUR)
    request = ListExternalEventsRequest(wf_run_id=run.id)
    found = desk._do(desk._client.call("ListExternalEvents", request, ExternalEventList))
    reasons = [f"it expired before the run received it; its id was {text}" for text in "2345"]
    assert sorted(each.dropped_reason for each in found.results) == reasons
    start(desk, late, "5", "5", offer)
    assert desk.texts == ["5"]
