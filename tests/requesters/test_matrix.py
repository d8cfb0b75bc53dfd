"""Which RPCs and JSON routes a requester reaches, and which files."""

import json
import re

import pytest

from konik.api.programs import http_routes
from konik.sdk import configure_values
from konik.statemachine.registry import METHODS, MethodKind
from konik.statemachine.rejection import Code, Rejection
from konik.statemachine.security.subject import name_of
from tests.requesters.purchases import ADA, BOB, approval_of, decide, inputs, new_id, own, start
from tests.security.form_matrix import OWNER, succeed
from tests.workflows.json_routes.harness import Gateway

HERS = {
    *"ListStartForms GetStartForm StartOwnRun ListOwnRuns GetOwnRun SendOwnRequest AnswerOwnForm CheckOwnUpload".split()
}
EVERYBODYS = {*"GetCaller GetMachineVersion GetServerVersion GetUnchangedDefinition ListSchemas Whoami".split()}
ROUTES = {name: route for name, route in vars(http_routes).items() if isinstance(route, http_routes.JsonRoute)}


def test_of_all_rpcs_she_is_admitted_only_to_her_own(call, kit):
    """Without a request, a call is admitted if the caller has its permission for any one name."""
    admitted = set()
    for name in (name for name, method in METHODS.items() if method.kind is not MethodKind.INTERNAL):
        try:
            kit.engine.machine.authorise(name, "default", ADA.pack(), None)
            admitted.add(name)
        except Rejection as rejection:
            assert rejection.code is Code.PERMISSION_DENIED
    assert admitted == HERS | EVERYBODYS
    assert not succeed(call, ADA, "ListSchemas").results


@pytest.mark.parametrize("method", sorted(HERS - {"ListStartForms", "ListOwnRuns", "GetOwnRun"}))
def test_her_calls_reach_only_the_named_workflow(call, kit, method):
    assert name_of(kit.engine.view, "default", METHODS[method], METHODS[method].request(wf_spec_name="x")) == "x"
    assert call(ADA, method, wf_spec_name="payroll")[0] is Code.PERMISSION_DENIED


@pytest.fixture
def http(kit, tmp_path):
    configure_values(objects=tmp_path)
    gateway = Gateway(kit.engine, files=tmp_path)
    gateway.principal = ADA.pack()
    yield gateway
    configure_values()


def upload(http, id, content=b"%PDF-1.7"):
    return http.request("POST", f"/v1/workflows/purchase/{id.id}/files?filename=quote.pdf", content, {})


def download(http, id, file):
    return http.get(f"/v1/runs/{id.id}/files/{file['content']['$stored'].rpartition('/')[2]}")


def test_of_all_json_routes_only_those_of_her_files_do_not_refuse_her(call, http):
    id = start(call)
    form = approval_of(call, id)
    ids = {
        "forms": f"{id.id}~{form.id.user_task_guid}~{form.scheduled_time.ToMilliseconds()}",
        "tasks": f"{id.id}~0-1~0",
    }
    statuses = {}
    for name, route in ROUTES.items():
        kind = route.path.split("/")[2]
        parts = {"id": ids.get(kind, id.id), "name": "withdraw" if kind == "runs" else "purchase"}
        path = re.sub(r"{(\w+)}", lambda part, parts=parts: parts.get(part[1], "x"), route.path)
        body = b'{"message": "x"}' if route is http_routes.REPORT_ERROR else b"{}"
        query = "?filename=x" * bool(route.required)
        sent = http.post(path + query, body) if route.method == "POST" else http.get(path)
        statuses[name] = sent.status
    assert {name: status for name, status in statuses.items() if status != 403} == {
        "UPLOAD_FOR_START": 409,
        "GET_RUN_FILE": 404,
    }


def test_she_uploads_for_her_start_and_her_open_form_and_fetches_those_files(call, http):
    id = new_id(call, key="laptop")
    quote, unused = upload(http, id).json, upload(http, id, b"unused").json
    start(call, quote=quote)
    assert download(http, id, quote).content == b"%PDF-1.7"
    assert (download(http, id, unused).status, upload(http, id).status) == (404, 409)

    decide(call, id, "clarify")
    receipt = upload(http, id, b"receipt").json
    form = own(call, id).forms[0].user_task_run
    results = {"reason": {"str": "travel"}, "receipt": {"json_obj": json.dumps(receipt)}}
    seen = {"id": form.id, "scheduled_time": form.scheduled_time}
    succeed(call, ADA, "AnswerOwnForm", wf_spec_name="purchase", results=results, **seen)
    assert (download(http, id, receipt).content, upload(http, id).status) == (b"receipt", 409)


def test_she_neither_uploads_for_a_colleagues_run_nor_fetches_its_files(call, http):
    id = new_id(call, BOB, "laptop")
    refusal = upload(http, id)
    http.principal = BOB.pack()
    quote = upload(http, id).json
    http.principal = ADA.pack()
    missing = download(http, id, quote)
    start(call, BOB, quote=quote)
    assert (refusal.status, missing.status) == (400, 404)
    assert (upload(http, id).json, download(http, id, quote).json) == (refusal.json, missing.json)
    code, _ = call(ADA, "StartOwnRun", wf_spec_name="purchase", id=new_id(call), inputs=inputs(quote=quote))
    assert code is Code.INVALID_ARGUMENT


def test_the_json_route_lists_runs_by_their_starter(call, http):
    start(call)
    his = start(call, BOB)
    http.principal = OWNER.pack()
    assert [run["id"] for run in http.get("/v1/runs?started_by=Bob").json["runs"]] == [his.id]
