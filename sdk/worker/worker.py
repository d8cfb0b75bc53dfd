"""`Worker`: polls every node for task attempts, runs them, and reports each to the node that delivered it.

A `Poller` asks for attempts while `Slots` are free, and the `Runner` of each task starts them in an `Executor`.
"""

import asyncio
import inspect
import os
import secrets
import socket
import sys
from collections.abc import Awaitable, Callable, Iterable, Iterator, Sequence
from contextlib import closing, nullcontext, suppress
from datetime import timedelta
from itertools import count
from types import TracebackType
from typing import TYPE_CHECKING, Any, Self, cast

from google.protobuf.empty_pb2 import Empty

from konik.api.pb.task_requests_pb2 import PollTaskRequest
from konik.api.pb.version_pb2 import LittleHorseVersion
from konik.api.pb.wf_spec_pb2 import WfSpec
from konik.sdk.client.async_client import Client
from konik.sdk.clock import seconds
from konik.sdk.errors import DeadlineExceeded, Unavailable, WorkerError
from konik.sdk.language.interceptors import Interceptor, checked_interceptors
from konik.sdk.language.limits import DEFAULT_QUEUE, checked_queue
from konik.sdk.language.retries import InvalidOption
from konik.sdk.language.task_context import WORKER_PID
from konik.sdk.language.tasks import Task
from konik.sdk.logs import logger
from konik.sdk.registration import standalone
from konik.sdk.registration.tasks import is_stub
from konik.sdk.registration.workflows import register_worker
from konik.sdk.resources.machine_version import require_konik
from konik.sdk.resources.owners import tenant_of
from konik.sdk.worker import backlog
from konik.sdk.worker.carriers import Carrier, fitting
from konik.sdk.worker.default_names import DefaultNames
from konik.sdk.worker.executors import STOP_GRACE_S, Executor, Loop, Threads
from konik.sdk.worker.loop_watch import LoopWatch
from konik.sdk.worker.monitoring import StatusServer, task_metrics
from konik.sdk.worker.outages import PATIENCE_S, Outages
from konik.sdk.worker.output_routes import OutputRoutes
from konik.sdk.worker.poller import QUEUES_MAX, TASK_SET_BYTES_MAX, Poller, WorkerParts, task_set
from konik.sdk.worker.processes.application import References, Served
from konik.sdk.worker.processes.options import ProcessOptions
from konik.sdk.worker.runner import Runner
from konik.sdk.worker.signals import SIGNALS
from konik.sdk.worker.slots import Slots
from konik.sdk.worker.streams import WorkStream

if sys.platform == "win32":
    Pool = cast(Any, None)
elif TYPE_CHECKING or hasattr(os, "fork"):
    from konik.sdk.worker.processes.pool import Pool

log = logger(__name__)

CONCURRENCY = 8

QUIET_S = 1.0
"""How long a stopping worker waits before it logs what it is waiting for."""

LAST_REPORTS_S = 3.0 + STOP_GRACE_S
"""How long a worker may take after its grace period, to stop the remaining attempts and report them."""

CLOSING_S = 5.0
"""How long a signalled program may take to exit after its workers have stopped."""


class Worker:
    """Runs tasks for a cluster: in the background with `async with Worker(client, [greet]): …`, or `await
    worker.run()`.

    For each task, at most `concurrency` attempts run at once: by default 8, or `processes` if that is more.
    `@task(concurrency=2)` overrides that for one task. `concurrency_in_all` limits all tasks together. A free slot
    takes the oldest call of any task.

    With `processes`, plain functions run in that many child processes instead of threads, one attempt in each. A
    timeout then stops the function, and a crash fails only its own attempt. A child is replaced after
    `max_attempts_per_child` attempts, or when an attempt leaves it with more than `max_memory_per_child` bytes of
    resident memory. The children import the program, so start the worker below `if __name__ == "__main__":`.

    With `preload`, the children are forked after one import. They then share its memory, get copies of its random
    generators, and skip its `atexit` handlers.

    A thread cannot be stopped at its timeout, so the retry waits for it, for up to three further timeouts. With
    `abandon_at_timeout` the retry does not wait, and runs beside the thread.

    A worker serves each task in the queue that `@task(queue=…)` names, or else in the queue "default". With `queues`,
    it serves all its tasks in exactly those: `queues=["default", "gpu"]`. It leaves out tasks that are only
    declared.

    The worker polls every node at the address that the node advertises. If it can reach none of them, as behind a load
    balancer or a forwarded port, it polls the client's own addresses instead.

    With a `port`, the worker serves HTTP: /ready returns 200 while it can receive tasks, and /metrics is for
    Prometheus.

    The worker shuts down gracefully on `stop`, at the end of `async with`, on Ctrl-C and on SIGTERM. It finishes and
    reports the attempts that it has started, and returns the others to the cluster for another worker. An attempt that
    is still running after `grace_s` (seconds or a timedelta) is stopped, and goes back to its queue if its task has
    retries. A thread cannot be stopped, so its attempt fails. After a signal the program exits too, and a second signal
    exits it immediately. With `until_empty`, `run` also returns when no call waits in the worker's queues.

    The client's interceptors surround each attempt, and within them the worker's own `interceptors`.

    `worker_id` names the worker in attempts and in the console. The default is `host:pid:` and a random suffix.

    If a worker is killed, the cluster retries its attempts after 15 s. A last attempt, one under a lock, and one of a
    workflow made with the builder wait for their timeouts instead.
    """

    def __init__(
        self,
        client: Client,
        tasks: Iterable[Task[Any]],
        *,
        worker_id: str | None = None,
        version: str | None = None,
        concurrency: int | None = None,
        concurrency_in_all: int | None = None,
        port: int | None = None,
        grace_s: float | timedelta = 20.0,
        queues: Iterable[str] | None = None,
        interceptors: Iterable[Interceptor] = (),
        until_empty: bool = False,
        processes: int | None = None,
        preload: bool = False,
        max_attempts_per_child: int | None = None,
        max_memory_per_child: int | None = None,
        abandon_at_timeout: bool = False,
    ) -> None:
        of_processes = ProcessOptions(processes, max_attempts_per_child, max_memory_per_child, preload)
        concurrency = max(CONCURRENCY, processes or 0) if concurrency is None else concurrency
        tasks = _checked(
            client, tasks, concurrency if concurrency_in_all is None else min(concurrency, concurrency_in_all)
        )
        self._client = client
        of_client = client._interceptors  # pyright: ignore[reportPrivateUsage]
        self._interceptors = (*of_client, *(x for x in checked_interceptors(interceptors) if x not in of_client))
        self._grace_s, self._abandon_at_timeout = seconds(grace_s), abandon_at_timeout
        self._outages = Outages(client)
        self._loop: asyncio.AbstractEventLoop | None = None
        self._stopping = asyncio.Event()
        self._is_registered = False
        self._names = DefaultNames(client)
        self._job_versions: dict[str, WfSpec] = {}
        self._in_background: asyncio.Task[None] | None = None
        self._tasks, self._port, self._until_empty = tasks, port, until_empty
        self._poller: Poller | None = None
        name = worker_id or f"{socket.gethostname()}:{os.getpid()}:{secrets.token_hex(4)}"
        identity = PollTaskRequest(client_id=name, task_worker_version=version)
        outputs = OutputRoutes(self._streams)
        self._parts = WorkerParts(client, identity, Slots(), outputs, self._outages)
        has_children = processes is not None and not all(task.is_async for task in tasks)
        self._pool = Pool(of_processes, self._on_children_ready) if has_children else None
        self._plain: Executor = self._pool or Threads(self._interceptors)
        named, numbers = None if queues is None else _checked_queues(queues), count()
        most = min(concurrency, concurrency_in_all or concurrency)
        self._runners = [self._runner(task, named, numbers, task.concurrency or most) for task in tasks]
        task_set(self._runners)  # Refuses too many before anything is registered.
        self._loop_watch = LoopWatch(client, self._runners, has_children=has_children)
        if concurrency_in_all is not None:
            self._parts.slots.add_limit(sum(runner.limit.queues for runner in self._runners), concurrency_in_all)
        if processes is not None:
            plain = sum(runner.limit.queues for runner in self._runners if not runner.task.is_async)
            self._children = self._parts.slots.add_limit(plain, processes)

    def _runner(
        self,
        task: Task[Any],
        named: list[str] | None,
        numbers: Iterator[int],
        concurrency: int,
        carrier: Runner | None = None,
    ) -> Runner:
        queues = ["" if each == DEFAULT_QUEUE else each for each in named or [task.queue or DEFAULT_QUEUE]]
        runner = Runner(
            self._client,
            task,
            {queue: 1 << next(numbers) for queue in queues},
            concurrency,
            slots=self._parts.slots,
            executor=Loop(self._interceptors) if task.is_async else self._plain,
            outputs=self._parts.outputs,
            on_free=self._poll,
            abandon_at_timeout=self._abandon_at_timeout,
            carrier=carrier,
        )
        runner.metrics = task_metrics(task.name, lambda: len(runner.running), self._nodes)
        return runner

    def _on_children_ready(self, children: int) -> None:
        assert self._pool is not None
        self._parts.slots.set_ready(self._children, children)
        for runner in self._runners[: len(self._tasks)]:
            self._parts.slots.set_ready(runner.limit, 0 if runner.task.name in self._pool.incompatible else None)
        self._poll()

    async def _start_children(self, find: Callable[[], Served] | None = None) -> None:
        """A child calls `find` for its tasks and interceptors. Raises WorkerError if the first child cannot start."""
        os.environ[WORKER_PID] = str(os.getpid())
        if self._pool is not None and not self._pool.is_opened:
            plain = [task for task in self._tasks if not task.is_async]
            await self._pool.open(plain, find or References(Served(plain, self._interceptors)), tenant_of(self._client))

    def _poll(self, reporting: WorkStream | None = None) -> None:
        if self._pool is not None:
            self._pool.resize(self._children.wanted)
        if self._poller:
            self._poller.poll(reporting)

    def _streams(self) -> list[WorkStream]:
        return self._poller.routes.streams if self._poller else []

    def _nodes(self) -> int:
        return self._poller.nodes if self._poller else 0

    async def register(self) -> None:
        """Registers the TaskDefs, and waits for a server if necessary.

        `run` calls this too. Call it earlier if a workflow that needs the TaskDefs is registered before the worker
        runs. Raises AlreadyExists, with the reason, if a task that workflows call has changed incompatibly, or if a
        task's default name belongs to another project, or a live worker has it from another module.
        """
        if not self._is_registered:
            await self._through_outages(self._register_all)
            self._is_registered = True

    async def _through_outages(self, register: Callable[[], Awaitable[None]]) -> None:
        servers = self._client.servers.addresses
        registering = f"registering at {', '.join(servers)}"
        while True:
            self._outages.tries(registering)
            try:
                await register()
            except (Unavailable, DeadlineExceeded) as error:
                await self._outages.failed(registering, servers, error)
            else:
                self._outages.worked(registering)
                return

    async def _register_all(self) -> None:
        await self._client.call("GetServerVersion", Empty(), LittleHorseVersion, timeout_s=PATIENCE_S)
        await require_konik(self._client, "a Worker")
        await self._register(self._runners[: len(self._tasks)])
        await self._add_members()

    async def _register(self, runners: Sequence[Runner]) -> None:
        tasks = [runner.task for runner in runners]
        revisions, versions = await register_worker(self._client, tasks)
        await self._names.on_registered(tasks, revisions, versions)
        self._job_versions |= versions
        for runner, revision in zip(runners, revisions, strict=True):
            runner.revision = revision
            if (version := versions.get(runner.task.name)) is not None:
                runner.job_version = version.id.revision

    async def _add_members(self) -> None:
        carriers: dict[Task[Any], Runner] = {}
        for runner in self._runners:
            if isinstance(runner.task, Carrier):
                carriers |= dict.fromkeys(await runner.task.members(self._client), runner)
        if members := fitting(list(carriers), task_set(self._runners), QUEUES_MAX, TASK_SET_BYTES_MAX):
            numbers = count(sum(len(runner.queues) for runner in self._runners))
            runners = [self._runner(member, None, numbers, 0, carriers[member]) for member in members]
            await self._register(runners)
            self._runners += runners

    async def run(self) -> None:
        """Runs tasks until the worker is stopped or this call is cancelled. Returns when all attempts are reported."""
        if self._loop is not None:
            raise WorkerError("this worker has already been started; create a new one")
        self._loop = asyncio.get_running_loop()
        with nullcontext() if self._port is None else closing(StatusServer(self._port, self._problem)):
            await self._run()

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
        await self._start_children()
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
        """Whether the worker can receive work: it has a stream to a node, and no abandoned threads block its slots."""
        return not self._problem()

    def _problem(self) -> str:
        if crippled := [runner.task.name for runner in self._runners if runner.is_crippled]:
            return f"abandoned functions block the slots of {', '.join(crippled)}"
        if self._pool is not None and not self._children.ready:
            return "no child process is ready"
        if self._pool is not None and self._pool.incompatible:
            return f"a child process has incompatible code for {', '.join(sorted(self._pool.incompatible))}"
        return "" if self._nodes() else "no node can give it work"

    def polled(self) -> dict[str, list[str]]:
        """Returns, for each task, the nodes at which a poll is waiting. Without one, the task cannot be delivered."""
        streams = self._streams()
        return {
            runner.task.name: list(dict.fromkeys(each.address for each in streams if each.polled & runner.limit.queues))
            for runner in self._runners
        }

    async def _work(self) -> None:
        await self.register()
        await self._start_children()
        await self._through_outages(self._names.confirm)
        self._loop_watch.start()
        async with asyncio.TaskGroup() as group:
            if self._until_empty:
                group.create_task(self._stop_when_empty())
            self._poller = Poller(self._parts, self._runners)
            group.create_task(self._poller.heartbeats())
            group.create_task(standalone.follow_rollbacks(self._client, self._tasks, self._job_versions))

    async def _stop_when_empty(self) -> None:
        await backlog.until_empty(self._client, self._runners)
        log.info("the worker stops, because its queues are empty")
        self.stop()

    async def _end(self) -> None:
        try:
            await self._drain()
            if self._pool is not None:
                await self._pool.drain()
        finally:
            if self._poller:
                self._poller.cut()
            for runner in self._runners:
                runner.cut()
            self._plain.close()
            self._loop_watch.stop()
            os.environ.pop(WORKER_PID, None)

    async def _drain(self) -> None:
        """Stops polling, and gives running attempts the grace period. Every attempt is reported or handed back."""
        for runner in self._runners:
            runner.is_draining = True
        if self._poller:
            self._poller.drain()
        if self._pool is not None:
            self._pool.resize(0)
        grace_s, quiet_s = self._grace_s, min(QUIET_S, self._grace_s)
        if await self._settled(quiet_s):
            return
        for runner in self._runners:
            if running := len(runner.running):
                name = runner.task.name
                log.warning("the worker is waiting for %d attempts of %s, for at most %g s", running, name, grace_s)
        if await self._settled(grace_s - quiet_s):
            return
        for attempt in [each for runner in self._runners for each in runner.running]:
            attempt.shut_down(f"its worker was stopped, and waited {grace_s:g} s for it")
        await self._settled(LAST_REPORTS_S)
        for runner in self._runners:
            if lost := len(runner.pending()):
                log.error("%s: %d attempts could not be reported", runner.task.name, lost)

    async def _settled(self, seconds: float) -> bool:
        """Waits up to `seconds` for all attempts, reports and closing streams. Returns whether they all finished."""
        try:
            async with asyncio.timeout(seconds):
                while pending := self._pending():
                    await asyncio.wait(pending)
        except TimeoutError:
            return False
        return True

    def _pending(self) -> list[asyncio.Future[Any]]:
        streams = self._poller.closing if self._poller else ()
        return [*streams, *(each for runner in self._runners for each in runner.pending())]


def _checked_queues(queues: Iterable[str]) -> list[str]:
    try:
        names = [] if isinstance(queues, str) else list(dict.fromkeys(map(checked_queue, queues)))
    except InvalidOption as error:
        raise WorkerError(str(error)) from None
    if not names:
        raise WorkerError("queues is a list with at least one name: Worker(client, tasks, queues=['gpu'])")
    return names


def _checked(client: object, tasks: object, concurrency: int) -> Sequence[Task[Any]]:
    """Validates a worker's arguments and returns the tasks that it serves. Raises WorkerError or TaskSignatureError."""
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
        each.definition()  # A mistake in one signature must not leave the other tasks registered.
    names = [each.name for each in answer]
    if twice := sorted({name for name in names if names.count(name) > 1}):
        raise WorkerError(f"there are two tasks named {', '.join(twice)}; rename one: @task(name='…')")
    if concurrency < 1:
        raise WorkerError(f"concurrency is {concurrency}; it must be at least 1")
    declared = ", ".join(task.name for task in answer if is_stub(task))
    if not (served := [task for task in answer if not is_stub(task)]):
        raise WorkerError(f"the worker's tasks are only declared: {declared}. For one that does nothing, write `pass`")
    if declared:
        log.info("the worker leaves %s (only declared) to other workers", declared)
    return served
