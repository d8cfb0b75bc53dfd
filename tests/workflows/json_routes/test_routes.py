"""Runs, events, requests and forms over the JSON routes, with the permissions of their commands."""

from datetime import timedelta

import pytest
from pydantic import TypeAdapter, ValidationError

from konik.cluster.callers.fairness import Capacity
from konik.cluster.config import types
from konik.sdk import workflow
from konik.server.http.capacity import PortCapacity
from konik.server.http.origins import Origins
from konik.statemachine.entry import refused
from konik.statemachine.rejection import Code
from konik.statemachine.security.identity import CallerIdentity
from konik.testing import Cluster
from tests.security.principals import grant
from tests.workflows.json_routes.harness import Gateway
from tests.workflows.json_routes.shop import cart
from tests.workflows.schemas.loans import GOOD, reviewed


def test_a_start_is_accepted_without_its_wait_if_too_many_requests_wait(kit):
    kit.deploy(cart)
    http = Gateway(kit.engine, capacity=PortCapacity(100, Capacity(0)))
    assert http.post("/v1/workflows/cart?id=a&wait=1").json == {"id": "a", "status": "accepted"}
    refusal = http.get("/v1/runs/a?wait=1")
    assert (refusal.status, refusal.headers["retry-after"]) == (429, "1")
    assert http.get("/v1/runs/a").json["status"] == "running"


def test_a_run_takes_events_and_requests_until_it_completes(kit, http):
    kit.deploy(cart)
    started, run = http.post("/v1/workflows/cart?id=eu/a_1&wait=1"), "/v1/runs/eu%2Fa_1"
    assert (started.status, started.json) == (202, {"id": "eu/a_1", "status": "running"})
    assert http.post("/v1/workflows/cart?id=eu/a_1").status == 409
    assert list(http.post(f"{run}/events/added", "ten").wrong) == [""]
    assert http.post(f"{run}/events/added", b"10.50").status == 204
    assert http.post(f"{run}/requests/quote?wait=1", 0).json["result"] == "10.50"
    assert "no time" in http.post(f"{run}/requests/quote?wait=1", -1).json["error"]["message"]
    slow = http.post(f"{run}/requests/quote?wait=1", 60)
    assert (slow.status, slow.json["status"]) == (202, "running")
    kit.skip(timedelta(minutes=2))
    assert http.get(slow.headers["location"]).json["result"] == "10.50"
    assert list(http.post("/v1/events/paid/k", {}).wrong) == ["/unit_price"]
    assert http.post("/v1/events/paid/k", {"unit_price": 3}).status == 204
    assert http.get(started.headers["location"]).json["result"] == http.get(run).json["result"] == "7.50"
    assert http.post(f"{run}/requests/quote", 0).status == 409
    assert http.get("/v1/workflows/other/eu%2Fa_1").status == http.post(f"{run}/events/other").status == 404


def test_an_event_may_come_before_its_run_which_can_be_paused_and_aborted(kit, http):
    kit.deploy(cart)
    assert [http.post("/v1/runs/a/events/added", each).status for each in ("two", "2")] == [400, 204]
    http.post("/v1/workflows/cart?id=a")
    assert http.post("/v1/runs/a/requests/quote?wait=1", 0).json["result"] == "2"
    kit.pause("a")
    assert http.get("/v1/runs/a").json["status"] == "paused"
    assert [http.post("/v1/runs/a/abort", {key: "a duplicate"}).status for key in ("why", "reason")] == [400, 204]
    error = http.get("/v1/runs/a").json["error"]
    assert error["name"] == "aborted" and "a duplicate" in error["message"]


def test_a_caller_that_may_only_start_starts_and_learns_nothing(kit, http):
    kit.deploy(cart)
    grant(kit, "shop", "RUN", "ACL_WORKFLOW", "ACL_EXTERNAL_EVENT")
    http.principal = "shop"
    assert http.post("/v1/workflows/cart?id=a").json == {"id": "a", "status": "accepted"}
    assert http.post("/v1/workflows/cart?wait=1").status == http.get("/v1/runs/a").status == 403
    assert http.post("/v1/runs/a/requests/quote?wait=1", 0).status == 403
    assert http.post("/v1/workflows/cart", {"wrong": 1}, tenantid="other").status == 403
    assert len(http.logged) == 1


def test_a_start_whose_wait_fails_is_still_a_success(kit, http):
    async def query(call, *arguments, answer=http.query):
        return refused(Code.UNAVAILABLE, "stopping") if call.method == "GetOutcome" else await answer(call, *arguments)

    kit.deploy(cart)
    http.query = query
    assert http.post("/v1/workflows/cart?id=a&wait=1").json == {"id": "a", "status": "accepted"}
    answer = http.get("/v1/runs/a")
    assert (answer.status, answer.headers["retry-after"]) == (503, "1")


@workflow(name="count")
def of_numbers(value: int) -> str:
    return "old"


@workflow(name="count")
def of_strings(value: str) -> str:
    return "new"


@pytest.mark.parametrize("query", ["", "?id=taken"], ids=["straight", "general"])
def test_a_node_that_lags_serves_the_latest_deploy(kit, http, query):
    kit.deploy(of_numbers)
    kit.deploy(of_strings, force=True)
    http.stale = Cluster(of_numbers).engine
    assert http.post("/v1/workflows/count?wait=1&id=taken", {"value": "1"}).json["result"] == "new"
    assert list(http.post(f"/v1/workflows/count{query}", {"value": 1}).wrong) == ["/value"]


def test_a_person_lists_reads_and_answers_the_forms_of_their_group(kit, http):
    kit.deploy(reviewed)
    runs = [kit.start(reviewed) for _ in range(2)]
    grant(kit, "ann", "ANSWER", "ACL_USER_TASK")
    http.principal = member = CallerIdentity("ann", groups=("credit",)).pack()
    first = http.get("/v1/forms?limit=1&box=groups").json
    forms = first["forms"] + http.get(f"/v1/forms?box=groups&cursor={first['cursor']}").json["forms"]
    assert sorted(each["id"] for each in forms) == sorted(each.id for each in kit.forms())
    form = f"/v1/forms/review/{kit.forms(runs[0])[0].id}"
    assert http.get(form).json["schema"]["required"] == ["decision", "amount"]
    assert set(http.post(form, {"decision": 1, "amount": "0", "x": 1}).wrong) == {"/decision", "/amount", "/x"}
    assert http.post(f"{form}?user=bob", GOOD).status == 403
    for other in (form + "1", form.replace("review", "other"), "/v1/forms/review/x"):
        assert http.post(other, GOOD).status == http.get(other).status == 404
    http.principal = "ann"
    assert http.post(form, {"x": 1}).status == http.get(form).status == 403
    http.principal = member
    assert http.post(form, b'{"decision": "approve", "amount": 12000.10}').status == 204
    assert str(runs[0].result.amount) == "12000.10"
    assert http.post(form, GOOD | {"decision": "reject"}).status == 409
    assert http.get(form).json.items() >= {"status": "answered", "user": "ann", "values": GOOD}.items()


def test_every_malformed_request_gets_problem_details(http):
    answers = {
        400: [
            *(http.get(f"/v1/runs/{each}") for each in ("a?wait=61", "a?wait=1&wait=2", "a?wiat=1", "%ff")),
            *(http.get(f"/v1/forms?{each}") for each in ("box=x", "cursor=x", "limit=0")),
            http.post("/v1/runs/a/abort", key=""),
        ],
        404: [http.get("/v1/runs/a%0A%00"), http.get("/v1/nothing"), http.post("/v1/workflows/nothing")],
        405: [http.get("/v1/workflows/a")],
        413: [http.post("/v1/workflows/a", b" " * 13_000_000)],
        415: [http.post("/v1/workflows/a", {}, content_type="text/plain")],
    }
    for status, found in answers.items():
        assert [(each.status, each.json["status"]) for each in found] == [(status, status)] * len(found)


def test_only_the_pages_of_named_origins_may_call(kit, http):
    shop = "https://shop.example"
    allowed = TypeAdapter(types.Origins).validate_python("https://Shop.example:443/, http://localhost:5173")
    shared = Gateway(kit.engine, origins=Origins(allowed))
    for gateway, origin in ((shared, shop), (shared, f"{shop}.test"), (shared, "null"), (http, shop)):
        is_allowed, asked = (gateway, origin) == (shared, shop), {"origin": origin, "sec_fetch_site": "cross-site"}
        answer = gateway.get("/v1/forms", **asked)
        asked |= {"access_control_request_method": "POST", "access_control_request_headers": "idempotency-key"}
        assert answer.status == (200 if is_allowed else 403)
        for each in (answer, gateway.request("OPTIONS", "/v1/jobs/a", b"", asked)):
            assert each.headers.get("access-control-allow-origin") == (shop if is_allowed else None)
    for wrong in ("*", "null", "https://*.example", f"{shop}/cart"):
        with pytest.raises(ValidationError):
            TypeAdapter(types.Origins).validate_python([wrong])
