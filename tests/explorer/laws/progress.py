"""Law 8: no run is stuck unseen. A run that waits only on itself is an incident, unless the compiler refuses it."""

from konik.api.pb.incidents_pb2 import Incident
from tests.explorer.constructs import Deadline, LimitedTask, OnInterrupt, Release
from tests.explorer.exchanges import Ballots, Yield
from tests.explorer.laws.rules import rule
from tests.explorer.ledger import LEAVES, observed
from tests.explorer.library import BACKOFF_S, remind

PATIENCE_MS = 24 * 3_600_000
"""The law leaves open how soon a stuck run becomes an incident."""


@rule
def step_ends_when_its_wait_is_over(t):
    """Law 1 has the same rule for events."""
    after = t.after
    for step in after.free_steps:
        if step.kind == "sleep" and step.site.is_a(Yield) and not after.is_connected:
            continue  # Like a timeout, it cannot end before its rival's key has answered.
        if step.kind in ("sleep", "external_event") and _is_due(step, after):
            yield f"{step.site} waits beyond its time"
        elif step.kind == "user_task" and step.site.is_a(Ballots):
            if step.started_ms + 1000 * max(step.site.construct.timers_s(step.site)) <= after.now_ms:
                yield f"{step.site} waits beyond its deadline"
        elif step.kind == "user_task" and step.call in after.answered:
            yield f"{step.site} waits, although it was answered"


def _is_due(step, ledger):
    return any(step.started_ms + 1000 * each <= ledger.now_ms for each in step.site.construct.timers_s(step.site))


@rule
def due_attempt_starts(t):
    """`permits.py` has the rule for tasks with a limit."""
    after = t.after
    for step in after.free_steps if after.has_worker else ():
        attempts = after.attempts_of(step.call) if step.kind in LEAVES else []
        if (
            step.kind == "task"
            and not step.site.is_a(LimitedTask)
            and all(each.has_succeeded is not None for each in attempts)
        ):
            if not attempts or attempts[-1].has_succeeded or attempts[-1].ended_ms + BACKOFF_S * 1000 <= after.now_ms:
                yield f"{step.site} waits, and the worker has no attempt of it"
        elif step.kind == "user_task" and not step.site.is_a(Ballots) and not attempts and _is_due(step, after):
            yield f"{step.site} has not called {remind.name}"


def _can_be_released(ledger):
    """Whether a handler that sets the flag can start. Without capacity, that is in doubt only once one is queued."""
    releasers = [each.inside(OnInterrupt)[0].construct.action for each in ledger.program.find(Release)]
    started = {each.scope for each in ledger.handlers}
    is_queued = any(e.name in releasers and e.scope == ledger.scope and e.content not in started for e in ledger.sent)
    return bool(releasers) and not is_queued and not ledger.is_restarting


@rule
def stuck_run_is_an_incident(t):
    after = t.after
    if not after.is_live or after.is_paused or not after.is_connected or after.held_steps or after.repairs.is_rewinding:
        return
    if after.is_closed or any(site.is_a(Deadline) for site in after.program.body):
        return
    waits = [each for each in after.free_steps if each.kind in (*LEAVES, "compensation")]
    # Only the run itself, its orphans and its retried compensations can hold a limit.
    awaits_worker = not after.has_worker and any(each.kind == "compensation" for each in after.open_steps)
    is_alone = not after.orphans and not after.open_attempts and not awaits_worker
    if any(each.kind != "wait_for_condition" and not (each.kind == "acquire" and is_alone) for each in waits):
        return
    if not waits and not is_alone and after.lock_holders and t.cluster.limit("lock").key.waiters:
        return  # A rescued run has no step until it has its lock again.
    is_locked_out = any(each.kind == "acquire" and each.site.within[-1].is_a(Release) for each in waits)
    if waits and _can_be_released(after) and not is_locked_out:
        return
    with t.cluster.fork():
        t.cluster.advance(after.now_ms + PATIENCE_MS)
        later = observed(after, t.cluster)
        incidents = [each for each in t.cluster.incidents() if each.wf_spec_name == after.program.name]
    has_moved = later.outcome is not None or set(later.open_handlers) != set(after.open_handlers)
    if not has_moved and all(each.state == Incident.RETRYING for each in incidents):
        yield f"the run waits only for itself, at {[each.site for each in waits]}, and is in no incident"
