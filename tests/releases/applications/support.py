"""What the applications share."""

import asyncio
from contextlib import contextmanager
from contextvars import ContextVar
from datetime import timedelta
from pathlib import Path

from konik.sdk import Event, Interceptor, task_context

HOUR, WEEK = timedelta(hours=1), timedelta(days=7)
WEBHOOK_SECRET = "the secret of the recordings"
TENANT = ContextVar("tenant")
"""The tenant of the application that is running."""

go = Event("go", str, queue=10, expires=WEEK)


class Headers(Interceptor):
    def __init__(self, stage):
        self._stage = stage

    @contextmanager
    def around_start(self, workflow, headers):
        headers["stage"] = self._stage
        yield


def fail_once():
    """Fails the first attempt in a run, and requires that later ones have its idempotency key."""
    context = task_context()
    file = Path(f"{context.wf_run_id}.key")
    if not file.exists():
        file.write_text(context.idempotency_key)
        raise ConnectionError("the service is down")
    assert file.read_text() == context.idempotency_key


async def until(read, holds=bool):
    """Returns the first result of `read` for which `holds` is true."""
    while not holds(found := await read()):
        await asyncio.sleep(0.05)
    return found


def assert_equal(found, expected):
    assert found == expected, f"\nfound:    {found}\nexpected: {expected}"
