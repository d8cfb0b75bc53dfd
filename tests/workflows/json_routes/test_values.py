"""Plain JSON arrives exactly or is refused with its wrong fields, and results leave as their schemas describe them."""

import gzip
import json
from dataclasses import dataclass, make_dataclass
from datetime import timedelta
from typing import Annotated

import pytest
from msgspec import Meta

from konik.api.pb.enums_pb2 import INT, JSON_OBJ
from konik.api.pb.schemas_pb2 import ConvertInputsRequest
from konik.sdk import Sealed, Workflow, ask, workflow
from konik.statemachine.programs.codec.checks import ValueCheck
from konik.statemachine.programs.codec.screens import InputScreens
from konik.testing import Cluster
from tests.workflows.json_routes.harness import Gateway
from tests.workflows.json_routes.shop import Order, echo, price, scalars, sealed, secret, stored_card
from tests.workflows.schemas.loans import GOOD, Review

ZONED = "2030-01-01T12:00:00+01:00[Europe/Berlin]"
AMOUNT = "12345678901234567890.10"


def test_amounts_and_large_integers_stay_exact_and_times_are_rfc_3339(kit, http):
    kit.deploy(echo)
    line = f'{{"unit_price": {AMOUNT}, "item_count": {2**70 + 1}}}'
    order = f'{{"lines": [{line}], "due": "{ZONED}", "note": "{ZONED}", "extra": {{"a": [{2**64 + 1}, 0.5]}}}}'
    answer = http.post("/v1/workflows/echo?wait=1", f'{{"order": {order}}}'.encode())
    assert (answer.status, answer.json["status"]) == (200, "completed")
    assert answer.json["result"] == {
        "lines": [{"unit_price": AMOUNT, "item_count": 2**70 + 1}],
        "due": "2030-01-01T12:00:00+01:00",
        "note": ZONED,
        "extra": {"a": [2**64 + 1, 0.5]},
    }


def test_each_input_gets_its_variable_type(kit, http):
    kit.deploy(scalars)
    body = b'{"amount": 1.50, "count": 9007199254740993, "at": "2030-01-01T12:00:00-03:00", "data": "aGk=", "pause": 9}'
    result = http.post("/v1/workflows/scalars?wait=1", gzip.compress(body), content_encoding="gzip").json["result"]
    assert result == ["1.50", "9007199254740993", "2030-01-01T12:00:00-03:00", "hi", "0:00:09"]
    for wrong in (
        {"amount": "1,5", "count": 2**63, "at": "2030-01-01T12:00:00", "data": "é", "pause": "long"},
        {"amount": "NaN", "count": True, "at": "0001-01-01T00:00:00+05:00", "data": [], "pause": 1e300},
        dict.fromkeys(("amount", "count", "at", "data", "pause")),
    ):
        assert list(http.post("/v1/workflows/scalars", wrong).wrong) == [f"/{name}" for name in wrong]


def test_a_refusal_has_every_wrong_field_and_nothing_reaches_the_log(kit, http):
    kit.deploy(echo)
    lines = [{"unit_price": "1", "item_count": 0}, {"unit_price": "1", "itemCount": 5}, {}, {"unitPrice": "1"}]
    assert http.post("/v1/workflows/echo", {"order": {"lines": lines, "note": None}, "rush": 1}).wrong == {
        "/rush": "expected no field with this name",
        "/order/lines/0/item_count": "expected at least 1",
        "/order/lines/1/item_count": "expected the key item_count, not itemCount",
        "/order/lines/2/unit_price": "expected a decimal number, such as 1234.50; it is missing",
        "/order/lines/3/unit_price": "expected the key unit_price, not unitPrice",
        "/order/note": "expected a string",
    }
    for body in (b"", {"order": 5}, {"order": {"lines": [], "note": "x" * 8_400_000}}):
        assert list(http.post("/v1/workflows/echo", body).wrong) == ["/order"]
    for body in (b"{", b"[]", b'{"a": 1, "a": 2}', b'{"a": NaN}', b'{"\\ud800": 1}', b"\xff", b"[" * 9999, b"1e999"):
        assert http.post("/v1/workflows/echo", body).status == 400
    assert not http.logged


def test_a_business_error_is_an_outcome_with_its_content(kit, http):
    kit.deploy(echo)
    line = {"unit_price": "2.50", "item_count": 2**70}
    answer = http.post("/v1/workflows/echo?wait=1", {"order": {"lines": [line], "note": "fail"}})
    assert (answer.status, answer.json["status"], "result" in answer.json) == (200, "failed", False)
    assert (answer.json["error"]["name"], answer.json["error"]["content"]) == ("out-of-stock", line)


def test_masks_hold(kit, http):
    kit.deploy(secret, stored_card)
    assert http.post("/v1/workflows/secret?wait=1&id=a", {"pin": 1234}).json == {"id": "a", "status": "completed"}
    assert "1234" not in str(http.post("/v1/workflows/secret", {"pin": "1234"}).json)
    card = {"holderName": "Ann", "number": "4242", "limits": {"7": ["1.10"]}}
    assert http.post("/v1/workflows/stored-card?wait=1", {"card": card}).json["result"] == card | {"number": "*****"}


def test_plain_text_for_a_sealed_input_is_not_logged(kit, http):
    kit.deploy(sealed)
    for card in ("4242", {"number": "4242"}):
        assert list(http.post("/v1/workflows/sealed", {"card": card}, key="a").wrong) == ["/card"]
    assert b"4242" not in b"".join(http.logged)


def test_a_job_is_checked_by_its_types():
    http = Gateway((kit := Cluster(price)).engine)
    wrong = http.post("/v1/jobs/price", {"line": {"unit_price": "x"}, "%options": ""}).wrong
    assert list(wrong) == ["/%options", "/line/unit_price"]
    started = http.post("/v1/jobs/price?id=a", {"line": {"unit_price": "0.10", "item_count": 3}})
    assert (started.status, started.headers["location"]) == (202, "/v1/jobs/price/a")
    kit.skip(timedelta(seconds=1))
    assert http.get("/v1/jobs/price/a").json["result"] == "0.30"
    assert http.post("/v1/jobs/other").status == http.post("/v1/workflows/task:price").status == 404


def test_a_wf_spec_without_a_module_has_its_variable_types():
    def build(thread):
        count, data = thread.add_variable("count", INT).required(), thread.add_variable("data", JSON_OBJ)
        thread.do_if(count.is_equal_to(0), lambda branch: branch.fail("empty", "nothing is left"))
        thread.complete(data)

    http = Gateway(Cluster(Workflow("built", build), retries=False).engine)
    data = {"a": [1.5, {"$int": "1"}]}
    assert http.post("/v1/workflows/built?wait=1", {"count": 1, "data": data}).json["result"] == data
    assert http.post("/v1/workflows/built?wait=1", {"count": 0}).json["error"]["name"] == "empty"
    assert list(http.post("/v1/workflows/built", {"count": "1", "data": {"a": 2**64}}).wrong) == ["/count", "/data/*"]


@dataclass
class Row:
    count: int


@dataclass
class BoundedRow:
    count: Annotated[int, Meta(ge=0)]


@pytest.mark.parametrize(("row", "checks"), [(Row, 0), (BoundedRow, 1)])
def test_an_answer_is_checked_at_most_once(kit, http, monkeypatch, row, checks):
    """Without a constraint, the pattern of its type decides."""
    sheet = make_dataclass("Sheet", [("title", str), ("rows", list[row])])

    @workflow
    def count_rows() -> int:
        return len(ask(sheet, group="clerks").rows)

    kit.deploy(count_rows)
    run, rows, checked = kit.start(count_rows), [{"count": number} for number in range(2000)], []
    path, check = f"/v1/forms/sheet/{kit.forms()[0].id}?user=ada", ValueCheck.run
    assert list(http.post(path, {"title": "", "rows": [*rows, {"count": "many"}]}).wrong) == ["/rows/2000/count"]
    monkeypatch.setattr(ValueCheck, "run", lambda *arguments: checked.append(check(*arguments)))
    assert http.post(path, {"title": "", "rows": rows}).status == 204
    kit.skip(timedelta(seconds=1))
    assert (run.result, len(checked)) == (2000, checks)


def test_plain_text_for_a_sealed_field_of_a_form_is_not_logged(kit, http):
    payment = make_dataclass("Payment", [("cards", list[Annotated[str, Sealed()]])])

    @workflow
    def collect_cards() -> int:
        return len(ask(payment, group="clerks").cards)

    kit.deploy(collect_cards)
    kit.start(collect_cards)
    assert list(http.post(f"/v1/forms/payment/{kit.forms()[0].id}?user=ada", {"cards": ["4242"]}).wrong) == ["/cards/0"]
    assert not http.logged


@workflow
def screened(review: Review | None = None, order: Order | None = None, share: float = 0.5) -> bool:
    return bool(review and order and share)


def variants(document):
    """Yields the document with one part replaced, removed or misspelt."""
    yield from (None, True, 0, 2, 2.5, 2**64, "", "NaN", "0.001", "2020-01-01", "2030-01-01T00:00", [], {})
    if isinstance(document, list):
        yield from ([each] for each in variants(document[0]))
    for key in document if isinstance(document, dict) else ():
        yield from (document | {key: each} for each in variants(document[key]))
        yield (others := {x: each for x, each in document.items() if x != key})
        yield others | {key.upper(): document[key]}


@pytest.mark.slow
def test_a_screen_changes_no_conversion(kit, monkeypatch):
    def converted():
        requests = (ConvertInputsRequest(wf_spec_name="screened", json=json.dumps(each)) for each in bodies)
        query = kit.engine.machine.query
        return [query("ConvertInputs", "default", "anonymous", each.SerializeToString()) for each in requests]

    kit.deploy(screened)
    order = {"lines": [{"unit_price": "1", "item_count": 2}], "due": ZONED, "note": "", "extra": {"a": [1]}}
    review = GOOD | {"first_payment": "2030-01-01", "grade": 1, "grace": 60, "months": [1]}
    usual = bodies = [{"order": order}, {"review": review}, {"share": 0.25}]
    with monkeypatch.context() as patch:
        patch.delattr("konik.statemachine.queries.conversions.Conversion")
        assert not any(each.message for each in converted())
    bodies = [each for body in usual for each in variants(body)] + [{"review": GOOD | {"address": {}}}]
    quick = converted()
    monkeypatch.setattr(InputScreens, "passing", lambda self, given: set())
    assert quick == converted()
