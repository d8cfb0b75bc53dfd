"""What a form keeps of the drafts that a later one has replaced."""

from dataclasses import dataclass

from konik.api.pb.forms_pb2 import FormList, ListFormsRequest
from konik.api.pb.internal_pb2 import RaiseVersion
from konik.api.pb.user_task_pb2 import SaveUserTaskRunProgressRequest, UserTaskRun
from konik.api.pb.user_task_requests_pb2 import PutUserTaskDefRequest
from konik.sdk import Masked, ask, workflow
from konik.sdk.client.open_forms import FormId
from konik.statemachine import version
from konik.statemachine.storage import keys
from konik.testing import Cluster
from tests.engine import workshop


@dataclass
class Report:
    text: str
    pin: Masked[str]


@workflow
def report() -> int:
    return len(ask(Report, group="clerks").text)


def opened():
    cluster = Cluster(report)
    run = cluster.start(report)
    (form,) = cluster.forms()
    return cluster, run, form.id


def saves(cluster, id):
    form = cluster.engine.get("GetUserTaskRun", FormId.parse(id).task, UserTaskRun)
    return [event for event in form.events if event.HasField("saved")]


def texts(cluster, id):
    return [event.saved.results["text"].str for event in saves(cluster, id)]


def test_a_large_draft_can_be_saved_again_and_again():
    cluster, run, id = opened()
    for length in range(100_000, 100_020):
        cluster.save_form(id, {"text": "x" * length}, user="ada")
    cluster.answer({"pin": "1234"}, "ada", id=id)
    assert run.result == 100_019


def test_each_save_still_names_its_user_and_its_caller():
    cluster, _, id = opened()
    for user in ("ada", "bob"):
        with cluster.called_by("portal"):
            cluster.save_form(id, {"text": f"by {user}"}, user=user)
    assert [(event.saved.user_id, event.caller) for event in saves(cluster, id)] == [
        ("ada", "portal"),
        ("bob", "portal"),
    ]
    assert texts(cluster, id) == ["", "by bob"]


def test_saving_the_asterisks_does_not_reveal_the_secret_of_a_colleague():
    cluster, _, id = opened()
    for user, pin in (("ada", "replaced"), ("ada", "1234"), ("bob", "*****"), ("bob", "*****")):
        with cluster.called_by(user):
            cluster.save_form(id, {"text": user, "pin": pin}, user=user)
    for user, pin in (("ada", "1234"), ("bob", "*****")):
        with cluster.called_by(user):
            assert cluster.form(id).values["pin"] == pin
    assert [list(event.saved.results) for event in saves(cluster, id)[:-1]] == [[], ["pin"], []]


def test_a_secret_that_was_left_empty_is_empty_for_a_colleague():
    cluster, _, id = opened()
    for pin, shown in (("", ""), (None, None), ("1234", "*****")):
        with cluster.called_by("ada"):
            cluster.save_form(id, {"pin": pin}, user="ada")
        with cluster.called_by("bob"):
            assert cluster.form(id).values == {"pin": shown}


def test_the_first_save_after_the_upgrade_drops_all_earlier_drafts():
    cluster, _, id = opened()
    cluster.engine.view.put(version.KEY, keys.number(7))
    for text in "ab":
        cluster.save_form(id, {"text": text}, user="ada")
    assert texts(cluster, id) == ["a", "b"]
    cluster.engine.call("konik.RaiseVersion", RaiseVersion(version=8))
    cluster.save_form(id, {"text": "c"}, user="ada")
    assert texts(cluster, id) == ["", "", "c"]


def test_the_form_of_a_builder_workflow_keeps_every_draft():
    cluster = workshop.Cluster()
    cluster.call("PutUserTaskDef", PutUserTaskDefRequest(name="report"))
    cluster.put_workflow(lambda wf: wf.assign_user_task("report", user_group="clerks"))
    cluster.start("run", "wf")
    id = cluster.get("ListForms", ListFormsRequest(), FormList).results[0].id
    for text in "ab":
        request = SaveUserTaskRunProgressRequest(user_task_run_id=id, user_id="ada", results={"text": {"str": text}})
        form = cluster.call("SaveUserTaskRunProgress", request, UserTaskRun)
    assert [event.saved.results["text"].str for event in form.events[-2:]] == ["a", "b"]
