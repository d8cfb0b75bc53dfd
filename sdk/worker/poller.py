"""Polls for one task: its streams, its concurrency slots, and the reports of its attempts.

A running attempt is a future that always completes (`executors`), with a report (`attempts`) unless it was abandoned.
The future's callback frees the slot and sends a report, so no attempt can skip either.
"""

import asyncio
import secrets
from collections.abc import Sequence
from functools import partial
from math import ceil
from typing import Any, NamedTuple

import grpc

from konik.api.pb.ids_pb2 import TaskDefId
from konik.api.pb.task_requests_pb2 import PollTaskRequest, RegisterTaskWorkerRequest, ReportTaskRun, ScheduledTask
from konik.api.pb.worker_pb2 import HeldAttempt, HeldAttempts
from konik.sdk.client.async_client import Client
from konik.sdk.errors import InternalError, InvalidArgument, KonikError, ResourceExhausted, Throttled, Unavailable
from konik.sdk.ids import task_run_id_text
from konik.sdk.language import attempts
from konik.sdk.language.attempts import Cancellation
from konik.sdk.language.interceptors import Interceptor
from konik.sdk.language.tasks import Task
from konik.sdk.logs import logger
from konik.sdk.transport.channels import address_of
from konik.sdk.worker.executors import Loop, Threads
from konik.sdk.worker.leases import Lease
from konik.sdk.worker.monitoring import TaskMetrics
from konik.sdk.worker.outages import Outages
from konik.sdk.worker.output_routes import OutputRoutes
from konik.sdk.worker.outputs import Output
from konik.sdk.worker.permits import Permits
from konik.sdk.worker.routes import Routes
from konik.sdk.worker.slots import Slots, capacity
from konik.sdk.worker.streams import WorkStream

log = logger(__name__)

HEARTBEAT_S = 60.0
HEARTBEAT_AFTER_FAILURE_S = 5.0

REPORT_S_MIN = 120.0
"""The shortest time for which a report is retried."""

QUIET_S = 1.0
"""How long a stopping worker waits before it logs what it is waiting for."""

REPORTS_PER_SLOT = 4
"""The unacknowledged reports that each slot may have. Each further one blocks a slot from polling."""

LAST_REPORTS_S = 5.0
"""How long a stopping worker tries to report the attempts that it has abandoned."""

HANGING_MAX = 100
"""How many functions of one task may keep running after their attempts were abandoned. Further ones block slots."""

SPARE_SLOTS_MAX = 100
"""How many attempts of one task may start beyond its concurrency, because all others have stalled."""


class _Attempt(NamedTuple):
    scheduled: ScheduledTask
    cancellation: Cancellation
    permits: Permits


class Poller:
    """Polls every node for attempts of one task, and runs at most `concurrency` of them concurrently."""

    def __init__(
        self,
        client: Client,
        task: Task[Any],
        poll: PollTaskRequest,
        concurrency: int,
        slots: Slots,
        outages: Outages,
        metrics: TaskMetrics | None,
        interceptors: Sequence[Interceptor] = (),
    ) -> None:
        self.task = task
        self._client = client
        self._poll = poll
        self._concurrency = concurrency
        self._executor = Loop() if task.is_async else Threads()
        self._outages = outages
        self._draining = False
        self._routes = Routes(client.servers, self._open, self._close)
        self._outputs = OutputRoutes(lambda: self._routes.streams)
        self._interceptors = interceptors
        self._closing: set[asyncio.Future[None]] = set()
        self._running_attempts: dict[asyncio.Future[ReportTaskRun], _Attempt] = {}
        self._reporting: dict[asyncio.Future[Any], ReportTaskRun] = {}
        self._process = secrets.token_hex(8)
        self._slots = slots
        self._task_metrics = metrics
        self._stalled, self._has_stalled = 0, False
        slots.join(self)

    @property
    def running(self) -> int:
        """The number of running attempts."""
        return len(self._running_attempts)

    @property
    def polls(self) -> int:
        """The number of unanswered polls."""
        return sum(stream.polls for stream in self._routes.streams)

    @property
    def nodes(self) -> int:
        """The number of nodes that can deliver attempts now."""
        return 0 if self._draining else sum(stream.is_open for stream in self._routes.streams)

    def set_revision(self, revision: int) -> None:
        """Asks only for the calls of this revision of the TaskDef and of earlier ones. No stream may be open yet."""
        self._poll.task_def_revision = revision

    def polled(self) -> list[str]:
        """Returns the nodes at which a poll is waiting."""
        return [stream.address for stream in self._routes.streams if stream.polls]

    async def heartbeats(self) -> None:
        """Sends the worker's heartbeats forever, and keeps a stream to each node that the responses list."""
        request = RegisterTaskWorkerRequest(
            task_worker_id=self._poll.client_id, task_def_id=TaskDefId(name=self.task.name)
        )
        heartbeat = f"the heartbeat of {self.task.name}"
        while True:
            self._outages.tries(heartbeat)
            try:
                answer = await self._client.register_task_worker(request)
            except KonikError as error:
                await self._outages.failed(heartbeat, self._client.servers.addresses, error)
                await self._client.clock.sleep(HEARTBEAT_AFTER_FAILURE_S)
                continue
            self._outages.worked(heartbeat)
            self._routes.follow([address_of(host.host, host.port) for host in answer.your_hosts])
            await self._client.clock.sleep(HEARTBEAT_S)

    def _open(self, address: str) -> WorkStream:
        return WorkStream(
            self._client,
            address,
            self._poll,
            handle=self._on_task,
            cancel=self._on_cancelled,
            changed=self._on_stream_change,
            held=partial(self._held, address),
            is_needed=lambda: not self._routes.uses_fallback,
            outages=self._outages,
        )

    def _on_stream_change(self) -> None:
        self._routes.on_change()
        self._outputs.on_stream_change()
        self.share_slots()

    def _held(self, address: str) -> HeldAttempts:
        """The attempts that are running here, or whose reports are not known to be stored.

        A node replaces a stream by a later one of the same `process`. Two addresses can lead to one node, so the name
        includes the address.
        """
        running = [each.scheduled for each in self._running_attempts.values()]
        mine: list[ScheduledTask | ReportTaskRun] = [*running, *self._reporting.values()]
        named = [HeldAttempt(task_run_id=each.task_run_id, attempt_number=each.attempt_number) for each in mine]
        return HeldAttempts(process=f"{self._process}@{address}", attempts=named)

    def _close(self, stream: WorkStream) -> None:
        closing = asyncio.create_task(stream.close())
        self._closing.add(closing)
        closing.add_done_callback(self._closing.discard)

    def share_slots(self, reporting: WorkStream | None = None) -> None:
        """Sends a poll for each free slot, on the stream with the least load.

        Ties go to the stream that is `reporting`, so that its report and the poll share one message. Messages are most
        of an attempt's cost. With fewer slots than nodes, ties go to the stream that was polled least, so every node
        gets its turn.

        A stream gets at most an equal share of the slots, so that the first one to open does not take them all. A
        broken stream has no share.
        """
        free = 0 if self._draining else self._slots.room(self, self._free())
        if free <= 0:
            return
        usable = self._routes.usable
        most = ceil(self._capacity / max(1, len(usable)))
        ready = [stream for stream in usable if stream.is_open and stream.load < most]
        for _ in range(free):
            if not ready:
                return
            stream = min(ready, key=lambda each: (each.load, each.load == 0 or each is not reporting, each.polls_ever))
            stream.poll()
            if stream.load == most:
                ready.remove(stream)

    @property
    def _capacity(self) -> int:
        return min(capacity(self._concurrency, self._stalled), self._concurrency + SPARE_SLOTS_MAX)

    def _on_stall_change(self, change: int) -> None:
        self._stalled, self._has_stalled = self._stalled + change, True
        self._slots.on_stall_change(change)
        if change < 0:
            return
        if self._stalled in (self._concurrency, self._concurrency + SPARE_SLOTS_MAX):
            log.warning(
                "all %d attempts of %s wait for permits, which queued calls may hold. The worker starts %s. "
                "`konik limit show` lists the holders",
                *(self._stalled, self.task.name),
                "further ones beyond its concurrency" if self._stalled < self._capacity else "no more, so add workers",
            )
        self.share_slots()
        self._slots.freed()

    def _free(self) -> int:
        """Returns the number of slots that are neither running an attempt nor polling.

        A backlog of unacknowledged reports, or of functions that never return, also occupies slots. That bounds both.
        """
        reports = max(0, len(self._reporting) - REPORTS_PER_SLOT * self._concurrency)
        hanging = max(0, self._executor.busy - len(self._running_attempts) - HANGING_MAX)
        return self._capacity - self.polls - len(self._running_attempts) - reports - hanging

    def _on_task(self, scheduled: ScheduledTask, timeout_s: float, stream: WorkStream) -> None:
        """Starts a delivered attempt, or hands it back if the worker is stopping or has no free slot."""
        lease = Lease(self._client, timeout_s)
        # A poll for a spare slot can outlast the stall.
        is_surplus = self._has_stalled and self.running >= self._capacity
        if self._draining or self._slots.are_taken or is_surplus:
            self._report(attempts.not_started(scheduled), stream, lease.expires_at)
            return
        cancellation, output = Cancellation(), self._outputs.open(scheduled, stream)
        permits = Permits(self._client, scheduled, cancellation, lease, self._on_stall_change)
        attempt = attempts.run(self.task, scheduled, lease, cancellation, self._interceptors, output.write, permits)
        running = self._executor.run(attempt)
        self._running_attempts[running] = _Attempt(scheduled, cancellation, permits)
        stream.attempts += 1
        lease.guard(running)
        running.add_done_callback(partial(self._on_attempt_done, scheduled, stream, lease, output))

    def _on_cancelled(self, cancelled: Sequence[HeldAttempt]) -> None:
        named = {(task_run_id_text(each.task_run_id), each.attempt_number) for each in cancelled}
        for scheduled, cancellation, _ in self._running_attempts.values():
            if (task_run_id_text(scheduled.task_run_id), scheduled.attempt_number) in named:
                cancellation.request()

    def _on_attempt_done(
        self,
        scheduled: ScheduledTask,
        stream: WorkStream,
        lease: Lease,
        output: Output,
        running: asyncio.Future[ReportTaskRun],
    ) -> None:
        lease.end()
        self._running_attempts.pop(running).permits.close()
        stream.attempts -= 1
        try:
            report = running.result()
        except asyncio.CancelledError as error:
            why = str(error) or "it was cancelled"
            log.warning("%s (%s) was abandoned: %s", self.task.name, task_run_id_text(scheduled.task_run_id), why)
            report = attempts.unfinished(scheduled, why)
        if self._task_metrics is not None:
            self._task_metrics.ended(report.status, lease.elapsed_s)
        output.close(report.status)
        if output.is_used:
            self._outputs.send(stream, output)
            self._report(report, stream, lease.expires_at).add_done_callback(lambda _: self._outputs.forget(output))
        else:
            self._report(report, stream, lease.expires_at)
        self.share_slots(stream)  # Poll now, so that the report and the poll share a message.
        self._slots.freed()

    def _report(self, report: ReportTaskRun, stream: WorkStream, expires_at: float) -> asyncio.Future[bool]:
        """Reports on the stream, and falls back to a unary call. The cluster ignores a report after `expires_at`."""
        stored = stream.report(report)
        self._reporting[stored] = report
        stored.add_done_callback(partial(self._on_stream_result, report, stream, expires_at))
        return stored

    def _on_stream_result(
        self, report: ReportTaskRun, stream: WorkStream, expires_at: float, stored: asyncio.Future[bool]
    ) -> None:
        del self._reporting[stored]
        if not stored.cancelled() and not stored.result():
            calling = asyncio.create_task(self._report_by_call(report, stream, expires_at))
            self._reporting[calling] = report
            calling.add_done_callback(self._on_call_done)
        self.share_slots()

    def _on_call_done(self, calling: asyncio.Future[None]) -> None:
        del self._reporting[calling]
        self.share_slots()

    async def _report_by_call(self, report: ReportTaskRun, stream: WorkStream, expires_at: float) -> None:
        """Reports with a unary call. A permanently refused report is replaced by a failure that gives the reason."""
        try:
            try:
                await self._call(report, stream, expires_at)
            except (InvalidArgument, ResourceExhausted, InternalError) as refusal:
                # Throttled is a ResourceExhausted too, but it says nothing against the report itself.
                if isinstance(refusal, Throttled):
                    raise
                why = f"the cluster refused the report: {refusal.message}"
                await self._call(attempts.unfinished(report, why), stream, expires_at)
        except KonikError as error:
            name = task_run_id_text(report.task_run_id)
            log.error("%s (%s) could not be reported: %s", self.task.name, name, error)

    async def _call(self, report: ReportTaskRun, stream: WorkStream, expires_at: float) -> None:
        while True:
            timeout_s = max(expires_at - asyncio.get_running_loop().time(), REPORT_S_MIN)
            try:
                return await self._client.report_task(report, first=stream.address, timeout_s=timeout_s)
            except Unavailable as error:
                if error.code is not grpc.StatusCode.CANCELLED:
                    raise
                # The client was closed, perhaps by a task with `async with client`. The next call reconnects.

    async def drain(self, grace_s: float) -> None:
        """Stops polling, and gives running attempts `grace_s` to finish. Every attempt is reported or handed back."""
        self._draining = True
        self._routes.stop()
        closing = asyncio.create_task(self._close_streams())
        self._closing.add(closing)
        closing.add_done_callback(self._closing.discard)
        quiet_s = min(QUIET_S, grace_s)
        if await self._settled(quiet_s):
            return
        if self._running_attempts:
            log.warning(
                "the worker is waiting for %d attempts of %s, for at most %g s",
                len(self._running_attempts),
                self.task.name,
                grace_s,
            )
        if await self._settled(grace_s - quiet_s):
            return
        for running in self._running_attempts:
            running.cancel(f"its worker was stopped, and waited {grace_s:g} s for it")
        if not await self._settled(LAST_REPORTS_S):
            lost = len(self._running_attempts) + len(self._reporting)
            log.error("%s: %d attempts could not be reported, their timeouts apply", self.task.name, lost)

    async def _close_streams(self) -> None:
        """Withdraws the polls. A task that writes to streams needs the connections until its attempts have ended."""
        if self._outputs.is_used and self._running_attempts:
            await asyncio.wait(self._running_attempts)
        await asyncio.gather(*(stream.close() for stream in self._routes.streams))

    async def _settled(self, seconds: float) -> bool:
        """Waits up to `seconds` for all attempts, reports and closing streams. Returns whether they all finished."""
        try:
            async with asyncio.timeout(seconds):
                while pending := self._pending():
                    await asyncio.wait(pending)
        except TimeoutError:
            return False
        return True

    def _pending(self) -> set[asyncio.Future[Any]]:
        return {*self._running_attempts, *self._reporting, *self._closing}

    def cut(self) -> None:
        """Cancels all streams, attempts and reports immediately."""
        self._draining = True
        self._routes.stop()
        for stream in self._routes.streams:
            stream.cancel()
        for running in self._running_attempts:
            running.cancel()
        self._executor.close()
        for reporting in self._reporting:
            reporting.cancel()
