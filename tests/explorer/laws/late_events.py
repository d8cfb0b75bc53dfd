"""Law 1 for late events: after a wait has ended in any way, an event for its key is refused or becomes an incident.

The waits for `own` guard their key, and only this rule sends that event by key.
"""

from konik.api.pb.event_requests_pb2 import PutCorrelatedEventRequest
from konik.api.pb.ids_pb2 import WfRunId
from konik.api.pb.incidents_pb2 import IncidentList, ListIncidentsRequest, ResolveIncidentRequest
from konik.api.pb.queries_pb2 import ListNodeRunsRequest, NodeRunList
from konik.api.pb.wf_run_pb2 import WfRun
from konik.statemachine import limits
from konik.statemachine.rejection import Code
from konik.statemachine.runs.wf_runs import TERMINAL
from konik.testing.engine import Refused
from tests.explorer.constructs import Wait
from tests.explorer.laws.events import available_events
from tests.explorer.laws.rules import rule

SECOND_MS = 1_000


def _has_ended_wait(ledger, cluster):
    """A step has no key if an abort was raised before its wait began, and no outcome if a repair has replaced it."""
    if not any(site.construct.event == "own" for site in ledger.program.find(Wait)):
        return False
    requests = (ListNodeRunsRequest(wf_run_id=WfRunId.FromString(run.id), limit=1_000) for run in ledger.runs)
    steps = (step for request in requests for step in cluster.get("ListNodeRuns", request, NodeRunList).results)
    waits = (step.external_event for step in steps if step.status in TERMINAL)
    return any(wait.external_event_def_id.name == "own" and wait.HasField("correlation_key") for wait in waits)


def _is_refused(cluster):
    request = PutCorrelatedEventRequest(key=cluster.key, external_event_def_id={"name": "own"}, content={"str": "late"})
    try:
        cluster.call("PutCorrelatedEvent", request)
    except Refused as refusal:
        assert refusal.code is Code.FAILED_PRECONDITION, refusal
        return True
    return False


def _incidents(cluster):
    request = ListIncidentsRequest(wf_spec_name="event:own")
    return [found for engine in cluster.engines for found in engine.get("ListIncidents", request, IncidentList).results]


@rule
def late_event_is_refused_or_reported(t):
    after, cluster = t.after, t.cluster
    has_just_finished = after.outcome is not None and (t.before.outcome is None or not t.is_same_run)
    if not has_just_finished or after.orphans or not after.is_connected or not _has_ended_wait(after, cluster):
        return
    with cluster.fork():
        is_refused = _is_refused(cluster)
        runs = (cluster.get("GetWfRun", WfRunId.FromString(run.id), WfRun) for run in after.runs)
        if not is_refused and not any(run.rescuable for run in runs):
            yield "the run has just finished for good, and its key accepts an event"
        if is_refused:
            cluster.advance(cluster.now_ms + limits.DOUBLED_EVENT_MS + SECOND_MS)
            if _is_refused(cluster):
                yield "the key still refuses an event after a day"
                return
        cluster.advance(cluster.now_ms + SECOND_MS)  # Only the time orders an event and a start in two partitions.
        if available_events(cluster, ["own"]):
            yield "a later run takes a late event"
        cluster.advance(cluster.now_ms + limits.LATE_EVENT_MS)
        if len(incidents := _incidents(cluster)) != 1:
            yield f"a late event is in {len(incidents)} incidents after a day"
            return
        rescue = ResolveIncidentRequest(wf_spec_name="event:own", id=incidents[0].id, action="RESCUE")
        cluster.call("ResolveIncident", rescue)
        cluster.advance(cluster.now_ms + SECOND_MS)
        if available_events(cluster, ["own"]) != ["late"] or _incidents(cluster):
            yield "the rescue of a late event does not give it to the next run"
