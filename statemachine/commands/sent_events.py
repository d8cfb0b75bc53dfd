"""Stores the events that workflows send, with the commands that store those of clients."""

from konik.api.pb.ids_pb2 import CorrelatedEventId
from konik.api.pb.internal_pb2 import EventReceipt, SentEvent
from konik.statemachine.commands import events
from konik.statemachine.context import Context
from konik.statemachine.runs.events import sends, uuid_keys
from konik.statemachine.storage import keys


def _on_refused(context: Context, sent: SentEvent, reason: str) -> None:
    receipt = EventReceipt(refusal=reason)
    receipt.MergeFrom(sent.receipt)
    context.send(sends.RECEIPT, receipt)


@sends.SEND.on_receipt(otherwise=_on_refused)
def _on_sent(context: Context, sent: SentEvent) -> None:
    """The receipt goes first, so that the sender has succeeded before the event can interrupt or cancel it."""
    if sent.HasField("to_key"):
        id = CorrelatedEventId(key=sent.to_key.key, external_event_def_id=sent.to_key.external_event_def_id)
        if (key := uuid_keys.of_sender(context, id).key) != id.key:
            sent.to_key.key = key
            context.send(sends.SEND, sent)
            return
    context.send(sends.RECEIPT, sent.receipt)
    if not sends.admit(context, sent):
        return
    sender = keys.wf_run_text(sent.receipt.sender.wf_run_id)
    if sent.HasField("to_key"):
        events.put_correlated_event(context, sent.to_key, may_refuse=sent.expects_refusal, sending_run=sender)
    else:
        events.put_external_event(context, sent.to_run, may_refuse=sent.expects_refusal, sending_run=sender)
