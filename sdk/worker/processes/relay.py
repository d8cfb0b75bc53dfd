"""Makes, in the worker, the calls of a child's `AttemptProxy`."""

import asyncio
from collections.abc import Callable
from functools import partial
from typing import Any

from konik.api.pb.limits_pb2 import AcquireTaskPermitRequest
from konik.sdk.errors import KonikError, WorkerError
from konik.sdk.language.task_context import heartbeat_of
from konik.sdk.worker.executors import Call

Answer = Callable[[object], None]
"""Takes the result of a call, or its KonikError."""

OVER = "the attempt is over"


class Relay:
    """Starts the calls of one attempt in the order of their arrival, and answers each exactly once."""

    def __init__(self, call: Call) -> None:
        self._call, self._pending = call, set[asyncio.Future[Any]]()
        self._methods: dict[str, Callable[..., Any]] = {
            "put": call.lease.put,
            "get": call.lease.get,
            "task_run": call.lease.task_run,
            "beat": lambda: call.lease.beat(heartbeat_of(call.scheduled)),
            "confirm": call.confirm,
            "write": call.sink,
            "acquire": self._acquire,
            "release": call.permits.give_back,
        }

    def handle(self, method: str, arguments: tuple[object, ...], answer: Answer) -> None:
        try:
            result = self._methods[method](*arguments)
        except KonikError as error:
            return answer(error)
        if result is None:
            return answer(None)
        self._pending.add(future := asyncio.ensure_future(result))
        future.add_done_callback(partial(self._on_done, answer))

    def _acquire(self, request: AcquireTaskPermitRequest) -> asyncio.Future[bool]:
        return asyncio.wrap_future(self._call.permits.adopt(request).granted)

    def _on_done(self, answer: Answer, future: asyncio.Future[Any]) -> None:
        self._pending.remove(future)
        if (error := WorkerError(OVER) if future.cancelled() else future.exception()) is None:
            answer(future.result())
        else:  # Other exceptions may not survive pickling.
            answer(error if isinstance(error, KonikError) else WorkerError(f"{type(error).__name__}: {error}"))

    def close(self) -> None:
        for future in self._pending:
            future.cancel()
