"""The lease of a task attempt: it expires at the task's timeout, and checkpoints and heartbeats renew it."""

import asyncio
from collections.abc import Coroutine
from typing import Any, TypeVar

from google.protobuf.empty_pb2 import Empty

from konik.api.pb.ids_pb2 import CheckpointId
from konik.api.pb.task_requests_pb2 import PutCheckpointRequest, PutCheckpointResponse, ReportTaskRun
from konik.api.pb.task_run_pb2 import Checkpoint
from konik.sdk.client.async_client import Client
from konik.sdk.errors import FailedPrecondition, KonikError, WorkerError
from konik.sdk.logs import logger
from konik.sdk.resources.owners import tenant_of

log = logger(__name__)

T = TypeVar("T")

TIMEOUT_MARGIN_S = 1.0
"""Added to the timeout, so that the cluster ends the attempt first and records TIMEOUT."""

HEARTBEATS_PER_TIMEOUT = 4
"""The most heartbeats that are sent within one timeout. One or two of them may be lost."""


class Lease:
    """The deadline of one attempt, and its calls to the cluster. Create it in the worker's event loop."""

    def __init__(self, client: Client, timeout_s: float) -> None:
        self._client, self._timeout_s = client, timeout_s
        self._loop = asyncio.get_running_loop()
        self._running: asyncio.Future[Any] | None = None
        self._end_reason: str | None = None
        """The cluster's reason, once it has refused a heartbeat because the attempt is over."""
        self._timer: asyncio.TimerHandle | None = None
        self._started_at = self._last_heartbeat_at = self._loop.time()
        self.expires_at = self._started_at + timeout_s + TIMEOUT_MARGIN_S
        """The loop time by which the cluster has timed the attempt out, and will ignore its report."""

    @property
    def tenant(self) -> str:
        return tenant_of(self._client)

    def renew(self) -> None:
        """Call it when the cluster has restarted the attempt's timeout."""
        self.expires_at = self._loop.time() + self._timeout_s + TIMEOUT_MARGIN_S
        self.end()
        if self._running is not None and not self._running.done():
            why = f"it took longer than its timeout of {self._timeout_s:g} s"
            self._timer = self._loop.call_at(self.expires_at, self._running.cancel, why)

    @property
    def elapsed_s(self) -> float:
        """The seconds since the worker received the attempt."""
        return self._loop.time() - self._started_at

    def guard(self, running: asyncio.Future[Any]) -> None:
        """Cancels `running` when the lease expires."""
        self._running = running
        self.renew()

    def end(self) -> None:
        """Stops the timer."""
        if self._timer is not None:
            self._timer.cancel()

    async def put(self, request: PutCheckpointRequest) -> PutCheckpointResponse:
        """Saves a checkpoint, and renews the lease."""
        answer = await self._client.call("PutCheckpoint", request, PutCheckpointResponse)
        self.renew()
        return answer

    async def get(self, id: CheckpointId) -> Checkpoint:
        """Reads a checkpoint that an earlier attempt saved."""
        return await self._client.call("GetCheckpoint", id, Checkpoint)

    def beat(self, heartbeat: ReportTaskRun) -> None:
        """Sends a heartbeat, unless one was sent recently. It can be called from any thread."""
        if self._end_reason is not None:
            raise WorkerError(self._end_reason)
        now = self._loop.time()
        if now >= self._last_heartbeat_at + self._timeout_s / HEARTBEATS_PER_TIMEOUT:
            self._last_heartbeat_at = now
            asyncio.run_coroutine_threadsafe(self._beat(heartbeat), self._loop)

    async def _beat(self, heartbeat: ReportTaskRun) -> None:
        try:
            await self._client.call("ReportTask", heartbeat, Empty, timeout_s=self._timeout_s)
        except FailedPrecondition as refusal:
            self._end_reason = refusal.message
            if self._running is not None:
                self._running.cancel(refusal.message)
        except KonikError as error:
            log.info("a heartbeat failed, and the next one will try again: %s", error)
        else:
            self.renew()

    def wait_for(self, call: Coroutine[Any, Any, T]) -> T:
        """Runs a call in the worker's event loop, and blocks the task's thread until it completes."""
        return asyncio.run_coroutine_threadsafe(call, self._loop).result()
