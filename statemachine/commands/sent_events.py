"""Stores the events that workflows send, with the commands that store those of clients."""

from konik.api.pb.internal_pb2 import EventReceipt, SentEvent
from konik.statemachine.commands import events
from konik.statemachine.context import Context
from konik.statemachine.runs.events import sends


def _on_refused(context: Context, sent: SentEvent, reason: str) -> None:
    receipt = EventReceipt(refusal=reason)
    receipt.MergeFrom(sent.receipt)
    context.send(sends.RECEIPT, receipt)


@sends.SEND.on_receipt(otherwise=_on_refused)
def _on_sent(context: Context, sent: SentEvent) -> None:
    """The receipt goes first, so that the sender has succeeded before the event can interrupt or cancel it."""
    context.send(sends.RECEIPT, sent.receipt)
    if not sends.admit(context, sent):
        return
    if sent.HasField("to_key"):
        events.put_correlated_event(context, sent.to_key)
    else:
        events.put_external_event(context, sent.to_run)
