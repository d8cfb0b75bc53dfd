"""Erases one stored part of a run. A part that is not listed here is removed, as by a deletion."""

from collections.abc import Callable
from typing import Any, Final

from google.protobuf.message import Message

from konik.api.pb.enums_pb2 import TASK_RUNNING
from konik.api.pb.external_event_pb2 import ExternalEvent
from konik.api.pb.ids_pb2 import CorrelatedEventId
from konik.api.pb.node_run_pb2 import NodeRun
from konik.api.pb.run_actions_pb2 import RunAction
from konik.api.pb.task_run_pb2 import TaskRun
from konik.api.pb.user_task_pb2 import UserTaskRun
from konik.statemachine.commands.erasure import copies, decisions, event_keys
from konik.statemachine.commands.erasure.fields import strip
from konik.statemachine.runs import deletion, siblings, user_tasks
from konik.statemachine.runs.tasks import attempts
from konik.statemachine.runs.tasks.task_runs import Task
from konik.statemachine.runs.wf_runs import Run
from konik.statemachine.storage import keys
from konik.statemachine.storage.tables import PARTS, task_run_key

UNCHANGED: Final = (
    keys.PART_WF_RUN,
    keys.PART_TIMER,
    keys.PART_EVENTS_THROWN,
    keys.PART_LATEST_TWIN,
    keys.FAILED_THREADS,
)
"""The starts of the keys that stay as they are. The WfRun is stripped first, and the others have ids and numbers."""

_ABOUT_CODE: Final = (RunAction.SET, RunAction.REWOUND, RunAction.MIGRATED)
"""Their `detail` names variables, a step or a version."""


def erase(run: Run, key: bytes, raw: bytes) -> None:
    """It can be repeated, because the erasures of a run and of its parent can overlap."""
    context, rest = run.context, key.removeprefix(run.prefix)
    if rest.startswith(UNCHANGED):
        return
    part = rest[:1]
    if part not in STRIPPED or (part == keys.PART_ACTION and RunAction.FromString(raw).kind == RunAction.STAGE):
        deletion.remove_part(context, part, key, raw)
        if part == keys.PART_KEPT_GUARD:
            _forget_key(run, CorrelatedEventId.FromString(raw))
        return
    stored = context.load_existing(PARTS[part], key)
    STRIPPED[part](run, stored)
    context.reindex(key)


def _strip_thread(run: Run, thread: Message) -> None:
    strip(thread)


def _strip_step(run: Run, step: NodeRun) -> None:
    deletion.stop_waiting(run.context, step)
    if (wait := step.external_event).HasField("correlation_key"):
        _forget_key(run, CorrelatedEventId(key=wait.correlation_key, external_event_def_id=wait.external_event_def_id))
    strip(step)


def _forget_key(run: Run, id: CorrelatedEventId) -> None:
    copies.on_wait_erased(run.context, id, run.wf_run.id)
    event_keys.on_key_erased(run.context, id, run.wf_run.id)


def _strip_call(run: Run, call: TaskRun) -> None:
    """A reminder, or the task of a terminated run, can still be open. Its report would bring a value back."""
    task = Task(run.context, task_run_key(run.context.tenant, call.id), call)
    attempts.cancel(task)
    if call.status == TASK_RUNNING:
        attempts.abandon(task)
    run.context.flush()  # The call leaves the lists of its queue while it still has the queue's name.
    dropped = 0 if (first := call.attempts[0]).HasField("schedule_time") else first.log_output.int
    strip(call)
    if dropped:  # See `runs/tasks/history.py`.
        first.log_output.int = dropped


def _strip_form(run: Run, form: UserTaskRun) -> None:
    if form.is_erased:
        return
    if form.status in user_tasks.OPEN:
        user_tasks.cancel(run.context, form)
    kept = decisions.of(run, form)
    distinct = form.distinct if siblings.is_seat(form) else ""  # That of a vote is random.
    strip(form)
    form.is_erased = True
    form.distinct = distinct
    for name, value in kept.items():
        form.results[name].CopyFrom(value)


def _strip_event(run: Run, event: ExternalEvent) -> None:
    reason = "the reason was erased" if event.dropped_reason else ""
    if not event.claimed:
        reason = "the run finished before it received the event"
    strip(event)
    event.claimed = True
    event.dropped_reason = reason


def _strip_action(run: Run, action: RunAction) -> None:
    detail = action.detail if action.kind in _ABOUT_CODE else ""
    strip(action)
    action.detail = detail


STRIPPED: Final[dict[bytes, Callable[[Run, Any], None]]] = {
    keys.PART_NODE_RUN: _strip_step,
    keys.PART_INACTIVE_THREAD_RUN: _strip_thread,
    keys.PART_TASK_RUN: _strip_call,
    keys.PART_USER_TASK_RUN: _strip_form,
    keys.PART_EXTERNAL_EVENT: _strip_event,
    keys.PART_ACTION: _strip_action,
}
"""The parts that stay with the fields in `fields.py`."""
