"""Every refusal of a value that is too large names `Stored`."""

import pytest

from konik.api.pb.event_requests_pb2 import PutExternalEventDefRequest, PutExternalEventRequest
from konik.api.pb.run_requests_pb2 import RunWfRequest
from konik.sdk import Event, RequestError, RunFailed, task, task_context, to_value, workflow
from konik.sdk.transport import sizes
from konik.statemachine import limits
from konik.statemachine.limits import admission
from konik.statemachine.rejection import Rejection
from konik.testing import Cluster
from konik.testing.engine import Engine, Refused

ADVICE = r"Declare a large value as Annotated\[T, Stored\(\)\]"

arrived = Event("arrived", str)


@task
def make(padding: str, count: int, is_checkpoint: bool) -> str:
    return task_context().checkpoint(lambda: "x" * count) if is_checkpoint else "x" * count


@workflow
def flow(text: str = "", padding: int = 0, count: int = 0, is_checkpoint: bool = False) -> int:
    made = make("é" * padding, count, is_checkpoint)
    arrived.wait("key")
    return len(made)


@pytest.mark.parametrize(
    "inputs",
    [{"count": 9_000_000}, {"padding": 4_300_000}, {"count": 1_046_990, "is_checkpoint": True}],
    ids=["a result", "an argument", "a checkpoint"],
)
def test_in_a_run(inputs):
    with pytest.raises(RunFailed, match=ADVICE):
        _ = Cluster(flow, retries=False).start(flow, **inputs).result


@pytest.mark.parametrize("count", [8_407_000, pytest.param(11_000_000, marks=pytest.mark.slow)])
def test_in_a_request(count):
    cluster, text = Cluster(flow), "x" * count
    run = cluster.start(flow)

    for send in (
        lambda: cluster.start(flow, text),
        lambda: cluster.start(flow.every("0 8 * * *"), text),
        lambda: cluster.send(arrived, "other", text),
        lambda: cluster.interrupt(run, arrived, text),
        lambda: run.set(text=text),
    ):
        with pytest.raises(RequestError, match=ADVICE):
            send()


def test_before_the_log_and_in_the_client():
    request = RunWfRequest(variables={"text": to_value("x" * 11_000_000)}).SerializeToString()

    with pytest.raises(Rejection, match=ADVICE) as refusal:
        admission.read(RunWfRequest, request)

    assert refusal.value.message == sizes.too_large("RunWfRequest", len(request))
    assert sizes.USE_STORED == limits.USE_STORED


def test_an_entry_keeps_its_message_until_the_version_is_active():
    engine = Engine(active_version=2)
    engine.call("PutExternalEventDef", PutExternalEventDefRequest(name="a"))
    request = PutExternalEventRequest(
        wf_run_id={"id": "a"}, external_event_def_id={"name": "a"}, content=to_value("x" * 1_046_990)
    )

    with pytest.raises(Refused) as refusal:
        engine.call("PutExternalEvent", request)

    assert refusal.value.message.endswith("what is stored has 1047000 at most")
