"""A form reaches its user in any letter case, and a run includes the forms and answers of its children."""

from dataclasses import dataclass

import pytest

from konik.api.pb.security_pb2 import ACL_USER_TASK, ACL_WORKFLOW, READ, PutPrincipalRequest, ServerACL, ServerACLs
from konik.sdk import PermissionDenied, ask, workflow
from konik.testing import Cluster
from tests.earlier_versions import cluster_of_version, sdk_of_any_version
from tests.security.principals import with_role
from tests.unit.sdk.cli.terminal import connect, konik


@dataclass
class Approval:
    is_approved: bool


@workflow
def approve() -> bool:
    return ask(Approval, user="Team.Lead", group="heads").is_approved


@workflow
def order() -> bool:
    return approve()


@workflow
def purchase() -> bool:
    return order()


def test_a_person_finds_and_answers_a_form_in_any_letter_case():
    cluster = Cluster(approve)
    run = cluster.start(approve)
    with cluster.called_by(with_role(cluster, "team.lead", "reviewer")):
        (form,) = cluster.inbox("mine", user="TEAM.LEAD").forms
        cluster.claim_form(form.id)
        cluster.save_form(form.id, {"is_approved": True})
        cluster.answer({}, "team.lead", id=form.id)
        assert cluster.inbox("answered").count == 1
    assert run.result is True


def test_a_backend_names_the_user_in_any_letter_case():
    cluster = Cluster(approve)
    run = cluster.start(approve)
    (form,) = cluster.inbox("mine", user="team.lead").forms
    assert cluster.forms(user="team.lead") == cluster.forms(run, user="team.lead") == [form]
    cluster.save_form(form.id, {"is_approved": True}, user="team.lead")
    cluster.release_form(form.id, user="team.lead")
    assert cluster.form(form.id).user is None


def test_a_principal_still_matches_exactly():
    cluster = Cluster(approve)
    cluster.start(approve)
    with_role(cluster, "Team.Lead", "supervisor")
    with cluster.called_by(with_role(cluster, "team.lead", "reviewer")), pytest.raises(PermissionDenied):
        cluster.inbox("mine", user="ada")


def test_letter_case_counts_before_version_8():
    cluster = cluster_of_version(7)
    with sdk_of_any_version():
        cluster.deploy(approve)
        cluster.start(approve)
        with cluster.called_by("team.lead"):
            assert cluster.inbox("mine").count == 0


def test_a_run_has_the_forms_and_answers_of_its_descendants_and_of_no_other_run():
    cluster = Cluster(purchase)
    run = cluster.start(purchase.options(id="a"))
    cluster.start(approve.options(id="a_17"))
    (form,) = cluster.forms(run)
    assert cluster.forms(run, children=False) == []
    cluster.sync_client().answer(run, Approval(True), "ada", id=form.id)
    cluster.answer(Approval(True), "bob")
    assert [action.user for action in run.history().actions if action.kind == "answered"] == ["ada"]
    assert [action.kind for action in run.history(children=False).actions] == ["started"]
    for flow, users in ((purchase, {"ada"}), (order, {"ada"}), (approve, {"ada", "bob"})):
        assert {answer.user for answer in cluster.answers(workflow=flow).forms} == users


def test_the_id_of_a_run_stands_for_the_only_form_of_its_child(monkeypatch):
    cluster = connect(monkeypatch, Cluster(purchase))
    first, second = (cluster.start(purchase.options(id=id)) for id in "ab")
    cluster.sync_client().answer(first.id, Approval(True), "ada")
    konik("assign", "b", "--user", "ada", "--override-claim")
    konik("answer", "b", "is_approved=false", "--user", "ada")
    assert (first.result, second.result) == (True, False)


def test_konik_show_has_the_form_and_the_answer_of_a_child(monkeypatch):
    cluster = connect(monkeypatch, Cluster(purchase))
    cluster.start(purchase.options(id="a"))
    assert "A child waits for Team.Lead to answer approval" in konik("show", "a").stdout
    cluster.answer(Approval(True), "ada")
    page = konik("show", "a").stdout
    assert "answered approval by ada" in page and "via parent" not in page


def test_a_caller_that_cannot_search_all_workflows_gets_the_forms_of_a_child():
    cluster = Cluster(order)
    run = cluster.start(order)
    acls = [
        ServerACL(resources=[ACL_WORKFLOW], allowed_actions=[READ], name="order"),
        ServerACL(resources=[ACL_USER_TASK], allowed_actions=[READ]),
    ]
    cluster.engine.call(
        "PutPrincipal", PutPrincipalRequest(id="shop", per_tenant_acls={"default": ServerACLs(acls=acls)})
    )
    with cluster.called_by("shop"):
        assert len(cluster.forms(run)) == 1
        assert run.history().has_hidden_forms
