"""Operators' commands on a running or failed WfRun: stop, resume, abort, terminate and rescue."""

from google.protobuf.empty_pb2 import Empty

from konik.api.pb.run_requests_pb2 import RescueThreadRunRequest, ResumeWfRunRequest, StopWfRunRequest
from konik.api.pb.runs_pb2 import AbortWfRunRequest, TerminateWfRunRequest
from konik.api.pb.security_pb2 import ACL_WORKFLOW, RUN
from konik.api.pb.wf_run_pb2 import ThreadRun
from konik.statemachine import version
from konik.statemachine.context import Context
from konik.statemachine.engines.littlehorse import halts
from konik.statemachine.engines.python.control import abort, pause, rescue, termination
from konik.statemachine.registry import StoredAnswer, command
from konik.statemachine.rejection import failed_precondition, invalid
from konik.statemachine.runs import failures, wf_runs
from konik.statemachine.runs.wf_runs import Run
from konik.statemachine.storage.tables import WF_RUNS, wf_run_key


@command("StopWfRun", StopWfRunRequest, (ACL_WORKFLOW, RUN), "wf_run_id")
def stop_wf_run(context: Context, request: StopWfRunRequest) -> Empty:
    """Halts a thread and its descendants until it is resumed. Does nothing if it is finished or already stopped.

    Raises NOT_FOUND or INVALID_ARGUMENT.
    """
    run = wf_runs.require(context, request.wf_run_id)
    thread = _thread(run, request.thread_run_number)
    if thread is not None:
        (pause.pause if run.plan.is_python else halts.stop)(run, thread)
    return Empty()


@command("ResumeWfRun", ResumeWfRunRequest, (ACL_WORKFLOW, RUN), "wf_run_id")
def resume_wf_run(context: Context, request: ResumeWfRunRequest) -> Empty:
    """Resumes a stopped thread. Descendants that were stopped separately stay stopped.

    Raises NOT_FOUND or INVALID_ARGUMENT.
    """
    run = wf_runs.require(context, request.wf_run_id)
    thread = _thread(run, request.thread_run_number)
    if thread is not None:
        (pause.resume if run.plan.is_python else halts.resume)(run, thread)
    return Empty()


@command("AbortWfRun", AbortWfRunRequest, (ACL_WORKFLOW, RUN), "wf_run_id", since=version.PYTHON_WORKFLOWS)
def abort_wf_run(context: Context, request: AbortWfRunRequest) -> Empty:
    """Cancels the run. Its `finally` blocks and compensations still run. Raises NOT_FOUND."""
    abort.abort_run(wf_runs.require(context, request.wf_run_id), request.reason)
    return Empty()


@command("TerminateWfRun", TerminateWfRunRequest, (ACL_WORKFLOW, RUN), "wf_run_id", since=version.PYTHON_WORKFLOWS)
def terminate_wf_run(context: Context, request: TerminateWfRunRequest) -> Empty:
    """Ends the run without its `finally` blocks and compensations. Raises NOT_FOUND."""
    termination.terminate(wf_runs.require(context, request.wf_run_id), failures.terminated(request.reason))
    return Empty()


@command("RescueThreadRun", RescueThreadRunRequest, (ACL_WORKFLOW, RUN), "wf_run_id")
def rescue_thread_run(context: Context, request: RescueThreadRunRequest) -> StoredAnswer:
    """Resumes a thread that ended with ERROR, and every thread that failed because of it.

    Raises NOT_FOUND, INVALID_ARGUMENT, or FAILED_PRECONDITION if it cannot be rescued.
    """
    run = wf_runs.require(context, request.wf_run_id)
    thread = _thread(run, request.thread_run_number)
    if thread is None:
        fate = "has ended and was dropped from the history" if run.plan.is_python else "has completed and was archived"
        raise failed_precondition(f"thread {request.thread_run_number} {fate}")
    rescue.rescue(run, thread, skip=request.skip_current_node)
    return StoredAnswer(WF_RUNS, wf_run_key(context.tenant, request.wf_run_id))


def _thread(run: Run, number: int) -> ThreadRun | None:
    """Returns the thread, or None if it is not active. Raises INVALID_ARGUMENT if it never existed."""
    if not 0 <= number <= run.wf_run.greatest_threadrun_number:
        raise invalid(f"the WfRun has no thread {number}; its last one is {run.wf_run.greatest_threadrun_number}")
    return run.active_thread(number)
