"""The streams on which workers poll one replica, and the delivery of tasks to them.

Each poll becomes a ticket in the replicated state. The state machine assigns tasks to tickets, so every replica knows
which node must deliver a task. This module is that node's side. A ticket is in one of these states:

    state      held in                 leaves the state when
    new        `Polls._new`            OfferTickets is submitted (waiting), or its stream closes (dropped)
    waiting    `PollStream.open`       an entry assigns it a task (assigned), or its stream closes (void)
    void       `Polls._void`           WithdrawTickets is submitted
    assigned   `PollStream._arrived`   the task is written (written), or the stream closes first (unwritten)
    written    `Polls._written`        OfferTickets is submitted, and reports the task as delivered
    unwritten  `Polls._unwritten`      ReturnAttempts is submitted, and the task goes to another worker

A new ticket is in `PollStream.open` as well. A void ticket can still be assigned a task before its withdrawal is
applied, and the task is then returned as unwritten. From its assignment until its last command is applied, a ticket is
also in `Polls._unsettled`.

Writing is the point of no return. Before it, a task can safely go to another worker. After it, only the worker knows
whether the task runs.

Workers do not notice a change of leader. A new term removes all tickets from the state, and the replica submits its
open ones again.

With several partitions a gateway holds the streams, and `tickets/relay.py` stands in for them here.
"""

from collections import deque
from collections.abc import Callable, Iterable
from functools import partial
from itertools import islice
from typing import Protocol

from konik.api.pb.internal_pb2 import OfferTickets, ReturnAttempts, Ticket, TicketRef, WithdrawTickets
from konik.api.pb.task_requests_pb2 import PollTaskRequest
from konik.cluster.callers.fairness import Budget
from konik.cluster.callers.poll_limits import TICKETS_PER_COMMAND_MAX, Allowance, PollLimits
from konik.cluster.callers.workers import SharedWorker, Tasks
from konik.cluster.clock import Clock, Scheduler
from konik.statemachine.entry import Delivery, Process, Result
from konik.statemachine.rejection import Code

BATCH_SECONDS = 0.005
"""How long tickets and delivery reports may wait, so that one command carries several."""

WITHDRAWAL_SECONDS = 0.25
"""How long tickets may stay in the state after their streams have closed.

When thousands of workers leave together, closing their streams keeps the replica busy, and callers take priority over
withdrawals.
"""

LAG_SECONDS_MAX = 2.0
"""A replica that takes longer to apply its own tickets is lagging."""

TASK_SETS_BYTES_MAX = 16 << 10
"""A command takes no further task set beyond this size, which keeps its transaction short."""

Submit = Callable[[str, bytes, Callable[[Result], None] | None], object]
"""Submits an internal command of this replica. Takes the method, the request, and a callback for the result."""

TicketId = tuple[int, int]
"""Identifies a ticket within this process: its stream's id, and its number on that stream."""


class TicketHolder(Protocol):
    """A stream, as `Polls` sees it. See `PollStream`."""

    id: int
    open: dict[int, Ticket]

    def on_assignment(self, delivery: Delivery) -> bool: ...

    def end(self) -> None: ...


def ticket_template(tenant: str, request: PollTaskRequest, stream: int) -> Ticket:
    """Returns the ticket for a poll, without its number."""
    ticket = Ticket(tenant=tenant, task_def=request.task_def_id.name, worker_id=request.client_id, stream=stream)
    ticket.task_def_revision, ticket.queue, ticket.is_leased = (
        request.task_def_revision,
        request.queue,
        request.is_leased,
    )
    ticket.reads_large_calls = request.reads_large_calls
    if request.HasField("task_worker_version"):
        ticket.worker_version = request.task_worker_version
    if request.HasField("shared"):
        ticket.shared.CopyFrom(request.shared)
    return ticket


def request_of(ticket: Ticket) -> PollTaskRequest:
    """Returns the poll that the ticket was made for."""
    request = PollTaskRequest(
        client_id=ticket.worker_id,
        task_def_revision=ticket.task_def_revision,
        queue=ticket.queue,
        is_leased=ticket.is_leased,
        reads_large_calls=ticket.reads_large_calls,
    )
    request.task_def_id.name = ticket.task_def
    if ticket.HasField("worker_version"):
        request.task_worker_version = ticket.worker_version
    if ticket.HasField("shared"):
        request.shared.CopyFrom(ticket.shared)
    return request


class PollStream:
    """One stream of one worker."""

    def __init__(self, polls: Polls, id: int, tenant: str, ready: Callable[[], None], allowance: Allowance) -> None:
        """`ready` is called when `take` has a task, or when the stream must be closed."""
        self._polls, self.id, self.tenant, self._ready, self._allowance = polls, id, tenant, ready, allowance
        self.asked = 0
        """The number of accepted polls, which is also the number of the last ticket."""
        self._request: PollTaskRequest | None = None
        self._template = Ticket()
        """The ticket for `_request`, without a number. A Work stream repeats one request for all of its polls."""
        self.open: dict[int, Ticket] = {}
        """The tickets that have no task yet, by number."""
        self._arrived: deque[Delivery] = deque()
        """The assigned tasks that have not been taken yet."""
        self._is_superseded = False
        self.ended = False
        """Whether the stream's handler must close it, because the node is stopping."""

    @property
    def outstanding(self) -> int:
        """How many of the worker's polls are unanswered."""
        return len(self.open) + len(self._arrived)

    def ask(self, request: PollTaskRequest) -> None:
        """Records a poll: the worker wants one more task. Raises Rejection as `Allowance.add_poll` does.

        A request must not be changed after it was passed here.
        """
        self._allowance.add_poll()
        if request is not self._request:
            self._request, self._template = request, ticket_template(self.tenant, request, self.id)
        ticket = Ticket()
        ticket.CopyFrom(self._template)
        ticket.number = self.asked + 1
        self._polls.offer(ticket)
        self.asked += 1
        self.open[self.asked] = ticket

    def take(self) -> Delivery | None:
        """Returns the next task to write to the stream, or None."""
        if not self._arrived:
            return None
        self._allowance.has_worked = True
        return self._arrived.popleft()

    def written(self, delivery: Delivery) -> None:
        """Records that the task was written to the stream."""
        self._polls.on_task_written(delivery)

    def give_back(self, delivery: Delivery) -> None:
        """Returns a task that was taken but could not be written."""
        self._polls.give_back([delivery])

    def withdraw(self) -> None:
        """Withdraws the unanswered polls. Call it when `take` has no task left."""
        while self.open:
            self._allowance.remove_poll()
            self._polls.recall((self.id, self.open.popitem()[0]))

    def supersede(self) -> None:
        """Asks the stream's handler to call `close_if_superseded`, because the cluster now has several partitions."""
        self._is_superseded = True
        self._ready()

    def close_if_superseded(self) -> list[PollTaskRequest] | None:
        """If the stream is superseded, closes it and returns its polls. Call it when `take` has no task left."""
        if not self._is_superseded:
            return None
        requests = [request_of(ticket) for ticket in self.open.values()]
        self._allowance.has_worked = True  # The worker has not left, so this is no short stream.
        self.close()
        return requests

    def close(self) -> None:
        """Withdraws the stream's tickets and returns its unwritten tasks. Call it when the stream has ended."""
        self._is_superseded = False
        self._allowance.close()
        self._polls.on_stream_closed(self)
        self.open.clear()
        self._ready = lambda: None  # Breaks the reference cycle between the stream and its handler.
        if self._arrived:
            self._polls.give_back(self._arrived)
            self._arrived.clear()

    def end(self) -> None:
        """Asks the stream's handler to close it, because the node is stopping."""
        self.ended = True
        self._ready()

    def on_assignment(self, delivery: Delivery) -> bool:
        """Queues the task for one of this stream's tickets. Returns False if that ticket is not open."""
        if (ticket := self.open.pop(delivery.number, None)) is None:
            return False
        self._allowance.remove_poll()
        excluded = ticket.shared.excluded
        self._arrived.append(delivery._replace(excluded=excluded) if excluded else delivery)
        self._ready()
        return True


class Polls:
    """All worker streams of one replica, and the pending commands about their tickets."""

    def __init__(
        self,
        process: Process,
        clock: Clock,
        scheduler: Scheduler,
        term: Callable[[], int],
        submit: Submit,
        short_streams: Budget,
    ) -> None:
        """`term` returns the current term of the state. Tickets are valid for one term only."""
        self._node, self._nonce = process
        self._clock, self._scheduler = clock, scheduler
        self._term, self._submit = term, submit
        self.limits = PollLimits(clock, short_streams)
        self._ids = 0
        self._streams: dict[int, TicketHolder] = {}
        self._connections: dict[TicketId, tuple[Ticket, Tasks]] = {}
        """The tickets which show that workers with shared polls are connected."""
        self._new: dict[TicketId, Ticket] = {}
        """Tickets to be submitted."""
        self._void: deque[TicketId] = deque()
        """Tickets to be withdrawn, because their streams have closed or their gateway has recalled them."""
        self._has_recalled = False
        """Whether `_void` has a recalled ticket. Its withdrawal joins the next batch, or it could attract a task."""
        self._unwritten: deque[TicketId] = deque()
        """Tickets whose tasks are to be returned."""
        self._written: deque[TicketId] = deque()
        """Tickets whose tasks are to be reported as delivered."""
        self._unsettled: set[TicketId] = set()
        """Tickets that have a task whose delivery or return is not applied yet."""
        self._offered_at: deque[float] = deque()
        """When each OfferTickets command that is not applied yet was submitted."""
        self._withdrawal_scheduled = False
        """Whether a call of `_withdraw` is scheduled."""
        self._resets_in_flight = 0
        """How many withdrawals of all tickets are in flight; see `on_node_lost`.

        No ticket is offered until this is 0, because the withdrawal could remove it again.
        """
        self._collect_scheduled = False
        """Whether a call of `collect` is scheduled."""
        self.is_stopping = False
        self.listeners: list[Callable[[], None]] = []
        """Called at the start of each term, and when the node starts to stop."""
        self.request_batch: Callable[[], None] = self.collect
        """Asks for a call of `collect` as soon as a batch can be sent. Tickets that arrive earlier share a command."""

    @property
    def waiting(self) -> int:
        """How many polls have no task yet."""
        return sum(len(stream.open) for stream in self._streams.values())

    @property
    def streams(self) -> int:
        """How many streams are open."""
        return len(self._streams)

    @property
    def unsettled(self) -> int:
        """How many tasks were assigned to this replica whose delivery or return is not applied yet."""
        return len(self._unsettled)

    @property
    def is_lagging(self) -> bool:
        return bool(self._offered_at) and self._clock.monotonic() - self._offered_at[0] > LAG_SECONDS_MAX

    @property
    def has_pending(self) -> bool:
        """Whether a command about tickets is still to be submitted."""
        return bool(self._new or self._void or self._unwritten or self._written)

    @property
    def is_drained(self) -> bool:
        """Whether every stream has closed, and all commands about their tickets are submitted."""
        return not self._streams and not self.has_pending

    def open(self, tenant: str, ready: Callable[[], None]) -> PollStream:
        """Opens a stream for a worker. `ready` is called whenever `take` has a task, or `ended` is set.

        Raises:
            Rejection: RESOURCE_EXHAUSTED if the tenant has reached its limit of streams at this replica.
        """
        stream = PollStream(self, self.next_stream_id(), tenant, ready, self.limits.open(tenant))
        self.add(stream)
        return stream

    def connect(self, worker: SharedWorker) -> Callable[[], None]:
        """Keeps the worker connected in the state until the returned function is called. Call it before any poll."""
        ticket = ticket_template(worker.tenant, worker.poll, self.next_stream_id())
        ticket.is_connection, name = True, (ticket.stream, ticket.number)
        self._connections[name] = ticket, worker.tasks
        self.offer(ticket)

        def disconnect() -> None:
            del self._connections[name]
            self.recall(name)

        return disconnect

    def next_stream_id(self) -> int:
        self._ids += 1
        return self._ids

    def add(self, stream: TicketHolder) -> None:
        """Passes the tasks for the stream's tickets to it, until `on_stream_closed`."""
        self._streams[stream.id] = stream
        if self.is_stopping:
            stream.end()

    def stop(self) -> None:
        """Ends every stream, so that the workers move to other nodes."""
        self.is_stopping = True
        for stream in list(self._streams.values()):
            stream.end()
        self._collect_soon()
        self._notify()

    def supersede(self) -> None:
        """Makes the streams of this process move to a dispatcher; see `PollStream.close_if_superseded`."""
        for stream in self._streams.values():
            if isinstance(stream, PollStream):
                stream.supersede()

    def on_new_term(self) -> None:
        """Offers all open tickets again, because a new term starts without tickets."""
        self._new = {name: ticket for name, (ticket, _) in self._connections.items()} | {
            (stream.id, number): ticket for stream in self._streams.values() for number, ticket in stream.open.items()
        }
        self._collect_soon()
        self._notify()

    def _notify(self) -> None:
        for listener in self.listeners:
            listener()

    def on_node_lost(self) -> None:
        """Offers all open tickets again, because the state may have dropped some while this replica was unreachable.

        The replica cannot tell which ones. Some may still be in the state, and others in commands that are in flight,
        so offering them right away could duplicate them. It therefore withdraws all of its tickets first. Once that is
        applied, it offers those that are still open.
        """
        self._resets_in_flight += 1
        request = WithdrawTickets(node=self._node, nonce=self._nonce)
        self._submit("konik.WithdrawTickets", request.SerializeToString(), self._on_reset_applied)

    def _on_reset_applied(self, _: Result) -> None:
        self._resets_in_flight -= 1
        self.on_new_term()

    def on_snapshot_installed(self, undelivered: list[Delivery]) -> None:
        """Delivers the tasks that the snapshot assigns to this process.

        Some of `undelivered` may have arrived before, and must not be delivered twice. The entries that the snapshot
        skipped may also have removed tickets.
        """
        for delivery in undelivered:
            if _ticket_id(delivery) not in self._unsettled:
                self.on_assignment(delivery)
        self.on_node_lost()

    def on_assignment(self, delivery: Delivery) -> None:
        """Passes an assigned task to its stream, or returns it if the stream has closed.

        Tasks of other processes are ignored.
        """
        if delivery.node != self._node or delivery.nonce != self._nonce:
            return
        self._unsettled.add(_ticket_id(delivery))
        stream = self._streams.get(delivery.stream)
        if stream is None or not stream.on_assignment(delivery):
            self.give_back([delivery])

    def offer(self, ticket: Ticket) -> None:
        """Queues a ticket for the next OfferTickets command."""
        self._new[ticket.stream, ticket.number] = ticket
        self._collect_soon()

    def recall(self, name: TicketId) -> None:
        """Withdraws one ticket of an open stream, which must have removed it from `open`."""
        if self._new.pop(name, None) is None:
            self._void.append(name)
            self._has_recalled = True
            self._collect_soon()

    def on_task_written(self, delivery: Delivery) -> None:
        """Queues the report that the task was delivered."""
        self._written.append(_ticket_id(delivery))
        self._collect_soon()

    def give_back(self, deliveries: Iterable[Delivery]) -> None:
        """Queues the return of tasks that were not written."""
        self._unwritten.extend(map(_ticket_id, deliveries))
        self._collect_soon()

    def abandon(self, deliveries: Iterable[Delivery]) -> None:
        """Replaces attempts that may or may not have reached a worker, because their gateway was lost."""
        self._withdraw()
        pending = deque(map(_ticket_id, deliveries))
        while pending:
            names = _take_batch(pending)
            lost = ReturnAttempts(node=self._node, nonce=self._nonce, tickets=_refs(names))
            self._submit("konik.LoseAttempts", lost.SerializeToString(), partial(self._on_abandoned, names))

    def _on_abandoned(self, names: list[TicketId], result: Result) -> None:
        if result.code is Code.OK:
            self._on_settled(names, result)
        else:  # Version 1 lacks the command, so the attempts are left to their timeouts.
            self._written.extend(names)
            self._collect_soon()

    def on_stream_closed(self, stream: TicketHolder) -> None:
        """Queues the withdrawal of the stream's tickets."""
        self._streams.pop(stream.id, None)
        for number, ticket in stream.open.items():
            name = stream.id, number
            if ticket.HasField("shared"):  # Its worker may be about to poll again.
                self.recall(name)
            elif self._new.pop(name, None) is None:
                self._void.append(name)
        if self.is_stopping:
            self._collect_soon()
        elif self._void and not self._withdrawal_scheduled:
            self._withdrawal_scheduled = True
            self._scheduler.call_at(self._clock.monotonic() + WITHDRAWAL_SECONDS, self._withdraw)

    def collect(self) -> None:
        """Submits all pending commands about tickets. Called before each batch of commands.

        Void tickets are withdrawn before any task is returned, so that the task is not assigned to one of them.
        """
        if self._unwritten or self._has_recalled or self.is_stopping:
            self._withdraw()
        while self._unwritten:
            names = _take_batch(self._unwritten)
            returned = ReturnAttempts(node=self._node, nonce=self._nonce, tickets=_refs(names))
            self._submit("konik.ReturnAttempts", returned.SerializeToString(), partial(self._on_settled, names))
        # A reset holds back new tickets, which it could remove again, but not the reports of delivered tasks.
        while self._written or (self._new and not self._resets_in_flight):
            names = _take_batch(self._written)
            offer = OfferTickets(node=self._node, nonce=self._nonce, term=self._term(), delivered=_refs(names))
            if not self._resets_in_flight:
                self._add_new(offer)
            self._offered_at.append(self._clock.monotonic())
            self._submit("konik.OfferTickets", offer.SerializeToString(), partial(self._on_offered, names))

    def _on_offered(self, names: list[TicketId], result: Result) -> None:
        self._offered_at.popleft()
        self._on_settled(names, result)

    def _add_new(self, offer: OfferTickets) -> None:
        """Moves new tickets into the command, with the task sets of the connections among them."""
        sets, size = set[Tasks](), 0
        for name in list(islice(self._new, TICKETS_PER_COMMAND_MAX)):
            offer.tickets.append(self._new.pop(name))
            if name in self._connections and (tasks := self._connections[name][1]) not in sets:
                sets.add(tasks)
                size += len(tasks.serialised)
                offer.task_sets.append(tasks.message)
                if size > TASK_SETS_BYTES_MAX:
                    return

    def _withdraw(self) -> None:
        """Withdraws the tickets of closed streams, and the recalled ones."""
        self._withdrawal_scheduled = self._has_recalled = False
        while self._void:
            void = WithdrawTickets(node=self._node, nonce=self._nonce, tickets=_refs(_take_batch(self._void)))
            self._submit("konik.WithdrawTickets", void.SerializeToString(), None)

    def _on_settled(self, names: list[TicketId], _: Result) -> None:
        self._unsettled.difference_update(names)

    def _collect_soon(self) -> None:
        if not self._collect_scheduled:
            self._collect_scheduled = True
            self._scheduler.call_at(self._clock.monotonic() + BATCH_SECONDS, self._collect_now)

    def _collect_now(self) -> None:
        self._collect_scheduled = False
        if self.is_stopping:
            self.collect()
        elif self.has_pending:
            self.request_batch()


def _take_batch(names: deque[TicketId]) -> list[TicketId]:
    """Removes and returns as many tickets from the front as fit in one command."""
    return [names.popleft() for _ in range(min(len(names), TICKETS_PER_COMMAND_MAX))]


def _refs(names: Iterable[TicketId]) -> list[TicketRef]:
    return [TicketRef(stream=stream, number=number) for stream, number in names]


def _ticket_id(delivery: Delivery) -> TicketId:
    return delivery.stream, delivery.number
