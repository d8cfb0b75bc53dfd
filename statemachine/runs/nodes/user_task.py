"""USER_TASK: waits until a person has completed a form."""

from collections.abc import Iterable
from typing import Any, Final, NamedTuple

from konik.api.pb.expressions_pb2 import UTActionTrigger
from konik.api.pb.user_task_pb2 import CANCELLED, DONE, UserTaskRun
from konik.api.pb.values_pb2 import VariableValue
from konik.api.programs.steps.forms import Assignee, check_guest
from konik.api.programs.steps.kinds import Kind
from konik.statemachine import version
from konik.statemachine.runs import escalations, form_options, form_successors, four_eyes, user_tasks
from konik.statemachine.runs.failures import NodeFailure
from konik.statemachine.runs.form_successors import Predecessor
from konik.statemachine.runs.node_type import At, NodeType, register
from konik.statemachine.runs.user_tasks import OPEN, text
from konik.statemachine.runs.variables import Scope
from konik.statemachine.storage.encoding import set_timestamp
from konik.statemachine.storage.tables import USER_TASK_RUNS, user_task_run_key
from konik.statemachine.values.errors import EvaluationError
from konik.statemachine.values.text import json_text


def _arguments(at: At) -> tuple[str | None, str | None, str | None]:
    """Returns the user, the group and the notes. Raises NodeFailure."""
    user_id, user_group, notes = _evaluated(at)
    if user_id is None and user_group is None and not at.plan.node.user_task.HasField("guest"):
        raise NodeFailure("VAR_ERROR", "Invalid user task assignment")
    if user_id is not None and not user_id.strip():
        raise NodeFailure("VAR_ERROR", "Invalid user task assignment. UserId can't be empty")
    if user_group is not None and not user_group.strip():
        raise NodeFailure("VAR_ERROR", "Invalid group task assignment. UserGroup can't be empty")
    return user_id, user_group, notes


class Question(NamedTuple):
    """A form that has its content, and is not stored yet."""

    task: UserTaskRun
    assignee: Assignee


def _arrive(at: At) -> None:
    open_form(at, question(at), None)


def question(at: At) -> Question:
    node = at.plan.node.user_task
    user_id, user_group, notes = _arguments(at)
    task = UserTaskRun(node_run_id=at.node_run.id, notes=notes)
    task.id.wf_run_id.CopyFrom(at.run.wf_run.id)
    task.id.user_task_guid = at.run.guid(at.node_run.id)
    task.user_task_def_id.name = node.user_task_def_name
    task.user_task_def_id.version = node.user_task_def_version
    set_timestamp(task.scheduled_time, at.run.now_ms)
    form_options.fill(at, task)
    if user_id is None and user_group is None:
        task.guest = form_options.string(at, node.guest) or ""
        check_guest(task.guest, form_options.invalid_option)
    four_eyes.of(at.run.context, task).check_user(user_id or task.guest, form_options.invalid_option)
    return Question(task, (user_id, user_group))


def open_form(at: At, asked: Question, earlier: Predecessor | None) -> None:
    """Opens a form whose times start now."""
    task = asked.task
    escalations.plan(at, task)
    delays = _delays(at)
    user_tasks.hand_over(at, task, *asked.assignee)
    user_tasks.escalate(at, task)
    user_tasks.schedule_actions(at, task, delays)
    _store(at, task, earlier)
    user_tasks.notify(at, task)


def continue_form(at: At, asked: Question, earlier: Predecessor, closed_ms: int) -> None:
    """Opens a form whose times continue those of its predecessor. Programs must see the time `start_ms`."""
    task = asked.task
    task.scheduled_time.CopyFrom(earlier.form.scheduled_time)
    task.escalations.extend(escalation for escalation in earlier.form.escalations if escalation.is_done)
    escalations.plan(at, task)
    delays = _delays(at)
    user_tasks.hand_over(at, task, *asked.assignee)
    user_tasks.resume_actions(at, task, delays, closed_ms)
    _store(at, task, earlier)
    user_tasks.escalate(at, task)  # An overdue escalation replaces the inherited claim.
    user_tasks.notify(at, task)


def _store(at: At, task: UserTaskRun, earlier: Predecessor | None) -> None:
    context = at.run.context
    context.create(USER_TASK_RUNS, user_task_run_key(context.tenant, task.id), task)
    at.node_run.user_task.user_task_run_id.CopyFrom(task.id)
    at.run.save_node_run(at.node_run)
    form_successors.inherit(at, task, earlier)


def _delays(at: At) -> Iterable[tuple[int, int]]:
    """A `@workflow` evaluates them before its form is stored, so that an error leaves no form in an inbox."""
    delays = user_tasks.delays_ms(at, UTActionTrigger.ON_ARRIVAL)
    if not version.UNOPENED_FORMS.is_active(at.run.context.txn):
        return delays
    return list(delays) if at.run.plan.semantics.has_codec else delays


def change(at: At) -> None:
    """Gives an open form the fields, the assignee and the timed actions of the node to which its run migrates."""
    task = _task(at)
    if task.status not in OPEN:
        return
    task.user_task_def_id.version = at.plan.node.user_task.user_task_def_version
    form_options.hide(at, task)
    assignee = task.user_id, task.user_group
    user_tasks.correct_assignee(at.run.context, task, *_arguments(at)[:2])
    if is_reassigned := assignee != (task.user_id, task.user_group):
        four_eyes.of(at.run.context, task).check_user(task.user_id, form_options.invalid_option)
    user_tasks.change_reminders(at, task, is_reassigned=is_reassigned)
    escalations.plan(at, task)
    if user_tasks.escalate(at, task) or is_reassigned:
        user_tasks.notify(at, task)
    else:
        user_tasks.review_link(at, task)  # The form may now outlast its link.


def _evaluated(at: At) -> list[str | None]:
    node, scope = at.plan.node.user_task, Scope(at.run, at.thread)
    try:
        fields = ("user_id", "user_group", "notes")
        return [text(getattr(node, field), scope) if node.HasField(field) else None for field in fields]
    except EvaluationError as error:
        raise NodeFailure("VAR_SUB_ERROR", f"Invalid variables when creating UserTaskRun: {error}") from error


def _task(at: At) -> UserTaskRun:
    context, id = at.run.context, at.node_run.user_task.user_task_run_id
    return context.load_existing(USER_TASK_RUNS, user_task_run_key(context.tenant, id))


def _proceed(at: At) -> bool:
    task = at.work = _task(at)
    if task.status == CANCELLED:
        raise NodeFailure(cancellation_name(at), "User task cancelled")
    return task.status == DONE


def cancellation_name(at: At) -> str:
    """Returns the name of the failure that a cancellation raises. Raises EvaluationError."""
    node = at.plan.node.user_task
    name = None
    if node.HasField("on_cancellation_exception_name"):
        name = text(node.on_cancellation_exception_name, Scope(at.run, at.thread))
    # As on LittleHorse, a NULL or blank name counts as none.
    return name if name and name.strip() else "USER_TASK_CANCELLED"


def _results(at: At) -> VariableValue:
    results: Any = at.work.results
    return json_text.to_value({field: json_text.from_value(results[field]) for field in sorted(results)})


def _stop(at: At) -> bool:
    """Cancels the open UserTaskRun, so that nobody works on it for a halted thread."""
    if at.node_run.user_task.HasField("user_task_run_id"):
        task = _task(at)
        if task.status in OPEN:
            user_tasks.cancel(at.run.context, task)
    return True


USER_TASK_NODE: Final = register(
    NodeType(Kind.USER_TASK, arrive=_arrive, proceed=_proceed, output=_results, can_halt=_stop)
)
