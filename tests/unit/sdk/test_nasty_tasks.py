"""Whatever a task does: its attempt ends with a report, its slot is free again, and the worker lives."""

import asyncio
import inspect
import sys
import threading
from collections.abc import Callable
from typing import Any

import grpc
import pytest

from konik.api.pb.enums_pb2 import TaskStatus
from konik.api.pb.task_requests_pb2 import ScheduledTask
from konik.sdk import Client, TaskException, Worker, task
from konik.sdk.language import attempts
from tests.unit.sdk.conftest import Node, Serve

pytestmark = pytest.mark.asyncio
PATIENCE_S = 30
SLOTS = 2


class Speechless(Exception):
    """Cannot say what is wrong."""

    def __str__(self) -> str:
        raise ValueError("no words")


class Deadly(Exception):
    """Asking what is wrong ends the program."""

    def __str__(self) -> str:
        sys.exit("asked")


class Impostor:
    """Looking at it ends the program."""

    __class__: Any = property(lambda self: sys.exit())


def raises(error: BaseException) -> Callable[[], object]:
    def function() -> object:
        raise error

    return function


def its_own_cause() -> object:
    error = ValueError("a circle")
    error.__cause__ = error
    raise error


def holds_itself() -> object:
    circle: list[Any] = []
    circle.append(circle)
    return circle


def deep() -> object:
    value: list[Any] = []
    for _ in range(100_000):
        value = [value]
    return value


def endless() -> object:
    return endless()


async def cancels_itself() -> object:
    me = asyncio.current_task()
    assert me is not None
    me.cancel()
    await asyncio.sleep(0)
    return "not reached"


async def is_cancelled_as_it_returns() -> object:
    me = asyncio.current_task()
    assert me is not None
    me.cancel()
    return "lost"


async def waits_for_what_is_cancelled() -> object:
    other = asyncio.create_task(asyncio.sleep(3600))
    other.cancel()
    await other
    return "not reached"


async def takes_the_executor_along() -> object:
    await asyncio.get_running_loop().shutdown_default_executor()
    return await asyncio.to_thread(int)


async def closes_the_loop() -> object:
    asyncio.get_running_loop().close()
    return "closed"


async def awaits_what_never_comes() -> object:
    """Python before 3.11.8 and 3.12.2 cannot put a StopIteration into a future, which is without a result for ever."""
    await asyncio.get_running_loop().run_in_executor(None, next, iter(()))
    return await asyncio.Event().wait()


async def yields_rubbish() -> object:
    class Rubbish:
        def __await__(self) -> Any:
            yield "rubbish"

    return await Rubbish()


PLAIN: dict[str, Callable[[], object]] = {
    "next() on nothing": lambda: next(iter(())),
    "StopAsyncIteration": raises(StopAsyncIteration()),
    "sys.exit()": sys.exit,
    "KeyboardInterrupt": raises(KeyboardInterrupt()),
    "GeneratorExit": raises(GeneratorExit()),
    "CancelledError": raises(asyncio.CancelledError()),
    "InvalidStateError": raises(asyncio.InvalidStateError()),
    "a group of interrupts": raises(BaseExceptionGroup("many", [KeyboardInterrupt(), SystemExit()])),
    "an exception without words": raises(Speechless()),
    "an exception that ends the program": raises(Deadly()),
    "an exception that cannot be pickled": raises(ValueError(threading.Lock(), lambda: None)),
    "an exception that is its own cause": its_own_cause,
    "megabytes of error": raises(ValueError("x" * 20_000_000)),
    "half a surrogate in an error": raises(ValueError("\ud800")),
    "half a surrogate in a result": lambda: "\ud800",
    "half a surrogate in a name": raises(TaskException("\ud800")),
    "a name that is no text": raises(TaskException(5)),  # type: ignore[arg-type]  # as users do
    "a business exception with any object": raises(TaskException("odd", content=object())),
    "a result of any class": object,
    "a result that ends the program": Impostor,
    "a result that holds itself": holds_itself,
    "a result that is too deep": deep,
    "a result that is too large": lambda: "x" * 20_000_000,
    "endless recursion": endless,
    "no memory": lambda: bytearray(1 << 62),
}
ASYNC: dict[str, Callable[[], object]] = PLAIN | {
    "cancels itself": cancels_itself,
    "is cancelled as it returns": is_cancelled_as_it_returns,
    "waits for what is cancelled": waits_for_what_is_cancelled,
    "takes the default executor along": takes_the_executor_along,
    "closes the event loop": closes_the_loop,
    "yields rubbish to the event loop": yields_rubbish,
}


@task(name="nasty")
def nasty(what: str) -> object:
    return PLAIN[what]()


@task(name="nasty")
async def async_nasty(what: str) -> object:
    result = ASYNC[what]()
    return await result if inspect.iscoroutine(result) else result


@pytest.mark.slow
@pytest.mark.parametrize(
    ("target", "cases", "processes"),
    [(nasty, PLAIN, None), (nasty, PLAIN, SLOTS), (async_nasty, ASYNC, None)],
    ids=["def", "def in a process", "async def"],
)
@pytest.mark.usefixtures("importable_tests")
async def test_every_attempt_is_reported_and_all_slots_are_free_afterwards(
    nodes: list[Node], serve: Serve, target: Any, cases: Any, processes: int | None
) -> None:
    streams, _ = serve(nodes[:1])
    async with Client(nodes[0].address) as client, Worker(client, [target], concurrency=SLOTS, processes=processes):
        ended = dict[str, TaskStatus]()
        for case in cases:
            streams[0].put(case, case)
        async with asyncio.timeout(PATIENCE_S):
            while len(ended) < len(cases):
                report = await streams[0].reports.get()
                ended[report.task_run_id.task_guid] = report.status
            while streams[0].polls < SLOTS:
                await asyncio.sleep(0.001)
        assert [case for case, status in ended.items() if status == TaskStatus.TASK_SUCCESS] == []


@task
def hangs() -> None:
    threading.Event().wait()


@task
async def waits_for_ever() -> None:
    await awaits_what_never_comes()


over = threading.Event()


@task
async def tries_for_ever() -> None:
    while not over.is_set():
        try:
            await asyncio.sleep(0.001)
        except:  # noqa: E722  # as users do
            pass


@pytest.mark.slow
@pytest.mark.parametrize(
    "target", [hangs, waits_for_ever, tries_for_ever], ids=["def", "async def", "async def that catches everything"]
)
async def test_a_task_that_never_ends_is_given_up_when_its_timeout_is_over(
    nodes: list[Node], serve: Serve, monkeypatch: pytest.MonkeyPatch, target: Any
) -> None:
    monkeypatch.setattr("konik.sdk.worker.leases.TIMEOUT_MARGIN_S", 0.01)

    streams, _ = serve(nodes[:1])
    streams[0].timeout_s = 1
    over.clear()
    async with Client(nodes[0].address) as client, Worker(client, [target], concurrency=SLOTS):
        for number in range(3 * SLOTS):
            streams[0].put(f"t{number}")
        async with asyncio.timeout(PATIENCE_S):
            reports = [await streams[0].reports.get() for _ in range(3 * SLOTS)]
        assert {report.status for report in reports} == {TaskStatus.TASK_FAILED}
        over.set()


async def test_a_task_that_closes_the_client_of_its_worker_spoils_no_report(nodes: list[Node], serve: Serve) -> None:
    async with Client(nodes[0].address) as client:

        @task
        async def calls(closes: bool) -> None:
            if closes:
                await client.close()

        streams, reports = serve(nodes[:1])
        streams[0].code = grpc.StatusCode.UNAVAILABLE
        under_way = asyncio.Event()

        async def first_one_is_slow(request: bytes, context: Any) -> bytes:
            if not under_way.is_set():
                under_way.set()
                await asyncio.Event().wait()
            return await reports[0](request, context)

        nodes[0].answers["ReportTask"] = first_one_is_slow
        async with Worker(client, [calls]):
            streams[0].put("reports", False)
            await asyncio.wait_for(under_way.wait(), PATIENCE_S)
            streams[0].put("closes", True)
            assert {(await reports[0].next()).task_run_id.task_guid for _ in range(2)} == {"reports", "closes"}


async def test_a_plain_task_that_returns_a_coroutine_is_told_what_is_wrong() -> None:
    @task
    def forgets() -> object:
        return asyncio.sleep(0)

    report = await attempts.run(forgets, ScheduledTask())
    assert "write `async def`" in report.error.message
