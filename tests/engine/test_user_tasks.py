"""User tasks: forms that people take, talk about, fill in or lose, and what the clock does to them meanwhile."""

from typing import Any

import pytest
from littlehorse.workflow import WorkflowThread

from konik.api.pb.enums_pb2 import BOOL, STR
from konik.api.pb.ids_pb2 import UserTaskDefId, UserTaskRunId, WfRunId
from konik.api.pb.queries_pb2 import (
    ListUserTaskRunRequest,
    SearchUserTaskDefRequest,
    SearchUserTaskRunRequest,
    UserTaskDefIdList,
    UserTaskRunIdList,
    UserTaskRunList,
)
from konik.api.pb.run_requests_pb2 import ResumeWfRunRequest, StopWfRunRequest
from konik.api.pb.user_task_pb2 import (
    AssignUserTaskRunRequest,
    CancelUserTaskRunRequest,
    CompleteUserTaskRunRequest,
    DeleteUserTaskRunCommentRequest,
    EditUserTaskRunCommentRequest,
    PutUserTaskRunCommentRequest,
    SaveUserTaskRunProgressRequest,
    UserTaskDef,
    UserTaskRun,
    UserTaskRunStatus,
)
from konik.api.pb.user_task_requests_pb2 import (
    DeleteUserTaskDefRequest,
    GetLatestUserTaskDefRequest,
    PutUserTaskDefRequest,
)
from konik.api.pb.values_pb2 import VariableValue
from konik.statemachine.rejection import Code
from konik.testing.engine import Refused
from tests.engine.reading import last_failure, node_run, status_of, task_run
from tests.engine.workshop import Cluster, value

FORM = PutUserTaskDefRequest(name="approval")
FORM.fields.add(name="approved", type=BOOL, required=True)
FORM.fields.add(name="reason", type=STR)

ID = UserTaskRunId(wf_run_id=WfRunId(id="run"), user_task_guid="0-1")


@pytest.fixture
def office(cluster: Cluster) -> Cluster:
    """Knows the form `approval` and the tasks `remind` and `pay`."""
    cluster.call("PutUserTaskDef", FORM)
    cluster.put_task_def("remind", "who:STR")
    cluster.put_task_def("pay", "form:JSON_OBJ")
    return cluster


def approving(change: Any = None, **who: Any) -> Any:
    """Asks for an approval, then pays; `change` adds actions of the user task."""

    def workflow(thread: WorkflowThread) -> None:
        form = thread.assign_user_task("approval", **({"user_group": "finance"} | who))
        if change is not None:
            change(thread, form)
        thread.execute("pay", form)

    return workflow


def task(cluster: Cluster) -> UserTaskRun:
    found: UserTaskRun = cluster.get("GetUserTaskRun", ID, UserTaskRun)
    return found


def status(cluster: Cluster) -> str:
    return UserTaskRunStatus.Name(task(cluster).status)


def happened(cluster: Cluster) -> list[str]:
    return [event.WhichOneof("event") or "" for event in task(cluster).events]


def assign(cluster: Cluster, override: bool = False, **to: str) -> None:
    cluster.call("AssignUserTaskRun", AssignUserTaskRunRequest(user_task_run_id=ID, override_claim=override, **to))


def completion(user_id: str = "ada", **results: Any) -> CompleteUserTaskRunRequest:
    given = {field: value(of) for field, of in results.items()}
    return CompleteUserTaskRunRequest(user_task_run_id=ID, user_id=user_id, results=given)


def test_somebody_of_a_group_takes_a_form_and_fills_it_in(office: Cluster) -> None:
    office.put_workflow(approving())
    office.start()
    assert (status(office), task(office).epoch) == ("UNASSIGNED", 1)
    assign(office, user_id="ada", user_group="finance")
    office.call("CompleteUserTaskRun", completion(approved=True))
    assert (status(office), happened(office)) == ("DONE", ["assigned", "assigned", "completed"])
    paying = office.poll("pay")
    assert paying is not None and paying.variables[0].value.json_obj == '{"approved":true}'
    office.call("CompleteUserTaskRun", completion(approved=False))
    assert task(office).results["approved"].bool, "what is completed stays as it is"


def test_whoever_completes_a_form_has_it_then(office: Cluster) -> None:
    office.put_workflow(approving(user_id="ada"))
    office.start()
    office.call("CompleteUserTaskRun", completion("bob", approved=True))
    assert (task(office).user_id, happened(office)[-2:]) == ("bob", ["assigned", "completed"])


@pytest.mark.parametrize(
    ("results", "reason"),
    [
        ({"reason": "why not"}, "[approved] are mandatory fields"),
        ({"approved": "yes"}, "Field [name = approved] is not defined"),
        ({"approved": None}, "Field [name = approved] is not defined"),
        ({"approved": True, "colour": "red"}, "Field [name = colour] is not defined"),
    ],
)
def test_a_form_that_is_filled_in_wrongly_is_not_taken(office: Cluster, results: Any, reason: str) -> None:
    office.put_workflow(approving())
    office.start()
    refused = office.refusal("CompleteUserTaskRun", completion(**results))
    assert (refused.code, reason in refused.message) == (Code.INVALID_ARGUMENT, True)
    assert happened(office) == ["assigned"]


def test_who_has_a_form_keeps_it_unless_it_is_taken_away(office: Cluster) -> None:
    office.put_workflow(approving(user_id="ada"))
    office.start()
    taking = AssignUserTaskRunRequest(user_task_run_id=ID, user_id="bob")
    assert office.refusal("AssignUserTaskRun", taking).code is Code.FAILED_PRECONDITION
    assign(office, override=True, user_id="bob")
    assert task(office).events[-1].assigned.old_user_id == "ada"
    assert not task(office).HasField("user_group"), "whoever is not named loses it"


@pytest.mark.parametrize(
    ("to", "reason"),
    [
        ({"user_id": " "}, "UserId can't be empty"),
        ({"user_group": ""}, "UserGroup can't be empty"),
        ({}, "Must specify"),
    ],
)
def test_a_form_is_given_to_somebody(office: Cluster, to: dict[str, str], reason: str) -> None:
    office.put_workflow(approving())
    office.start()
    refused = office.refusal("AssignUserTaskRun", AssignUserTaskRunRequest(user_task_run_id=ID, **to))
    assert (refused.code, reason in refused.message) == (Code.INVALID_ARGUMENT, True)


def test_unfinished_work_is_kept(office: Cluster) -> None:
    office.put_workflow(approving(user_id="ada"))
    office.start()
    progress = SaveUserTaskRunProgressRequest(user_task_run_id=ID, user_id="bob", results={"reason": value("late")})
    refused = office.refusal("SaveUserTaskRunProgress", progress)
    assert (refused.code, "another user" in refused.message) == (Code.FAILED_PRECONDITION, True)
    progress.policy = SaveUserTaskRunProgressRequest.IGNORE_CLAIM
    office.call("SaveUserTaskRunProgress", progress)
    assert task(office).user_id == "ada"
    office.call("CompleteUserTaskRun", completion(approved=True))
    assert set(task(office).results) == {"reason", "approved"}


def test_a_result_that_is_no_value_is_not_taken(office: Cluster) -> None:
    office.put_workflow(approving())
    office.start()
    broken = SaveUserTaskRunProgressRequest(user_task_run_id=ID, results={"list": VariableValue(json_arr="[1,")})
    assert office.refusal("SaveUserTaskRunProgress", broken).code is Code.INVALID_ARGUMENT
    assert happened(office) == ["assigned"]


def test_people_talk_about_a_form(office: Cluster) -> None:
    office.put_workflow(approving())
    office.start()
    for text in ("first", "second"):
        office.call(
            "PutUserTaskRunComment", PutUserTaskRunCommentRequest(user_task_run_id=ID, user_id="ada", comment=text)
        )
    edit = EditUserTaskRunCommentRequest(user_task_run_id=ID, user_id="bob", user_comment_id=2, comment="better")
    office.call("EditUserTaskRunComment", edit)
    delete = DeleteUserTaskRunCommentRequest(user_task_run_id=ID, user_id="ada", user_comment_id=2)
    office.call("DeleteUserTaskRunComment", delete)
    assert happened(office) == ["assigned", "comment_added", "comment_added", "comment_edited", "comment_deleted"]
    assert office.refusal("DeleteUserTaskRunComment", delete).code is Code.FAILED_PRECONDITION
    assert office.refusal("EditUserTaskRunComment", edit).code is Code.FAILED_PRECONDITION
    edit.user_comment_id = 3
    assert office.refusal("EditUserTaskRunComment", edit).code is Code.NOT_FOUND


def test_a_cancelled_form_fails_its_node_under_the_name_that_the_workflow_has_for_it(office: Cluster) -> None:
    def named(thread: WorkflowThread, form: Any) -> None:
        form.with_on_cancellation_exception("nobody-cares")
        thread.handle_exception(form, lambda handler: handler.execute("remind", "boss"), "nobody-cares")

    office.put_workflow(approving(named))
    office.start()
    for _ in range(2):
        office.call("CancelUserTaskRun", CancelUserTaskRunRequest(user_task_run_id=ID))
    assert happened(office) == ["assigned", "cancelled"]
    assert last_failure(office, 0, 1).failure_name == "nobody-cares"
    office.do("remind")
    office.put_workflow(approving())
    office.start("plain")
    plain = UserTaskRunId(wf_run_id=WfRunId(id="plain"), user_task_guid="0-1")
    office.call("CancelUserTaskRun", CancelUserTaskRunRequest(user_task_run_id=plain))
    assert (last_failure(office, 0, 1, "plain").failure_name, status_of(office, "plain")) == (
        "USER_TASK_CANCELLED",
        "ERROR",
    )


def test_nobody_works_for_a_run_that_was_stopped(office: Cluster) -> None:
    office.put_workflow(approving())
    office.start()
    office.call("StopWfRun", StopWfRunRequest(wf_run_id=WfRunId(id="run")))
    assert status(office) == "CANCELLED"
    office.call("ResumeWfRun", ResumeWfRunRequest(wf_run_id=WfRunId(id="run")))
    assert last_failure(office, 0, 1).failure_name == "USER_TASK_CANCELLED"


def test_a_reminder_goes_to_whoever_has_the_form_by_then(office: Cluster) -> None:
    office.put_workflow(approving(lambda thread, form: thread.schedule_reminder_task(form, 60, "remind", "you")))
    office.start()
    assign(office, user_id="ada")
    office.wait(59)
    assert office.poll("remind") is None
    office.wait(1)
    reminder = office.delivered(0)
    assert reminder is not None
    assert (reminder.source.user_task_trigger.user_id, reminder.task_run_id.task_guid) == ("ada", "ut-0-1-2")
    assert task_run(office, "ut-0-1-2").timeout_seconds == 60
    office.fail(reminder)
    assert (happened(office)[-1], status_of(office)) == ("task_executed", "RUNNING")


def test_a_form_that_nobody_works_on_goes_back_to_the_group(office: Cluster) -> None:
    office.put_workflow(approving(lambda thread, form: thread.release_to_group_on_deadline(form, 60), user_id="ada"))
    office.start()
    office.wait(30)
    assign(office, override=True, user_id="bob", user_group="finance")
    office.wait(30)
    assert task(office).user_id == "bob", "the deadline of ada does not count for bob"
    office.wait(30)
    assert (status(office), task(office).user_group) == ("UNASSIGNED", "finance")


def test_a_form_is_cancelled_when_its_time_is_over(office: Cluster) -> None:
    office.put_workflow(approving(lambda thread, form: thread.cancel_user_task_run_after(form, 60)))
    office.start()
    office.wait(60)
    assert (status(office), status_of(office)) == ("CANCELLED", "ERROR")


@pytest.mark.parametrize(
    ("who", "name", "message"),
    [
        ({"user_group": " "}, "VAR_ERROR", "Invalid group task assignment. UserGroup can't be empty"),
        ({"user_group": None, "user_id": ""}, "VAR_ERROR", "Invalid user task assignment. UserId can't be empty"),
        ({"user_group": None, "user_id": None}, "VAR_ERROR", "Invalid user task assignment"),
    ],
)
def test_a_form_for_nobody_fails_its_node(office: Cluster, who: Any, name: str, message: str) -> None:
    def workflow(thread: WorkflowThread) -> None:
        given = {field: thread.declare_str(field.replace("_", "-")) for field in who}
        thread.assign_user_task("approval", **given)

    office.put_workflow(workflow)
    office.start(**{field.replace("_", "-"): of for field, of in who.items()})
    failure = last_failure(office, 0, 1)
    assert (failure.failure_name, failure.message) == (name, message)
    assert not node_run(office, 0, 1).user_task.HasField("user_task_run_id")


def test_forms_are_found_by_whoever_has_them(office: Cluster) -> None:
    office.put_workflow(approving(user_id="ada"))
    office.start("first")
    office.start("second")

    def found(**criteria: Any) -> list[str]:
        request = SearchUserTaskRunRequest(**criteria)
        results: UserTaskRunIdList = office.get("SearchUserTaskRun", request, UserTaskRunIdList)
        return [id.wf_run_id.id for id in results.results]

    assert found(user_id="ada") == found(user_id="ada", user_group="finance", status="ASSIGNED") == ["first", "second"]
    assert found(user_id="bob") == found(user_id="ada", status="DONE") == []
    with pytest.raises(Refused, match="at least one search criteria"):
        found()
    request = ListUserTaskRunRequest(wf_run_id=WfRunId(id="first"))
    listed: UserTaskRunList = office.get("ListUserTaskRuns", request, UserTaskRunList)
    assert [task.user_id for task in listed.results] == ["ada"]


def test_a_changed_form_is_another_version_and_old_workflows_keep_theirs(office: Cluster) -> None:
    office.put_workflow(approving())
    changed = PutUserTaskDefRequest()
    changed.CopyFrom(FORM)
    assert office.call("PutUserTaskDef", FORM, UserTaskDef).version == 0
    del changed.fields[0]
    assert office.call("PutUserTaskDef", changed, UserTaskDef).version == 1
    latest: UserTaskDef = office.get("GetLatestUserTaskDef", GetLatestUserTaskDefRequest(name="approval"), UserTaskDef)
    assert latest.version == 1
    ids: UserTaskDefIdList = office.get("SearchUserTaskDef", SearchUserTaskDefRequest(prefix="app"), UserTaskDefIdList)
    assert [id.version for id in ids.results] == [0, 1]
    office.start()
    assert task(office).user_task_def_id.version == 0
    office.call("DeleteUserTaskDef", DeleteUserTaskDefRequest(id=UserTaskDefId(name="approval")))
    assert office.refusal("CompleteUserTaskRun", completion(approved=True)).code is Code.FAILED_PRECONDITION
    changed.fields.add(name="reason")
    assert "two fields called reason" in office.refusal("PutUserTaskDef", changed).message


def test_an_answer_with_the_forms_time_reaches_no_other_form_and_can_only_be_repeated(office: Cluster) -> None:
    office.put_workflow(approving())
    office.start()
    yes, no, stale = (completion(approved=each) for each in (True, False, True))
    for request, earlier_ms in ((yes, 0), (no, 0), (stale, 1)):
        request.scheduled_time.FromMilliseconds(task(office).scheduled_time.ToMilliseconds() - earlier_ms)
    assert office.refusal("CompleteUserTaskRun", stale).code is Code.NOT_FOUND
    for _ in range(2):
        office.call("CompleteUserTaskRun", yes)
    assert office.refusal("CompleteUserTaskRun", no).code is Code.FAILED_PRECONDITION
    assert happened(office).count("completed") == 1
