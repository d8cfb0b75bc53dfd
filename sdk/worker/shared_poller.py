"""Polls for all tasks of a worker on one stream to each node.

Each poll asks for every queue that has an unclaimed slot. The poller keeps one invariant, and otherwise polls only
together with a report, because messages are most of an attempt's cost:

    While a slot is idle, a poll is waiting for each queue that could use it.

An idle worker therefore has about as many polls as its largest task has slots, however many tasks it has.
"""

import asyncio
from collections.abc import Sequence
from math import ceil

from konik.api.pb.task_requests_pb2 import ScheduledTask, TaskSet
from konik.sdk.worker.poller import Poller, WorkerParts
from konik.sdk.worker.runner import Runner
from konik.sdk.worker.streams import WorkStream

QUEUES_MAX, TASK_SET_BYTES_MAX = 2_000, 256 << 10
"""The cluster's limits for the tasks of one stream."""

POLLS_AT_ONCE_MAX = 100

REPLACE_AFTER_S = 0.05
"""How long polls for other queues may hold the slots that a queue needs. A busy worker's polls are answered sooner."""

TRIM_AFTER_S = 10.0
"""The polls that a busy period has left are withdrawn when no attempt has arrived for this long."""


def task_set(runners: Sequence[Runner]) -> TaskSet | None:
    """Returns the queues in the order of their bits, or None if they are too many for one stream."""
    tasks = TaskSet()
    for runner in runners:
        for queue in runner.queues:
            tasks.queues.add(
                task_def=runner.task.name, queue=queue, revision=runner.revision, job_version=runner.job_version
            )
    return tasks if len(tasks.queues) <= QUEUES_MAX and tasks.ByteSize() <= TASK_SET_BYTES_MAX else None


class SharedPoller(Poller):
    def __init__(self, parts: WorkerParts, runners: Sequence[Runner], tasks: TaskSet) -> None:
        super().__init__(parts, runners, (1 << len(tasks.queues)) - 1)
        self._greeting.tasks.CopyFrom(tasks)
        self._greeting.process, self._heartbeat.only_hosts = self._process, True
        self._by_name = {runner.task.name: runner for runner in runners}
        self._window = max(runner.limit.most for runner in runners)
        self._loop = asyncio.get_running_loop()
        self._is_replacement_due = self._is_trim_due = False

    def poll(self, reporting: WorkStream | None = None) -> None:
        if self._is_draining:
            return
        slots, usable = self._slots, self._choose_streams()
        if slots.unclaimed:
            ready = [stream for stream in usable if stream.can_poll]
            # An unused stream goes first, so that a node gets its share of the polls after its restart.
            if reporting is not None and reporting in ready and (not reporting.load or all(x.load for x in ready)):
                reporting.poll(slots.unclaimed)
            if slots.unclaimed:
                for stream in sorted(ready, key=lambda each: (each.load, each.polls_ever)):
                    self._fill(stream)
        if not self._is_replacement_due and self._is_starving():
            self._is_replacement_due = True
            self._loop.call_later(REPLACE_AFTER_S, self._replace)
        if reporting is not None and not self._is_trim_due:
            self._is_trim_due = True
            self._trim(0)

    def _choose_streams(self) -> list[WorkStream]:
        """Returns the streams to poll on, and withdraws the polls from the others.

        Those are the nodes that lag, unless all do, and the nodes that are further from the preferred leader.
        """
        usable = self.routes.usable
        if not (healthy := [stream for stream in usable if stream.is_open and not stream.is_lagging]):
            return usable
        best = min(stream.leader_rank for stream in healthy)
        for stream in usable:
            if stream.is_lagging or stream.leader_rank > best:
                stream.withdraw()
        return [stream for stream in healthy if stream.leader_rank == best]

    @property
    def _share(self) -> int:
        """Limits the polls that one stream gets at once, so that a node that hangs does not hold all slots."""
        return min(ceil(self._window / max(1, len(self.routes.usable))), POLLS_AT_ONCE_MAX)

    def _fill(self, stream: WorkStream) -> None:
        """Polls for the queues that the stream has no poll for."""
        if missing := self._slots.unclaimed & ~stream.polled:
            for _ in range(self._share):
                if not (self._slots.unclaimed & missing and stream.can_poll):
                    return
                stream.poll(self._slots.unclaimed)

    def _is_starving(self) -> bool:
        """Whether a queue has no poll, although a slot is idle for it."""
        if starving := self._slots.free:
            for stream in self.routes.streams:
                starving &= ~stream.polled
        return bool(starving)

    def _replace(self) -> None:
        self._is_replacement_due = False
        if self._is_starving():
            self._withdraw()

    def _trim(self, received_before: int) -> None:
        received = sum(runner.received for runner in self._runners)
        self._is_trim_due = received != received_before and not self._is_draining
        if self._is_trim_due:
            self._loop.call_later(TRIM_AFTER_S, self._trim, received)
        elif any(stream.polls > self._share for stream in self.routes.streams):
            self._withdraw()

    def _withdraw(self) -> None:
        """Each stream is filled again when its node has confirmed the withdrawal."""
        for stream in self.routes.streams:
            stream.withdraw()

    def _runner_of(self, scheduled: ScheduledTask) -> Runner:
        return self._by_name[scheduled.task_def_id.name]

    async def _stop_polling(self) -> None:
        """The streams stay open while attempts run, because the cluster would take the worker for lost."""
        self._withdraw()
        await self._attempts_ended()
