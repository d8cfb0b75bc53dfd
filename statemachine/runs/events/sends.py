"""The two messages of an event that a workflow sends.

The event goes to the home of its key or its WfRun, which stores it as it stores a client's, and answers. Each message
is delivered once, also between partitions, and the sender's step ends only with the answer. A step has therefore
stored one event if it has succeeded, and none if it has failed.

Only a recovery repeats a message or the step. Both have the same id then, which the delivery records recognise.
"""

from copy import deepcopy
from typing import Final

from konik.api.pb.event_requests_pb2 import PutCorrelatedEventRequest, PutExternalEventRequest
from konik.api.pb.internal_pb2 import EventReceipt, SentEvent
from konik.api.pb.reviews_pb2 import DeliveryRecord, Loss
from konik.statemachine import messages
from konik.statemachine.context import Context
from konik.statemachine.partitions import homes
from konik.statemachine.runs import deliveries
from konik.statemachine.runs.events import offer_records
from konik.statemachine.storage import keys
from konik.statemachine.topology import slots

SEND: Final = messages.MessageKind("SendEvent", SentEvent)
RECEIPT: Final = messages.MessageKind("AnswerSentEvent", EventReceipt)


def request_of(sent: SentEvent) -> PutCorrelatedEventRequest | PutExternalEventRequest:
    return sent.to_key if sent.HasField("to_key") else sent.to_run


def send(context: Context, sent: SentEvent, *, is_masked: bool) -> None:
    if deliveries.are_recorded(context):
        receipt, id = sent.receipt, _id_of(sent, is_masked)
        deliveries.report_earlier_losses(context, receipt.sender.wf_run_id)
        if sent.HasField("to_key"):
            # Even a key in this partition can pass the event on to another.
            sent.to_key.guid = offer_records.guid_of_step(receipt.sender, id)
        if deliveries.crosses(context, homes.recipient(context.tenant, sent)):
            receipt.id, receipt.time_ms, receipt.event = id, context.now_ms, request_of(sent).external_event_def_id.name
            if find(context, deliveries.SENT, receipt) is not None:
                _report(context, receipt, Loss.NONE)
            _save_at_sender(context, receipt, DeliveryRecord(sent=sent))
    context.send(SEND, sent)


def _id_of(sent: SentEvent, is_masked: bool) -> str:
    """Clients can read the id, and could guess a masked content from it."""
    if is_masked:
        request_of(sent := deepcopy(sent)).ClearField("content")
    return deliveries.digest(sent.SerializeToString(deterministic=True)).hex()


def admit(context: Context, sent: SentEvent) -> bool:
    """Records the event at its recipient. Returns False if the recipient has stored it before."""
    receipt = sent.receipt
    if not receipt.id:
        return True
    is_new = find(context, deliveries.RECEIVED, receipt) is None
    record = DeliveryRecord(slot=homes.recipient(context.tenant, sent), time_ms=receipt.time_ms, receipt=receipt)
    deliveries.save(context, _key(context, deliveries.RECEIVED, receipt), record)
    return is_new


def on_receipt(context: Context, receipt: EventReceipt) -> None:
    """Closes the sender's record."""
    if not receipt.id or (record := find(context, deliveries.SENT, receipt)) is None:
        return
    if not receipt.HasField("refusal"):
        record.time_ms = receipt.time_ms
        _save_at_sender(context, receipt, record)
        return
    context.txn.delete(_key(context, deliveries.SENT, receipt))
    if record.time_ms:
        _report(context, receipt, Loss.SEND_REFUSED)


def on_forgotten(context: Context, receipt: EventReceipt) -> None:
    """Reports a step that the sender has lost. The record lets `send` withdraw the report."""
    _save_at_sender(context, receipt, DeliveryRecord(time_ms=context.now_ms))
    _report(context, receipt, Loss.SEND_FORGOTTEN)


def find(context: Context, kind: bytes, receipt: EventReceipt) -> DeliveryRecord | None:
    return deliveries.find(context, _key(context, kind, receipt))


def _save_at_sender(context: Context, receipt: EventReceipt, record: DeliveryRecord) -> None:
    record.slot = slots.of_wf_run(context.tenant, receipt.sender.wf_run_id)
    deliveries.save(context, _key(context, deliveries.SENT, receipt), record)


def _report(context: Context, receipt: EventReceipt, kind: Loss.Kind) -> None:
    loss = Loss(wf_run_id=receipt.sender.wf_run_id, kind=kind, id=receipt.id, event=receipt.event)
    context.send(deliveries.LOSS, loss)


def _key(context: Context, kind: bytes, receipt: EventReceipt) -> bytes:
    """The records of a thread sort in the order of its steps, so a review repeats its events in that order."""
    step = keys.number(receipt.sender.thread_run_number) + keys.number(receipt.sender.position)
    return deliveries.of_run(context, kind, receipt.sender.wf_run_id) + step + receipt.id.encode()
