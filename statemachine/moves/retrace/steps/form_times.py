"""Compares the times of an open form that have passed with those that the new code gives it."""

from collections import Counter
from collections.abc import Iterable, Iterator, Sequence
from typing import NamedTuple

from konik.api.pb.repairs_pb2 import Finding
from konik.api.pb.retracing_pb2 import TraceCursor
from konik.api.programs.steps.kinds import Kind
from konik.statemachine import version
from konik.statemachine.engines.python.kernel import requests
from konik.statemachine.engines.python.kernel.requests import Alarm, Request
from konik.statemachine.moves.retrace.tracing import findings
from konik.statemachine.moves.retrace.tracing.history import PastStep
from konik.statemachine.plan.compiled import NodePlan
from konik.statemachine.plan.labels import label
from konik.statemachine.runs.wf_runs import TERMINAL


class Timed(NamedTuple):
    """A step in one version."""

    step: NodePlan
    alarms: Sequence[TraceCursor.Alarm]


def effects(alarms: Iterable[TraceCursor.Alarm]) -> list[tuple[int, int, bytes]]:
    """The place of a reminder in its list matters only among those that are due together."""
    return [(alarm.due_ms, alarm.kind, alarm.call) for alarm in sorted(alarms, key=lambda alarm: alarm.due_ms)]


def repeated_reminders(old: Timed, new: Timed, now_ms: int) -> Iterator[Finding]:
    """Finds the reminders that were sent, and that the new code has yet to send."""

    def tasks(form: Timed, *, is_sent: bool) -> Counter[str]:
        actions = form.step.node.user_task.actions
        reminders = (alarm for alarm in form.alarms if alarm.kind == Alarm.REMINDER)
        alarms = (alarm for alarm in reminders if (alarm.due_ms <= now_ms) == is_sent)
        return Counter(actions[alarm.action].task.task.task_def_id.name for alarm in alarms)

    early = tasks(old, is_sent=True) - tasks(new, is_sent=True)
    for name in early & (tasks(new, is_sent=False) - tasks(old, is_sent=False)):
        yield findings.reminded(new.step, name)


def of_reopened(record: PastStep, step: NodePlan, old: Request | None, new: Request) -> Iterator[Finding]:
    """A form that opens again as the same question keeps its start, so its times need the usual consents."""
    if not version.REOPENED_FORMS.is_active(record.run.context.txn):
        return
    if old is None or step.kind != Kind.USER_TASK or record.node_run.status in TERMINAL:
        return
    if label(step.node) != label(record.plan.node) or _data(record.plan, old) != _data(step, new):
        return
    now_ms = record.run.now_ms
    if _passed(old, now_ms) != _passed(new, now_ms):
        yield findings.timing(step)
    yield from repeated_reminders(Timed(record.plan, old.alarms), Timed(step, new.alarms), now_ms)


def _data(step: NodePlan, request: Request) -> list[object]:
    """Returns the values of `show` and `initial`."""
    form = step.node.user_task
    arguments = zip(requests.given(step), request.arguments, strict=False)
    return [value for given, value in arguments if given.WhichOneof("source") and given in (form.shown, form.initial)]


def _passed(request: Request, now_ms: int) -> list[tuple[int, int, bytes]]:
    """The new form sends its own notification, and a reminder's arguments often have the corrected title."""
    alarms = (alarm for alarm in request.alarms if alarm.due_ms <= now_ms and alarm.kind != Alarm.NOTIFICATION)
    return sorted((alarm.due_ms, alarm.kind, b"" if alarm.kind == Alarm.REMINDER else alarm.call) for alarm in alarms)
