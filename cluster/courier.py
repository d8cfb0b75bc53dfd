"""The courier: on a partition's leader, it delivers the outbox and the definition updates to the other partitions.

It keeps one batch in flight for each receiver, so a receiver that is down delays no other. Everything that it must not
forget is in the replicated state. A new leader starts again from there, and receivers drop what they already have.
"""

from collections import deque
from collections.abc import Callable
from dataclasses import dataclass, field
from functools import partial
from itertools import islice
from typing import Final

import structlog
from google.protobuf.wrappers_pb2 import BoolValue

from konik.api.pb.courier_pb2 import Acknowledgement, BatchReceipt, CopyAllDefinitions, MessageBatch
from konik.cluster.applier import Applier
from konik.cluster.callers.proposer import Done
from konik.cluster.clock import Clock, Scheduler, Timer
from konik.statemachine.entry import Result
from konik.statemachine.partitions import definitions, inbox, outbox
from konik.statemachine.rejection import Code
from konik.statemachine.storage.transaction import View
from konik.statemachine.topology import routing

BATCH_RECORDS_MAX: Final = 200
"""The most messages in one batch, and the most definition updates."""
BATCH_BYTES_MAX: Final = 1 << 20
"""A batch ends with the record that reaches this size."""
SORTED_AT_ONCE_MAX: Final = 2_000
"""How many messages are sorted into lanes, or acknowledged, in one turn of the event loop."""

Send = Callable[[int, str, bytes, Done], None]
"""Runs an internal command in the partition with that number. It may run late or never, and may give no result."""

ANSWER_SECONDS_MAX: Final = 2.0
"""After this long without a receipt, the courier probes the receiver with empty batches until one is answered."""
PAUSE_SECONDS_MIN: Final = 0.005
PAUSE_SECONDS_MAX: Final = 0.5
"""The limits of the exponential backoff after a batch that has achieved nothing."""
ACKNOWLEDGE_SECONDS: Final = 0.05
"""How long receipts are collected for one acknowledgement, which costs a log entry. Definitions do not wait."""

log = structlog.get_logger()


@dataclass(slots=True)
class _Lane:
    """What one receiver has yet to take."""

    messages: deque[int] = field(default_factory=deque)
    """Sequence numbers in the outbox, in ascending order."""
    position: int | None = None
    """The receiver's latest definition update, or None before its first receipt."""
    confirmed: int = 0
    """The latest update that the receiver has, and so does any partition that has split off from it."""


class Lanes:
    """An index of the outbox by receiver, for one leader and one version of the routing table.

    It is derived from the state and from receipts, so it can be discarded at any time. Its successor repeats some
    messages, and their receivers drop them.
    """

    def __init__(self, state: View) -> None:
        self._state = state
        self.table = routing.current(state)
        own = routing.own_number(state)
        self._copies_definitions = own == routing.DEFINITIONS
        self._lanes = {number: _Lane() for number in self.table.partitions if number != own}
        self.receivers = tuple(self._lanes)
        self._sorted = 0
        """The sequence number of the last message that was put into a lane."""
        self._taken: list[int] = []
        """Messages that receivers have taken, and that are still in the outbox."""
        self._backup = 0
        """The highest backup number in any receipt."""

    def sort(self) -> bool:
        """Puts new messages of the outbox into their lanes. Returns whether there may be more."""
        if outbox.SPOOL.summary(self._state).last == self._sorted:
            return False
        count = 0
        for message in islice(outbox.SPOOL.after(self._state, self._sorted), SORTED_AT_ONCE_MAX):
            self._lanes[outbox.receiver(self.table, message)].messages.append(message.sequence)
            self._sorted = message.sequence
            count += 1
        return count == SORTED_AT_ONCE_MAX

    def has_work(self, receiver: int) -> bool:
        lane = self._lanes[receiver]
        return bool(lane.messages) or (self._copies_definitions and lane.position != definitions.latest(self._state))

    def probe(self, receiver: int) -> MessageBatch:
        """Returns an empty batch."""
        return MessageBatch(receiver=receiver, sender=inbox.progress(self._state))

    def batch(self, receiver: int) -> MessageBatch:
        """Returns the receiver's next definition updates, and its oldest messages."""
        lane, batch, size = self._lanes[receiver], self.probe(receiver), 0
        if self._copies_definitions and lane.position is not None:
            for update in islice(definitions.missing(self._state, lane.position), BATCH_RECORDS_MAX):
                batch.updates.append(update)
                if (size := size + update.ByteSize()) >= BATCH_BYTES_MAX:
                    return batch
        # A former leader's acknowledgement may have deleted messages since they were sorted.
        while lane.messages and outbox.SPOOL.get(self._state, lane.messages[0]) is None:
            lane.messages.popleft()
        for sequence in islice(lane.messages, BATCH_RECORDS_MAX):
            if (message := outbox.SPOOL.get(self._state, sequence)) is not None:
                batch.messages.append(message)
                if (size := size + message.ByteSize()) >= BATCH_BYTES_MAX:
                    break
        return batch

    def on_receipt(self, batch: MessageBatch, receipt: BatchReceipt) -> bool:
        """Records the receiver's answer to its latest batch. Returns whether the lane has advanced."""
        lane, progress = self._lanes[batch.receiver], receipt.receiver
        before = len(lane.messages), lane.position
        self._backup = max(self._backup, progress.backup)
        lane.position = progress.definitions
        # A later table may have a partition that split off from the receiver before these updates arrived.
        if self._copies_definitions and progress.table_version <= self.table.version:
            lane.confirmed = 0 if self._is_astray(lane) else lane.position
        if receipt.taken and batch.messages:
            while lane.messages and lane.messages[0] <= batch.messages[-1].sequence:
                self._taken.append(lane.messages.popleft())
        return before != (len(lane.messages), lane.position)

    def needs_full_copy(self, receiver: int) -> bool:
        """Whether the log cannot bring the receiver's definitions up to date, as after a recovery."""
        lane = self._lanes[receiver]
        if not self._copies_definitions or lane.position in (None, definitions.latest(self._state)):
            return False
        return next(definitions.missing(self._state, lane.position), None) is None

    def _is_astray(self, lane: _Lane) -> bool:
        """Whether the receiver's position is not one of this log, so that it proves nothing."""
        assert lane.position is not None
        following = next(definitions.LOG.after(self._state, lane.position), None)
        return lane.position != (definitions.latest(self._state) if following is None else following.previous)

    def acknowledgement(self) -> Acknowledgement | None:
        """Returns the request that deletes what has arrived, or None if there is nothing to delete."""
        request = Acknowledgement(backup=self._backup, messages=self._taken[:SORTED_AT_ONCE_MAX])
        if self._copies_definitions:
            copied = min((lane.confirmed for lane in self._lanes.values()), default=0)
            if not definitions.is_copied(self._state, copied):
                request.definitions = copied
        return request if request.messages or request.definitions else None

    def on_acknowledged(self, request: Acknowledgement) -> None:
        """Records that the latest acknowledgement has been applied."""
        del self._taken[: len(request.messages)]


@dataclass(slots=True)
class _Receiver:
    """The exchange with one other partition."""

    number: int
    timer: Timer | None = None
    """The timeout of the batch in flight, or the end of a pause. No batch is sent while it is set."""
    sent: int = 0
    answered: int = 0
    """The number of batches sent so far, and that of the latest one with a receipt."""
    pause_seconds: float = 0.0
    is_silent: bool = False
    """Whether the last batch timed out. A replica without a leader keeps each batch, so the next ones are empty."""


class Courier:
    """The courier of one replica. It works from `lead` until `follow`, once it is connected."""

    def __init__(
        self,
        state: View,
        applier: Applier,
        clock: Clock,
        scheduler: Scheduler,
        submit_own: Callable[[str, bytes, Done | None], None],
    ) -> None:
        self._state, self._applier, self._clock, self._scheduler = state, applier, clock, scheduler
        self._submit_own = submit_own
        self._send: Send | None = None
        self._leading = False
        self._lanes: Lanes | None = None
        """Callbacks compare their lanes with these, and do nothing if the term or the table has changed."""
        self._receivers: list[_Receiver] = []
        self._acknowledging = False
        """Whether an acknowledgement is in flight."""
        self._acknowledge_at = 0.0
        self._copied_after: int | None = None
        """The latest definition update at the time of the last request for a full copy."""
        self._wake_timer: Timer | None = None

    def connect(self, send: Send) -> None:
        """Gives the courier its way to the other partitions."""
        self._send = send
        self.on_applied()

    def lead(self) -> None:
        """Starts the work. This replica is the leader, and has applied the entries of all earlier terms."""
        self._leading = True
        self.on_applied()

    def follow(self) -> None:
        """Stops the work, because this replica is no longer the leader."""
        self._leading = False
        self._reset()

    def on_applied(self) -> None:
        """Sends what the applied entries have added."""
        if not self._leading or self._send is None or self._applier.machine.routing is routing.SINGLE:
            return
        if not self._applier.is_sound:  # Nothing may leave a state that the other replicas might not share.
            self._wake_in(PAUSE_SECONDS_MAX)
            return
        lanes = self._current_lanes()
        if lanes.sort():
            self._wake_in(0.0)
        for receiver in self._receivers:
            if receiver.timer is None and lanes.has_work(receiver.number):
                self._send_batch(self._send, lanes, receiver)
        self._acknowledge(lanes)

    def _current_lanes(self) -> Lanes:
        if self._lanes is None or self._lanes.table.version != self._applier.machine.routing.version:
            self._reset()
            self._lanes = Lanes(self._state)
            self._receivers = [_Receiver(number) for number in self._lanes.receivers]
        return self._lanes

    def _reset(self) -> None:
        for timer in (self._wake_timer, *(receiver.timer for receiver in self._receivers)):
            if timer is not None:
                timer.cancel()
        self._lanes = self._wake_timer = self._copied_after = None
        self._receivers, self._acknowledging = [], False

    def _wake_in(self, seconds: float) -> None:
        if self._wake_timer is None:
            self._wake_timer = self._scheduler.call_at(self._clock.monotonic() + seconds, self._on_wake)

    def _on_wake(self) -> None:
        self._wake_timer = None
        self.on_applied()

    # -- batches ----------------------------------------------------------------------------------------------------

    def _send_batch(self, send: Send, lanes: Lanes, receiver: _Receiver) -> None:
        if lanes.needs_full_copy(receiver.number):
            self._copy_all(receiver.number)
        batch = lanes.probe(receiver.number) if receiver.is_silent else lanes.batch(receiver.number)
        receiver.sent += 1
        self._block(receiver, ANSWER_SECONDS_MAX, is_silent=True)
        done = partial(self._on_result, lanes, receiver, receiver.sent, batch)
        send(receiver.number, "konik.ReceiveBatch", batch.SerializeToString(), done)

    def _on_result(self, lanes: Lanes, receiver: _Receiver, number: int, batch: MessageBatch, result: Result) -> None:
        """Handles the result of a batch. A late receipt still counts, or a slow receiver would never get anything."""
        if lanes is not self._lanes or number < receiver.answered:
            return
        has_advanced = False
        if result.code is Code.OK:
            receiver.answered = number
            has_advanced = lanes.on_receipt(batch, BatchReceipt.FromString(result.body))
        elif result.code not in (Code.UNAVAILABLE, Code.UNIMPLEMENTED):
            log.warning("a partition has refused a batch", receiver=receiver.number, reason=result.message)
        if number == receiver.sent:
            doubled = min(max(2 * receiver.pause_seconds, PAUSE_SECONDS_MIN), PAUSE_SECONDS_MAX)
            receiver.pause_seconds = 0.0 if has_advanced else doubled
            self._block(receiver, receiver.pause_seconds, is_silent=False)
        else:
            self._wake_in(0.0)

    def _block(self, receiver: _Receiver, seconds: float, *, is_silent: bool) -> None:
        """Sends the receiver nothing for that long. `is_silent` says how to treat it afterwards."""

        def resume() -> None:
            receiver.timer, receiver.is_silent = None, is_silent
            self.on_applied()

        if receiver.timer is not None:
            receiver.timer.cancel()
        receiver.timer = self._scheduler.call_at(self._clock.monotonic() + seconds, resume)

    def _copy_all(self, receiver: int) -> None:
        if (latest := definitions.latest(self._state)) != self._copied_after:
            self._copied_after = latest
            log.warning("a partition cannot continue the definition updates; copying all again", receiver=receiver)
            self._submit_own("konik.CopyAllDefinitions", CopyAllDefinitions(after=latest).SerializeToString(), None)

    # -- acknowledgements -------------------------------------------------------------------------------------------

    def _acknowledge(self, lanes: Lanes) -> None:
        request = None if self._acknowledging else lanes.acknowledgement()
        if request is None:
            return
        now = self._clock.monotonic()
        if now < self._acknowledge_at and not request.definitions:
            self._wake_in(self._acknowledge_at - now)
            return
        self._acknowledging, self._acknowledge_at = True, now + ACKNOWLEDGE_SECONDS
        done = partial(self._on_acknowledged, lanes, request)
        self._submit_own("konik.Acknowledge", request.SerializeToString(), done)

    def _on_acknowledged(self, lanes: Lanes, request: Acknowledgement, result: Result) -> None:
        if lanes is self._lanes:
            if result.code is Code.OK and BoolValue.FromString(result.body).value:
                lanes.on_acknowledged(request)
            self._acknowledging = False
            self._wake_in(0.0)
