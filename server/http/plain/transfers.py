"""Lets a stopping node finish its uploads and downloads, which need only the object store."""

import asyncio

FINISH_SECONDS_MAX = 5.0
"""With the rest of a stop, it stays below the 10 s that systemd's unit allows."""


class Transfers:
    """The requests for files that are in progress at all listeners of a node."""

    def __init__(self) -> None:
        self._tasks: set[asyncio.Task[object]] = set()

    def add_current(self) -> None:
        """Counts the calling request until its response has been sent."""
        task = asyncio.current_task()
        assert task is not None
        self._tasks.add(task)
        task.add_done_callback(self._tasks.discard)

    async def finish(self) -> None:
        if self._tasks:
            await asyncio.wait(self._tasks, timeout=FINISH_SECONDS_MAX)
