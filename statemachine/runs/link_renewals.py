"""Ensures that a guest has a working link, or that one is on its way, or else that the run is in an incident.

Konik stores no link. It reads what the guest has from the calls of the `notify` task since the form's last assignment.
A reminder with another task also gets a link, but does not count, because it may write to somebody else.
"""

from collections.abc import Iterator
from typing import Final

from konik.api.pb.enums_pb2 import TASK_SUCCESS
from konik.api.pb.internal_pb2 import Timer, UserTaskAction
from konik.api.pb.task_run_pb2 import TaskRun
from konik.api.pb.user_task_pb2 import UserTaskRun
from konik.statemachine import limits
from konik.statemachine.meta import guest_links
from konik.statemachine.runs import four_eyes
from konik.statemachine.runs.incidents import forms, steps
from konik.statemachine.runs.node_type import At, end_times_ms
from konik.statemachine.runs.tasks.task_runs import OPEN
from konik.statemachine.storage.encoding import milliseconds
from konik.statemachine.storage.tables import TASK_RUNS, task_run_key, user_task_run_key
from konik.statemachine.timing import timers

_TIMER: Final = b"\xff"
"""It sorts after the form's other timers, so that a reminder at the same time makes the renewal unnecessary."""

_ADVICE: Final = "Rescue the incident to send a new link, or reassign the form"


def review(at: At, form: UserTaskRun) -> bool:
    """Updates the timer and the incident of an open form. Returns whether the caller must send a new link.

    It reads only the state, so a needless review is harmless.
    """
    if not form.guest or not at.run.plan.reports_stuck_forms:
        return False
    if four_eyes.of(at.run.context, form).refusal([form.guest]):
        return False  # No link would help, and the run is already in an incident.
    calls = list(_calls(at, form))
    sent = [call for call in calls if call.status == TASK_SUCCESS]
    expiry_ms = max(map(guest_links.expiry_ms, sent), default=0)
    if expiry_ms > at.run.now_ms:
        forms.leave(at.run.context, form)
        _start_timer(at, form, expiry_ms)
        return False
    if any(call.status in OPEN for call in calls):
        forms.leave(at.run.context, form)
        return False
    if calls and calls[0].status != TASK_SUCCESS and milliseconds(calls[0].attempts[-1].end_time) >= expiry_ms:
        _, error = steps.final_error_of(calls[0], at.run.wf_run)
        report(at, form, f"{calls[0].task_def_id.name} has failed with {error}")
        return False
    if len(sent) >= limits.GUEST_LINKS_MAX:
        report(at, form, "the last of many has expired unused")
        return False
    return True


def report(at: At, form: UserTaskRun, reason: str) -> None:
    forms.join(at, form, f"the guest has no working link, because {reason}. {_ADVICE}", rescuable=True)


def _calls(at: At, form: UserTaskRun) -> Iterator[TaskRun]:
    """Yields the calls that send a link to the current guest, the latest first."""
    context = at.run.context
    senders = [action.task.task.task_def_id.name for action in at.plan.node.user_task.actions if action.is_notification]
    for event in reversed(form.events):
        if event.HasField("assigned"):
            return
        if not event.HasField("task_executed"):
            continue
        call = context.load(TASK_RUNS, task_run_key(context.tenant, event.task_executed.task_run))
        if call is None or not call.source.user_task_trigger.HasField("guest_grant"):
            continue
        if event.task_executed.is_notification or call.task_def_id.name in senders:
            yield call


def _start_timer(at: At, form: UserTaskRun, expiry_ms: int) -> None:
    """A link that lasts until the form's deadline needs no successor."""
    if any(end_ms <= expiry_ms for end_ms in end_times_ms(at.node_run)):
        return
    subject = UserTaskAction(node_run_id=at.node_run.id, user_task_guid=form.id.user_task_guid, is_link_expiry=True)
    timer = Timer(user_task_action=subject, subject_created_ms=milliseconds(form.scheduled_time))
    timers.start(at.run.context, expiry_ms, user_task_run_key(at.run.context.tenant, form.id) + _TIMER, timer)
