"""With `hold_failures`, an error that no `except` will catch waits before any clean-up, as an incident. Laws 5 and 8
bind such a hold too."""

from konik.api.pb.incidents_pb2 import Incident
from tests.explorer.constructs import Catch, OnInterrupt, Timeout
from tests.explorer.failure_holds import Expire, Holding, LetFail, RetryHeld
from tests.explorer.laws.rules import rule
from tests.explorer.ledger import CANCELLATIONS


def _is_guarded(site):
    return any(outer.is_a(Catch) and branch == 0 for outer, branch in site.path)


def _has_lost(ledger, site):
    """In a pause, a branch can fail after another one has finished, without having been cancelled."""
    return any(each.value != str(branch) for outer, branch in site.path for each in ledger.marked("won", outer))


@rule
def uncaught_error_is_held(t):
    """It leaves out what may have to stop anyway, and handlers, whose errors the body may catch."""
    if not isinstance(t.cluster, Holding) or t.after.aborts or t.after.is_terminated:
        return
    for step in t.ended_steps:
        if step.kind == "task" and step.outcome.text == step.call and not step.is_cleanup and not step.was_held:
            if not _is_guarded(step.site) and not step.site.inside(OnInterrupt | Timeout) and len(step.site.path) < 2:
                is_cancelled = any(each.outcome.exception in CANCELLATIONS for each in t.after.steps if each.outcome)
                if not is_cancelled and not _has_lost(t.after, step.site):
                    yield f"the error of {step.call} was not held"


@rule
def caught_error_is_not_held(t):
    for step in t.after.held_steps:
        if step.kind == "task" and step.outcome.text == step.call and _is_guarded(step.site):
            yield f"the error of {step.call} is held, although an `except` catches it"


def _abandoned_holds(ledger):
    return [each for each in ledger.repairs.abandoned_steps if each.held_until_ms is not None]


@rule
def rewind_ends_the_hold(t):
    """It reaches branches and children when the run may move. Like an abort, it waits for those of clean-up."""
    after = t.after
    for step in _abandoned_holds(after):
        is_cleanup = any(each.is_cleanup and each.outcome is None for each in after.repairs.abandoned_steps)
        if not (after.repairs.is_rewinding and (after.is_paused or is_cleanup)):
            yield f"{step.id} is abandoned, and still held"


@rule
def held_run_is_an_incident(t):
    if isinstance(t.cluster, Holding) and not t.after.orphans:
        is_listed = any(each.state == Incident.HELD for each in t.cluster.incidents())
        if is_listed != bool(t.after.held_steps or _abandoned_holds(t.after)):
            yield "an incident lists a run that is not held" if is_listed else "a held run is in no incident"


@rule
def hold_ends(t):
    after = t.after
    for step in after.held_steps:
        if after.outcome is not None:
            yield f"{step.id} is held after the end of the run"
        elif step.held_until_ms <= after.now_ms and not after.is_held:
            yield f"{step.id} is held beyond its time"
        elif after.aborts > t.before.aborts and step in t.before.held_steps and step.thread[0] is None:
            if not after.is_held:
                yield f"{step.id} is held after an abort"


@rule
def decision_ends_the_hold(t):
    if isinstance(t.stimulus, LetFail | RetryHeld) and (step := t.before.held_steps[0]) in t.after.held_steps:
        if isinstance(t.stimulus, LetFail) or step.kind == "task" and step.outcome.text == step.call:
            yield f"{step.id} is still held"


@rule
def released_error_is_not_held_again(t):
    if isinstance(t.stimulus, LetFail | Expire):
        ended = {each.outcome for each in t.before.held_steps if each not in t.after.held_steps}
        for step in t.after.held_steps:
            if step not in t.before.held_steps and step.outcome in ended and "/" in step.outcome.text:
                yield f"{step.outcome.text} is held again"
