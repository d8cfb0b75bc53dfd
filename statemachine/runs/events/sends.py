"""The two messages of an event that a workflow sends.

The event goes to the home of its key or its WfRun, which stores it as it stores a client's, and answers. Each message
is delivered once, also between partitions, and the sender's step ends only with the answer. A step has therefore
stored one event if it has succeeded, and none if it has failed.
"""

from typing import Final

from konik.api.pb.internal_pb2 import EventReceipt, SentEvent
from konik.statemachine import messages

SEND: Final = messages.MessageKind("SendEvent", SentEvent)
RECEIPT: Final = messages.MessageKind("AnswerSentEvent", EventReceipt)
