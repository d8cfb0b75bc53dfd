"""The options of `ask`: what a form shows, who must not answer it, and whom it reaches."""

import asyncio
import json
from dataclasses import dataclass, field, make_dataclass
from datetime import UTC, date, datetime, timedelta
from decimal import Decimal
from enum import Enum, IntEnum
from typing import Annotated, NamedTuple

import msgspec
import pytest
from pydantic import BaseModel, Field, SecretStr, create_model

from konik.api.pb.internal_pb2 import RaiseVersion
from konik.api.pb.user_task_pb2 import CompleteUserTaskRunRequest, UserTaskRun
from konik.sdk import (
    Answer,
    Assignment,
    Var,
    ask,
    first,
    interrupt,
    parallel,
    reassign,
    reminder,
    restart,
    sleep,
    spawn,
    started_by,
    task,
    timeout,
    workflow,
)
from konik.sdk.client.open_forms import FormId
from konik.sdk.client.recordings import record
from konik.sdk.errors import PermissionDenied, WorkflowSyntaxError
from konik.statemachine import limits
from konik.statemachine.storage import keys
from konik.testing import Cluster, rehearse, replay
from tests.earlier_versions import activate, cluster_of_version, sdk_of_any_version
from tests.security.principals import act_with
from tests.workflows.retracing.library import DAY, HOUR, check, deploy, findings, moved, note, paid, started

Secret = Annotated[str, Var(masked=True)]
TO_HEADS = [reassign(2 * DAY, group="heads")]


@dataclass
class Vote:
    yes: bool = True


@dataclass
class Person:
    name: str
    pin: Secret


@dataclass
class Review:
    amount: Decimal
    rate: float
    until: datetime
    scan: bytes
    tags: list[str] = field(default_factory=list)
    remark: str | None = None


@task
def send_link(form: Assignment) -> None: ...


def stored(cluster, id=None):
    return cluster.engine.get("GetUserTaskRun", FormId.parse(id or cluster.forms()[0].id).task, UserTaskRun)


def notified(cluster):
    return [(call[1].user, call[1].group) for call in cluster.calls if call[0] == send_link.name]


def is_refused(cluster, user):
    try:
        cluster.answer(Vote(), user)
    except PermissionDenied:
        return True
    return False


# Who has started, and who has answered


@workflow
def approved() -> Answer[Vote]:
    return ask.answer(Vote, group="credit", title="Ada:\n 5", exclude=[started_by(), "Strauß"], notify=send_link)


def test_the_starter_is_excluded_and_the_answer_has_its_user_caller_and_time():
    cluster = Cluster(approved)
    with cluster.called_by("ada"):
        run = cluster.start(approved)
    assert is_refused(cluster, "ADA") and is_refused(cluster, " STRAUSS")
    (form,) = cluster.forms()
    assert cluster.calls == [(send_link.name, Assignment(form.id, "Ada: 5", None, "credit", ""))]
    cluster.pause(run)
    with cluster.called_by("portal"):
        cluster.answer(Vote(False), "Bob")
    answered = cluster.now
    cluster.skip(HOUR)
    cluster.resume(run)
    assert run.result == Answer(Vote(False), "Bob", "portal", answered)


def test_only_a_missing_permission_gets_the_advice_to_ask_for_an_acl():
    cluster = Cluster(approved)
    cluster.start(approved)
    with pytest.raises(PermissionDenied, match=r"is excluded from the form vote. Somebody else must answer it$") as no:
        cluster.answer(Vote(), "Strauß")
    assert "ACL" not in no.value.hint
    act_with(cluster, {"resources": ["ACL_WORKFLOW"], "allowed_actions": ["RUN"]})
    with pytest.raises(PermissionDenied, match="ask an administrator for an ACL"):
        cluster.answer(Vote(), "bob")


@workflow
def starter() -> str:
    return started_by()


@pytest.mark.slow
def test_a_child_and_a_restart_keep_the_starter_and_a_schedule_has_none():
    @workflow
    def parent(again: bool) -> str:
        if again:
            paid.wait("key")
            restart(False)
        return starter()

    cluster = Cluster(parent)
    with cluster.called_by("ada"):
        run = cluster.start(parent, True)
        assert cluster.start(starter.every(DAY)).trigger().result == ""
    cluster.send(paid, "key", 1)
    assert (run.result, cluster.start(starter).result, starter()) == ("ada", "anonymous", "anonymous")


@pytest.mark.slow
def test_a_successor_is_started_by_the_sender_of_its_event():
    @workflow
    def cart() -> None:
        moved.wait("key")
        note(started_by())
        sleep(HOUR)

    cluster = Cluster(cart)
    for name in ("ada", "bob"):
        with cluster.called_by(name):
            cluster.start(cart.options(id="cart", if_exists="use-running").with_event(moved, name))
    cluster.skip(DAY)
    assert cluster.calls == [("note", "ada"), ("note", "bob")]


@pytest.mark.slow
def test_a_replay_has_the_names_and_ignores_notifications():
    @workflow
    def flow() -> str:
        answer = ask.answer(Vote, group="credit", notify=send_link)
        return note(f"{started_by()} {answer.user} {answer.caller}")

    cluster = Cluster(flow)
    with cluster.called_by("ada"):
        run = cluster.start(flow)
    with cluster.called_by("portal"):
        cluster.claim_form(cluster.forms()[0].id, user="bob")
        cluster.answer(Vote(), "bob")
    assert not replay(flow, asyncio.run(record(cluster.client(), run.id)))


@workflow
def checked(names: list[str | None], key: str | None, head: str | None) -> str:
    try:
        ask(Vote, user="bob", exclude=names, distinct=key, escalate=[reassign(DAY, user=head)])
    except ValueError as error:
        return str(error)
    return ""


def test_an_option_that_would_switch_a_rule_off_or_reach_nobody_raises_also_locally():
    cluster = Cluster(checked)
    for *arguments, text in [
        ([None], None, "cy", "empty or None"),
        (["ada", " "], None, "cy", "empty or None"),
        (["Bob"], None, "cy", "from answering it"),
        ([], "", "cy", "empty key"),
        ([], None, "", "empty name"),
        ([], None, None, "a user or a group"),
    ]:
        assert cluster.start(checked, *arguments).result == checked(*arguments)
        assert checked(*arguments).endswith(text)
    assert not cluster.forms()


def test_a_run_of_a_schedule_and_its_child_have_no_starter_to_exclude():
    @workflow
    def sign() -> None:
        names = [started_by(), "eve"]
        ask(Vote, group="credit", exclude=names)

    @workflow
    def payroll() -> None:
        ask(Vote, group="credit", exclude=[started_by()])
        sign()

    cluster = Cluster(payroll)
    schedule = cluster.start(payroll.every(DAY))
    cluster.skip(DAY)
    cluster.answer(Vote(True), "eve")
    with pytest.raises(PermissionDenied, match="eve is excluded"):
        cluster.answer(Vote(True), "eve")
    cluster.answer(Vote(True), "ada")
    assert [run.status for run in schedule.runs] == ["COMPLETED"]


@pytest.mark.slow
def test_a_run_with_an_empty_name_can_be_fixed():
    def flow(name: str) -> None:
        ask(Vote, group="credit", exclude={name})

    cluster, run = started(flow, "")
    run.set(name="ada")
    run.rescue()
    assert is_refused(cluster, "ada") and not is_refused(cluster, "bob")


# distinct


def sign(group="risk"):
    return ask.answer(Vote, group=group, distinct="signers").user


def two_signers() -> list[str]:
    check("")
    names = [sign(group) for group in parallel(["risk", "legal"])]
    ask(Vote, group="audit", distinct="auditors")
    return names


def test_nobody_answers_two_forms_with_one_key_even_while_the_run_is_paused():
    cluster, run = started(two_signers)
    run.pause()
    assert [is_refused(cluster, each) for each in ("ada", "Ada", "bob")] == [False, True, False]
    run.resume()
    cluster.answer(Vote(), "ada")
    assert sorted(run.result) == ["ada", "bob"]


@pytest.mark.usefixtures("any_version")
def test_an_answer_releases_a_claim_from_version_6_under_its_key(monkeypatch):
    monkeypatch.setattr(limits, "INDEXED_LOOKUPS_PER_BATCH", 1)
    cluster = cluster_of_version(6)
    cluster.deploy(flow := workflow(two_signers))
    for _ in range(2):
        cluster.start(flow)
    for form in cluster.forms():
        cluster.claim_form(form.id, user="ada")
    for number in (7, 8):
        cluster.engine.call("konik.RaiseVersion", RaiseVersion(version=number))
        cluster.skip(HOUR)
    for form in cluster.forms(group="risk"):
        cluster.answer(Vote(), "ada", id=form.id)
    assert [form.user for form in cluster.forms()] == [None, None]


def test_a_local_run_skips_refused_answers():
    answers = [Answer(Vote(), name, name, datetime.now(UTC)) for name in ("ada", "Ada", "bob")]
    with rehearse({"vote": [*answers, Vote()]}):
        assert workflow(two_signers)() == ["ada", "bob"]


@pytest.mark.slow
def test_a_rewind_frees_only_the_answers_that_it_drops():
    def flow() -> None:
        @interrupt(moved)
        def add_signer(group: str) -> None:
            sign(group)

        sign()
        two_signers()

    cluster, run = started(flow)
    cluster.answer(Vote(), "ada")
    cluster.answer(Vote(), "bob")
    cluster.skip(HOUR)
    cluster.interrupt(run, moved, "board")
    cluster.answer(Vote(), "cy", id=cluster.forms(group="board")[0].id)
    run.rewind(check, accept=["discard:vote"])
    assert [is_refused(cluster, each) for each in ("ada", "cy", "bob", "bob")] == [True, True, False, True]


def test_the_answers_of_a_child_and_those_before_a_restart_do_not_count():
    @workflow
    def child() -> None:
        sign()
        sign()

    def flow() -> None:
        child()
        sign()
        restart()

    cluster, _ = started(flow)
    assert not any(is_refused(cluster, name) for name in ("ada", "bob", "ada") * 2)


def signs_once(key: str) -> None:
    sign()


def signs_in_either_branch(key: str) -> None:
    if key:
        sign("risk")
    else:
        sign("legal")


def signs_with_a_given_key(key: str) -> None:
    first(lambda: ask(Vote, group="risk", distinct=key), lambda: paid.wait(key))


def signs_beside_a_vote(key: str) -> None:
    sign()
    ask.several(Vote, group="board", count=2)


def signs_in_a_comprehension(key: str) -> list[str]:
    return [sign(group) for group in key]


def signs_in_parallel(key: str) -> None:
    for group in parallel(key.split()):
        sign(group)


def signs_with_two_keys_that_may_be_equal(key: str) -> None:
    sign()
    ask(Vote, group="risk", distinct=key)


def signs_in_a_handler(key: str) -> None:
    @interrupt(moved)
    def add_signer(group: str) -> None:
        sign(group)

    paid.wait(key)


@pytest.mark.parametrize("body", [signs_once, signs_in_either_branch, signs_with_a_given_key, signs_beside_a_vote])
def test_an_awaited_child_whose_key_covers_one_form_is_refused(body):
    child = workflow(body)

    @workflow
    def awaits() -> None:
        child("a")

    @workflow
    def spawns() -> None:
        spawn(child, "a")

    with pytest.raises(WorkflowSyntaxError, match=r"covers only one form.*exclude=.*plain function"):
        awaits.compile()
    assert spawns.compile() and child.compile()


@pytest.mark.parametrize(
    "body", [signs_in_a_comprehension, signs_in_parallel, signs_with_two_keys_that_may_be_equal, signs_in_a_handler]
)
def test_a_child_whose_key_can_cover_several_forms_is_accepted(body):
    child = workflow(body)

    @workflow
    def awaits() -> None:
        child("a")

    assert awaits.compile()


@pytest.mark.slow
def test_an_answer_outlasts_its_dropped_step_only_while_it_counts():
    def flow(round: int) -> None:
        sign()
        if round < 3:
            restart(round + 1)
        for _ in range(12):
            check("")
        sign()

    cluster, run = started(flow, 1, keep_steps=10)
    assert [is_refused(cluster, each) for each in ("ada", "bob", "cy", "cy")] == [False, False, False, True]
    prefix = keys.wf_run("default", run.read().id) + keys.PART_DISTINCT_ANSWER
    assert len(list(cluster.engine.view.scan(prefix, keys.after(prefix)))) == 1


# What a form shows and proposes


class Pair(NamedTuple):
    label: str
    pin: Secret


class Account(BaseModel):
    bank: str
    token: SecretStr = Field(alias="apiToken")


@dataclass
class Guarantor(Person):
    salary: Annotated[int, Var(masked=True)]


@dataclass
class Loan:
    amount: Decimal
    people: dict[str, list[Person | None]]
    pair: Pair
    account: Account
    earlier: "Loan | None" = None


def test_a_form_stores_no_masked_part_of_what_it_shows():
    def flow(loan: Loan) -> None:
        ask(Vote, group="credit", title="x" * 300, show=loan)

    people = {"all": [Person("Ada", "s3cret"), None, Guarantor("Bob", "s3cret", 73737)]}
    parts = Decimal("1000.10"), people, Pair("a", "s3cret"), Account(bank="B", apiToken="s3cret")
    form = stored(started(flow, Loan(*parts, Loan(*parts)))[0])
    assert "s3cret" not in str(form) and "73737" not in str(form.shown) and len(form.title) == 200
    shown = json.loads(form.shown.json_obj)
    assert shown["people"]["all"][:2] == [{"name": "Ada", "pin": "*****"}, None]
    assert (shown["amount"], shown["pair"], shown["account"]["bank"]) == ("1000.10", ["a", "*****"], "B")


@pytest.mark.slow
def test_a_run_that_is_masked_as_a_whole_shows_nothing():
    @workflow
    def child(text: str) -> None:
        ask(Person, group="credit", title=text, show=[text], initial=Person(text, ""))

    def flow(pin: Secret) -> None:
        child(pin)

    assert "s3cret" not in str(stored(started(flow, "s3cret")[0]))


def test_a_masked_field_of_an_answer_stays_masked():
    def flow() -> None:
        answer = ask.answer(Person, group="credit")
        pin = answer.value.pin
        ask(Vote, group="risk", show=answer, exclude=[answer.user])
        note(pin)

    cluster, run = started(flow)
    cluster.answer(Person("Ada", "s3cret"), "bob")
    assert "s3cret" not in f"{stored(cluster)} {run.variables}" and "Ada" in stored(cluster).shown.json_obj
    assert is_refused(cluster, "bob")


def test_a_variable_that_changes_its_class_shows_no_masked_field():
    def flow(person: Person) -> None:
        subject = Vote()
        subject = person
        ask(Vote, group="credit", show=subject)

    with pytest.raises(WorkflowSyntaxError, match="masked data"):
        started(flow, Person("Ada", "s3cret"))


def test_a_proposal_can_be_sent_back_as_the_answer():
    def flow(draft: Review | None) -> Review:
        return ask(Review, group="credit", initial=draft, show={"scores": [1], "notes": ["a"]})

    assert not stored(started(flow, None)[0]).initial
    draft = Review(Decimal("0.10"), 2, datetime.fromisoformat("2030-01-01T10:00+02:00"), b"\xff", ["a"])
    cluster, run = started(flow, draft)
    form = stored(cluster)
    assert not form.results and json.loads(form.shown.json_obj) == {"scores": [1], "notes": ["a"]}
    cluster.engine.call(
        "CompleteUserTaskRun", CompleteUserTaskRunRequest(user_task_run_id=form.id, results=form.initial)
    )
    assert run.result == draft and run.result.until.utcoffset() == 2 * HOUR


Grade, Factor = IntEnum("Grade", "A B"), Enum("Factor", {"HALF": 0.5})


def model(name, fields):
    return create_model(name, **{key: (kind, ...) for key, kind in fields})


@pytest.mark.parametrize("define", [make_dataclass, msgspec.defstruct, model])
def test_a_proposal_has_the_types_of_the_fields_in_every_library(define):
    values = dict(grade=Grade.B, factor=Factor.HALF, term=DAY, day=date(2030, 1, 1), at=datetime.now(UTC), vote=Vote())
    Terms = define("Terms", [*((name, type(each)) for name, each in values.items()), ("pauses", list[timedelta])])

    def flow(draft: Terms) -> bool:
        return ask(Terms, group="credit", initial=draft) == draft

    cluster, run = started(flow, Terms(**values, pauses=[HOUR]))
    request = CompleteUserTaskRunRequest(user_task_run_id=stored(cluster).id, results=stored(cluster).initial)
    cluster.engine.call("CompleteUserTaskRun", request)
    assert run.result


def test_a_value_that_would_leave_no_capacity_for_the_answer_raises():
    def flow(size: int) -> None:
        ask(Vote, group="credit", show="x" * size)

    assert "Show a link" in started(flow, 200_000)[1].read().failure.message


# Notifications and escalations


def escalating(head: str = "cy") -> None:
    steps = [reassign(4 * DAY, user=head), reassign(2 * DAY, group="heads"), reassign(7 * DAY, group="board")]
    ask(Vote, group="credit", exclude=["ada"], notify=send_link, escalate=steps, deadline=7 * DAY)


def test_an_escalation_takes_a_claimed_form_with_its_draft_and_comments():
    cluster, _ = started(escalating)
    id, opened, due = cluster.forms()[0].id, cluster.now, []
    cluster.skip(DAY)
    with cluster.called_by("bob"):
        cluster.claim_form(id, user="bob")
    cluster.save_form(id, {"yes": False}, user="bob")
    cluster.comment_on_form(id, "Unsure", user="bob")
    for _ in range(3):
        due.append(cluster.forms()[0].due - opened)
        cluster.skip(2 * DAY)
    assert due == [2 * DAY, 4 * DAY, 7 * DAY]
    assert notified(cluster) == [(None, "credit"), ("bob", "credit"), (None, "heads"), ("cy", None)]
    assert [call[1].caller for call in cluster.calls] == ["", "bob", "", ""]
    assert "yes" in stored(cluster, id).results and "Unsure" in str(stored(cluster, id))


def test_an_escalation_skips_an_excluded_user_also_locally():
    cluster, _ = started(escalating, "Ada")
    cluster.skip(8 * DAY)
    with rehearse() as local, pytest.raises(TimeoutError):
        workflow(escalating)("Ada")
    assert notified(cluster) == notified(local) == [(None, "credit"), (None, "heads")]


def test_a_paused_run_escalates_on_time_and_notifies_when_it_resumes():
    cluster, run = started(escalating)
    run.pause()
    cluster.skip(3 * DAY)
    assert (cluster.forms()[0].group, len(cluster.calls)) == ("heads", 1)
    run.resume()
    assert notified(cluster)[1:] == [(None, "heads")]


# Changes of the code


@pytest.mark.slow
def test_a_migration_gives_an_open_form_its_escalations_and_a_past_one_its_user():
    def old() -> str:
        ask(Vote, group="risk")
        ask(Vote, group="credit", notify=send_link, reminders=[reminder(5 * DAY, note, "late")])
        return ""

    def new() -> str:
        first = ask.answer(Vote, group="risk")
        ask(Vote, group="credit", notify=send_link, escalate=TO_HEADS)
        return f"{first.user} {first.value.yes} {started_by()}"

    for age, consents in ((DAY, []), (3 * DAY, ["timing:vote"])):
        cluster, run = started(old)
        cluster.answer(Vote(), "ada")
        (form,) = cluster.forms()
        cluster.skip(age)
        deploy(cluster, new)
        assert findings(run.migrate(accept=consents)) == (consents or ["a timer changes"])
        cluster.skip(9 * DAY)
        cluster.answer(Vote(), id=form.id)
        assert (run.result, notified(cluster)) == ("ada True anonymous", [(None, "credit"), (None, "heads")])


def test_a_migration_repeats_no_escalation():
    def version(days):
        def flow() -> None:
            ask(Vote, group="credit", escalate=TO_HEADS, deadline=days * DAY)

        return flow

    cluster, run = started(version(7))
    cluster.skip(3 * DAY)
    cluster.claim_form(cluster.forms()[0].id, user="bob")
    deploy(cluster, version(9))
    run.migrate()
    assert [(each.user, each.due) for each in cluster.forms()] == [("bob", cluster.now + 6 * DAY)]


@pytest.mark.slow
def test_other_content_or_rules_need_a_new_form():
    def version(**options):
        def flow() -> None:
            ask(Vote, group="credit", **options)

        return flow

    cluster, run = started(version())
    for name, value in dict(title="a", show=1, initial=Vote(), exclude=["ada"], distinct="a").items():
        deploy(cluster, version(**{name: value}))
        assert findings(run.migrate(dry_run=True)) == ["again:vote"]


@pytest.mark.slow
def test_a_switch_keeps_the_answers_that_count():
    def version(text):
        @workflow(name="flow")
        def flow() -> None:
            names = []
            while True:
                names.append(sign())
                note(f"{text} {names}")

        return flow

    cluster = Cluster(old := version("old"))
    cluster.start(old)
    cluster.answer(Vote(), "ada")
    cluster.deploy(version("new"), from_now_on=True)
    assert [is_refused(cluster, each) for each in ("bob", "ada", "cy")] == [False, True, False]
    assert cluster.calls[-1] == ("note", "new ['ada', 'bob', 'cy']")


@pytest.mark.slow
@pytest.mark.usefixtures("any_version")
def test_a_form_has_a_due_time_from_version_6_on():
    @workflow
    def plain() -> None:
        with timeout(DAY):
            ask(Vote, group="credit", deadline=2 * DAY)

    cluster = cluster_of_version(5)
    with sdk_of_any_version("-old"):
        cluster.deploy(plain)
    assert not cluster.start(plain).read().started_by and not stored(cluster).HasField("due_time")
    activate(cluster, 6)
    cluster.deploy(plain)
    run = cluster.start(plain)
    assert (run.read().wf_spec_id.revision, cluster.forms(run)[0].due) == (1, cluster.now + DAY)


@pytest.mark.parametrize(
    ("asking", "message"),
    [
        (lambda it: ask(Vote, group="a", exclude=it.name), "a list of names"),
        (lambda it: ask(Vote, group="a", exclude=None), "a list of names"),
        (lambda it: ask(Vote, group="a", show={"who": it, "n": 1}), "masked data"),
        (lambda it: ask(Vote, group="a", initial=3), "must have the type Vote"),
        (lambda it: ask(Vote, group="a", notify=print), "takes a @task"),
        (lambda it: ask(Vote, group="a", notify=note), "Assignment"),
        (lambda it: ask(Vote, group="a", escalate=[it]), "must be written out"),
        (lambda it: ask(Vote, group="a", escalate=[reassign(DAY)]), "user=, group= or both"),
    ],
)
def test_a_mistake_is_refused(asking, message):
    def flow(person: Person) -> None:
        asking(person)

    with pytest.raises(WorkflowSyntaxError, match=message):
        workflow(flow).compile()
