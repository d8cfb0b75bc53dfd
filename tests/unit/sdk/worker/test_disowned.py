"""A worker disowns only the attempts that it has never had, and never starts one that it has disowned."""

import asyncio

import grpc
import pytest

from konik.api.pb.enums_pb2 import TASK_PENDING, TASK_SUCCESS, TASK_TIMEOUT
from konik.api.pb.worker_pb2 import WorkResponse
from konik.sdk import Client, Worker, task
from tests.polling import until

pytestmark = pytest.mark.asyncio


@task
async def quick() -> None:
    pass


def named(*guids):
    return [{"task_run_id": {"task_guid": guid}} for guid in guids]


def expected(*guids, **more):
    return WorkResponse(expected=named(*guids), worker=b"w", **more)


async def heard(stream):
    report = await stream.next()
    return report.task_run_id.task_guid, report.status, report.disowned_by


async def test_an_attempt_that_arrives_after_it_was_disowned_is_handed_back_and_its_replacement_runs(nodes, serve):
    (asking, slow), _ = serve(nodes[:2])
    async with Client(nodes[0].address) as client, Worker(client, [quick], concurrency=2):
        asking.notify(expected("late"))
        assert await heard(asking) == ("late", TASK_PENDING, b"w")
        slow.put("late")
        slow.put("late", attempt=1)
        assert [await heard(slow), await heard(slow)] == [("late", TASK_PENDING, b""), ("late", TASK_SUCCESS, b"")]


async def test_a_running_attempt_is_not_disowned(nodes, serve):
    (stream,), _ = serve(nodes[:1])
    started, released = asyncio.Event(), asyncio.Event()

    @task
    async def long() -> None:
        started.set()
        await released.wait()

    async with Client(nodes[0].address) as client, Worker(client, [long]):
        stream.put("running")
        await started.wait()
        stream.notify(expected("running", "lost"))
        first = await heard(stream)
        released.set()
        assert [first, await heard(stream)] == [("lost", TASK_PENDING, b"w"), ("running", TASK_SUCCESS, b"")]


async def test_an_attempt_whose_report_is_stuck_on_another_stream_is_not_disowned(nodes, serve):
    (asking, silent), _ = serve(nodes[:2])
    silent.silent = True
    async with Client(nodes[0].address) as client, Worker(client, [quick]):
        silent.put("done")
        await silent.next()
        asking.notify(expected("done", "lost"))
        first = await heard(asking)
        silent.notify(WorkResponse(accepted=[1]))
    assert first == ("lost", TASK_PENDING, b"w")


async def test_an_attempt_whose_report_was_given_up_is_not_disowned(nodes, serve, caplog):
    async def refuse(request, context):
        await context.abort(grpc.StatusCode.PERMISSION_DENIED, "not now")

    (stream,), _ = serve(nodes[:1])
    stream.code = grpc.StatusCode.PERMISSION_DENIED
    nodes[0].answers["ReportTask"] = refuse
    async with Client(nodes[0].address) as client, Worker(client, [quick]) as worker:
        stream.put("done")
        await until(lambda: "could not be reported" in caplog.text and not worker._pending())
        stream.code = None
        stream.notify(expected("done", "lost"))
        assert await heard(stream) == ("lost", TASK_PENDING, b"w")


async def test_a_refused_disowning_is_sent_by_a_call(nodes, serve):
    (stream,), (calls,) = serve(nodes[:1])
    stream.code = grpc.StatusCode.UNAVAILABLE
    async with Client(nodes[0].address) as client, Worker(client, [quick]):
        stream.notify(expected("lost"))
        assert await heard(calls) == ("lost", TASK_PENDING, b"w")


async def test_an_overdue_attempt_times_out_only_if_the_cluster_cannot_take_it_back(nodes, serve):
    (stream,), _ = serve(nodes[:1])
    async with Client(nodes[0].address) as client, Worker(client, [quick]):
        stream.notify(expected("asked", overdue=named("asked", "unasked")))
        reports = [await heard(stream), await heard(stream)]
    assert reports == [("asked", TASK_PENDING, b"w"), ("unasked", TASK_TIMEOUT, b"")]
