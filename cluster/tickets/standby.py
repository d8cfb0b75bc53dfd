"""Keeps calls from LittleHorse's workers that may be unable to report them.

Its Java worker polls every node, but sends heartbeats and results to one address. If that node is lost, the worker
would run calls and report none. Its Python worker sends a result to the node that has delivered the call.

A worker is therefore on *standby* at this node while the node of its latest heartbeat is lost, unless it has reported a
call to this node. Its polls are held back until calls wait, which shows that no other worker asks for them. After two
missed heartbeats it gets no calls. The exception is one trial for a worker that has had no call to report, because an
idle Python worker is as silent as a Java worker.

This is a guess about a worker, so each node makes it for its own streams, and the log sees only ordinary tickets.

While the node with a worker's latest heartbeat is lost, each other node applies the first rule that fits:

* A worker that has reported one of this node's calls to it gets calls as usual.
* One whose heartbeat is younger than 2 minutes gets calls only while no other worker asks, up to 0.75 s late.
* One that is no Java client, and has had no call from this node since, gets one after calls have waited for 30 s.
* Any other gets none, until it sends a heartbeat through another node. A poller without heartbeats is never held back.
"""

import asyncio
from collections import deque
from collections.abc import Awaitable, Callable, Sequence
from math import inf
from typing import Final, Protocol

import structlog

from konik.api.pb.task_requests_pb2 import PollTaskRequest, ReportTaskRun
from konik.cluster.background import keep_running
from konik.cluster.clock import Clock
from konik.cluster.partitions.heartbeats import Heartbeats, WorkerName
from konik.cluster.tickets.pool import QueueKey
from konik.statemachine.runs.tasks.task_sets import queue_name

CHECK_SECONDS: Final = 0.5

WAIT_SECONDS: Final = 0.25
"""How long calls must wait for other workers, whose tickets may first have to move from another partition."""

SILENT_SECONDS_MAX: Final = 120.0
"""Two of LittleHorse's heartbeats."""

TRIAL_WAIT_SECONDS: Final = 30.0
"""How long calls must wait before a silent worker gets its trial."""

KEPT_SECONDS: Final = 300.0
"""How long a worker of a lost node is remembered after its last stream has closed."""

ATTEMPTS_KEPT_MAX: Final = 32
"""The report of any of a worker's latest attempts shows that it can report."""

WORKERS_PER_READ_MAX: Final = 200

_Attempt = tuple[str, bytes, int]
"""The tenant, the serialised TaskRunId and the attempt's number."""

log = structlog.get_logger()


class Queues(Protocol):
    """See `TaskSources`."""

    def watch(self, queue: QueueKey, on_backlog: Callable[[int, int], None]) -> Callable[[], None]: ...


class PollingWorker:
    """What this node knows of one worker's polls for one queue."""

    def __init__(self, name: WorkerName, queue: QueueKey, *, has_one_address: bool) -> None:
        self.name, self.queue, self._has_one_address = name, queue, has_one_address
        self.may_poll = True
        self.streams: set[Callable[[], None]] = set()
        """Each is called when `may_poll` changes."""
        self.left_at = 0.0
        self.node: str | None = None
        """That of its latest heartbeat. It is kept when the replicated record expires."""
        self.heartbeat_at = 0.0
        self.has_reported = self.is_silent = False
        self.was_tried = False
        """Whether it has been given a call since its node was lost."""
        self.attempts = deque[_Attempt]()

    @property
    def is_cut_off(self) -> bool:
        """Whether it must not even get a call that is already assigned to it."""
        return self.is_silent and not self.has_reported and (self.was_tried or self._has_one_address)

    @property
    def log_fields(self) -> dict[str, str | None]:
        tenant, task, id = self.name
        return {"tenant": tenant, "task": task, "worker": id, "peer": self.node}

    def allow_polls(self, may_poll: bool) -> None:
        if may_poll != self.may_poll:
            self.may_poll = may_poll
            for wake in self.streams:
                wake()


class _WatchedQueue:
    """A queue that has workers on standby."""

    def __init__(self, queues: Queues, queue: QueueKey, clock: Clock) -> None:
        self._clock = clock
        self._since: dict[int, float] = {}
        """For each partition with waiting calls, since when it has had any."""
        self.workers: list[PollingWorker] = []
        self.unwatch = queues.watch(queue, self._on_backlog)

    def _on_backlog(self, partition: int, tasks: int) -> None:
        if tasks:
            self._since.setdefault(partition, self._clock.monotonic())
        elif self._since.pop(partition, None) is not None:
            self.review()

    def review(self) -> None:
        waited = self._clock.monotonic() - min(self._since.values(), default=inf)
        for worker in self.workers:
            is_needed = waited >= (TRIAL_WAIT_SECONDS if worker.is_silent else WAIT_SECONDS)
            worker.allow_polls(worker.has_reported or (is_needed and not worker.is_cut_off))


class Standby:
    """The workers with PollTask streams at this node."""

    def __init__(
        self, queues: Queues, read: Callable[[Sequence[WorkerName]], Awaitable[Heartbeats | None]], clock: Clock
    ) -> None:
        self._queues, self._read, self._clock = queues, read, clock
        self._workers: dict[tuple[WorkerName, QueueKey], PollingWorker] = {}
        self._unread: set[PollingWorker] = set()
        """Those whose heartbeats must be read: new workers, and all of them after the loss of a node."""
        self._stranded: set[PollingWorker] = set()
        """Those whose node is lost."""
        self._live_nodes: set[str] = set()
        self._attempts: dict[_Attempt, PollingWorker] = {}
        self._watched: dict[QueueKey, _WatchedQueue] = {}
        self._checks: asyncio.Task[None] | None = None

    def join(
        self, tenant: str, poll: PollTaskRequest, wake: Callable[[], None], *, has_one_address: bool
    ) -> PollingWorker:
        """Adds a stream. With `has_one_address`, results are known to go where heartbeats go, so there is no trial."""
        task = poll.task_def_id.name
        key = (tenant, task, poll.client_id), (tenant, queue_name(task, poll.queue), poll.task_def_revision)
        if (worker := self._workers.get(key)) is None:
            worker = self._workers[key] = PollingWorker(*key, has_one_address=has_one_address)
            self._unread.add(worker)
        worker.streams.add(wake)
        if self._checks is None or self._checks.done():
            self._checks = keep_running(self._keep_checking, "the check of workers' heartbeats")
        return worker

    def leave(self, worker: PollingWorker, wake: Callable[[], None]) -> None:
        worker.streams.remove(wake)
        worker.left_at = self._clock.monotonic()
        if not worker.streams and worker not in self._stranded:
            self._forget(worker)

    def close(self) -> None:
        if self._checks is not None:
            self._checks.cancel()

    def on_delivery(self, worker: PollingWorker, task_run_id: bytes, attempt_number: int) -> None:
        worker.was_tried = worker in self._stranded
        worker.attempts.append(attempt := (worker.name[0], task_run_id, attempt_number))
        self._attempts[attempt] = worker
        self._trim(worker, ATTEMPTS_KEPT_MAX)
        if worker.is_cut_off:
            worker.allow_polls(False)

    def on_report(self, tenant: str, request: bytes) -> None:
        """Call it with each ReportTask that this node has accepted."""
        if not self._attempts:
            return
        report = ReportTaskRun.FromString(request)
        worker = self._attempts.get((tenant, report.task_run_id.SerializeToString(), report.attempt_number))
        if worker is not None:
            worker.has_reported = True
            worker.allow_polls(True)
            self._trim(worker, 0)

    def on_first_split(self) -> None:
        """Makes the next check watch the queues at all partitions."""
        while self._watched:
            self._watched.popitem()[1].unwatch()

    async def _keep_checking(self) -> None:
        while self._workers:
            await asyncio.sleep(CHECK_SECONDS)
            await self.check()

    async def check(self) -> None:
        """Reads the heartbeats that matter, and decides which workers may poll."""
        due = list(self._unread | self._stranded)
        for start in range(0, len(due) or 1, WORKERS_PER_READ_MAX):
            workers = due[start : start + WORKERS_PER_READ_MAX]
            if (found := await self._read([worker.name for worker in workers])) is None:
                break
            self._on_heartbeats(workers, found)
            await asyncio.sleep(0)  # A replica in this process answers without yielding.
        self._review()

    def _on_heartbeats(self, workers: Sequence[PollingWorker], found: Heartbeats) -> None:
        if self._live_nodes.difference(found.live_nodes):
            self._unread.update(self._workers.values())
        self._live_nodes = set(found.live_nodes)
        self._unread.difference_update(workers)
        for worker, latest in zip(workers, found.latest, strict=True):
            if latest is not None:
                worker.node, worker.heartbeat_at = latest[0], self._clock.monotonic() - latest[1]
            is_stranded = worker.node is not None and worker.node not in self._live_nodes
            if worker in self._stranded and not is_stranded:
                self._release(worker)
            elif is_stranded and worker.streams and worker not in self._stranded:
                self._stranded.add(worker)
                if not worker.has_reported:
                    log.info("a worker is on standby, because its node is lost", **worker.log_fields)

    def _review(self) -> None:
        now, on_standby = self._clock.monotonic(), dict[QueueKey, list[PollingWorker]]()
        for worker in list(self._stranded):
            if not worker.streams and now - worker.left_at > KEPT_SECONDS:
                self._release(worker)
            elif not worker.has_reported:
                was_silent, worker.is_silent = worker.is_silent, now - worker.heartbeat_at >= SILENT_SECONDS_MAX
                if worker.is_silent and not was_silent:
                    message = "a worker has lost its node and reports nothing; give it the address of a load balancer"
                    log.warning(message, **worker.log_fields)
                on_standby.setdefault(worker.queue, []).append(worker)
        for queue in self._watched.keys() - on_standby.keys():
            self._watched.pop(queue).unwatch()
        for queue, workers in on_standby.items():
            if queue not in self._watched:
                self._watched[queue] = _WatchedQueue(self._queues, queue, self._clock)
            self._watched[queue].workers = workers
            self._watched[queue].review()

    def _release(self, worker: PollingWorker) -> None:
        self._stranded.remove(worker)
        if (watched := self._watched.get(worker.queue)) is not None and worker in watched.workers:
            watched.workers.remove(worker)
        worker.is_silent = worker.was_tried = False
        worker.allow_polls(True)
        if not worker.streams:
            self._forget(worker)

    def _forget(self, worker: PollingWorker) -> None:
        del self._workers[worker.name, worker.queue]
        self._unread.discard(worker)
        self._trim(worker, 0)

    def _trim(self, worker: PollingWorker, kept: int) -> None:
        while len(worker.attempts) > kept:
            self._attempts.pop(worker.attempts.popleft(), None)
