"""Delivers the messages that transactions send, in the same entry or in a later one."""

from bisect import insort
from collections import deque
from collections.abc import Callable, Iterator
from typing import Any

from konik.statemachine import messages
from konik.statemachine.context import Context, Sent
from konik.statemachine.entry import TransactionOutput
from konik.statemachine.execution.transactions import EntryProgress, Transactions
from konik.statemachine.partitions import outbox
from konik.statemachine.storage.tables import DEFERRED
from konik.statemachine.topology import routing

Receiver = Callable[[EntryProgress, messages.MessageKind[Any]], Callable[[Context, Any], None]]
"""Returns a kind's `receive`, or a function with the same effect."""


class Deliveries:
    def __init__(self, transactions: Transactions, receiver: Receiver) -> None:
        self._receiver = receiver
        self._transactions = transactions
        self.may_have_deferred = True

    def deliver(
        self, progress: EntryProgress, context: Context, deferred: Sent | None = None
    ) -> Iterator[TransactionOutput]:
        """Delivers the messages that the last transaction sent, and those that they cause, breadth first.

        Messages beyond the entry's limit are stored, and a later entry delivers them. This bounds the time that one
        entry takes, even if the chain of messages never ends.

        Ordered messages follow the others. Those that a `deferred` message causes are stored too, because messages of
        the same cause may still be deferred.
        """
        pending, due = deque(context.sent), deferred
        ordered: list[Sent] = []
        while pending and self._may_deliver(progress):
            tenant, name, request = sent = pending.popleft()
            kind = messages.KINDS[name]
            if kind.order is None or sent is due:
                progress.messages_left -= 1
                context = context.reuse(tenant)
                since = kind.otherwise_since
                otherwise = kind.otherwise if since is None or since.is_active(self._transactions.view) else None
                receive = self._receiver(progress, kind)
                context = self._transactions.run_or_recover(progress, context, receive, request, otherwise)
                pending.extend(context.sent)
                yield TransactionOutput(None, None, tuple(context.effects))
            else:
                insort(ordered, sent, key=lambda each: messages.order_of(each) or b"")
            # One at a time, so that each ordered message sees all consequences of the earlier ones.
            if ordered and not pending and deferred is None:
                pending.append(due := ordered.pop(0))
        for sent in (*pending, *ordered):
            self.may_have_deferred = True
            progress.used += 1
            messages.defer(self._transactions.view, progress.index, progress.used, sent)

    def deliver_deferred(self, progress: EntryProgress) -> Iterator[TransactionOutput]:
        """Delivers the messages that earlier entries deferred, up to this entry's limit."""
        progress.begin_phase()
        while self._may_deliver(progress) and (found := self.first_deferred()) is not None:
            key, raw = found
            messages.remove_deferred(self._transactions.view, key)
            progress.begin_cause()
            deferred = DEFERRED.parse(raw)
            request = messages.KINDS[deferred.kind].request.FromString(deferred.request)
            sent = Sent(deferred.tenant, deferred.kind, request)
            context = self._transactions.context(progress, deferred.tenant)
            # A split leaves a deferred message in both halves. Only the one with its home delivers it.
            if context.routing is routing.SINGLE or outbox.foreign_slot(context, sent) is None:
                context.sent.append(sent)
                yield from self.deliver(progress, context, deferred=sent)

    def first_deferred(self) -> tuple[bytes, bytes] | None:
        """Returns the next deferred message. There rarely is one, so a flag saves the lookup."""
        if not self.may_have_deferred:
            return None
        found = messages.first_deferred(self._transactions.view)
        self.may_have_deferred = found is not None
        return found

    def _may_deliver(self, progress: EntryProgress) -> bool:
        return progress.messages_left > 0 and self._transactions.has_capacity(progress)
