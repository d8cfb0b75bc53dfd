"""Keeps an exception from ending a server's background work silently.

asyncio reports a task's exception only when the task is garbage collected, and a timer that raises never sets the next
one. The process would serve on without that work. Long-lived work therefore starts in one of two ways:

* `keep_running` is for a task that can start over, such as dialling a peer. It is restarted.
* `essential` is for a callback whose failure leaves its owner in an unknown state. The process exits.
"""

import asyncio
from collections.abc import Awaitable, Callable
from typing import Final

RESTART_SECONDS: Final = 1.0


class EssentialWorkFailed(Exception):
    """A callback that the replica depends on has raised. The event loop's exception handler ends the process."""


def keep_running(work: Callable[[], Awaitable[object]], name: str) -> asyncio.Task[None]:
    """Runs `work` until it returns or is cancelled. After an exception, reports it and calls `work` again."""

    async def run() -> None:
        while True:
            try:
                await work()
                return
            except Exception as error:
                message = f"the background task {name!r} has failed, and is restarted"
                asyncio.get_running_loop().call_exception_handler({"message": message, "exception": error})
            await asyncio.sleep(RESTART_SECONDS)

    return asyncio.create_task(run(), name=name)


def essential(work: Callable[..., object], *arguments: object) -> None:
    """Calls `work` as a callback of the event loop. Raises EssentialWorkFailed instead of its exception."""
    try:
        work(*arguments)
    except Exception as error:
        raise EssentialWorkFailed(f"an internal error has interrupted background work: {error!r}") from error
