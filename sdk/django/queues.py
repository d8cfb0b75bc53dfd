"""The Konik tasks of one of Django's queues, and the choice among them for a call."""

import time
from contextlib import suppress
from datetime import datetime
from functools import cache
from typing import Any, override

from konik.sdk.client import standalone
from konik.sdk.client.async_client import Client
from konik.sdk.django.execution import execute
from konik.sdk.django.framework import base, declarations
from konik.sdk.errors import NotFound, PermissionDenied
from konik.sdk.language.limits import Limit
from konik.sdk.language.retries import Retries
from konik.sdk.language.tasks import Task
from konik.sdk.resources.starts import start_one
from konik.sdk.worker.carriers import Carrier

RECHECK_S = 10.0
"""How long a caller uses the carrier for a function, before it tries that function's member again."""


class Queue(Carrier):
    """The carrier of one queue of the backend `alias`."""

    def __init__(self, name: str, alias: str) -> None:
        super().__init__(execute, name)
        self._alias = alias
        self._usable: dict[str, Task[Any]] = {}
        self._recheck_at: dict[str, float] = {}

    @override
    def functions(self) -> dict[str, bool]:
        return {path: path == task.module_path and self._declares(task) for path, task in declarations().items()}

    def _declares(self, task: base.Task[..., Any]) -> bool:
        return (task.backend, task.queue_name) == (self._alias, self.queue)

    async def start(
        self, client: Client, declared: base.Task[..., Any], call: str, priority: int, delay: datetime | None
    ) -> str:
        """Starts a call, under its function's name if a worker has registered that. Returns the run's id."""
        path, limit = declared.module_path, self.permits[0].limit(priority=int(priority)) if priority else None

        async def start(task: Task[Any]) -> str:
            # `client.start` would register a member that no worker may ever serve.
            startable = standalone.startable(task.options(limit=limit, delay=delay))
            return (await start_one(client, startable, path, call)).id

        await standalone.prepare(client, self)
        if self._declares(declared) and time.monotonic() >= self._recheck_at.get(path, 0):
            if path not in self._usable and await self.allows_members(client):
                self._usable[path] = self.member(path)
            if path in self._usable:
                with suppress(NotFound, PermissionDenied):
                    return await start(self._usable[path])
            self._recheck_at[path] = time.monotonic() + RECHECK_S
        return await start(self)


@cache
def queue_of(name: str, alias: str, queue: str, retries: Retries, concurrent: int | None) -> Queue:
    """Raises KonikError for an invalid name or option."""
    limit = None if concurrent is None else Limit(name, concurrent=concurrent)
    made = Queue(name, alias).options(queue=queue, retries=retries, limit=limit)
    made.declared, made.given_options = made, ()  # As with `@task`, the workers' options apply, not the caller's.
    return made
