"""Gets a worker's reports stored: on the stream that delivered the attempt, or else by a call to any node."""

import asyncio
from collections import deque
from collections.abc import Callable
from functools import partial
from typing import Any

import grpc

from konik.api.pb.task_requests_pb2 import ReportTaskRun
from konik.api.pb.worker_pb2 import HeldAttempt
from konik.sdk.client.async_client import Client
from konik.sdk.errors import InternalError, InvalidArgument, KonikError, ResourceExhausted, Throttled, Unavailable
from konik.sdk.ids import task_run_id_text
from konik.sdk.language import attempts
from konik.sdk.logs import logger
from konik.sdk.worker.streams import WorkStream

log = logger(__name__)

REPORT_S_MIN = 120.0
"""The shortest time for which a report is retried."""

UNREPORTED_MAX = 10_000


class Reporter:
    """The reports of one task that are not known to be stored. `on_settled` is called whenever one leaves `pending`."""

    def __init__(self, client: Client, task: str, on_settled: Callable[[], None]) -> None:
        self._client, self._task, self._on_settled = client, task, on_settled
        self.pending: dict[asyncio.Future[Any], ReportTaskRun] = {}
        self.unreported = deque[HeldAttempt](maxlen=UNREPORTED_MAX)
        """The attempts whose reports were given up. They may have run, so the worker must not disown them."""

    def send(self, report: ReportTaskRun, stream: WorkStream, expires_at: float) -> asyncio.Future[bool]:
        """Retries the report at least until `expires_at`. The future completes when the stream is done with it."""
        stored = stream.report(report)
        self.pending[stored] = report
        stored.add_done_callback(partial(self._on_stream_result, stream, expires_at))
        return stored

    def _on_stream_result(self, stream: WorkStream, expires_at: float, stored: asyncio.Future[bool]) -> None:
        if not stored.cancelled() and not stored.result():
            calling = asyncio.create_task(self._report_by_call(self.pending[stored], stream, expires_at))
            self.pending[calling] = self.pending[stored]
            calling.add_done_callback(self._on_done)
        self._on_done(stored)

    def _on_done(self, sending: asyncio.Future[Any]) -> None:
        del self.pending[sending]
        self._on_settled()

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
                failure = attempts.unfinished(report, why)
                failure.disowned_by = report.disowned_by
                await self._call(failure, stream, expires_at)
        except KonikError as error:
            self.unreported.append(HeldAttempt(task_run_id=report.task_run_id, attempt_number=report.attempt_number))
            name = task_run_id_text(report.task_run_id)
            log.error("%s (%s) could not be reported: %s", self._task, name, error)

    async def _call(self, report: ReportTaskRun, stream: WorkStream, expires_at: float) -> None:
        while True:
            timeout_s = max(expires_at - asyncio.get_running_loop().time(), REPORT_S_MIN)
            try:
                return await self._client.report_task(report, first=stream.address, timeout_s=timeout_s)
            except Unavailable as error:
                if error.code is not grpc.StatusCode.CANCELLED:
                    raise
                # The client was closed, perhaps by a task with `async with client`. The next call reconnects.
