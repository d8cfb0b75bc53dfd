"""Decides which incident a WfRun belongs in. Each review reads the state, so a needless one is harmless."""

from typing import Final

from konik.api.pb.enums_pb2 import ERROR
from konik.api.pb.ids_pb2 import TaskRunId, WfRunId
from konik.api.pb.incidents_pb2 import Incident, IncidentRun, Step
from konik.api.pb.node_run_pb2 import NodeRun
from konik.api.pb.task_run_pb2 import TaskRun
from konik.api.pb.wf_run_pb2 import WfRun
from konik.statemachine import messages
from konik.statemachine.context import Context
from konik.statemachine.runs import wf_runs
from konik.statemachine.runs.bulk_jobs import rescues
from konik.statemachine.runs.engine import engine_of
from konik.statemachine.runs.incidents import compensations, forms, patterns, records, steps
from konik.statemachine.runs.tasks import task_runs
from konik.statemachine.runs.wf_runs import FAILED, Run
from konik.statemachine.storage import keys
from konik.statemachine.storage.encoding import set_timestamp
from konik.statemachine.storage.tables import TASK_RUNS, task_run_key

FAILURE: Final = b"\0"
"""The cause that is the WfRun's own failure. The cause for a retried task is its encoded guid, which is not empty."""

STALL: Final = b"\3"
"""The cause of a WfRun that is stuck."""

_INTENDED: Final = frozenset(("Aborted", "Terminated"))


def is_stopped(wf_run: WfRun) -> bool:
    """Returns whether an abort or a termination has ended the run."""
    return not _INTENDED.isdisjoint(wf_run.failure.classes)


@wf_runs.REVIEW_INCIDENT.on_receipt()
def _on_wf_run_changed(context: Context, id: WfRunId) -> None:
    run = wf_runs.find(context, id)
    if run is None:
        return
    wf_run = run.wf_run
    records.leave(context, run.prefix, FAILURE)
    records.leave(context, run.prefix, STALL)
    if wf_run.status not in FAILED or is_stopped(wf_run):
        return
    origin = steps.failed(context, wf_run)
    assert origin is not None, "a failed WfRun has no NodeRun"
    step = steps.describe(context, origin)
    error_class, error = steps.failure_of(context, wf_run, origin)
    rescuable = wf_run.status == ERROR and engine_of(run.plan).is_rescuable(run.threads[0])
    member = IncidentRun(wf_run_id=id, time=wf_run.end_time, error=patterns.excerpt(error), rescuable=rescuable)
    records.join(context, FAILURE, _incident(run, Incident.FAILED, step, error, error_class), member)
    if wf_run.status == ERROR:
        rescues.on_failed(run)


@task_runs.REVIEW_INCIDENT.on_receipt()
def _on_task_run_changed(context: Context, id: TaskRunId) -> None:
    run = wf_runs.find(context, id.wf_run_id)
    if run is None:
        return
    task_run, cause = context.load(TASK_RUNS, task_run_key(context.tenant, id)), keys.rare_text(id.task_guid)
    if task_run is not None and task_run.is_failed_compensation:
        compensations.review(run, task_runs.Task(context, task_run_key(context.tenant, id), task_run))
    if task_run is not None and _sends_link(run, task_run):
        context.send(forms.REVIEW_LINK, task_run.source.user_task_trigger.guest_grant.user_task_run_id)
    attempt = steps.retried_attempt(task_run)
    # A form's reminder is a task too, but the WfRun waits for it only if a guest needs its link.
    if task_run is None or attempt is None or not (task_run.source.HasField("task_node") or _sends_link(run, task_run)):
        records.leave(context, run.prefix, cause)
        return
    error, error_class = steps.error_of(attempt, task_run, run.wf_run), next(iter(attempt.error.classes), "")
    member = IncidentRun(wf_run_id=id.wf_run_id, error=patterns.excerpt(error))
    set_timestamp(member.time, context.now_ms)
    incident = _incident(run, Incident.RETRYING, steps.describe_task(context, task_run), error, error_class)
    records.join(context, cause, incident, member)


def _sends_link(run: Run, task_run: TaskRun) -> bool:
    return task_run.source.user_task_trigger.HasField("guest_grant") and run.plan.reports_stuck_forms


def dismiss_child(context: Context, given_up: NodeRun | None) -> None:
    """Takes the failed child workflow of a NodeRun out of its incident, because a repair has given up that step.

    Nothing can continue the child any more. Its failed compensations are still owed, and keep their incidents.
    """
    if given_up is not None and given_up.wait_for_child_wf.HasField("child_wf_run_id"):
        child = wf_runs.find(context, given_up.wait_for_child_wf.child_wf_run_id)
        if child is not None and child.wf_run.status in FAILED:
            context.send(_on_given_up, child.wf_run.id)


@messages.on("DismissFailedChild", WfRunId)
def _on_given_up(context: Context, id: WfRunId) -> None:
    run = wf_runs.find(context, id)
    if run is not None and run.wf_run.status in FAILED:
        records.leave(context, run.prefix, FAILURE)
        dismiss_child(context, steps.failed(context, run.wf_run))


def lost_lock(thread: int) -> bytes:
    """Returns the cause of a thread whose lock others may have held in the middle of its block."""
    return b"\7" + keys.number(thread)


def on_stall(run: Run, step: NodeRun, reason: str, cause: bytes = STALL) -> None:
    """Records that the run is stuck at this step."""
    member = IncidentRun(wf_run_id=run.wf_run.id, error=reason)
    set_timestamp(member.time, run.now_ms)
    incident = _incident(run, Incident.STUCK, steps.describe(run.context, step), reason, "")
    records.join(run.context, cause, incident, member)


def _incident(run: Run, state: Incident.State, step: Step, error: str, error_class: str) -> Incident:
    pattern = patterns.pattern(error, error_class)
    return Incident(wf_spec_name=run.wf_run.wf_spec_id.name, state=state, step=step, pattern=pattern)
