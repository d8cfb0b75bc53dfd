"""Reads what a job waits for or why it has ended, for messages that its run's status alone cannot give."""

import shlex
from contextlib import suppress

from konik.api.pb.calls_pb2 import OpenCall
from konik.api.pb.enums_pb2 import COMPLETED, ERROR, HALTED, RUNNING, TASK_TIMEOUT
from konik.api.pb.overview_pb2 import RunList
from konik.api.pb.queries_pb2 import ListTaskRunsRequest, SearchWfRunRequest, TaskRunList
from konik.api.pb.run_requests_pb2 import RescueThreadRunRequest
from konik.api.pb.wf_run_pb2 import WfRun
from konik.sdk.errors import FailedPrecondition, InvalidArgument, NotFound, PermissionDenied
from konik.sdk.ids import wf_run_id_text
from konik.sdk.language.sealed_errors import opened
from konik.sdk.names import TASK_PREFIX
from konik.sdk.resources.inspection import last_failed_attempt
lazy from konik.sdk.transport.interfaces import ApiClient


def has_expired(run: WfRun) -> bool:
    """Whether the run is a job that was aborted at or after its expiry."""
    is_late = run.HasField("expires_at") and run.end_time.ToMilliseconds() >= run.expires_at.ToMilliseconds()
    return is_late and run.failure.failure_name == "aborted"


async def call_state(client: ApiClient, run: WfRun) -> OpenCall.State:
    """Returns the state of the call of a job whose status is RUNNING. Otherwise, or if it cannot be read, NONE."""
    if run.status == RUNNING and run.wf_spec_id.name.startswith(TASK_PREFIX):
        request = SearchWfRunRequest(wf_spec_name=run.wf_spec_id.name, id_prefix=wf_run_id_text(run.id), limit=1)
        with suppress(InvalidArgument, NotFound, PermissionDenied):  # The task may have been deleted.
            found = await client.call("ListRuns", request, RunList)
            return next((each.call_state for each in found.results if each.id == run.id), OpenCall.NONE)
    return OpenCall.NONE


async def last_attempts_error(client: ApiClient, job: WfRun) -> str:
    """Returns the error of the latest failed attempt, or an empty string. The cluster has applied the masks."""
    with suppress(NotFound, PermissionDenied):
        calls = await client.call("ListTaskRuns", ListTaskRunsRequest(wf_run_id=job.id), TaskRunList)
        if calls.results and (failed := last_failed_attempt(calls.results[-1])) is not None:
            if failed.status == TASK_TIMEOUT:
                return "the worker was lost" if failed.is_lost else "the attempt timed out"
            error = failed.error
            text = opened(error.text if error.classes else error.message, error.attributes)
            return ": ".join(filter(None, (*error.classes[:1], text)))
    return ""


async def rescue(client: ApiClient, request: RescueThreadRunRequest) -> None:
    """Rescues a run. The cluster's refusal speaks of threads, so for a job it is replaced by the job's state."""
    try:
        await client.call("RescueThreadRun", request, WfRun)
    except FailedPrecondition as refusal:
        with suppress(NotFound, PermissionDenied):
            run = await client.call("GetWfRun", request.wf_run_id, WfRun)
            if run.wf_spec_id.name.startswith(TASK_PREFIX) and run.status != ERROR:
                id = shlex.quote(wf_run_id_text(run.id))
                message = (
                    f"the job {id} {await _state_text(client, run)}, so there is nothing to rescue. "
                    f"`konik rerun {id}` starts another job with the same arguments"
                )
                raise FailedPrecondition("RescueThreadRun", refusal.code, message) from None
        raise


async def _state_text(client: ApiClient, job: WfRun) -> str:
    if job.status == COMPLETED:
        return "has completed"
    if has_expired(job):
        return "has expired"
    if name := job.failure.failure_name:
        return f"was {name}" if name in ("aborted", "terminated") else f"has ended with the business error {name}"
    state = OpenCall.PAUSED if job.status == HALTED else await call_state(client, job)
    return f"is {OpenCall.State.Name(state).lower()}" if state else "has not finished"
