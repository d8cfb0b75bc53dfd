"""A workflow with everything that a requester can meet, and her calls on state machines in memory."""

import json
from dataclasses import dataclass
from datetime import timedelta

from konik.api.pb.ids_pb2 import WfRunId
from konik.sdk import (
    Failure,
    File,
    Masked,
    Request,
    ask,
    first,
    interrupt,
    stage,
    started_by,
    task,
    wait_until,
    workflow,
)
from konik.statemachine.rejection import Code
from konik.statemachine.security.identity import CallerIdentity
from tests.security.form_matrix import OWNER, acls, login, succeed

ADA, BOB = login("ada", "staff"), login("bob", "staff")
FIONA = login("fiona", "finance")
NAMESAKES = {
    "a certificate": CallerIdentity("ada", ("staff",)),
    "a service": CallerIdentity("ada", ("staff",), is_service=True),
    "another spelling": login("Ada", "staff"),
}
INTERNAL = "db-7.internal"
"""No answer to a requester may have it."""


@dataclass
class Purchase:
    item: str
    amount: int
    iban: Masked[str] = ""
    quote: File | None = None


@dataclass
class Approval:
    decision: str
    remark: str = ""


@dataclass
class Details:
    reason: str
    cost_centre: str = ""
    receipt: File | None = None


class Refused(Failure):
    content: str


class TooLate(Failure):
    pass


withdraw = Request("withdraw", by_starter=True)
rename = Request("rename", str, reply=str, by_starter=True)
expedite = Request("expedite")


@task(retries=0)
def order(item: str) -> str:
    if item == "broken":
        raise ConnectionError(f"{INTERNAL} refuses the connection")
    return f"ordered {item}"


@workflow
def clarify() -> Details:
    return ask(Details, user=started_by().upper(), title="Why do you need it?")


@workflow
def purchase(request: Purchase) -> str:
    is_withdrawn = False
    is_decided = False
    item = request.item

    @interrupt(withdraw)
    def on_withdraw() -> None:
        nonlocal is_withdrawn
        if is_decided:
            raise TooLate("Finance has already decided.")
        is_withdrawn = True

    @interrupt(rename)
    def on_rename(name: str) -> str:
        nonlocal item
        if not name:
            raise ValueError(INTERNAL)
        item = name
        return f"now {name}"

    @interrupt(expedite)
    def on_expedite() -> None:
        pass

    stage("With finance")
    approval = first(
        lambda: ask(Approval, group="finance", title=f"{item} for {started_by()}", deadline=timedelta(days=30)),
        lambda: wait_until(lambda: is_withdrawn),
    )
    if approval is None:
        return "withdrawn"
    is_decided = True
    if approval.decision == "refuse":
        raise Refused("over budget")
    if approval.decision == "clarify":
        stage("With you")
        item = f"{item} for {clarify().reason}"
    return order(item)


@workflow
def payroll() -> None:
    pass


def grant(call):
    staff = acls("ACL_WORKFLOW", "REQUEST", name="purchase")
    succeed(call, OWNER, "PutPrincipal", id="/staff", per_tenant_acls={"default": staff})
    succeed(call, OWNER, "PutPrincipal", id="/finance", per_tenant_acls={"default": acls("ACL_USER_TASK", "ANSWER")})


def inputs(item="laptop", **more):
    return {"request": {"json_obj": json.dumps({"item": item, "amount": 900, **more})}}


def new_id(call, caller=ADA, key="first") -> WfRunId:
    return succeed(call, caller, "GetStartForm", wf_spec_name="purchase", key=key).id


def start(call, caller=ADA, item="laptop", **more) -> WfRunId:
    id = new_id(call, caller, item)
    succeed(call, caller, "StartOwnRun", wf_spec_name="purchase", id=id, inputs=inputs(item, **more))
    return id


def own(call, id, caller=ADA):
    shown = succeed(call, caller, "GetOwnRun", id=id.id)
    assert INTERNAL not in str(shown)
    return shown


def send(call, id, name, caller=ADA, **content):
    return call(caller, "SendOwnRequest", wf_spec_name="purchase", id=id, name=name, content=content)


def approval_of(call, id):
    return succeed(call, OWNER, "ListUserTaskRuns", wf_run_id=id).results[0]


def decide(call, id, decision):
    results = {"decision": {"str": decision}, "remark": {"str": INTERNAL}}
    succeed(call, FIONA, "CompleteUserTaskRun", user_task_run_id=approval_of(call, id).id, results=results)


def answer(call, form, caller=ADA, **texts) -> tuple[Code, object]:
    results = {name: {"str": text} for name, text in texts.items()}
    request = {"wf_spec_name": "purchase", "id": form.id, "scheduled_time": form.scheduled_time, "results": results}
    return call(caller, "AnswerOwnForm", **request)
