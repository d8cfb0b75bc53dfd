"""Jobs on Celery, with a new Redis that syncs each write."""

import asyncio
import os
import sys
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from pathlib import Path

from konik.bench.cluster import free_ports
from konik.bench.comparison import jobs
from konik.bench.comparison.tables import Figures
from scripts.benchmark.loads import celery_tasks
from scripts.benchmark.loads.peers import HOST, server
from scripts.benchmark.session import ROOT
from scripts.benchmark.versions import in_new_process
from tests.programs import require


async def sample(directory: Path, seconds: float) -> Figures:
    port = free_ports(1)
    options = ("--bind", HOST, "--port", str(port), "--appendonly", "yes", "--appendfsync", "always")
    async with server(directory, require("redis-server"), *options) as pid:
        return await in_new_process(_application, directory, f"redis://{HOST}:{port}", pid, seconds)


async def _application(directory: Path, url: str, redis_pid: int, seconds: float) -> Figures:
    """Runs the callers in threads of this process, and Celery's worker as its child."""
    os.environ.update(CELERY_BROKER_URL=url, CELERY_RESULT_BACKEND=url, C_FORCE_ROOT="1")
    asyncio.get_running_loop().set_default_executor(ThreadPoolExecutor(jobs.CALLERS))

    # A result belongs to the connection of the thread that made it, so only its id is passed on.
    def start(*arguments: object) -> str:
        return celery_tasks.job.delay(*arguments).id

    def result(id: str) -> float:
        return celery_tasks.celery.AsyncResult(id).get(jobs.FINISH_MAX_S)

    command = (sys.executable, "-m", "celery", "--quiet", "--workdir", ROOT, "--app", celery_tasks.__name__, "worker")
    async with server(directory, *command, "--without-gossip", "--without-mingle", "--without-heartbeat"):
        start_all = jobs.one_by_one(partial(asyncio.to_thread, start))
        return await jobs.measure(start_all, partial(asyncio.to_thread, result), [redis_pid], seconds)
