"""The task context in a child. The worker's `Relay` makes each call to the cluster."""

import asyncio
import itertools
import os
import socket
import threading
import time
from collections.abc import Coroutine
from concurrent.futures import Future, InvalidStateError
from contextlib import suppress
from functools import partial
from typing import Any, override

from konik.api.pb.ids_pb2 import CheckpointId, TaskRunId
from konik.api.pb.limits_pb2 import ReleaseTaskPermitRequest
from konik.api.pb.task_requests_pb2 import PutCheckpointRequest, PutCheckpointResponse, ReportTaskRun, ScheduledTask
from konik.api.pb.task_run_pb2 import Checkpoint, TaskRun
from konik.sdk.language.attempts import Cancellation, run_blocking
from konik.sdk.language.task_loop import hidden_event_loop, running_loop
from konik.sdk.worker.blocks import Block, Blocks
from konik.sdk.worker.processes.messages import encoded, received

HEARTBEAT_S = 0.05
"""The least time between two heartbeats to the worker, which throttles them further."""


class Parent:
    """A child's connection to its worker, for any thread.

    Answers and cancellations have a socket and a thread of their own, so the main thread reads its attempts directly.
    """

    def __init__(self, attempts: socket.socket, answers: socket.socket) -> None:
        self._attempts, self._answers, self._pid = attempts, answers, os.getpid()
        self._lock, self._ids = threading.RLock(), itertools.count()
        self._asked: dict[int, Future[Any]] = {}
        self._cancellations: dict[int, Cancellation] = {}
        self._sender: int | None = None
        self._deferred: list[BaseException] = []
        threading.Thread(target=self._read_answers, name="konik answers", daemon=True).start()

    @property
    def is_inherited(self) -> bool:
        """Whether this is a process that a task has forked."""
        return os.getpid() != self._pid

    def cancellation(self, attempt: int) -> Cancellation:
        """A cancellation can arrive before its attempt does."""
        self._cancellations.pop(attempt - 2, None)
        return self._cancellations.setdefault(attempt, Cancellation())

    def send(self, *message: object) -> None:
        if self.is_inherited:
            raise ConnectionError("a process that a task has forked cannot use the task's context")
        data = encoded(*message)
        with self._lock:
            self._sender = threading.get_ident()
            try:
                self._attempts.sendall(data)
            finally:
                self._sender = None
            if self._deferred:
                raise self._deferred.pop()

    def raise_between_messages(self, error: BaseException) -> None:
        """For a signal handler. After half a message, the worker could read no further one."""
        if self._sender != threading.get_ident():
            raise error
        self._deferred.append(error)

    def ask(self, attempt: int, method: str, *arguments: object) -> Future[Any]:
        """Calls a method of the attempt's `Relay`."""
        answer = self._asked[id := next(self._ids)] = Future[Any]()
        self.send("call", id, attempt, method, arguments)
        return answer

    def tell(self, attempt: int, method: str, *arguments: object) -> None:
        """Like `ask`, without an answer."""
        self.send("call", None, attempt, method, arguments)

    def _read_answers(self) -> None:
        for kind, number, value in received(self._answers):
            with suppress(InvalidStateError):  # The task has stopped waiting.
                if kind == "cancel":
                    self.cancellation(number).request()
                elif kind == "error":
                    self._asked.pop(number).set_exception(value)
                else:
                    self._asked.pop(number).set_result(value)


class AttemptProxy(Blocks):
    """The `Checkpoints`, the `Sink` and the `Blocks` of one attempt, which is the child's `number`th."""

    def __init__(self, parent: Parent, number: int, scheduled: ScheduledTask, tenant: str) -> None:
        super().__init__(scheduled, parent.cancellation(number), lambda: False)
        self.tenant, self._parent = tenant, parent
        self._ask, self._tell = partial(parent.ask, number), partial(parent.tell, number)
        self._streams = set[str]()
        self._heartbeat: Future[None] | None = None
        self._heartbeat_due = 0.0

    async def put(self, request: PutCheckpointRequest) -> PutCheckpointResponse:
        response: PutCheckpointResponse = await _answer(self._ask("put", request))
        return response

    async def get(self, id: CheckpointId) -> Checkpoint:
        checkpoint: Checkpoint = await _answer(self._ask("get", id))
        return checkpoint

    async def task_run(self, id: TaskRunId) -> TaskRun:
        task_run: TaskRun = await _answer(self._ask("task_run", id))
        return task_run

    @property
    def is_interrupted(self) -> bool:
        return self.cancellation.is_ended

    def wait_for[T](self, call: Coroutine[Any, Any, T]) -> T:
        with hidden_event_loop():
            return run_blocking(call)

    def beat(self, heartbeat: ReportTaskRun) -> None:
        if self._heartbeat is not None:
            if not self._heartbeat.done():
                return
            self._heartbeat.result()  # It raises if the attempt is over.
        if (now := time.monotonic()) >= self._heartbeat_due and not self._parent.is_inherited:
            self._heartbeat, self._heartbeat_due = self._ask("beat"), now + HEARTBEAT_S

    def write(self, name: str, piece: str | int) -> None:
        if self._is_closed or self._parent.is_inherited:
            return
        if name in self._streams:
            self._tell("write", name, piece)
        else:  # Only a further stream can be refused.
            self._ask("write", name, piece).result()
            self._streams.add(name)

    @override
    def _acquire(self, block: Block) -> None:
        def on_answer(answer: Future[bool]) -> None:
            try:
                block.resolve(answer.result())
            except Exception as error:
                block.resolve(error)

        self._ask("acquire", block.request).add_done_callback(on_answer)

    @override
    def _release(self, request: ReleaseTaskPermitRequest) -> None:
        self._tell("release", request)


async def _answer[T](answer: Future[T]) -> T:
    """Suspends only in an event loop that the task has started."""
    return answer.result() if running_loop() is None else await asyncio.wrap_future(answer)
