"""Work: the stream of Konik's own worker, which batches messages in both directions.

Requests carry reports and polls, and responses carry tasks and the results of reports. gRPC's cost depends on the
number of calls and messages, and hardly on their content.
"""

import asyncio
import copy
from collections import deque
from collections.abc import AsyncIterator, Callable, Sequence
from contextlib import suppress
from functools import partial
from itertools import batched, groupby
from time import perf_counter
from typing import Final, override

from konik.api.pb.enums_pb2 import TASK_PENDING
from konik.api.pb.ids_pb2 import TaskDefId, TaskRunId
from konik.api.pb.internal_pb2 import ReconcileAttempts
from konik.api.pb.task_requests_pb2 import PollTaskRequest, ReportTaskRun
from konik.api.pb.verdicts_pb2 import ValueQuestion, ValueVerdict
from konik.api.pb.worker_pb2 import DESCRIPTOR, HeldAttempt, HeldAttempts, WorkRequest, WorkResponse
from konik.cluster.callers.cancellations import Notices
from konik.cluster.callers.workers import SharedWorker, shared_worker
from konik.cluster.gateway import mailboxes
from konik.cluster.gateway.builders import Offer
from konik.cluster.gateway.router import Router
from konik.cluster.partitions.interface import method_of
from konik.cluster.replica.frontend import Call
from konik.cluster.tickets.sources import AssignedTask
from konik.server.auth.callers import Caller, Listener, caller
from konik.server.grpc.chunk_gate import ChunkGate
from konik.server.grpc.pulses import PulseWatch
from konik.server.grpc.streams import REQUESTS_PER_STREAM_MAX, WorkerStream
from konik.server.grpc.unary import admit
from konik.server.responses import RpcContext
from konik.server.telemetry.metrics import CALLS
from konik.statemachine.commands.workers import check_poll, check_task_set
from konik.statemachine.entry import Result, refused
from konik.statemachine.limits import admission
from konik.statemachine.rejection import Code, Rejection, invalid

METHOD: Final = "Work"
PATH: Final = f"/{DESCRIPTOR.services_by_name['Worker'].full_name}/{METHOD}"

PEER: Final = "konik-peer"
"""The response header from which a worker learns whether it is behind a proxy."""
FLUSH: Final = ("konik-flush", "1")
"""The request header that asks for an empty first response. With TLS, nginx holds headers back until data follows."""

POLL, REPORT = "PollTask", "ReportTask"
"""The methods that this stream replaces. A caller needs the permissions for both."""

RESPONSE_BYTES_MAX: Final = 1 << 20
"""A message that has reached this size takes no further task."""

ANSWERED_AT_ONCE_MAX: Final = 8
"""A stream with more pending reports pauses after each message, so that the next batch is larger.

The pause ends when half of them are applied. The other half keeps the cluster busy until the worker has replied.
"""
GATHER_SECONDS_MAX: Final = 0.1
"""The longest such pause."""

LAG_CHECK_SECONDS: Final = 0.5

RECONCILED_PER_COMMAND_MAX: Final = 100


class WorkHandler:
    """Serves the Work streams of one node."""

    def __init__(self, serving: Router, listener: Listener) -> None:
        self._serving, self._listener = serving, listener
        self._streams: _Streams = {}
        self._lag = _LagWatch(serving)

    async def serve(self, requests: AsyncIterator[bytes], context: RpcContext) -> Result:
        """Serves one stream until it ends."""
        by = await caller(context, self._listener)
        for method in (POLL, REPORT):
            refusal = await admit(self._serving, method, by)
            if refusal is not None:
                return refusal
        await context.send_initial_metadata(((PEER, context.peer()),))  # tells the worker that it is authorised
        if FLUSH in tuple(context.invocation_metadata() or ()):
            await context.write(b"")
        return await _Work(self._serving, by, context, self._streams, self._lag, self._listener.leader_rank).hold(
            requests
        )


class _LagWatch:
    """Tells the streams with shared polls when this node starts or stops lagging, with one timer for all of them."""

    def __init__(self, serving: Router) -> None:
        self._serving, self._listeners = serving, set[Callable[[bool], None]]()
        self._is_lagging = self._is_running = False

    def add(self, listener: Callable[[bool], None]) -> None:
        self._listeners.add(listener)
        if self._is_lagging:
            listener(True)
        if not self._is_running:
            self._check(was_lagging=False)

    def discard(self, listener: Callable[[bool], None]) -> None:
        self._listeners.discard(listener)

    def _check(self, was_lagging: bool) -> None:
        """Two checks must agree, so that an ordinary election moves no polls."""
        lags = self._serving.tasks.is_lagging
        if (lags and was_lagging) != self._is_lagging:
            self._is_lagging = not self._is_lagging
            for listener in self._listeners:
                listener(self._is_lagging)
        self._is_running = bool(self._listeners)
        if self._is_running:
            asyncio.get_running_loop().call_later(LAG_CHECK_SECONDS, self._check, lags)


_Name = tuple[str, str, str]
"""Identifies a worker's stream on this node by tenant, worker process and TaskDef. That of shared polls has none."""

_Streams = dict[_Name, "_Work"]

_Attempt = tuple[bytes, int]
"""The id of a TaskRun, and the number of an attempt."""


def _attempt(of: HeldAttempt | ReportTaskRun) -> _Attempt:
    return of.task_run_id.SerializeToString(deterministic=True), of.attempt_number


def _held_attempt(attempt: _Attempt) -> HeldAttempt:
    return HeldAttempt(task_run_id=TaskRunId.FromString(attempt[0]), attempt_number=attempt[1])


def _admitted(verdict: ValueVerdict) -> ValueVerdict:
    """A built value can be larger than the sent one."""
    try:
        return admission.read(ValueVerdict, verdict.SerializeToString())
    except Rejection as rejection:
        return ValueVerdict(id=verdict.id, task=verdict.task, wrong=[{"reason": rejection.message}])


class _Work(WorkerStream):
    def __init__(
        self, serving: Router, by: Caller, context: RpcContext, streams: _Streams, lag: _LagWatch, leader_rank: int
    ) -> None:
        """`streams` has the latest stream of each worker that reports the attempts it holds."""
        super().__init__(serving, by, context)
        self._streams, self._lag, self._leader_rank = streams, lag, leader_rank
        self._name: _Name | None = None
        self._delivered: dict[_Attempt, float] = {}
        """The attempts written to this stream and not yet reported, each with its timeout in loop time."""
        self._call = Call(REPORT, by.tenant, by.principal)
        self._chunks = ChunkGate(serving, self._call)
        self._worker: PollTaskRequest | None = None
        self._shared: SharedWorker | None = None
        self._withdraws = False
        self._reports = self._answered = 0
        self._gather_until = 0
        """The value of `_answered` at which `_gathered` is set."""
        self._gathered = asyncio.Event()
        self._wanted = 0
        """Polls that are held back because the stream is at its limit."""
        self._outcomes = WorkResponse()
        self._held: list[_Attempt] = []
        """The attempts that the worker had when it opened this stream."""
        self._cancelled: list[HeldAttempt] = []
        self._expected: list[HeldAttempt] = []
        self._overdue: list[HeldAttempt] = []
        """The notices that are not written yet."""
        self._unsubscribe: Callable[[], None] = lambda: None
        self._pulse_watch: PulseWatch | None = None
        self._offer: Offer | None = None
        self._questions = deque[bytes]()
        """The serialised ValueQuestions that are not written yet."""

    @property
    @override
    def owed(self) -> int:
        return self._reports - self._answered

    @property
    @override
    def is_settled(self) -> bool:
        return not self.owed

    @override
    async def on_message(self, raw: bytes) -> None:
        request = admission.read(WorkRequest, raw)
        if request.HasField("worker"):
            await self._on_first_message(request)
        elif request.HasField("held") or request.HasField("tasks"):
            field = "held" if request.HasField("held") else "tasks"
            raise invalid(f"`{field}` is allowed only in the first message of a stream")
        if self._worker is None:
            raise invalid("the first message of a stream must say in `worker` who asks for tasks, and for which")
        if self._pulse_watch is not None:
            self._pulse_watch.on_message()
        for chunk in request.chunks:
            await self._chunks.on_chunk(chunk)
        if self._offer is not None:
            for verdict in request.verdicts:
                self._offer.answer(_admitted(verdict))
        for report in request.reports[:]:
            self._report(report)
        if self._shared is not None and not request.polls:
            self._on_shared_polls(self._shared, request)
        elif self._shared is not None or request.shared_polls or request.withdraws:
            raise invalid("a stream with `tasks` takes `shared_polls` and `withdraws`, and any other one `polls`")
        else:
            self._wanted += request.polls
            self._ask(self._worker)

    async def _on_first_message(self, request: WorkRequest) -> None:
        if self._worker is not None:
            raise invalid("`worker` is allowed only in the first message of a stream")
        check_poll(request.worker)
        if request.HasField("tasks"):
            check_task_set(request.tasks)
            shared = shared_worker(self._by.tenant, request.worker, request.process, request.tasks)
            for name in shared.tasks.names:
                await self.require(POLL, PollTaskRequest(task_def_id=TaskDefId(name=name)).SerializeToString())
            self._shared, self._worker = shared, shared.poll
            self._lag.add(self._on_lag_change)
            if request.gives_verdicts:
                partitions, tasks = self._serving.partitions, shared.tasks.serialised
                self._offer = Offer(partitions, partitions.config.node, self._by.tenant, tasks, self._on_question)
            if self._leader_rank:
                self._outcomes.leader_rank = self._leader_rank
                self.wake_writer()
        else:
            await self.require(POLL, request.worker.SerializeToString())
            self._worker = request.worker
        if request.HasField("held"):
            self._replace_previous(self._worker, request.held)
        self._held = list(map(_attempt, request.held.attempts[:REQUESTS_PER_STREAM_MAX]))
        self._subscribe(self._worker)
        if request.keepalive:
            self._pulse_watch = PulseWatch(self._serving.partitions, self)
        if request.previous_mailbox and request.held.process:
            await mailboxes.post(self._serving.partitions, request.previous_mailbox, request.held.SerializeToString())

    def _on_question(self, question: bytes) -> None:
        self._questions.append(question)
        self.wake_writer()

    def send_keepalive(self, mailbox: str) -> None:
        self._outcomes.MergeFrom(WorkResponse(keepalive=True, mailbox=mailbox))
        self.wake_writer()

    def on_silence(self) -> None:
        self._end(refused(Code.UNAVAILABLE, "the worker has sent neither a message nor a pulse; open a new stream"))

    def on_replaced(self, held: HeldAttempts) -> None:
        if self._name is not None and self._name[1] == held.process and not self.is_half_closed:
            self._return_lost(held)

    def keep_connected(self) -> Callable[[], None]:
        """The worker's next stream gets the notices that it has missed."""
        if self._shared is None or self._serving.draining:
            return lambda: None
        return self._serving.tasks.connect(self._shared, list, Notices())

    def _on_shared_polls(self, worker: SharedWorker, request: WorkRequest) -> None:
        for excluded, alike in groupby(request.shared_polls):
            if 8 * len(excluded) >= len(worker.tasks.message.queues) + 8:
                raise invalid("a shared poll excludes a queue that `tasks` does not have")
            poll = copy.deepcopy(worker.poll) if excluded else worker.poll
            poll.shared.excluded = excluded
            for _ in alike:
                self.polls.ask(poll)
        if request.withdraws:
            self._withdraws = True
            self.wake_writer()

    @override
    async def hold(self, requests: AsyncIterator[bytes]) -> Result:
        try:
            return await super().hold(requests)
        finally:
            self._unsubscribe()
            if self._offer is not None:
                self._offer.close()
            self._reconcile()
            self._lag.discard(self._on_lag_change)
            if self._pulse_watch is not None:
                self._pulse_watch.on_stream_end()
            if self._name is not None and self._streams.get(self._name) is self:
                expires_at = max(self._delivered.values(), default=0.0)
                asyncio.get_running_loop().call_at(expires_at, self._forget, self._name)

    def _reconcile(self) -> None:
        """Has the worker asked, on its other streams, about the attempts that this one may have lost.

        Every stream is connected to every partition, so any one can pass the question on.
        """
        if self._shared is None:
            return
        now = asyncio.get_running_loop().time()
        unreported = [attempt for attempt, timeout_at in self._delivered.items() if timeout_at > now]
        for attempts in batched(map(_held_attempt, unreported), RECONCILED_PER_COMMAND_MAX, strict=False):
            request = ReconcileAttempts(tenant=self._by.tenant, worker=self._shared.poll.shared.worker)
            request.attempts.extend(attempts)
            raw = request.SerializeToString(deterministic=True)
            self._serving.partitions.any().submit_internal(method_of(request), raw, lambda _: None)

    def _forget(self, name: _Name) -> None:
        if self._streams.get(name) is self:
            del self._streams[name]

    def _replace_previous(self, worker: PollTaskRequest, held: HeldAttempts) -> None:
        """Replaces the worker's previous stream on this node, and requeues the tasks that were lost on it.

        A half-closed stream is left alone, because its tasks can still reach the worker.
        """
        self._name = self._by.tenant, held.process, worker.task_def_id.name
        previous, self._streams[self._name] = self._streams.get(self._name), self
        if previous is not None and not previous.is_half_closed:
            previous._return_lost(held)
            self._delivered |= previous._delivered

    def _return_lost(self, held: HeldAttempts) -> None:
        """Stops polling, and requeues the attempts that were written to this stream but have not reached the worker."""
        self.polls.close()
        known = set(map(_attempt, held.attempts))
        for attempt in [each for each in self._delivered if each not in known]:
            del self._delivered[attempt]
            lost = ReportTaskRun(attempt_number=attempt[1], status=TASK_PENDING)
            lost.task_run_id.ParseFromString(attempt[0])
            self._serving.submit(self._call, lost.SerializeToString(deterministic=True), lambda _: None)

    @override
    def reopen(self, unanswered: list[PollTaskRequest]) -> None:
        if self._worker is not None:
            self._unsubscribe()
            self._subscribe(self._worker)
        super().reopen(unanswered)

    def _subscribe(self, worker: PollTaskRequest) -> None:
        tasks, held, on_cancelled = self._serving.tasks, self._may_be_running, partial(self._notify, self._cancelled)
        if self._shared is None:
            name = worker.task_def_id.name
            self._unsubscribe = tasks.follow(self._by.tenant, name, worker.client_id, held, on_cancelled)
        else:
            notices = Notices(on_cancelled, partial(self._notify, self._overdue), partial(self._notify, self._expected))
            self._unsubscribe = tasks.connect(self._shared, held, notices)

    def _may_be_running(self) -> list[HeldAttempt]:
        """Returns the attempts whose cancellation the worker could have missed."""
        return list(map(_held_attempt, dict.fromkeys((*self._held, *self._delivered))))

    def _notify(self, notices: list[HeldAttempt], attempt: HeldAttempt) -> None:
        notices.append(attempt)
        self.wake_writer()

    def _on_lag_change(self, is_lagging: bool) -> None:
        self._outcomes.is_lagging = is_lagging
        self.wake_writer()

    def _ask(self, worker: PollTaskRequest) -> None:
        while self._wanted and self.polls.outstanding < REQUESTS_PER_STREAM_MAX:
            self._wanted -= 1
            self.polls.ask(worker)

    def _report(self, report: ReportTaskRun) -> None:
        raw = admission.canonical_report(report)
        self._reports += 1
        if self._delivered:
            self._delivered.pop(_attempt(report), None)
        done = partial(self._on_report_result, self._reports, perf_counter())
        self._serving.submit(self._call, raw, done)

    def _on_report_result(self, number: int, started: float, result: Result) -> None:
        CALLS.observe(REPORT, result.code.name, perf_counter() - started)
        self._answered += 1
        if self._answered == self._gather_until:
            self._gathered.set()
        if result.code is Code.OK:
            self._outcomes.accepted.append(number)
        else:
            self._outcomes.refused.add(number=number, code=int(result.code), message=result.message)
        self.wake_writer()

    @override
    async def write_all(self) -> None:
        while True:
            message, deliveries = self._next_batch()
            if not message:
                return
            await self.write(message, deliveries)
            if self._wanted and self._worker is not None:
                self._ask(self._worker)
            if self.owed > ANSWERED_AT_ONCE_MAX:
                await self._gather()

    @override
    def on_writing(self, deliveries: Sequence[AssignedTask]) -> None:
        if self._name is not None:
            now = asyncio.get_running_loop().time()
            for delivery in deliveries:
                self._delivered[delivery.task_run_id, delivery.attempt_number] = now + delivery.timeout_s

    async def _gather(self) -> None:
        """Waits until half of the pending reports are applied."""
        self._gather_until = self._answered + self.owed // 2
        self._gathered.clear()
        with suppress(TimeoutError):
            async with asyncio.timeout(GATHER_SECONDS_MAX):
                await self._gathered.wait()

    def _next_batch(self) -> tuple[bytes, list[AssignedTask]]:
        """Builds the next message, up to the size limit, and returns it with the tasks that it delivers."""
        tasks, deliveries = bytearray(), list[AssignedTask]()
        if self._questions:  # It may be as large as a task, so it has a message of its own.
            return WorkResponse(questions=[ValueQuestion.FromString(self._questions.popleft())]).SerializeToString(), []
        while len(tasks) < RESPONSE_BYTES_MAX and (delivery := self.polls.take()) is not None:
            deliveries.append(delivery)
            tasks += delivery.response()  # a PollTaskResponse reads as a WorkResponse with one task
            self._outcomes.timeouts_s.append(delivery.timeout_s)
            if self._shared is not None:
                self._outcomes.shared_polls.append(delivery.excluded)
        if len(tasks) < RESPONSE_BYTES_MAX:  # no task is left, so nothing overtakes one
            self._outcomes.cancelled.extend(self._cancelled)
            self._cancelled.clear()
            if self._expected and self._shared is not None:
                self._outcomes.worker = self._shared.poll.shared.worker
                self._outcomes.expected.extend(self._expected)
                self._expected.clear()
            if self._overdue:
                self._outcomes.overdue.extend(self._overdue)
                self._overdue.clear()
            if self._withdraws:
                self.polls.withdraw()
                self._withdraws, self._outcomes.has_withdrawn = False, True
        message = self._outcomes.SerializeToString() + tasks
        self._outcomes.Clear()
        return message, deliveries
