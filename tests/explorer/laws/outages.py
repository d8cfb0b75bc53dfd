"""After an outage a run continues at the present time, and whatever it starts then has its whole time."""

from tests.explorer.clusters import WithOutages
from tests.explorer.constructs import Timeout
from tests.explorer.laws.rules import rule
from tests.explorer.ledger import observed
from tests.explorer.repairs import Migrate

OUTAGE_MS = 600_000
"""It is longer than every sleep and time limit of a construct."""


def _refusal(ledger, cluster):
    """Returns why the run cannot be retraced, or an empty string."""
    with cluster.fork():
        return Migrate().apply(ledger, cluster).repairs.refusal if Migrate.is_possible(ledger) else ""


@rule
def run_continues_at_the_end_of_an_outage(t):
    if not isinstance(t.cluster, WithOutages) or not t.after.is_live or t.after.next_timer_ms() is None:
        return
    end_ms = t.after.now_ms + OUTAGE_MS
    with t.cluster.fork():
        earlier_refusal = _refusal(t.after, t.cluster)
        t.cluster.be_down_until(end_ms)
        later = observed(t.after, t.cluster)
        refusal = _refusal(later, t.cluster)
    if refusal and not earlier_refusal:
        yield f"after an outage the run cannot be retraced: {refusal}"
    known = {step.id for step in t.after.steps}
    new_limits = {mark.site for mark in later.marks - t.after.marks if mark.word == "begins"}
    for step in later.steps:
        if step.id in known:
            continue
        if step.started_ms < end_ms:
            yield f"a step of the kind {step.kind} has started during an outage"
        if step.site is None or step.outcome is None:
            continue
        if step.outcome.exception == "NotInTime" and step.site.construct.timers_s(step.site):
            yield f"the wait {step.call} has timed out, although it began after an outage"
        limits = {site for site in step.site.cancellers if site.is_a(Timeout)}
        if step.outcome.exception == "DeadlineReached" and limits and limits <= new_limits:
            yield f"the timeout around {step.call} is over, although it began after an outage"
