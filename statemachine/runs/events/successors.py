"""Events that outlive their WfRun.

With IF_EXISTS_USE_RUNNING, an event goes to the running WfRun, or else starts a new one. The running one may be past
its last wait, and the caller cannot know that. Such an event is therefore marked, and the run stores the request. When
the run has completed, that request starts its successor, as if it had come a moment later. A failed run stays for a
rescue, and passes the events on when a caller replaces it.

The first event of a run is not marked, so each successor has fewer of them, and the chain ends.
"""

from konik.api.pb.external_event_pb2 import ExternalEvent
from konik.api.pb.run_requests_pb2 import RunWfRequest
from konik.statemachine import limits, version
from konik.statemachine.runs import dispatch
from konik.statemachine.runs.events import external_events
from konik.statemachine.runs.wf_runs import Run
from konik.statemachine.storage import keys
from konik.statemachine.storage.tables import EXTERNAL_EVENTS, external_event_key


def provide(run: Run, request: RunWfRequest, event: ExternalEvent, caller: str) -> None:
    """Marks a stored event, and keeps the request and its caller in place of earlier ones."""
    event.outlives_run = True
    run.context.save(EXTERNAL_EVENTS, external_event_key(run.context.tenant, event.id), event)
    kept = RunWfRequest()
    kept.CopyFrom(request)
    for field in ("event_def_id", "event_content", "event_guid"):
        kept.ClearField(field)
    run.context.txn.put(run.prefix + keys.PART_SUCCESSOR, kept.SerializeToString(deterministic=True))
    if caller and version.FORM_OPTIONS.is_active(run.context.txn):
        run.context.txn.put(run.prefix + keys.PART_SUCCESSOR_STARTER, caller.encode())
    run.wf_run.may_have_successor = True
    run.save()


def request_of(run: Run) -> RunWfRequest:
    """Returns the request that starts the successor of a run that has left events."""
    raw = run.context.txn.get(run.prefix + keys.PART_SUCCESSOR)
    assert raw is not None, "an event outlives its run, which has no request"
    return RunWfRequest.FromString(raw)


def starter_of(run: Run) -> str:
    """Returns the caller of that request. It is empty if an earlier version has stored the request."""
    return (run.context.txn.get(run.prefix + keys.PART_SUCCESSOR_STARTER) or b"").decode()


def left_by(run: Run) -> list[ExternalEvent]:
    """Returns the events that a finished run leaves to its successor, oldest first."""
    unclaimed = external_events.unclaimed_of(run, limits.REPLACED_KEYS_MAX) if run.wf_run.may_have_successor else []
    return [
        ExternalEvent(id=event.id, content=event.content, **external_events.sender_of(event))
        for event in unclaimed
        if event.outlives_run
    ]


def inherit(run: Run, request: RunWfRequest, events: list[ExternalEvent]) -> None:
    """Gives a new run the events that its predecessor has left."""
    for index, event in enumerate(events):
        external_events.store(run.context, event)
        dispatch.announce(run.context, event.id)
        if index:
            provide(run, request, event, run.wf_run.started_by)
