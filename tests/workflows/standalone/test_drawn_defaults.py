"""All attempts of a call get the same value for a default that its sender has left out."""

from dataclasses import dataclass, field
from datetime import timedelta
from uuid import UUID, uuid4

import attrs
import msgspec
import pydantic
import pytest

from konik.api.pb.queries_pb2 import ListTaskRunsRequest, TaskRunList
from konik.sdk import task, task_context, workflow
from konik.testing import Cluster
from tests.workflows.json_routes.harness import Gateway


@dataclass
class Plain:
    key: UUID = field(default_factory=uuid4)


@attrs.define
class Defined:
    key: UUID = attrs.Factory(uuid4)


class Structured(msgspec.Struct):
    key: UUID = msgspec.field(default_factory=uuid4)


class Model(pydantic.BaseModel):
    key: UUID = pydantic.Field(default_factory=uuid4)


@dataclass
class Constant:
    key: list[int] = field(default_factory=list)


def charging(kind, keys, is_async=False):
    def attempt(payments):
        keys.append([payment.key for payment in payments])
        assert len(keys) % 3 == 0, "the bank's answer was lost"

    def plain(note: str, payments: list[kind]) -> None:
        attempt(payments)

    async def awaited(note: str, payments: list[kind]) -> None:
        attempt(payments)

    return task(name="charge", retries=2)(awaited if is_async else plain)


def finish(kit):
    for _ in range(3):
        kit.skip(timedelta(minutes=1))


@pytest.mark.parametrize(
    ("kind", "is_async"), [(Plain, False), (Plain, True), (Defined, False), (Structured, False), (Model, False)]
)
def test_each_job_draws_its_defaults_once(kind, is_async):
    kit = Cluster(charging(kind, keys := [], is_async), retries=True)
    for _ in range(2):
        assert Gateway(kit.engine).post("/v1/jobs/charge", {"note": "", "payments": [{}, {}]}).status == 202
        finish(kit)
    assert keys == [keys[0]] * 3 + [keys[3]] * 3 and len({*keys[0], *keys[3]}) == 4


def test_a_field_that_only_the_workers_class_has_is_drawn_once():
    @task(name="charge", retries=2)
    def declared(note: str, payments: list[dict]) -> None: ...

    @workflow
    def pay() -> None:
        declared("", [{}])

    kit = Cluster(pay, charging(Plain, keys := []), retries=True)
    run = kit.start(pay)
    finish(kit)
    assert run.status == "COMPLETED" and keys == [keys[0]] * 3


def test_the_tasks_own_checkpoints_keep_their_places():
    drawn = []

    @task(retries=1)
    def charge(payment: Plain) -> None:
        drawn.append((payment.key, task_context().checkpoint(uuid4)))
        assert len(drawn) == 2

    kit = Cluster(charge, retries=True)
    Gateway(kit.engine).post("/v1/jobs/charge", {"payment": {}})
    finish(kit)
    assert drawn[0] == drawn[1] and len(set(drawn[0])) == 2


@pytest.mark.parametrize(("kind", "payment"), [(Constant, {}), (Plain, {"key": str(UUID(int=1))})])
def test_nothing_is_stored_unless_a_default_is_drawn(kind, payment):
    kit = Cluster(charging(kind, keys := []), retries=True)
    Gateway(kit.engine).post("/v1/jobs/charge?id=a", {"note": "", "payments": [payment]})
    finish(kit)
    (call,) = kit.engine.get("ListTaskRuns", ListTaskRunsRequest(wf_run_id={"id": "a"}), TaskRunList).results
    assert (len(keys), call.total_checkpoints) == (3, 0)
