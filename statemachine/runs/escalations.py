"""The escalations of a form, and its due time.

They are evaluated when the form opens, and stored with it. One timer runs for the next of them.
"""

from konik.api.pb.internal_pb2 import Timer, UserTaskAction
from konik.api.pb.user_task_pb2 import UserTaskEscalation, UserTaskRun
from konik.api.pb.wf_spec_pb2 import UserTaskEscalationDef
from konik.api.programs.steps.forms import Assignee, checked_escalation
from konik.statemachine import limits, version
from konik.statemachine.context import Context
from konik.statemachine.runs import four_eyes, siblings, votes
from konik.statemachine.runs.form_options import invalid_option, string
from konik.statemachine.runs.node_type import At, end_times_ms, start_ms
from konik.statemachine.runs.variables import Scope
from konik.statemachine.storage.encoding import milliseconds, set_timestamp
from konik.statemachine.storage.tables import user_task_run_key
from konik.statemachine.timing import timers
from konik.statemachine.values.expressions.evaluate import evaluate


def plan(at: At, form: UserTaskRun) -> None:
    """Gives the form the node's escalations. After a migration, those up to the last one that it had count as done."""
    if (replaced := _next(form)) is not None:
        timers.stop(at.run.context, milliseconds(replaced.time), user_task_run_key(at.run.context.tenant, form.id))
    done_ms = max((milliseconds(each.time) for each in form.escalations if each.is_done), default=-1)
    planned = [_evaluated(at, each) for each in at.plan.node.user_task.escalations]
    del form.escalations[:]
    form.ClearField("given_due_time")
    if at.plan.node.user_task.HasField("due"):
        due = evaluate(at.plan.node.user_task.due, Scope(at.run, at.thread))
        set_timestamp(form.given_due_time, min(max(milliseconds(due.utc_timestamp), 0), limits.TIME_MS_MAX))
    for each in sorted(planned, key=lambda each: milliseconds(each.time)):
        each.is_done = milliseconds(each.time) <= done_ms
        form.escalations.append(each)


def _evaluated(at: At, given: UserTaskEscalationDef) -> UserTaskEscalation:
    user, group = checked_escalation((string(at, name) for name in (given.user_id, given.user_group)), invalid_option)
    found = UserTaskEscalation(user_id=user, user_group=group)
    delay_ms = max(evaluate(given.delay_seconds, Scope(at.run, at.thread)).int, 0) * 1000
    set_timestamp(found.time, min(start_ms(at.node_run) + delay_ms, limits.TIME_MS_MAX))
    return found


def advance(at: At, form: UserTaskRun) -> Assignee | None:
    """Marks the escalations that are due as done, and returns whom the last one names. Also sets the due time.

    A user who must not answer is left out, so an escalation that names nobody else leaves the form where it is.
    """
    context, assignee = at.run.context, None
    if not version.FORM_OPTIONS.is_active(context.txn):
        return None
    ends_ms = end_times_ms(at.node_run)
    while (due := _next(form)) is not None and all(milliseconds(due.time) < each for each in ends_ms):
        if milliseconds(due.time) > context.now_ms:
            _start_timer(at, form, milliseconds(due.time))
            form.due_time.CopyFrom(form.given_due_time if form.HasField("given_due_time") else due.time)
            return assignee
        due.is_done = True
        assignee = four_eyes.of(context, form).allowed(_user_of(context, form, due), due.user_group) or assignee
    form.ClearField("due_time")
    if form.HasField("given_due_time"):
        form.due_time.CopyFrom(form.given_due_time)
    elif ends_ms:
        set_timestamp(form.due_time, max(min(ends_ms), 0))
    elif form.escalations and version.KEPT_WORK.is_active(context.txn):
        form.due_time.CopyFrom(form.escalations[-1].time)
    return assignee


def _user_of(context: Context, form: UserTaskRun, due: UserTaskEscalation) -> str | None:
    """A person can answer only one form with a `distinct` key, so the escalation leaves its user out of the others.

    If it names no group, the other seats of a vote stay as they are. It then takes no claim away while a seat is free.
    """
    if not version.SINGLE_SEATS.is_active(context.txn):
        return due.user_id
    if not form.distinct or not due.user_id or votes.is_seat_of(form, due.user_id):
        return due.user_id
    spares_claim = siblings.is_taken(form, due.user_id) and not due.user_group
    others = siblings.of_users(context, form, [due.user_id, ""] if spares_claim else [due.user_id])
    return None if any(other.id != form.id for other in others) else due.user_id


def _next(form: UserTaskRun) -> UserTaskEscalation | None:
    return next((each for each in form.escalations if not each.is_done), None)


def _start_timer(at: At, form: UserTaskRun, due_ms: int) -> None:
    subject = UserTaskAction(node_run_id=at.node_run.id, user_task_guid=form.id.user_task_guid, is_escalation=True)
    timer = Timer(user_task_action=subject, subject_created_ms=milliseconds(form.scheduled_time))
    timers.start(at.run.context, due_ms, user_task_run_key(at.run.context.tenant, form.id), timer)
