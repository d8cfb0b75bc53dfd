"""Reviews the events that workflows have sent to other partitions.

A recipient that has lost an event gets it again, and a sender that has lost a receipt gets that again. A sender that
has lost the whole step is in an incident until it repeats the same step, which stores no second event.
"""

from konik.api.pb.internal_pb2 import EventReceipt, SentEvent
from konik.api.pb.reviews_pb2 import DeliveryRecord
from konik.statemachine import messages
from konik.statemachine.context import Context
from konik.statemachine.runs import deliveries
from konik.statemachine.runs.events import sends


def ask_recipient(context: Context, record: DeliveryRecord) -> None:
    if record.HasField("sent"):
        sends.request_of(record.sent).ClearField("content")
        record.sent.receipt.time_ms = record.time_ms
        context.send(_on_recipient_asked, record.sent)


@messages.on("InquireAboutSentEvent", SentEvent)
def _on_recipient_asked(context: Context, sent: SentEvent) -> None:
    """The receipt in the question has no time if the sender still waits."""
    received = sends.find(context, deliveries.RECEIVED, sent.receipt)
    if received is None:
        if not deliveries.may_have_expired(context, sent.receipt.time_ms):
            context.send(_on_event_missed, sent.receipt)
    elif not sent.receipt.time_ms:
        context.send(sends.RECEIPT, received.receipt)


@messages.on("SendEventAgain", EventReceipt)
def _on_event_missed(context: Context, receipt: EventReceipt) -> None:
    if (record := sends.find(context, deliveries.SENT, receipt)) is not None and record.HasField("sent"):
        context.send(sends.SEND, record.sent)


def ask_sender(context: Context, record: DeliveryRecord) -> None:
    context.send(_on_sender_asked, record.receipt)


@messages.on("InquireAboutReceipt", EventReceipt)
def _on_sender_asked(context: Context, receipt: EventReceipt) -> None:
    is_known = sends.find(context, deliveries.SENT, receipt) is not None
    if not is_known and not deliveries.may_have_expired(context, receipt.time_ms):
        sends.on_forgotten(context, receipt)
