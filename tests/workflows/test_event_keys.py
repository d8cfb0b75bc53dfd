"""None is no key, and an event's id stands for one content."""

from dataclasses import dataclass, field
from datetime import timedelta
from uuid import UUID, uuid4

import pytest
from pydantic import BaseModel, Field, field_validator

from konik.api.pb.event_requests_pb2 import PutCorrelatedEventRequest, PutExternalEventRequest
from konik.api.pb.external_event_pb2 import CorrelatedEvent
from konik.api.pb.run_requests_pb2 import DeleteWfRunRequest
from konik.sdk import Event, FailedPrecondition, Masked, WorkflowError, first, sleep, workflow
from konik.statemachine import version
from konik.statemachine.rejection import Code
from konik.testing import Cluster
from tests.earlier_versions import activate, cluster_of_version, sdk_of_any_version

paid = Event("paid", int, queue=5)


@dataclass
class Order:
    reference: str | None = None


@workflow
def by_input(key: str | None) -> int:
    return paid.wait(key)


@workflow
def by_field(key: str | None) -> int:
    return paid.wait(Order(key).reference)


@workflow
def by_lookup(key: str | None) -> int:
    references: dict[str, str] = {"order": key} if key else {}
    return paid.wait(references.get("order"))


@workflow
def by_variable(key: str | None) -> int:
    reference = "a"
    if not key:
        reference = None
    return paid.wait(reference)


@workflow
def in_a_race(key: str | None) -> int | None:
    return first(lambda: paid.wait(key), lambda: sleep(timedelta(days=1)))


@workflow
def in_a_batch(key: str | None) -> int:
    return sum(paid.collect(key))


@workflow
def masked(key: Masked[str | None]) -> int:
    return paid.wait(key)


@workflow
def sends(key: str | None) -> int:
    paid.send(key, 1)
    return paid.wait("a")


@pytest.mark.parametrize("flow", [by_input, by_field, by_lookup, by_variable, in_a_race, in_a_batch, masked, sends])
def test_none_as_a_key_raises_in_the_run(flow):
    cluster = Cluster(flow)
    run = cluster.start(flow, None)
    assert run.status == "ERROR"
    assert flow is masked or "the key of the event paid is None" in cluster.incidents()[0].error
    cluster.send(paid, "a", 1)
    other = cluster.start(flow, "a")
    cluster.skip(timedelta(seconds=1))
    assert other.result == 1


@pytest.mark.parametrize("flow", [by_input, in_a_batch, sends])
def test_none_as_a_key_raises_in_a_local_run(flow):
    with pytest.raises(TypeError, match="the key of the event paid is None"):
        flow(None)


def test_none_as_a_key_is_refused_at_the_deploy_and_at_the_sender():
    @workflow
    def constant() -> int:
        return paid.wait(None)

    with pytest.raises(WorkflowError, match="the key of the event paid is None"):
        Cluster(constant)
    cluster = Cluster(by_input)
    run = cluster.start(by_input, "None")
    with pytest.raises(TypeError, match="the key of the event paid is None"):
        cluster.send(paid, None, 1)
    cluster.send(paid, "None", 2)
    assert run.result == 2


# Ids


def waiting_for(content):
    event = Event("news", content)

    @workflow
    def read() -> None:
        event.wait("a")

    cluster = Cluster(read)
    return cluster, event, cluster.start(read)


def test_the_order_of_members_is_no_other_content():
    cluster, event, _ = waiting_for(dict[str, int])
    cluster.send(event, "a", {"x": 1, "y": 2}, id="1")
    cluster.send(event, "a", {"y": 2, "x": 1}, id="1")
    with pytest.raises(FailedPrecondition, match="other content"):
        cluster.send(event, "a", {"y": 1, "x": 2}, id="1")


def test_other_content_is_refused_after_the_run_was_deleted():
    cluster, event, run = waiting_for(int)
    cluster.send(event, "a", 1, id="1")
    cluster.engine.call("DeleteWfRun", DeleteWfRunRequest(id=run.id))
    cluster.send(event, "a", 1, id="1")
    with pytest.raises(FailedPrecondition, match="other content"):
        cluster.send(event, "a", 2, id="1")


def test_an_event_for_a_run_with_other_content_is_no_mere_repetition():
    cluster = Cluster(by_input)
    request = PutExternalEventRequest(wf_run_id={"id": "a"}, external_event_def_id={"name": "paid"}, guid="1")
    codes = []
    for cents in (1, 1, 2):
        request.content.int = cents
        codes.append(cluster.engine.answer("PutExternalEvent", request).code)
    assert codes == [Code.OK, Code.ALREADY_EXISTS, Code.FAILED_PRECONDITION]


class Receipt(BaseModel):
    text: str

    @field_validator("text")
    @classmethod
    def stripped(cls, text: str) -> str:
        return text.strip()


@dataclass
class Stamped:
    text: str
    id: UUID = field(default_factory=uuid4)


class Plain(BaseModel):
    text: str
    tags: list[str] = Field(default_factory=list)


@pytest.mark.parametrize("kind", [Receipt, Stamped])
def test_a_value_that_the_code_of_a_class_has_built_is_not_compared(kind):
    cluster, event, run = waiting_for(kind)
    for text in "xy":
        cluster.send(event, "a", kind(text=text), id="1")
    assert run.status == "COMPLETED"


def test_a_model_without_code_is_compared():
    cluster, event, _ = waiting_for(Plain)
    cluster.send(event, "a", Plain(text="x"), id="1")
    cluster.send(event, "a", Plain(text="x", tags=[]), id="1")
    with pytest.raises(FailedPrecondition, match="other content"):
        cluster.send(event, "a", Plain(text="y"), id="1")


def test_an_id_from_before_the_upgrade_is_still_recognised():
    cluster = cluster_of_version(8)
    with sdk_of_any_version("-old"):
        cluster.deploy(sends)
    request = PutCorrelatedEventRequest(key="a", external_event_def_id={"name": "paid"}, content={"int": 1}, guid="1")
    cluster.engine.call("PutCorrelatedEvent", request)
    activate(cluster, version.KNOWN)
    answer = cluster.engine.call("PutCorrelatedEvent", request, CorrelatedEvent)
    assert (answer.repeated, answer.content_differs) == (True, False)
