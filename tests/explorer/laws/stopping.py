"""Law 5: every abort and every deadline is raised at the next step outside clean-up, whatever holds the run. An
`except` that caught the cancellation runs its steps, as `finally` does. Terminate always ends the run."""

from tests.explorer.constructs import Deadline, Finally, Group, Timeout
from tests.explorer.laws.rules import caught_cancellations, has_swallowed_cancellation, rule, uncancelled
from tests.explorer.ledger import CANCELLATIONS, LEAVES, MAIN, OK


@rule
def abort_is_raised(t):
    """The handlers stop first. A pause that comes after the abort holds the run again."""
    after = t.after
    for step in uncancelled([each for each in after.free_steps if each.thread in after.aborted], t.cluster):
        yield f"{step.site} continues after abort {after.aborts}"
    if after.outcome == OK and MAIN in after.aborted:
        yield f"the run has completed without raising abort {after.aborts}"


@rule
def timeout_is_raised(t):
    after = t.after
    for step in () if has_swallowed_cancellation(after) else after.free_steps:
        limits = [] if step.site is None else [site for site in step.site.cancellers if site.is_a(Timeout)]
        if any(after.limit_ms(site) <= after.now_ms for site in limits) and uncancelled([step], t.cluster):
            yield f"{step.site} continues after its time is over"


@rule
def deadline_stops_handlers(t):
    """A handler must not keep the run beyond its deadline. One that starts later may run during the clean-up."""
    after = t.after
    deadline = next((site for site in after.program.body if site.is_a(Deadline)), None)
    if deadline is None or not after.marked("begins", deadline) or after.limit_ms(deadline) > after.now_ms:
        return
    if any(not each.is_cleanup and each.kind in LEAVES and not each.is_in_handler for each in after.open_steps):
        early = [each for each in after.free_steps if each.is_in_handler and each.started_ms < after.limit_ms(deadline)]
        for step in uncancelled(early, t.cluster):
            yield f"{step.site} holds the run after its deadline"


@rule
def cleanup_is_not_cancelled(t):
    """An `except` clause is clean-up if it has caught a cancellation. Groups and timeouts inside clean-up do cancel."""
    for step in t.ended_steps:
        if step.outcome.exception not in CANCELLATIONS:
            continue
        if step.kind == "compensation":
            yield f"a compensation was cancelled with {step.outcome.exception}"
        elif step.kind in LEAVES and step.site.is_cleanup:
            owner, _ = step.site.path[len(step.site.cancellers)]
            is_shielded = owner.is_a(Finally) or owner in caught_cancellations(t.after)
            if is_shielded and not any(site.is_a(Group | Timeout) for site in step.site.cancellers):
                yield f"{step.site} is clean-up, and was cancelled with {step.outcome.exception}"


@rule
def terminate_ends_the_run(t):
    if not t.after.is_terminated:
        return
    if t.after.outcome is None:
        yield "the run continues"
    for mark in t.new_marks:
        yield f"{mark.site} has run after the termination"
    for attempt in t.new_attempts:
        if attempt.call.startswith(f"{t.after.scope}/"):
            yield f"{attempt.task}({attempt.call}) has started after the termination"


@rule
def finished_run_leaves_nothing_running(t):
    """A compensation that an operator retries may run after the end."""
    if t.after.outcome is not None:
        for step in t.after.open_steps:
            if step.kind != "compensation":
                yield f"{step.site} is still open"
