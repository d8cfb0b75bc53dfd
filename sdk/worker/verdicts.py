"""Answers the nodes' questions about values from outside. A sender waits for each, so none waits for a task's slot."""

import asyncio
import threading
from collections.abc import Callable, Mapping
from contextlib import suppress
from typing import Any, Final

from konik.api.pb.verdicts_pb2 import ValueQuestion, ValueVerdict
from konik.sdk.language.tasks import Task
from konik.sdk.logs import logger
lazy from konik.sdk.language.verdicts import verdict_on

log = logger(__name__)

THREADS_MAX: Final = 8
"""A validator may wait for a database."""


class Verdicts:
    """Each question gets a daemon thread, which ends with its connections, and cannot keep the program from exiting."""

    def __init__(self, tasks: Mapping[str, Task[Any]], tenant: str) -> None:
        self._tasks = tasks
        self._tenant = tenant
        self._loop = asyncio.get_running_loop()
        self._waiting: list[tuple[ValueQuestion, Callable[[ValueVerdict], None]]] = []
        self._threads = 0

    def on_question(self, question: ValueQuestion, reply: Callable[[ValueVerdict], None]) -> None:
        self._waiting.append((question, reply))
        self._start_next()

    def _start_next(self) -> None:
        if self._waiting and self._threads < THREADS_MAX:
            self._threads += 1
            threading.Thread(target=self._work, args=self._waiting.pop(0), name="konik-verdict", daemon=True).start()

    def _work(self, question: ValueQuestion, reply: Callable[[ValueVerdict], None]) -> None:
        name = question.builders[0].task
        try:
            verdict = verdict_on(question, self._tasks[name], self._tenant)
        except BaseException as error:
            # The text could quote the value.
            log.error("%s: validating a value has raised %s", name, type(error).__name__)
            verdict = ValueVerdict(id=question.id, task=name, problem=f"it has raised {type(error).__name__}")
        with suppress(RuntimeError):  # The event loop is closed, so the program is exiting.
            self._loop.call_soon_threadsafe(self._on_verdict, verdict, reply)

    def _on_verdict(self, verdict: ValueVerdict, reply: Callable[[ValueVerdict], None]) -> None:
        self._threads -= 1
        reply(verdict)
        self._start_next()
