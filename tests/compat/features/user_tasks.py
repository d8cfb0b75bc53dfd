"""User tasks: forms that people take, fill in, talk about or lose."""

from collections.abc import Callable

from littlehorse.workflow import UserTaskOutput, WorkflowThread

from tests.compat.catalogue import shows
from tests.compat.filling import request
from tests.compat.story import Story

FORM = {"wf_run_id": "run", "user_task_guid": "0-1"}


def office(
    lh: Story,
    change: Callable[[WorkflowThread, UserTaskOutput], object] = lambda wf, form: None,
    user_id: str | None = None,
    user_group: str | None = "finance",
) -> None:
    """Somebody has to approve something, before it is paid; `change` says what else becomes of the form."""

    def entrypoint(wf: WorkflowThread) -> None:
        form = wf.assign_user_task("approval", user_id, user_group)
        change(wf, form)
        wf.execute("pay", form)

    lh.user_task_def("approval", "approved:BOOL", "reason:STR?")
    lh.task_def("pay", "form:JSON_OBJ")
    lh.task_def("remind", "who:STR")
    lh.workflow(entrypoint)
    lh.run()


@shows("execution 7.9", "tasks-and-events 6.1", "tasks-and-events 6.2", "tasks-and-events 7", "tasks-and-events 8")
def somebody_of_a_group_takes_a_form_and_fills_it_in(lh: Story) -> None:
    office(lh)
    lh.ask("AssignUserTaskRun", user_task_run_id=FORM, user_id="ada", user_group="finance")
    lh.ask("GetUserTaskRun", **FORM)
    lh.ask("CompleteUserTaskRun", user_task_run_id=FORM, user_id="ada", results={"approved": True, "reason": "why not"})
    lh.do("pay")


@shows(
    "execution 7.9",
    own="An interrupt cancels an open user task, and its thread then fails with USER_TASK_CANCELLED. "
    "LittleHorse cancels it too, but the thread waits forever.",
)
def an_interrupt_arrives_at_an_open_user_task(lh: Story) -> None:
    lh.event_def("call")
    office(lh, lambda wf, form: wf.add_interrupt_handler("call", lambda handler: handler.execute("remind", "ada")))
    lh.event("call")
    lh.do("remind")


@shows("tasks-and-events 8")
def whoever_completes_a_form_has_it_then(lh: Story) -> None:
    office(lh, user_id="ada")
    lh.ask("CompleteUserTaskRun", user_task_run_id=FORM, user_id="bob", results={"approved": False})
    lh.ask("CompleteUserTaskRun", user_task_run_id=FORM, user_id="eve", results={"approved": True})


@shows("tasks-and-events 8", "tasks-and-events 19")
def a_form_that_is_filled_in_wrongly_is_refused(lh: Story) -> None:
    office(lh)
    lh.own_words |= {"[approved] are mandatory fields", "is not defined in UserTask schema or has different type"}
    for results in ({"reason": "why not"}, {"approved": "yes"}, {"approved": True, "colour": "red"}):
        lh.ask("CompleteUserTaskRun", user_task_run_id=FORM, user_id="ada", results=results)
    unknown = {"wf_run_id": "run", "user_task_guid": "7-7"}
    lh.ask("CompleteUserTaskRun", user_task_run_id=unknown, user_id="ada", results={"approved": True})


@shows("tasks-and-events 6.4", "tasks-and-events 7")
def who_has_a_form_keeps_it_unless_it_is_taken_away(lh: Story) -> None:
    office(lh, user_id="ada")
    lh.ask("AssignUserTaskRun", user_task_run_id=FORM, user_id="bob")
    lh.ask("AssignUserTaskRun", user_task_run_id=FORM, user_id="bob", override_claim=True)


@shows("tasks-and-events 7", "tasks-and-events 19")
def a_form_is_given_to_somebody(lh: Story) -> None:
    office(lh)
    lh.own_words |= {"UserId can't be empty", "UserGroup can't be empty"}
    lh.ask("AssignUserTaskRun", user_task_run_id=FORM, user_id=" ")
    lh.ask("AssignUserTaskRun", user_task_run_id=FORM, user_group="")
    lh.ask("AssignUserTaskRun", user_task_run_id=FORM)
    lh.ask("AssignUserTaskRun", user_task_run_id={"wf_run_id": "run", "user_task_guid": "7-7"}, user_id="ada")


@shows("tasks-and-events 9", "execution 7.9")
def a_cancelled_form_fails_the_run(lh: Story) -> None:
    office(lh)
    lh.ask("CancelUserTaskRun", user_task_run_id=FORM)
    lh.ask("AssignUserTaskRun", user_task_run_id=FORM, user_id="ada")
    lh.ask("CancelUserTaskRun", user_task_run_id={"wf_run_id": "run", "user_task_guid": "7-7"})


@shows("tasks-and-events 9", "execution 8.4")
def a_cancelled_form_is_made_up_for(lh: Story) -> None:
    def entrypoint(wf: WorkflowThread) -> None:
        form = wf.assign_user_task("approval", "ada").with_on_cancellation_exception("nobody-cares")
        wf.handle_exception(form, lambda handler: handler.execute("remind", "boss"), "nobody-cares")

    lh.user_task_def("approval", "approved:BOOL")
    lh.task_def("remind", "who:STR")
    lh.workflow(entrypoint)
    lh.run()
    lh.ask("CancelUserTaskRun", user_task_run_id=FORM)
    lh.do("remind")


@shows("tasks-and-events 10.1")
def unfinished_work_is_kept(lh: Story) -> None:
    office(lh, user_id="ada")
    lh.own_words.add("another user")
    lh.ask("SaveUserTaskRunProgress", user_task_run_id=FORM, user_id="bob", results={"reason": "late"})
    lh.ask("SaveUserTaskRunProgress", user_task_run_id=FORM, user_id="bob", results={"reason": "late"}, policy=1)
    lh.ask("SaveUserTaskRunProgress", user_task_run_id=FORM, user_id="ada", results={"reason": "too late"})
    lh.ask("CompleteUserTaskRun", user_task_run_id=FORM, user_id="ada", results={"approved": True})
    lh.ask("SaveUserTaskRunProgress", user_task_run_id=FORM, user_id="ada", results={})


@shows("tasks-and-events 10.2")
def people_talk_about_a_form(lh: Story) -> None:
    office(lh)
    lh.ask("PutUserTaskRunComment", user_task_run_id=FORM, user_id="ada", comment="first")
    lh.ask("PutUserTaskRunComment", user_task_run_id=FORM, user_id="bob", comment="second")
    lh.ask("EditUserTaskRunComment", user_task_run_id=FORM, user_id="ada", user_comment_id=1, comment="better")
    lh.ask("DeleteUserTaskRunComment", user_task_run_id=FORM, user_id="ada", user_comment_id=2)


@shows("tasks-and-events 10.2", "tasks-and-events 19")
def a_comment_has_to_be_there(lh: Story) -> None:
    office(lh)
    lh.ask("PutUserTaskRunComment", user_task_run_id=FORM, user_id="", comment="first")
    lh.ask("PutUserTaskRunComment", user_task_run_id=FORM, user_id="ada", comment=" ")
    lh.ask("EditUserTaskRunComment", user_task_run_id=FORM, user_id="ada", user_comment_id=3, comment="better")
    lh.ask("DeleteUserTaskRunComment", user_task_run_id=FORM, user_id="ada", user_comment_id=3)
    lh.prepare("PutUserTaskRunComment", user_task_run_id=FORM, user_id="ada", comment="first")
    lh.prepare("DeleteUserTaskRunComment", user_task_run_id=FORM, user_id="ada", user_comment_id=1)
    lh.ask("EditUserTaskRunComment", user_task_run_id=FORM, user_id="ada", user_comment_id=1, comment="better")
    lh.ask("DeleteUserTaskRunComment", user_task_run_id=FORM, user_comment_id=1)


def happened(lh: Story, times: int) -> None:
    """Waits until so many things have happened to the form."""
    form = request("GetUserTaskRun", **FORM)
    lh.until(lambda: len(lh.stub.GetUserTaskRun(form).events) >= times, f"{times} events")


@shows("tasks-and-events 11.1")
def a_reminder_goes_to_whoever_has_the_form(lh: Story) -> None:
    office(lh, lambda wf, form: wf.schedule_reminder_task(form, 1, "remind", "you"), user_id="ada")
    happened(lh, 2)
    lh.do("remind")


@shows("tasks-and-events 11.2")
def a_form_that_nobody_works_on_goes_back_to_the_group(lh: Story) -> None:
    office(lh, lambda wf, form: wf.release_to_group_on_deadline(form, 1), user_id="ada")
    happened(lh, 2)


@shows("tasks-and-events 11.2")
def a_form_is_given_to_somebody_else_in_time(lh: Story) -> None:
    office(lh, lambda wf, form: wf.reassign_user_task_on_deadline(form, 1, user_id="bob"), user_id="ada")
    happened(lh, 2)


@shows("tasks-and-events 11.3")
def a_form_is_cancelled_when_its_time_is_over(lh: Story) -> None:
    office(lh, lambda wf, form: wf.cancel_user_task_run_after(form, 1))
    lh.ends()


@shows("execution 7.9", "execution 11")
def nobody_works_for_a_run_that_was_stopped(lh: Story) -> None:
    office(lh)
    lh.ask("StopWfRun", wf_run_id="run")


@shows("execution 7.9", "tasks-and-events 6.3")
def notes_go_with_a_form(lh: Story) -> None:
    def entrypoint(wf: WorkflowThread) -> None:
        item = wf.declare_str("item")
        wf.assign_user_task("approval", wf.declare_str("boss")).with_notes(wf.format("Do we need {0}?", item))

    lh.user_task_def("approval", "approved:BOOL")
    lh.workflow(entrypoint)
    lh.run(item="tea", boss="ada")


@shows("execution 7.9", "tasks-and-events 6.3")
def a_form_for_nobody_fails_the_run(lh: Story) -> None:
    lh.own_words |= {"Invalid user task assignment", "UserId can't be empty"}
    lh.user_task_def("approval", "approved:BOOL")
    lh.workflow(lambda wf: wf.assign_user_task("approval", wf.declare_str("boss")))
    lh.run("wf", "nobody")
    lh.run("wf", "blank", boss=" ")
