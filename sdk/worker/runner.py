"""Runs the attempts of one task that pollers have received, and keeps its slots and reports in step with them."""

import asyncio
from collections.abc import Callable, Mapping
from contextlib import suppress
from functools import partial
from typing import Any

from konik.api.pb.task_requests_pb2 import ReportTaskRun, ScheduledTask
from konik.api.pb.worker_pb2 import HeldAttempt
from konik.sdk.client.async_client import Client
from konik.sdk.errors import WorkerError
from konik.sdk.language import attempts
from konik.sdk.language.attempts import Cancellation
from konik.sdk.language.task_context import heartbeat_of
from konik.sdk.language.tasks import Task
from konik.sdk.logs import logger
from konik.sdk.worker.attempt import Attempt
from konik.sdk.worker.carriers import Carrier
from konik.sdk.worker.executors import Call, Executor
from konik.sdk.worker.leases import Lease
from konik.sdk.worker.monitoring import TaskMetrics
from konik.sdk.worker.output_routes import OutputRoutes
from konik.sdk.worker.outputs import Output
from konik.sdk.worker.permits import Permits
from konik.sdk.worker.reporter import Reporter
from konik.sdk.worker.slots import SPARE_SLOTS_MAX, SlotLimit, Slots
from konik.sdk.worker.streams import WorkStream

log = logger(__name__)

REPORTS_PER_SLOT = 4
"""The unacknowledged reports that each slot may have. Each further one blocks a slot from polling."""

HANGING_MAX = 100
"""How many abandoned functions of one task may keep running. Each further one blocks a slot."""

HEARTBEAT_S = 1.0
"""How often the attempt of a carrier offers a heartbeat to its lease, which throttles them."""


class Runner:
    """One task of a worker.

    `queues` has the bit in `slots` for each of its queue names. `on_free` is called when slots may have become free. If
    an attempt has ended, it gets the stream that carries the report. A member has the runner of its `carrier`.
    """

    def __init__(
        self,
        client: Client,
        task: Task[Any],
        queues: Mapping[str, int],
        concurrency: int,
        *,
        slots: Slots,
        executor: Executor,
        outputs: OutputRoutes,
        on_free: Callable[[WorkStream | None], None],
        abandon_at_timeout: bool,
        carrier: Runner | None = None,
    ) -> None:
        self.task, self.queues = task, queues
        self._code: Task[Any] = carrier.task if carrier else task
        self.limit: SlotLimit = carrier.limit if carrier else slots.add_limit(sum(queues.values()), concurrency)
        if carrier:
            slots.add_beside(carrier.limit.queues, sum(queues.values()))
        self._blocked = 0
        self.revision = 0
        """The revision of the TaskDef. The worker gets only the calls of this one and of earlier ones."""
        self.job_version: int | None = None
        """The revision of the WfSpec `task:NAME`."""
        self.metrics: TaskMetrics | None = None
        self.running: dict[Attempt, asyncio.Future[None]] = {}
        """Each future completes when its attempt has a report."""
        self.received = 0
        """The number of attempts so far."""
        self.reporter = Reporter(client, task.name, self._on_backlog_change)
        self.is_draining = False
        self._client, self._slots, self._executor = client, slots, executor
        self._outputs, self._on_free, self._abandon_at_timeout = outputs, on_free, abandon_at_timeout
        self._hanging: set[Attempt] = set()

    @property
    def is_crippled(self) -> bool:
        """Whether abandoned functions block some of its slots."""
        return len(self._hanging) > HANGING_MAX

    def held(self) -> list[HeldAttempt]:
        """Returns the attempts that are running here, or whose reports are not known to be stored."""
        running = (each.call.scheduled for each in self.running)
        mine: list[ScheduledTask | ReportTaskRun] = [*running, *self.reporter.pending.values()]
        return [HeldAttempt(task_run_id=each.task_run_id, attempt_number=each.attempt_number) for each in mine]

    def arrived(self) -> list[HeldAttempt]:
        """Returns the attempts that have arrived here, and that the cluster may still take for running."""
        return [*self.held(), *self.reporter.unreported]

    def pending(self) -> list[asyncio.Future[Any]]:
        """Returns a future for each attempt in `held`."""
        return [*self.running.values(), *self.reporter.pending]

    def on_task(self, scheduled: ScheduledTask, timeout_s: float, stream: WorkStream) -> None:
        """Starts a delivered attempt, or hands it back if it has expired, or the worker is stopping or is full."""
        lease = Lease(self._client, timeout_s, is_supervised=scheduled.is_supervised)
        self.received += 1
        if scheduled.has_expired or self.is_draining or not self._slots.can_start(self.limit.queues):
            self.reporter.send(attempts.not_started(scheduled), stream, lease.expires_at)
            return
        cancellation, output = Cancellation(), self._outputs.open(scheduled, stream)
        permits = Permits(self._client, scheduled, cancellation, lease, self._on_stall_change)
        call = Call(self._code, scheduled, lease, cancellation, output.write, permits)
        stream.attempts += 1
        self._slots.count(self.limit.queues, running=1)
        on_report = partial(self._on_report, stream, output)
        attempt = Attempt(call, self._executor.start(call), on_report, abandon_at_timeout=self._abandon_at_timeout)
        self.running[attempt] = asyncio.Future()
        if isinstance(self._code, Carrier):
            self._keep_alive(attempt)

    def _keep_alive(self, attempt: Attempt) -> None:
        """A cancelled attempt gets no heartbeats, so that its timeout ends it."""
        if attempt in self.running and not attempt.call.cancellation.is_requested():
            with suppress(WorkerError):  # The attempt is over.
                attempt.call.lease.beat(heartbeat_of(attempt.call.scheduled))
                asyncio.get_running_loop().call_later(HEARTBEAT_S, self._keep_alive, attempt)

    def _on_report(self, stream: WorkStream, output: Output, attempt: Attempt, report: ReportTaskRun) -> None:
        lease = attempt.call.lease
        self.running.pop(attempt).set_result(None)
        stream.attempts -= 1
        self._slots.count(self.limit.queues, running=-1)
        if not attempt.execution.ended.done():
            self._on_abandoned(attempt)
        if self.metrics is not None:
            self.metrics.ended(report.status, lease.elapsed_s)
        output.close(report.status)
        if output.is_used:
            self._outputs.send(stream, output)
        sent = self.reporter.send(report, stream, lease.expires_at)
        if output.is_used:
            sent.add_done_callback(lambda _: self._outputs.forget(output))
        self._on_backlog_change()
        self._on_free(stream)  # Poll now, so that the report and the poll share a message.

    def _on_abandoned(self, attempt: Attempt) -> None:
        def on_end(_: object) -> None:
            self._hanging.remove(attempt)
            self._on_backlog_change()

        self._hanging.add(attempt)
        attempt.execution.ended.add_done_callback(on_end)
        if len(self._hanging) == HANGING_MAX + 1:
            log.error(
                "more than %d abandoned functions of %s still run, and block its slots. The worker is not ready until "
                "they end. Restart it with `--processes`, which stops a plain function at its timeout",
                *(HANGING_MAX, self.task.name),
            )

    def _on_backlog_change(self) -> None:
        """A backlog of unacknowledged reports, or of functions that never return, occupies slots. That bounds both."""
        reports = max(0, len(self.reporter.pending) - REPORTS_PER_SLOT * self.limit.most)
        if (blocked := reports + max(0, len(self._hanging) - HANGING_MAX)) != self._blocked:
            self._slots.block(self.limit, self.limit.blocked - self._blocked + blocked)
            self._blocked = blocked
            self._on_free(None)

    def _on_stall_change(self, change: int) -> None:
        limit = self.limit
        self._slots.count(limit.queues, stalled=change)
        if change < 0:
            return
        if limit.stalled in (limit.most, limit.most + SPARE_SLOTS_MAX):
            log.warning(
                "all %d attempts of %s wait for permits, which queued calls may hold. The worker starts %s. "
                "`konik limit show` lists the holders",
                *(limit.stalled, self.task.name),
                "further ones beyond its concurrency" if limit.stalled < limit.capacity else "no more, so add workers",
            )
        self._on_free(None)

    def cut(self) -> None:
        """Stops the attempts and their reports immediately."""
        self.is_draining = True
        for attempt in self.running:
            attempt.shut_down("it was cancelled")
        for sending in self.reporter.pending:
            sending.cancel()
