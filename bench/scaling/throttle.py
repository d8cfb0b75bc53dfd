"""Holds processes to a share of a core each, so that a few cores can stand for many slow ones.

A helper process reads their CPU clocks, and suspends a process with SIGSTOP while it is over its share. Control groups
would need privileges.
"""

import asyncio
import os
import select
import signal
import sys
import time
from collections.abc import AsyncIterator, Iterable
from contextlib import asynccontextmanager, suppress
from typing import Final

from konik.bench.cluster import own_packages_only
from konik.bench.machine import cpu_s
from konik.sdk.errors import KonikError

TICK_S: Final = 0.002
PERIOD_S: Final = 0.05
"""A suspended process resumes when it has earned its share of this time. It is far below the election timeout."""


class Bucket:
    """The CPU time that one process may still use. An idle process saves up its share of two periods at most."""

    def __init__(self, share: float) -> None:
        self._share, self._credit_s = share, 0.0
        self.may_run = True

    def account(self, passed_s: float, used_s: float) -> None:
        self._credit_s = min(self._credit_s + self._share * passed_s - used_s, 2 * self._share * PERIOD_S)
        self.may_run = self._credit_s >= (0 if self.may_run else self._share * PERIOD_S)


@asynccontextmanager
async def throttled(pids: Iterable[int], share: float) -> AsyncIterator[None]:
    """Throttles the processes during the block. They are resumed afterwards, even if this process is killed."""
    command = sys.executable, "-m", __name__, str(share), *map(str, pids)
    pipe = asyncio.subprocess.PIPE
    helper = await asyncio.create_subprocess_exec(
        *command, stdin=pipe, stdout=pipe, env=own_packages_only(), start_new_session=True
    )
    assert helper.stdin is not None and helper.stdout is not None
    try:
        await helper.stdout.readline()
        yield
    finally:
        helper.stdin.close()
        code = await helper.wait()
    if code:
        raise KonikError("the server processes could not be throttled; one of them may have exited")


def _throttle(share: float, pids: list[int]) -> None:
    """Runs until standard input closes."""
    buckets = {pid: Bucket(share) for pid in pids}
    used, last = {pid: cpu_s(pid) for pid in pids}, time.monotonic()
    print("started", flush=True)
    try:
        while not select.select([sys.stdin], [], [], TICK_S)[0]:
            now = time.monotonic()
            for pid, bucket in buckets.items():
                could_run, before, used[pid] = bucket.may_run, used[pid], cpu_s(pid)
                bucket.account(now - last, used[pid] - before)
                if bucket.may_run != could_run:
                    os.kill(pid, signal.SIGCONT if bucket.may_run else signal.SIGSTOP)
            last = now
    finally:
        for pid in pids:
            with suppress(ProcessLookupError):
                os.kill(pid, signal.SIGCONT)


if __name__ == "__main__":
    _throttle(float(sys.argv[1]), [int(pid) for pid in sys.argv[2:]])
