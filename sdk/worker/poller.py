"""Polls for all tasks of a worker on one stream to each node.

Each poll asks for every queue that has an unclaimed slot. The poller keeps one invariant, and otherwise polls only
together with a report, because messages are most of an attempt's cost:

    While a slot is idle, a poll is waiting for each queue that could use it.

An idle worker therefore has about as many polls as its largest task has slots, however many tasks it has.
"""

import asyncio
import secrets
from collections.abc import Coroutine, Sequence
from math import ceil
from typing import Any, NamedTuple

from konik.api.pb.task_requests_pb2 import PollTaskRequest, RegisterTaskWorkerRequest, ScheduledTask, TaskSet
from konik.api.pb.worker_pb2 import HeldAttempts, WorkRequest, WorkResponse
from konik.sdk.client.async_client import Client
from konik.sdk.errors import KonikError, WorkerError
from konik.sdk.resources.owners import tenant_of
from konik.sdk.transport.channels import address_of
from konik.sdk.transport.connection import discovery_of
from konik.sdk.worker.disowned import DisownedAttempts, name_of
from konik.sdk.worker.outages import Outages
from konik.sdk.worker.output_routes import OutputRoutes
from konik.sdk.worker.routes import Routes
from konik.sdk.worker.runner import Runner
from konik.sdk.worker.slots import Slots
from konik.sdk.worker.streams import WorkStream
from konik.sdk.worker.verdicts import Verdicts

QUEUES_MAX, TASK_SET_BYTES_MAX = 2_000, 256 << 10
"""The cluster's limits for the tasks of one stream."""

POLLS_AT_ONCE_MAX = 100

REPLACE_AFTER_S = 0.05
"""How long polls for other queues may hold the slots that a queue needs. A busy worker's polls are answered sooner."""

TRIM_AFTER_S = 10.0
"""The polls that a busy period has left are withdrawn when no attempt has arrived for this long."""

HEARTBEAT_S = 60.0
HEARTBEAT_AFTER_FAILURE_S = 5.0


def task_set(runners: Sequence[Runner]) -> TaskSet:
    """Returns the queues in the order of their bits. Raises WorkerError if they are too many for one stream."""
    tasks = TaskSet()
    for runner in runners:
        for queue in runner.queues:
            tasks.queues.add(
                task_def=runner.task.name, queue=queue, revision=runner.revision, job_version=runner.job_version
            )
    if len(tasks.queues) > QUEUES_MAX or tasks.ByteSize() > TASK_SET_BYTES_MAX:
        raise WorkerError(
            f"this worker has {len(tasks.queues):,} pairs of a task and a queue, in {tasks.ByteSize():,} bytes; the "
            f"limits are {QUEUES_MAX:,} and {TASK_SET_BYTES_MAX:,}. Divide them among several workers"
        )
    return tasks


class WorkerParts(NamedTuple):
    """What a worker shares with its poller. `identity` has its id and its version."""

    client: Client
    identity: PollTaskRequest
    slots: Slots
    outputs: OutputRoutes
    outages: Outages


class Poller:
    """Keeps a Work stream to every node, and passes what arrives to the tasks' runners."""

    def __init__(self, parts: WorkerParts, runners: Sequence[Runner]) -> None:
        self._client, identity, self._slots, self._outputs, self._outages = parts
        self._runners, tasks = {runner.task.name: runner for runner in runners}, task_set(runners)
        self.queues = (1 << len(tasks.queues)) - 1
        self._greeting = WorkRequest(worker=identity, tasks=tasks, process=secrets.token_hex(8), gives_verdicts=True)
        """The constant part of each stream's first message."""
        self._heartbeat = RegisterTaskWorkerRequest(task_worker_id=identity.client_id, only_hosts=True)
        self._heartbeat.task_def_id.name = runners[0].task.name
        self.routes = Routes(self._client.servers, self._open, lambda stream: self._keep(stream.close()))
        self.closing: set[asyncio.Future[None]] = set()
        self._window = max(runner.limit.most for runner in runners)
        self._loop = asyncio.get_running_loop()
        self._is_draining = self._is_replacement_due = self._is_trim_due = False
        self._disowned = DisownedAttempts(self._client, runners)
        self._verdicts = Verdicts({runner.task.name: runner.task for runner in runners}, tenant_of(self._client))

    @property
    def nodes(self) -> int:
        """The number of nodes that can deliver attempts now."""
        return 0 if self._is_draining else sum(stream.is_open for stream in self.routes.streams)

    async def heartbeats(self) -> None:
        """Sends the worker's heartbeats until it drains, and keeps a stream to each node that the responses list."""
        heartbeat = "the heartbeat"
        while not self._is_draining:
            self._outages.tries(heartbeat)
            try:
                answer = await self._client.register_task_worker(self._heartbeat)
            except KonikError as error:
                await self._outages.failed(heartbeat, self._client.servers.addresses, error)
                await self._client.clock.sleep(HEARTBEAT_AFTER_FAILURE_S)
                continue
            self._outages.worked(heartbeat)
            advertised = [address_of(host.host, host.port) for host in answer.your_hosts]
            self.routes.follow(advertised, discovery_of(self._client).cluster)
            await self._client.clock.sleep(HEARTBEAT_S)

    def drain(self) -> None:
        """Stops polling. `closing` is empty once the streams have closed."""

        async def close() -> None:
            self._withdraw()
            # The streams stay open while attempts run, because the cluster would take the worker for lost.
            if running := [each for runner in self._runners.values() for each in runner.running.values()]:
                await asyncio.wait(running)
            await asyncio.gather(*(stream.close() for stream in self.routes.streams))

        self._is_draining = True
        self.routes.stop()
        self._keep(close())

    def cut(self) -> None:
        """Ends all streams immediately."""
        self._is_draining = True
        self.routes.stop()
        for stream in self.routes.streams:
            stream.cancel()
        self._disowned.cut()

    def _keep(self, close: Coroutine[Any, Any, None]) -> None:
        self.closing.add(closing := asyncio.create_task(close))
        closing.add_done_callback(self.closing.discard)

    def _open(self, address: str) -> WorkStream:
        return WorkStream(self._client, address, self, self._slots, self._outages)

    # -- polls ---------------------------------------------------------------------------------------------------------

    def poll(self, reporting: WorkStream | None = None) -> None:
        """Sends polls for free slots. `reporting` is about to send a report, with which a poll can share a message."""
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
        received = sum(runner.received for runner in self._runners.values())
        self._is_trim_due = received != received_before and not self._is_draining
        if self._is_trim_due:
            self._loop.call_later(TRIM_AFTER_S, self._trim, received)
        elif any(stream.polls > self._share for stream in self.routes.streams):
            self._withdraw()

    def _withdraw(self) -> None:
        """Each stream is filled again when its node has confirmed the withdrawal."""
        for stream in self.routes.streams:
            stream.withdraw()

    # -- what streams call ------------------------------------------------------------------------------------------

    @property
    def needs_streams(self) -> bool:
        return not self.routes.uses_fallback

    def first_message(self, address: str) -> WorkRequest:
        held = [attempt for runner in self._runners.values() for attempt in runner.held()]
        # A node replaces a stream by a later one of the same `process`, and two addresses can lead to one node.
        request = WorkRequest(held=HeldAttempts(process=f"{self._greeting.process}@{address}", attempts=held))
        request.MergeFrom(self._greeting)
        return request

    def on_stream_change(self) -> None:
        self.routes.on_change()
        self._outputs.on_stream_change()
        self.poll()

    def on_task(self, scheduled: ScheduledTask, timeout_s: float, stream: WorkStream) -> None:
        if not self._disowned.refuse(scheduled, stream):
            self._runners[scheduled.task_def_id.name].on_task(scheduled, timeout_s, stream)

    def on_response(self, answer: WorkResponse, stream: WorkStream) -> None:
        if answer.cancelled:
            notices = {name_of(each): each for each in answer.cancelled}
            for attempt in (each for runner in self._runners.values() for each in runner.running):
                if (notice := notices.get(name_of(attempt.call.scheduled))) is not None:
                    attempt.cancel(kill=notice.is_killed)
        for question in answer.questions:
            self._verdicts.on_question(question, stream.answer)
        if answer.expected:
            self._disowned.on_expected(answer, stream)
        if answer.overdue:
            self._disowned.on_overdue(answer.overdue, stream)
        if answer.tasks or answer.has_withdrawn or answer.leader_rank or answer.HasField("is_lagging"):
            self.poll()
