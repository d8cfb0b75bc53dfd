"""Delivers the messages of limits before their sender has committed. `execution/deliveries.py` has their order.

A key runs its own code, in its own transaction. A new call that it grants at once is never written as a waiting one.
"""

from konik.api.pb.internal_pb2 import PermitGrant
from konik.statemachine.context import Context, Sent
from konik.statemachine.messages import KINDS
from konik.statemachine.partitions import outbox
from konik.statemachine.runs.permits.protocol import ACQUIRE, GRANT, UPDATE
from konik.statemachine.storage.tables import task_run_key
from konik.statemachine.straight.calls import FirstAttempt


def deliver_releases(context: Context) -> int:
    """Delivers what a report has sent, and returns the number. The grants that follow come after the run's wake-up."""
    if context.is_partitioned:
        outbox.post(context)
    releases, context.sent = context.sent, []
    for sent in releases:
        context.deliver_now(KINDS[sent.kind].receive, sent.request)
    context.flush()
    return len(releases)


def deliver_first(context: Context, most: int) -> int:
    """Delivers the transaction's messages up to the first that must wait for the commit. Returns the number."""
    delivered, is_partitioned = 0, context.is_partitioned
    while delivered < most and context.sent:
        sent = context.sent[0]
        if (is_partitioned and outbox.foreign_slot(context, sent) is not None) or not _deliver(context, sent):
            break
        del context.sent[0]
        delivered += 1
    context.flush()
    return delivered


def _deliver(context: Context, sent: Sent) -> bool:
    if sent.kind in (ACQUIRE.name, UPDATE.name):
        context.deliver_now(KINDS[sent.kind].receive, sent.request)
        return True
    if sent.kind != GRANT.name:
        return False
    assert isinstance(sent.request, PermitGrant)
    permit = sent.request.permit
    call: FirstAttempt | None = context.derived.get(task_run_key(context.tenant, permit.task))
    if call is None or not permit.is_granted or not call.attempt.awaits_permit:
        return False
    call.on_grant(permit)
    return True
