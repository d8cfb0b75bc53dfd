"""Stored and Sealed values arrive wherever a value enters or leaves a run, and the cluster never has their content."""

import hashlib
from dataclasses import dataclass
from datetime import timedelta
from decimal import Decimal
from typing import Annotated, NamedTuple, TypedDict

import msgspec
import pydantic
import pytest

from konik.sdk import (
    Event,
    Request,
    Sealed,
    Stored,
    WorkflowError,
    WorkflowEvent,
    ask,
    interrupt,
    struct,
    task,
    workflow,
)
from konik.testing import Cluster
from tests.samples import sample
from tests.workflows.envelopes.clinic import (
    SECRET,
    Notes,
    Patient,
    Scan,
    Secret,
    assert_hidden,
    doubled,
    echo,
    files,
    go,
    later_size,
    state_of,
    upper,
)


class Model(pydantic.BaseModel):
    ssn: Annotated[str, pydantic.Field(min_length=3), Sealed()]
    notes: Notes | None = None


class Packed(msgspec.Struct):
    ssn: Secret


@struct
@dataclass
class Card:
    ssn: Secret
    hint: Secret = "none"


class Pair(NamedTuple):
    ssn: Secret
    number: int


class Row(TypedDict):
    ssn: Secret


@dataclass
class Salted:
    ssn: Notes

    def __post_init__(self):
        self.ssn += "!"


@pytest.mark.parametrize(
    ("kind", "value"),
    sample(
        [
            (Secret, SECRET),
            (Notes, SECRET),
            (Annotated[bytes, Sealed()], SECRET.encode()),
            (Annotated[dict[str, Decimal], Sealed(), Stored()], {SECRET: Decimal("1.50")}),
            (Annotated[Patient, Sealed()], Patient(SECRET, SECRET, b"scan")),
            (Annotated[str | None, Sealed()], SECRET),
            (Annotated[str, Sealed], SECRET),
            (list[Secret | None], [SECRET, None]),
            (dict[str, Notes], {"a": SECRET}),
            (Patient, Patient("Ada", SECRET, b"scan")),
            (Model, Model(ssn=SECRET, notes=SECRET)),
            (Packed, Packed(SECRET)),
            (Card, Card(SECRET)),
            (Pair, Pair(SECRET, 1)),
            (Row, {"ssn": SECRET}),
            (Salted, Salted(SECRET)),
        ],
        every=3,
    ),
    ids=lambda each: getattr(each, "__name__", ""),
)
def test_a_value_passes_through_a_task_and_a_child_and_is_nowhere_in_the_state(kind, value, objects):
    @task
    def same(given: kind) -> kind:
        return given

    @workflow
    def child(given: kind) -> kind:
        return same(given)

    @workflow
    def parent(given: kind) -> kind:
        return child(same(given))

    cluster = Cluster(parent)
    run = cluster.start(parent, value)

    assert run.result == run.variables["given"] == value
    assert [call for call in cluster.calls if call[0] != "child-validate-input-given"] == [("same", value)] * 2
    assert_hidden(cluster, objects)


@task
def register(patient: Patient, model: Model) -> str:
    return f"{patient.name} {len(patient.ssn)} {len(model.ssn)}"


def chosen(first: Secret | None, second: Secret) -> Secret:
    return second if first is None else first


@workflow
def admit(name: str, ssn: Secret, other: Annotated[str | None, Sealed()] = None) -> str:
    known = [upper(ssn)]
    known.append(chosen(other, ssn))
    by_name = {name * (index + 1): each for index, each in enumerate(known)}
    patient = Patient(name.title(), by_name[name])
    patient.ssn = known[0]
    return register(patient, Model(ssn=patient.ssn))


def test_a_workflow_moves_sealed_values_between_collections_helpers_and_records(objects):
    cluster = Cluster(admit)

    assert cluster.start(admit, "ada", SECRET).result == "Ada 11 11"
    assert_hidden(cluster, objects)


sent, added, told = Event("sent", Notes), Event("added", Notes), WorkflowEvent("told", Notes)
swap = Request("swap", Notes, reply=Notes)


@dataclass
class Consent:
    signature: Notes


@workflow
def desk(key: str) -> list[Notes]:
    seen: list[Notes] = []

    @interrupt(added)
    def on_added(notes: Notes) -> None:
        seen.append(notes)

    @interrupt(swap)
    def on_swap(notes: Notes) -> Notes:
        seen.append(notes)
        return seen[0]

    seen.append(sent.wait(key))
    told.throw(seen[-1])
    seen.append(ask(Consent, user="ada").signature)
    return seen


@pytest.mark.asyncio
async def test_events_requests_and_forms_carry_them(objects):
    cluster = Cluster(desk)
    client = cluster.client()
    run = await client.start(desk.options(id="desk_7").with_event(added, f"0 {SECRET}"), "Key/1")
    await client.interrupt(run, added, f"1 {SECRET}")
    assert await run.request(swap, f"2 {SECRET}") == f"0 {SECRET}"
    assert cluster.request(cluster.run(desk, run.id), swap, f"3 {SECRET}") == f"0 {SECRET}"
    await client.send(sent, "Key/1", f"4 {SECRET}")
    await client.answer(run, Consent(f"5 {SECRET}"), "ada")

    assert await run.result() == [f"{number} {SECRET}" for number in range(6)]
    assert [each.content async for each in run.events(told)] == [await run.event(told)] == [f"4 {SECRET}"]
    folders = [each.parent.relative_to(objects).as_posix() for each in files(objects)]
    assert folders == ["default/events/sent/=4bey=2f1", *["default/runs/desk_7"] * 5]
    assert_hidden(cluster, objects)


@workflow
async def grow(scan: Scan) -> Scan:
    return await doubled(scan)


@workflow
async def grow_twice(scan: Scan) -> Scan:
    return await grow(await grow(echo(scan)))


def test_objects_beyond_the_size_limit_are_named_by_content_under_their_root_run(objects):
    scan, cluster = bytes(600_000), Cluster(grow_twice)

    run = cluster.start(grow_twice, scan)

    assert run.result == scan * 4
    assert {each.parent for each in files(objects)} == {objects / "default/runs" / run.id.id}
    assert {each.name[11:] for each in files(objects)} == {hashlib.sha256(scan * n).hexdigest() for n in (1, 2, 4)}
    assert len(state_of(cluster)) < 100_000


def test_a_schedule_passes_them_to_each_run_and_needs_an_id(objects):
    @workflow
    def nightly(ssn: Secret, scan: Scan | None = None) -> Secret:
        return upper(ssn)

    cluster = Cluster(nightly)
    for scan in (None, b"scan"):
        with pytest.raises(WorkflowError, match="a schedule with a Stored or Sealed input needs an id"):
            cluster.start(nightly.every("0 3 * * *"), SECRET, scan)
    for _ in range(2):
        cluster.start(nightly.every("0 3 * * *", id="nightly"), SECRET, b"scan")
    cluster.skip(timedelta(days=2))

    assert [each.result for each in cluster.runs(nightly)] == [SECRET] * 2
    assert_hidden(cluster, objects)


def test_an_operator_can_assign_one():
    cluster = Cluster(later_size)
    run = cluster.start(later_size, b"1")

    run.set(scan=b"12345")
    cluster.send(go, "size", "")

    assert run.result == 5
