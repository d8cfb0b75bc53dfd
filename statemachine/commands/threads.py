"""Operators' commands on a running or failed WfRun: stop, resume, abort, terminate and rescue."""

from google.protobuf.empty_pb2 import Empty

from konik.api.pb.run_requests_pb2 import RescueThreadRunRequest, ResumeWfRunRequest, StopWfRunRequest
from konik.api.pb.runs_pb2 import AbortWfRunRequest, TerminateWfRunRequest
from konik.api.pb.security_pb2 import ACL_WORKFLOW, RUN
from konik.statemachine import version
from konik.statemachine.context import Context
from konik.statemachine.registry import StoredAnswer, command
from konik.statemachine.rejection import invalid
from konik.statemachine.runs import failures, wf_runs
from konik.statemachine.runs.engine import engine_of
from konik.statemachine.runs.wf_runs import Run
from konik.statemachine.storage.tables import WF_RUNS, wf_run_key


@command("StopWfRun", StopWfRunRequest, (ACL_WORKFLOW, RUN), "wf_run_id")
def stop_wf_run(context: Context, request: StopWfRunRequest) -> Empty:
    """Halts a thread and its descendants until it is resumed. Does nothing if it is finished or already stopped.

    Raises NOT_FOUND or INVALID_ARGUMENT.
    """
    run = wf_runs.require(context, request.wf_run_id)
    _require_thread(run, request.thread_run_number)
    if (thread := run.active_thread(request.thread_run_number)) is not None:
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
        engine_of(run.plan).resume(run, thread)
    return Empty()


@command("AbortWfRun", AbortWfRunRequest, (ACL_WORKFLOW, RUN), "wf_run_id", since=version.PYTHON_WORKFLOWS)
def abort_wf_run(context: Context, request: AbortWfRunRequest) -> Empty:
    """Cancels the run. Its `finally` blocks and compensations still run. Raises NOT_FOUND."""
    run = wf_runs.require(context, request.wf_run_id)
    engine_of(run.plan).abort(run, request.reason)
    return Empty()


@command("TerminateWfRun", TerminateWfRunRequest, (ACL_WORKFLOW, RUN), "wf_run_id", since=version.PYTHON_WORKFLOWS)
def terminate_wf_run(context: Context, request: TerminateWfRunRequest) -> Empty:
    """Ends the run without its `finally` blocks and compensations. Raises NOT_FOUND."""
    run = wf_runs.require(context, request.wf_run_id)
    engine_of(run.plan).terminate(run, failures.terminated(request.reason))
    return Empty()


@command("RescueThreadRun", RescueThreadRunRequest, (ACL_WORKFLOW, RUN), "wf_run_id")
def rescue_thread_run(context: Context, request: RescueThreadRunRequest) -> StoredAnswer:
    """Resumes a thread that ended with ERROR, and every thread that failed because of it.

    Raises NOT_FOUND, INVALID_ARGUMENT, or FAILED_PRECONDITION if it cannot be rescued.
    """
    run = wf_runs.require(context, request.wf_run_id)
    _require_thread(run, request.thread_run_number)
    engine_of(run.plan).rescue(run, request.thread_run_number, skip=request.skip_current_node)
    return StoredAnswer(WF_RUNS, wf_run_key(context.tenant, request.wf_run_id))


def _require_thread(run: Run, number: int) -> None:
    """Raises INVALID_ARGUMENT if the thread never existed."""
    if not 0 <= number <= run.wf_run.greatest_threadrun_number:
        raise invalid(f"the WfRun has no thread {number}; its last one is {run.wf_run.greatest_threadrun_number}")
