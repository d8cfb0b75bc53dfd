"""Messages between objects of the state.

A transaction writes only in one home: for example, a WfRun with everything that belongs to it, or a correlation key
with its event. To affect another home it sends a message (`Context.send`). The machine delivers the message in a
separate transaction after the sender has committed, so a failure of the receiver cannot undo the sender's changes.
Delivery happens in the same entry, unless that entry has reached `limits.SENT_PER_ENTRY_MAX`, or the home is in
another partition (`partitions/outbox.py`).

Messages from one partition to another keep their order. Within a partition, a new message overtakes deferred ones,
because one long chain of messages would otherwise delay every WfRun.
"""

from collections.abc import Callable
from dataclasses import dataclass
from typing import Any, Generic, TypeVar

from google.protobuf.message import Message

from konik.api.pb.internal_pb2 import DeferredMessage
from konik.statemachine.context import Context, Sent
from konik.statemachine.storage import keys
from konik.statemachine.storage.transaction import View

R = TypeVar("R", bound=Message)


def _no_handler(context: Context, request: Message) -> None:
    """The handler of a kind that has none registered yet. Delivering such a message is a bug."""
    raise AssertionError(f"no handler is registered for {request.DESCRIPTOR.name}")


KINDS: "dict[str, MessageKind[Any]]" = {}


@dataclass(slots=True, eq=False)
class MessageKind(Generic[R]):
    """One kind of message: its stored name, its payload type and its handler.

    The handler's transaction can be rejected, for example because an object would become too large, and there is no
    caller to tell. `otherwise` is then called with the reason, in a separate transaction.
    """

    name: str
    request: type[R]
    receive: Callable[[Context, R], None] = _no_handler
    otherwise: Callable[[Context, R, str], None] | None = None

    def __post_init__(self) -> None:
        if self.name in KINDS:
            raise ValueError(f"messages called {self.name} are declared twice")
        KINDS[self.name] = self

    def on_receipt(
        self, otherwise: Callable[[Context, R, str], None] | None = None
    ) -> "Callable[[Callable[[Context, R], None]], MessageKind[R]]":
        """Returns a decorator that registers the handler for this kind of message."""

        def register(receive: Callable[[Context, R], None]) -> MessageKind[R]:
            if self.receive is not _no_handler:
                raise ValueError(f"messages called {self.name} have two handlers")
            self.receive, self.otherwise = receive, otherwise
            return self

        return register


def on(
    name: str, request: type[R], otherwise: Callable[[Context, R, str], None] | None = None
) -> Callable[[Callable[[Context, R], None]], MessageKind[R]]:
    """Returns a decorator that declares a kind of message and registers its handler."""
    return MessageKind(name, request).on_receipt(otherwise)


def defer(view: View, index: int, number: int, sent: Sent) -> None:
    """Stores a message for a later entry to deliver. `number` must be unique within entry `index`."""
    raw = sent.request.SerializeToString(deterministic=True)
    deferred = DeferredMessage(tenant=sent.tenant, kind=sent.kind, request=raw)
    view.put(keys.DEFERRED + keys.long(index) + keys.number(number), deferred.SerializeToString(deterministic=True))
