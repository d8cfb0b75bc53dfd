"""Chooses where a worker's stream gets its tasks: directly from this process's replica, or from the dispatcher."""

import asyncio
from collections.abc import Callable
from functools import partial
from typing import Any, Protocol

from konik.api.pb.task_requests_pb2 import PollTaskRequest
from konik.cluster.callers.backlogs import Backlog
from konik.cluster.callers.cancellations import Held, Notices, Notify
from konik.cluster.callers.fairness import Budget, Contention
from konik.cluster.callers.poll_limits import PollLimits
from konik.cluster.callers.workers import SharedWorker
from konik.cluster.clock import LoopScheduler, SystemClock
from konik.cluster.links.partitions import ClusterPartitions
from konik.cluster.partitions import heartbeats
from konik.cluster.tickets.channels import LinkChannel
from konik.cluster.tickets.dispatcher import Dispatcher
from konik.cluster.tickets.pool import QueueKey
from konik.cluster.tickets.protocol import Channel, Message
from konik.cluster.tickets.standby import Standby
from konik.statemachine.topology.routing import DEFINITIONS, Routing


class AssignedTask(Protocol):
    """An attempt that is to be written to a worker's stream."""

    @property
    def task_run_id(self) -> bytes:
        """The serialised TaskRunId."""

    @property
    def attempt_number(self) -> int: ...

    @property
    def timeout_s(self) -> int: ...

    @property
    def excluded(self) -> bytes:
        """The queues that its shared poll has excluded."""

    def response(self) -> bytes:
        """The serialised PollTaskResponse."""


class TaskSource(Protocol):
    """The polls of one stream; see `PollStream`. `written` and `give_back` accept only what `take` has returned."""

    ended: bool

    @property
    def outstanding(self) -> int: ...

    def ask(self, request: PollTaskRequest) -> None: ...

    def take(self) -> AssignedTask | None: ...

    def written(self, task: Any, /) -> None: ...

    def give_back(self, task: Any, /) -> None: ...

    def withdraw(self) -> None: ...

    def close_if_superseded(self) -> list[PollTaskRequest] | None: ...

    def close(self) -> None: ...


class TaskSources:
    """The source of tasks for all streams of one API server.

    There is no dispatcher while the cluster's only partition runs in this process. At its first split, the open streams
    move to the dispatcher without their workers noticing.
    """

    def __init__(self, partitions: ClusterPartitions) -> None:
        self._partitions, self._clock = partitions, SystemClock()
        self._services = None if partitions.local is None else partitions.local.replica.services
        self._dispatcher: Dispatcher | None = None
        self.contention = Contention(self._clock)
        """For a gateway, which has no replica that tracks the calling tenants. The router notes them here."""
        self.standby = Standby(self, partial(heartbeats.read, partitions), self._clock)
        self._on_routing(partitions.routing)
        partitions.subscribe(self._on_routing)

    @property
    def is_drained(self) -> bool:
        return self._dispatcher is None or self._dispatcher.is_drained

    @property
    def is_lagging(self) -> bool:
        """Whether a poll at this node could stay unanswered although a task is waiting."""
        if self._dispatcher is not None:
            return self._dispatcher.is_lagging
        assert self._services is not None
        return self._services.leader is None or self._services.callers.polls.is_lagging

    def open(self, tenant: str, ready: Callable[[], None]) -> TaskSource:
        """See `Polls.open`."""
        if self._dispatcher is not None:
            self.contention.note(tenant)
            return self._dispatcher.open(tenant, ready)
        assert self._services is not None
        return self._services.callers.polls.open(tenant, ready)

    def follow(self, tenant: str, task_def: str, worker_id: str, held: Held, notify: Notify) -> Callable[[], None]:
        """See `Cancellations.follow`."""
        if self._dispatcher is not None:
            return self._dispatcher.follow(tenant, task_def, worker_id, held, notify)
        assert self._services is not None
        return self._services.callers.cancellations.follow(tenant, task_def, worker_id, held, notify)

    def connect(self, worker: SharedWorker, held: Held, notices: Notices) -> Callable[[], None]:
        """See `CallerServices.connect`."""
        if self._dispatcher is not None:
            return self._dispatcher.connect(worker, held, notices)
        assert self._services is not None
        return self._services.callers.connect(worker, held, notices)

    def watch(self, queue: QueueKey, on_backlog: Callable[[int, int], None]) -> Callable[[], None]:
        """Calls `on_backlog` with a partition and its number of waiting tasks. Returns a function that ends this."""
        if self._dispatcher is not None:
            return self._dispatcher.watch(queue, on_backlog)
        assert self._services is not None
        backlogs = self._services.callers.backlogs
        backlogs.watch(backlog := Backlog(*queue, partial(on_backlog, DEFINITIONS)))
        return partial(backlogs.forget, backlog)

    def stop(self) -> None:
        """Ends the dispatcher's streams. A replica ends its own when it stops."""
        if self._dispatcher is not None:
            self._dispatcher.stop()

    def close(self) -> None:
        self.standby.close()
        if self._dispatcher is not None:
            self._dispatcher.close()

    def _on_routing(self, routing: Routing) -> None:
        if self._dispatcher is None:
            if self._services is not None and len(routing.partitions) == 1:
                return
            scheduler = LoopScheduler(asyncio.get_running_loop(), self._clock)
            self._dispatcher = Dispatcher(self._connect, self._clock, scheduler, self._limits())
            if self._services is not None:
                self._services.callers.polls.supersede()
                self.standby.on_first_split()
        self._dispatcher.set_partitions(len(routing.partitions))

    def _limits(self) -> PollLimits:
        if self._services is not None:
            return self._services.callers.polls.limits
        per_second = self._partitions.config.tenant_short_streams_per_s
        return PollLimits(self._clock, Budget(per_second, self.contention, self._clock))

    def _connect(self, number: int, on_message: Callable[[Message], None], on_close: Callable[[], None]) -> Channel:
        return LinkChannel(self._partitions[number], on_message, on_close)
