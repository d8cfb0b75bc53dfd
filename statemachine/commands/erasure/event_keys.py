"""Removes what waits at the keys of an erased run, unless another live run may take it.

That is a key's late events and failed deliveries, and every event whose key is the run's id. Other events stay for the
next run with their key.
"""

from collections.abc import Callable
from functools import cache, partial

from konik.api.pb.ids_pb2 import CorrelatedEventId, ExternalEventDefId, WfRunId
from konik.api.pb.internal_pb2 import DeliveryOutcome, ErasedWait
from konik.api.pb.webhooks_pb2 import WebhookDelivery
from konik.statemachine import limits, messages, version
from konik.statemachine.commands.erasure import copies, families
from konik.statemachine.context import Context
from konik.statemachine.queries import webhooks
from konik.statemachine.queries.webhook_payloads import Payload
from konik.statemachine.runs.events import (
    correlation,
    failed_deliveries,
    key_guards,
    late_events,
    uuid_keys,
    webhook_deliveries,
)
from konik.statemachine.runs.wf_runs import Run
from konik.statemachine.storage import keys
from konik.statemachine.storage.tables import CORRELATED_EVENTS, correlated_event_key

IsWanted = Callable[[bytes], bool]
"""Returns whether another live run may take what has come with this arrival."""

# In the run's home.


def on_key_erased(context: Context, id: CorrelatedEventId, run: WfRunId) -> None:
    if version.ERASED_KEYS.is_active(context.txn):
        context.send(_on_sweep, ErasedWait(id=id, wf_run_id=run))


def on_run_erased(run: Run) -> None:
    """Only the events of the run's own code count. For any other, an equal key can mean something else."""
    if not run.plan.semantics.reserves_events:
        return
    waits = (step.node.external_event for thread in run.plan.threads.values() for step in thread.nodes.values())
    for name in sorted({wait.external_event_def_id.name for wait in waits if wait.HasField("correlation_key")}):
        on_key_erased(run.context, _key(run.context, name, keys.wf_run_text(run.wf_run.id)), run.wf_run.id)


def _key(context: Context, event: str, key: str) -> CorrelatedEventId:
    definition = ExternalEventDefId(name=event)
    return CorrelatedEventId(key=uuid_keys.of_wait(context, event, key), external_event_def_id=definition)


# In a delivery's home.


def _on_keyless(context: Context, id: WfRunId, reason: str) -> None:
    """A delivery without a readable key belongs to no run."""


@failed_deliveries.FIND_KEY.on_receipt(otherwise=_on_keyless)
def _on_delivery_failed(context: Context, id: WfRunId) -> None:
    delivery = webhook_deliveries.find(context, id)
    if delivery is None or delivery.state != WebhookDelivery.FAILED:
        return
    payload = Payload(context, context.txn.get(webhook_deliveries.body_key(context, delivery)) or b"")
    if (route := payload.route(webhooks.require(context, delivery.webhook), delivery.github_event)) is not None:
        failed_deliveries.enter(context, delivery, _key(context, route.event, payload.key(route)))


# In the key's home.


@messages.on("SweepErasedKey", ErasedWait)
def _on_sweep(context: Context, wait: ErasedWait) -> None:
    *_, root = families.lineage(wait.wf_run_id)
    earliest_start = cache(partial(key_guards.earliest_taker, context, wait.id, root))

    def is_wanted(arrival: bytes) -> bool:
        return (start := earliest_start()) is not None and start <= arrival

    is_own = wait.id == _key(context, wait.id.external_event_def_id.name, keys.wf_run_text(wait.wf_run_id))
    for _ in range(limits.DROPPED_PER_TRANSACTION_MAX):
        if not (_dismiss_delivery(context, wait.id, is_wanted) or _remove_event(context, wait.id, is_wanted, is_own)):
            break
    else:
        context.send(_on_sweep, wait)
    copies.hide_from_feed(context)


def _dismiss_delivery(context: Context, id: CorrelatedEventId, is_wanted: IsWanted) -> bool:
    """Returns False if the earliest one stays. A run that may take it may also take all later ones."""
    failed = next(failed_deliveries.listed(context, id), None)
    if failed is None or is_wanted(keys.long(failed.received_ms + 1)):
        return False
    failed_deliveries.forget(context, failed)
    outcome = DeliveryOutcome(delivery=failed.delivery, loss=webhook_deliveries.DELETED)
    context.send(webhook_deliveries.OUTCOME, outcome)
    return True


def _remove_event(context: Context, id: CorrelatedEventId, is_wanted: IsWanted, is_own: bool) -> bool:
    """Like `_dismiss_delivery`. `is_own` says that the key is the run's id."""
    head = context.load(CORRELATED_EVENTS, correlated_event_key(context.tenant, id))
    if (event := next(late_events.stored(context, id), head)) is None:
        return False
    if event.HasField("late") and event.may_be_doubled:
        return not is_wanted(event.arrival) and correlation.remove_late(context, id)
    if not is_own or is_wanted(keys.long(context.now_ms + 1)):  # A run may take it whenever it has started.
        return False
    return correlation.remove_unreserved(context, event)
