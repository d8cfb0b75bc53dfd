"""Closes the connections that the kit's tasks open in other threads through Django.

Django's test runner closes only those of its own thread, and PostgreSQL cannot drop a database that has others.
"""

import sys
import threading
from collections.abc import Generator
from contextlib import contextmanager
from functools import cache
from typing import Any

lazy from django.db.backends.signals import connection_created

from konik.sdk import task_context
from konik.sdk.language import task_loop
from konik.sdk.language.rehearsal import is_in_thread_of_task

_POOL_THREADS = ("asyncio_", "ThreadPoolExecutor-")
"""These may work for a task without having its context. A live server's threads have other names."""

_opened: set[Any] = set()


@contextmanager
def closing() -> Generator[None]:
    """Surrounds the running of tasks. It closes nothing while one may still use its connection."""
    if "django.db" in sys.modules:
        _listen()
    try:
        yield
    finally:
        if _opened and not task_context().task and not is_in_thread_of_task():
            for connection in _opened.copy():
                _close(connection)


@cache
def _listen() -> None:
    connection_created.connect(_on_connected)  # pyright: ignore[reportUnknownMemberType]


def _on_connected(connection: Any, **_: object) -> None:
    thread = threading.current_thread()
    is_of_task = bool(task_context().task) or (thread.name.startswith(_POOL_THREADS) and is_in_thread_of_task())
    if is_of_task and thread is not threading.main_thread():
        _opened.add(connection)


def _close(connection: Any) -> None:
    if connection.in_atomic_block:  # Its task waits for a permit.
        return
    _opened.discard(connection)
    connection.inc_thread_sharing()
    try:
        with task_loop.hidden_event_loop():  # Django refuses to close a connection where an event loop runs.
            connection.close()
    finally:
        connection.dec_thread_sharing()
