"""An answer or an event that does not fit its type goes back to its sender, with each wrong field."""

import json
import pickle
from contextlib import nullcontext
from dataclasses import dataclass
from decimal import Decimal
from typing import Annotated, NamedTuple

import pytest
from annotated_types import Le
from google.protobuf.empty_pb2 import Empty
from pydantic import BaseModel, Field

from konik.api.pb.schemas_pb2 import CheckEventRequest
from konik.api.pb.user_task_pb2 import SaveUserTaskRunProgressRequest
from konik.api.pb.values_pb2 import VariableValue
from konik.sdk import Event, InvalidArgument, Sealed, Var, ask, workflow
from konik.statemachine import limits
from konik.statemachine.runs import people
from konik.testing import Cluster
from konik.testing.engine import Refused
from tests.earlier_versions import unchecked_values
from tests.unit.sdk.cli.terminal import connect, konik
from tests.workflows.schemas.documents import asking
from tests.workflows.schemas.loans import GOOD, Decision, Review, request_for, reviewed, value_of, valued, wrong_fields

DECIMAL, DATE = "a decimal number, such as 1234.50", "a date, as YYYY-MM-DD"
NO_DECIMAL = f"{DECIMAL}; it is missing"
CAR = {"kind": "car", "value": "1"}


@pytest.fixture(scope="module")
def shared():
    return Cluster(reviewed, valued)


@pytest.fixture
def asked(shared):
    run = shared.start(reviewed)
    yield shared, run
    run.terminate()


@pytest.fixture
def asked_by_0_7():
    with unchecked_values():
        cluster = Cluster(flow := workflow(name="reviewed")(reviewed.function))
    return cluster, cluster.start(flow)


def opened(form):
    (cluster := Cluster(flow := asking(form))).start(flow)
    return cluster


@pytest.mark.parametrize(
    ("given", "expected"),
    [
        ({"decision": "Approve", "amount": "12,000"}, {"/decision": "one of approve, reject", "/amount": DECIMAL}),
        *(({"amount": each}, {"/amount": DECIMAL}) for each in ("1,000", "1 000", "", "1e9999", "9" * 150, "sNaN")),
        ({"amount": "0"}, {"/amount": "more than 0"}),
        ({"amount": "NaN"}, {"/amount": DECIMAL}),
        ({"amount": "1.005"}, {"/amount": "a multiple of 0.01"}),
        ({"amount": 5, "amout": "5"}, {"/amount": "a value of the type STR", "/amout": "no such field"}),
        ({"first_payment": "2030-02-30"}, {"/first_payment": DATE}),
        ({"first_payment": "2029-12-31"}, {"/first_payment": "at least 2030-01-01"}),
        ({"reason": "no"}, {"/reason": "a length of at least 3"}),
        ({"assets": [CAR, {"kind": "boat"}]}, {"/assets/1/kind": "one of house, car", "/assets/1/value": NO_DECIMAL}),
        ({"assets": [CAR | {"value": "-1"}]}, {"/assets/0/value": "at least 0"}),
        ({"assets": [CAR | {"$class": "Boat"}]}, {"/assets/0": "a value of the type Asset"}),
        ({"assets": [CAR] * 61}, {"/assets": "a length of at most 60"}),
        ({"assets": VariableValue(json_arr="[1,")}, {"/assets": "a well-formed value"}),
        ({"months": [1, 0, 1.5]}, {"/months/1": "at least 1", "/months/2": "an integer"}),
        ({"months": VariableValue(json_arr="[1]", tags="[3]")}, {"": "a value of the type Review"}),
        (
            {"fees": {"1/2": "1", "2030-01-01": "x"}},
            {"/fees/1~12": f"a key that is {DATE}", "/fees/2030-01-01": DECIMAL},
        ),
        ({"span": [1]}, {"/span": "a list of 2 items"}),
        ({"security": {}}, {"/security": "a value of the type Asset, or a value of the type Guarantor"}),
        ({"security": {"name": "Bartholomew"}}, {"/security/name": "a length of at most 5"}),
        ({"address": {"city": ""}}, {"/address/city": "a length of at least 1"}),
    ],
)
def test_a_wrong_answer_is_refused_and_the_form_stays_open(asked, given, expected):
    cluster, run = asked
    assert wrong_fields(cluster, GOOD | given) == expected
    assert not wrong_fields(cluster, GOOD)
    assert str(run.result.amount) == "12000.10"


def test_a_missing_field_is_listed_with_the_others_up_to_the_limit(asked):
    wrong = wrong_fields(asked[0], {"decision": "approve", "months": [0] * 500})
    assert wrong["/amount"] == NO_DECIMAL and len(wrong) == limits.WRONG_FIELDS_MAX


def test_a_json_number_is_an_amount_only_if_it_keeps_its_digits(asked):
    cluster, run = asked
    for number in ("1234567890123456.78", "12345678901234567890123", "0.10"):
        wrong = wrong_fields(cluster, GOOD | {"fees": VariableValue(json_obj=f'{{"2030-01-01": {number}}}')})
        assert ("lose digits" in str(wrong)) == (number != "0.10")
    assert list(run.result.fees.values()) == [Decimal("0.10")]


def test_a_draft_can_be_wrong_until_the_answer_includes_it(asked):
    cluster, run = asked
    draft = request_for(*cluster.forms(), {"first_payment": "soon"}, SaveUserTaskRunProgressRequest)
    cluster.engine.call("SaveUserTaskRunProgress", draft)
    assert wrong_fields(cluster, GOOD) == {"/first_payment": DATE}
    assert not wrong_fields(cluster, GOOD | {"first_payment": None})
    assert run.status == "COMPLETED"


def test_a_run_of_0_7_refuses_only_a_person_what_it_can_read(asked_by_0_7, monkeypatch):
    cluster, _ = asked_by_0_7
    given = {"amount": None, "fees": {"2030-01-01": "NaN"}, "address": {}, "assets": [CAR | {"valued": "2030-01-01"}]}
    monkeypatch.setattr(people, "is_person", lambda reader, task: True)
    monkeypatch.setattr(people, "acting_name", lambda reader, task, name: name)
    wrong = wrong_fields(cluster, GOOD | given | {"first_payment": None}, is_strict=False)
    assert list(wrong) == ["/amount", "/assets/0/valued", "/fees/2030-01-01", "/address/city"]
    monkeypatch.undo()
    assert not wrong_fields(cluster, GOOD | given, is_strict=False)


def test_a_backends_answer_is_checked_like_a_persons(asked):
    assert list(wrong_fields(asked[0], GOOD | {"amount": "-1"}, is_strict=False)) == ["/amount"]


def test_a_run_of_0_7_is_checked_after_its_migration(asked_by_0_7):
    cluster, run = asked_by_0_7
    cluster.deploy(reviewed, migrate=True)
    with pytest.raises(InvalidArgument, match="amount"):
        cluster.answer(Review(Decision.APPROVE, Decimal(-1)))
    assert run.status == "RUNNING"


def test_a_run_of_0_7_refuses_a_backends_answer_only_if_it_cannot_read_it(asked_by_0_7):
    cluster, run = asked_by_0_7
    assert wrong_fields(cluster, GOOD | {"amount": "x", "reason": "no"}, is_strict=False) == {"/amount": DECIMAL}
    cluster.answer(answer := Review(Decision.APPROVE, Decimal(-1)))
    assert run.result == answer


def test_the_sdk_raises_the_fields_and_a_default_need_not_meet_its_constraint(asked):
    cluster, run = asked
    with pytest.raises(InvalidArgument, match="does not fit the form review: amount: expected more than 0") as refusal:
        cluster.sync_client().answer(run.id, GOOD | {"amount": "-1"}, user="carl", id=cluster.forms()[0].id)
    assert pickle.loads(pickle.dumps(refusal.value)).fields == {"/amount": "more than 0"}
    assert not wrong_fields(cluster, GOOD | {"reason": ""})


def test_a_model_is_checked_under_its_aliases():
    class Span(NamedTuple):
        months: int

    class Offer(BaseModel):
        rate: Decimal = Field(alias="Rate", le=20, decimal_places=2, max_digits=3)
        span: Span | None = None

    cluster = opened(Offer)
    for rate, expected in [("21", "at most 20"), ("0.001", "at most 2 decimal places"), ("10.25", "at most 3 digits")]:
        assert wrong_fields(cluster, {"Rate": rate}) == {"/Rate": expected}
    assert wrong_fields(cluster, {"Rate": None, "span": ["x"]}) == {"/Rate": DECIMAL, "/span/0": "an integer"}
    assert not wrong_fields(cluster, {"Rate": "1.2500"})


def test_a_refusal_has_no_masked_value_or_key():
    @dataclass
    class Secrets:
        pins: Annotated[dict[str, int], Var(masked=True)]
        iban: Annotated[str, Sealed()]

    cluster = opened(Secrets)
    request = request_for(*cluster.forms(), {"pins": {"hunter2": "hunter2"}, "iban": {"value": "hunter2"}})
    refusal = cluster.engine.refusal("CompleteUserTaskRun", request)
    assert list(refusal.fields) == ["/pins/*", "/iban"] and "hunter2" not in refusal.message


def limited(most):
    @dataclass
    class Grant:
        amount: Annotated[int, Le(most)]

    return Grant


def test_an_open_form_has_the_constraints_of_its_run_until_that_migrates():
    cluster = opened(limited(5))
    cluster.deploy(asking(limited(9)))
    assert wrong_fields(cluster, {"amount": 10}) == {"/amount": "at most 5"}
    cluster.deploy(asking(limited(9)), migrate=True)
    assert wrong_fields(cluster, {"amount": 10}) == {"/amount": "at most 9"}


def test_an_answer_that_the_code_ignores_is_checked():
    @workflow
    def ignores() -> None:
        ask(Review, group="credit")

    (cluster := Cluster(ignores)).start(ignores)
    assert wrong_fields(cluster, GOOD | {"amount": "x"}, is_strict=False) == {"/amount": DECIMAL}


@pytest.mark.parametrize("notes", [None, 1, "[" * 999, '{"records":{"Grant":{"content":["enum","X"]}}}'], ids=range(4))
def test_a_version_without_usable_notes_is_checked_by_its_types(notes):
    request = (flow := asking(limited(5))).compiled.request
    module = json.loads(request.module) | {"notes": notes}
    request.module = json.dumps({key: each for key, each in module.items() if each is not None})
    (cluster := Cluster(flow)).start(flow)
    assert wrong_fields(cluster, {}) == {"/amount": "an integer; it is missing"}
    assert not wrong_fields(cluster, {"amount": 10})


def test_an_event_is_refused_if_no_version_that_may_get_it_can_read_it():
    loose, cluster = Event("valued", dict), Cluster(reviewed, valued)

    @workflow
    def takes_anything() -> dict:
        return loose.wait("k")

    def wrong(content, **more):
        request = CheckEventRequest(external_event_def_id={"name": "valued"}, content=value_of(content), **more)
        try:
            cluster.engine.get("CheckEvent", request, Empty)
        except Refused as refusal:
            return list(refusal.fields) or refusal.code.name
        return None

    assert wrong(CAR | {"colour": "red"}) is None
    assert wrong({"kind": "boat", "value": "-1"}) == ["/kind", "/value"]
    assert (wrong(None), wrong(5), wrong(CAR, wf_spec_id={"name": "x"})) == ([""], "INVALID_ARGUMENT", "NOT_FOUND")
    cluster.deploy(takes_anything, force=True)
    assert wrong({"kind": "car"}) is None
    assert wrong({"kind": "car"}, wf_spec_id={"name": "valued"}) == ["/value"]


@pytest.mark.parametrize("sdk", [nullcontext, unchecked_values])
@pytest.mark.parametrize("options", [[], ["--check"]])
def test_konik_send_refuses_content_that_does_not_fit(monkeypatch, sdk, options):
    with sdk():
        cluster = connect(monkeypatch, Cluster(flow := workflow(name="valued")(valued.function)))
    run, wrong = cluster.start(flow, "k"), '{"kind": "car", "value": "12,000"}'
    assert "value: expected a decimal" in konik("send", "valued", "k", wrong, *options, code=1).stderr
    assert run.status == "RUNNING"
    konik("send", "valued", "k", json.dumps(CAR), *options)
    assert run.status == "COMPLETED"
