"""Gives tasks working connections to a Django project's databases. It needs the `django` extra."""

import os
import threading
from collections.abc import AsyncGenerator, Generator
from contextlib import (
    AbstractAsyncContextManager,
    AbstractContextManager,
    asynccontextmanager,
    contextmanager,
    suppress,
)
from typing import Any, override

from asgiref.sync import ThreadSensitiveContext, sync_to_async
from django import db

from konik.sdk.language.interceptors import Interceptor
from konik.sdk.language.task_context import TaskContext

__all__ = ["DjangoConnections"]


class DjangoConnections(Interceptor):
    """Treats each attempt as Django treats an HTTP request. `konik worker` adds it in a Django project.

    A plain task reuses its thread's connection within `CONN_MAX_AGE`, after a check that it still works. An `async def`
    task gets a thread of its own for the ORM, whose connections are closed with the attempt.
    """

    @override
    def around_task(self, context: TaskContext) -> AbstractContextManager[object] | AbstractAsyncContextManager[object]:
        return _in_own_thread() if context.is_async else _in_this_thread()

    @contextmanager
    @override
    def around_process(self) -> Generator[None]:
        try:
            yield
        finally:
            db.connections.close_all()


class _Closer:
    """Closes a thread's connections at its exit. They are in reference cycles, which an idle worker collects late."""

    def __init__(self) -> None:
        self._owner = os.getpid(), threading.get_ident()
        self.connections: list[Any] = []

    def __del__(self) -> None:
        for connection in self.connections:
            with suppress(Exception):
                # A fork also deletes the locals of other threads, whose sockets the parent still uses.
                if self._owner == (os.getpid(), threading.get_ident()):
                    connection.close()


class _OfThread(threading.local):
    def __init__(self) -> None:
        self.closer = _Closer()


_of_thread = _OfThread()


@contextmanager
def _in_this_thread() -> Generator[None]:
    db.reset_queries()
    for connection in db.connections.all(initialized_only=True):
        # The stubs declare that `is_usable` returns None, but each backend returns a bool.
        if connection.connection is not None and not connection.is_usable():  # type: ignore[func-returns-value]
            connection.close()
    db.close_old_connections()
    try:
        yield
    finally:
        _of_thread.closer.connections = list(db.connections.all(initialized_only=True))
        db.close_old_connections()


@asynccontextmanager
async def _in_own_thread() -> AsyncGenerator[None]:
    """By default, all async tasks would share one thread, and its connection would never be replaced."""
    async with ThreadSensitiveContext():
        try:
            yield
        finally:
            await sync_to_async(db.connections.close_all)()
