"""What shared updates, chosen ids and sent events must do. All other laws hold for `variants.py` too."""

from collections import Counter, defaultdict

from konik.api.pb.ids_pb2 import WfRunId
from konik.api.pb.queries_pb2 import ExternalEventList, ListExternalEventsRequest
from tests.explorer.constructs import Child
from tests.explorer.laws.events import available_events
from tests.explorer.laws.rules import rule


@rule
def no_update_is_lost_or_repeated(t):
    counts = defaultdict(list)
    for mark in t.after.marked("counted"):
        counts[next(iter(mark.site.inside(Child)), None)].append(mark.value)
    for values in counts.values():
        if set(values) != {f"{n} {n} {n}" for n in range(1, len(values) + 1)}:
            yield f"the branches have counted {sorted(values)}"


@rule
def taken_id_raises_child_not_started(t):
    for mark in t.after.marked("reused"):
        yield f"{mark.site} has used its id twice"
    # A child from before a replacement or a rewind can still have the id.
    for step in t.after.steps if t.after.generation == 1 and not t.after.repairs.rewinds else ():
        if step.outcome and step.outcome.exception == "ChildNotStarted" and not t.after.marked("returned", step.site):
            yield f"the first call of {step.site} was refused"


@rule
def step_sends_its_event_once(t):
    """A step that was terminated or deleted before its receipt came may have sent it."""
    after = t.after
    if not after.sends or not after.is_connected or (after.sends == t.before.sends and t.before.is_connected):
        return
    request = ListExternalEventsRequest(wf_run_id=WfRunId(id=t.cluster.key))
    to_run = t.cluster.engines[0].get("ListExternalEvents", request, ExternalEventList).results
    stored = Counter([*available_events(t.cluster, ["mail"]), *(each.content.str for each in to_run)])
    certain = Counter(each.call for each in after.sends if each.answer == "is_stored")
    possible = Counter(each.call for each in after.sends if each.answer != "refusal")
    for call in certain - stored:
        yield f"{call} has succeeded, and its event is missing"
    for call in stored - possible:
        # The ledger does not follow a failed child of an earlier run, which a rescue can still reach.
        if stored[call] > 1 or call.startswith(f"{after.scope}/"):
            yield f"the event of {call} is stored {stored[call]} times"


@rule
def send_succeeds_exactly_if_its_event_is_stored(t):
    for step in () if t.after.is_terminated else t.ended_steps:
        is_kept_for_a_rescue = any(each.outcome == step.outcome for each in t.after.handlers)
        if step.kind == "send_event" and (step.work == b"is_stored") == bool(step.outcome.exception):
            if not is_kept_for_a_rescue:
                yield f"{step.call} has ended with {step.outcome.exception or 'success'}, and {step.work.decode()}"


@rule
def send_ends_with_its_receipt(t):
    for step in t.after.free_steps:
        if step.kind == "send_event":
            yield f"{step.call} waits, although its recipient can answer"
