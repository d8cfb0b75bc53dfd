"""A worker against nodes that hand out tasks, die and come back."""

import asyncio
import threading
import time
from typing import Any
from urllib.error import HTTPError
from urllib.request import urlopen

import grpc
import pytest

from konik.api.pb.enums_pb2 import TaskStatus
from konik.api.pb.metadata_requests_pb2 import PutTaskDefRequest
from konik.api.pb.task_requests_pb2 import LHHostInfo, RegisterTaskWorkerResponse, ReportTaskRun
from konik.sdk import Client, Worker, WorkerError, task, task_context
from konik.sdk.errors import WorkflowError
from konik.sdk.language.tasks import Task
from konik.sdk.worker.reporter import REPORT_S_MIN
from tests.ports import free_ports
from tests.unit.sdk.conftest import FakeClock, Node, Serve, throttle

pytestmark = pytest.mark.asyncio
PATIENCE_S = 10


@task
async def double(x: int) -> int:
    return 2 * x


async def test_a_worker_registers_its_tasks_and_polls_every_node_that_is_named(nodes: list[Node], serve: Serve) -> None:
    streams, _ = serve(nodes)
    async with Client(nodes[0].address) as client, Worker(client, [double], worker_id="me", version="7"):
        for stream in streams:
            await asyncio.wait_for(stream.polled.wait(), PATIENCE_S)
        assert PutTaskDefRequest.FromString(nodes[0].named("PutTaskDef")[0][1]).name == "double"
        first = streams[2].messages[0]
        assert [each.task_def for each in first.tasks.queues] == ["double"]
        assert (first.worker.client_id, first.worker.task_worker_version) == ("me", "7")
        assert set(client.servers.addresses) == {node.address for node in nodes}


async def test_a_task_is_reported_to_the_node_that_gave_it(nodes: list[Node], serve: Serve) -> None:
    streams, _ = serve(nodes)
    async with Client(nodes[0].address) as client, Worker(client, [double]):
        streams[2].put("t", 21, attempt=1)
        report = await streams[2].next()
        assert (report.task_run_id.task_guid, report.attempt_number) == ("t", 1)
        assert (report.status, report.output.int) == (TaskStatus.TASK_SUCCESS, 42)


async def test_a_report_that_is_refused_on_the_stream_is_made_as_a_call_of_its_own(
    nodes: list[Node], serve: Serve
) -> None:
    streams, reports = serve(nodes)
    streams[1].code = grpc.StatusCode.UNAVAILABLE
    async with Client(nodes[0].address) as client, Worker(client, [double]):
        streams[1].put("t", 1)
        assert (await reports[1].next()).task_run_id.task_guid == "t"


async def test_a_report_whose_stream_breaks_before_it_is_answered_is_made_as_a_call_of_its_own(
    nodes: list[Node], serve: Serve
) -> None:
    streams, reports = serve(nodes[:2])
    streams[0].silent = True
    async with Client([node.address for node in nodes[:2]]) as client, Worker(client, [double]):
        streams[0].put("t", 1)
        await streams[0].next()
        await nodes[0].stop()
        assert (await reports[1].next()).task_run_id.task_guid == "t"


async def test_a_report_that_the_cluster_refuses_is_replaced_by_its_reason(nodes: list[Node], serve: Serve) -> None:
    streams, reports = serve(nodes[:1])
    streams[0].code = grpc.StatusCode.INVALID_ARGUMENT

    async def only_failures(request: bytes, context: Any) -> bytes:
        if ReportTaskRun.FromString(request).HasField("output"):
            await context.abort(grpc.StatusCode.INVALID_ARGUMENT, "nothing as odd as that")
        return await reports[0](request, context)

    nodes[0].answers["ReportTask"] = only_failures
    async with Client(nodes[0].address) as client, Worker(client, [double]):
        streams[0].put("t", 1)
        report = await reports[0].next()
        assert (report.task_run_id.task_guid, report.status) == ("t", TaskStatus.TASK_FAILED)
        assert "nothing as odd as that" in report.error.message


async def test_a_report_is_delivered_however_long_a_quota_holds_it_back(
    nodes: list[Node], serve: Serve, clock: FakeClock
) -> None:
    streams, reports = serve(nodes[:1])
    streams[0].code, streams[0].timeout_s = grpc.StatusCode.RESOURCE_EXHAUSTED, 24 * 3600
    times = list[float]()

    async def throttled(request: bytes, context: Any) -> bytes:
        if ReportTaskRun.FromString(request).status == TaskStatus.TASK_RUNNING:  # The worker confirms the attempt.
            return b""
        times.append(clock.now)
        return await (reports[0](request, context) if clock.now > times[0] + 2 * REPORT_S_MIN else throttle(context))

    nodes[0].answers["ReportTask"] = throttled
    async with Client(nodes[0].address, clock=clock) as client, Worker(client, [double]):
        streams[0].put("t", 4)
        report = await reports[0].next()
        assert (report.status, report.output.int) == (TaskStatus.TASK_SUCCESS, 8)


async def test_a_report_fails_over_under_the_same_request_id(nodes: list[Node], serve: Serve) -> None:
    streams, reports = serve(nodes)

    async def down(request: bytes, context: Any) -> bytes:
        await context.abort(grpc.StatusCode.UNAVAILABLE, "no leader")
        raise AssertionError

    streams[1].code = grpc.StatusCode.UNAVAILABLE
    nodes[1].answers["ReportTask"] = down
    async with Client([node.address for node in nodes]) as client, Worker(client, [double]):
        streams[1].put("t", 1)
        assert (await reports[2].next()).task_run_id.task_guid == "t"
        ids = [node.named("ReportTask")[0][2]["konik-request-id"] for node in nodes[1:]]
        assert ids[0] == ids[1]


async def test_the_slots_are_shared_by_the_nodes_that_are_up(nodes: list[Node], serve: Serve) -> None:
    all_at_work = asyncio.Barrier(5)

    @task
    async def meet() -> None:
        await all_at_work.wait()

    streams, _ = serve(nodes[:2])
    async with Client(nodes[0].address) as client, Worker(client, [meet], concurrency=5):
        await asyncio.wait_for(streams[0].polled.wait(), PATIENCE_S)
        await asyncio.wait_for(streams[1].polled.wait(), PATIENCE_S)
        assert sorted(stream.polls for stream in streams) == [2, 3]
        await nodes[1].stop()
        for number in range(5):
            streams[0].put(f"t{number}")
        assert [(await streams[0].next()).status for _ in range(5)] == [TaskStatus.TASK_SUCCESS] * 5


async def test_a_stream_is_opened_again_when_its_node_is_back_and_the_others_go_on(
    nodes: list[Node], serve: Serve
) -> None:
    streams, _ = serve(nodes[:2])
    async with Client(nodes[0].address) as client, Worker(client, [double]):
        await asyncio.wait_for(streams[1].polled.wait(), PATIENCE_S)
        await nodes[1].stop()
        streams[0].put("meanwhile", 1)
        assert (await streams[0].next()).task_run_id.task_guid == "meanwhile"
        streams[1].polled.clear()
        streams[1].opened.clear()
        await nodes[1].start()
        await asyncio.wait_for(streams[1].opened.wait(), PATIENCE_S)
        async with asyncio.timeout(PATIENCE_S):
            while not streams[1].polled.is_set():  # The worker learns a little later that the stream is open.
                streams[0].put("frees a slot", 1)
                await streams[0].next()
        streams[1].put("after", 1)
        assert (await streams[1].next()).task_run_id.task_guid == "after"


async def test_a_stream_that_ends_without_an_error_is_opened_again(nodes: list[Node], serve: Serve) -> None:
    streams, _ = serve(nodes[:1])
    first = asyncio.Event()

    async def ends_once(requests: Any, context: Any) -> None:
        if first.is_set():
            await streams[0].serve(requests, context)
        first.set()

    nodes[0].streams["Work"] = ends_once
    async with Client(nodes[0].address) as client, Worker(client, [double]):
        streams[0].put("t", 1)
        await streams[0].next()


async def test_no_more_attempts_run_at_once_than_there_are_slots(nodes: list[Node], serve: Serve) -> None:
    at_work, most, go = 0, 0, asyncio.Event()

    @task
    async def slow() -> None:
        nonlocal at_work, most
        at_work += 1
        most = max(most, at_work)
        await go.wait()
        at_work -= 1

    streams, _ = serve(nodes)
    streams[1].queue = streams[2].queue = streams[0].queue
    for number in range(6):
        streams[0].put(f"t{number}")
    async with Client(nodes[0].address) as client, Worker(client, [slow], concurrency=2):
        async with asyncio.timeout(PATIENCE_S):
            while at_work < 2:
                await asyncio.sleep(0)
            while not all(stream.messages for stream in streams):
                await asyncio.sleep(0.001)
            go.set()
            while sum(stream.reports.qsize() for stream in streams) < 6:
                await asyncio.sleep(0.001)
        assert most == 2


told = threading.Event()


@task
def goes_on() -> None:
    try:
        while True:
            time.sleep(0.001)
            task_context().heartbeat()
    except WorkerError:
        told.set()
        raise


@task
async def goes_on_async() -> None:
    while True:
        task_context().heartbeat()
        await asyncio.sleep(0.001)


@pytest.mark.parametrize("target", [goes_on, goes_on_async], ids=["def", "async def"])
async def test_a_task_that_sends_heartbeats_ends_when_its_attempt_is_over(
    nodes: list[Node], serve: Serve, target: Task[Any]
) -> None:
    beats = 0

    async def answer(request: bytes, context: Any) -> bytes:
        nonlocal beats
        beats += ReportTaskRun.FromString(request).status == TaskStatus.TASK_RUNNING
        if beats == 3:
            await context.abort(grpc.StatusCode.FAILED_PRECONDITION, "its run was deleted")
        return b""

    streams, _ = serve(nodes[:1])
    streams[0].timeout_s = 1
    nodes[0].answers["ReportTask"] = answer
    told.clear()
    async with Client(nodes[0].address) as client, Worker(client, [target]):
        streams[0].put("t1")
        report = await asyncio.wait_for(streams[0].reports.get(), PATIENCE_S)
        assert report.error.message == "its run was deleted"
        assert target.is_async or await asyncio.to_thread(told.wait, PATIENCE_S)
        assert beats == 3


async def test_a_report_and_the_poll_for_the_next_task_leave_in_one_message(nodes: list[Node], serve: Serve) -> None:
    @task
    async def quick() -> None:
        pass

    streams, _ = serve(nodes)
    async with Client(nodes[0].address) as client, Worker(client, [quick], concurrency=8):
        async with asyncio.timeout(PATIENCE_S):
            while sum(stream.polls for stream in streams) < 8:
                await asyncio.sleep(0.001)
            for number in range(30):
                stream = streams[number % 3]
                stream.put(f"t{number}")
                await stream.reports.get()
        reporting = [message for stream in streams for message in stream.messages if message.reports]
        assert [len(message.reports) for message in reporting] == [len(message.shared_polls) for message in reporting]


async def test_a_failing_heartbeat_stops_no_polling(nodes: list[Node], clock: FakeClock, serve: Serve) -> None:
    streams, _ = serve(nodes[:1])
    beats = 0
    good = nodes[0].answers["RegisterTaskWorker"]

    async def once(request: bytes, context: Any) -> bytes:
        nonlocal beats
        beats += 1
        if beats == 1:
            return await good(request, context)
        await context.abort(grpc.StatusCode.INTERNAL, "broken")
        raise AssertionError

    nodes[0].answers["RegisterTaskWorker"] = once
    async with Client(nodes[0].address, clock=clock) as client, Worker(client, [double]) as worker:
        while beats < 3:
            await asyncio.sleep(0.001)
        streams[0].put("t", 1)
        await streams[0].next()
        assert worker.polled() == {"double": [nodes[0].address]}


async def test_a_node_that_is_no_longer_named_is_left(nodes: list[Node], clock: FakeClock, serve: Serve) -> None:
    streams, _ = serve(nodes[:2])
    named = [nodes[:2], nodes[:1]]

    async def heartbeat(request: bytes, context: Any) -> bytes:
        if len(named) == 1:
            await streams[1].polled.wait()
        hosts = [
            LHHostInfo(host="127.0.0.1", port=int(node.address.split(":")[1]))
            for node in (named.pop(0) if len(named) > 1 else named[0])
        ]
        return RegisterTaskWorkerResponse(your_hosts=hosts).SerializeToString()

    nodes[0].answers["RegisterTaskWorker"] = heartbeat
    async with Client(nodes[0].address, clock=clock) as client, Worker(client, [double]):
        await asyncio.wait_for(streams[1].polled.wait(), PATIENCE_S)
        await asyncio.wait_for(streams[1].ended.wait(), PATIENCE_S)


def plain() -> None: ...


@task(name="double")
def another() -> None: ...


@pytest.mark.parametrize(
    ("tasks", "options", "advice"),
    [
        ([], {}, "name some"),
        (double, {}, "takes a list"),
        ([plain], {}, "plain is a plain function; write @task above"),
        (["double"], {}, "'double' is not a task"),
        ([double, another], {}, "two tasks named double"),
        ([double], {"concurrency": 0}, "must be at least 1"),
    ],
    ids=["no task", "not in a list", "without @task", "a name", "the same name twice", "no slot"],
)
async def test_a_worker_that_could_do_nothing_says_what_to_write_instead(tasks: Any, options: Any, advice: str) -> None:
    async with Client() as client:
        with pytest.raises(WorkerError, match=advice):
            Worker(client, tasks, **options)


async def test_a_worker_without_a_client_says_how_to_make_one() -> None:
    with pytest.raises(WorkerError, match=r"write Worker\(Client\("):
        Worker("localhost:2023", [double])  # type: ignore[arg-type]  # as users do


async def test_an_async_task_that_blocks_the_event_loop_is_noticed(
    nodes: list[Node], serve: Serve, monkeypatch: pytest.MonkeyPatch, caplog: pytest.LogCaptureFixture
) -> None:
    monkeypatch.setattr("konik.sdk.worker.loop_watch.LOOP_CHECK_S", 0.01)
    monkeypatch.setattr("konik.sdk.worker.loop_watch.BLOCKED_S", 0.05)
    over = threading.Event()

    @task
    async def computes() -> None:
        over.wait(0.1)

    streams, _ = serve(nodes[:1])
    async with Client(nodes[0].address) as client, Worker(client, [computes]):
        for guid in ("once", "twice"):
            streams[0].put(guid)
            await streams[0].next()
            await asyncio.sleep(0.02)
        (warning,) = [each for each in caplog.messages if "event loop was blocked" in each]
        assert "perhaps by computes" in warning and "write a blocking task with `def`" in warning


async def test_others_read_how_a_worker_is(nodes: list[Node], serve: Serve) -> None:
    streams, _ = serve(nodes[:1])
    [port] = free_ports(1)

    def page(name: str) -> tuple[int, str]:
        try:
            with urlopen(f"http://127.0.0.1:{port}/{name}") as answer:
                return answer.status, answer.read().decode()
        except HTTPError as error:
            return error.code, error.read().decode()

    async with Client(nodes[0].address) as client:
        worker = Worker(client, [double], port=port)
        running = asyncio.create_task(worker.run())
        await asyncio.wait_for(streams[0].polled.wait(), PATIENCE_S)
        assert await asyncio.to_thread(page, "ready") == (200, "ready\n")
        streams[0].put("t", 1)
        await streams[0].next()
        assert (
            'konik_worker_attempts_total{status="TASK_SUCCESS",task="double"}'
            in (await asyncio.to_thread(page, "metrics"))[1]
        )
        await nodes[0].stop()
        while worker.is_ready:
            await asyncio.sleep(0)
        assert await asyncio.to_thread(page, "ready") == (503, "no node can give it work\n")
        assert (await asyncio.to_thread(page, "else"))[0] == 404
        worker.stop()
        await running


async def test_a_worker_refuses_more_queues_than_a_stream_takes(client: Client) -> None:
    queues = [f"q{number}" for number in range(2_001)]
    Worker(client, [double], queues=queues[1:])
    with pytest.raises(WorkerError, match="2,001 pairs of a task and a queue.*among several workers"):
        Worker(client, [double], queues=queues)


async def test_a_worker_refuses_littlehorse(nodes: list[Node], client: Client) -> None:
    with pytest.raises(WorkflowError, match="a Worker needs Konik 0.8 or later"):
        await Worker(client, [double]).register()
    assert not any(node.named("PutTaskDef") for node in nodes)
