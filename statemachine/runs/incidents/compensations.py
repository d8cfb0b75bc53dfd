"""The incidents of compensations that have failed, and their retries.

The thread has continued with its other compensations, and usually the run has ended. A retry therefore moves no thread:
it adds attempts to the same TaskRun, which keeps its idempotency key and checkpoints. `TaskRun.is_failed_compensation`
marks such a TaskRun, and keeps `steps_kept` from dropping it. Retention waits until the run has no such TaskRun
and no such incident.
"""

from itertools import islice
from typing import Final

from konik.api.pb.enums_pb2 import COMPLETED, HALTED, TASK_SUCCESS
from konik.api.pb.ids_pb2 import NodeRunId, TaskRunId
from konik.api.pb.incidents_pb2 import Incident, IncidentRun, ResolveIncidentRequest, Step
from konik.api.pb.internal_pb2 import IncidentAction
from konik.api.pb.node_run_pb2 import Failure, Repair
from konik.api.pb.task_run_pb2 import TaskRun
from konik.statemachine import limits, messages, version
from konik.statemachine.context import Context
from konik.statemachine.rejection import failed_precondition
from konik.statemachine.runs import repairs, wf_runs
from konik.statemachine.runs.bulk_jobs import rescues
from konik.statemachine.runs.incidents import patterns, records, steps
from konik.statemachine.runs.node_type import At
from konik.statemachine.runs.tasks import attempts, task_runs
from konik.statemachine.runs.tasks.task_runs import OPEN, Task
from konik.statemachine.runs.wf_runs import Run
from konik.statemachine.storage import keys
from konik.statemachine.storage.encoding import set_timestamp

_CAUSE: Final = b"\x02"
"""The cause for a failed compensation continues with the guid of its task. No guid starts with this byte."""


def on_failed(at: At, failure: Failure) -> None:
    """Puts the run into an incident. A compensation that could not start has no TaskRun, and cannot be retried."""
    run, id = at.run, at.node_run.task.task_run_id
    if not version.COMPENSATION_INCIDENTS.is_active(run.context.txn) or "Terminated" in failure.classes:
        return
    if not at.node_run.task.HasField("task_run_id"):
        step = steps.describe(run.context, at.node_run)
        _join(run, run.guid(at.node_run.id), step, failure.message, "", rescuable=False)
    elif (task := task_runs.find(run.context, id)) is not None and _has_failed(task):
        task.task_run.is_failed_compensation = True
        task.save()
        run.wf_run.compensations_unresolved += 1
        run.save()
        review(run, task)


def is_owed(run: Run) -> bool:
    """Returns whether a compensation of the run has failed, and has neither succeeded nor been dismissed since."""
    if not run.wf_run.compensations_failed:
        return False
    causes = run.prefix + keys.PART_INCIDENT_CAUSE + _CAUSE
    return run.wf_run.compensations_unresolved > 0 or run.context.txn.first(causes, keys.after(causes)) is not None


def _delete_if_overdue(run: Run) -> None:
    """The deletion checks again whether a compensation is owed."""
    if run.wf_run.is_overdue_for_deletion:
        run.context.send(wf_runs.DELETE_WITH_CHILDREN, NodeRunId(wf_run_id=run.wf_run.id))


def _has_failed(task: Task) -> bool:
    return task.task_run.status not in (*OPEN, TASK_SUCCESS) and not task.task_run.cancelled


def review(run: Run, task: Task) -> None:
    """Records the outcome of a marked TaskRun, if it has one."""
    task_run = task.task_run
    if task_run.status == TASK_SUCCESS:
        _record_success(run, task)
        _resolve(run, task)
    elif task_run.cancelled and task_run.status not in OPEN:  # Its run was terminated during the retry.
        _resolve(run, task)
    elif _has_failed(task):
        error_class, error = steps.final_error_of(task_run, run.wf_run)
        _join(
            run, task_run.id.task_guid, steps.describe_task(run.context, task_run), error, error_class, rescuable=True
        )


def _join(run: Run, guid: str, step: Step, error: str, error_class: str, *, rescuable: bool) -> None:
    step.is_failed_compensation, step.label = True, f"undo {step.label}"
    pattern = patterns.pattern(error, error_class)
    incident = Incident(wf_spec_name=run.wf_run.wf_spec_id.name, state=Incident.FAILED, step=step, pattern=pattern)
    member = IncidentRun(wf_run_id=run.wf_run.id, error=patterns.excerpt(error), rescuable=rescuable)
    set_timestamp(member.time, run.now_ms)
    records.join(run.context, _CAUSE + keys.rare_text(guid), incident, member)
    rescues.on_failed(run, is_compensation=True)


def _record_success(run: Run, task: Task) -> None:
    """Corrects the run's list and history. The TaskRun keeps the attempts that have failed."""
    wf_run, id = run.wf_run, task.task_run.source.task_node.node_run_id
    wf_run.compensations_failed -= 1
    wf_run.compensations_succeeded += 1
    for listed in wf_run.compensations:
        if (listed.thread_run_number, listed.node_run_position) == (id.thread_run_number, id.position):
            listed.succeeded = True
            listed.ClearField("failure")
    run.save()
    if (node_run := run.find_node_run(id.thread_run_number, id.position)) is not None:
        node_run.status = COMPLETED
        node_run.ClearField("failures")
        node_run.ClearField("error_message")
        set_timestamp(node_run.end_time, run.now_ms)
        run.save_node_run(node_run)


def _resolve(run: Run, task: Task) -> None:
    task.task_run.ClearField("is_failed_compensation")
    task.save()
    id = task.task_run.source.task_node.node_run_id
    if run.find_node_run(id.thread_run_number, id.position) is None:
        run.context.send(task_runs.DROP, task.task_run.id)
    run.wf_run.compensations_unresolved -= 1
    run.save()
    _delete_if_overdue(run)


def refuse_retry_after_rewind(run: Run) -> None:
    """Raises FAILED_PRECONDITION while a rewind whose compensation has failed keeps the run paused.

    A paused run starts no attempt. The retry would start at the resume, and could undo the step that is repeated then.
    """
    if run.wf_run.status != HALTED or not version.FAITHFUL_REPAIRS.is_active(run.context.txn):
        return
    abandoned_from = run.node_run(run.threads[0]).continuation.replaces_from
    failed = (each for each in run.wf_run.compensations if not each.succeeded and not each.thread_run_number)
    if abandoned_from and any(each.node_run_position >= abandoned_from for each in failed):
        raise failed_precondition(
            "the run is paused after a rewind, so its compensation would run concurrently with the repeated steps. "
            "Undo the effect by hand, dismiss the incident with `konik incidents abort`, and resume the run"
        )


def retry_all(run: Run) -> None:
    """Retries the run's failed compensations in all incidents. Raises FAILED_PRECONDITION if it has none."""
    id, causes = keys.wf_run_text(run.wf_run.id), run.prefix + keys.PART_INCIDENT_CAUSE + _CAUSE
    has_failed = run.context.txn.first(causes, keys.after(causes)) is not None
    if not run.wf_run.compensations_unresolved:
        cannot = "could not start, so there is no call to repeat; undo it by hand"
        problem = f"has a compensation that {cannot}" if has_failed else "has no failed compensation to retry"
        raise failed_precondition(f"WfRun {id} {problem}")
    if not has_failed:
        raise failed_precondition(f"the failed compensations of WfRun {id} are already being retried")
    refuse_retry_after_rewind(run)
    request = ResolveIncidentRequest(action=ResolveIncidentRequest.RESCUE)
    run.context.send(act, IncidentAction(wf_run_id=run.wf_run.id, request=request))


@messages.on("ActOnFailedCompensations", IncidentAction)
def act(context: Context, action: IncidentAction) -> None:
    """Retries or dismisses the run's compensations in portions: those of the request's incident, or else all."""
    causes = keys.wf_run(context.tenant, action.wf_run_id) + keys.PART_INCIDENT_CAUSE + _CAUSE
    portion = list(islice(context.scan(causes + action.begin, keys.after(causes)), limits.DROPPED_PER_TRANSACTION_MAX))
    handler = _on_retry if action.request.action == ResolveIncidentRequest.RESCUE else _on_dismissed
    for key, id in portion:
        if action.request.id in ("", id.decode()):
            context.send(handler, TaskRunId(wf_run_id=action.wf_run_id, task_guid=keys.shown(key.removeprefix(causes))))
    if len(portion) == limits.DROPPED_PER_TRANSACTION_MAX:
        rest = IncidentAction()
        rest.CopyFrom(action)
        rest.begin = portion[-1][0].removeprefix(causes) + b"\0"
        context.send(act, rest)


@messages.on("RetryFailedCompensation", TaskRunId)
def _on_retry(context: Context, id: TaskRunId) -> None:
    run, task = wf_runs.find(context, id.wf_run_id), task_runs.find(context, id)
    # The message may arrive after another retry has reopened the TaskRun, or after the run was deleted.
    if run is not None and task is not None and task.task_run.is_failed_compensation and _has_failed(task):
        records.leave(context, run.prefix, _CAUSE + keys.rare_text(id.task_guid))
        _take_locks(task.task_run)
        attempts.reopen(task)
        task.save()
        task_runs.review_incident(context, id)
        if (node_run := run.find_node_run(task.node_run_id.thread_run_number, task.node_run_id.position)) is not None:
            repairs.record(run, node_run, Repair(kind=Repair.RESCUE))


def _take_locks(task_run: TaskRun) -> None:
    """A paused run cannot lend its locks to the retry, because that starts only when the run continues too."""
    own = [each for each in task_run.permits if each not in task_run.locks]
    task_run.ClearField("permits")
    task_run.permits.extend([*task_run.locks, *own])


@messages.on("DismissFailedCompensation", TaskRunId)
def _on_dismissed(context: Context, id: TaskRunId) -> None:
    run, task = wf_runs.find(context, id.wf_run_id), task_runs.find(context, id)
    if run is not None:
        records.leave(context, run.prefix, _CAUSE + keys.rare_text(id.task_guid))
        if task is not None and task.task_run.is_failed_compensation and _has_failed(task):
            _resolve(run, task)
        else:
            _delete_if_overdue(run)
