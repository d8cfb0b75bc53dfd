"""Messages between objects of the state.

A transaction writes only in one home: for example, a WfRun with everything that belongs to it, or a correlation key
with its event. To affect another home it sends a message (`Context.send`). The machine delivers the message in a
separate transaction after the sender has committed, so a failure of the receiver cannot undo the sender's changes.
Delivery happens in the same entry, unless that entry has reached `limits.SENT_PER_ENTRY_MAX`, or the home is in
another partition (`partitions/outbox.py`).

Messages from one partition to another keep their order. Within a partition, a new message overtakes deferred ones,
because one long chain of messages would otherwise delay every WfRun.

An *ordered* message waits until the other messages of the same cause, and all that they cause, are delivered. The
waiting ones are then delivered one at a time, by their `order`, each followed by the messages that it causes.
"""

from collections.abc import Callable
from dataclasses import dataclass
from typing import Any, Final

from google.protobuf.message import Message

from konik.api.pb.internal_pb2 import DeferredMessage
from konik.statemachine import limits, meta, version
from konik.statemachine.context import Context, Sent
from konik.statemachine.storage import keys
from konik.statemachine.storage.transaction import View


def _no_handler(context: Context, request: Message) -> None:
    """The handler of a kind that has none registered yet. Delivering such a message is a bug."""
    raise AssertionError(f"no handler is registered for {request.DESCRIPTOR.name}")


KINDS: dict[str, MessageKind[Any]] = {}


@dataclass(slots=True, eq=False)
class MessageKind[R: Message]:
    """One kind of message: its stored name, its payload type and its handler.

    The handler's transaction can be rejected, for example because an object would become too large, and there is no
    caller to tell. `otherwise` is then called with the reason, in a separate transaction.
    """

    name: str
    request: type[R]
    receive: Callable[[Context, R], None] = _no_handler
    otherwise: Callable[[Context, R, str], None] | None = None
    order: Callable[[R], bytes] | None = None
    """Returns the sort key of an ordered message. Its sender must be in the home of its receiver."""
    otherwise_since: version.Change | None = None
    """The change that added `otherwise`. Even an empty transaction changes how an entry numbers its internal errors."""

    def __post_init__(self) -> None:
        if self.name in KINDS:
            raise ValueError(f"messages called {self.name} are declared twice")
        KINDS[self.name] = self

    def on_receipt(
        self, otherwise: Callable[[Context, R, str], None] | None = None
    ) -> Callable[[Callable[[Context, R], None]], MessageKind[R]]:
        """Returns a decorator that registers the handler for this kind of message."""

        def register(receive: Callable[[Context, R], None]) -> MessageKind[R]:
            if self.receive is not _no_handler:
                raise ValueError(f"messages called {self.name} have two handlers")
            self.receive, self.otherwise = receive, otherwise
            return self

        return register


def on[R: Message](
    name: str, request: type[R], otherwise: Callable[[Context, R, str], None] | None = None
) -> Callable[[Callable[[Context, R], None]], MessageKind[R]]:
    """Returns a decorator that declares a kind of message and registers its handler."""
    return MessageKind(name, request).on_receipt(otherwise)


def order_of(sent: Sent) -> bytes | None:
    """Returns the sort key of an ordered message, and None for any other."""
    order = KINDS[sent.kind].order
    return None if order is None else order(sent.request)


_ORDERED: Final = keys.DEFERRED + b"\xff"
"""Deferred ordered messages sort after all others."""
_ORDERED_SINCE: Final = keys.META + b"ordered"
"""Since when there have been deferred ordered messages."""


def defer(view: View, index: int, number: int, sent: Sent) -> None:
    """Stores a message for a later entry to deliver. `number` must be unique within entry `index`."""
    raw, place = sent.request.SerializeToString(deterministic=True), keys.DEFERRED
    if (order := order_of(sent)) is not None:
        place = _ORDERED + order
        if view.get(_ORDERED_SINCE) is None:
            view.put(_ORDERED_SINCE, keys.long(meta.now_ms(view)))
    deferred = DeferredMessage(tenant=sent.tenant, kind=sent.kind, request=raw)
    view.put(place + keys.long(index) + keys.number(number), deferred.SerializeToString(deterministic=True))


def first_deferred(view: View) -> tuple[bytes, bytes] | None:
    """Returns the key and the value of the deferred message that is to be delivered next, or None."""
    since = view.get(_ORDERED_SINCE)
    is_overdue = since is not None and meta.now_ms(view) - int.from_bytes(since, "big") > limits.ORDERED_WAIT_MS_MAX
    return view.first(_ORDERED if is_overdue else keys.DEFERRED, keys.after(keys.DEFERRED))


def remove_deferred(view: View, key: bytes) -> None:
    view.delete(key)
    if key.startswith(_ORDERED) and view.first(_ORDERED, keys.after(keys.DEFERRED)) is None:
        view.delete(_ORDERED_SINCE)
