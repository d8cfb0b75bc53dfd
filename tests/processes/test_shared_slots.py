"""A worker with shared polls at a real node: its slots, its timeouts, its shutdown and its log."""

import asyncio
import logging
import socket
import threading
import uuid
from collections import Counter
from datetime import timedelta
from urllib.error import HTTPError
from urllib.request import urlopen

import pytest
import pytest_asyncio

from konik.sdk import Client, RunFailed, Worker, from_environment, task, task_context
from konik.sdk.worker import executors, poller, runner
from konik.sdk.worker.carriers import cancellation_of
from tests.polling import until
from tests.ports import free_ports

pytestmark = [pytest.mark.slow, pytest.mark.asyncio]
PATIENCE_S = 60
SECOND, SOON = timedelta(seconds=1), timedelta(milliseconds=10)


@pytest_asyncio.fixture
async def client(shared_cluster):
    async with Client(**from_environment()) as made:
        yield made


def job(**options):
    return task(name=f"t{uuid.uuid4().hex[:8]}", **options)


async def result(client, target, *arguments):
    return await (await client.start(target, *arguments)).result(PATIENCE_S)


def errors(caplog):
    return [each for each in caplog.records if each.levelno >= logging.ERROR]


class Gate:
    """Makes tasks that run until it opens."""

    def __init__(self):
        self.running, self.opened = Counter(), asyncio.Event()

    def task(self, **options):
        @job(**options)
        async def waits() -> int:
            self.running[task_context().task] += 1
            await self.opened.wait()
            return task_context().attempt_number

        return waits


@pytest.mark.parametrize("in_all", [None, 8])
async def test_each_task_in_turn_uses_all_slots_and_the_same_threads(client, in_all):
    together = threading.Barrier(8)

    def meet() -> int:
        together.wait(PATIENCE_S)
        return threading.get_ident()

    tasks, threads = [job()(meet) for _ in range(3)], set()
    async with Worker(client, tasks, concurrency_in_all=in_all):
        for each in tasks:
            threads.update(await asyncio.gather(*(result(client, each) for _ in range(8))))
    assert len(threads) == 8


async def test_a_task_with_one_slot_gets_it_after_another_task_has_used_its_poll(client):
    gate = Gate()
    single, common = gate.task(concurrency=1), gate.task()
    async with Worker(client, [single, common], concurrency_in_all=4):
        runs = [await client.start(each) for each in (common, single, single)]
        await until(lambda: gate.running.total() == 2)
        runs += [await client.start(common) for _ in range(3)]
        await until(lambda: gate.running.total() == 4)
        assert gate.running == {single.name: 1, common.name: 3}
        gate.opened.set()
        assert {await run.result(PATIENCE_S) for run in runs} == {0}, "an attempt was handed back"


async def test_without_a_total_each_task_has_its_own_slots_and_an_idle_worker_few_polls(client, monkeypatch):
    monkeypatch.setattr(poller, "TRIM_AFTER_S", 0.1)
    gate = Gate()
    tasks = [gate.task() for _ in range(4)]
    async with Worker(client, tasks, concurrency=2) as worker:
        runs = [await client.start(each) for each in tasks for _ in range(3)]
        await until(lambda: gate.running == {each.name: 2 for each in tasks})
        gate.opened.set()
        assert {await run.result(PATIENCE_S) for run in runs} == {0}
        await until(lambda: sum(stream.polls for stream in worker._streams()) == 2)
        assert all(worker.polled().values())


async def test_an_idle_thread_exits(client, monkeypatch):
    monkeypatch.setattr(executors, "IDLE_THREAD_S", 0.01)
    threads = []

    @job()
    def note() -> None:
        threads.append(threading.current_thread())

    async with Worker(client, [note]):
        for _ in range(2):
            await result(client, note)
            await until(lambda: not threads[-1].is_alive())


def outlast_timeout():
    while not cancellation_of(task_context()).is_ended:
        threading.Event().wait(0.01)


async def test_a_thread_that_succeeds_after_its_timeout_runs_once(client):
    @job(timeout=SECOND)
    def slow() -> int:
        outlast_timeout()
        return task_context().attempt_number

    async with Worker(client, [slow]):
        assert await result(client, slow) == 0


async def test_a_thread_that_returns_because_of_its_timeout_is_retried(client):
    @job(timeout=SECOND, backoff=SOON)
    def copy() -> str:
        if not task_context().attempt_number:
            outlast_timeout()
        return "a part" if task_context().is_cancelled else "all"

    async with Worker(client, [copy]):
        assert await result(client, copy) == "all"


async def test_a_retry_starts_after_the_clean_up_of_a_timed_out_attempt(client):
    seen = []

    @job(timeout=SECOND, backoff=SOON)
    async def slow() -> None:
        seen.append("start")
        try:
            await asyncio.sleep(0 if task_context().attempt_number else PATIENCE_S)
        finally:
            await asyncio.sleep(0.3)
            seen.append("end")

    async with Worker(client, [slow]):
        await result(client, slow)
    assert seen == ["start", "end"] * 2


async def test_only_the_final_failure_is_an_error(client, caplog):
    def fail() -> None:
        raise ValueError("broken\x1b[2J")

    tasks = [job(retries=1, backoff=SOON)(fail), job(non_retryable=[ValueError])(fail)]
    async with Worker(client, tasks):
        for each in tasks:
            with pytest.raises(RunFailed):
                await result(client, each)
    assert [each.exc_info[0] for each in errors(caplog)] == [ValueError, ValueError]
    assert caplog.text.count("in fail\n") == 3 and "\x1b[2J" not in caplog.text


async def test_an_abandoned_thread_is_one_error_and_can_make_the_worker_unready(client, caplog, monkeypatch):
    monkeypatch.setattr(runner, "HANGING_MAX", 0)
    [port], released = free_ports(1), threading.Event()

    @job(timeout=SECOND, retries=0)
    def hang() -> None:
        released.wait(PATIENCE_S)
        raise ConnectionError

    async with Worker(client, [hang], port=port) as worker:
        with pytest.raises(RunFailed, match="timed out"):
            await result(client, hang)
        with socket.create_connection(("127.0.0.1", port)), pytest.raises(HTTPError, match="503"):
            await asyncio.to_thread(urlopen, f"http://127.0.0.1:{port}/ready", timeout=5)
        released.set()
        await until(lambda: worker.is_ready)
    (record,) = [each for each in errors(caplog) if each.exc_info]
    assert "`timeout`" in record.getMessage() and "--processes" in record.getMessage()
    assert "released.wait" in record.exc_text


async def test_an_attempt_that_never_arrived_uses_up_no_retry_at_its_timeout(client, monkeypatch):
    on_task = poller.Poller.on_task
    monkeypatch.setattr(poller.Poller, "on_task", lambda *given: given[1].attempt_number and on_task(*given))

    @job(timeout=SECOND, retries=0)
    def number() -> int:
        return task_context().attempt_number

    async with Worker(client, [number]):
        assert await result(client, number) == 1


async def test_a_shutdown_uses_up_no_retry_and_repeats_no_task_without_retries(client):
    gate = Gate()
    retried, once = gate.task(retries=1), gate.task(retries=0)
    runs = [await client.start(each) for each in (retried, once)]
    for round in 1, 2:
        async with Worker(client, [retried, once], grace_s=0):
            await until(lambda round=round: gate.running == {retried.name: round, once.name: 1})
    gate.opened.set()
    async with Worker(client, [retried, once]):
        assert await runs[0].result(PATIENCE_S) == 2
        with pytest.raises(RunFailed, match="its worker was stopped"):
            await runs[1].result(PATIENCE_S)


async def test_a_worker_exits_when_its_own_queues_and_retries_are_done(client, monkeypatch):
    monkeypatch.setattr("konik.sdk.worker.backlog.CHECK_S", 0.2)
    done = []

    @job(retries=1, backoff=SECOND)
    def flaky(number: int) -> None:
        if not task_context().is_last_attempt:
            raise ConnectionError
        done.append(number)

    await client.start(flaky.options(queue="elsewhere"), 0)
    await client.start_many(flaky, [(1,), (2,)])
    await asyncio.wait_for(Worker(client, [flaky], until_empty=True).run(), PATIENCE_S)
    assert sorted(done) == [1, 2]
