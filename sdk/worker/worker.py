"""`Worker`: polls every node for task attempts, runs them, and reports each to the node that delivered it.

Each task has a `Poller` for each queue, with its own streams and threads, so that one task cannot block another.
"""

import asyncio
import copy
import inspect
import os
import secrets
import socket
from collections.abc import Iterable, Sequence
from contextlib import suppress
from datetime import timedelta
from types import TracebackType
from typing import Any, Self, cast

from google.protobuf.empty_pb2 import Empty

from konik.api.pb.ids_pb2 import TaskDefId
from konik.api.pb.task_requests_pb2 import PollTaskRequest
from konik.api.pb.version_pb2 import LittleHorseVersion
from konik.sdk.client.async_client import Client
from konik.sdk.clock import seconds
from konik.sdk.errors import DeadlineExceeded, Unavailable, WorkerError
from konik.sdk.language.interceptors import Interceptor, checked_interceptors
from konik.sdk.language.limits import DEFAULT_QUEUE, checked_queue
from konik.sdk.language.retries import InvalidOption
from konik.sdk.language.tasks import Task
from konik.sdk.logs import logger
from konik.sdk.registration import standalone
from konik.sdk.registration.tasks import is_stub
from konik.sdk.registration.workflows import register_served
from konik.sdk.resources.machine_version import PERMITS, require_version
from konik.sdk.worker.monitoring import task_metrics
from konik.sdk.worker.outages import PATIENCE_S, Outages
from konik.sdk.worker.poller import LAST_REPORTS_S, Poller
from konik.sdk.worker.signals import SIGNALS
from konik.sdk.worker.slots import Slots

log = logger(__name__)

CLOSING_S = 5.0
"""How long a signalled program may take to exit after its workers have stopped."""

LOOP_CHECK_S = 1.0
BLOCKED_S = 2.0
"""An event loop that is this late counts as blocked rather than busy."""


class Worker:
    """Runs tasks for a cluster: in the background with `async with Worker(client, [greet]): …`, or `await
    worker.run()`.

    For each task, at most `concurrency` attempts are running or being polled for. `@task(concurrency=2)` overrides that
    for one task. `concurrency_in_all` limits the running attempts of all tasks together.

    A worker serves each task in the queue that `@task(queue=…)` names, or else in the queue "default". With `queues`,
    it serves all its tasks in exactly those: `queues=["default", "gpu"]`.

    The worker polls every node at the address that the node advertises. If it can reach none of them, as behind a load
    balancer or a forwarded port, it polls the client's own addresses instead.

    With a `port`, the worker serves HTTP: /ready returns 200 while it can receive tasks, and /metrics is for
    Prometheus.

    The worker shuts down gracefully on `stop`, at the end of `async with`, on Ctrl-C and on SIGTERM. It finishes and
    reports the attempts that it has started, and returns the others to the cluster for another worker. An attempt that
    is still running after `grace_s` (seconds or a timedelta) is abandoned and reported as failed. After a signal the
    program exits too, and a second signal exits it immediately.

    The client's interceptors surround each attempt, and within them the worker's own `interceptors`.

    `worker_id` names the worker in attempts and in the console. The default is `host:pid:` and a random suffix.

    If a worker is killed, its attempts time out and are then retried. A `@workflow` function retries each task 3 times
    by default. A workflow made with the builder retries only if it sets `retries`.
    """

    def __init__(
        self,
        client: Client,
        tasks: Iterable[Task[Any]],
        *,
        worker_id: str | None = None,
        version: str | None = None,
        concurrency: int = 8,
        concurrency_in_all: int | None = None,
        port: int | None = None,
        grace_s: float | timedelta = 20.0,
        queues: Iterable[str] | None = None,
        interceptors: Iterable[Interceptor] = (),
    ) -> None:
        tasks = _checked(
            client, tasks, concurrency if concurrency_in_all is None else min(concurrency, concurrency_in_all)
        )
        self._client = client
        of_client = client._interceptors  # pyright: ignore[reportPrivateUsage]
        self._interceptors = (*of_client, *(x for x in checked_interceptors(interceptors) if x not in of_client))
        self._grace_s = seconds(grace_s)
        self._outages = Outages(client)
        self._loop: asyncio.AbstractEventLoop | None = None
        self._stopping = asyncio.Event()
        self._is_registered = self._awaits_upgrade = False
        self._revisions: list[int] = []
        self._in_background: asyncio.Task[None] | None = None
        self._port = port
        slots = Slots(concurrency_in_all)
        identity = worker_id or f"{socket.gethostname()}:{os.getpid()}:{secrets.token_hex(4)}"
        self._tasks, self._pollers, self._has_queues = tasks, list[Poller](), False
        named = None if queues is None else _checked_queues(queues)
        for task in tasks:
            if is_stub(task):  # It is served all the same, because programs also write `...` for "do nothing".
                log.warning(
                    "The task %s is only declared, but this worker takes its calls and runs the empty body. If another "
                    "program serves it, leave it out of the Worker's tasks. If it is meant to do nothing, write `pass`",
                    task.name,
                )
            poll = PollTaskRequest(
                task_def_id=TaskDefId(name=task.name), client_id=identity, task_worker_version=version
            )
            self._add_pollers(
                task, poll, named or [task.queue or DEFAULT_QUEUE], task.concurrency or concurrency, slots
            )

    def _add_pollers(self, task: Task[Any], poll: PollTaskRequest, queues: list[str], most: int, slots: Slots) -> None:
        own = list[Poller]()
        metrics = task_metrics(task.name, lambda: sum(x.running for x in own), lambda: min(x.nodes for x in own))
        shared = slots if len(queues) == 1 else Slots(most, slots)
        for queue in queues:
            poll.queue = "" if queue == DEFAULT_QUEUE else queue
            self._has_queues |= bool(poll.queue)
            own_poll = copy.deepcopy(poll)
            own.append(Poller(self._client, task, own_poll, most, shared, self._outages, metrics, self._interceptors))
        self._pollers += own

    async def register(self) -> None:
        """Registers the TaskDefs, and waits for a server if necessary.

        `run` calls this too. Call it earlier if a workflow that needs the TaskDefs is registered before the worker
        runs. Raises AlreadyExists, with the reason, if a task has changed incompatibly.
        """
        servers = self._client.servers.addresses
        registering = f"registering at {', '.join(servers)}"
        while not self._is_registered:
            self._outages.tries(registering)
            try:
                await self._client.call("GetServerVersion", Empty(), LittleHorseVersion, timeout_s=PATIENCE_S)
                if self._has_queues:
                    await require_version(self._client, "a named queue", needed=PERMITS)
                self._awaits_upgrade = not await standalone.is_possible(self._client)
                self._revisions = await register_served(self._client, self._tasks)
            except (Unavailable, DeadlineExceeded) as error:
                await self._outages.failed(registering, servers, error)
            else:
                for poller in self._pollers:
                    poller.set_revision(self._revisions[self._tasks.index(poller.task)])
                self._outages.worked(registering)
                self._is_registered = True

    async def run(self) -> None:
        """Runs tasks until the worker is stopped or this call is cancelled. Returns when all attempts are reported."""
        if self._loop is not None:
            raise WorkerError("this worker has already been started; create a new one")
        self._loop = asyncio.get_running_loop()
        if self._port is None:
            await self._run()
            return
        from konik.sdk.worker.monitoring import StatusServer  # Imported late, because most workers serve no HTTP.

        status_server = StatusServer(self._port, lambda: self.is_ready)
        try:
            await self._run()
        finally:
            status_server.close()

    async def _run(self) -> None:
        with SIGNALS.stopping(self.stop, self._grace_s + LAST_REPORTS_S + CLOSING_S):
            working, stopped = asyncio.create_task(self._work()), asyncio.create_task(self._stopping.wait())
            try:
                await asyncio.wait((working, stopped), return_when=asyncio.FIRST_COMPLETED)
            finally:
                stopped.cancel()
                working.cancel()
                await self._end()
            if not self._stopping.is_set():
                await working  # It ends only by failing, so this raises its exception.

    def stop(self) -> None:
        """Makes `run` shut down and return. It can be called from any thread."""
        if self._loop is None or self._loop.is_closed():
            self._stopping.set()
        else:
            self._loop.call_soon_threadsafe(self._stopping.set)

    async def __aenter__(self) -> Self:
        await self.register()
        self._in_background = asyncio.create_task(self.run())
        return self

    async def __aexit__(
        self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None
    ) -> None:
        assert self._in_background is not None, "`async with` is left before it is entered"
        self.stop()
        # These have already ended the event loop, which is why the block is being left.
        with suppress(KeyboardInterrupt, SystemExit):
            await self._in_background

    @property
    def is_ready(self) -> bool:
        """Whether the worker can receive work: every task has an open stream to a node."""
        return all(poller.nodes for poller in self._pollers)

    def polled(self) -> dict[str, list[str]]:
        """Returns, for each task, the nodes at which a poll is waiting. Without one, the task cannot be delivered."""
        found: dict[str, list[str]] = {}
        for poller in self._pollers:
            found[poller.task.name] = list(dict.fromkeys((*found.get(poller.task.name, ()), *poller.polled())))
        return found

    async def _work(self) -> None:
        await self.register()
        async with asyncio.TaskGroup() as group:
            for poller in self._pollers:
                group.create_task(poller.heartbeats())
            if any(poller.task.is_async for poller in self._pollers):
                group.create_task(self._watch_event_loop())
            if self._awaits_upgrade:
                group.create_task(standalone.register_after_upgrade(self._client, self._tasks, self._revisions))

    async def _watch_event_loop(self) -> None:
        """Logs one warning if the event loop is blocked, which makes the whole worker appear to hang."""
        loop = asyncio.get_running_loop()
        late_s = 0.0
        while late_s < BLOCKED_S:
            due = loop.time() + LOOP_CHECK_S
            await asyncio.sleep(LOOP_CHECK_S)
            late_s = loop.time() - due
        names = " or ".join(task.name for task in self._tasks if task.is_async)
        log.warning(
            "the event loop was blocked for %.1f s, perhaps by %s. An `async def` task must not block; "
            "write a blocking task with `def`, which runs in a thread",
            late_s,
            names,
        )

    async def _end(self) -> None:
        try:
            await asyncio.gather(*(poller.drain(self._grace_s) for poller in self._pollers))
        finally:
            for poller in self._pollers:
                poller.cut()


def _checked_queues(queues: Iterable[str]) -> list[str]:
    try:
        names = [] if isinstance(queues, str) else list(dict.fromkeys(map(checked_queue, queues)))
    except InvalidOption as error:
        raise WorkerError(str(error)) from None
    if not names:
        raise WorkerError("queues is a list with at least one name: Worker(client, tasks, queues=['gpu'])")
    return names


def _checked(client: object, tasks: object, concurrency: int) -> Sequence[Task[Any]]:
    """Validates a worker's arguments and returns its tasks. Raises WorkerError."""
    if not isinstance(client, Client):
        raise WorkerError(f"{client!r} is not a Client; write Worker(Client('localhost:2023'), [greet])")
    if isinstance(tasks, Task) or not isinstance(tasks, Iterable):
        raise WorkerError("a Worker takes a list, even for a single task: Worker(client, [greet])")
    answer: list[Any] = list(cast(Iterable[object], tasks))
    if not answer:
        raise WorkerError("a Worker without tasks has nothing to do; name some: Worker(client, [greet])")
    for each in answer:
        if not isinstance(each, Task):
            what = f"{each.__name__} is a plain function" if inspect.isroutine(each) else f"{each!r} is not a task"
            raise WorkerError(f"{what}; write @task above the function")
    names = [each.name for each in answer]
    if twice := sorted({name for name in names if names.count(name) > 1}):
        raise WorkerError(f"there are two tasks named {', '.join(twice)}; rename one: @task(name='…')")
    if concurrency < 1:
        raise WorkerError(f"concurrency is {concurrency}; it must be at least 1")
    return answer
