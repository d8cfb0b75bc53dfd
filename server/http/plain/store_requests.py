"""Makes a node's requests to its object stores, and tells the health check while they fail.

Each request has a thread of its own, which the process does not wait for when it exits. A store that hangs therefore
delays only the requests that it has received.

A store's reads fail from a failed read until the next successful one, and so do its writes. Meanwhile the node probes
the store, so that the problem lasts exactly as long as its cause, even without callers. It also probes a
directory from its start until that is in use, to know it again after a restart (`objectstore/mounts.py`).
"""

import _thread
import asyncio
from collections.abc import Awaitable, Callable
from concurrent.futures import Future
from dataclasses import dataclass
from time import monotonic
from typing import Final, Literal, NoReturn

import structlog

from konik.api.pb.health_pb2 import ObjectStoreFailures
from konik.objectstore.errors import SettingError, ValueAccessError
from konik.objectstore.mounts import MountedDirectory
from konik.objectstore.watchdog import settle
from konik.server.http.plain.responses import Problem
from konik.server.runtime import yield_to_commands
from konik.server.telemetry.metrics import STORE_REQUESTS
from konik.statemachine.rejection import Code

PROBE_SECONDS: Final = 1.0

Operation = Literal["read", "write"]

log = structlog.get_logger()


@dataclass
class _Failure:
    probe: Callable[[], object]
    started: float
    """When the newest of the failed requests started."""
    probing: Future[object] | None = None


class StoreRequests:
    """The requests of all listeners of a node."""

    def __init__(self) -> None:
        self._failures: dict[tuple[str, Operation], _Failure] = {}
        """By the store's location."""
        self._unrecorded: dict[str, MountedDirectory] = {}
        """The directories that are probed until the node has recorded them, by their locations."""
        self._checks: dict[str, Future[bool]] = {}

    def watch(self, location: str, directory: MountedDirectory) -> None:
        """Has `run` check the directory, which another node or a worker may be the first to use."""
        self._unrecorded[location] = directory

    async def make[T](
        self,
        location: str,
        operation: Operation,
        slots: asyncio.Semaphore,
        request: Callable[[], T],
        probe: Callable[[], object],
    ) -> T:
        """Returns the result of `request`, which runs in one of the `slots`. Raises Problem.

        `probe` is a cheap request of the same kind.
        """
        key = location, operation
        queued = monotonic()
        async with slots:
            # A long queue would multiply the store's timeout. An older request says nothing about the store's present.
            if key in self._failures and self._failures[key].started > queued:
                _fail(operation, "the requests before this one have failed")
            started = monotonic()
            try:
                result = await asyncio.wrap_future(_in_thread(request))
            except (ValueAccessError, SettingError) as error:
                failure = self._failures.setdefault(key, _Failure(probe, started))
                failure.started = max(failure.started, started)
                _fail(operation, str(error))
        STORE_REQUESTS.count(operation, "success")
        self._on_success(location, operation)
        return result

    async def run(self, announce: Callable[[ObjectStoreFailures], Awaitable[None]]) -> None:
        """Probes the stores that fail until it is cancelled. It keeps announcing their failures, and then their end."""
        was_failing = False
        while True:
            self._check_directories()
            self._probe()
            failing = {operation for _, operation in self._failures}
            if failing or was_failing:
                await announce(ObjectStoreFailures(reads="read" in failing, writes="write" in failing))
            was_failing = bool(failing)
            await asyncio.sleep(PROBE_SECONDS)

    def _check_directories(self) -> None:
        for location, directory in list(self._unrecorded.items()):
            if (check := self._checks.get(location)) is not None and not check.done():
                continue
            if check is not None and (error := check.exception()) is not None:
                if (location, "write") not in self._failures:
                    log.error("the object store has failed", operation="write", reason=str(error))
                    self._failures[location, "write"] = _Failure(directory.check, monotonic())
            elif check is not None and check.result():
                del self._unrecorded[location]
                continue
            self._checks[location] = _in_thread(directory.check)

    def _probe(self) -> None:
        for key, failure in list(self._failures.items()):
            if failure.probing is None or (failure.probing.done() and failure.probing.exception()):
                failure.probing = _in_thread(failure.probe)
            elif failure.probing.done():
                self._on_success(*key)

    def _on_success(self, location: str, operation: Operation) -> None:
        if self._failures.pop((location, operation), None) is not None:
            log.info("the object store works again", operation=operation)


def _fail(operation: Operation, reason: str) -> NoReturn:
    STORE_REQUESTS.count(operation, "error")
    log.error("the object store has failed", operation=operation, reason=reason)
    raise Problem.of(Code.UNAVAILABLE, "the object store has failed; the node's log has the cause") from None


def _in_thread[T](request: Callable[[], T]) -> Future[T]:
    """An executor's threads would be joined at the exit, and `Thread.start` would block the loop until one runs."""

    def work() -> T:
        yield_to_commands()
        return request()

    result = Future[T]()
    _thread.start_new_thread(settle, (result, work))
    return result
