"""Correlated events: each is stored under a correlation key and sent to every NodeRun that waits for that key.

The event and its waiters are in the key's home, and a NodeRun is in its WfRun's home. A transaction writes in only one
home, so the two exchange messages: the WfRun reports when a NodeRun starts or stops waiting, and gets the event.
Events whose definition has a queue take the path in `queues`. An event that its first correlation deletes takes
the path in `broadcasts`.
"""

from itertools import islice
from typing import Final

from konik.api.pb.courier_pb2 import WaitClosed, WaitClosing
from konik.api.pb.external_event_pb2 import CorrelatedEvent, ExternalEvent
from konik.api.pb.ids_pb2 import CorrelatedEventId, ExternalEventDefId, NodeRunId
from konik.api.pb.internal_pb2 import BatchedEvent, CorrelationWait, EventOffer, Timer
from konik.api.pb.node_run_pb2 import NodeRun
from konik.api.pb.reviews_pb2 import DeliveryRecord
from konik.api.programs.event_keys import normalised
from konik.statemachine import limits, messages, version
from konik.statemachine.context import Context
from konik.statemachine.runs import deliveries, dispatch, wf_runs
from konik.statemachine.runs.engine import engine_of
from konik.statemachine.runs.events import (
    broadcasts,
    external_events,
    guids,
    late_events,
    offer_records,
    offers,
    queues,
    remote_waits,
    webhook_deliveries,
)
from konik.statemachine.storage import keys
from konik.statemachine.storage.encoding import milliseconds
from konik.statemachine.storage.tables import (
    CORRELATED_EVENTS,
    correlated_event_key,
    correlation_waiters_prefix,
)
from konik.statemachine.timing import timers
from konik.statemachine.topology import routing, slots

WAIT: Final = messages.MessageKind("WaitForCorrelatedEvent", CorrelationWait)
RESPELL: Final = messages.MessageKind("RespellCorrelationKey", CorrelatedEventId)


def wait(context: Context, node_run: NodeRun) -> None:
    """Registers the NodeRun as a waiter for its correlation key. An existing event is forwarded to it at once."""
    deliveries.report_earlier_losses(context, node_run.id.wf_run_id)
    context.send(WAIT, external_events.wait_request(node_run))


def stop_waiting(context: Context, node_run: NodeRun) -> None:
    """Unregisters a NodeRun that has finished or was deleted."""
    if node_run.external_event.offered_guid:
        offers.answer_offer(context, node_run)
    elif node_run.external_event.HasField("correlation_key"):
        context.send(_on_stop_waiting, external_events.wait_request(node_run))


@WAIT.on_receipt()
def _on_wait(context: Context, request: CorrelationWait) -> None:
    id = CorrelatedEventId(key=request.key, external_event_def_id=ExternalEventDefId(name=request.external_event_def))
    waiter = broadcasts.new_waiter(context, id, request.node_run_id)
    waiter.earliest_arrival = _comparable(context, request, request.earliest_arrival)
    waiter.run_start = _comparable(context, request, request.run_start)
    context.txn.put(_waiter_key(context, request), waiter.SerializeToString(deterministic=True))
    if (late := late_events.take_since(context, id, waiter.run_start)) is not None:
        queues.offer_again(context, late)
        return
    event = _find(context, id)
    if event is None:
        return
    if (queue := queues.find(context, event.id)) is not None:
        queues.advance(context, event.id, queue)
    elif queues.is_doubled_for(event, waiter):
        queues.adopt(context, event)
    else:
        forward(context, event)


def _comparable(context: Context, request: CorrelationWait, arrival: bytes) -> bytes:
    """Converts an arrival of the waiter's log. Two logs share only the time."""
    if arrival and not routing.owns(context.txn, slots.of_wf_run(context.tenant, request.node_run_id.wf_run_id)):
        return keys.long(external_events.time_of(arrival))
    return arrival


@messages.on("WaitNoMoreForCorrelatedEvent", CorrelationWait)
def _on_stop_waiting(context: Context, request: CorrelationWait) -> None:
    context.txn.delete(_waiter_key(context, request))


def unregister(context: Context, id: CorrelatedEventId, waiter: NodeRunId) -> None:
    """Removes a waiter, in the key's home."""
    request = CorrelationWait(external_event_def=id.external_event_def_id.name, key=id.key, node_run_id=waiter)
    context.txn.delete(_waiter_key(context, request))


@remote_waits.CLOSE.on_receipt()
def _on_closing(context: Context, request: WaitClosing) -> None:
    wait = request.wait
    id = CorrelatedEventId(key=wait.key, external_event_def_id=ExternalEventDefId(name=wait.external_event_def))
    if deliveries.is_suspended(context):
        record = DeliveryRecord(slot=slots.of_correlation(context.tenant, id), closing=request)
        deliveries.save(context, remote_waits.record_key(context, deliveries.POSTPONED, wait.node_run_id), record)
        return
    waiter, queue = _waiter_key(context, wait), queues.find(context, id)
    if context.txn.get(waiter) is not None and queue is not None and not queues.awaits_answer(queue):
        # The queue is still dropping expired events or sending offers, and may have an event for this wait.
        queues.advance(context, id, queue)
        context.send(remote_waits.CLOSE, request)
        return
    context.txn.delete(waiter)
    context.send(remote_waits.CLOSED, WaitClosed(node_run_id=wait.node_run_id, timer=request.timer))


def _waiter_key(context: Context, request: CorrelationWait) -> bytes:
    id = request.node_run_id
    node_run = keys.text(keys.wf_run_text(id.wf_run_id)) + keys.number(id.thread_run_number) + keys.number(id.position)
    return correlation_waiters_prefix(context.tenant, request.external_event_def, request.key) + node_run


def forward(context: Context, event: CorrelatedEvent, is_continuation: bool = False) -> None:
    """Stores the event and sends it to the NodeRuns that wait for its key, one batch for each transaction."""
    name, event_key = event.id.external_event_def_id.name, correlated_event_key(context.tenant, event.id)
    prefix = correlation_waiters_prefix(context.tenant, name, event.id.key)
    waiting = list(islice(context.txn.scan(prefix, keys.after(prefix)), limits.FORWARDED_PER_TRANSACTION_MAX))
    if not is_continuation and _is_broadcast(context, event, has_waiters=bool(waiting)):
        return
    for forwarded in external_events.copies_for(context, event, waiting):
        if context.routing is routing.SINGLE:
            context.send(_on_forwarded, forwarded)
        else:
            context.send(_on_forwarded_with_key, sent := EventOffer(id=event.id, event=forwarded))
            offer_records.on_forwarded(context, sent)
    if len(waiting) == limits.FORWARDED_PER_TRANSACTION_MAX:
        context.save(CORRELATED_EVENTS, event_key, event)
        context.send(_on_continue_forwarding, event.id)
    # The last batch can be empty, although the earlier ones have delivered the event.
    elif (waiting or is_continuation) and external_events.config_of(context, name).delete_after_first_correlation:
        remove(context, event)
    else:
        context.save(CORRELATED_EVENTS, event_key, event)


def remove(context: Context, event: CorrelatedEvent, loss: str = "") -> None:
    """Deletes the event of a key that has no queue."""
    context.remove(CORRELATED_EVENTS, correlated_event_key(context.tenant, event.id))
    guids.on_event_removed(context, event, loss)


def remove_late(context: Context, id: CorrelatedEventId) -> bool:
    """Deletes one late event that no run has reserved, and takes it out of its incident. Returns False without one."""
    if (aside := next(late_events.stored(context, id), None)) is not None:
        late_events.take(context, id, aside.arrival)
        guids.on_event_removed(context, aside, webhook_deliveries.DELETED)
        return True
    event = _find(context, id)
    return event is not None and event.HasField("late") and remove_unreserved(context, event)


def remove_unreserved(context: Context, event: CorrelatedEvent) -> bool:
    """Deletes the key's earliest event. Returns False if it is being offered to a run."""
    if (queue := queues.find(context, event.id)) is None:
        remove(context, event, webhook_deliveries.DELETED)
    elif queue.offered_guid or queue.HasField("broadcast"):
        return False
    else:
        queues.pop(context, event.id, queue, webhook_deliveries.DELETED)
    return True


def expire(context: Context, event: CorrelatedEvent) -> None:
    """Like `remove`. A suspended key postpones it, because the review may still register a lost waiter."""
    if deliveries.is_suspended(context):
        timer = Timer(correlated_event_expiry=event.id, subject_created_ms=milliseconds(event.created_at))
        record = DeliveryRecord(slot=slots.of_correlation(context.tenant, event.id), expiry=timer)
        deliveries.save(context, _overdue_key(context, event.id), record)
    else:
        remove(context, event, external_events.EXPIRED)


def resume_expiry(context: Context, record: DeliveryRecord) -> None:
    id = record.expiry.correlated_event_expiry
    context.txn.delete(_overdue_key(context, id))
    timers.start(context, context.now_ms, correlated_event_key(context.tenant, id), record.expiry)


def _overdue_key(context: Context, id: CorrelatedEventId) -> bytes:
    event_key = correlated_event_key(context.tenant, id)
    return deliveries.prefix(context.tenant, deliveries.OVERDUE) + deliveries.digest(event_key)


def _is_broadcast(context: Context, event: CorrelatedEvent, *, has_waiters: bool) -> bool:
    """Starts a broadcast of the event, or queues it behind a running one. Returns False if it needs neither."""
    if not version.EVENT_OFFERS.is_active(context.txn):
        return False
    if queues.find(context, event.id) is not None:
        queues.append(context, event, limit=1)
        return True
    config = external_events.config_of(context, event.id.external_event_def_id.name)
    # An event that lists copies was already received, so it must not come back.
    if not has_waiters or event.external_events or not broadcasts.applies(context, config):
        return False
    if deliveries.is_suspended(context) or offer_records.claims_on(context, event):
        queues.adopt(context, event)
    else:
        queues.start_broadcast(context, event, queues.new(context, 1))
    return True


@messages.on("GoOnForwardingCorrelatedEvent", CorrelatedEventId)
def _on_continue_forwarding(context: Context, id: CorrelatedEventId) -> None:
    event = _find(context, id)
    if event is not None and queues.find(context, id) is None:
        forward(context, event, is_continuation=True)


def _find(context: Context, id: CorrelatedEventId) -> CorrelatedEvent | None:
    return context.load(CORRELATED_EVENTS, correlated_event_key(context.tenant, id))


def _on_undeliverable(context: Context, event: ExternalEvent, reason: str) -> None:
    """Fails the NodeRun that the event was sent to. It is no longer registered, so it would wait forever."""
    dispatch.fail_node_run(context, event.id.wf_run_id, event.thread_run_number, event.node_run_position, reason)


@messages.on("ForwardCorrelatedEvent", ExternalEvent, otherwise=_on_undeliverable)
def _on_forwarded(context: Context, event: ExternalEvent) -> None:
    if (run := wf_runs.find(context, event.id.wf_run_id)) is not None:
        # A paused run may keep what arrived in time. Its NodeRun is no longer registered for another event.
        external_events.store(context, event, expires=not run.plan.semantics.reserves_events)
        dispatch.announce(context, event.id)


@messages.on(
    "ForwardCorrelatedEventWithKey",
    EventOffer,
    otherwise=lambda context, sent, reason: _on_undeliverable(context, sent.event, reason),
)
def _on_forwarded_with_key(context: Context, sent: EventOffer) -> None:
    """Between partitions, the wait may have ended meanwhile. The key keeps such an event, so a copy can be dropped."""
    if _waiting_run(context, sent) is not None:
        _on_forwarded.receive(context, sent.event)


def _on_broadcast_failed(context: Context, offer: EventOffer, reason: str) -> None:
    """Delivers the event in separate transactions, so that it fails this WfRun instead of each later waiter too."""
    del reason
    is_waiting = _waiting_run(context, offer) is not None
    offers.answer(context, offer, taken=is_waiting)
    if is_waiting:
        context.send(_on_forwarded, offer.event)


@broadcasts.OFFER.on_receipt(otherwise=_on_broadcast_failed)
def _on_broadcast(context: Context, offer: EventOffer) -> None:
    if not version.RESERVED_EVENTS.is_active(context.txn):
        _legacy_receive(context, offer)
        return
    offers.receive(context, offer)


def _waiting_run(context: Context, offer: EventOffer) -> wf_runs.Run | None:
    """Returns the WfRun that the event is for, if its NodeRun still waits for it."""
    event, run = offer.event, wf_runs.find(context, offer.event.id.wf_run_id)
    node_run = None if run is None else run.find_node_run(event.thread_run_number, event.node_run_position)
    return run if run is not None and node_run is not None and offers.accepts(run, node_run, offer) else None


# Legacy: the behaviour and the data of earlier versions.


@RESPELL.on_receipt()
def _on_respell(context: Context, id: CorrelatedEventId) -> None:
    """Moves the events that a UUID with capitals has from before their declaration, one in each transaction."""
    event, queue = _find(context, id), queues.find(context, id)
    if event is None or event.external_events or (queue is not None and queues.awaits_answer(queue)):
        return
    moved = BatchedEvent(event=event)
    moved.event.id.key = normalised(id.key)
    if queue is None:
        remove(context, event)
    else:
        queues.pop(context, id, queue)
    context.send(queues.RETURN, moved)
    context.send(queues.ADVANCE, moved.event.id)
    context.send(RESPELL, id)


def _legacy_receive(context: Context, offer: EventOffer) -> None:
    """Answers for the thread, as version 2 does. It moves now, which can end the wait whose offer is next."""
    _catch_up(context, offer.event)
    run = _waiting_run(context, offer)
    offers.answer(context, offer, taken=run is not None)
    if run is not None and run.plan.semantics.reserves_events:
        external_events.store(context, offer.event, expires=False)
        engine_of(run.plan).deliver(run, offer.event)
        engine_of(run.plan).wake(run, offer.event.thread_run_number)
    elif run is not None:
        _on_forwarded.receive(context, offer.event)


def _catch_up(context: Context, event: ExternalEvent) -> None:
    """Passes an abort that is still on its way down to the thread that the event is for."""
    run = wf_runs.find(context, event.id.wf_run_id)
    if run is None or not run.plan.semantics.has_separate_threads:
        return
    lineage, number = [], event.thread_run_number
    while number and (thread := run.active_thread(number)) is not None:
        lineage.append(number)
        number = thread.parent_thread_id
    for number in reversed(lineage):
        engine_of(run.plan).wake(run, number)
