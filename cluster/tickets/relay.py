"""A partition's side of one gateway's channel: it submits the gateway's tickets, and sends back their tasks.

The tickets belong to the partition's process, like those of a stream that it holds itself. `Polls` therefore offers
them again in a new term, and the leader replaces their undelivered attempts if the process is lost.

A task that was sent to the gateway is unconfirmed until the gateway says whether it was written. If the channel closes
first, a worker may or may not have the task, and a new attempt replaces it.
"""

from collections.abc import Callable, Iterable
from functools import partial
from itertools import islice
from typing import Final

from konik.api.pb.internal_pb2 import Ticket
from konik.api.pb.task_requests_pb2 import PollTaskRequest, TaskSet
from konik.api.pb.worker_pb2 import HeldAttempt, HeldAttempts
from konik.cluster.callers.backlogs import Backlog
from konik.cluster.callers.cancellations import Notices
from konik.cluster.callers.polls import Polls, ticket_template
from konik.cluster.callers.workers import SharedWorker, tasks_of
from konik.cluster.clock import Clock
from konik.cluster.replica.services import Services
from konik.cluster.tickets import protocol
from konik.cluster.tickets.protocol import HEARTBEAT_SECONDS, SILENT_SECONDS_MAX, Message
from konik.statemachine.entry import Delivery

RECOUNTED_PER_HEARTBEAT: Final = 8
"""How many backlogs are counted again without a signal. Tasks that move away in a split leave the queue without one."""


class _RelayedStream:
    """The tickets that one demand of the gateway has at this partition. The gateway enforces the limits on polls."""

    def __init__(
        self,
        polls: Polls,
        tenant: str,
        request: bytes,
        has_backlog: Callable[[], object],
        forward: Callable[[Delivery], None],
    ) -> None:
        self._polls, self._has_backlog, self._forward = polls, has_backlog, forward
        self.id = polls.next_stream_id()
        self.open: dict[int, Ticket] = {}
        self._template = ticket_template(tenant, PollTaskRequest.FromString(request), self.id)

    def offer(self, number: int) -> None:
        self.open[number] = ticket = Ticket()
        ticket.CopyFrom(self._template)
        ticket.number = number
        self._polls.offer(ticket)
        if self._has_backlog():
            self._polls.request_batch()  # A task is waiting, so the ticket must not wait for others.

    def recall(self, number: int) -> None:
        if self.open.pop(number, None) is not None:
            self._polls.recall((self.id, number))

    def on_assignment(self, delivery: Delivery) -> bool:
        """Forwards the task, even if its ticket was recalled. The gateway takes it if the worker still wants one."""
        self.open.pop(delivery.number, None)
        self._forward(delivery)
        return True

    def end(self) -> None:
        self._polls.on_stream_closed(self)
        self.open.clear()


class Relay:
    """Serves one channel. Its owner calls `on_message` with each message, and `on_close` once at the end."""

    def __init__(self, services: Services, clock: Clock, send: Callable[[Message], None]) -> None:
        self._services, self._polls, self._clock, self._send = services, services.callers.polls, clock, send
        self._backlogs: dict[int, Backlog] = {}
        """By pool."""
        self._nonempty: dict[int, None] = {}
        """The pools that have a backlog. The one that was counted longest ago is first."""
        self._streams: dict[int, _RelayedStream] = {}
        """By demand."""
        self._unconfirmed: dict[int, Delivery] = {}
        """By ticket."""
        self._followers: dict[int, Callable[[], None]] = {}
        """For each follower, the function that unsubscribes it."""
        self._is_serving = False
        """What the last heartbeat said."""
        self._applied, self._progressed_at = services.applier.applied, clock.monotonic()
        self._handlers: dict[int, Callable[..., None]] = {
            protocol.WATCH: self._on_watch,
            protocol.UNWATCH: self._on_unwatch,
            protocol.OPEN: self._on_open,
            protocol.CLOSE: lambda demand: self._streams.pop(demand).end(),
            protocol.OFFER: self._on_offer,
            protocol.RECALL: lambda demand, ticket: self._streams[demand].recall(ticket),
            protocol.WRITTEN: self._on_written,
            protocol.UNWRITTEN: lambda ticket: self._polls.give_back([self._unconfirmed.pop(ticket)]),
            protocol.FOLLOW: self._on_follow,
            protocol.UNFOLLOW: lambda follower: self._followers.pop(follower)(),
            protocol.CONNECT: self._on_connect,
            protocol.OPEN_SHARED: partial(self._open, has_backlog=lambda: self._nonempty),
            protocol.RETIRE: self._on_retire,
        }
        self._on_timer()
        self._polls.listeners.append(self._on_state_change)

    def on_message(self, message: Message) -> None:
        self._handlers[message[0]](*message[1:])

    def on_close(self) -> None:
        """Withdraws the gateway's tickets, and replaces the attempts that it has not confirmed."""
        self._timer.cancel()
        self._polls.listeners.remove(self._on_state_change)
        for stream in self._streams.values():
            stream.end()
        for backlog in self._backlogs.values():
            self._services.callers.backlogs.forget(backlog)
        for unsubscribe in self._followers.values():
            unsubscribe()
        self._polls.abandon(self._unconfirmed.values())

    # -- tickets and tasks ------------------------------------------------------------------------------------------

    def _on_open(self, demand: int, pool: int, request: bytes) -> None:
        backlog = self._backlogs[pool]
        self._open(demand, backlog.tenant, request, lambda: backlog.tasks)

    def _open(self, demand: int, tenant: str, request: bytes, has_backlog: Callable[[], object]) -> None:
        stream = _RelayedStream(self._polls, tenant, request, has_backlog, partial(self._forward, demand))
        self._streams[demand] = stream
        self._polls.add(stream)

    def _on_offer(self, demand: int, ticket: int) -> None:
        if not self._polls.is_stopping:
            self._streams[demand].offer(ticket)

    def _on_retire(self) -> None:
        while self._streams:
            self._streams.popitem()[1].end()
        self._send((protocol.RETIRED,))

    def _forward(self, demand: int, delivery: Delivery) -> None:
        assert delivery.number not in self._unconfirmed, f"ticket {delivery.number} was assigned two tasks"
        self._unconfirmed[delivery.number] = delivery
        attempt = delivery.task_run_id, delivery.attempt_number, delivery.timeout_s
        self._send((protocol.TASK, demand, delivery.number, delivery.response(), *attempt))

    def _on_written(self, tickets: Iterable[int]) -> None:
        for ticket in tickets:
            self._polls.on_task_written(self._unconfirmed.pop(ticket))

    # -- backlogs ---------------------------------------------------------------------------------------------------

    def _on_watch(self, pool: int, tenant: str, task_def: str, revision: int) -> None:
        self._backlogs[pool] = backlog = Backlog(tenant, task_def, revision, partial(self._report, pool))
        self._services.callers.backlogs.watch(backlog)

    def _on_unwatch(self, pool: int) -> None:
        self._nonempty.pop(pool, None)
        self._services.callers.backlogs.forget(self._backlogs.pop(pool))

    def _report(self, pool: int, tasks: int) -> None:
        self._nonempty.pop(pool, None)
        if tasks:
            self._nonempty[pool] = None
        self._send((protocol.BACKLOG, pool, tasks))

    # -- cancellations ----------------------------------------------------------------------------------------------

    def _on_follow(self, follower: int, tenant: str, task_def: str, worker_id: str, held: bytes) -> None:
        notify = partial(self._notify, protocol.CANCELLED, follower)
        self._followers[follower] = self._services.callers.cancellations.follow(
            tenant, task_def, worker_id, lambda: HeldAttempts.FromString(held).attempts, notify
        )

    def _on_connect(self, follower: int, tenant: str, poll: bytes, tasks: bytes, held: bytes) -> None:
        self._followers[follower] = self._services.callers.connect(
            SharedWorker(tenant, PollTaskRequest.FromString(poll), tasks_of(TaskSet.FromString(tasks))),
            lambda: HeldAttempts.FromString(held).attempts,
            Notices(*(partial(self._notify, tag, follower) for tag in protocol.NOTICES)),
        )

    def _notify(self, tag: int, follower: int, attempt: HeldAttempt) -> None:
        self._send((tag, follower, attempt.SerializeToString()))

    # -- heartbeats -------------------------------------------------------------------------------------------------

    def _on_timer(self) -> None:
        self._timer = self._services.scheduler.call_at(self._clock.monotonic() + HEARTBEAT_SECONDS, self._on_timer)
        for pool in list(islice(self._nonempty, RECOUNTED_PER_HEARTBEAT)):
            self._services.callers.backlogs.count(self._backlogs[pool])
        self._send_heartbeat(self._can_serve())

    def _on_state_change(self) -> None:
        if (is_serving := self._can_serve()) != self._is_serving:
            self._send_heartbeat(is_serving)

    def _send_heartbeat(self, is_serving: bool) -> None:
        self._is_serving = is_serving
        self._send((protocol.HEARTBEAT, is_serving))

    def _can_serve(self) -> bool:
        """Whether a ticket would get a waiting task now. A leader is not enough: its disk may be full, for example."""
        services, now = self._services, self._clock.monotonic()
        # A replica without pending commands applies nothing either, and is idle rather than stalled.
        if services.applier.applied != self._applied or not services.callers.proposer.waiting:
            self._applied, self._progressed_at = services.applier.applied, now
        is_stalled = now - self._progressed_at > SILENT_SECONDS_MAX or self._polls.is_lagging
        return services.leader is not None and not is_stalled and not self._polls.is_stopping
