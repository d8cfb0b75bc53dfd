"""Streams of task workers: how tasks get onto them, and how they end."""

import asyncio
from types import SimpleNamespace

import grpc
import pytest

from konik.api.pb.ids_pb2 import TaskDefId
from konik.api.pb.task_requests_pb2 import PollTaskRequest, PollTaskResponse, ReportTaskRun
from konik.cluster.tickets import standby
from konik.statemachine.entry import Delivery, refused
from konik.statemachine.rejection import Code
from tests.polling import until
from tests.unit.server.conftest import task_in

pytestmark = pytest.mark.asyncio

REQUEST = PollTaskRequest(client_id="worker").SerializeToString()


async def opened(serving, client):
    """A stream on which one task was asked for: the worker's side and the node's."""
    call = client.poll()
    await call.write(REQUEST)
    await asyncio.wait_for(serving.opened.wait(), 5)
    stream = serving.streams[-1]
    await stream.until(lambda: len(stream.asked) == 1)
    return call, stream


async def how_it_ends(call):
    return await asyncio.wait_for(call.code(), 5)


async def test_a_task_that_comes_is_written_and_then_said_to_be(serving, client):
    call, stream = await opened(serving, client)
    assert stream.asked[0].client_id == "worker"
    stream.bring("task")
    assert task_in(await call.read()) == "task"
    await stream.until(lambda: len(stream.was_written) == 1)
    assert stream.given_back == []
    call.cancel()


async def test_a_stream_continues_at_its_new_source_after_the_first_split(serving, client):
    call, stream = await opened(serving, client)
    await call.write(REQUEST)
    await stream.until(lambda: len(stream.asked) == 2)
    serving.opened.clear()
    stream.is_superseded = True
    stream.bring("before")
    await asyncio.wait_for(serving.opened.wait(), 5)
    assert len(serving.streams[1].asked) == 1
    serving.streams[1].bring("after")
    assert [task_in(await call.read()) for _ in range(2)] == ["before", "after"]
    call.cancel()


async def test_tasks_come_in_order(serving, client):
    call, stream = await opened(serving, client)
    for number in range(20):
        stream.bring(f"task-{number}")
    assert [task_in(await call.read()) for _ in range(20)] == [f"task-{number}" for number in range(20)]
    call.cancel()


async def test_a_half_closed_stream_ends_as_if_its_worker_had_cancelled_it(serving, client):
    call, stream = await opened(serving, client)
    await call.done_writing()
    assert await how_it_ends(call) is grpc.StatusCode.CANCELLED
    await asyncio.wait_for(stream.closed.wait(), 5)


async def test_what_has_come_is_written_before_a_half_closed_stream_ends(serving, client):
    call, stream = await opened(serving, client)
    stream.bring("task")
    await call.done_writing()
    assert task_in(await call.read()) == "task"
    assert await how_it_ends(call) is grpc.StatusCode.CANCELLED


async def test_a_stream_that_stays_open_ends_with_an_error_when_the_node_stops(serving, client):
    call, stream = await opened(serving, client)
    stream.end()
    assert await how_it_ends(call) is grpc.StatusCode.UNAVAILABLE
    await asyncio.wait_for(stream.closed.wait(), 5)


async def test_a_stream_whose_task_cannot_be_written_ends_with_internal(serving, client, monkeypatch):
    call, stream = await opened(serving, client)

    def broken(_: Delivery) -> bytes:
        raise KeyError("a defect")

    monkeypatch.setattr(Delivery, "response", broken)
    stream.bring("task")
    assert await how_it_ends(call) is grpc.StatusCode.INTERNAL
    await asyncio.wait_for(stream.closed.wait(), 5)


async def test_a_worker_that_goes_away_leaves_a_closed_stream(serving, client):
    call, stream = await opened(serving, client)
    call.cancel()
    await asyncio.wait_for(stream.closed.wait(), 5)
    assert stream.was_written == []


async def test_a_request_that_cannot_be_read_ends_the_stream(serving, client):
    call, stream = await opened(serving, client)
    await call.write(b"\xff\xff\xff")
    assert await how_it_ends(call) is grpc.StatusCode.INVALID_ARGUMENT
    await asyncio.wait_for(stream.closed.wait(), 5)


@pytest.mark.parametrize(
    "request_",
    [
        PollTaskRequest(client_id="w" * 501),
        PollTaskRequest(client_id="w", task_worker_version="ä" * 251),
        PollTaskRequest(client_id="w", task_def_id=TaskDefId(name="t" * 501)),
    ],
)
async def test_a_request_with_a_text_that_is_too_long_ends_the_stream_and_asks_for_nothing(serving, client, request_):
    call, stream = await opened(serving, client)
    await call.write(request_.SerializeToString())
    assert await how_it_ends(call) is grpc.StatusCode.INVALID_ARGUMENT
    assert "500 at most" in await call.details()
    assert len(stream.asked) == 1


async def test_who_may_not_poll_gets_no_stream(serving, client):
    serving.refusals.extend([refused(Code.PERMISSION_DENIED, "no")] * 2)
    call = client.poll()
    assert await how_it_ends(call) is grpc.StatusCode.PERMISSION_DENIED
    assert serving.streams == []


async def test_a_stream_ends_when_it_is_asked_for_a_task_that_its_worker_may_not_have(serving, client):
    call, stream = await opened(serving, client)
    other = PollTaskRequest(client_id="worker", task_def_id=TaskDefId(name="theirs")).SerializeToString()
    serving.forbidden = [other]
    await call.write(REQUEST)
    await call.write(other)
    assert await how_it_ends(call) is grpc.StatusCode.PERMISSION_DENIED
    assert len(stream.asked) == 2


async def test_requests_beyond_the_limit_wait_until_there_is_room(serving, client, monkeypatch):
    monkeypatch.setattr("konik.server.grpc.streams.REQUESTS_PER_STREAM_MAX", 2)
    call, stream = await opened(serving, client)
    for _ in range(3):
        await call.write(REQUEST)
    await stream.until(lambda: len(stream.asked) == 2)
    stream.bring("task")
    assert task_in(await call.read()) == "task"
    await stream.until(lambda: len(stream.asked) == 3)
    assert stream.outstanding == 2
    call.cancel()


async def test_the_stream_belongs_to_the_tenant_of_its_caller(serving, client):
    call = client.channel.stream_stream("/littlehorse.LittleHorse/PollTask")(metadata=(("tenantid", "north"),))
    await call.write(REQUEST)
    await asyncio.wait_for(serving.opened.wait(), 5)
    assert serving.streams[0].tenant == "north"
    call.cancel()


async def test_an_unexpected_error_ends_the_stream_and_shows_nothing_of_itself(serving, client, monkeypatch):
    def fail(tenant, ready):
        raise RuntimeError("secret detail")

    monkeypatch.setattr(serving, "open", fail)
    call = client.poll()
    assert await how_it_ends(call) is grpc.StatusCode.INTERNAL
    assert "secret" not in await call.details()


async def test_a_silent_worker_gets_one_trial_and_its_other_polls_wait_for_the_report(serving, client, monkeypatch):
    serving.heartbeat, watches = ("lost", 1_000), []
    monkeypatch.setattr(standby, "CHECK_SECONDS", 0.01)
    monkeypatch.setattr(standby, "TRIAL_WAIT_SECONDS", 0)
    serving.backlogs = SimpleNamespace(watch=watches.append, forget=watches.remove)
    call = client.poll()
    for _ in range(2):
        await call.write(REQUEST)
    await until(lambda: watches and not serving.streams[0].asked)
    stream = serving.streams[0]
    watches[0].report(2)
    await stream.until(lambda: len(stream.asked) == 2)
    stream.bring("trial")
    stream.bring("second")
    trial = PollTaskResponse.FromString(await call.read()).result
    await until(lambda: stream.given_back and not stream.outstanding)
    await client.call("ReportTask", ReportTaskRun(task_run_id=trial.task_run_id).SerializeToString())
    await stream.until(lambda: stream.outstanding == 1)
    call.cancel()
