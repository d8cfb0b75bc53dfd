"""A vote is one thing: one row, one id and one thread, with a seat for each person. It can be secret, or run out."""

from dataclasses import dataclass
from datetime import UTC, datetime
from functools import cache
from uuid import uuid4

import pytest

from konik.api.pb.forms_pb2 import Form, FormList, GetFormRequest, ListFormsRequest
from konik.api.pb.queries_pb2 import ListUserTaskRunRequest, UserTaskRunList
from konik.api.pb.security_pb2 import PutPrincipalRequest, ServerACLs
from konik.api.pb.user_task_pb2 import (
    CancelUserTaskRunRequest,
    DeleteUserTaskRunCommentRequest,
    EditUserTaskRunCommentRequest,
    PutUserTaskRunCommentRequest,
    UserTaskRun,
)
from konik.api.pb.wf_run_pb2 import WfRun
from konik.api.programs.steps.forms import SEATS
from konik.sdk import (
    Answer,
    Event,
    FailedPrecondition,
    InvalidArgument,
    NotInTime,
    PermissionDenied,
    WorkflowSyntaxError,
    ask,
    first,
    parallel,
    reassign,
    task,
    wait_until,
    workflow,
)
from konik.sdk.admin import roles
from konik.sdk.client.open_forms import FormId
from konik.statemachine import version
from konik.statemachine.security.identity import CallerIdentity
from konik.testing import Cluster, rehearse
from tests.durations import DAY
from tests.earlier_versions import activate, cluster_of_version, sdk_of_any_version, unasked_classes
from tests.unit.sdk.cli.terminal import connect, konik
from tests.workflows.board_votes import Vote, board, opened
from tests.workflows.json_routes.harness import Gateway

withdrawn = Event("withdrawn", str)


@dataclass
class Choice:
    number: int

    def __post_init__(self) -> None:
        if self.number > 1000:
            raise ValueError(f"{self.number} is too large")


def rows(kit, box, **selection):
    page = kit.inbox(box, **selection)
    assert page.count == len(page.forms)
    return [(form.id, form.answered_seats, form.seats) for form in page.forms]


def answers(kit, id, user):
    return {ballot.user: ballot.values for ballot in kit.form(id, user=user).vote.answers}


def test_a_vote_is_one_row_with_one_id_in_every_box():
    kit, _, id = opened()
    kit.answer(Vote(False), "ada", id=id)
    kit.claim_form(id, user="bob")
    row = [(id, 1, 3)]
    assert rows(kit, "open") == rows(kit, "open", groups=["board"]) == rows(kit, "open", user="bob") == row
    assert rows(kit, "mine", user="bob") == rows(kit, "answered", user="ada") == row
    offered = {user: rows(kit, "groups", user=user, groups=["board"]) for user in ("ada", "bob", "eve")}
    assert offered == {"ada": [], "bob": [], "eve": row}
    assert {kit.form(seat.id).id for seat in kit.forms()} == {call[1].id for call in kit.calls} == {id}
    assert [form["id"] for form in Gateway(kit.engine).get("/v1/forms").json["forms"]] == [id]


def test_two_votes_of_one_run_are_two_rows_also_on_pages_of_one():
    @workflow
    def both() -> None:
        for title in parallel(["a", "b"]):
            ask.several(Vote, group="board", count=3, title=title)

    kit = Cluster(both)
    kit.start(both)
    page = kit.inbox(limit=1)
    rest = kit.inbox(after=page.next)
    assert (page.count, sorted(form.title for form in page.forms + rest.forms)) == (2, ["a", "b"])


def test_a_vote_that_is_larger_than_its_page_has_its_count_and_the_users_own_answer():
    @workflow
    def assembly() -> None:
        ask.several(Vote, group="board", count=66)

    kit, _, id = opened(assembly)
    kit.answer(Vote(True, "last"), "ada", id=kit.forms()[-1].id)
    assert rows(kit, "open") == [(id, 1, 66)] and kit.form(id, user="ada").values["remark"] == "last"


def test_each_voter_sees_their_own_answer_and_those_of_the_others():
    kit, _, id = opened()
    with kit.called_by("backend"):
        kit.answer(Vote(False, "too high", "4711"), "ada", id=id)
        assert answers(kit, id, "bob") == {"ada": {"is_approved": False, "remark": "too high", "pin": "*****"}}
    assert (kit.form(id, user="bob").status, kit.form(id, user="bob").values) == ("open", {})
    kit.answer(Vote(True), "bob", id=id)
    own = [kit.form(id, user=user) for user in ("ada", "bob")]
    assert [(form.user, form.values["is_approved"]) for form in own] == [("ada", False), ("bob", True)]


def test_the_comments_are_one_thread_and_each_answer_has_those_before_it():
    kit, run, id = opened()
    for seat, user in zip(kit.forms(), ("eve", "bob", "ada"), strict=True):
        kit.comment_on_form(seat.id, f"by {user}", user=user)
    kit.answer(Vote(True), "ada", id=id)
    kit.comment_on_form(id, "later", user="bob")
    named = {"user_task_run_id": FormId.parse(kit.forms()[-1].id).task, "user_id": "eve"}
    shown = kit.engine.call("PutUserTaskRunComment", PutUserTaskRunCommentRequest(**named, comment="typo"), UserTaskRun)
    ids = {event.comment_added.comment: event.comment_added.user_comment_id for event in shown.events}
    assert not shown.results
    edit = EditUserTaskRunCommentRequest(**named, user_comment_id=ids["typo"], comment="fixed")
    kit.engine.call("EditUserTaskRunComment", edit, UserTaskRun)
    deletion = DeleteUserTaskRunCommentRequest(**named, user_comment_id=ids["by eve"])
    kit.engine.call("DeleteUserTaskRunComment", deletion, UserTaskRun)
    kit.answer(Vote(True), "bob", id=id)
    thread = ["by bob", "by ada", "later", "fixed"]
    assert run.result == ["ada: ['by eve', 'by bob', 'by ada']", f"bob: {thread}"]
    assert all([comment.text for comment in kit.form(id, user=user).comments] == thread for user in ("ada", "eve"))


def test_a_draft_stays_with_its_author_when_the_seat_is_released():
    kit, _, id = opened()
    kit.save_form(id, {"remark": "mine"}, user="ada")
    kit.release_form(id, user="ada")
    marks = [kit.inbox("groups", user=user, groups=["board"]).forms[0].has_draft for user in ("ada", "bob")]
    assert marks == [True, False] and kit.form(id, user="bob").values == {}
    for user in ("bob", "ada"):
        kit.answer({"is_approved": True}, user, id=id)
    assert {user: values.get("remark") for user, values in answers(kit, id, "eve").items()} == {
        "bob": None,
        "ada": "mine",
    }


def test_the_last_seat_passes_on_without_its_draft():
    kit, _, id = opened(board, 1)
    kit.save_form(id, {"remark": "mine"}, user="ada")
    with pytest.raises(FailedPrecondition):
        kit.save_form(id, {"remark": "over it"}, user="bob")
    kit.assign_form(id, user="bob", override_claim=True)
    assert Gateway(kit.engine).post(f"/v1/forms/vote/{id}?user=bob", {"is_approved": True}).status == 204
    assert answers(kit, id, "bob") == {"bob": {"is_approved": True, "pin": "*****"}}


def test_two_claims_get_two_seats_and_nobody_gets_a_second():
    kit, _, id = opened()
    for user in ("ada", "bob", "ada"):
        kit.claim_form(id, user=user)
    kit.assign_form(id, user="bob", group="board", override_claim=True)
    assert sorted(seat.user or "" for seat in kit.forms()) == ["", "ada", "bob"]
    kit.claim_form(id, user="eve")
    with pytest.raises(FailedPrecondition, match="already has a seat"):
        kit.assign_form(id, user="bob", override_claim=True)


def test_a_vote_passes_to_another_group_as_a_whole():
    kit, _, id = opened()
    kit.answer(Vote(True), "ada", id=id)
    kit.assign_form(id, group="heads")
    assert [seat.group for seat in kit.forms()] == ["heads", "heads"]


@workflow
def withdrawable() -> None:
    first(lambda: ask.several(Vote, group="board", count=3), lambda: withdrawn.wait("case"))


def cancel(kit, run, id):
    request = CancelUserTaskRunRequest(user_task_run_id=FormId.parse(id).task)
    kit.engine.call("CancelUserTaskRun", request)


@pytest.mark.parametrize(
    ("flow", "end", "status"),
    [
        (board, lambda kit, run, id: None, "open"),
        (board, lambda kit, run, id: kit.answer(Vote(True), "bob"), "decided"),
        (board, lambda kit, run, id: kit.skip(9 * DAY), "timed_out"),
        (board, lambda kit, run, id: kit.abort(run), "cancelled"),
        (board, cancel, "cancelled"),
        (withdrawable, lambda kit, run, id: kit.send(withdrawn, "case", "no need"), "cancelled"),
        (withdrawable, lambda kit, run, id: [kit.answer(Vote(True), user) for user in ("bob", "carl")], "decided"),
    ],
)
def test_a_vote_says_how_it_has_ended(flow, end, status):
    kit, run, id = opened(flow)
    kit.answer(Vote(True), "ada")
    end(kit, run, id)
    form = kit.form(id, user="eve")
    assert (form.vote.status, form.user, form.values) == (status, None, {})
    assert form.status == {"open": "open", "decided": "answered"}.get(status, "cancelled")
    if status != "open":
        with pytest.raises(FailedPrecondition, match="no effect"):
            kit.answer(Vote(True), "eve", id=id)


# People with roles


def with_roles(kit, **granted):
    for group, role in granted.items():
        acls = ServerACLs()
        acls.CopyFrom(roles.ROLES[role].acls)
        acls.acls[0].user_groups.extend(["board"] if role == "lead" else [])
        request = PutPrincipalRequest(id=roles.group_id(group), per_tenant_acls={"default": acls})
        kit.engine.call("PutPrincipal", request)


def login(kit, name, *groups):
    return kit.called_by(CallerIdentity(name, groups, is_login=True).pack())


def secret_ballot(form):
    @workflow(name="ballot")
    def ballot() -> list[str]:
        return [vote.user for vote in ask.several(form, group="board", count=3, secret=True)]

    return ballot


def everything_read(kit, seats):
    """What the caller gets from each route that has forms."""
    ids = [FormId.parse(seat.id).task for seat in seats]
    comment = PutUserTaskRunCommentRequest(user_task_run_id=ids[0], comment="hello")
    of_run = ListUserTaskRunRequest(wf_run_id=ids[0].wf_run_id)
    return str(
        [
            [kit.form(seat.id, user=user) for seat in seats for user in (None, "ada", "carl")],
            [kit.engine.get("GetForm", GetFormRequest(user_task_run_id=id, with_json=True), Form).json for id in ids],
            [kit.engine.get("GetForm", GetFormRequest(user_task_run_id=id), Form).asked_again.notes for id in ids],
            [values_in(kit.engine.get("GetUserTaskRun", id, UserTaskRun)) for id in ids],
            values_in(*kit.engine.get("ListUserTaskRuns", of_run, UserTaskRunList).results),
            values_in(kit.engine.call("PutUserTaskRunComment", comment, UserTaskRun)),
            [form.values for form in kit.answers().forms],
            [form.notes for form in kit.inbox().forms],
        ]
    )


def values_in(*forms):
    saves = [event.saved.results for form in forms for event in form.events]
    return [[form.notes, dict(form.results), dict(form.initial)] for form in forms] + list(map(dict, saves))


def test_no_voter_reads_anothers_secret_answer_or_draft():
    kit, run, id = opened(secret_ballot(Vote))
    seats = kit.forms()
    with_roles(kit, board="reviewer", chairs="supervisor", auditors="auditor")
    with login(kit, "ada", "board"):
        kit.save_form(id, {"remark": "first thought"})
        kit.answer(Vote(False, "my reason"), "ada", id=id)
        assert answers(kit, id, None)["ada"]["remark"] == "my reason"
    with login(kit, "carl", "board"):
        kit.save_form(id, {"remark": "a thought"})
    with login(kit, "bob", "board", "chairs"):
        assert answers(kit, id, None) == {"ada": None} and kit.form(id).answered_seats == 1
        seen = everything_read(kit, seats)
    assert "reason" not in seen and "thought" not in seen
    assert answers(kit, id, "bob") == {"ada": None}
    with login(kit, "audra", "auditors"):
        assert [(form.user, form.values) for form in kit.answers().forms] == [("ada", {})]
    for user in ("bob", "carl"):
        kit.answer(Vote(True), user, id=id)
    assert run.result == ["ada", "bob", "carl"]


def test_a_secret_answer_that_a_step_refuses_stays_secret_and_does_not_count():
    with unasked_classes():
        kit, _, id = opened(secret_ballot(Choice))
    seats = kit.forms()
    with_roles(kit, board="reviewer", chairs="supervisor")
    kit.answer({"number": 987654321}, "ada", id=id)
    (again,) = kit.forms(user="ada")
    with login(kit, "bob", "board", "chairs"):
        assert "987654321" not in everything_read(kit, seats) + str(kit.form(again.id))
        assert kit.form(id).answered_seats == 0
        with pytest.raises(FailedPrecondition, match="secret"):
            kit.assign_form(again.id, user="bob", override_claim=True)
    kit.answer(Choice(1), "ada", id=again.id)
    with login(kit, "ada", "board"):
        assert answers(kit, id, None) == {"ada": {"number": 1}}


def test_a_secret_answer_that_its_class_refuses_takes_no_seat():
    kit, _, id = opened(secret_ballot(Choice))
    seats = kit.forms()
    with pytest.raises(InvalidArgument):
        kit.answer({"number": 987654321}, "ada", id=id)
    assert kit.forms() == seats and kit.form(id).answered_seats == 0
    kit.answer(Choice(1), "ada", id=id)
    assert kit.form(id).answered_seats == 1


def test_secret_is_a_constant():
    @workflow
    def either(is_secret: bool) -> None:
        ask.several(Vote, group="board", count=2, secret=is_secret)

    with pytest.raises(WorkflowSyntaxError, match="secret must be True or False"):
        Cluster(either)


def test_a_lead_filters_by_assignee():
    kit, _, id = opened()
    with_roles(kit, heads="lead")
    for user in ("ada", "Bob"):
        kit.claim_form(id, user=user)
    with login(kit, "lea", "heads"):
        pages = [kit.engine.get("ListForms", ListFormsRequest(assignee=name), FormList) for name in ("bob", "eve")]
    assert [[form.user_id for form in page.results] for page in pages] == [["Bob"], []]


# Escalations


@cache
def escalated(user=None, group=None, exclude=()):
    @workflow(name="escalated")
    def flow() -> int:
        later = [reassign(DAY, user=user, group=group)]
        return len(ask.several(Vote, group="board", count=3, exclude=exclude, escalate=later))

    return flow


BOARD, HEADS = (None, "board"), (None, "heads")


@pytest.mark.parametrize(
    ("options", "before", "seats"),
    [
        ({"user": "chair"}, None, [("chair", None), BOARD, BOARD]),
        ({"user": "chair", "group": "heads"}, None, [("chair", "heads"), HEADS, HEADS]),
        ({"user": "chair", "exclude": ("Chair",)}, None, [BOARD] * 3),
        ({"user": "chair"}, "chair answers", [BOARD] * 2),
        ({"user": "chair", "group": "heads"}, "chair answers", [HEADS] * 2),
        ({"user": "chair"}, "ada claims", [("ada", "board"), ("chair", None), BOARD]),
        ({"user": "chair"}, "chair claims", [("chair", None), BOARD, BOARD]),
    ],
)
def test_an_escalation_gives_its_user_at_most_one_seat(options, before, seats):
    kit, _, id = opened(escalated(**options))
    user, _, act = (before or "").partition(" ")
    if act == "answers":
        kit.answer(Vote(True), user)
    elif act == "claims":
        kit.claim_form(id, user=user)
    kit.skip(2 * DAY)
    found = [(seat.user, seat.group) for seat in kit.forms()]
    assert sorted(found, key=str) == sorted(seats, key=str) and len(rows(kit, "open")) == 1


def test_an_escalation_gives_its_user_one_of_two_distinct_forms():
    @workflow
    def signed() -> None:
        for group in parallel(["sales", "legal"]):
            ask(Vote, group=group, distinct="signers", escalate=[reassign(DAY, user="chair")])

    kit = Cluster(signed)
    kit.start(signed)
    kit.skip(2 * DAY)
    assert sorted(form.user or "" for form in kit.forms()) == ["", "chair"]
    (escalated_form,) = kit.forms(user="chair")
    (other,) = (form for form in kit.forms() if not form.user)
    kit.answer(Vote(True), "chair", id=other.id)
    (left,) = kit.forms()
    assert (left.id, left.user, {left.group, other.group}) == (escalated_form.id, None, {"sales", "legal"})


def test_a_form_without_a_group_goes_back_to_its_earlier_user():
    @workflow
    def signed() -> None:
        for user in parallel(["bob", "chair"]):
            ask(Vote, user=user, distinct="signers")

    kit = Cluster(signed)
    kit.start(signed)
    (of_bob,), (of_chair,) = kit.forms(user="bob"), kit.forms(user="chair")
    kit.assign_form(of_bob.id, user="chair", override_claim=True)
    kit.answer(Vote(True), "chair", id=of_chair.id)
    assert [form.user for form in kit.forms()] == ["bob"] and not kit.incidents()


def test_a_form_that_can_go_back_to_nobody_is_an_incident_until_it_is_reassigned():
    @workflow
    def signed() -> None:
        for _ in parallel(range(2)):
            ask(Vote, user="chair", distinct="signers")

    kit = Cluster(signed)
    kit.start(signed)
    kit.answer(Vote(True), "chair", id=kit.forms()[0].id)
    (incident,) = kit.incidents()
    assert (incident.state, incident.rescuable) == ("stuck", 0) and "Reassign" in incident.error
    kit.assign_form(kit.forms()[0].id, user="bob", override_claim=True)
    assert not kit.incidents()


def test_a_refused_answer_is_not_escalated_to_somebody_who_has_voted():
    @workflow
    def chosen() -> None:
        ask.several(Choice, group="board", count=2, escalate=[reassign(DAY, user="chair")])

    with unasked_classes():
        kit, _, id = opened(chosen)
    kit.answer({"number": 1001}, "ada", id=id)
    kit.answer(Choice(1), "chair", id=id)
    kit.skip(2 * DAY)
    assert [form.user for form in kit.forms()] == ["ada"]


def test_the_id_of_a_vote_serves_the_group_to_which_it_has_escalated():
    kit, _, id = opened(escalated(group="heads"))
    with_roles(kit, staff="reviewer")
    kit.answer(Vote(False), "ada", id=id)
    kit.skip(2 * DAY)
    with login(kit, "eve", "staff"), pytest.raises(PermissionDenied):
        kit.form(id)
    caller = CallerIdentity("hugo", ("heads", "staff", "other"), is_login=True).pack()
    request = PutUserTaskRunCommentRequest(user_task_run_id=FormId.parse(id).task).SerializeToString()
    logged = kit.engine.machine.narrowed("PutUserTaskRunComment", "default", caller, request)
    with kit.called_by(logged):
        kit.comment_on_form(id, "seen")
        kit.answer(Vote(True), "hugo", id=id)
        assert list(answers(kit, id, None)) == ["ada", "hugo"]


# The deadline


@dataclass
class Plain:
    is_approved: bool


@task
def approvals(votes: list[Answer[Plain]]) -> int:
    return sum(vote.value.is_approved for vote in votes)


@workflow
def poll() -> list[object]:
    try:
        ask.several(Plain, group="board", count=5, until=lambda votes: False, deadline=3 * DAY)
    except TimeoutError as error:
        return [approvals(error.answers), [vote.user for vote in error.answers], str(error)]
    return []


@pytest.mark.parametrize("voters", [[], ["ana", "ben", "chi", "dee"]])
@pytest.mark.parametrize("is_paused", [False, True])
def test_the_timeout_has_the_answers_so_far(voters, is_paused):
    kit, run, _ = opened(poll)
    if is_paused:
        kit.pause(run)
    for user in voters:
        kit.answer(Plain(True), user)
    kit.skip(4 * DAY)
    if is_paused:
        kit.resume(run)
    assert run.result == [len(voters), voters, "plain was not answered in time"]


def test_the_timeout_of_a_local_run_has_them_too():
    given = [Answer(Plain(True), user, "anonymous", datetime(2030, 1, 1, tzinfo=UTC)) for user in ("ana", "ben")]
    with rehearse({"plain": given}):
        assert poll() == [2, ["ana", "ben"], "plain was not answered in time"]


def test_the_answers_pass_through_a_branch_and_a_helper():
    def turnout(error: NotInTime) -> int:
        return len(error.answers)

    @workflow
    def raced() -> int:
        try:
            first(lambda: ask.several(Plain, group="board", count=2, deadline=DAY), lambda: withdrawn.wait("never"))
        except NotInTime as error:
            return turnout(error)
        return 2

    kit, run, _ = opened(raced)
    kit.answer(Plain(True), "ana")
    kit.skip(2 * DAY)
    assert run.result == 1


def test_a_timeout_that_nobody_catches_ends_the_run_as_not_answered():
    kit, run, _ = opened()
    kit.answer(Vote(True, pin="4711"), "ana")
    kit.skip(10 * DAY)
    assert run.failure == "not-answered"
    assert "not answered in time" in str(kit.engine.get("GetWfRun", run.id, WfRun))


def test_the_masked_fields_of_the_answers_stay_masked():
    @workflow
    def leaking() -> str:
        try:
            ask.several(Vote, group="board", count=2, deadline=DAY)
        except TimeoutError as error:
            return error.answers[0].value.pin
        return ""

    with pytest.raises(WorkflowSyntaxError, match="masked"):
        Cluster(leaking)


# The command line, and live runs


def test_the_command_line_shows_and_answers_a_vote_as_one_form(monkeypatch):
    kit, run, id = opened()
    connect(monkeypatch, kit)
    konik("form", "save", id, "remark=mine", "--user", "ada")
    konik("form", "save", id, "is_approved=true", "--user", "bob")
    konik("answer", id, "--user", "bob")
    assert konik("form", "list").stdout.count("(1 of 3 answered)") == 1
    shown = konik("form", "show", id, "--user", "eve").stdout
    assert "open, 1 of 3 answered" in shown and "is_approved=true" in shown and "mine" not in shown
    konik("answer", id, "is_approved=false", "--user", "ada")
    assert answers(kit, id, "eve")["ada"] == {"is_approved": False, "remark": "mine", "pin": "*****"}
    assert len(run.result) == 2


def test_a_live_vote_does_not_change_its_secrecy_unasked():
    def asking(secret):
        @workflow(name="ballot")
        def ballot() -> None:
            ask.several(Plain, group="board", count=2, secret=secret)

        return ballot

    kit, run, id = opened(asking(True))
    kit.answer(Plain(True), "ada")
    kit.deploy(asking(False))
    assert not run.migrate().moved and answers(kit, id, "bob") == {"ada": None}


def several_of_0_7(form, *, count, group, until, deadline, reminders, escalate, _has_deadline, exclude=()):
    answers, key = [], SEATS + uuid4().hex

    def take_seat():
        answers.append(ask.answer(form, group=group, deadline=deadline, exclude=exclude, distinct=key))

    def ask_all():
        for _ in parallel(range(count)):
            take_seat()

    first(lambda: ask_all(), lambda: wait_until(lambda: len(answers) > 0 and until(answers)))
    return answers


def test_a_vote_of_0_7_becomes_one_thing_and_migrates_to_code_that_counts_its_answers(monkeypatch):
    @workflow(name="poll")
    def earlier() -> list[object]:
        ask.several(Plain, group="board", count=5, until=lambda votes: False, deadline=3 * DAY)
        return []

    kit = cluster_of_version(7)
    with monkeypatch.context() as patch, sdk_of_any_version("-old"):
        patch.setattr("konik.sdk.language.votes.several", several_of_0_7)
        kit.deploy(earlier)
    run = kit.start(earlier)
    with sdk_of_any_version():
        seats = kit.forms()
    for seat, user in zip(seats, ("ana", "ben"), strict=False):
        comment = PutUserTaskRunCommentRequest(user_task_run_id=FormId.parse(seat.id).task, user_id=user, comment=user)
        kit.engine.call("PutUserTaskRunComment", comment)
    with sdk_of_any_version():
        kit.answer(Plain(True), "ana")

    activate(kit, 8)
    ((id, *count),) = rows(kit, "open")
    activate(kit, version.KNOWN)
    assert count == [1, 5] and [comment.text for comment in kit.form(id).comments] == ["ana", "ben"]
    kit.deploy(poll)
    report = run.migrate()
    assert report.moved, str(report)
    kit.answer(Plain(False), "ben", id=id)
    assert rows(kit, "open") == [(id, 2, 5)]
    kit.skip(4 * DAY)
    assert run.result[:2] == [1, ["ana", "ben"]]
