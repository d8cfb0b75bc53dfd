"""What callers in Java and Go send, and what their generators need."""

from dataclasses import dataclass, field, make_dataclass
from datetime import timedelta
from typing import Literal

import pytest

from konik.sdk import ChildNotStarted, Failure, InvalidArgument, RunFailed, restart, task, validate, workflow
from konik.sdk.errors import WorkflowSyntaxError
from konik.sdk.registration.workflows import fingerprints
from konik.testing import Cluster
from tests.earlier_versions import unchecked_values
from tests.workflows.schemas.documents import classes, document_of, operations, reference, taking
from tests.workflows.schemas.validated_types import Booking, Bounded, Period


@dataclass
class Basket:
    note: str | None
    items: list[int]
    fees: dict[str, int] = field(default_factory=lambda: {"post": 1})


@workflow
def echo(basket: Basket, coupon: str | None, counts: list[int]) -> str:
    return f"{basket} {coupon} {counts}"


@dataclass
class Approved:
    by: str


@dataclass
class Rejected:
    by: str


class TooHeavy(Failure):
    content: Bounded


@task
def weigh(basket: Basket) -> int: ...


@workflow
def ship(basket: Basket) -> int:
    if (grams := weigh(basket)) > 9:
        raise TooHeavy(Bounded(9))
    return grams


def test_an_omitted_none_a_null_collection_and_a_whole_fraction_are_read_as_meant(kit, http):
    kit.deploy(echo)
    body = b'{"basket": {"items": null, "fees": null}, "counts": [2.0, 1e2, -0.0]}'
    assert (
        http.post("/v1/workflows/echo?wait=1", body).json["result"]
        == "Basket(note=None, items=[], fees={}) None [2, 100, 0]"
    )
    for basket, wrong in (
        ({"items": [], "remark": "a"}, "note"),
        ({"note": None}, "items"),
        ({"items": [2.5]}, "items/0"),
    ):
        assert list(http.post("/v1/workflows/echo", {"basket": basket, "counts": None}).wrong) == [f"/basket/{wrong}"]
    assert http.post("/v1/workflows/echo", b'{"basket": {"items": [2.5]}, "counts": []}').wrong


def test_head_is_a_get(kit, http):
    assert http.request("HEAD", "/v1/forms", b"", {}).status == 200


def test_json_refuses_members_that_look_alike_in_a_version_of_0_7(kit, http):
    with unchecked_values():
        kit.deploy(takes := taking("takes", Approved | Rejected))
    assert "tells Approved from Rejected" in http.post("/v1/workflows/takes", {"value": {"by": "ada"}}).wrong["/value"]
    assert kit.start(takes, Approved("ada")).result is None


def test_a_tagged_union_has_a_discriminator_and_requires_its_tag():
    found = classes(document_of(Cluster(taking("book", Booking), retries=False)))
    union, members = found["Booking"]["properties"]["movement"], [reference("Charge"), reference("Refund")]
    mapping = dict(zip(("charge", "refund"), (each["$ref"] for each in members), strict=True))
    assert union == {"oneOf": members, "discriminator": {"propertyName": "kind", "mapping": mapping}}
    assert found["Refund"]["required"] == ["kind", "cents"]


def test_a_subclass_comes_before_its_base():
    base = make_dataclass("Animal", [("name", str)])
    derived = make_dataclass("Dog", [("kind", Literal["dog"], "dog")], bases=(base,))
    union = classes(document_of(Cluster(taking("feed", base), retries=False)))["FeedInputs"]["properties"]["value"]
    assert union["anyOf"] == [reference(derived.__name__), reference("Animal")]


def test_one_class_is_one_component_and_its_other_names_are_aliases():
    shared, other = make_dataclass("Address", [("city", str)]), make_dataclass("Address", [("email", str)])
    found = classes(document_of(Cluster(taking("a", shared), taking("b", shared), taking("c", other), retries=False)))
    assert found["BAddress"] == found["BInputs"]["properties"]["value"] == reference("AAddress")
    assert "email" in found["CAddress"]["properties"]


def test_a_declared_task_and_a_business_error_have_their_types():
    found = classes(document := document_of(Cluster(ship, retries=False)))
    assert found["ShipRun"]["properties"]["error"]["x-failures"] == {"too-heavy": reference("TooHeavyFailure")}
    assert found["TooHeavyFailure"]["properties"]["content"] == reference("Bounded")
    assert found["WeighArguments"]["properties"] == {"basket": reference("Basket")}
    served = {"claimWeighCall", "sendWeighHeartbeat", "reportWeighResult", "reportWeighError", "reportWeighTooHeavy"}
    assert served <= operations(document).keys()


@workflow
def count_down(value: Bounded) -> None:
    restart(Bounded(value.count - 1))


@workflow
def parent() -> str:
    try:
        count_down(Bounded(-1))
    except ChildNotStarted as error:
        return str(error)
    return ""


def test_a_parent_and_a_restart_cannot_pass_a_workflow_what_a_client_cannot():
    cluster, refusal = Cluster(parent, count_down), "value/count: expected at least 0"
    assert refusal in cluster.start(parent).result
    with pytest.raises(RunFailed, match=refusal):
        _ = cluster.start(count_down, Bounded(1)).result
    with pytest.raises(InvalidArgument, match=refusal):
        cluster.start(count_down, Bounded(-1))


def test_strict_makes_no_new_version():
    plain, stated = (decorate(count_down.function).compiled for decorate in (workflow, workflow(strict=True)))
    assert fingerprints([plain]) == fingerprints([stated])


@workflow
def days(period: Period, earlier: int = 0) -> int:
    period.end -= earlier
    try:
        return validate(period).end - period.start
    except ValueError:
        return -1


def test_validate_raises_a_value_error_in_a_run_and_locally(kit, http):
    kit.deploy(days)
    http.post("/v1/workflows/days?id=a", {"period": {"start": 1, "end": 2}, "earlier": 2})
    kit.skip(timedelta())
    (wrong := Period(1, 2)).end = 0
    assert (kit.run(days, "a").result, days(wrong), days(Period(1, 3))) == (-1, -1, 2)


def test_validate_takes_only_a_record():
    @workflow
    def counts(count: int) -> int:
        return validate(count)

    with pytest.raises(WorkflowSyntaxError, match="record class"):
        counts.compile()
