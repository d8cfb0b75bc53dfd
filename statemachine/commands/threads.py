"""Operators' commands on a running or failed WfRun: stop, resume, abort, terminate, rescue and fail."""

from google.protobuf.empty_pb2 import Empty

from konik.api.pb.incidents_pb2 import ResolveIncidentRequest
from konik.api.pb.run_actions_pb2 import RunAction
from konik.api.pb.run_requests_pb2 import RescueThreadRunRequest, ResumeWfRunRequest, StopWfRunRequest
from konik.api.pb.runs_pb2 import AbortWfRunRequest, FailWfRunRequest, RetryCompensationsRequest, TerminateWfRunRequest
from konik.api.pb.security_pb2 import ACL_WORKFLOW, REPAIR, RUN
from konik.statemachine import version
from konik.statemachine.context import Context
from konik.statemachine.registry import StoredAnswer, Traits, command
from konik.statemachine.rejection import failed_precondition, invalid
from konik.statemachine.runs import run_actions, termination, wf_runs
from konik.statemachine.runs.engine import engine_of
from konik.statemachine.runs.incidents import compensations, holds
from konik.statemachine.runs.tasks import supervision
from konik.statemachine.runs.wf_runs import Run
from konik.statemachine.storage import keys
from konik.statemachine.storage.tables import WF_RUNS, wf_run_key


@command("StopWfRun", StopWfRunRequest, (ACL_WORKFLOW, RUN), "wf_run_id")
def stop_wf_run(context: Context, request: StopWfRunRequest) -> Empty:
    """Halts a thread and its descendants until it is resumed. Does nothing if it is finished or already stopped.

    Raises NOT_FOUND or INVALID_ARGUMENT.
    """
    run = wf_runs.require(context, request.wf_run_id)
    _require_thread(run, request.thread_run_number)
    if (thread := run.active_thread(request.thread_run_number)) is not None:
        if thread.status not in wf_runs.TERMINAL:
            _record(run, RunAction.PAUSED, request)
        engine_of(run.plan).pause(run, thread)
    return Empty()


@command("ResumeWfRun", ResumeWfRunRequest, (ACL_WORKFLOW, RUN), "wf_run_id")
def resume_wf_run(context: Context, request: ResumeWfRunRequest) -> Empty:
    """Resumes a stopped thread. Descendants that were stopped separately stay stopped.

    Raises NOT_FOUND or INVALID_ARGUMENT.
    """
    run = wf_runs.require(context, request.wf_run_id)
    _require_thread(run, request.thread_run_number)
    if (thread := run.active_thread(request.thread_run_number)) is not None:
        if thread.halt_reasons and thread.status not in wf_runs.TERMINAL:
            _record(run, RunAction.RESUMED, request)
        engine_of(run.plan).resume(run, thread)
    return Empty()


@command("AbortWfRun", AbortWfRunRequest, (ACL_WORKFLOW, RUN), "wf_run_id", since=version.PYTHON_WORKFLOWS)
def abort_wf_run(context: Context, request: AbortWfRunRequest) -> Empty:
    """Cancels the run. Its `finally` blocks and compensations still run. Raises NOT_FOUND."""
    run = wf_runs.require(context, request.wf_run_id)
    run_actions.record_if_live(run, RunAction.ABORTED, run_actions.by_caller(context, request.reason))
    engine_of(run.plan).abort(run, request.reason)
    return Empty()


@command("TerminateWfRun", TerminateWfRunRequest, (ACL_WORKFLOW, RUN), "wf_run_id", since=version.PYTHON_WORKFLOWS)
def terminate_wf_run(context: Context, request: TerminateWfRunRequest) -> Empty:
    """Ends the run without its `finally` blocks and compensations. Raises NOT_FOUND."""
    run = wf_runs.require(context, request.wf_run_id)
    run_actions.record_if_live(run, RunAction.TERMINATED, run_actions.by_caller(context, request.reason))
    termination.terminate(run, request)
    return Empty()


@command(
    "RescueThreadRun", RescueThreadRunRequest, (ACL_WORKFLOW, RUN), "wf_run_id", traits=Traits(answers_with=WF_RUNS)
)
def rescue_thread_run(context: Context, request: RescueThreadRunRequest) -> StoredAnswer:
    """Resumes a thread that ended with ERROR, and every thread that failed because of it.

    It also retries or skips a step whose failure is held, or else repeats the attempts whose workers are lost.
    Raises NOT_FOUND, INVALID_ARGUMENT, or FAILED_PRECONDITION if it cannot be rescued.
    """
    run = wf_runs.require(context, request.wf_run_id)
    _require_thread(run, request.thread_run_number)
    _record(run, RunAction.SKIPPED if request.skip_current_node else RunAction.RESCUED, request)
    has_failed = run.wf_run.threads_held or run.wf_run.status in wf_runs.TERMINAL
    if has_failed or request.skip_current_node or not supervision.rescue(run):
        engine_of(run.plan).rescue(run, request.thread_run_number, skip=request.skip_current_node)
    return StoredAnswer(WF_RUNS, wf_run_key(context.tenant, request.wf_run_id))


@command("FailWfRun", FailWfRunRequest, (ACL_WORKFLOW, REPAIR), "wf_run_id", since=version.FAILURE_HOLDS)
def fail_wf_run(context: Context, request: FailWfRunRequest) -> Empty:
    """Lets the failures that the run holds take their course. Raises NOT_FOUND or FAILED_PRECONDITION."""
    run = wf_runs.require(context, request.wf_run_id)
    if not run.wf_run.threads_held:
        id = keys.wf_run_text(run.wf_run.id)
        raise failed_precondition(f"WfRun {id} holds no failure. To end a live run, abort or terminate it")
    run_actions.record(run, RunAction.FAILED, run_actions.by_caller(context, request.reason))
    holds.decide(run, ResolveIncidentRequest.FAIL)
    return Empty()


@command(
    "RetryCompensations",
    RetryCompensationsRequest,
    (ACL_WORKFLOW, REPAIR),
    "wf_run_id",
    since=version.COMPENSATION_INCIDENTS,
)
def retry_compensations(context: Context, request: RetryCompensationsRequest) -> Empty:
    """Retries the run's failed compensations. Raises NOT_FOUND or FAILED_PRECONDITION."""
    run = wf_runs.require(context, request.wf_run_id)
    run_actions.record(run, RunAction.RESCUED, run_actions.by_caller(context, request.reason), "compensations")
    compensations.retry_all(run)
    return Empty()


def _record(
    run: Run, kind: RunAction.Kind, request: StopWfRunRequest | ResumeWfRunRequest | RescueThreadRunRequest
) -> None:
    detail = f"thread {request.thread_run_number}" if request.thread_run_number else ""
    run_actions.record(run, kind, run_actions.by_caller(run.context, request.reason), detail)


def _require_thread(run: Run, number: int) -> None:
    """Raises INVALID_ARGUMENT if the thread never existed."""
    if not 0 <= number <= run.wf_run.greatest_threadrun_number:
        raise invalid(f"the WfRun has no thread {number}; its last one is {run.wf_run.greatest_threadrun_number}")
