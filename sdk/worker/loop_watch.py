"""Keeps a blocked event loop from timing out the functions that run outside it.

Their heartbeats, checkpoints and reports wait for the loop. That time does not count towards their timeouts, and a
thread sends heartbeats meanwhile, so that it does not count in the cluster either.
"""

import asyncio
import threading
import time
from collections.abc import Iterator, Sequence

from google.protobuf.empty_pb2 import Empty

from konik.sdk.client.async_client import Client
from konik.sdk.language.task_context import heartbeat_of
from konik.sdk.logs import logger
from konik.sdk.transport.connection import Connection
from konik.sdk.worker.executors import Call
from konik.sdk.worker.runner import Runner

log = logger(__name__)

LOOP_CHECK_S = 0.5
BLOCKED_S = 2.0
"""An event loop that is this late gets a warning."""

STAND_IN_S = 3.0
"""The interval of the thread's heartbeats. The cluster waits at least 15 s for an attempt that is overdue."""

EXCUSED_S_MAX = 600.0
"""The most that a timeout is postponed, so that a loop that hangs does not keep the attempts for ever."""


class LoopWatch:
    def __init__(self, client: Client, runners: Sequence[Runner], *, has_children: bool) -> None:
        self._client, self._runners, self._has_children = client, runners, has_children
        self._suspects = " or ".join(each.task.name for each in runners if each.task.is_async)
        """Empty once the warning is logged."""
        self._due = time.monotonic()
        self._timer: asyncio.TimerHandle | None = None
        self._stopped = threading.Event()

    def start(self) -> None:
        if self._suspects or self._has_children:
            self._check_later()
            if not all(each.task.is_async for each in self._runners):
                threading.Thread(target=self._stand_in, name="konik loop watch", daemon=True).start()

    def stop(self) -> None:
        self._stopped.set()
        if self._timer is not None:
            self._timer.cancel()

    def _check_later(self) -> None:
        self._due = time.monotonic() + LOOP_CHECK_S
        self._timer = asyncio.get_running_loop().call_later(LOOP_CHECK_S, self._check)

    def _check(self) -> None:
        """After a block it runs before the timers of the leases, which were due later."""
        if (late_s := time.monotonic() - self._due) >= LOOP_CHECK_S:
            for call in self._excused(late_s):
                call.lease.postpone(late_s + LOOP_CHECK_S, call.scheduled)
        if late_s >= BLOCKED_S and self._suspects:
            log.warning(
                "the event loop was blocked for %.1f s, perhaps by %s. An `async def` task must not block; "
                "write a blocking task with `def`, which runs in a thread",
                *(late_s, self._suspects),
            )
            self._suspects = ""
        self._check_later()

    def _excused(self, late_s: float) -> Iterator[Call]:
        """A thread can block the loop itself, by holding the GIL, so it is excused only while it sends heartbeats."""
        for runner in (each for each in self._runners if not each.task.is_async):
            for call in [attempt.call for attempt in runner.running.copy()]:
                is_wanted = call.scheduled.is_supervised and not call.cancellation.is_requested()
                is_alive = self._has_children or call.lease.is_beating
                if is_wanted and is_alive and call.lease.postponed_s + late_s < EXCUSED_S_MAX:
                    yield call

    def _stand_in(self) -> None:
        while not self._stopped.wait(STAND_IN_S):
            if (late_s := time.monotonic() - self._due) >= LOOP_CHECK_S and (calls := list(self._excused(late_s))):
                asyncio.run(self._send_heartbeats(calls))

    async def _send_heartbeats(self, calls: list[Call]) -> None:
        """Ignores failures. Each lease sends a heartbeat after the block, and so learns of a refusal."""
        beats = (heartbeat_of(each.scheduled) for each in calls)
        sending = (self._client.call("ReportTask", each, Empty, timeout_s=2 * STAND_IN_S) for each in beats)
        await asyncio.gather(*sending, return_exceptions=True)
        await Connection.close(self._client)  # Only the channels of this thread's loop.
