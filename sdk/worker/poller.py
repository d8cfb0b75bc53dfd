"""The base of pollers, which keep a Work stream to every node, and pass what arrives to the tasks' runners."""

import asyncio
import secrets
from abc import ABC, abstractmethod
from collections import deque
from collections.abc import Coroutine, Sequence
from typing import Any, NamedTuple

from konik.api.pb.task_requests_pb2 import PollTaskRequest, RegisterTaskWorkerRequest, ScheduledTask
from konik.api.pb.worker_pb2 import HeldAttempt, HeldAttempts, WorkRequest, WorkResponse
from konik.sdk.client.async_client import Client
from konik.sdk.errors import KonikError
from konik.sdk.ids import task_run_id_text
from konik.sdk.language import attempts
from konik.sdk.transport.channels import address_of
from konik.sdk.transport.connection import discovery_of
from konik.sdk.worker.outages import Outages
from konik.sdk.worker.output_routes import OutputRoutes
from konik.sdk.worker.routes import Routes
from konik.sdk.worker.runner import Runner
from konik.sdk.worker.slots import Slots
from konik.sdk.worker.streams import WorkStream

HEARTBEAT_S = 60.0
HEARTBEAT_AFTER_FAILURE_S = 5.0

_DISOWNED_MAX = 1_000


class WorkerParts(NamedTuple):
    """What all pollers of one worker share. `identity` has its id and its version."""

    client: Client
    identity: PollTaskRequest
    slots: Slots
    outputs: OutputRoutes
    outages: Outages


class Poller(ABC):
    """The streams for some of a worker's queues. A subclass decides which polls they send."""

    def __init__(self, parts: WorkerParts, runners: Sequence[Runner], queues: int) -> None:
        self._client, identity, self._slots, self._outputs, self._outages = parts
        self._runners, self.queues = runners, queues
        self._process = secrets.token_hex(8)
        self._greeting = WorkRequest(worker=identity)
        """The constant part of each stream's first message."""
        self._heartbeat = RegisterTaskWorkerRequest(task_worker_id=identity.client_id)
        self._heartbeat.task_def_id.name = runners[0].task.name
        self.routes = Routes(self._client.servers, self._open, lambda stream: self._keep(stream.close()))
        self.closing: set[asyncio.Future[None]] = set()
        self._is_draining = False
        self._disowned = deque[tuple[str, int]](maxlen=_DISOWNED_MAX)
        """Attempts that the worker has reported as timed out before they arrived. They must not start any more."""

    @abstractmethod
    def poll(self, reporting: WorkStream | None = None) -> None:
        """Sends polls for free slots. `reporting` is about to send a report, with which a poll can share a message."""

    @abstractmethod
    def _runner_of(self, scheduled: ScheduledTask) -> Runner: ...

    @abstractmethod
    async def _stop_polling(self) -> None:
        """Returns when the streams may close."""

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
            await self._stop_polling()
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

    async def _attempts_ended(self) -> None:
        if running := [each for runner in self._runners for each in runner.running.values()]:
            await asyncio.wait(running)

    def _keep(self, close: Coroutine[Any, Any, None]) -> None:
        self.closing.add(closing := asyncio.create_task(close))
        closing.add_done_callback(self.closing.discard)

    def _open(self, address: str) -> WorkStream:
        return WorkStream(self._client, address, self, self._slots, self._outages)

    # -- what streams call ------------------------------------------------------------------------------------------

    @property
    def needs_streams(self) -> bool:
        return not self.routes.uses_fallback

    def first_message(self, address: str) -> WorkRequest:
        # A node replaces a stream by a later one of the same `process`, and two addresses can lead to one node.
        request = WorkRequest(held=HeldAttempts(process=f"{self._process}@{address}", attempts=self._held()))
        request.MergeFrom(self._greeting)
        return request

    def on_stream_change(self) -> None:
        self.routes.on_change()
        self._outputs.on_stream_change()
        self.poll()

    def on_task(self, scheduled: ScheduledTask, timeout_s: float, stream: WorkStream) -> None:
        if not self._disowned or _name(scheduled) not in self._disowned:
            self._runner_of(scheduled).on_task(scheduled, timeout_s, stream)

    def on_response(self, answer: WorkResponse, stream: WorkStream) -> None:
        if answer.cancelled:
            notices = {_name(each): each for each in answer.cancelled}
            for attempt in (each for runner in self._runners for each in runner.running):
                if (notice := notices.get(_name(attempt.call.scheduled))) is not None:
                    attempt.cancel(kill=notice.is_killed)
        if answer.overdue:
            self._disown(answer.overdue, stream)
        if answer.tasks or answer.has_withdrawn or answer.leader_rank or answer.HasField("is_lagging"):
            self.poll()

    def _disown(self, overdue: Sequence[HeldAttempt], stream: WorkStream) -> None:
        """Confirms the end of the attempts that were lost on their way here, so that their retries need not wait."""
        known = {*map(_name, self._held()), *self._disowned}
        for attempt in overdue:
            if _name(attempt) not in known:
                self._disowned.append(_name(attempt))
                stream.report(attempts.timed_out(attempt))

    def _held(self) -> list[HeldAttempt]:
        return [attempt for runner in self._runners for attempt in runner.held()]


def _name(attempt: HeldAttempt | ScheduledTask) -> tuple[str, int]:
    return task_run_id_text(attempt.task_run_id), attempt.attempt_number
