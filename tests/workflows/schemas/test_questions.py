"""What a node's question to a worker must keep: trust, masks, the owners of files, and each receiver's own class."""

import json
from datetime import timedelta
from typing import Annotated

import pytest
from pydantic import BaseModel, SecretStr, field_validator, model_validator

from konik.api.pb.forms_pb2 import GuestRequest
from konik.api.pb.queries_pb2 import ListTaskRunsRequest, TaskRunList
from konik.api.pb.requesters_pb2 import GetStartFormRequest, StartForm, StartOwnRunRequest
from konik.api.pb.run_requests_pb2 import RunWfRequest
from konik.api.pb.runs_pb2 import SupplyResultRequest
from konik.api.pb.security_pb2 import PutPrincipalRequest
from konik.api.pb.values_pb2 import VariableValue
from konik.api.pb.verdicts_pb2 import ValueVerdict
from konik.api.programs.notes import BUILT, PLAIN, UNBUILT, VALIDATED
from konik.objectstore.names import Owner
from konik.sdk import (
    Assignment,
    CompleteLater,
    Event,
    File,
    InvalidArgument,
    RunFailed,
    Stored,
    ask,
    configure_values,
    task,
    task_context,
    to_value,
    workflow,
)
from konik.sdk.values import transfers
from konik.statemachine import questions
from konik.statemachine.rejection import Code, fields_of
from konik.testing import Cluster, guests
from tests.workflows.json_routes.harness import Gateway


class Account(BaseModel):
    iban: str

    @field_validator("iban")
    @classmethod
    def check(cls, iban: str) -> str:
        if not iban.lower().startswith("de"):
            raise ValueError("an IBAN starts with DE")
        return iban.upper()


@workflow
def pay(account: Account) -> str:
    return account.iban


def sent(iban, claim=""):
    return VariableValue(json_obj=json.dumps({"iban": iban}), claim=claim)


def wrong_paths(result):
    return list(fields_of(result.code, result.body))


def grant(kit, action, **scope):
    acl = {"resources": ["ACL_WORKFLOW"], "allowed_actions": [action], **scope}
    kit.engine.call("PutPrincipal", PutPrincipalRequest(id="eve", per_tenant_acls={"default": {"acls": [acl]}}))
    return "eve"


def asked_of(kit):
    """Returns the growing list of the questions that the kit's worker gets."""
    asked = []
    answer = kit.engine.verdict_on
    kit.engine.verdict_on = lambda question: asked.append(question) or answer(question)
    return asked


@pytest.fixture
def objects(tmp_path):
    configure_values(objects=tmp_path)
    yield tmp_path
    configure_values()


def test_a_verdict_that_a_caller_attaches_is_dropped():
    kit = Cluster(pay)
    asked = asked_of(kit)
    request = RunWfRequest(wf_spec_name="pay", id="a", variables={"account": sent("wrong")})
    assert kit.engine.answer("RunWf", request).code is Code.INVALID_ARGUMENT

    verdict = ValueVerdict(id=asked[0].id, task=asked[0].builders[0].task, value=sent("wrong"))
    forged = RunWfRequest.FromString(questions.attached([verdict], request.SerializeToString()))
    assert kit.engine.answer("RunWf", forged).code is Code.INVALID_ARGUMENT
    assert not kit.runs(pay)


@pytest.mark.parametrize("claim", [VALIDATED, BUILT, PLAIN, UNBUILT, "another"])
def test_no_claim_of_a_caller_that_may_not_deploy_gets_a_value_past_its_class(claim):
    kit = Cluster(pay)
    request = RunWfRequest(wf_spec_name="pay", id="a", variables={"account": sent("wrong", claim)})
    result = kit.engine.answer("RunWf", request, principal=grant(kit, "RUN"))

    if claim in (VALIDATED, BUILT):
        kit.skip(timedelta())
        with pytest.raises(RunFailed, match="starts with DE"):
            _ = kit.run(pay, "a").result
    else:
        assert result.code is Code.INVALID_ARGUMENT


def test_a_caller_without_permission_reaches_no_worker():
    kit = Cluster(pay)
    asked = asked_of(kit)
    request = RunWfRequest(wf_spec_name="pay", variables={"account": sent("de1")})

    assert kit.engine.answer("RunWf", request, principal=grant(kit, "READ")).code is Code.PERMISSION_DENIED
    assert not asked


class Login(BaseModel):
    name: str
    password: SecretStr
    pins: dict[str, SecretStr] = {}

    @field_validator("password")
    @classmethod
    def check_password(cls, password: SecretStr) -> SecretStr:
        if "short" in password.get_secret_value():
            raise ValueError(f"{password.get_secret_value()} is too short")
        return password

    @model_validator(mode="after")
    def check_both(self) -> Login:
        if self.name == "same":
            raise ValueError(f"{self.name} cannot have {self.password.get_secret_value()}")
        if self.name == "bug":
            raise KeyError(self.password.get_secret_value())
        return self


@workflow
def log_in(login: Login) -> None:
    pass


@pytest.mark.parametrize(
    "change",
    [
        {"password": "short hunter2"},
        {"name": "same"},
        {"name": "bug"},
        {"password": ["hunter2"]},
        {"pins": {"hunter2": 7}},
    ],
    ids=str,
)
def test_a_refusal_shows_no_masked_value(change, caplog):
    login = {"name": "ada", "password": "hunter2"} | change
    answer = Gateway(Cluster(log_in).engine).post("/v1/workflows/log-in", {"login": login})

    assert answer.status == 400
    assert "hunter2" not in answer.content.decode() + caplog.text


class Receipt(BaseModel):
    note: str
    scan: File | None = None

    @model_validator(mode="before")
    @classmethod
    def unpack(cls, data: object) -> object:
        """Puts a file together from a string, in which the node sees no envelope."""
        if isinstance(data, dict) and data["note"].startswith("bytes:"):
            scan = {"name": "scan.txt", "media_type": "text/plain", "size": 6, "content": {"$stored": data["note"]}}
            return {"note": "unpacked", "scan": scan}
        return data


@workflow
def claim(receipt: Receipt) -> Receipt:
    return receipt


def test_a_validator_brings_no_file_of_another_run_in(objects):
    kit = Cluster(claim)
    kit.start(claim.options(id="bob"), Receipt(note="own", scan=File.of("scan.txt", b"secret")))
    (path,) = (path.relative_to(objects) for path in objects.rglob("*") if path.is_file())

    http = Gateway(kit.engine)
    asked = asked_of(kit)
    scan = {"name": "scan.txt", "media_type": "text/plain", "size": 6, "content": {"$stored": f"bytes:{path}"}}

    assert http.post("/v1/workflows/claim?id=eve", {"receipt": {"note": "plain", "scan": scan}}).status == 400
    assert not asked, "no validator sees a foreign file"
    answer = http.post("/v1/workflows/claim?id=eve", {"receipt": {"note": f"bytes:{path}"}})
    assert answer.status == 400, answer
    assert len(kit.runs(claim)) == 1
    assert not list(objects.rglob("eve"))


def test_a_verdict_brings_no_file_of_another_run_in():
    kit = Cluster(claim)
    content = {"$stored": f"bytes:default/files/runs/bob/2027010100-{'0' * 64}"}
    scan = {"name": "scan.txt", "media_type": "text/plain", "size": 6, "content": content}
    built = VariableValue(json_obj=json.dumps({"note": "unpacked", "scan": scan}))
    kit.engine.verdict_on = lambda question: ValueVerdict(id=question.id, value=built)

    answer = Gateway(kit.engine).post("/v1/workflows/claim?id=eve", {"receipt": {"note": "plain"}})

    assert "belongs to another run" in answer.json["detail"]
    assert not kit.runs(claim)


class LowerAccount(BaseModel):
    iban: str

    @field_validator("iban")
    @classmethod
    def check(cls, iban: str) -> str:
        if not iban.lower().startswith(("de", "fr")):
            raise ValueError("an IBAN starts with DE or FR")
        return iban.lower()


moved = Event("moved", Account)
moved_abroad = Event("moved", LowerAccount)


@workflow
def at_home(key: str) -> str:
    return moved.wait(key).iban


@workflow
def abroad(key: str) -> str:
    return moved_abroad.wait(key).iban


def test_each_of_two_workflows_gets_an_event_as_its_own_class_builds_it():
    kit = Cluster(at_home, abroad)
    http = Gateway(kit.engine)
    both = [kit.start(at_home, "a"), kit.start(abroad, "a")]
    french = kit.start(abroad, "b")

    assert http.post("/v1/events/moved/a", {"iban": "It1"}).status == 400
    assert http.post("/v1/events/moved/a", {"iban": "De1"}).status == 204
    assert http.post("/v1/events/moved/b", {"iban": "Fr1"}).status == 204
    kit.skip(timedelta())
    assert [run.result for run in [*both, french]] == ["DE1", "de1", "fr1"]


class Report(BaseModel):
    account: Account
    text: str = ""
    rows: Annotated[list[int], Stored()] | None = None

    @model_validator(mode="after")
    def fill(self) -> Report:
        self.rows = self.rows or [7]
        return self


@task
def total(report: Report) -> int:
    return sum(report.rows or []) + len(report.text)


@workflow
def file_report(report: Report) -> str:
    return f"{report.account.iban} {total(report)}"


@pytest.mark.parametrize("query", ["", "?id=a"])
def test_a_stored_part_that_the_class_adds_reaches_the_run(objects, query):
    kit = Cluster(file_report)
    answer = Gateway(kit.engine).post(f"/v1/workflows/file-report{query}", {"report": {"account": {"iban": "de1"}}})

    assert answer.status == 202, answer
    kit.skip(timedelta())
    assert [run.result for run in kit.runs(file_report)] == ["DE1 7"]


@pytest.mark.parametrize("megabytes", [0, 4])
def test_a_large_value_with_a_stored_part_arrives_as_its_class_has_built_it(objects, megabytes):
    size = megabytes * 1_000_000
    kit = Cluster(file_report)
    http = Gateway(kit.engine)
    with transfers.owned_by(lambda: Owner("default", "runs", ("a",))):
        written = to_value(Report(account=Account(iban="de1"), text="x" * size, rows=[1, 2]), Report)
    report = json.loads(written.json_obj)

    assert http.post("/v1/workflows/file-report?id=a", {"report": report | {"account": {"iban": "it1"}}}).status == 400
    assert http.post("/v1/workflows/file-report?id=a", {"report": report | {"account": {"iban": "de1"}}}).status == 202
    kit.skip(timedelta())
    assert kit.run(file_report, "a").result == f"DE1 {size + 3}"


tokens = []


@task
def look_up(is_lost: bool) -> Account:
    if is_lost:
        return object()
    tokens.append(task_context().token)
    raise CompleteLater(timedelta(hours=1))


@workflow
def find_account(is_lost: bool) -> str:
    return look_up(is_lost).iban


def test_a_completion_gets_the_verdict_of_the_result_s_class():
    kit = Cluster(find_account)
    run = kit.start(find_account, False)

    with pytest.raises(InvalidArgument, match="starts with DE"):
        kit.complete(tokens[-1], {"iban": "wrong"})
    for _ in ("completion", "repetition"):
        kit.complete(tokens[-1], {"iban": "de1"})
    assert run.result == "DE1"


def test_a_supplied_result_gets_the_verdict_of_its_class():
    kit = Cluster(find_account)
    run = kit.start(find_account, True)
    (call,) = kit.engine.call("ListTaskRuns", ListTaskRunsRequest(wf_run_id=run.id), TaskRunList).results

    refusal = kit.engine.answer("SupplyResult", SupplyResultRequest(task_run_id=call.id, result=sent("wrong")))
    assert wrong_paths(refusal) == ["/iban"]
    kit.engine.call("SupplyResult", SupplyResultRequest(task_run_id=call.id, result=sent("de1")))
    kit.skip(timedelta())
    assert run.result == "DE1"


links = []


@task
def mail_link(form: Assignment) -> None:
    links.append(form.url)


@workflow
def onboard() -> str:
    return ask(Account, guest="sales@example.com", notify=mail_link).iban


def test_a_guest_corrects_a_refused_answer_through_the_same_link():
    def answer(iban):
        with guests.as_guest(kit.engine):
            return kit.engine.answer("AnswerGuestForm", GuestRequest(grant=link, results={"iban": {"str": iban}}))

    links.clear()
    kit = Cluster(onboard)
    run = kit.start(onboard)
    link = guests.grant_of(kit.engine, links[0])

    assert wrong_paths(answer("wrong")) == ["/iban"]
    assert answer("de1").code is Code.OK
    kit.skip(timedelta())
    assert (run.result, len(links)) == ("DE1", 1)


def test_a_requester_s_typing_error_starts_no_run():
    def start(iban):
        request = StartOwnRunRequest(wf_spec_name="pay", id=form.id, inputs={"account": sent(iban)})
        return kit.engine.answer("StartOwnRun", request)

    kit = Cluster(pay)
    with kit.called_by(grant(kit, "REQUEST", name="pay")):
        form = kit.engine.get("GetStartForm", GetStartFormRequest(wf_spec_name="pay"), StartForm)
        assert wrong_paths(start("wrong")) == ["/account/iban"]
        assert start("de1").code is Code.OK, "the run's id is still free"
    kit.skip(timedelta())
    assert [run.result for run in kit.runs(pay)] == ["DE1"]
    assert not kit.incidents()
