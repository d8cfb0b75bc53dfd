"""What a case needs beyond one form: stages, votes, fixed and secret fields, files, and work that outlasts a repair."""

import json
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta
from decimal import Decimal
from typing import Annotated

import pytest

from konik.sdk import (
    Answer,
    Assignment,
    Failure,
    File,
    Fixed,
    InvalidArgument,
    Masked,
    PermissionDenied,
    RunFailed,
    Var,
    Words,
    WorkflowSyntaxError,
    ask,
    configure_values,
    parallel,
    reassign,
    reveal,
    sleep,
    stage,
    task,
    undo,
    workflow,
)
from konik.sdk.values.conversion import from_value, to_value
from konik.testing import Cluster
from tests.security.principals import with_role
from tests.workflows.json_routes.harness import Gateway
from tests.workflows.uploads import PNG, name_of

HOUR = timedelta(hours=1)


@dataclass
class Vote:
    is_approved: bool
    remark: str = ""


@workflow
def voted(count: int) -> list[str]:
    votes = ask.several(
        Vote, group="board", count=count, notify=tell, until=lambda votes: not votes[-1].value.is_approved
    )
    return [each.user for each in votes]


@task
def tell(form: Assignment) -> None:
    pass


def offered(kit, user):
    page = kit.inbox("groups", user=user, groups=["board"])
    assert page.count == len(page.forms)
    return page.forms


def test_the_steps_of_a_vote_have_the_place_of_its_call():
    nodes = [node for thread in voted.compiled.request.thread_specs.values() for node in thread.nodes.values()]
    assert {place.partition(":")[0] for node in nodes for place in node.places} == {"test_cases.py"}


def test_a_vote_has_one_row_for_each_person_and_two_can_type_at_once():
    kit = Cluster(voted)
    run = kit.start(voted, 3)
    assert len(kit.calls) == 1
    (seat,) = offered(kit, "ada")
    assert offered(kit, "bob") == [seat]
    kit.save_form(seat.id, {"remark": "private"}, user="ada")
    assert offered(kit, "ada") == [] and offered(kit, "bob") == [seat]
    kit.answer(Vote(True), "bob", id=seat.id)
    kit.answer({"is_approved": True}, "ada", id=seat.id)
    assert offered(kit, "bob") == []
    with pytest.raises(PermissionDenied):
        kit.answer(Vote(True), "bob", id=seat.id)
    kit.answer(Vote(True), "eve", id=seat.id)
    assert run.result == ["bob", "ada", "eve"]
    assert {each.user: each.values["remark"] for each in kit.answers().forms} == {
        "ada": "private",
        "bob": "",
        "eve": "",
    }


def test_a_vote_closes_when_it_is_decided():
    kit = Cluster(voted)
    run = kit.start(voted, 3)
    kit.answer(Vote(False), "ada")
    assert (run.result, kit.forms()) == (["ada"], [])


def test_an_answer_has_the_comments_up_to_its_time_also_after_a_migration():
    def version(label):
        @workflow(name="commented")
        def commented() -> list[str]:
            answer = ask.answer(Vote, group="board", comments=True)
            sleep(HOUR)
            return [f"{label} {each.user}: {each.text}" for each in answer.comments]

        return commented

    kit = Cluster(old := version("old"))
    run, (form,) = kit.start(old), kit.forms()
    kit.comment_on_form(form.id, "before", user="ada")
    kit.answer(Vote(True), "ada")
    kit.comment_on_form(form.id, "after", user="ada")
    kit.deploy(version("new"), migrate=True)
    kit.skip(HOUR)
    assert run.result == ["new ada: before"]


def test_due_orders_a_form_and_outlasts_its_escalation():
    @workflow
    def asked(hours: int) -> None:
        ask(Vote, group="board", title=str(hours), due=hours * HOUR, escalate=[reassign(HOUR, group="heads")])

    kit = Cluster(asked)
    for hours in (9, 3):
        kit.start(asked, hours)
    kit.skip(4 * HOUR)
    assert [each.title for each in kit.inbox().forms] == ["3", "9"]
    assert [each.title for each in kit.inbox(due_before=timedelta()).forms] == ["3"]


@dataclass
class Line:
    name: Annotated[str, Fixed()]
    amount: Decimal


@dataclass
class Bill:
    total: Annotated[Decimal, Fixed()]
    lines: list[Line]


@workflow
def billed() -> Bill:
    return ask(Bill, group="board", initial=Bill(Decimal("1.50"), [Line("a", Decimal(1)), Line("b", Decimal(2))]))


@pytest.mark.parametrize(
    ("total", "names", "wrong"),
    [
        ("1.50", "ab", []),
        ("9", "ab", ["/total"]),
        ("1.50", "ba", ["/lines/0/name", "/lines/1/name"]),
        ("1.50", "a", ["/lines"]),
    ],
)
def test_a_fixed_field_keeps_its_proposal(total, names, wrong):
    kit = Cluster(billed)
    run, answer = kit.start(billed), Bill(Decimal(total), [Line(each, Decimal(7)) for each in names])
    if not wrong:
        kit.answer(answer)
        assert run.result == answer
        return
    with pytest.raises(InvalidArgument) as refused:
        kit.answer(answer)
    assert sorted(refused.value.fields) == wrong


@dataclass
class Login:
    bank: str
    password: Masked[str]


@workflow
def connected() -> int:
    return reveal(len(ask(Login, group="board").password))


def test_only_its_author_reads_a_secret():
    kit = Cluster(connected)
    run, (form,) = kit.start(connected), kit.forms()

    def read_by(name):
        with kit.called_by(name):
            return kit.form(form.id).values["password"]

    with kit.called_by("ada"):
        kit.save_form(form.id, {"password": "secret"})
    assert (read_by("ada"), read_by("bob"), read_by("anonymous")) == ("secret", "*****", "*****")
    with kit.called_by("bob"):
        kit.save_form(form.id, {"bank": "a", "password": "*****"})
        kit.answer({"bank": "b"}, "bob", id=form.id)
    assert (read_by("ada"), read_by("bob"), run.result) == ("secret", "*****", 6)


def test_a_mask_that_stands_for_no_secret_is_refused():
    kit = Cluster(connected)
    kit.start(connected)
    with pytest.raises(InvalidArgument, match="mask"):
        kit.answer(Login("b", "*****"), "bob")


@dataclass
class Accounts:
    login: Login
    pin: Masked[str] = ""
    tan: Masked[str] = ""


@pytest.mark.parametrize("is_saved", [False, True])
def test_nobody_reads_a_proposed_secret_and_its_mask_keeps_it(is_saved):
    @workflow
    def corrected(login: Login, pin: Masked[str]) -> str:
        answer = ask(Accounts, group="board", initial=Accounts(login, pin))
        return reveal(answer.login.password + answer.pin)

    kit = Cluster(corrected)
    run, (form,) = kit.start(corrected, Login("b", "secret"), "4711"), kit.forms()
    hidden = {"login": {"bank": "b", "password": "*****"}, "pin": "*****", "tan": ""}
    with kit.called_by("ada"):
        assert kit.form(form.id).initial == kit.form(form.id).values == hidden
        if is_saved:
            kit.save_form(form.id, {"pin": "*****"})
            assert kit.form(form.id).values == hidden
    assert Gateway(kit.engine).post(f"/v1/forms/accounts/{form.id}?user=ada", hidden).status == 204
    with kit.called_by("ada"):
        assert "4711" not in str(kit.form(form.id)) and "secret" not in str(kit.form(form.id).values)
    assert run.result == "secret4711"


@dataclass
class Person:
    name: str
    iban: Masked[str]


@dataclass
class Hidden:
    name: str
    iban: Masked[str]
    pin: Annotated[str, Var(masked=True)]


@pytest.mark.parametrize("is_changed", [False, True])
def test_masked_hides_one_field_unless_masked_data_can_reach_another(is_changed):
    @workflow(searchable=None if is_changed else [Words("person.name")])
    def kept(person: Person) -> None:
        if is_changed:
            person.name = person.iban
        sleep(HOUR)

    kit = Cluster(kept)
    Gateway(kit.engine).post("/v1/workflows/kept?id=a", {"person": {"name": "Ada Okafor", "iban": "DE00", "pin": "1"}})
    seen = json.dumps(kit.run(kept, "a").variables["person"])
    assert "DE00" not in seen and '"1"' not in seen and ("Okafor" in seen) != is_changed
    assert (len(kit.find("okafor").runs), kit.find("DE00").runs) == (not is_changed, [])


def test_every_spelling_of_the_mask_leaves_the_other_fields_readable():
    @workflow
    def kept(person: Hidden) -> None:
        sleep(HOUR)

    run = Cluster(kept).start(kept, Hidden("Ada", "DE00", "1"))
    assert run.variables["person"] == {"name": "Ada", "iban": "*****", "pin": "*****"}


class Rejected(Failure):
    content: str


@task
def release(iban: Masked[str]) -> None:
    pass


@pytest.mark.parametrize(("is_literal", "content"), [(True, "not covered"), (False, "*****")])
def test_only_a_literal_reason_is_readable_beside_masked_data(is_literal, content):
    @workflow
    def rejected(iban: Masked[str], is_literal: bool) -> None:
        undo(release, iban)
        if is_literal:
            raise Rejected("not covered")
        raise Rejected(iban)

    with pytest.raises(RunFailed) as failed:
        Cluster(rejected, retries=False).sync_client().start(rejected, "DE00", is_literal).result()
    assert failed.value.content == content


def staged(first):
    @workflow(name="staged")
    def run(name: str) -> None:
        stage(first)
        sleep(HOUR)
        stage(f"Paying {name}" + "!" * 300)
        sleep(3 * HOUR)

    return run


def test_a_stage_is_listed_found_and_timed_and_does_not_keep_a_run_from_moving():
    kit = Cluster(old := staged("Being assessed"))
    run = kit.start(old, "Ada")
    assert [each.id for each in kit.runs(old, stage="Being assessed")] == [run.id]
    assert [(each.field, each.value) for each in kit.find("being").runs] == [("stage", "Being assessed")]
    kit.deploy(staged("Checking"), migrate=True)
    kit.skip(4 * HOUR)
    assert kit.runs(old, stage="Being assessed") == kit.find("being").runs == [] and not run.logs
    actions = [(each.kind, len(each.detail)) for each in run.history().actions if each.kind != "migrated"]
    assert actions == [("started", 0), ("stage", 14), ("stage", 200)] and len(run.history().actions) == 4
    assert [(each.median, each.is_slowest) for each in kit.step_times(old).stages] == [(HOUR, False), (3 * HOUR, True)]


def test_a_stage_cannot_have_masked_data():
    @workflow
    def telling(person: Person) -> None:
        stage(f"Paying {person.iban}")

    with pytest.raises(WorkflowSyntaxError, match="masked"):
        Cluster(telling)


@dataclass
class Mail:
    to: str


def test_a_job_is_found_by_a_field_and_find_names_what_it_has_not_searched():
    @task(searchable=[Words("mail.to")])
    def send(mail: Mail, amount: float) -> None:
        pass

    kit = Cluster(send)
    kit.start(send, Mail("Example Bakery"), 1.5)
    found = kit.find("bakery")
    assert ([each.field for each in found.runs], found.unsearched) == (["mail.to"], ("task:send: amount",))


@task
def score() -> int:
    raise ConnectionError


def later():
    sleep(HOUR)
    return score()


def reviewed(shown, extra=False):
    @workflow(name="reviewed")
    def run(amount: int) -> str:
        if extra:
            sleep(timedelta())
        with parallel():
            vote = ask(Vote, group="board", show=shown)
            later()
        return vote.remark

    return run


def worked_on(kit, asked):
    run, (form,) = kit.start(asked, 1), kit.forms()
    kit.claim_form(form.id, user="ada")
    kit.save_form(form.id, {"remark": "an hour of work"}, user="ada")
    kit.comment_on_form(form.id, "checked", user="ada")
    return run, form


def test_a_rescue_keeps_the_claim_the_draft_the_comments_and_the_link():
    kit = Cluster(asked := reviewed("Pay"), retries=False)
    run, form = worked_on(kit, asked)
    kit.skip(2 * HOUR)
    kit.replace(score, lambda: 1)
    run.rescue()
    after = kit.form(form.id)
    assert (after.status, after.user, len(after.comments)) == ("open", "ada", 1)
    kit.answer({"is_approved": True}, "ada", id=form.id)
    assert run.result == "an hour of work"


def test_a_migration_says_that_another_question_loses_the_work():
    kit = Cluster(asked := reviewed("Pay"), retries=False)
    _, form = worked_on(kit, asked)
    report = kit.deploy(reviewed("Pay twice"), migrate=True, accept=["again:vote"])
    assert "a draft or comments on vote" in str(report)
    assert (kit.form(form.id).status, kit.forms()[0].user) == ("cancelled", None)


def test_the_same_question_after_a_timeout_starts_empty():
    @workflow
    def repeated(amount: int) -> None:
        for _ in range(2):
            try:
                ask(Vote, group="board", deadline=HOUR)
            except TimeoutError:
                pass

    kit = Cluster(repeated)
    worked_on(kit, repeated)
    kit.skip(HOUR)
    assert kit.forms()[0].user is None


def test_a_lead_passes_on_the_forms_of_their_groups_and_cannot_take_them():
    kit = Cluster(billed, voted)
    kit.start(billed)
    (form,) = kit.forms()
    lead, other = with_role(kit, "lena", "lead", led=["board"]), with_role(kit, "otto", "lead", led=["sales"])
    with kit.called_by(other):
        assert kit.inbox().forms == []
        with pytest.raises(PermissionDenied):
            kit.form(form.id)
    with kit.called_by(lead):
        assert kit.inbox().forms == [form]
        assert "not assigned to lena" in kit.form(form.id).refusal
        for wanted in ({"user": "lena"}, {"user": "LENA"}, {"group": "sales"}):
            with pytest.raises(PermissionDenied):
                kit.assign_form(form.id, **wanted)
        with pytest.raises(PermissionDenied):
            kit.answer(kit.form(form.id).values, "lena", id=form.id)
        kit.assign_form(form.id, user="ada")
    assert (kit.form(form.id).user, kit.form(form.id).group) == ("ada", "board")


def test_a_deployer_deploys_and_a_backend_runs_the_case():
    kit = Cluster()
    deployer, backend = with_role(kit, "ci", "deployer"), with_role(kit, "portal", "backend")
    client = kit.sync_client()
    with kit.called_by(backend), pytest.raises(PermissionDenied):
        client.deploy(billed)
    with kit.called_by(deployer):
        client.deploy(billed, voted)
    with kit.called_by(backend):
        run = client.start(billed)
        (form,) = client.forms(run)
        client.claim_form(form.id, user="ada")
        client.answer(run, client.form(form.id).values, "ada", id=form.id)
        assert run.result().total == Decimal("1.50")


@dataclass
class Upload:
    file: File


@workflow
def filed(photo: File, secret: Masked[File] | None = None) -> Upload:
    return ask(Upload, group="board", show=photo)


@pytest.fixture
def desk(tmp_path):
    configure_values(objects=tmp_path)
    kit = Cluster(filed)
    yield kit, Gateway(kit.engine, files=tmp_path)
    configure_values()


def uploaded(http, path, content):
    return http.post(f"/v1/{path}/files?filename=a.png", content, content_type="image/png")


def test_json_callers_upload_and_fetch_files(desk):
    kit, http = desk
    photo, secret = (uploaded(http, "workflows/filed/a", each).json for each in (PNG, b"secret"))
    assert list(http.post("/v1/workflows/filed?id=b", {"photo": photo}).wrong) == ["/photo"]
    assert http.post("/v1/workflows/filed?id=a", {"photo": photo, "secret": secret}).status == 202
    form = f"forms/upload/{kit.forms()[0].id}"
    for path in ("runs/a", form):
        assert http.get(f"/v1/{path}/files/{name_of(photo)}").headers["content-type"] == "image/png"
        assert http.get(f"/v1/{path}/files/{name_of(secret)}").status == 404
    assert uploaded(http, form, bytes(2_000_001)).status == 413
    assert http.post(f"/v1/{form}/files?filename=a", PNG, content_type="multipart/form-data; boundary=x").status == 415
    foreign, drawing = uploaded(http, "workflows/filed/b", PNG).json, uploaded(http, form, b"<svg/>").json
    assert list(http.post(f"/v1/{form}?user=ada", {"file": foreign}).wrong) == ["/file"]
    assert http.post(f"/v1/{form}?user=ada", {"file": drawing}).status == 204
    headers = http.get(f"/v1/{form}/files/{name_of(drawing)}").headers
    assert (headers["content-type"], headers["content-disposition"][:10]) == ("application/octet-stream", "attachment")
    assert kit.run(filed, "a").result.file == File("a.png", "image/png", 6, b"<svg/>")


@pytest.mark.parametrize(
    ("role", "groups", "allowed"),
    [
        ("reviewer", ["board"], "form-get form-put"),
        ("reviewer", ["sales"], ""),
        ("lead", [], "form-get"),
        ("support", [], "form-get run-get"),
        ("operator", [], "form-get run-get run-put"),
        ("backend", [], "form-get form-put run-get run-put"),
        ("worker", [], "run-get"),
    ],
)
def test_who_may_use_files(desk, role, groups, allowed):
    kit, http = desk
    kit.start(filed.options(id="a"), File.of("a.png", PNG))
    (form,) = kit.forms()
    file, path = name_of(kit.form(form.id).shown), f"forms/upload/{form.id}"
    http.principal = with_role(kit, "somebody", role, groups, ["board"] * (role == "lead"))
    answers = {
        "form-get": http.get(f"/v1/{path}/files/{file}"),
        "form-put": uploaded(http, path, PNG),
        "run-get": http.get(f"/v1/runs/a/files/{file}"),
        "run-put": uploaded(http, "workflows/filed/b", PNG),
    }
    assert {name: each.status for name, each in answers.items()} == {x: 200 if x in allowed else 403 for x in answers}


def test_openapi_describes_the_routes_of_files_where_a_class_has_one(desk):
    document = desk[1].get("/openapi.json").json
    upload = document["paths"]["/v1/workflows/{name}/{id}/files"]["post"]
    answer = upload["responses"]["200"]["content"]["application/json"]["schema"]["$ref"].rpartition("/")[2]
    assert "media_type" in document["components"]["schemas"][answer]["properties"]
    assert sum("/files" in path for path in document["paths"]) == 6


def test_a_dead_store_fails_only_files(tmp_path):
    (tmp_path / "default").write_text("in the way")
    http = Gateway(Cluster(filed, billed).engine, files=tmp_path)
    assert (uploaded(http, "workflows/filed/a", PNG).status, http.post("/v1/workflows/billed", {}).status) == (503, 202)


@task
def comments_in(answer: Answer[Vote]) -> list[str]:
    return [each.text for each in answer.comments if answer.value.is_approved]


@dataclass
class Minutes:
    answer: Answer[Vote] | None


def test_comments_travel_wherever_an_answer_is_declared():
    @workflow
    def minuted(minutes: Minutes) -> tuple[list[str], Minutes]:
        answer: Answer[Vote] = ask.answer(Vote, group="board", comments=True)
        minutes.answer = answer
        return comments_in(answer), minutes

    kit = Cluster(minuted)
    run = kit.start(minuted, Minutes(None))
    kit.comment_on_form(kit.forms()[0].id, "why?", user="ada")
    kit.answer(Vote(True), "ada")
    texts, minutes = run.result
    assert texts == [each.text for each in minutes.answer.comments] == ["why?"]
    assert minutes.answer.value == Vote(True)


def test_a_workflow_that_asks_for_no_comments_reads_an_answer_that_has_some():
    @workflow
    def asks() -> Answer[Vote]:
        return ask.answer(Vote, group="board", comments=True)

    @workflow
    def parent() -> bool:
        return asks().value.is_approved

    kit = Cluster(parent)
    run = kit.start(parent)
    kit.answer(Vote(True), "ada")
    assert run.result is True


def test_a_users_own_subclass_of_answer_keeps_its_class():
    @dataclass(frozen=True)
    class Noted(Answer[str]):
        comments: list[str]

    sent = Noted("yes", "ada", "ada", datetime(2030, 1, 1, tzinfo=UTC), ["why"])
    received = from_value(to_value(sent, Answer[str]), Answer[str])
    assert (type(received), received.comments) == (Noted, ["why"])


def test_a_vote_without_until_waits_for_every_seat():
    @workflow
    def board() -> int:
        return len(ask.several(Vote, group="board", count=2))

    run = (kit := Cluster(board)).start(board)
    kit.answer(Vote(False), "ada")
    assert run.status == "RUNNING"
    kit.answer(Vote(True), "bob")
    assert run.result == 2
