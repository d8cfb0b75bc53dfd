"""Starts Redis and Celery's worker, and gives them jobs."""

import asyncio
import os
import subprocess
import sys
import tempfile
from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import AbstractContextManager, contextmanager
from functools import partial
from typing import Any

from konik.bench.cluster import free_ports
from konik.bench.comparison import jobs
from konik.bench.comparison.jobs import Figures
from scripts.benchmark import OUTPUT
from scripts.queues import celery_tasks
from tests.programs import require


@contextmanager
def running(command: Sequence[str]) -> Iterator[int]:
    with subprocess.Popen(command, stdout=subprocess.DEVNULL) as process:
        try:
            yield process.pid
        finally:
            process.terminate()


@contextmanager
def redis() -> Iterator[tuple[str, int]]:
    """Starts a new server that syncs each write, and yields its URL and its process id."""
    with tempfile.TemporaryDirectory(prefix="redis-", dir=OUTPUT) as data:
        port = free_ports(1)
        options = ("--bind", "127.0.0.1", "--port", str(port), "--dir", data, "--appendonly", "yes")
        with running((require("redis-server"), *options, "--appendfsync", "always")) as pid:
            yield f"redis://127.0.0.1:{port}", pid


def celery_worker(url: str) -> AbstractContextManager[int]:
    """Also makes this process a client of that Redis, which works only once."""
    os.environ.update(CELERY_BROKER_URL=url, CELERY_RESULT_BACKEND=url, C_FORCE_ROOT="1")
    command = (sys.executable, "-m", "celery", "--quiet", "--app", celery_tasks.__name__, "worker")
    return running((*command, "--without-gossip", "--without-mingle", "--without-heartbeat"))


async def in_threads(
    start: Callable[..., Any], result: Callable[[Any], float], pids: Sequence[int], seconds: float
) -> Figures:
    asyncio.get_running_loop().set_default_executor(ThreadPoolExecutor(jobs.CALLERS))
    start_all = jobs.one_by_one(partial(asyncio.to_thread, start))
    return await jobs.measure(start_all, partial(asyncio.to_thread, result), pids, seconds)


async def with_celery(pids: Sequence[int], seconds: float) -> Figures:
    # A result belongs to the connection of the thread that made it.
    return await in_threads(
        lambda *arguments: celery_tasks.job.delay(*arguments).id,
        lambda id: celery_tasks.celery.AsyncResult(id).get(jobs.FINISH_MAX_S),
        pids,
        seconds,
    )
