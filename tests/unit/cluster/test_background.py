"""An exception in background work is reported, and then the work restarts or the process exits."""

import asyncio

import pytest

from konik.cluster import background
from konik.cluster.clock import LoopScheduler, SystemClock
from konik.cluster.store.errors import CorruptState
from konik.server import runtime

pytestmark = pytest.mark.asyncio


@pytest.fixture
def fatal(monkeypatch):
    """The errors for which a server would have exited."""
    errors = asyncio.Queue()
    monkeypatch.setattr(runtime, "fatal", errors.put_nowait)
    monkeypatch.setattr(background, "RESTART_SECONDS", 0)
    return errors


def handle_errors_as_a_server():
    asyncio.get_running_loop().set_exception_handler(runtime._on_unhandled_exception)


async def test_a_task_is_restarted_until_it_returns(fatal, caplog):
    handle_errors_as_a_server()
    errors = [CorruptState("damage"), ValueError("a bug")]

    async def work():
        if errors:
            raise errors.pop()

    await background.keep_running(work, "dialling")
    assert "'dialling' has failed" in caplog.text and "ValueError: a bug" in caplog.text
    assert isinstance(fatal.get_nowait(), CorruptState) and fatal.empty()


async def test_a_cancelled_task_is_not_restarted():
    task = background.keep_running(asyncio.Event().wait, "waiting")
    await asyncio.sleep(0)
    task.cancel()
    await asyncio.wait([task])
    assert task.cancelled()


@pytest.mark.parametrize("is_timer", [True, False])
async def test_a_failed_callback_of_a_replica_ends_the_process(fatal, is_timer):
    handle_errors_as_a_server()
    scheduler = LoopScheduler(asyncio.get_running_loop(), SystemClock())
    if is_timer:
        scheduler.call_at(0, lambda: {}["a bug"])
    else:
        scheduler.call_soon(lambda: {}["a bug"])
    error = await asyncio.wait_for(fatal.get(), 10)
    assert "KeyError('a bug')" in str(error) and isinstance(error.__cause__, KeyError)
