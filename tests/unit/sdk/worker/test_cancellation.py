"""A worker tells a running task that its workflow has cancelled it, and reports how the task ended."""

import asyncio
import threading
import time

import pytest

from konik.api.pb.enums_pb2 import TASK_FAILED, TASK_SUCCESS
from konik.sdk import Client, Worker, task, task_context
from konik.sdk.language import attempts
from konik.sdk.language.attempts import Cancellation
from konik.sdk.language.task_context import CANCELLED
from tests.polling import until
from tests.unit.sdk.conftest import PATIENCE_S, scheduled

pytestmark = pytest.mark.asyncio


async def report_after_cancelling(nodes, serve, work, has_started, told_by=0):
    streams, _ = serve(nodes[:2])
    streams[0].put("t")
    async with Client(nodes[0].address) as client, Worker(client, [work]):
        assert await asyncio.to_thread(has_started.wait, PATIENCE_S)
        streams[told_by].cancel("t")
        streams[told_by].cancel("t")
        return await streams[0].next()


@pytest.mark.parametrize("told_by", [0, 1], ids=["its own node", "another node"])
async def test_an_async_task_is_cancelled_once_and_reported_after_its_cleanup(nodes, serve, told_by, caplog):
    has_started, cleaned = threading.Event(), []

    @task
    async def waits() -> None:
        has_started.set()
        try:
            await asyncio.Event().wait()
        finally:
            await asyncio.sleep(0.05)
            cleaned.append(task_context().is_cancelled)

    report = await report_after_cancelling(nodes, serve, waits, has_started, told_by)
    assert (report.status, report.error.message, cleaned) == (TASK_FAILED, CANCELLED, [True])
    assert "Traceback" not in caplog.text


async def test_an_async_task_that_catches_the_cancellation_delivers_its_result(nodes, serve):
    has_started = threading.Event()

    @task
    async def finishes() -> str:
        has_started.set()
        try:
            await asyncio.Event().wait()
        except asyncio.CancelledError:
            return "partial"
        return "whole"

    report = await report_after_cancelling(nodes, serve, finishes, has_started)
    assert (report.status, report.output.str) == (TASK_SUCCESS, "partial")


async def test_a_plain_task_sees_the_cancellation_in_its_context(nodes, serve):
    has_started = threading.Event()

    @task
    def polls() -> str:
        has_started.set()
        while not task_context().is_cancelled:
            time.sleep(0.005)
        return "stopped"

    assert (await report_after_cancelling(nodes, serve, polls, has_started)).output.str == "stopped"


async def test_a_heartbeat_ends_a_cancelled_plain_task(nodes, serve):
    has_started = threading.Event()

    @task
    def beats() -> None:
        has_started.set()
        while True:
            task_context().heartbeat()
            time.sleep(0.005)

    report = await report_after_cancelling(nodes, serve, beats, has_started)
    assert (report.status, report.error.message) == (TASK_FAILED, CANCELLED)


async def test_only_the_named_attempt_is_cancelled(nodes, serve):
    streams, _ = serve(nodes[:1])
    started, finish = asyncio.Semaphore(0), asyncio.Event()

    @task
    async def waits() -> None:
        started.release()
        await finish.wait()

    streams[0].put("kept", attempt=1)
    streams[0].put("cancelled")
    async with Client(nodes[0].address) as client, Worker(client, [waits]), asyncio.timeout(PATIENCE_S):
        await started.acquire()
        await started.acquire()
        for guid in ("kept", "unknown", "cancelled"):
            streams[0].cancel(guid)
        assert (await streams[0].next()).task_run_id.task_guid == "cancelled"
        finish.set()
        assert (await streams[0].next()).status == TASK_SUCCESS


@pytest.mark.parametrize(("suspends", "status"), [(False, TASK_SUCCESS), (True, TASK_FAILED)])
async def test_a_cancellation_before_the_start_arrives_at_the_first_suspension(suspends, status):
    @task
    async def work() -> None:
        if suspends:
            await asyncio.Event().wait()

    cancellation = Cancellation()
    cancellation.request()
    assert (await asyncio.create_task(attempts.run(work, scheduled("t"), None, cancellation))).status == status


async def test_a_kill_of_a_thread_is_a_warning_and_its_report_waits_for_the_function(nodes, serve, caplog):
    has_started, may_end = threading.Event(), threading.Event()

    @task
    def waits() -> None:
        has_started.set()
        may_end.wait(PATIENCE_S)

    (stream,), _ = serve(nodes[:1])
    stream.put("t")
    async with Client(nodes[0].address) as client, Worker(client, [waits]):
        await until(has_started.is_set)
        stream.cancel("t", kill=True)
        await until(lambda: "cannot be killed" in caplog.text)
        may_end.set()
        assert (await stream.next()).status == TASK_SUCCESS
