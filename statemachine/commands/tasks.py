"""The reports of tasks, and the timers for an attempt's timeout and backoff. `runs/tasks/attempts.py` has retries."""

import copy
from operator import attrgetter

from google.protobuf.empty_pb2 import Empty

from konik.api.pb.enums_pb2 import (
    TASK_EXCEPTION,
    TASK_FAILED,
    TASK_OUTPUT_SERDE_ERROR,
    TASK_PENDING,
    TASK_RUNNING,
    TASK_SCHEDULED,
    TASK_SUCCESS,
    TASK_TIMEOUT,
    VAR_SUB_ERROR,
    LHErrorType,
    TaskStatus,
)
from konik.api.pb.ids_pb2 import TaskRunId
from konik.api.pb.internal_pb2 import AttemptRef
from konik.api.pb.node_run_pb2 import FailureHold
from konik.api.pb.run_actions_pb2 import RunAction
from konik.api.pb.runs_pb2 import CompleteTaskRequest, RenewLeaseRequest, RenewLeaseResponse, SupplyResultRequest
from konik.api.pb.security_pb2 import ACL_TASK, ACL_WORKFLOW, REPAIR, RUN
from konik.api.pb.task_requests_pb2 import (
    PutCheckpointRequest,
    PutCheckpointResponse,
    ReportTaskRun,
)
from konik.api.pb.task_run_pb2 import Checkpoint, TaskAttempt
from konik.api.pb.values_pb2 import VariableValue
from konik.api.programs.notes import OUTPUT
from konik.statemachine import limits, version
from konik.statemachine.context import Context
from konik.statemachine.registry import Traits, command
from konik.statemachine.rejection import failed_precondition, invalid, not_found, wrong_fields
from konik.statemachine.runs import class_verdicts, entrances, final_values, ownership, run_actions, wf_runs
from konik.statemachine.runs.class_verdicts import Building
from konik.statemachine.runs.engine import engine_of
from konik.statemachine.runs.incidents import steps
from konik.statemachine.runs.node_type import at_node
from konik.statemachine.runs.tasks import (
    attempts,
    closures,
    completion,
    history,
    leases,
    revisions,
    supervision,
    task_runs,
)
from konik.statemachine.runs.tasks.task_runs import FINAL, OPEN, Task
from konik.statemachine.runs.wf_runs import Run
from konik.statemachine.storage.encoding import milliseconds, set_timestamp
from konik.statemachine.timing import timers
from konik.statemachine.values.errors import InvalidValue, MalformedJson, ValueTooLarge
from konik.statemachine.values.ingest import ingest, ingest_output
from konik.statemachine.values.work import WorkExceeded
from konik.statemachine.yielding import yield_after


# LittleHorse's workers retry a report only at the node that gave them the task, so a draining node must accept it.
@command(
    "ReportTask",
    ReportTaskRun,
    (ACL_TASK, RUN),
    "task_run_id",
    traits=Traits(from_worker=True, idempotent=True, served_while_draining=True),
)
def report_task(context: Context, request: ReportTaskRun) -> Empty:
    """Handles a worker's report: a result, a heartbeat (TASK_RUNNING), or an attempt that it returns (TASK_PENDING).

    A result for a finished attempt or a deleted WfRun is accepted and ignored, because LittleHorse's workers keep
    resending a rejected report.
    """
    task = task_runs.find(context, request.task_run_id)
    if request.status == TASK_RUNNING and request.completes_within_ms:
        if task is not None and task.is_running(request.attempt_number):
            completion.await_completion(task, request.completes_within_ms)
        return Empty()
    if request.status == TASK_RUNNING:
        _on_heartbeat(task, request.attempt_number)
        return Empty()
    if task is None or (request.disowned_by and not supervision.may_disown(task, request.disowned_by)):
        return Empty()
    if not 0 <= request.attempt_number <= task.number:
        raise invalid(f"the TaskRun has {task.number + 1} attempts, none with number {request.attempt_number}")
    if request.status == TASK_PENDING:
        _on_returned(task, request)
        return Empty()
    status = _status(task, request)
    if not task.is_running(request.attempt_number):
        if status == TASK_SUCCESS and supervision.takes_late_success(task, request.attempt_number):
            completion.take_over(task, has_token=False)
            supervision.supersede(task, _unless_lost(task, _record(task, request, status)))
        return Empty()
    if status == TASK_TIMEOUT and task.attempt.worker and task.awaits_completion:
        return Empty()  # The worker only confirms that it does not have the attempt.
    if task.has_postponed_end:
        attempts.end_postponed(task)
    else:
        status = _unless_lost(task, _record(task, request, status))
        attempts.end(task, status, reported_end_ms(context, request), _back_off(task, request, status))
    return Empty()


def _unless_lost(task: Task, status: TaskStatus) -> TaskStatus:
    """A call whose result is lost has done its work. Its step finds out whether the code needs the result."""
    is_final = status == TASK_OUTPUT_SERDE_ERROR or (status == TASK_FAILED and not attempts.may_retry(task))
    if not is_final or not task.attempt.error.is_result_lost:
        return status
    return TASK_SUCCESS if (plan := task.plan) is not None and plan.outlasts_lost_results else status


@command("CompleteTask", CompleteTaskRequest, (ACL_TASK, RUN), "report.task_run_id", since=version.TASK_TOKENS)
def complete_task(context: Context, request: CompleteTaskRequest) -> Empty:
    """Finishes a task with its token. Unlike a worker, the caller learns of a result that cannot be used."""
    report = request.report
    task = task_runs.find(context, report.task_run_id)
    if task is None or (attempt := completion.attempt_of(task, request.signature)) is None:
        raise not_found("no task has this token: it is wrong or from another tenant, or the task's run was deleted")
    status = _status(task, report)
    if status == TASK_SUCCESS and (built := _built_result(task, report.output)) is not None:
        report.output.CopyFrom(built)
    # A technical error leaves the call open for a result.
    if task.task_run.status not in OPEN or (task.has_postponed_end and _outcome(task) != TASK_FAILED):
        _require_repeat(task, report, status)
        return Empty()
    if status == TASK_FAILED and completion.is_counted(task, attempt, report.error):
        completion.keep_late_failure(task, report)
        return Empty()
    completion.take_over(task)
    _record_from_outside(task, report, status)
    run = _reader_of_result(task, status)
    if run is not None and not engine_of(run.plan).takes_result(run, task.node_run_id, task.attempt.output):
        # The reason could quote a masked value.
        raise invalid(
            f"the task {task.task_def} cannot take this result: it does not fit the task's return annotation. "
            "Pass task= to see why"
        )
    if run is not None and version.STRICT_COMPLETIONS.is_active(context.txn):
        _require_fit(run, task)
    completion.finish(task, status, _back_off(task, report, status))
    return Empty()


@command("SupplyResult", SupplyResultRequest, (ACL_WORKFLOW, REPAIR), "task_run_id", since=version.LOST_RESULTS)
def supply_result(context: Context, request: SupplyResultRequest) -> Empty:
    """Adds an attempt with the result, and rescues the step.

    Raises NOT_FOUND, INVALID_ARGUMENT or FAILED_PRECONDITION.
    """
    run = wf_runs.require(context, request.task_run_id.wf_run_id)
    if (task := task_runs.find(context, request.task_run_id)) is None:
        raise not_found("the run has no such call")
    at = at_node(context, task.node_run_id)
    if at is None or not steps.is_held(at.node_run) or not task.attempt.error.is_result_lost:
        raise failed_precondition(f"the run is not held at a lost result of {task.task_def}")
    completion.add_supplied_attempt(task)
    result = _built_result(task, request.result) or request.result
    _record_from_outside(task, ReportTaskRun(output=result), TASK_SUCCESS)
    _require_fit(run, task)
    task.save()
    run_actions.record(run, RunAction.RESCUED, run_actions.by_caller(context, request.reason), "supplied result")
    engine_of(run.plan).end_hold(run, at.thread.number, FailureHold.RETRIED)
    return Empty()


def _built_result(task: Task, sent: VariableValue) -> VariableValue | None:
    """Returns None if the result stands as it was sent. Raises like `Building.built`."""
    context, plan = task.context, task.plan
    if plan is None or (to := class_verdicts.receiver(context, plan, (OUTPUT, task.task_def))) is None:
        return None
    problem = f"the task {task.task_def} cannot take this result"
    building = Building(context, class_verdicts.owner_of(task.task_run.id.wf_run_id), problem)
    built = building.built_for_any([to], sent)
    building.finish()
    return None if built is sent else built


def _record_from_outside(task: Task, report: ReportTaskRun, status: TaskStatus) -> None:
    """Raises INVALID_ARGUMENT for a result that cannot be used."""
    if _record(task, report, status) != status:
        raise invalid(f"the task {task.task_def} cannot take this result: {task.attempt.error.message}")


def _require_fit(run: Run, task: Task) -> None:
    if wrong := engine_of(run.plan).check_completion(run, task.node_run_id, task.task_def, task.attempt.output):
        raise wrong_fields(f"the task {task.task_def} cannot take this result", wrong)


def _reader_of_result(task: Task, status: TaskStatus) -> Run | None:
    is_checked = status == TASK_SUCCESS and version.CHECKED_COMPLETIONS.is_active(task.context.txn)
    return wf_runs.find(task.context, task.task_run.id.wf_run_id) if is_checked else None


def _outcome(task: Task) -> TaskStatus:
    return task.attempt.postponed_end.status if task.has_postponed_end else task.attempt.status


def _require_repeat(task: Task, report: ReportTaskRun, status: TaskStatus) -> None:
    """Raises FAILED_PRECONDITION unless an equal call has finished the task."""
    stored = task.attempt
    if not stored.is_completed_from_outside:
        how = "was cancelled" if task.task_run.cancelled else f"has finished with {TaskStatus.Name(stored.status)}"
        raise failed_precondition(f"the task {task.task_def} {how}, so it takes no result")
    again = Task(task.context, task.key, copy.deepcopy(task.task_run))
    status = _record(again, report, status)
    if again.attempt.output != stored.output and (run := _reader_of_result(task, status)) is not None:
        if engine_of(run.plan).results_read_alike(run, task.node_run_id, stored.output, again.attempt.output):
            again.attempt.output.CopyFrom(stored.output)
    if status != _outcome(task) or again.attempt != stored:
        raise failed_precondition(f"the task {task.task_def} has already been completed with another result")


def _back_off(task: Task, report: ReportTaskRun, status: TaskStatus) -> int | None:
    """Returns the delay that the report asks for, if any.

    The key is closed before the attempt releases it, so that no waiter comes between.
    """
    if status != TASK_FAILED or not report.HasField("retry_after"):
        return None
    asked = report.retry_after
    delay_ms = min(asked.delay_ms, limits.RETRY_AFTER_MS_MAX)
    if asked.closes_limit:
        closures.close(task, asked.closes_limit, min(task.context.now_ms + delay_ms, limits.TIME_MS_MAX))
    return delay_ms


def _on_heartbeat(task: Task | None, number: int) -> None:
    """Records a heartbeat. Rejects it if the attempt has finished, which tells the worker to stop."""
    if task is None or not task.is_running(number):
        raise failed_precondition(task_runs.ATTEMPT_IS_OVER)
    task.record_heartbeat()


@command(
    "RenewLease",
    RenewLeaseRequest,
    (ACL_TASK, RUN),
    "task_run_id",
    since=version.LEASES,
    traits=Traits(from_worker=True, served_while_draining=True),
)
def renew_lease(context: Context, request: RenewLeaseRequest) -> RenewLeaseResponse:
    """Also renews the lease of a cancelled attempt, whose function may take a while to stop."""
    task = task_runs.find(context, request.task_run_id)
    if task is None or not task.is_running(request.attempt_number):
        return RenewLeaseResponse(is_cancelled=True)
    if task.attempt.lease_end_ms:
        leases.renew(task)
    return RenewLeaseResponse(is_cancelled=task.task_run.cancelled or task.attempt.is_superseded)


def _on_returned(task: Task, report: ReportTaskRun) -> None:
    """Replaces an attempt that the worker will not start.

    The replacement has a new number, so a repeated report has no effect.
    """
    if task.is_running(report.attempt_number) and not task.awaits_completion:
        reason = "the worker returned the attempt without starting it"
        if report.disowned_by:
            reason = "the attempt did not reach its worker"
        if not version.REWORDED_MESSAGES.is_active(task.context.txn):
            reason = "the worker has not begun it"
        attempts.replace_lost(task, reason)
        task.save()


def reported_end_ms(context: Context, request: ReportTaskRun) -> int:
    """Returns the attempt's end by the worker's clock, or the entry time if that is missing or out of range."""
    ended_ms = milliseconds(request.time)
    return ended_ms if 0 < ended_ms <= limits.TIME_MS_MAX else context.now_ms


def _status(task: Task, request: ReportTaskRun) -> TaskStatus:
    """Returns the reported status.

    LittleHorse's Go worker reports status 0 and no result for a void task, and TASK_FAILED for a business error.
    """
    if request.status == TASK_FAILED and request.HasField("exception"):
        if version.GO_BUSINESS_ERRORS.is_active(task.context.txn) and (plan := task.plan) is not None:
            return TASK_EXCEPTION if plan.semantics.trusts_exceptions else TASK_FAILED
    if request.status == TASK_SCHEDULED and request.WhichOneof("result") is None:
        return TASK_SUCCESS
    if request.status not in FINAL:
        raise invalid(f"an attempt cannot end with status {request.status}")
    if request.status == TASK_EXCEPTION and not request.HasField("exception"):
        raise invalid("a report of TASK_EXCEPTION must carry the exception")
    return request.status


def _record(task: Task, request: ReportTaskRun, status: TaskStatus) -> TaskStatus:
    """Stores the result, and returns the attempt's status. An unusable output overrides the reported status."""
    task.task_run.ClearField("late_failure")
    is_large = task.has_large_values
    bytes_max = limits.LARGE_VALUE_BYTES_MAX if is_large else limits.VALUE_BYTES_MAX
    if request.ByteSize() <= limits.OBJECT_BYTES_MAX + is_large * limits.LARGE_VALUE_BYTES_MAX:
        try:
            status = _copy_result(task, request, status, bytes_max)
            if not (is_large and task.attempt.output.ByteSize() > bytes_max) and history.trim(task.task_run, is_large):
                return status
        except WorkExceeded, ValueTooLarge:
            pass  # A worker would resend a refused report.
    for field in ("log_output", "output", "error", "exception"):
        task.attempt.ClearField(field)
    if is_large:
        task.attempt.error.is_too_large, task.attempt.error.is_result_lost = True, request.status == TASK_SUCCESS
        sizes = f"a result may have {bytes_max:,} bytes, and an error with the log {limits.VALUE_BYTES_MAX:,}"
        return _unusable(task.attempt, LHErrorType.TASK_ERROR, f"the report is too large: {sizes}. {limits.USE_STORED}")
    message = "RESOURCE_EXHAUSTED: the report is too large to be stored"
    if version.EXPLAINED_REPORTS.is_active(task.context.txn):
        message += f": a task's inputs and its result may have {limits.OBJECT_BYTES_MAX} bytes together"
    if version.STORED_ADVICE.is_active(task.context.txn):
        message += f". {limits.USE_STORED}"
    return _unusable(task.attempt, LHErrorType.TASK_ERROR, message)


def _copy_result(task: Task, request: ReportTaskRun, status: TaskStatus, bytes_max: int) -> TaskStatus:
    """Raises ValueTooLarge if a large result exceeds `bytes_max` in its stored form."""
    context, attempt = task.context, task.attempt
    declared = None
    if (signatures := revisions.signatures(context, task.task_def)) is None:
        attempt.masked_value = True  # The deleted TaskDef may have masked its output.
    elif (signature := signatures.of(task.task_run.task_def_revision)).result is not None:
        declared, attempt.masked_value = signature.result, signature.is_result_masked
    if request.HasField("log_output"):
        attempt.log_output.CopyFrom(_storable(context, request.log_output, "log_output"))
    result = request.WhichOneof("result")
    # A search of the request's raw bytes spares most reports the walk through their values.
    if result is not None and (context.command is None or entrances.may_need_check(context.command.request)):
        if problem := _problem(task, _values(request, result)):
            return _unusable(attempt, VAR_SUB_ERROR, problem)
    yield_after(len(context.command.request) if context.command else 0)
    if result == "exception":
        attempt.exception.CopyFrom(request.exception)
        attempt.exception.content.CopyFrom(_storable(context, request.exception.content, "content"))
    elif result == "error":
        attempt.error.CopyFrom(request.error)
    elif status == TASK_SUCCESS or result == "output":
        try:
            expected = declared if status == TASK_SUCCESS else None
            attempt.output.CopyFrom(ingest_output(request.output, expected, context, bytes_max))
        except MalformedJson as error:
            if isinstance(error.__cause__, ValueTooLarge) and task.has_large_values:
                raise error.__cause__ from None
            return _unusable(attempt, VAR_SUB_ERROR, str(error))
        except InvalidValue as error:
            if (
                (plan := task.plan) is not None
                and plan.outlasts_lost_results
                and task.task_def not in plan.declarations
            ):
                attempt.error.is_result_lost = status == TASK_SUCCESS
            return _unusable(attempt, VAR_SUB_ERROR, f"Task output incompatible with declared return type: {error}")
        if status == TASK_SUCCESS:
            return _check_declared(task, status, request.output, "the result")
    if result in ("exception", "error"):
        for cause in getattr(attempt, result).causes:
            if cause.HasField("content"):
                cause.content.CopyFrom(_storable(context, cause.content, "content"))
    if status == TASK_EXCEPTION:
        return _check_declared(task, status, request.exception.content, "the business error's content")
    return status


def _check_declared(task: Task, status: TaskStatus, sent: VariableValue, what: str) -> TaskStatus:
    """The workflow gets a TypeError for a wrong result, as when it cannot read one."""
    if not version.DECLARED_RESULTS.is_active(task.context.txn):
        return status
    if (plan := task.plan) is None or task.task_def not in plan.declarations:
        return status
    if not (wrong := engine_of(plan).complete_result(task.context, plan, task.task_run, sent)):
        return status
    if status == TASK_SUCCESS and not plan.is_task and not task.attempt.is_completed_from_outside:
        if revisions.may_get_new_members(task.context, task.task_def, task.task_run.task_def_revision):
            return status  # The run is held when it reads the result.
    error = task.attempt.error
    error.text = wrong_fields(f"{what} does not fit the task's declaration", wrong).message
    error.classes[:] = ["TypeError"]
    return _unusable(task.attempt, VAR_SUB_ERROR, error.text)


def _problem(task: Task, values: list[VariableValue]) -> str | None:
    """A Python function's worker runs the workflow's own classes, so only another program's `$final` is doubted."""
    context = task.context
    if problem := ownership.problem_of_report(context, task.task_run, values):
        return problem
    if not version.TRUSTED_FINALS.is_active(context.txn) or task.plan is None:
        return None
    if task.task_def not in task.plan.declarations:
        return None
    refusal = final_values.refusal(context, entrances.of_call(task.task_run, values))
    return None if refusal is None else refusal.message


def _values(report: ReportTaskRun, result: str) -> list[VariableValue]:
    if result == "output":
        return [report.output]
    return [report.exception.content, *(cause.content for cause in getattr(report, result).causes)]


def _storable(context: Context, value: VariableValue, what: str) -> VariableValue:
    """Returns the value, or a string that says why it is invalid. A bad log or content must not fail the report."""
    try:
        return ingest(value, None, what, context)
    except InvalidValue as error:
        return VariableValue(str=f"{what} could not be stored: {error}")


def _unusable(attempt: TaskAttempt, type: LHErrorType, message: str) -> TaskStatus:
    attempt.error.type = type
    attempt.error.message = message
    if type == LHErrorType.TASK_ERROR:
        attempt.log_output.CopyFrom(VariableValue(str=message))
    return TASK_OUTPUT_SERDE_ERROR


@timers.on("task_timeout", wf_run_of=lambda attempt: attempt.task_run_id.wf_run_id)
def _on_timeout(context: Context, subject: AttemptRef, created_ms: int) -> None:
    task = task_runs.find(context, subject.task_run_id)
    if task is None or milliseconds(task.task_run.scheduled_at) != created_ms:
        return
    if task.is_running(subject.attempt_number) and task.is_timed_out_at(context.now_ms):
        if supervision.await_confirmation(task, subject):
            return
        if task.is_due_for_lease:
            leases.on_ended(task, subject)
        elif task.task_run.HasField("late_failure"):
            _end_with_late_failure(task)
        else:
            attempts.end(task, TASK_TIMEOUT, context.now_ms)


def _end_with_late_failure(task: Task) -> None:
    late = task.task_run.late_failure
    delay_ms = late.delay_ms if late.HasField("delay_ms") else None
    completion.take_over(task)
    status = _record(task, ReportTaskRun(error=late.error), TASK_FAILED)
    attempts.end(task, status, task.context.now_ms, delay_ms)


@timers.on("task_retry", wf_run_of=attrgetter("wf_run_id"))
def _on_backoff_elapsed(context: Context, subject: TaskRunId, created_ms: int) -> None:
    task = task_runs.find(context, subject)
    # The scheduled time tells this TaskRun from that of a later run with the same id.
    if task is None or milliseconds(task.task_run.scheduled_at) != created_ms or task.task_run.status != TASK_PENDING:
        return
    attempts.end_backoff(task)
    task.save()


@command("PutCheckpoint", PutCheckpointRequest, (ACL_TASK, RUN), "task_run_id", traits=Traits(from_worker=True))
def put_checkpoint(context: Context, request: PutCheckpointRequest) -> PutCheckpointResponse:
    """Stores the checkpoint and restarts the attempt's timeout.

    If the attempt has finished, tells the worker to stop.
    """
    task = task_runs.find(context, request.task_run_id)
    if task is None:
        raise invalid("there is no such TaskRun: was its WfRun deleted?")
    if not task.is_running(request.task_attempt):
        return PutCheckpointResponse(flow_control_continue_type=PutCheckpointResponse.STOP_TASK)
    checkpoint = Checkpoint(logs=request.logs if request.HasField("logs") else None, masked=request.masked)
    checkpoint.id.task_run.CopyFrom(request.task_run_id)
    checkpoint.id.checkpoint_number = task.task_run.total_checkpoints
    try:
        checkpoint.value.CopyFrom(ingest(request.value, None, "value", context))
    except InvalidValue as error:
        raise invalid(f"Invalid checkpoint: {error}") from error
    set_timestamp(checkpoint.created_at, context.now_ms)
    task.add_checkpoint(checkpoint)
    return PutCheckpointResponse(created_checkpoint=checkpoint)
