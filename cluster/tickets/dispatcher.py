"""The workers' streams of a gateway, each of which gets tasks from all partitions.

Each poll is one ticket, which waits at one partition (`pool.py`). A ticket moves without waiting for its old partition,
because that one may have no leader. Two partitions can therefore assign a task for the same poll. Only the gateway
knows how many tasks a worker has asked for: it accepts a task while the worker has an unanswered poll, and returns any
other to its place in the queue.
"""

from collections import deque
from collections.abc import Callable, Iterable, Mapping
from functools import partial
from itertools import count
from typing import Final, NamedTuple

from konik.api.pb.task_requests_pb2 import PollTaskRequest
from konik.api.pb.worker_pb2 import HeldAttempt, HeldAttempts
from konik.cluster.callers.cancellations import Held, Notices, Notify
from konik.cluster.callers.poll_limits import PollLimits
from konik.cluster.callers.workers import SharedWorker
from konik.cluster.clock import Clock, Scheduler, Timer
from konik.cluster.tickets import protocol
from konik.cluster.tickets.pool import Demand, Pool, PoolKey, QueueKey
from konik.cluster.tickets.protocol import HEARTBEAT_SECONDS, SILENT_SECONDS_MAX, Connect, Message
from konik.cluster.tickets.session import RelayedTask, TicketSession
from konik.cluster.tickets.shared_pools import SharedPools
from konik.statemachine.runs.tasks.task_sets import DIGEST_BYTES, queue_name

RECONNECT_SECONDS: Final = 0.1


class DispatchedStream:
    """One stream of one worker. Its methods are those of `PollStream`."""

    def __init__(self, dispatcher: Dispatcher, tenant: str, ready: Callable[[], None]) -> None:
        self._dispatcher, self.tenant, self._ready = dispatcher, tenant, ready
        self._allowance = dispatcher.limits.open(tenant)
        self._demands: dict[Demand, int] = {}
        """The number of unanswered polls of each demand. Only that of `_current` can be 0."""
        self._current: Demand | None = None
        """The demand of the latest poll, whose request is `_request`."""
        self._request: PollTaskRequest | None = None
        self._arrived: deque[RelayedTask] = deque()
        self.outstanding = 0
        self.ended = self._is_closed = False

    def ask(self, request: PollTaskRequest) -> None:
        if self._is_closed:
            self.outstanding += 1  # The handler keeps asking until this reaches its limit.
            return
        self._allowance.add_poll()
        demand = self._current
        # A Work stream repeats one request object for all of its polls, so identity saves comparing the messages.
        if demand is None or (request is not self._request and request != self._request):
            previous, self._request = demand, request
            demand = self._current = self._dispatcher.add_demand(self, request)
            self._demands[demand] = 0
            if previous is not None:
                if demand.is_shared:
                    demand.followed = previous.followed
                self._drop_if_finished(previous)
        self._demands[demand] += 1
        self.outstanding += 1
        demand.pool.add(demand)

    def take(self) -> RelayedTask | None:
        if not self._arrived:
            return None
        task = self._arrived.popleft()
        self._allowance.has_worked = True
        self._allowance.remove_poll()
        self.outstanding -= 1
        self._demands[task.demand] -= 1
        self._drop_if_finished(task.demand)
        return task

    def written(self, task: RelayedTask) -> None:
        task.session.on_written(task.ticket)

    def give_back(self, task: RelayedTask) -> None:
        task.session.on_unwritten(task.ticket)

    def withdraw(self) -> None:
        for _ in range(sum(self._demands.values())):
            self._allowance.remove_poll()
        self._dispatcher.remove_demands(list(self._demands))
        self._demands, self._current, self.outstanding = {}, None, 0

    def close_if_superseded(self) -> None:
        """A dispatcher's stream is never superseded."""

    def close(self) -> None:
        if self._is_closed:
            return
        self._is_closed, self.outstanding = True, 0
        self._ready = lambda: None  # Breaks the reference cycle between the stream and its handler.
        self._allowance.close()
        self._dispatcher.on_stream_closed(self, self._demands)
        self._demands.clear()
        while self._arrived:
            self.give_back(self._arrived.popleft())

    def end(self) -> None:
        self.ended = True
        self._ready()

    def on_task(self, task: RelayedTask) -> None:
        self._arrived.append(task)
        self._ready()

    def on_disconnect(self, session: TicketSession) -> None:
        """Drops the session's unwritten tasks, which its partition replaces, and polls again in their stead."""
        for task in [task for task in self._arrived if task.session is session]:
            self._arrived.remove(task)
            task.demand.pool.add(task.demand)

    def _drop_if_finished(self, demand: Demand) -> None:
        if demand is not self._current and not self._demands[demand]:
            del self._demands[demand]
            self._dispatcher.remove_demands([demand])


class _Follower(NamedTuple):
    """A stream that wants to know of its worker's cancelled attempts."""

    tag: int
    worker: tuple[str | bytes, ...]
    """The fields of FOLLOW or CONNECT that describe the worker."""
    held: Held
    notify: Mapping[int, Notify]
    """By the tag of the partition's message."""

    def message(self, id: int) -> Message:
        return self.tag, id, *self.worker, HeldAttempts(attempts=self.held()).SerializeToString()


class _Watch(NamedTuple):
    """A queue whose backlog the partitions report. `on_backlog` takes the partition and the number of tasks."""

    queue: PoolKey
    on_backlog: Callable[[int, int], None]
    has_pool: bool = True


class Dispatcher:
    """All worker streams of one gateway, and its channels to the partitions."""

    def __init__(self, connect: Connect, clock: Clock, scheduler: Scheduler, limits: PollLimits) -> None:
        self._connect, self._clock, self._scheduler, self.limits = connect, clock, scheduler, limits
        self.next_number: Callable[[], int] = count(1).__next__
        self.serving: dict[int, None] = {}
        """The partitions that can assign tasks now."""
        self._partitions = 0
        self._sessions: dict[int, TicketSession] = {}
        """The session that carries new tickets to each partition."""
        self._retiring: dict[TicketSession, None] = {}
        self._streams: dict[DispatchedStream, None] = {}
        self._demands: dict[int, tuple[Demand, DispatchedStream]] = {}
        self._pools: dict[PoolKey, Pool] = {}
        self._shared: dict[tuple[str, str | bytes], SharedPools] = {}
        """By the tenant and the digest of the task set."""
        self._watches: dict[int, _Watch] = {}
        self._followers: dict[int, _Follower] = {}
        self._timer: Timer | None = None
        self._is_stopping = False
        self._handlers: dict[int, Callable[..., None]] = {
            protocol.HEARTBEAT: self._on_heartbeat,
            protocol.BACKLOG: self._on_backlog,
            protocol.TASK: self._on_task,
            **{tag: partial(self._on_notice, tag) for tag in protocol.NOTICES},
            protocol.RETIRED: TicketSession.on_retired,
        }

    @property
    def is_drained(self) -> bool:
        """Whether, after `stop`, every stream has closed and every task is confirmed."""
        return not self._streams and not self._retiring

    @property
    def is_lagging(self) -> bool:
        return len(self.serving) < self._partitions

    def set_partitions(self, partitions: int) -> None:
        """Connects to the partitions that are new. Their number never decreases."""
        while self._partitions < partitions:
            self._partitions += 1
            self._open_session(self._partitions - 1)
        if self._timer is None:
            self._on_timer()

    def stop(self) -> None:
        """Ends every stream, so that the workers move to other nodes."""
        self._is_stopping = True
        for stream in list(self._streams):
            stream.end()
        self.serving.clear()  # No ticket moves to a partition that is about to be left.
        for session in list(self._sessions.values()):
            self._retire(session)

    def close(self) -> None:
        """Closes the channels. The partitions replace the tasks that are neither written nor returned by now."""
        self._is_stopping = True
        if self._timer is not None:
            self._timer.cancel()
        for session in (*self._sessions.values(), *self._retiring):
            session.close()

    # -- streams ----------------------------------------------------------------------------------------------------

    def open(self, tenant: str, ready: Callable[[], None]) -> DispatchedStream:
        """See `Polls.open`."""
        stream = DispatchedStream(self, tenant, ready)
        self._streams[stream] = None
        if self._is_stopping:
            stream.end()
        return stream

    def on_stream_closed(self, stream: DispatchedStream, demands: Iterable[Demand]) -> None:
        del self._streams[stream]
        self.remove_demands(list(demands))

    def add_demand(self, stream: DispatchedStream, request: PollTaskRequest) -> Demand:
        key: PoolKey = stream.tenant, queue_name(request.task_def_id.name, request.queue), request.task_def_revision
        if request.HasField("shared"):
            key = stream.tenant, request.shared.worker[:DIGEST_BYTES], request.shared.excluded
        if (pool := self._pools.get(key)) is None:
            pool = self._pools[key] = Pool(self.next_number(), key, self)
            if request.HasField("shared"):
                self._shared[key[:2]].add(pool, int.from_bytes(request.shared.excluded, "little"))
            else:
                self._watch(pool.id, _Watch(key, pool.on_backlog))
        pool.demands += 1
        demand = Demand(self.next_number(), pool, request)
        self._demands[demand.id] = demand, stream
        return demand

    def remove_demands(self, demands: list[Demand]) -> None:
        """Withdraws the demands' tickets. Other tickets take their places at partitions with waiting tasks."""
        for demand in demands:
            del self._demands[demand.id]
            demand.pool.remove_all(demand)
            for session in self._sessions.values():
                session.withdraw_all(demand)
        for demand in demands:
            pool = demand.pool
            pool.demands -= 1
            if pool.demands:
                pool.balance()
            elif demand.is_shared:
                del self._pools[pool.key], self._shared[pool.key[:2]].pools[pool]
            else:
                del self._pools[pool.key]
                self._unwatch(pool.id)

    def watch(self, queue: QueueKey, on_backlog: Callable[[int, int], None]) -> Callable[[], None]:
        """See `TaskSources.watch`."""
        self._watch(id := self.next_number(), _Watch(queue, on_backlog, has_pool=False))
        return partial(self._unwatch, id)

    def _watch(self, id: int, watch: _Watch) -> None:
        self._watches[id] = watch
        self._broadcast((protocol.WATCH, id, *watch.queue))

    def _unwatch(self, id: int) -> None:
        del self._watches[id]
        self._broadcast((protocol.UNWATCH, id))

    def connect(self, worker: SharedWorker, held: Held, notices: Notices) -> Callable[[], None]:
        """See `CallerServices.connect`. The worker's stream must be closed before it disconnects."""
        tenant, poll, tasks = worker
        if (shared := self._shared.get(key := (tenant, tasks.digest))) is None:
            shared = self._shared[key] = SharedPools([self.next_number() for _ in tasks.message.queues])
            for number, each in enumerate(tasks.message.queues):
                queue = tenant, queue_name(each.task_def, each.queue), each.revision
                self._watch(shared.watches[number], _Watch(queue, partial(shared.on_backlog, number)))
        shared.workers += 1
        fields = tenant, poll.SerializeToString(), tasks.serialised
        notify = dict(zip(protocol.NOTICES, notices, strict=True))
        unfollow = self._follow(_Follower(protocol.CONNECT, fields, held, notify))

        def disconnect() -> None:
            unfollow()
            shared.workers -= 1
            if not shared.workers:
                for id in self._shared.pop(key).watches:
                    self._unwatch(id)

        return disconnect

    def follow(self, tenant: str, task_def: str, worker_id: str, held: Held, notify: Notify) -> Callable[[], None]:
        """See `Cancellations.follow`. `held` is called again for each channel that opens later."""
        worker = tenant, task_def, worker_id
        return self._follow(_Follower(protocol.FOLLOW, worker, held, {protocol.CANCELLED: notify}))

    def _follow(self, follower: _Follower) -> Callable[[], None]:
        self._followers[id := self.next_number()] = follower
        self._broadcast(follower.message(id))

        def unsubscribe() -> None:
            del self._followers[id]
            self._broadcast((protocol.UNFOLLOW, id))

        return unsubscribe

    # -- messages to partitions -------------------------------------------------------------------------------------

    def offer(self, partition: int, demand: Demand, ticket: int) -> None:
        self._sessions[partition].offer(demand, ticket)

    def recall(self, partition: int, demand: Demand, ticket: int) -> None:
        self._sessions[partition].send((protocol.RECALL, demand.id, ticket))

    def _broadcast(self, message: Message) -> None:
        for session in self._sessions.values():
            session.send(message)

    # -- messages from partitions -----------------------------------------------------------------------------------

    def _on_message(self, session: TicketSession, message: Message) -> None:
        self._handlers[message[0]](session, *message[1:])

    def _on_task(
        self,
        session: TicketSession,
        id: int,
        ticket: int,
        body: bytes,
        task_run_id: bytes,
        attempt: int,
        timeout_s: int,
    ) -> None:
        session.unconfirmed += 1
        if id in self._demands:
            demand, stream = self._demands[id]
            if demand.pool.on_task(session.partition, demand, ticket):
                if demand.is_shared:
                    self._shared[demand.pool.key[:2]].on_task(session.partition)
                stream.on_task(RelayedTask(session, demand, ticket, body, task_run_id, attempt, timeout_s))
                return
        session.on_unwritten(ticket)

    def _on_backlog(self, session: TicketSession, watch: int, tasks: int) -> None:
        if watch in self._watches and session not in self._retiring:
            self._watches[watch].on_backlog(session.partition, tasks)

    def _on_notice(self, tag: int, _: TicketSession, follower: int, attempt: bytes) -> None:
        if follower in self._followers:
            self._followers[follower].notify[tag](HeldAttempt.FromString(attempt))

    def _on_heartbeat(self, session: TicketSession, is_serving: bool) -> None:
        session.heard_at = self._clock.monotonic()
        if session not in self._retiring:
            self._set_serving(session.partition, is_serving)

    # -- channels ---------------------------------------------------------------------------------------------------

    def _open_session(self, partition: int) -> None:
        if self._is_stopping:
            return
        session = TicketSession(
            partition, self._connect, self._clock, self._scheduler, self._on_message, self._on_close
        )
        self._sessions[partition] = session
        for id, watch in self._watches.items():
            session.send((protocol.WATCH, id, *watch.queue))
        for id, follower in self._followers.items():
            session.send(follower.message(id))

    def _retire(self, session: TicketSession) -> None:
        self._retiring[session] = None
        self._detach(session)
        session.retire()

    def _detach(self, session: TicketSession) -> None:
        """Stops using the session for tickets, and places those that it has at other partitions."""
        del self._sessions[session.partition]
        if session.heard_at is not None:  # Otherwise it has no tickets, and has reported no backlog.
            self.serving.pop(session.partition, None)
            for pool in self._pools.values():
                pool.on_disconnect(session.partition)
            for shared in self._shared.values():
                shared.on_disconnect(session.partition)
            for watch in self._watches.values():
                if not watch.has_pool:
                    watch.on_backlog(session.partition, 0)

    def _on_close(self, session: TicketSession) -> None:
        if session in self._retiring:
            del self._retiring[session]
        elif self._sessions.get(session.partition) is session:
            self._detach(session)
            reopen = partial(self._open_session, session.partition)
            self._scheduler.call_at(self._clock.monotonic() + RECONNECT_SECONDS, reopen)
        if session.unconfirmed:
            for stream in self._streams:
                stream.on_disconnect(session)

    def _on_timer(self) -> None:
        now = self._clock.monotonic()
        self._timer = self._scheduler.call_at(now + HEARTBEAT_SECONDS, self._on_timer)
        for session in list(self._sessions.values()):
            if session.is_outdated:
                self._retire(session)
                self._open_session(session.partition)
            elif session.heard_at is not None and now - session.heard_at > SILENT_SECONDS_MAX:
                self._set_serving(session.partition, False)

    def _set_serving(self, partition: int, is_serving: bool) -> None:
        if is_serving == (partition in self.serving):
            return
        if is_serving:
            self.serving[partition] = None
        else:
            del self.serving[partition]
        for pool in self._pools.values():
            pool.on_serving_change()
