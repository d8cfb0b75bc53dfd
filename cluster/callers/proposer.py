"""Carries commands from the replica that received them into the log, and returns their results to the callers.

The receiving replica numbers each command and forwards it to the leader, which puts it in an entry. The result comes
from the replica's own applier, not from the leader, so it survives the leader's death.

Until it has the result, the replica resends the command under the same number whenever the leader or the connection to
it changes. The command may therefore be in the log twice, but the state machine runs each number only once. Every batch
carries the replica's floor, the lowest number that it still waits for, so that the state machine can forget older
results.

Callers wait while there is no leader. To them a change of leader is a pause, not an error.
"""

from collections import deque
from collections.abc import Callable, Sequence
from dataclasses import dataclass, field
from math import inf

from prometheus_client import Histogram

from konik.cluster import entries
from konik.cluster.callers.batching import Batching
from konik.cluster.callers.fairness import Capacity, Contention, FairQueue
from konik.cluster.clock import Clock, LeaderClock, Scheduler, Timer
from konik.cluster.config.resources import DEFAULT_MEMORY, Memory
from konik.cluster.histogram import COUNTS, SECONDS, new_histogram
from konik.cluster.peers import frames
from konik.statemachine import version
from konik.statemachine.entry import Batch, ClientId, Command, CommandId, Process, Result, TransactionOutput, refused
from konik.statemachine.rejection import Code, RefusalCause, Rejection

ENTRY_COMMANDS_MAX = 100
"""The most commands in one entry. It is then applied in about 50 ms, which the next caller has to wait."""
SHARED_ENTRY_COMMANDS_MAX = 10
"""The most commands in one entry under contention between tenants.

A tenant that floods the cluster then delays the others by only a few milliseconds. In exchange, the fixed cost of an
entry is spread over fewer commands.
"""
FRAME_COMMANDS_MAX = 1_000
"""The most commands in one frame to the leader."""
BATCH_BYTES_MAX = 1 << 20
"""The size limit of one entry, and of one frame to the leader. On a thin link, a larger one delays all its calls."""
FORWARDED_BYTES_MAX = 8 << 20
"""A follower forwards nothing while this much has no result. On a thin link, more would overflow the connection."""
ENTRIES_IN_FLIGHT_MAX = 2
"""The most entries that are proposed but not applied. Commands that arrive meanwhile share the next entry."""
INBOX_COMMANDS_MAX = 20_000
"""How many commands may wait at the leader for an entry. Followers are asked to send the rest later."""
FORWARD_SECONDS = 0.008
FORWARDED_AT_ONCE_MAX = 16
"""A follower with more pending calls than this sends a frame only every FORWARD_SECONDS.

A frame costs both sides more than a command does, and a leader under such load has other work in the meantime.
"""
CALLS_MAX = 100_000
"""How many calls may wait at one replica. More are refused, or memory would fill up while there is no leader."""
BUSY_PAUSE_SECONDS = 0.05
"""How long a follower pauses when the leader's inbox is full."""
RETRY_SECONDS = 0.02
"""The pause before the leader proposes again after the log refused an entry, for example on a full disk."""
TIMER_SLACK_SECONDS = 0.001
"""How early a timer of the event loop can fire."""
HOLD_SECONDS_MAX = 15.0
"""How long a command that was never sent waits for a leader, or for space in its inbox."""
ANSWER_SECONDS_MAX = 60.0
"""How long a caller waits for the result of a command that was sent. It may still be applied later."""
SENT_AGAIN_SECONDS_MAX = 86_400.0
"""How long a command is still resent after its caller has timed out.

It must be far shorter than `ENDED_PROCESS_KEPT_MS`, after which the cluster forgets that a process has ended.
"""
SWEEP_SECONDS = 0.25
"""How often the replica checks for callers that have timed out."""

UNKNOWN_OUTCOME = refused(
    Code.DEADLINE_EXCEEDED,
    "the command was sent, but its result is not known yet; it may still take effect",
    cause=RefusalCause.UNKNOWN_OUTCOME,
)
NO_LEADER = refused(Code.UNAVAILABLE, "no leader could be reached; try again", cause=RefusalCause.NO_LEADER)
QUEUE_FULL = refused(Code.RESOURCE_EXHAUSTED, "too many calls are waiting; try again later", retry_ms=500)

Done = Callable[[Result], None]
"""Called once with the result of a command, or with a refusal that says why there is none."""


def no_leader() -> Rejection:
    """Returns `NO_LEADER` as an exception."""
    return Rejection(NO_LEADER.code, NO_LEADER.message, cause=NO_LEADER.cause)


@dataclass(slots=True)
class PendingCommand:
    """A command that this replica has received and that has no result yet."""

    command: Command
    done: Done | None
    """The callback for the result. None once the caller was answered or has left, or if no answer is needed."""
    unsent_deadline: float
    """The caller's deadline if the command was never sent. Both deadlines use the monotonic clock."""
    sent_deadline: float
    """The caller's deadline if the command was sent."""
    send_count: int = 0
    """How often the command was proposed or forwarded, minus the times that a busy leader refused it.

    Above 0 it may be in a log and may be applied. It is then kept until it has a result, even if the caller has left.
    """

    @property
    def sent(self) -> bool:
        """Whether the command may be in a log."""
        return self.send_count > 0

    @property
    def until(self) -> float:
        """The time at which the caller is told that there is no result."""
        return self.sent_deadline if self.send_count > 0 else self.unsent_deadline

    @property
    def is_wanted(self) -> bool:
        """Whether the result is still wanted, by a caller or by the replica, whose own commands never time out."""
        return self.done is not None or self.unsent_deadline == inf


@dataclass(slots=True)
class ProposerStatistics:
    """Counts what this process has proposed and forwarded."""

    entry_commands: Histogram = field(default_factory=lambda: new_histogram(COUNTS))
    """The number of commands in each proposed entry."""
    commit_seconds: Histogram = field(default_factory=lambda: new_histogram(SECONDS))
    """The time from proposing each entry until it was applied on this replica."""
    forwarded: int = 0
    """Commands that were forwarded to a leader."""
    resent: int = 0
    """Commands that were sent again after a change of leader or connection."""


class Proposer:
    """The commands that one replica has received and, on the leader, those that followers have forwarded.

    The replica must call `lead` or `follow` whenever the leader changes, and `resend` when it reconnects to the leader.
    """

    def __init__(
        self,
        process: Process,
        clock: Clock,
        scheduler: Scheduler,
        propose: Callable[[bytes], int | None],
        send: Callable[[str, tuple[object, ...]], bool],
        version: Callable[[], int],
        trouble: Callable[[], str | None] = lambda: None,
        memory: Memory = DEFAULT_MEMORY,
        *,
        contention: Contention,
    ) -> None:
        """`propose` is `Driver.propose`, and `version` returns the active version of the state machine.

        `trouble` returns the reason why this replica cannot write its log, or None.
        """
        self._node, self._nonce = process
        self._clock, self._scheduler = clock, scheduler
        self._propose, self._send, self._version, self._trouble = propose, send, version, trouble
        self._memory = memory
        self._number = 0
        """The number of the last command that this process has received."""
        self._calls: dict[int, PendingCommand] = {}
        """All calls without a result, in ascending order of their numbers.

        The first number is the floor. The state machine never runs a lower number again, and forgets its result.
        """
        self._call_capacity, self._byte_capacity = Capacity(CALLS_MAX), Capacity(memory.calls)
        """The capacity for `_calls`, and for the bytes of their requests."""
        self._unsent = FairQueue[PendingCommand](lambda call: call.command.tenant)
        """Calls to be sent or resent. A call that is no longer in `_calls` has finished, and is skipped."""
        self._inbox = FairQueue[tuple[Command, CommandId]](lambda waiting: waiting[0].tenant)
        """On the leader, the commands that wait for an entry, each with its sender's floor. Empty on a follower."""
        self._inbox_bytes = 0
        """The size of the requests in `_inbox`."""
        self._contention = contention
        self._in_flight: deque[tuple[int, float, int]] = deque()
        """The index, time and number of commands of each entry that this replica has proposed but not applied."""
        self._batching = Batching(clock)
        self._leader: str | None = None
        """The replica to which commands go.

        None while there is no leader, and on a new leader until it has applied the entries of all earlier terms.
        """
        self._leader_clock: LeaderClock | None = None
        """The clock that timestamps entries. None unless `_leader` is this replica."""
        self._paused = False
        """Whether sending is paused because the leader's inbox was full."""
        self._flushing = self._retrying = False
        """Whether a call of `flush`, or of `_retry`, is already scheduled."""
        self._postponed = False
        """Whether the last `flush` could not send, so that `before_flush` has not been called for it."""
        self._forward_at = 0.0
        """The earliest time for the next frame to the leader, if many calls are waiting."""
        self._forwarded: dict[int, int] = {}
        """The sizes of the calls that the current connection to the leader has taken, by number."""
        self._forwarded_bytes = 0
        self._sweeper: Timer | None = None
        self.statistics = ProposerStatistics()
        self.before_flush: Callable[[], None] = lambda: None
        """Called before each batch. Commands that it submits join that batch."""
        self.outage_end_ms: Callable[[LeaderClock], int] = lambda clock: 0
        """Returns the end of this leader's latest outage. The next entry records each new value."""
        self._recorded_outage_end_ms = 0

    @property
    def waiting(self) -> int:
        """How many commands that this replica received have no result yet."""
        return len(self._calls)

    @property
    def inbox(self) -> int:
        """How many commands wait for an entry. Only the leader has any."""
        return len(self._inbox)

    @property
    def leader_clock(self) -> LeaderClock | None:
        """The clock that timestamps entries, or None if this replica is not the leader."""
        return self._leader_clock

    def limit_memory(self, memory: Memory) -> None:
        """Applies other limits to further commands."""
        self._memory = memory
        self._byte_capacity.resize(memory.calls)

    # -- incoming commands ------------------------------------------------------------------------------------------

    def submit(
        self,
        method: str,
        tenant: str,
        principal: str,
        client_id: ClientId | None,
        request: bytes,
        done: Done,
        hold_seconds: float = HOLD_SECONDS_MAX,
    ) -> int:
        """Queues a caller's command and returns its number. `done` is called once, with the result or a refusal.

        If too many calls of the tenant are waiting, the command is refused at once and the number is 0.
        """
        if not (self._call_capacity.has(tenant) and self._byte_capacity.has(tenant, len(request))):
            done(QUEUE_FULL)
            return 0
        now = self._clock.monotonic()
        command = Command(method, tenant, principal, self._next_id(), client_id, request)
        self._enqueue(
            PendingCommand(command, done, now + min(hold_seconds, HOLD_SECONDS_MAX), now + ANSWER_SECONDS_MAX)
        )
        if self._sweeper is None:
            self._sweeper = self._scheduler.call_at(now + SWEEP_SECONDS, self._sweep)
        return command.id.number

    def submit_own(self, method: str, request: bytes, done: Done | None = None, tenant: str = "") -> None:
        """Queues a command of this replica, which never times out. `done` is called with the result.

        An internal command has no tenant.
        """
        command = Command(method, tenant, self._node, self._next_id(), None, request)
        self._enqueue(PendingCommand(command, done, inf, inf))

    def _next_id(self) -> CommandId:
        self._number += 1
        return CommandId(self._node, self._nonce, self._number)

    def _enqueue(self, call: PendingCommand) -> None:
        self._calls[call.command.id.number] = call
        self._call_capacity.take(call.command.tenant)
        self._byte_capacity.take(call.command.tenant, len(call.command.request))
        self._unsent.append(call)
        self.flush_soon()

    def _drop(self, number: int) -> PendingCommand | None:
        """Removes a call that has its result, or that was never sent and is no longer wanted."""
        call = self._calls.pop(number, None)
        self._forwarded_bytes -= self._forwarded.pop(number, 0)
        if call is not None:
            self._call_capacity.give_back(call.command.tenant)
            self._byte_capacity.give_back(call.command.tenant, len(call.command.request))
        return call

    def abandon(self, number: int) -> None:
        """Records that the caller has left. The command is dropped unless it was sent, and so may be in a log."""
        call = self._calls.get(number)
        if call is None:
            return
        call.done = None
        if not call.sent:
            self._drop(number)

    def on_forwarded(self, peer: str, floor: CommandId, forwarded: tuple[Command, ...]) -> None:
        """Queues commands that a follower has forwarded.

        A new leader may receive some before it has applied all earlier terms. It keeps them, because the follower would
        have no reason to resend them.
        """
        if self._leader not in (self._node, None):
            return  # The follower will learn of the new leader and resend them.
        size = sum(len(command.request) for command in forwarded)
        if len(self._inbox) + len(forwarded) > INBOX_COMMANDS_MAX or self._inbox_bytes + size > self._memory.queue:
            self._send(peer, frames.busy(floor.nonce, [command.id.number for command in forwarded]))
            return
        for command in forwarded:
            self._inbox.append((command, floor))
        self._inbox_bytes += size
        self.flush_soon()

    # -- results ----------------------------------------------------------------------------------------------------

    def on_step(self, step: TransactionOutput) -> None:
        """Answers the caller of the command that was just applied, if this process received it."""
        if self._in_flight:
            self._batching.on_progress()
        id = step.id
        # Numbers start again after a restart, so a command of this node's previous process may have a waiting call's
        # number.
        if id is None or id.node != self._node or id.nonce != self._nonce or step.result is None:
            return
        call = self._drop(id.number)
        if call is not None and call.done is not None:
            call.done(step.result)

    def on_applied(self, index: int) -> None:
        """Records that entry `index` is applied, which lets the leader propose the next one."""
        while self._in_flight and self._in_flight[0][0] <= index:
            _, proposed_at, _ = self._in_flight.popleft()
            self.statistics.commit_seconds.observe(self._clock.monotonic() - proposed_at)
        if self._postponed or self._inbox or self._unsent:
            self.flush_soon()

    # -- changes of leader ------------------------------------------------------------------------------------------

    def lead(self, leader_clock: LeaderClock) -> None:
        """Starts proposing entries. This replica is the leader, and has applied all entries of earlier terms."""
        assert self._leader is None, f"{self._node} must not start to lead while it follows {self._leader}"
        self._leader, self._leader_clock = self._node, leader_clock
        self._in_flight.clear()
        self.resend()

    def follow(self, leader: str | None) -> None:
        """Sends commands to `leader` from now on. None means that there is no leader.

        The inbox is dropped, because the senders of its commands will resend them.
        """
        self._inbox.clear()
        self._inbox_bytes = 0
        self._leader, self._leader_clock = leader, None
        self.resend()

    def resend(self) -> None:
        """Resends all commands that have no result, in order, because the leader or the connection to it changed."""
        self._paused, self._forwarded, self._forwarded_bytes = False, {}, 0
        self.statistics.resent += sum(call.sent for call in self._calls.values())
        self._unsent.clear()
        for call in self._calls.values():
            self._unsent.append(call)
        self.flush_soon()

    def on_busy(self, nonce: bytes, numbers: Sequence[int]) -> None:
        """Resends these commands after a pause, because the leader's inbox was full."""
        # The refusal may be meant for this node's previous process, which used the same numbers.
        if nonce != self._nonce:
            return
        unsent = {call.command.id.number for call in self._unsent}
        for number in reversed(numbers):
            call = self._calls.get(number)
            if call is None:
                continue
            call.send_count -= 1
            self._forwarded_bytes -= self._forwarded.pop(number, 0)
            # The busy leader did not take the command. If no other send counts, it is in no log and is safe to drop.
            if not call.sent and not call.is_wanted:
                self._drop(number)
            elif number not in unsent:
                self._unsent.put_back(call)
        if not self._paused:
            self._paused = True
            self._scheduler.call_at(self._clock.monotonic() + BUSY_PAUSE_SECONDS, self._resume)

    def _resume(self) -> None:
        self._paused = False
        self.flush_soon()

    # -- sending --------------------------------------------------------------------------------------------------

    def flush_soon(self) -> None:
        """Schedules `flush` for the end of this iteration of the event loop, so that each one makes one batch."""
        if self._flushing:
            return
        self._flushing = True
        follows = self._leader not in (self._node, None)
        if follows and len(self._calls) > FORWARDED_AT_ONCE_MAX and self._clock.monotonic() < self._forward_at:
            self._scheduler.call_at(self._forward_at, self.flush)
        else:
            self._scheduler.call_soon(self.flush)

    def flush(self) -> None:
        """Proposes the waiting commands, or forwards them to the leader."""
        self._flushing = self._may_send()
        self._postponed = not self._flushing
        if not self._flushing:
            return
        self.before_flush()  # Commands that it submits join this batch.
        self._flushing = False
        if self._leader == self._node:
            self._take_own()
            while self._inbox and len(self._in_flight) < ENTRIES_IN_FLIGHT_MAX:
                if not self._propose_batch():
                    # No event says when the log accepts entries again.
                    self._retry_at(self._clock.monotonic() + RETRY_SECONDS)
                    break
        elif self._leader is not None:
            self._forward(self._leader)

    def _may_send(self) -> bool:
        """Whether a batch can be sent now. If not, the event that makes it possible calls `flush`."""
        if self._leader is None or self._paused:
            return False
        return self._leader != self._node or (len(self._in_flight) < ENTRIES_IN_FLIGHT_MAX and not self._linger())

    def _linger(self) -> bool:
        """Returns whether the leader waits for a larger batch, and if so schedules the end of that wait."""
        until = self._batching.held_until(len(self._inbox) + len(self._unsent))
        if until is None or self._contention.is_shared:  # One tenant's load must not make another wait.
            return False
        self._retry_at(until + TIMER_SLACK_SECONDS)
        return True

    def _retry_at(self, when: float) -> None:
        """Schedules `flush` for that time, unless a retry is scheduled already."""
        if not self._retrying:
            self._retrying = True
            self._scheduler.call_at(when, self._retry)

    def _retry(self) -> None:
        self._retrying = False
        self.flush()

    def tick(self) -> None:
        """Proposes an entry, even without commands, which advances the time in the log so that timers can fire."""
        if self._leader_clock is None or self._in_flight:
            return
        if self._postponed:
            self._batching.release()
            self.flush()
        if not self._in_flight:
            self._propose_entry([], [])

    def _floor(self) -> CommandId:
        """The lowest number whose result this process still waits for."""
        lowest = next(iter(self._calls), self._number + 1)
        return CommandId(self._node, self._nonce, lowest)

    def _take_own(self) -> None:
        """Moves this replica's own calls to the inbox, where they queue together with those of followers."""
        floor = self._floor()
        while self._unsent and len(self._inbox) < INBOX_COMMANDS_MAX and self._inbox_bytes < self._memory.queue:
            call = self._unsent.take()
            if call.command.id.number in self._calls:
                self._inbox.append((call.command, floor))
                self._inbox_bytes += len(call.command.request)

    def _propose_batch(self) -> bool:
        """Proposes one entry with the next commands of the inbox. Returns False if the log refuses it."""
        batch: list[tuple[Command, CommandId]] = []
        size = 0
        commands_max = SHARED_ENTRY_COMMANDS_MAX if self._contention.is_shared else ENTRY_COMMANDS_MAX
        while self._inbox and len(batch) < commands_max:
            command, floor = self._inbox.take()
            # The first command is always taken, or one above the size limit could never be proposed.
            if batch and size + len(command.request) > BATCH_BYTES_MAX:
                self._inbox.put_back((command, floor))
                break
            self._inbox_bytes -= len(command.request)
            if not self._is_finished(command.id):
                self._contention.note(command.tenant)
                batch.append((command, floor))
                size += len(command.request)
        floors = {(floor.node, floor.nonce): floor for _, floor in batch}
        commands = [command for command, _ in batch]
        if commands and not self._propose_entry(list(floors.values()), commands):
            for command, floor in reversed(batch):
                self._inbox.put_back((command, floor))
            self._inbox_bytes += size
            return False
        for command in commands:
            if command.id.node == self._node and command.id.number in self._calls:
                self._calls[command.id.number].send_count += 1
        return True

    def _is_finished(self, id: CommandId) -> bool:
        """Whether the command is this process's own and its call has finished, so that it must no longer run."""
        return id.node == self._node and id.nonce == self._nonce and id.number not in self._calls

    def _propose_entry(self, floors: list[CommandId], commands: list[Command]) -> bool:
        if self._leader_clock is None:
            raise AssertionError("only the leader may propose entries")
        entry = Batch(self._version(), self._leader_clock.now_ms(), tuple(floors), tuple(commands))
        outage_end_ms = self.outage_end_ms(self._leader_clock)
        if outage_end_ms != self._recorded_outage_end_ms and version.RECORDED_OUTAGES.is_in(entry.version):
            entry = entry._replace(outage_end_ms=outage_end_ms)
        index = self._propose(entries.pack(entry))
        if index is None:
            return False
        if entry.outage_end_ms:
            self._recorded_outage_end_ms = entry.outage_end_ms
        self._in_flight.append((index, self._clock.monotonic(), len(commands)))
        if commands:
            self._batching.on_proposed(len(self._inbox) + sum(count for _, _, count in self._in_flight))
        self.statistics.entry_commands.observe(len(commands))
        return True

    def _forward(self, leader: str) -> None:
        """Forwards unsent commands to the leader. `on_applied` continues with those that exceed the window."""
        floor = self._floor()
        self._forward_at = self._clock.monotonic() + FORWARD_SECONDS
        while self._unsent and self._forwarded_bytes < FORWARDED_BYTES_MAX:
            batch: list[PendingCommand] = []
            size = 0
            while self._unsent and len(batch) < FRAME_COMMANDS_MAX and size < BATCH_BYTES_MAX:
                call = self._unsent.take()
                if call.command.id.number in self._calls:
                    batch.append(call)
                    size += len(call.command.request)
            if not batch:
                return
            if not self._send(leader, frames.commands(floor, [call.command for call in batch])):
                for call in reversed(batch):
                    self._unsent.put_back(call)
                return
            for call in batch:
                call.send_count += 1
                self._forwarded[call.command.id.number] = len(call.command.request)
            self._forwarded_bytes += size
            self.statistics.forwarded += len(batch)

    # -- timeouts ---------------------------------------------------------------------------------------------------

    def _sweep(self) -> None:
        """Answers the callers that have timed out, and drops their commands if they were never sent."""
        now = self._clock.monotonic()
        for number, call in [(number, call) for number, call in self._calls.items() if call.until <= now]:
            if not call.sent or call.sent_deadline + SENT_AGAIN_SECONDS_MAX <= now:
                self._drop(number)
            if call.done is not None:
                call.done(self._timeout_refusal(call))
                call.done = None
        # Dropped calls leave `_unsent` only when it is sent, so without a leader they would pile up.
        if len(self._unsent) > len(self._calls):
            self._unsent.keep(lambda call: call.command.id.number in self._calls)
        self._sweeper = self._scheduler.call_at(now + SWEEP_SECONDS, self._sweep) if self._calls else None

    def _timeout_refusal(self, call: PendingCommand) -> Result:
        """Returns the refusal that says why the call has no result."""
        if call.sent:
            return UNKNOWN_OUTCOME
        if self._leader is None:
            return NO_LEADER
        trouble = self._trouble()
        if trouble is not None:
            return refused(Code.UNAVAILABLE, f"the leader cannot write its log: {trouble}")
        return QUEUE_FULL
