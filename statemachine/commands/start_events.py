"""The event of a RunWf. It is addressed to the WfRun, so both are in one home and one transaction writes them."""

from konik.api.pb.event_requests_pb2 import PutExternalEventRequest
from konik.api.pb.ids_pb2 import ExternalEventId
from konik.api.pb.run_requests_pb2 import RunWfRequest
from konik.api.pb.security_pb2 import ACL_EXTERNAL_EVENT, RUN
from konik.statemachine.commands.events import put_external_event
from konik.statemachine.plan.compiled import Plan
from konik.statemachine.rejection import failed_precondition, invalid
from konik.statemachine.runs.wf_runs import TERMINAL, Run
from konik.statemachine.storage import keys
from konik.statemachine.storage.tables import EXTERNAL_EVENTS, external_event_key


def has_event(request: RunWfRequest) -> bool:
    """Returns whether the request carries an event. Raises INVALID_ARGUMENT if that lacks its name."""
    if request.HasField("event_def_id"):
        return True
    if request.HasField("event_content") or request.HasField("event_guid"):
        raise invalid("event_content and event_guid need the event_def_id")
    return False


def was_delivered(run: Run, request: RunWfRequest) -> bool:
    """Returns whether an earlier request has given the run an event with this request's guid."""
    if not request.HasField("event_guid"):
        return False
    id = ExternalEventId(wf_run_id=run.wf_run.id, external_event_def_id=request.event_def_id, guid=request.event_guid)
    return run.context.load(EXTERNAL_EVENTS, external_event_key(run.context.tenant, id)) is not None


def deliver(run: Run, request: RunWfRequest) -> None:
    """Stores the request's event for a new or existing run. A run that can never take it is refused."""
    name, id = request.event_def_id.name, run.wf_run.id
    run.context.require((ACL_EXTERNAL_EVENT, RUN), name)
    if was_delivered(run, request):
        return
    if not _takes(run.plan, name):
        spec = run.plan.spec.id
        raise invalid(
            f"version {spec.major_version}.{spec.revision} of {spec.name} neither waits for the event {name!r} nor "
            "has a handler for it"
        )
    if run.wf_run.status in TERMINAL:
        raise failed_precondition(
            f"WfRun {keys.wf_run_text(id)} has finished, so it cannot take the event {name}. "
            "Use another id, or replace finished runs with if_exists 'use-running'"
        )
    event = PutExternalEventRequest(
        wf_run_id=id,
        external_event_def_id=request.event_def_id,
        content=request.event_content,
        guid=request.event_guid if request.HasField("event_guid") else None,
    )
    put_external_event(run.context, event)


def _takes(plan: Plan, name: str) -> bool:
    return any(
        name in thread.interrupts
        or any(
            node.kind == "external_event" and node.node.external_event.external_event_def_id.name == name
            for node in thread.nodes.values()
        )
        for thread in plan.threads.values()
    )
