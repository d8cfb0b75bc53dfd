"""Gets the permits of an attempt's blocks from the cluster.

A wait is a query that a node holds, so it adds only the attempt's heartbeats to the log. Every call may be repeated,
and is repeated until the attempt is over.
"""

import asyncio
import threading
from collections.abc import Callable, Coroutine
from typing import Any, override

from google.protobuf.empty_pb2 import Empty
from google.protobuf.message import Message

from konik.api.pb.limits_pb2 import AcquireTaskPermitResponse, AwaitTaskPermitResponse, ReleaseTaskPermitRequest
from konik.api.pb.task_requests_pb2 import ScheduledTask
from konik.sdk.client.async_client import Client
from konik.sdk.errors import DeadlineExceeded, OutcomeUnknown, RequestError, Throttled, Unavailable, WorkerError
from konik.sdk.language.attempts import Cancellation
from konik.sdk.language.task_context import heartbeat_of
from konik.sdk.logs import logger
from konik.sdk.resources.machine_version import require_konik
from konik.sdk.worker.blocks import Block, Blocks, record_nesting
from konik.sdk.worker.leases import Lease

log = logger(__name__)


RETRY_S = 0.1
CHECK_S = 0.25
"""How often a waiting attempt checks whether a heartbeat is due. It suffices for the shortest timeout, of 1 s."""
STALL_S = 5.0
"""An attempt has stalled if it has waited this long without a grant."""


class Permits(Blocks):
    """Create it in the worker's event loop. `on_stall_change` gets 1 when the attempt stalls, and -1 afterwards."""

    def __init__(
        self,
        client: Client,
        scheduled: ScheduledTask,
        cancellation: Cancellation,
        lease: Lease,
        on_stall_change: Callable[[int], None],
    ) -> None:
        thread = threading.get_ident()
        super().__init__(scheduled, cancellation, lambda: threading.get_ident() == thread)
        self._client, self._lease, self._on_stall_change = client, lease, on_stall_change
        self._loop = asyncio.get_running_loop()
        self._calls: set[asyncio.Task[None]] = set()
        self._waits: dict[int, asyncio.Task[None]] = {}
        self._timer: asyncio.TimerHandle | None = None
        self._waited_s = 0.0

    @override
    def _acquire(self, block: Block) -> None:
        self._loop.call_soon_threadsafe(self._start_wait, block)

    @override
    def _release(self, request: ReleaseTaskPermitRequest) -> None:
        self._loop.call_soon_threadsafe(self._start_release, request)

    def _start_wait(self, block: Block) -> None:
        self._waits[block.request.id.number] = self._start(self._wait(block))
        self._timer = self._timer or self._loop.call_later(CHECK_S, self._check)

    def _start_release(self, request: ReleaseTaskPermitRequest) -> None:
        self._waits.pop(request.id.number).cancel()
        self._start(self._send_release(request))

    def _start(self, call: Coroutine[Any, Any, None]) -> asyncio.Task[None]:
        task = self._loop.create_task(call)
        self._calls.add(task)
        task.add_done_callback(self._calls.discard)
        if self._is_closed:
            task.cancel()
        return task

    async def _wait(self, block: Block) -> None:
        request = block.request
        try:
            await require_konik(self._client, "a Limit in the body of a task")
            asked = await self._call("AcquireTaskPermit", request, AcquireTaskPermitResponse)
            record_nesting(self._client, request.limit, asked.outer_limits)
            answer = await self._call("AwaitTaskPermit", request.id, AwaitTaskPermitResponse)
        except Exception as error:
            block.resolve(WorkerError(error.message) if isinstance(error, RequestError) else error)
        else:
            block.resolve(not answer.is_cancelled)
        self._set_waited(0)

    async def _send_release(self, request: ReleaseTaskPermitRequest) -> None:
        try:
            await self._call("ReleaseTaskPermit", request, Empty)
        except RequestError as error:
            log.info("a permit was not released, and stays in use until its attempt ends: %s", error)

    async def _call[Response: Message](self, name: str, request: Message, response: type[Response]) -> Response:
        while True:
            try:
                answer = await self._client.call(name, request, response)
            except Unavailable, DeadlineExceeded, OutcomeUnknown, Throttled:
                await asyncio.sleep(RETRY_S)
            else:
                self._lease.renew()
                return answer

    def _check(self) -> None:
        self._timer = self._loop.call_later(CHECK_S, self._check) if self.waiting else None
        self._set_waited(self._waited_s + CHECK_S if self.is_waiting() else 0)
        if self.needs_heartbeats():
            try:
                self._lease.beat(heartbeat_of(self.scheduled))
            except WorkerError:
                self.close()

    def _set_waited(self, seconds: float) -> None:
        # It is 1 or -1 only when the wait crosses STALL_S, so each stall is reported once.
        change = (seconds >= STALL_S) - (self._waited_s >= STALL_S)
        self._waited_s = seconds
        if change:
            self._on_stall_change(change)

    @override
    def close(self) -> None:
        super().close()
        self._set_waited(0)
        for call in self._calls:
            call.cancel()
