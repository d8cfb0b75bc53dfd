"""Law 17: the record names who did it. A run's history has its events with their senders, and its time limits."""

from konik.api.pb.ids_pb2 import WfRunId
from konik.api.pb.queries_pb2 import ExternalEventList, ListExternalEventsRequest
from konik.api.pb.run_actions_pb2 import ListRunActionsRequest, RunAction, RunActionList
from tests.explorer.constructs import OnRequest
from tests.explorer.exchanges import Collect
from tests.explorer.laws.rules import rule
from tests.explorer.ledger import LEAVES


def _actions(run, cluster):
    request = ListRunActionsRequest(wf_run_id=WfRunId.FromString(run.id), with_events=True, limit=1_000)
    return cluster.get("ListRunActions", request, RunActionList).results


def _kind(name, program):
    site = program.handlers.get(name.replace("-", "_"))
    return RunAction.SENT if site is None else RunAction.REQUESTED if site.is_a(OnRequest) else RunAction.INTERRUPTED


@rule
def an_event_names_its_sender(transition):
    before, _, after, cluster = transition
    if (before.sent, before.receipts, before.dropped) == (after.sent, after.receipts, after.dropped):
        return
    for run in after.runs:
        request = ListExternalEventsRequest(wf_run_id=WfRunId.FromString(run.id))
        events = cluster.get("ListExternalEvents", request, ExternalEventList).results
        actions = {action.event.SerializeToString(): action for action in (_actions(run, cluster) if events else ())}
        for event in events:
            action = actions.get(event.id.SerializeToString())
            if action is None or action.kind != _kind(event.id.external_event_def_id.name, after.program):
                yield f"the history lacks {event.content.str}, or has it as another kind"
            elif (action.caller, action.via) not in ((cluster.home.principal, RunAction.DIRECT), ("", RunAction.RUN)):
                yield f"the history does not name the sender of {event.content.str}"


@rule
def a_time_limit_that_ends_a_step_is_recorded(transition):
    after, cluster = transition.after, transition.cluster
    for step in transition.ended_steps:
        if step.kind in LEAVES and step.outcome.exception in ("NotInTime", "DeadlineReached"):
            is_batch = step.site is not None and step.site.is_a(Collect)
            kinds = {action.kind for run in after.runs for action in _actions(run, cluster)}
            if not is_batch and RunAction.TIMED_OUT not in kinds:
                yield f"the history does not say that {step.kind} has ended with {step.outcome.exception}"
