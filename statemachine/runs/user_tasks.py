"""UserTaskRuns: their assignee, their events, their cancellation, and their timed actions."""

from collections.abc import Iterable, Iterator, Mapping
from copy import deepcopy

from konik.api.pb.enums_pb2 import INT, RUNNING
from konik.api.pb.expressions_pb2 import TaskNode, UTActionTrigger, VariableAssignment
from konik.api.pb.ids_pb2 import UserTaskRunId
from konik.api.pb.internal_pb2 import Timer, UserTaskAction
from konik.api.pb.task_run_pb2 import TaskRun
from konik.api.pb.user_task_pb2 import (
    ASSIGNED,
    CANCELLED,
    UNASSIGNED,
    GuestGrant,
    UserTaskEvent,
    UserTaskRun,
    UserTaskRunStatus,
)
from konik.api.programs.steps.forms import folded
from konik.statemachine import version
from konik.statemachine.context import Context, Reader
from konik.statemachine.meta import guest_links, signatures
from konik.statemachine.plan.compiled import fresh_task_run
from konik.statemachine.rejection import Rejection, failed_precondition, not_found
from konik.statemachine.runs import dispatch, escalations, link_renewals, siblings, votes, wf_runs
from konik.statemachine.runs.failures import NodeFailure
from konik.statemachine.runs.incidents import forms as stuck_forms
from konik.statemachine.runs.node_type import At, at_node, start_ms
from konik.statemachine.runs.tasks import changes, creation, task_runs
from konik.statemachine.runs.variables import Scope
from konik.statemachine.storage import keys
from konik.statemachine.storage.encoding import milliseconds, set_timestamp
from konik.statemachine.storage.tables import USER_TASK_RUNS, user_task_run_key
from konik.statemachine.timing import timers
from konik.statemachine.values.casts import to_text
from konik.statemachine.values.errors import EvaluationError
from konik.statemachine.values.expressions.evaluate import evaluate
from konik.statemachine.values.text import json_text
from konik.statemachine.values.text.json_text import Json
from konik.statemachine.values.value import is_null, kind

FIRST_EPOCH = 1
"""The epoch of a form that has been assigned once, on arrival."""

OPEN: frozenset[UserTaskRunStatus] = frozenset((UNASSIGNED, ASSIGNED))


def find(reader: Reader, id: UserTaskRunId) -> UserTaskRun | None:
    return reader.load(USER_TASK_RUNS, user_task_run_key(reader.tenant, id))


def require(context: Context, id: UserTaskRunId) -> UserTaskRun:
    """Loads a UserTaskRun for a command. Raises NOT_FOUND, or FAILED_PRECONDITION if it was erased."""
    found = find(context, id)
    if found is None:
        raise not_found(f"Couldn't find UserTaskRun {id.user_task_guid}")
    if found.is_erased:
        raise failed_precondition("the form's run was erased, so the form can no longer change")
    return found


def save(context: Context, task: UserTaskRun) -> None:
    context.save(USER_TASK_RUNS, user_task_run_key(context.tenant, task.id), task)
    siblings.on_saved(context, task)
    if task.status not in OPEN:
        stuck_forms.leave(context, task)


def add_event(context: Context, task: UserTaskRun) -> UserTaskEvent:
    """Appends an event with the current time. The caller fills in its content."""
    event = task.events.add()
    set_timestamp(event.time, context.now_ms)
    return event


def set_assignee(context: Context, task: UserTaskRun, user_id: str | None, user_group: str | None) -> None:
    """Sets the task's user and group. None clears the field. Either of them takes the form from its guest."""
    stuck_forms.leave(context, task)
    assigned = add_event(context, task).assigned
    assigned.SetInParent()
    for field, new in (("user_id", user_id), ("user_group", user_group)):
        if task.HasField(field):
            setattr(assigned, f"old_{field}", getattr(task, field))
        if new is None:
            task.ClearField(field)
        else:
            setattr(task, field, new)
            setattr(assigned, f"new_{field}", new)
    if user_id is not None or user_group is not None:
        task.ClearField("guest")
    assigned.new_guest = task.guest
    task.epoch += 1
    task.status = UNASSIGNED if user_id is None and not task.guest else ASSIGNED


def correct_assignee(context: Context, task: UserTaskRun, user_id: str | None, user_group: str | None) -> None:
    """Replaces the assignment that the workflow has made. One that a person has made since then stays."""
    if task.epoch == FIRST_EPOCH and (task.user_id, task.user_group) != (user_id or "", user_group or ""):
        set_assignee(context, task, user_id, user_group)
        task.epoch = FIRST_EPOCH


def first_guest(form: UserTaskRun) -> str:
    """Returns the address that the workflow has named, or the empty string."""
    return form.events[0].assigned.new_guest


def drop_draft(form: UserTaskRun, unless_by_guest: str = "") -> None:
    """Removes the values of all saves, unless this guest has made the latest one."""
    saves = [event.saved for event in form.events if event.HasField("saved")]
    if not (unless_by_guest and saves and folded(saves[-1].guest) == folded(unless_by_guest)):
        for results in (form.results, *(save.results for save in saves)):
            results.clear()


def is_part_of_answer(form: UserTaskRun, number: int) -> bool:
    """An answer first assigns the form to its user."""
    event, following = form.events[number], form.events[number + 1 : number + 2]
    return not event.reason and any(
        later.HasField("completed") and (later.time, later.caller) == (event.time, event.caller) for later in following
    )


def cancel(context: Context, task: UserTaskRun) -> None:
    """Ends the task without a result. Its graph node fails when the thread next runs."""
    task.status = CANCELLED
    add_event(context, task).cancelled.message = "UserTaskRun was cancelled"
    save(context, task)


def delays_ms(at: At, hook: UTActionTrigger.UTHook) -> Iterator[tuple[int, int]]:
    """Yields the index and the delay of each action for that hook. Raises EvaluationError if a delay is not an INT."""
    for number, action in enumerate(at.plan.node.user_task.actions):
        if action.hook == hook and not action.is_notification:
            delay = evaluate(action.delay_seconds, Scope(at.run, at.thread))
            if kind(delay) != INT:
                raise EvaluationError("the delay of an action must be an INT")
            yield number, delay.int * 1000


def schedule_actions(at: At, task: UserTaskRun, delays: Iterable[tuple[int, int]]) -> None:
    """Starts the timers of the actions that `delays_ms` has given."""
    for number, delay_ms in delays:
        if at.waited_ms and delay_ms <= at.waited_ms:
            continue  # It was due for the form that this one replaces.
        _start_action(at, task, number, task.epoch, at.run.now_ms - at.waited_ms + delay_ms)


def resume_actions(at: At, task: UserTaskRun, delays: Iterable[tuple[int, int]], closed_ms: int) -> None:
    """Like `schedule_actions`, for a form that continues one which was closed then. Overdue actions happen at once."""
    for number, delay_ms in delays:
        if (due_ms := start_ms(at.node_run) + delay_ms) > closed_ms:
            _start_action(at, task, number, FIRST_EPOCH, due_ms)


def move_reminders(at: At, old_ms: Mapping[int, int], new_ms: Mapping[int, int]) -> None:
    """Replaces the timers of the ON_ARRIVAL actions that are still to come. The mappings have due times by index."""
    task = require(at.run.context, at.node_run.user_task.user_task_run_id)
    for number, due_ms in old_ms.items():
        if due_ms > at.run.now_ms:
            timers.stop(at.run.context, due_ms, _timer_owner(at, task, number, FIRST_EPOCH))
    for number, due_ms in new_ms.items():
        if due_ms > at.run.now_ms:
            _start_action(at, task, number, FIRST_EPOCH, due_ms)


def change_reminders(at: At, task: UserTaskRun, *, is_reassigned: bool) -> None:
    """Gives the unfinished reminders the options of the node's actions. They have started in order of delay."""
    scope = Scope(at.run, at.thread)
    started = [each.task_executed for each in task.events if each.HasField("task_executed")]
    actions = [each for each in at.plan.node.user_task.actions if started and each.HasField("task")]
    timed = [each for each in actions if not each.is_notification]
    timed.sort(key=lambda each: evaluate(each.delay_seconds, scope).int)
    pairs = list(zip((each for each in started if not each.is_notification), timed, strict=False))
    pairs += [(each, action) for action in _notification(at) for each in started if each.is_notification]
    for sent, action in pairs:
        reminder, node = task_runs.find(at.run.context, sent.task_run), action.task.task
        if reminder and reminder.task_run.status in task_runs.OPEN and reminder.task_def == node.task_def_id.name:
            wanted = fresh_task_run(node, at.node_run.wf_spec_id)
            creation.fill_route(at.run, wanted, node, scope)
            if is_reassigned and not sent.is_notification and changes.is_unseen(reminder):
                _address(reminder.task_run, task)
            changes.apply(reminder, wanted)


def _address(reminder: TaskRun, task: UserTaskRun) -> None:
    trigger = reminder.source.user_task_trigger
    for field in ("user_id", "user_group"):
        trigger.ClearField(field)
        if task.HasField(field):
            setattr(trigger, field, getattr(task, field))


def _start_action(at: At, task: UserTaskRun, number: int, epoch: int, due_ms: int) -> None:
    subject = UserTaskAction(node_run_id=at.node_run.id, action=number, epoch=epoch)
    if version.INCARNATIONS.is_active(at.run.context.txn):
        subject.user_task_guid = task.id.user_task_guid
    timer = Timer(user_task_action=subject, subject_created_ms=milliseconds(task.scheduled_time))
    timers.start(at.run.context, due_ms, _timer_owner(at, task, number, epoch), timer)


def _timer_owner(at: At, task: UserTaskRun, number: int, epoch: int) -> bytes:
    return user_task_run_key(at.run.context.tenant, task.id) + keys.number(number) + keys.number(epoch)


def assign(at: At, task: UserTaskRun, user_id: str | None, user_group: str | None) -> None:
    """Assigns a stored task as the transaction's caller, and sends the notification."""
    hand_over(at, task, user_id, user_group)
    notify(at, task, at.run.context.principal)


def hand_over(at: At, task: UserTaskRun, user_id: str | None, user_group: str | None) -> None:
    """Assigns the task. If it has a new user, also schedules the node's ON_TASK_ASSIGNED actions."""
    has_new_user = user_id is not None and user_id != (task.user_id if task.HasField("user_id") else None)
    set_assignee(at.run.context, task, user_id, user_group)
    if has_new_user:
        try:
            schedule_actions(at, task, delays_ms(at, UTActionTrigger.ON_TASK_ASSIGNED))
        except EvaluationError:
            pass  # The assignment stands even if a delay is invalid.
    save(at.run.context, task)


def escalate(at: At, task: UserTaskRun) -> bool:
    """Carries out the escalations that are due, and returns whether they have assigned the task."""
    if (assignee := escalations.advance(at, task)) is not None:
        hand_over(at, task, *assignee)
        task.events[-1].assigned.is_escalation = version.COMPLETE_HISTORY.is_active(at.run.context.txn)
    save(at.run.context, task)
    return assignee is not None


def notify(at: At, task: UserTaskRun, caller: str = "") -> None:
    """Starts the task that tells of the current assignment, if the node has one. It is treated like a reminder."""
    for action in _notification(at):
        _start_task(at, task, action, caller)


def review_link(at: At, task: UserTaskRun) -> None:
    """Sends the guest of an open form a new link if the latest one has expired."""
    if link_renewals.review(at, task):
        notify(at, task)


@stuck_forms.REVIEW_LINK.on_receipt()
def _on_link_attempted(context: Context, id: UserTaskRunId) -> None:
    if (found := _guests_form(context, id)) is not None:
        review_link(*found)


@stuck_forms.RESEND_LINK.on_receipt()
def _on_link_rescued(context: Context, id: UserTaskRunId) -> None:
    if (found := _guests_form(context, id)) is not None:
        at, task = found
        stuck_forms.leave(context, task)
        notify(at, task)


def _guests_form(context: Context, id: UserTaskRunId) -> tuple[At, UserTaskRun] | None:
    """Returns the form with the position of its thread, or None if it has closed or has left its guest."""
    task = find(context, id)
    if task is None or task.status not in OPEN or not task.guest:
        return None
    at = at_node(context, task.node_run_id)
    return None if at is None else (at, task)


def _with_assignment(context: Context, task: UserTaskRun, call: TaskNode, caller: str) -> TaskNode:
    """Returns the call with the form's `Assignment` as its first argument."""
    named = shared_form(context, task)
    id = keys.wf_run_text(task.id.wf_run_id), named.id.user_task_guid, str(milliseconds(named.scheduled_time))
    assignment: dict[str, Json] = {
        "id": "~".join(id),  # As `FormId` in the SDK writes it.
        "title": task.title,
        "user": task.user_id or task.guest or None,
        "group": task.user_group or None,
        "caller": caller,
    }
    if task.guest:
        assignment["url"] = guest_links.BLANK
    filled = deepcopy(call)
    filled.variables[0].CopyFrom(VariableAssignment(literal_value=json_text.to_value(assignment)))
    return filled


def guest_grant(reader: Reader, task: UserTaskRun, expiry_ms: int = 0) -> GuestGrant:
    """Returns the grant for the guest who has the form now."""
    return GuestGrant(
        tenant=reader.tenant,
        user_task_run_id=task.id,
        scheduled_ms=milliseconds(task.scheduled_time),
        epoch=task.epoch,
        address_digest=guest_links.address_digest(signatures.secret(reader.txn) or b"", task.guest),
        expiry_ms=expiry_ms,
    )


def shared_form(context: Context, task: UserTaskRun) -> UserTaskRun:
    """Returns the form that stands for a whole vote in notifications and new comments."""
    if not version.WHOLE_VOTES.is_active(context.txn):
        return task
    return votes.first_seat(context, task)


def _notification(at: At) -> list[UTActionTrigger]:
    """A node has one at most."""
    return [each for each in at.plan.node.user_task.actions if each.is_notification]


def text(assignment: VariableAssignment, scope: Scope) -> str | None:
    """Evaluates the assignment to a string, or to None for NULL."""
    value = evaluate(assignment, scope)
    return None if is_null(value) else to_text(value)


@timers.on("user_task_action", wf_run_of=lambda action: action.node_run_id.wf_run_id)
def _on_action_due(context: Context, subject: UserTaskAction, created_ms: int) -> None:
    at = at_node(context, subject.node_run_id)
    if at is None or not at.node_run.user_task.HasField("user_task_run_id") or at.node_run.status != RUNNING:
        return
    task = find(context, at.node_run.user_task.user_task_run_id)
    # The scheduled time tells this form from that of a later run with the same id.
    if task is None or task.status not in OPEN or milliseconds(task.scheduled_time) != created_ms:
        return
    # A timer from before version 3 has no guid.
    if subject.user_task_guid not in ("", task.id.user_task_guid):
        return
    if subject.is_escalation:
        if escalate(at, task):
            notify(at, task)
        return
    if subject.is_link_expiry:
        review_link(at, task)
        return
    if subject.action >= len(at.plan.node.user_task.actions):  # The timer was overdue when the run migrated.
        return
    action = at.plan.node.user_task.actions[subject.action]
    match action.WhichOneof("action"):
        case "task" if not action.is_notification:  # A migration can put one in the place of an overdue reminder.
            assignments = (event for event in reversed(task.events) if event.HasField("assigned"))
            _start_task(at, task, action, next(assignments, UserTaskEvent()).caller)
        case "reassign":
            _reassign(at, task, action, subject.epoch)
        case "cancel":
            cancel(context, task)
            wf_runs.wake_thread(context, at.node_run.id)


def _start_task(at: At, task: UserTaskRun, action: UTActionTrigger, caller: str = "") -> None:
    """Schedules a reminder task for the current assignee. Its outcome does not affect the WfRun."""
    if siblings.is_spare(at.run.context, task):
        return
    takes_assignment = action.is_notification or action.takes_assignment
    call = _with_assignment(at.run.context, task, action.task.task, caller) if takes_assignment else action.task.task
    reminder = fresh_task_run(call, at.node_run.wf_spec_id)
    reminder.id.task_guid = f"ut-{task.id.user_task_guid}-{len(task.events)}{at.run.guid_suffix(call)}"
    trigger = reminder.source.user_task_trigger
    trigger.node_run_id.CopyFrom(at.node_run.id)
    trigger.user_task_event_number = len(task.events)
    _address(reminder, task)
    if takes_assignment and task.guest:
        trigger.guest_grant.CopyFrom(guest_grant(at.run.context, task))
        reminder.masked = True  # Its errors and its log could quote the link.
    try:
        creation.create(at.run, reminder, call, Scope(at.run, at.thread), may_be_paused=True)
    except NodeFailure, EvaluationError, Rejection:
        if action.is_notification and task.guest and at.run.plan.reports_stuck_forms:
            link_renewals.report(at, task, f"{call.task_def_id.name} could not be started")
        return
    executed = add_event(at.run.context, task).task_executed
    executed.task_run.CopyFrom(reminder.id)
    executed.is_notification = action.is_notification
    save(at.run.context, task)


def _reassign(at: At, task: UserTaskRun, action: UTActionTrigger, epoch: int) -> None:
    """Reassigns a task that its user has held for too long, unless it was assigned again since the timer started."""
    if task.status != ASSIGNED or task.epoch != epoch:
        return
    scope, to = Scope(at.run, at.thread), action.reassign
    try:
        user_id = text(to.user_id, scope) if to.HasField("user_id") else None
        user_group = text(to.user_group, scope) if to.HasField("user_group") else None
    except EvaluationError as error:
        id = at.node_run.id
        reason = f"the user task could not be given to anybody else: {error}"
        dispatch.fail_node_run(at.run.context, id.wf_run_id, id.thread_run_number, id.position, reason)
        return
    if user_id is not None or user_group is not None:
        assign(at, task, user_id, user_group)
