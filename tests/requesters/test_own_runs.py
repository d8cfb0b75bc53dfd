"""What a requester can start, see, send and answer."""

import json
from dataclasses import dataclass
from datetime import timedelta

import pytest

from konik.api.pb.enums_pb2 import COMPLETED, ERROR, EXCEPTION, RUNNING
from konik.api.pb.ids_pb2 import WfRunId
from konik.api.pb.requesters_pb2 import OwnOutcome
from konik.api.pb.user_task_pb2 import ASSIGNED, DONE
from konik.sdk import Failure, Masked, Request, ask, interrupt, restart, sleep, started_by, task, workflow
from konik.statemachine.entry import Accepted, ClientId
from konik.statemachine.registry import METHODS
from konik.statemachine.rejection import Code
from konik.statemachine.security import audit
from konik.statemachine.security.identity import CallerIdentity
from konik.testing.engine import Engine
from tests.engine import workshop
from tests.requesters.purchases import (
    ADA,
    BOB,
    FIONA,
    INTERNAL,
    NAMESAKES,
    answer,
    approval_of,
    decide,
    inputs,
    new_id,
    own,
    purchase,
    send,
    start,
)
from tests.security.form_matrix import OWNER, Calls, acls, put, succeed

VISITOR = CallerIdentity("vera", (), is_login=True, is_visitor=True)
"""A user of `konik dev`, who is a requester of every workflow."""


def listed(call, caller=ADA):
    return [run.id for run in succeed(call, caller, "ListOwnRuns").results]


def start_any(call, name, **given):
    id = succeed(call, VISITOR, "GetStartForm", wf_spec_name=name).id
    succeed(call, VISITOR, "StartOwnRun", wf_spec_name=name, id=id, inputs=given)
    return id


def test_she_follows_her_request_from_the_start_form_to_its_result(call):
    assert succeed(call, ADA, "ListStartForms").wf_spec_names == ["purchase"]
    form = succeed(call, ADA, "GetStartForm", wf_spec_name="purchase")
    assert list(form.types) == list(json.loads(form.schema)["properties"]) == ["request"]

    id = start(call, iban="DE89")
    shown = own(call, id)
    assert (shown.stage, shown.outcome.status, list(shown.forms)) == ("With finance", RUNNING, [])
    assert json.loads(shown.inputs) == {"request": {"item": "laptop", "amount": 900, "iban": "*****"}}
    assert approval_of(call, id).title == "laptop for ada"

    succeed(call, FIONA, "PutUserTaskRunComment", user_task_run_id=approval_of(call, id).id, comment=INTERNAL)
    decide(call, id, "approve")
    assert own(call, id).outcome == OwnOutcome(status=COMPLETED, json='"ordered laptop"')
    (row,) = succeed(call, ADA, "ListOwnRuns").results
    assert (row.id, row.stage, row.outcome) == (id, "With finance", own(call, id).outcome)


def test_an_outcome_has_a_message_only_for_a_declared_business_error(call, kit):
    refused, broken, aborted, ignored = (start(call, item=item) for item in ("yacht", "broken", "pony", "pen"))
    decide(call, refused, "refuse")
    decide(call, broken, "approve")
    succeed(call, OWNER, "AbortWfRun", wf_run_id=aborted, reason=INTERNAL)
    kit.skip(timedelta(days=30))
    outcome = own(call, refused).outcome
    assert (outcome.status, outcome.failure_name, outcome.json) == (EXCEPTION, "refused", '"over budget"')
    assert own(call, broken).outcome == OwnOutcome(status=ERROR)
    assert own(call, aborted).outcome == OwnOutcome(status=EXCEPTION, failure_name="aborted")
    assert own(call, ignored).outcome == OwnOutcome(status=EXCEPTION, failure_name="not-answered")


def test_a_double_click_starts_one_run(call, kit):
    request = {"wf_spec_name": "purchase", "id": new_id(call), "inputs": inputs()}
    click = ClientId("click", kit.engine.now_ms)
    assert [call(ADA, "StartOwnRun", click, **request)[0] for _ in range(2)] == [Code.OK, Code.OK]
    assert call(ADA, "StartOwnRun", **request | {"inputs": inputs("yacht")})[0] is Code.ALREADY_EXISTS
    assert listed(call) == [request["id"]]


def test_she_can_use_no_id_but_her_own_and_learns_nothing_from_trying(call):
    taken = succeed(call, OWNER, "RunWf", wf_spec_name="purchase", id="po-17", variables=inputs()).id
    mine = new_id(call)
    others = [taken, WfRunId(id="po-18"), WfRunId(), start(call, BOB), new_id(call, BOB, "unused")]
    others += [WfRunId(id=mine.id, parent_wf_run_id=taken), *(new_id(call, caller) for caller in NAMESAKES.values())]
    (refusal,) = {call(ADA, "StartOwnRun", wf_spec_name="purchase", id=id, inputs=inputs()) for id in others}
    assert refusal[0] is Code.INVALID_ARGUMENT
    assert listed(call) == []


@pytest.mark.parametrize(
    "given",
    [
        inputs() | {"is_decided": {"bool": True}},
        inputs(amount="much"),
        inputs(**{"$final": {"amount": 1}}),
        inputs(
            quote={
                "name": "theirs.pdf",
                "media_type": "application/pdf",
                "size": 1,
                "content": {"$stored": f"bytes:default/files/runs/po-17/2027010100-{'0' * 64}"},
            }
        ),
    ],
    ids=["a local variable", "a wrong type", "a validated value", "another run's file"],
)
def test_she_gives_only_inputs_that_fit(call, given):
    code, _ = call(ADA, "StartOwnRun", wf_spec_name="purchase", id=new_id(call), inputs=given)
    assert (code, listed(call)) == (Code.INVALID_ARGUMENT, [])


@pytest.mark.parametrize("caller", [BOB, *NAMESAKES.values()], ids=["a colleague", *NAMESAKES])
def test_anothers_run_looks_like_a_missing_one(call, caller):
    id = start(call)
    decide(call, id, "clarify")
    form = own(call, id).forms[0].user_task_run

    def attempts():
        return [call(caller, "GetOwnRun", id=id.id), send(call, id, "withdraw", caller), answer(call, form, caller)]

    while_it_exists = attempts()
    assert {code for code, _ in while_it_exists} == {Code.NOT_FOUND}
    assert listed(call, caller) == []
    succeed(call, OWNER, "DeleteWfRun", id=id)
    assert attempts() == while_it_exists
    assert listed(call) == []


def test_she_sees_no_child_and_nothing_after_the_role_is_revoked(call):
    id = start(call)
    decide(call, id, "clarify")
    child = own(call, id).forms[0].user_task_run.id.wf_run_id
    assert call(VISITOR._replace(name="ada"), "GetOwnRun", id=f"{id.id}_{child.id}")[0] is Code.NOT_FOUND
    assert listed(call) == [id]
    put(call, "/staff", acls("ACL_WORKFLOW", "REQUEST", name="payroll"))
    assert (call(ADA, "GetOwnRun", id=id.id)[0], listed(call)) == (Code.NOT_FOUND, [])


def test_an_unauthenticated_caller_is_no_requester(call):
    assert call(OWNER, "GetStartForm", wf_spec_name="purchase")[0] is Code.PERMISSION_DENIED


def test_she_withdraws_where_the_workflow_offers_it(call):
    id = start(call)
    assert [(offer.name, bool(offer.schema)) for offer in own(call, id).requests] == [
        ("withdraw", False),
        ("rename", True),
    ]
    assert send(call, id, "expedite")[0] is Code.PERMISSION_DENIED
    assert send(call, id, "withdraw")[0] is Code.OK
    assert own(call, id).outcome.json == '"withdrawn"'
    assert send(call, id, "withdraw")[0] is Code.FAILED_PRECONDITION


def test_she_reads_the_reply_to_her_latest_request_and_to_nobody_elses(call):
    id = start(call)
    assert send(call, id, "rename", json_obj="{}")[0] is Code.INVALID_ARGUMENT
    send(call, id, "rename", str="")
    assert own(call, id).requests[1].reply == OwnOutcome(status=ERROR)
    send(call, id, "rename", str="tablet")
    other = {"wf_run_id": id, "external_event_def_id": {"name": "rename"}, "content": {"str": INTERNAL}}
    succeed(call, OWNER, "PutRequest", **other, guid="z")
    assert own(call, id).requests[1].reply == OwnOutcome(status=COMPLETED, json='"now tablet"')
    decide(call, id, "clarify")
    send(call, id, "withdraw")
    assert own(call, id).requests[0].reply.failure_message == "Finance has already decided."


def test_she_answers_her_form_in_a_child_without_a_second_role(call):
    id = start(call)
    decide(call, id, "clarify")
    assert succeed(call, ADA, "ListOwnRuns").results[0].needs_answer
    (form,) = (form.user_task_run for form in own(call, id).forms)
    assert (form.title, form.status) == ("Why do you need it?", ASSIGNED)
    assert answer(call, form)[0] is Code.INVALID_ARGUMENT
    assert answer(call, form, reason="travel")[0] is Code.OK
    shown = own(call, id)
    (form,) = (form.user_task_run for form in shown.forms)
    assert (shown.needs_answer, form.status, form.results["reason"].str) == (False, DONE, "travel")
    assert shown.outcome.json == '"ordered laptop for travel"'
    records = [audit.record(effect) for effect in call.engine.effects if isinstance(effect, Accepted)]
    hers = [(record.method, record.wf_run_id[: len(id.id)]) for record in records if record.principal == "ada"]
    assert hers == [("StartOwnRun", id.id), ("AnswerOwnForm", id.id)]


def test_she_cannot_answer_her_groups_form_or_her_form_in_a_colleagues_run(call):
    mine, his = start(call), start(call, BOB)
    assert answer(call, approval_of(call, mine), ADA._replace(groups=("staff", "finance")))[0] is Code.NOT_FOUND
    succeed(call, OWNER, "AssignUserTaskRun", user_task_run_id=approval_of(call, his).id, user_id="ada")
    assert answer(call, approval_of(call, his), decision="approve")[0] is Code.NOT_FOUND
    assert not own(call, mine).needs_answer


def test_a_form_that_passes_to_her_brings_no_draft_or_comment(call):
    id = start(call)
    form = {"user_task_run_id": approval_of(call, id).id}
    succeed(call, FIONA, "SaveUserTaskRunProgress", **form, results={"remark": {"str": INTERNAL}})
    succeed(call, FIONA, "PutUserTaskRunComment", **form, comment=INTERNAL)
    succeed(call, OWNER, "AssignUserTaskRun", **form, user_id="ada")
    assert answer(call, own(call, id).forms[0].user_task_run, decision="approve")[0] is Code.OK
    assert dict(own(call, id).forms[0].user_task_run.results).keys() == {"decision"}


@workflow
def counter(notes: str) -> None:
    notes += INTERNAL
    sleep(timedelta(days=1))
    restart(notes)


def test_her_inputs_never_show_what_the_workflow_has_put_in_their_place(call, kit):
    kit.deploy(counter)
    id = start_any(call, "counter", notes={"str": "mine"})
    assert json.loads(own(call, id, VISITOR).inputs) == {"notes": "mine"}
    kit.skip(timedelta(days=1))
    assert json.loads(own(call, id, VISITOR).inputs) == {}


@dataclass
class Card:
    holder: str
    number: Masked[str]


class Declined(Failure):
    content: Masked[str]


amend = Request("amend", str, reply=Card, by_starter=True)


@task
def issue() -> Card:
    return Card("vera", INTERNAL)


@workflow
def card(is_declined: bool) -> Card:
    @interrupt(amend)
    def on_amend(name: str) -> Card:
        return issue()

    issued = issue()
    ask(Card, user=started_by(), show=issued, initial=issued)
    if is_declined:
        raise Declined(issued.number)
    return issued


@pytest.mark.parametrize("is_declined", [False, True])
def test_masks_hold_in_her_forms_her_replies_and_her_outcome(call, kit, is_declined):
    """`own` looks for the masked value."""
    kit.deploy(card)
    id = start_any(call, "card", is_declined={"bool": is_declined})
    succeed(call, VISITOR, "SendOwnRequest", wf_spec_name="card", id=id, name="amend", content={"str": "V"})
    shown = own(call, id, VISITOR)
    assert shown.requests[0].reply.status == COMPLETED
    form = shown.forms[0].user_task_run
    seen = {"id": form.id, "scheduled_time": form.scheduled_time, "results": form.initial}
    succeed(call, VISITOR, "AnswerOwnForm", wf_spec_name="card", **seen)
    assert own(call, id, VISITOR).outcome.status == (EXCEPTION if is_declined else COMPLETED)


def leave(by_starter):
    cancel = Request("cancel", by_starter=by_starter)

    @workflow(name="leave")
    def version() -> None:
        @interrupt(cancel)
        def on_cancel() -> None:
            pass

        sleep(timedelta(days=1))

    return version


def test_she_starts_the_latest_version_and_a_migration_gives_her_run_its_buttons(call, kit):
    kit.deploy(leave(by_starter=False))
    id = start_any(call, "leave")
    kit.deploy(latest := leave(by_starter=True))
    assert not own(call, id, VISITOR).requests
    kit.run(latest, id.id).migrate()
    succeed(call, VISITOR, "SendOwnRequest", wf_spec_name="leave", id=id, name="cancel")
    assert own(call, id, VISITOR).requests[0].reply.status == COMPLETED
    assert listed(call, VISITOR) == [id]


def test_a_builder_workflow_is_refused_because_a_start_can_set_any_of_its_variables():
    cluster = workshop.Cluster()
    cluster.put_workflow(lambda thread: thread.sleep(1))
    code, message = Calls(cluster)(VISITOR, "StartOwnRun", wf_spec_name="wf")
    assert code is Code.FAILED_PRECONDITION and "not a @workflow" in message


def test_the_action_and_the_commands_are_refused_before_version_8():
    call = Calls(Engine(active_version=7))
    granted = {"default": acls("ACL_WORKFLOW", "REQUEST")}
    assert call(OWNER, "PutPrincipal", id="ada", per_tenant_acls=granted)[0] is Code.INVALID_ARGUMENT
    for method in ("StartOwnRun", "SendOwnRequest", "AnswerOwnForm"):
        assert call.engine.answer(method, METHODS[method].request()).code is Code.UNIMPLEMENTED


def test_runs_are_listed_by_their_starter_in_any_letter_case(call, kit):
    mine, his = start(call), start(call, BOB)
    decide(call, mine, "clarify")
    kit.skip(timedelta(seconds=1))
    nobodys = succeed(call, OWNER, "RunWf", wf_spec_name="purchase", variables=inputs()).id
    admin = succeed(call, OWNER, "PutPrincipal", id="Ada", global_acls=acls("ACL_ALL_RESOURCES", "ALL_ACTIONS"))
    other = succeed(call, CallerIdentity(admin.id.id), "RunWf", wf_spec_name="payroll").id
    child = own(call, mine).forms[0].user_task_run.id.wf_run_id

    def found(name, **more):
        return list(succeed(call, OWNER, "SearchWfRun", started_by=name, **more).results)

    assert found("ADA") == [mine, child, other]
    assert found("ada", roots_only=True) == [mine, other]
    assert found("ada", status=COMPLETED) == found("ada", wf_spec_name="payroll") == [other]
    assert found("ada", parent_wf_run_id=mine) == [child]
    assert (found("bob", id_prefix=his.id), found("bob", id_prefix=mine.id)) == ([his], [])
    assert (found("anonymous"), found("eve")) == ([nobodys], [])
    assert [run.id for run in kit.runs(purchase, started_by="bob", stage="With finance")] == [his]
