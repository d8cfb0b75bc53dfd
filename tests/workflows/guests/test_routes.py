"""The guest's routes on the public listener, and everything that a guest must not get."""

import re
from dataclasses import dataclass

import pytest

from konik.api.pb.forms_pb2 import GuestRequest
from konik.api.pb.queries_pb2 import ListTaskRunsRequest, TaskRunList
from konik.api.pb.run_requests_pb2 import DeleteWfRunRequest
from konik.sdk import File, ask, configure_values, workflow
from konik.server.http.plain import dispatch
from konik.server.http.public import guests as guest_routes
from konik.statemachine import limits
from konik.statemachine.entry import Accepted
from konik.statemachine.registry import METHODS, MethodKind
from konik.statemachine.rejection import Code, Rejection
from konik.statemachine.runs.guests import CALLER
from konik.statemachine.security import audit
from konik.statemachine.security.identity import CallerIdentity
from konik.testing.guests import grant_of
from tests.workflows.guests.harness import ADDRESS, DAY, Guest, PublicGateway, kit_with, mail, mails, onboard
from tests.workflows.json_routes.harness import Gateway

GUEST_RPCS = {"GetGuestForm", "SaveGuestForm", "AnswerGuestForm", "ChargeGuestUpload"}


@pytest.fixture
def kit(tmp_path):
    configure_values(objects=tmp_path)
    yield kit_with(onboard)
    configure_values()


@pytest.fixture
def run(kit):
    return kit.start(onboard, ADDRESS, File.of("terms.txt", b"30 days net"))


@pytest.fixture
def guest(kit, run, tmp_path):
    return Guest(PublicGateway(kit.engine, files=tmp_path), mails(kit)[0].url)


def test_a_guest_reads_one_form_and_nothing_of_its_run(kit, guest):
    kit.comment_on_form(kit.forms()[0].id, "They are slow", user="bob")
    form = guest.read().json["form"]
    assert form.keys() == {"userTaskRun", "fields", "schema", "shownSchema"}
    assert form["userTaskRun"].keys() == {"title", "notes", "shown", "initial", "secretFields"}
    assert (form["userTaskRun"]["title"], form["userTaskRun"]["initial"]["name"]["str"]) == ("Your details", "Acme")
    assert guest.read().headers["cache-control"] == "no-store"


def test_opening_a_link_changes_nothing(kit, guest):
    before = kit.engine.view.snapshot()
    pages = [guest.gateway.get(f"/guest/{name}") for name in ("", "guest.js", "console.css")]
    assert [page.status for page in (*pages, guest.read())] == [200] * 4
    assert kit.engine.view.snapshot() == before and guest.gateway.logged == []
    policy = pages[0].headers["content-security-policy"]
    assert policy.startswith("default-src 'none'") and "unsafe" not in policy and "frame-ancestors 'none'" in policy


@pytest.mark.parametrize(("prefix", "path"), [("/a/b", "/a/b"), ("/a/b", ""), ("/guest", "/guest"), ("/guest", "")])
def test_a_proxy_may_keep_or_remove_the_path_of_the_public_url(kit, guest, prefix, path):
    gateway = PublicGateway(kit.engine, url=f"https://example.com{prefix}/")
    assert gateway.get(f"{path}/guest/").status == gateway.get(f"{path}/guest/form", **guest.headers).status == 200


def test_a_draft_is_kept_in_one_event_and_its_secret_is_not_read_back(kit, run, guest):
    guest.save(name="A", iban="DE89")
    size = sum(map(len, kit.engine.view.pairs.values()))
    for name in "BCDEFGHIJK":
        assert guest.save(name=name, iban="*****").status == 204
    assert guest.draft() == {"name": "K", "iban": "*****"}
    assert sum(map(len, kit.engine.view.pairs.values())) - size < 400
    assert guest.answer(iban="*****").status == 204
    assert (run.result.name, run.result.iban) == ("K", "DE89")


def test_a_wrong_answer_goes_back_and_a_double_submit_is_harmless(run, guest):
    assert guest.answer(name=7).wrong == {"/name": "expected a value of the type STR"}
    assert guest.gateway.post("/guest/answer", b'{"results": 1}', **guest.headers).status == 400
    assert [guest.answer(name="Ada Ltd").status for _ in range(2)] == [204, 204]
    assert guest.statuses() == {200, 409} and guest.read().json == {"status": "ANSWERED"}
    assert run.result.name == "Ada Ltd"


@pytest.mark.parametrize("reason", ["aborted", "deleted", "expired"])
def test_a_closed_link_says_so_and_shows_nothing(kit, run, guest, reason):
    if reason == "expired":
        kit.skip(30 * DAY)
    else:
        kit.abort(run)
    if reason == "deleted":
        kit.engine.call("DeleteWfRun", DeleteWfRunRequest(id=run.id))
    refusal = guest.read().json
    assert guest.statuses() == {409} and refusal.keys() == {"title", "status", "detail", "code"}
    assert ("expired" if reason == "expired" else "closed") in refusal["detail"]


def test_a_wrong_link_says_so_and_reaches_no_log(kit, guest):
    link = mails(kit)[0].url
    start = link.index("#") + 1
    changed = (link[:at] + ("a" if link[at] != "a" else "b") + link[at + 1 :] for at in range(start, len(link) - 1, 16))
    for wrong in ("", link[:start], link[:-8], link + "aaaaaaaa", f"{link[:start]}ü!", *changed):
        assert Guest(guest.gateway, wrong).statuses() == {401}
    assert "not valid" in Guest(guest.gateway, "").read().json["detail"] and guest.gateway.logged == []


def test_a_link_opens_no_other_form(kit, run, guest):
    other = kit.start(onboard, "bob@other.example")
    grant = grant_of(kit.engine, mails(kit)[1].url)
    body = {"grant": {"userTaskRunId": {"wfRunId": {"id": other.id.id}}, "expiryMs": grant.expiry_ms}, "results": {}}
    assert guest.gateway.post("/guest/answer", body, **guest.headers).status == 204
    assert run.result.user == ADDRESS and [form.user for form in kit.forms()] == ["bob@other.example"]


@pytest.mark.parametrize("method", sorted(GUEST_RPCS - {"GetGuestForm"}))
@pytest.mark.parametrize("change", [{"epoch": 2}, {"address_digest": b"x"}, {"scheduled_ms": 1}, {"expiry_ms": 1}])
def test_the_state_machine_checks_the_grant_again(kit, run, method, change):
    request = GuestRequest(grant=grant_of(kit.engine, mails(kit)[0].url))
    request.grant.MergeFrom(type(request.grant)(**change))
    assert kit.engine.answer(method, request, principal=CALLER.pack()).code is Code.FAILED_PRECONDITION


def test_a_guest_gets_the_shown_files_and_those_of_its_draft(kit, run, guest):
    shown = re.search(r"bytes:[^\"\\]+", guest.read().content.decode())[0]
    assert guest.download({"content": {"$stored": shown}}).content == b"30 days net"
    scan = guest.upload(b"my scan").json
    assert guest.download(scan).status == 404
    guest.save(scans=[scan])
    assert guest.download(scan).content == b"my scan"

    kit.start(onboard, "bob@other.example")
    other = Guest(guest.gateway, mails(kit)[1].url)
    assert other.download(scan).status == 404
    assert "/scans" in other.save(scans=[scan]).wrong and "/scans" in other.answer(scans=[scan]).wrong
    assert guest.answer().status == 204 and run.result.scans[0].name == "scan.txt"


def test_the_uploads_of_a_form_are_limited_together(guest, tmp_path, monkeypatch):
    monkeypatch.setattr(limits, "GUEST_UPLOAD_BYTES_MAX", 350_000)
    sizes = (200_000, 200_000, 1, 1)
    assert [guest.upload(bytes([number]) * size).status for number, size in enumerate(sizes)] == [200, 413, 200, 413]
    assert sum(path.is_file() for path in tmp_path.rglob("*")) == 3, "the terms, and two uploads"


def test_the_state_machine_enforces_the_limit_of_concurrent_uploads(kit, run):
    request = GuestRequest(grant=grant_of(kit.engine, mails(kit)[0].url), upload_bytes=60_000_000)
    codes = [kit.engine.answer("ChargeGuestUpload", request, principal=CALLER.pack()).code for _ in range(2)]
    assert codes == [Code.OK, Code.RESOURCE_EXHAUSTED]


def test_a_form_without_a_file_takes_no_upload(tmp_path):
    @dataclass
    class Consent:
        agrees: bool

    @workflow
    def consent() -> Consent:
        return ask(Consent, guest=ADDRESS, notify=mail)

    kit = kit_with(consent)
    kit.start(consent)
    assert Guest(PublicGateway(kit.engine, files=tmp_path), mails(kit)[0].url).upload(b"x").status == 409


def test_the_audit_trail_names_a_guest_but_no_address(kit, guest):
    guest.save(name="Ada Ltd")
    guest.upload(b"my scan")
    guest.answer()
    records = [audit.record(effect) for effect in kit.engine.effects if isinstance(effect, Accepted)]
    own = [record for record in records if record.principal == "guest"]
    assert [record.method for record in own] == ["SaveGuestForm", "ChargeGuestUpload", "AnswerGuestForm"]
    assert {record.wf_run_id for record in own} == {mails(kit)[0].id.partition("~")[0]}
    assert not re.search(rb"supplier\.example|Ada Ltd", b"".join(record.SerializeToString() for record in records))
    assert not any(ADDRESS.encode() in request for request in guest.gateway.logged)


def test_the_link_is_masked_in_the_input_and_in_the_errors_of_its_task(kit):
    def fail(form):
        raise ValueError(f"cannot send {form.url}")

    kit.replace(mail, fail)
    run = kit.start(onboard, ADDRESS)
    token = mails(kit)[0].url.partition("#")[2]
    calls = kit.engine.get_all("ListTaskRuns", ListTaskRunsRequest(wf_run_id=run.id), TaskRunList)
    assert '"url":"*****"' in calls[0].input_variables[0].value.json_obj and token not in str(calls)


# The matrix of permissions


def admitted(kit, caller):
    def is_admitted(method):
        try:
            kit.engine.machine.authorise(method.name, "default", caller, b"")
        except Rejection as rejection:
            assert rejection.code is Code.PERMISSION_DENIED, method.name
            return False
        return True

    return {name for name, method in METHODS.items() if method.kind is not MethodKind.INTERNAL and is_admitted(method)}


def test_a_guest_has_its_four_rpcs_and_nobody_else_has_them(kit):
    """The cluster is open, so `anonymous` may do everything."""
    assert admitted(kit, CALLER.pack()) == GUEST_RPCS
    for other in ("anonymous", "guest", CallerIdentity("guest", is_webhook=True).pack()):
        assert not admitted(kit, other) & GUEST_RPCS
    assert len(admitted(kit, "guest")) > 150


def test_a_link_opens_no_other_route_on_either_listener(kit, guest):
    staff = Gateway(kit.engine)
    for route, _ in dispatch.ROUTES.handlers:
        path = re.sub(r"{\w+}", "x", route.path)
        assert guest.gateway.request(route.method, path, b"", guest.headers).status == 404
    for route, _ in guest_routes.ROUTES:
        assert staff.request(route.method, route.path, b"", guest.headers).status == 404
