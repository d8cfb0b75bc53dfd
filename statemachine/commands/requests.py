"""PutRequest: an event for an interrupt handler that replies."""

from konik.api.pb.event_requests_pb2 import PutExternalEventRequest
from konik.api.pb.ids_pb2 import ExternalEventId
from konik.api.pb.runs_pb2 import PutRequestRequest
from konik.api.pb.security_pb2 import ACL_EXTERNAL_EVENT, RUN
from konik.statemachine import limits, version
from konik.statemachine.commands.events import put_external_event
from konik.statemachine.context import Context
from konik.statemachine.registry import StoredAnswer, command
from konik.statemachine.rejection import Code, Rejection, failed_precondition
from konik.statemachine.runs import wf_runs
from konik.statemachine.runs.wf_runs import TERMINAL, Run
from konik.statemachine.storage import keys
from konik.statemachine.storage.tables import EXTERNAL_EVENTS, external_event_key


@command(
    "PutRequest", PutRequestRequest, (ACL_EXTERNAL_EVENT, RUN), "external_event_def_id", since=version.PYTHON_WORKFLOWS
)
def put_request(context: Context, request: PutRequestRequest) -> StoredAnswer:
    """Stores a request for a WfRun, and returns it. A request whose guid the run already has is only returned.

    Raises NOT_FOUND, or FAILED_PRECONDITION if no handler can answer.
    """
    run, definition = wf_runs.require(context, request.wf_run_id), request.external_event_def_id
    event = PutExternalEventRequest(wf_run_id=run.wf_run.id, external_event_def_id=definition, content=request.content)
    if request.HasField("guid"):
        event.guid = request.guid
        id = ExternalEventId(wf_run_id=run.wf_run.id, external_event_def_id=definition, guid=request.guid)
        if context.load(EXTERNAL_EVENTS, key := external_event_key(context.tenant, id)) is not None:
            return StoredAnswer(EXTERNAL_EVENTS, key)
    _require_handler(run, definition.name)
    return put_external_event(context, event)


def _require_handler(run: Run, name: str) -> None:
    id, main = keys.wf_run_text(run.wf_run.id), run.threads[0]
    if not any(
        each.replies and each.external_event_def_id.name == name for each in run.plan.entrypoint.spec.interrupt_defs
    ):
        raise failed_precondition(f"WfRun {id} of {run.wf_run.wf_spec_id.name} has no handler for the request {name}")
    if main.status in TERMINAL:
        raise failed_precondition(f"WfRun {id} has finished, so it cannot answer the request {name}")
    if len(run.wf_run.pending_interrupts) >= limits.REQUESTS_QUEUED_MAX:
        message = f"WfRun {id} has {limits.REQUESTS_QUEUED_MAX} requests and interrupts that wait; try again later"
        raise Rejection(Code.RESOURCE_EXHAUSTED, message)
