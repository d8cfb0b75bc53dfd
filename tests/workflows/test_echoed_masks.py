"""Asterisks that a reader sends back keep the stored secret, or are refused. They never become a value."""

import json
from dataclasses import dataclass, field
from datetime import timedelta

import pytest
from pydantic import BaseModel, SecretStr

from konik.api.pb.forms_pb2 import AnswerList, Form, GetFormRequest, ListAnswersRequest
from konik.api.pb.ids_pb2 import NodeRunId, ScheduledWfRunId
from konik.api.pb.queries_pb2 import ListUserTaskRunRequest, UserTaskRunList
from konik.api.pb.repairs_pb2 import RepairResult, RepairWfRunRequest, StepVariables
from konik.api.pb.run_actions_pb2 import ListRunActionsRequest, RunActionList
from konik.api.pb.run_requests_pb2 import RunWfRequest
from konik.api.pb.schedule_control_pb2 import EditScheduleRequest
from konik.api.pb.scheduled_wf_run_pb2 import ScheduledWfRun
from konik.api.pb.user_task_pb2 import CompleteUserTaskRunRequest
from konik.sdk import Event, InvalidArgument, Masked, ask, reveal, struct, task, workflow
from konik.testing import Cluster
from konik.testing.engine import Refused
from tests.workflows.masked_accounts import ADA, Account, bill, paid

MASK = "*****"
REFUSAL = "the value itself, not its mask"
NIGHTLY = ScheduledWfRunId(id="nightly")
unlocked = Event("unlocked", Masked[str])


@struct
@dataclass
class Card:
    holder: str
    number: Masked[str]


class Login(BaseModel):
    password: SecretStr


SHOWN = {"name": "Ada", "iban": MASK, "limit": 500, "pin": MASK, "extras": MASK}


@task
def charge(iban: Masked[str]) -> None:
    pass


@workflow
def audit(accounts: list[Account], card: Card | None = None, login: Login | None = None, key: Masked[str] = "") -> None:
    charge(unlocked.wait("key"))


def as_json(document):
    return {"json_arr" if isinstance(document, list) else "json_obj": json.dumps(document)}


def assign(cluster, run, **values):
    request = RepairWfRunRequest(wf_run_id=run.id, action={"assign": {"variables": values}})
    cluster.engine.call("RepairWfRun", request, RepairResult)


def edit(cluster, **values):
    cluster.engine.call("EditSchedule", EditScheduleRequest(id=NIGHTLY, variables=values))


def scheduled(cluster):
    return json.loads(cluster.engine.get("GetScheduledWfRun", NIGHTLY, ScheduledWfRun).variables["account"].json_obj)


def test_a_record_that_is_set_as_it_was_read_keeps_its_secrets():
    cluster = Cluster(bill)
    run = cluster.start(bill, ADA)
    assert run.variables["account"] == SHOWN
    assign(cluster, run, account=as_json(SHOWN | {"limit": 600}))
    run.set(account=SHOWN | {"name": MASK, "limit": 600, "pin": 1})
    cluster.send(paid, "key", "")
    assert run.result == "***** DE02 600 1 {'fee': Decimal('1.50')}"


def test_the_history_of_a_set_has_the_readable_fields():
    cluster = Cluster(bill)
    run = cluster.start(bill, ADA)
    assign(cluster, run, account=as_json(SHOWN | {"limit": 600, "iban": "DE03"}))
    actions = cluster.engine.get(
        "ListRunActions", ListRunActionsRequest(wf_run_id=run.id, with_details=True), RunActionList
    )
    (change,) = actions.results[-1].changes
    assert json.loads(change.old_value.json_obj) == SHOWN
    assert json.loads(change.new_value.json_obj) == SHOWN | {"limit": 600}
    (first,) = cluster.engine.get("GetVariablesAtStep", NodeRunId(wf_run_id=run.id), StepVariables).variables
    assert first.masked and json.loads(first.before.json_obj) == SHOWN


def test_a_mask_in_a_list_is_refused_because_its_items_may_have_moved():
    cluster = Cluster(audit)
    run = cluster.start(audit, [ADA])
    with pytest.raises(Refused, match=f"accounts/0/iban.*{REFUSAL}"):
        assign(cluster, run, accounts=as_json([{"name": "Ada", "iban": MASK}]))


def test_a_mask_is_refused_in_a_local_variable():
    @workflow
    def copy(account: Account) -> str:
        other: Account = account
        paid.wait("key")
        return reveal(other.iban)

    cluster = Cluster(copy)
    with pytest.raises(Refused, match=f"other/iban.*{REFUSAL}"):
        assign(cluster, cluster.start(copy, ADA), other=as_json({"name": "Ada", "iban": MASK}))


@pytest.mark.parametrize(
    ("inputs", "path"),
    [
        ({"accounts": [Account("Ada", MASK)]}, "accounts/0/iban"),
        ({"card": Card("Ada", MASK)}, "card/number"),
        ({"login": Login(password=MASK)}, "login/password"),
        ({"key": MASK}, "key"),
    ],
)
def test_a_start_and_a_schedule_refuse_a_mask(inputs, path):
    cluster = Cluster(audit)
    for started in (audit, audit.every(timedelta(days=1))):
        with pytest.raises(InvalidArgument, match=f"{path}.*{REFUSAL}"):
            cluster.start(started, **{"accounts": []} | inputs)


def test_asterisks_are_a_value_like_any_other_where_nothing_is_masked():
    Cluster(audit).start(audit, [Account(MASK, "DE02")] * 20, Card(MASK, "4242"))


def test_a_job_refuses_a_mask():
    cluster = Cluster(charge)
    cluster.start(charge, "DE02")
    with pytest.raises(Refused, match=REFUSAL):
        cluster.engine.call("RunWf", RunWfRequest(wf_spec_name="task:charge", variables={"iban": {"str": MASK}}))


def test_an_event_refuses_a_mask():
    cluster = Cluster(audit)
    cluster.start(audit, [])
    with pytest.raises(InvalidArgument, match=REFUSAL):
        cluster.send(unlocked, "key", MASK)


def test_a_schedule_that_is_edited_as_it_was_read_keeps_its_secrets():
    cluster = Cluster(bill)
    schedule = cluster.start(bill.every(timedelta(days=1), id=NIGHTLY.id), ADA)
    assert scheduled(cluster) == SHOWN
    edit(cluster, account=as_json(SHOWN | {"limit": 600}))
    edit(cluster, account={"str": MASK})
    run = schedule.trigger()
    cluster.send(paid, "key", "")
    assert run.result == "Ada DE02 600 4711 {'fee': Decimal('1.50')}"


def test_an_edit_does_not_show_a_kept_secret_that_a_later_version_has_unmasked():
    @dataclass
    class Unmasked:
        name: str
        iban: str
        limit: int = 0
        pin: Masked[int] | None = None
        extras: Masked[dict[str, object]] = field(default_factory=dict)

    @workflow(name="bill")
    def later(account: Unmasked) -> str:
        return account.name

    cluster = Cluster(bill)
    cluster.start(bill.every(timedelta(days=1), id=NIGHTLY.id), ADA)
    cluster.deploy(later, force=True)
    edit(cluster)
    edit(cluster, account=as_json(SHOWN | {"limit": 600}))
    assert scheduled(cluster) == SHOWN | {"limit": 600}


def test_a_secret_that_an_answer_omits_is_masked_in_the_form_as_in_the_export():
    @dataclass
    class Check:
        note: str
        pin: Masked[str] | None = None

    @workflow
    def review() -> str:
        return ask(Check, group="credit").note

    cluster = Cluster(review)
    get = cluster.engine.get
    run = cluster.start(review)
    assert cluster.forms(run)
    (form,) = get("ListUserTaskRuns", ListUserTaskRunRequest(wf_run_id=run.id), UserTaskRunList).results
    answer = CompleteUserTaskRunRequest(user_task_run_id=form.id, user_id="ada", results={"note": {"str": "fine"}})
    cluster.engine.call("CompleteUserTaskRun", answer)
    (exported,) = get("ListAnswers", ListAnswersRequest(format="JSON_LINES"), AnswerList).results
    assert json.loads(exported.line)["values"]["pin"] == MASK
    assert get("GetForm", GetFormRequest(user_task_run_id=form.id), Form).user_task_run.results["pin"].str == MASK
