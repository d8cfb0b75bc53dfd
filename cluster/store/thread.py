"""The state thread: the only writer of `state.lmdb`. It runs jobs such as checkpoints one at a time.

A job is prepared on the event loop while the thread is idle, runs on the thread, and is completed on the event loop.
Its preparation may therefore do things that are unsafe during another job, such as growing the memory map.

Jobs that take longer for a larger state run on background threads instead, so that no checkpoint waits for them.
"""

from collections import deque
from collections.abc import Callable
from concurrent.futures import Executor, Future, ThreadPoolExecutor
from dataclasses import dataclass
from typing import Any

BACKGROUND_THREADS_MAX = 16
"""Enough for a snapshot for each follower, a backup, a split and a compaction. Threads start only when needed."""

CallSoon = Callable[..., object]
"""The `call_soon_threadsafe` of an asyncio loop."""


def _nothing() -> None:
    pass


@dataclass(frozen=True, slots=True)
class Job[Outcome]:
    """A job: `run` is called on the state thread, and the other functions on the event loop.

    `done` receives the result of `run`. `failed` receives the exception from `prepare` or `run`.
    """

    run: Callable[[], Outcome]
    done: Callable[[Outcome], None]
    failed: Callable[[BaseException], None]
    prepare: Callable[[], None] = _nothing


class StateThread:
    """Runs jobs in the order of submission. All methods must be called on the event loop."""

    def __init__(
        self, call_soon_threadsafe: CallSoon, executor: Executor | None = None, background: Executor | None = None
    ) -> None:
        """`executor` must run one job at a time. The simulation passes its own, which `background` defaults to."""
        self._call_soon = call_soon_threadsafe
        self._executor = executor or ThreadPoolExecutor(max_workers=1, thread_name_prefix="konik-state")
        self._background = background or executor or ThreadPoolExecutor(BACKGROUND_THREADS_MAX, "konik-copy")
        self._waiting: deque[Job[Any]] = deque()
        self._running: Job[Any] | None = None
        self.is_closed = False

    def submit[Outcome](self, job: Job[Outcome]) -> None:
        """Run `job` once all earlier ones are completed."""
        self._waiting.append(job)
        if self._running is None:
            self._next()

    def submit_background[Outcome](self, job: Job[Outcome]) -> None:
        """Run `job` now, beside all others. It must not use the image, and must stop soon once `is_closed` is set."""

        def end(future: Future[Outcome]) -> None:
            if not self.is_closed:
                _complete(job, future)

        if not self.is_closed:
            self._background.submit(job.run).add_done_callback(lambda future: self._call_soon(end, future))

    def _next(self) -> None:
        while self._waiting and self._running is None:
            job = self._running = self._waiting.popleft()
            try:
                job.prepare()
            except Exception as error:
                self._running = None
                job.failed(error)
                continue
            self._executor.submit(job.run).add_done_callback(lambda future: self._call_soon(self._end, future))

    def _end(self, future: Future[Any]) -> None:
        if self.is_closed:
            return
        job, self._running = self._running, None
        assert job is not None, "a job ended twice"
        _complete(job, future)
        self._next()

    def close(self) -> None:
        """Wait for running jobs without calling them back, and drop the queued ones. The store can then be closed."""
        self.is_closed = True
        self._waiting.clear()
        self._executor.shutdown(wait=True)
        self._background.shutdown(wait=True)


def _complete[Outcome](job: Job[Outcome], future: Future[Outcome]) -> None:
    if (error := future.exception()) is None:
        job.done(future.result())
    else:
        job.failed(error)
