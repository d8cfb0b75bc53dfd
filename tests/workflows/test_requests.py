"""Requests: an interrupt handler's return value or exception goes to the caller."""

import pickle
from dataclasses import dataclass
from datetime import timedelta
from typing import Annotated

import pytest

from konik.api.pb.ids_pb2 import ExternalEventId
from konik.api.pb.wf_run_pb2 import ThreadRun
from konik.sdk import (
    Event,
    Failure,
    HandlerFailed,
    Request,
    RequestError,
    RunFailed,
    ValueConversionError,
    Var,
    WorkflowError,
    WorkflowSyntaxError,
    interrupt,
    sleep,
    task,
    workflow,
)
from konik.statemachine import limits
from konik.testing import Cluster, rehearse


@dataclass
class Move:
    old: str
    new: str


class NoDelivery(Failure):
    content: Move


change_address = Request("change-address", str, reply=Move)
slowly = Request("slowly", int, reply=int)
note = Request("note", str)
done = Event("done", str)


@task
def check(address: str) -> None:
    if address == "down":
        raise ConnectionError("the address service is down")


@workflow
def deliver(address: str) -> str:
    @interrupt(change_address)
    def on_change(to: str) -> Move:
        nonlocal address
        if not to:
            raise ValueError("the address is empty")
        if to == "Atlantis":
            raise NoDelivery(Move(address, to))
        check(to)
        move, address = Move(address, to), to
        return move

    @interrupt(slowly)
    def on_slowly(number: int) -> int:
        sleep(timedelta(hours=1))
        return number * 2

    @interrupt(note)
    def on_note(text: str) -> None:
        nonlocal address
        address += text

    done.wait("delivery")
    return address


@pytest.fixture
def cluster():
    return Cluster(deliver, retries=False)


def test_the_caller_gets_the_typed_return_value(cluster):
    run = cluster.start(deliver, "Oslo")
    assert cluster.request(run, change_address, "Rome") == Move("Oslo", "Rome")
    assert cluster.request(run, note, "!") is None
    cluster.send(done, "delivery", "")
    assert run.result == "Rome!"


def test_the_caller_gets_the_exception_and_the_run_continues(cluster):
    run = cluster.start(deliver, "Oslo")
    with pytest.raises(NoDelivery) as business:
        cluster.request(run, change_address, "Atlantis")
    assert (business.value.name, business.value.content) == ("no-delivery", Move("Oslo", "Atlantis"))
    with pytest.raises(ValueError, match="^the address is empty$") as builtin:
        cluster.request(run, change_address, "")
    assert isinstance(builtin.value, HandlerFailed) and builtin.value.cause.place.startswith("test_requests.py:")
    with pytest.raises(ConnectionError, match="the address service is down"):
        cluster.request(run, change_address, "down")
    cluster.interrupt(run, change_address, "Atlantis")
    cluster.send(done, "delivery", "")
    assert run.result == "Oslo"


def test_the_exceptions_of_a_request_and_of_a_run_can_be_pickled(cluster):
    run = cluster.start(deliver, "Oslo")
    with pytest.raises(NoDelivery) as refused:
        cluster.request(run, change_address, "Atlantis")
    with pytest.raises(ValueError) as builtin:
        cluster.request(run, change_address, "")
    cluster.abort(run, "enough")
    with pytest.raises(RunFailed) as failed:
        _ = run.result
    for kind, error in ((NoDelivery, refused.value), (ValueError, builtin.value), (RunFailed, failed.value)):
        copy = pickle.loads(pickle.dumps(error))
        assert isinstance(copy, kind) and isinstance(copy, HandlerFailed) == isinstance(error, HandlerFailed)
        assert (str(copy), vars(copy)) == (str(error), vars(error))


def test_a_local_run_records_the_same_replies():
    with rehearse({"change-address": ["Atlantis", "Rome"], "done": [""]}) as rehearsal:
        assert deliver("Oslo") == "Rome"
    (_, refusal), reply = rehearsal.replies
    assert isinstance(refusal, NoDelivery) and reply == ("change-address", Move("Oslo", "Rome"))


def test_requests_with_one_id_share_one_reply_also_after_the_run_has_finished(cluster):
    run = cluster.start(deliver, "Oslo")
    first = cluster.request(run, change_address, "Rome", id="key")
    cluster.send(done, "delivery", "")
    assert cluster.request(run, change_address, "Rome", id="key") == first
    assert cluster.calls == [("check", "Rome")]
    with pytest.raises(RequestError, match="has finished, so it cannot answer the request change-address"):
        cluster.request(run, change_address, "Paris")


def test_a_handler_may_wait_and_a_paused_run_answers_when_it_resumes(cluster):
    run = cluster.start(deliver, "Oslo")
    cluster.pause(run)
    for proceed in (lambda: cluster.resume(run), lambda: cluster.skip(timedelta(hours=1))):
        with pytest.raises(TimeoutError):
            cluster.request(run, slowly, 21, id="key")
        proceed()
    assert cluster.request(run, slowly, 21, id="key") == 42


@pytest.mark.parametrize(("end", "name"), [(Cluster.abort, "Aborted"), (Cluster.terminate, "Terminated")])
def test_ending_a_run_answers_its_running_and_its_queued_requests(cluster, end, name):
    run = cluster.start(deliver, "Oslo")
    for id in ("running", "queued"):
        with pytest.raises(TimeoutError):
            cluster.request(run, slowly, 1, id=id)
        cluster.pause(run)
    end(cluster, run, "closed")
    with pytest.raises(HandlerFailed, match="closed") as failed:
        cluster.request(run, slowly, 1, id="running")
    assert failed.value.cause.classes[0] == name
    with pytest.raises(RequestError, match="before it handled the request slowly"):
        cluster.request(run, slowly, 1, id="queued")


def test_a_full_queue_refuses_further_requests(cluster, monkeypatch):
    monkeypatch.setattr(limits, "REQUESTS_QUEUED_MAX", 1)
    run = cluster.start(deliver, "Oslo")
    cluster.pause(run)
    with pytest.raises(TimeoutError):
        cluster.request(run, note, "a")
    with pytest.raises(RequestError, match="RESOURCE_EXHAUSTED"):
        cluster.request(run, note, "b")


def test_a_request_without_a_handler_is_refused(cluster):
    run = cluster.start(deliver, "Oslo")
    with pytest.raises(RequestError, match="has no handler for the request done"):
        cluster.request(run, Request("done", str), "")
    with pytest.raises(WorkflowError, match="'done' is not a Request"):
        cluster.request(run, done, "")


pin_digits = Request("pin-digits", str, reply=Annotated[int, Var(masked=True)])


@workflow
def guarded(pin: Annotated[str, Var(masked=True)]) -> None:
    @interrupt(pin_digits)
    def on_pin(how: str) -> int:
        if how == "raise":
            raise ValueError(pin)
        return int(pin)

    done.wait("guarded")


def test_masked_data_stays_masked_in_a_reply():
    cluster = Cluster(guarded, retries=False)
    run = cluster.start(guarded, "4711")
    with pytest.raises(ValueConversionError, match="the reply to pin-digits is masked"):
        cluster.request(run, pin_digits, "return", id="return")
    with pytest.raises(ValueError, match=r"^\*{5}$"):
        cluster.request(run, pin_digits, "raise", id="raise")
    for guid in ("return", "raise"):
        id = ExternalEventId(wf_run_id=run.id, external_event_def_id={"name": "pin-digits"}, guid=guid)
        handler = cluster.engine.get("AwaitReply", id, ThreadRun)
        assert "4711" not in f"{handler.output}{handler.failure}{handler.error_message}"


@workflow
def wrong_reply() -> None:
    @interrupt(slowly)
    def on_slowly(number: int) -> int:
        return "many"

    done.wait("wrong")


@workflow
def waits_for_a_request() -> None:
    slowly.wait("key")


@pytest.mark.parametrize(
    ("wrong", "why"), [(wrong_reply, "the request's reply must have"), (waits_for_a_request, "slowly is a Request")]
)
def test_the_compiler_refuses(wrong, why):
    with pytest.raises(WorkflowSyntaxError, match=why):
        wrong.compile()
