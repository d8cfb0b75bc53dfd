"""An answer counts for the values that its form shows."""

from dataclasses import dataclass
from datetime import timedelta

import grpc
import pytest
from pydantic import BaseModel

from konik.api.pb.user_task_pb2 import CompleteUserTaskRunRequest
from konik.sdk import FailedPrecondition, PermissionDenied, ask, parallel, sleep, workflow
from konik.sdk.client import open_forms
from konik.sdk.client.open_forms import FormId
from konik.sdk.values.conversion import to_value
from konik.statemachine import limits
from konik.testing import Cluster
from tests.earlier_versions import activate, cluster_of_version, sdk_of_any_version
from tests.unit.sdk.cli.terminal import connect, konik
from tests.workflows.json_routes.harness import Gateway


@dataclass
class Review:
    is_approved: bool
    payee: str | None
    amount: int = 0
    remark: str | None = None


class Offer(BaseModel):
    is_approved: bool = False
    amount: int = 0
    extras: list[str] = []


@workflow
def claim() -> Review:
    return ask(Review, group="adjusters", initial=Review(False, "Ada", 500, "late"))


@workflow
def quote() -> Offer:
    return ask(Offer, group="sales", initial=Offer(amount=500, extras=["tax"]))


def over_grpc(cluster, id):
    results = {"is_approved": to_value(True)}
    request = CompleteUserTaskRunRequest(user_task_run_id=FormId.parse(id).task, results=results, user_id="ada")
    cluster.engine.call("CompleteUserTaskRun", request)


def over_json(cluster, id):
    assert Gateway(cluster.engine).post(f"/v1/forms/review/{id}?user=ada", {"is_approved": True}).status == 204


ROUTES = {
    "dict": lambda cluster, id: cluster.answer({"is_approved": True}, "ada", id=id),
    "command": lambda cluster, id: konik("answer", id, "is_approved=true", "--user", "ada"),
    "json": over_json,
    "grpc": over_grpc,
}


@pytest.mark.parametrize("route", ROUTES)
def test_an_omitted_field_has_the_drafts_value_or_else_the_proposed_one(monkeypatch, route):
    cluster = connect(monkeypatch, Cluster(claim))
    run = cluster.start(claim)
    (form,) = cluster.forms()
    cluster.save_form(form.id, {"remark": "saved"}, user="ada")
    for _ in range(2):
        ROUTES[route](cluster, form.id)
    assert run.result == Review(True, "Ada", 500, "saved")
    assert cluster.answers().forms[0].values["amount"] == 500


WHOLE_ANSWERS = {
    "kit": lambda cluster, form: cluster.answer(Review(True, "Ada"), "ada"),
    "client": lambda cluster, form: cluster.sync_client().answer(form.run, Review(True, "Ada"), "ada"),
    "command": lambda cluster, form: konik("answer", form.id, "is_approved=true", "amount=0"),
}


@pytest.mark.parametrize("route", WHOLE_ANSWERS)
def test_a_dataclass_gives_every_field_so_a_default_can_replace_a_proposal(monkeypatch, route):
    cluster = connect(monkeypatch, Cluster(claim))
    run = cluster.start(claim)
    WHOLE_ANSWERS[route](cluster, cluster.forms()[0])
    assert (run.result.is_approved, run.result.payee, run.result.amount) == (True, "Ada", 0)


def test_a_model_omits_the_fields_that_it_leaves_to_their_defaults():
    cluster = Cluster(quote)
    extended = Offer(amount=0)
    extended.extras.append("fee")
    for answer, expected in ((Offer(is_approved=True), (500, ["tax"])), (extended, (0, ["fee"]))):
        run = cluster.start(quote)
        (form,) = cluster.forms()
        for _ in range(2):
            cluster.answer(answer, id=form.id)
        assert (run.result.amount, run.result.extras) == expected


def test_none_replaces_a_proposal_even_if_the_caller_cannot_read_the_form(monkeypatch):
    async def denied(client, id, user):
        raise PermissionDenied("GetForm", grpc.StatusCode.PERMISSION_DENIED, "no")

    cluster = Cluster(claim)
    run = cluster.start(claim)
    monkeypatch.setattr(open_forms, "read_asked", denied)
    cluster.answer(Review(True, None))
    assert run.result == Review(True, None)


def test_an_omitted_field_of_code_from_0_7_has_its_default():
    cluster = cluster_of_version(7)
    with sdk_of_any_version():
        cluster.deploy(claim)
        run = cluster.start(claim)
    activate(cluster, 8)
    cluster.answer({"is_approved": True, "payee": "Ada"}, id=cluster.forms()[0].id)
    assert run.result.amount == 0


@dataclass
class Approval:
    is_approved: bool


@workflow
def pay(amount: int) -> int:
    return amount if ask(Approval, group="finance", title=f"Pay {amount}?").is_approved else 0


@workflow
def order(amount: int) -> int:
    pay(amount)
    return amount


@pytest.mark.parametrize("flow", [pay, order])
def test_set_under_an_open_form_needs_a_consent(flow):
    run = Cluster(flow).start(flow, 100)
    with pytest.raises(FailedPrecondition, match="accept stale:approval"):
        run.set(amount=9000)
    assert run.variables["amount"] == 100
    run.set("a typo", ["stale:approval"], amount=9000)
    ((change,),) = (action.changes for action in run.history().actions if action.kind == "set")
    assert (change.name, change.old, change.new) == ("amount", 100, 9000)


def test_set_needs_the_consent_until_a_paused_run_has_taken_its_answer():
    cluster = Cluster(pay)
    cluster.pause(run := cluster.start(pay, 100))
    cluster.answer(Approval(True))
    with pytest.raises(FailedPrecondition, match="accept stale:approval"):
        run.set(amount=9000)


@pytest.mark.slow
def test_set_finds_a_form_in_the_last_of_many_branches():
    @workflow
    def wide(amount: int) -> None:
        for number in parallel(range(100), limit=100):
            if number == 99:
                ask(Approval, group="finance", title=f"Pay {amount}?")
            sleep(timedelta(days=1))

    with pytest.raises(FailedPrecondition, match="stale:approval"):
        Cluster(wide).start(wide, 100).set(amount=9000)


def test_set_needs_a_consent_if_it_cannot_look_at_every_branch(monkeypatch):
    @workflow
    def wide(amount: int) -> None:
        for _ in parallel(range(3)):
            sleep(timedelta(days=1))
        ask(Approval, group="finance")

    run = Cluster(wide).start(wide, 100)
    monkeypatch.setattr(limits, "THREADS_RETRACED_MAX", 2)
    with pytest.raises(FailedPrecondition, match="accept unchecked"):
        run.set(amount=9000)
    run.set("", ["unchecked"], amount=9000)


def test_the_refusal_of_set_says_how_to_ask_with_the_new_value(monkeypatch):
    cluster = connect(monkeypatch, Cluster(pay))
    run = cluster.start(pay.options(id="a"), 100)
    assert "rewind" in konik("set", "a", "amount=9000", code=1).stderr
    konik("pause", "a")
    konik("set", "a", "amount=9000", "--accept", "stale:approval")
    konik("rewind", "a", "--to", "approval")
    konik("resume", "a")
    assert [form.title for form in cluster.forms()] == ["Pay 9000?"]
    cluster.answer(Approval(True))
    assert run.result == 9000


def test_set_needs_no_consent_before_version_8():
    cluster = cluster_of_version(7)
    with sdk_of_any_version():
        cluster.deploy(pay)
        run = cluster.start(pay, 100)
        run.set(amount=9000)
    assert run.variables["amount"] == 9000
