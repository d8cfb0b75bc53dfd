"""Keeps a framework from cancelling a call that is in flight, and from swallowing Konik's own exceptions."""

import asyncio
from collections.abc import Callable, Coroutine
from contextvars import ContextVar, copy_context
from typing import Any, Final

from konik.sdk.agents.context_changes import Watcher
from konik.sdk.errors import TaskException, WorkerError
from konik.sdk.language.completion import CompleteLater
from konik.sdk.language.retries import RetryAfter

CONTROL_ERRORS: Final = (TaskException, RetryAfter, CompleteLater, WorkerError)
"""These are addressed to Konik, so they never become a tool's result."""

_current: ContextVar[AgentLoop[Any]] = ContextVar("agent_loop")


class AgentLoop[T]:
    """The asyncio tasks of one `run`: the framework's loop, and the calls that it has started."""

    def __init__(self, agent: Coroutine[Any, Any, T], watcher: Watcher) -> None:
        self.watcher, self.changing = watcher, asyncio.Lock()
        self.control_error: BaseException | None = None
        """The first of the `CONTROL_ERRORS` that a call has raised."""
        self.is_cancelled = False
        self.calls: set[asyncio.Task[Any]] = set()
        context = copy_context()
        context.run(_current.set, self)
        self.task = asyncio.create_task(agent, context=context)

    async def cancel(self) -> None:
        """Cancels the loop and its calls, and waits until they have ended."""
        self.is_cancelled, tasks = True, [self.task, *self.calls]
        for each in tasks:
            each.cancel()
        await asyncio.gather(*tasks, return_exceptions=True)


def current_loop() -> AgentLoop[Any]:
    return _current.get()


async def shielded[T](call: Coroutine[Any, Any, T], when: Callable[[], bool] = lambda: True) -> T:
    """Runs a call to its end even if the caller is cancelled, provided that `when()` is true at that time.

    Frameworks cancel the other calls when one fails. The next attempt would repeat their side effects. The caller's
    cancellation waits for the call, so that the framework keeps resources such as MCP sessions open.
    """
    calls, task = current_loop().calls, asyncio.create_task(call)
    calls.add(task)
    task.add_done_callback(calls.discard)
    task.add_done_callback(lambda _: task.cancelled() or task.exception())  # A cancelled caller does not retrieve it.
    try:
        await asyncio.wait([task])
    except asyncio.CancelledError:
        if not when():
            task.cancel()
        await asyncio.wait([task])
        raise
    return task.result()
