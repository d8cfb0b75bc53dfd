"""What a worker reports for a supervised attempt whose function continues after its timeout."""

import asyncio
import threading
from contextlib import contextmanager, suppress
from datetime import timedelta

import pytest

from konik.api.pb.enums_pb2 import TASK_SUCCESS, TASK_TIMEOUT
from konik.api.pb.task_requests_pb2 import ScheduledTask
from konik.sdk import Client, Interceptor, RetryAfter, TaskException, Worker, WorkerError, task, task_context
from konik.sdk.worker import attempt, executors
from konik.sdk.worker.leases import Lease
from konik.testing import Cluster
from tests.unit.sdk.conftest import PATIENCE_S

pytestmark = pytest.mark.asyncio


@pytest.fixture
def timed_out(monkeypatch):
    """Is set when a thread's attempt has timed out. The worker then waits for the function as long as the test does."""
    event = threading.Event()
    monkeypatch.setattr(executors._InThread, "interrupt", lambda _: event.set())
    monkeypatch.setattr(attempt, "FURTHER_TIMEOUTS", 1e9)
    return event


@pytest.fixture
def report_of(nodes, serve, monkeypatch):
    monkeypatch.setattr(Lease, "is_late", lambda *_: False)  # A busy machine may need the whole timeout for the start.

    async def report(function, **options):
        (stream,), _ = serve(nodes[:1])
        stream.put("t")
        stream.queue[0].MergeFrom(ScheduledTask(is_supervised=True, retries_left=1, has_retries=True))
        async with Client(nodes[0].address) as client, Worker(client, [task(function)], **options) as worker:
            (runner,) = worker._runners
            start = runner.on_task
            runner.on_task = lambda scheduled, _, stream: start(scheduled, 0.01, stream)
            return await stream.next()

    return report


def returns_a_part():
    return 15 if task_context().is_cancelled else 40


def catches_the_heartbeats_error():
    with suppress(WorkerError):
        task_context().heartbeat()
    return 15


def raises_a_business_error():
    if task_context().is_cancelled:
        raise TaskException("aborted")


@pytest.mark.parametrize("give_up", [returns_a_part, catches_the_heartbeats_error, raises_a_business_error])
async def test_a_result_does_not_count_if_the_function_has_seen_its_timeout(report_of, timed_out, give_up):
    def copy() -> int:
        assert timed_out.wait(PATIENCE_S)
        return give_up()

    assert (await report_of(copy)).status == TASK_TIMEOUT


async def test_nor_does_that_of_an_async_function(report_of):
    async def copy() -> int:
        with suppress(asyncio.CancelledError):
            await asyncio.Event().wait()
        return returns_a_part()

    assert (await report_of(copy)).status == TASK_TIMEOUT


@pytest.mark.slow
async def test_nor_does_it_count_in_the_test_kit():
    @task(timeout=timedelta(seconds=1), retries=1)
    async def copy() -> int:
        with suppress(asyncio.CancelledError):
            await asyncio.sleep(0 if task_context().attempt_number else PATIENCE_S)
        return returns_a_part()

    cluster = Cluster(copy, retries=True)
    job = cluster.start(copy)
    cluster.skip(timedelta(minutes=1))
    assert (job.result, len(cluster.calls)) == (40, 2)


async def test_a_late_result_counts_if_only_an_interceptor_has_seen_the_timeout(report_of, timed_out):
    seen = []

    class Metrics(Interceptor):
        @contextmanager
        def around_task(self, context):
            yield
            seen.append(context.is_cancelled)

    def copy() -> int:
        assert timed_out.wait(PATIENCE_S)
        return 40

    report = await report_of(copy, interceptors=[Metrics()])
    assert (report.status, report.output.int, seen) == (TASK_SUCCESS, 40, [True])


async def test_a_function_that_has_seen_its_timeout_can_still_back_off(report_of, timed_out):
    def copy() -> None:
        assert timed_out.wait(PATIENCE_S) and task_context().is_cancelled
        raise RetryAfter(5)

    assert (await report_of(copy)).HasField("retry_after")


@pytest.mark.usefixtures("timed_out")
async def test_a_worker_can_abandon_a_hung_function_at_its_timeout(report_of):
    released = threading.Event()

    def hang() -> None:
        released.wait()

    try:
        assert (await report_of(hang, abandon_at_timeout=True)).status == TASK_TIMEOUT
    finally:
        released.set()
