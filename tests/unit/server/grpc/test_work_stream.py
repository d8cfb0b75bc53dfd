"""Konik's own streams of task workers: many reports, polls and tasks to a message."""

import asyncio

import grpc
import pytest

from konik.api.pb.enums_pb2 import TaskStatus
from konik.api.pb.ids_pb2 import TaskDefId
from konik.api.pb.task_requests_pb2 import PollTaskRequest, ReportTaskRun
from konik.api.pb.task_run_pb2 import TaskAttempt, TaskRun
from konik.api.pb.worker_pb2 import WorkRequest, WorkResponse
from konik.sdk.worker.streams import FLUSH
from konik.server.grpc import streams, work_stream
from konik.server.grpc.streams import WorkerStream
from konik.statemachine.entry import Cancellation, ok, refused
from konik.statemachine.rejection import Code
from konik.statemachine.storage.tables import task_run_key
from tests.unit.server.grpc.work_messages import WORKER, heard, message, report

pytestmark = pytest.mark.asyncio


async def opened(serving, client, *reports, polls=1):
    """A stream with its first message: the worker's side and the node's."""
    call = client.work()
    await call.write(message(*reports, polls=polls, first=True))
    await asyncio.wait_for(serving.opened.wait(), 5)
    stream = serving.streams[-1]
    await stream.until(lambda: len(stream.asked) == polls)
    await serving.until(lambda: len(serving.submitted) == len(reports))
    return call, stream


def tasks(answer):
    return [task.task_run_id.task_guid for task in answer.tasks]


async def how_it_ends(call):
    return await asyncio.wait_for(call.code(), 5)


async def test_a_worker_is_let_in_before_it_says_anything(client):
    call = client.work()
    await asyncio.wait_for(call.initial_metadata(), 5)
    call.cancel()


async def test_data_follows_the_headers_so_that_a_proxy_forwards_them(client):
    call = client.work(metadata=[FLUSH])
    assert await asyncio.wait_for(call.read(), 5) == b""
    call.cancel()


async def test_one_message_asks_for_many_tasks_and_one_brings_them(serving, client):
    call, stream = await opened(serving, client, polls=3)
    assert stream.asked == [WORKER] * 3
    for task in ("a", "b", "c"):
        stream.bring(task)
    answer = await heard(call)
    assert tasks(answer) == ["a", "b", "c"]
    assert list(answer.timeouts_s) == [60] * 3
    await stream.until(lambda: len(stream.was_written) == 3)
    assert stream.given_back == []
    call.cancel()


async def test_a_worker_that_has_lost_its_permission_gets_no_further_task(serving, client, monkeypatch):
    monkeypatch.setattr(streams, "RECHECK_SECONDS", 0)
    call, stream = await opened(serving, client, polls=2)
    serving.refusals.append(refused(Code.INTERNAL, "no verdict"))
    stream.bring("a")
    assert tasks(await heard(call)) == ["a"]
    serving.forbidden = [WORKER.SerializeToString()]
    stream.bring("b")
    assert await how_it_ends(call) is grpc.StatusCode.PERMISSION_DENIED
    assert (len(stream.was_written), len(stream.given_back)) == (1, 1)


async def test_reports_are_commands_of_their_caller(serving, client):
    call = client.work(metadata=(("tenantid", "north"),))
    await call.write(message("a", "b", first=True))
    await serving.until(lambda: len(serving.submitted) == 2)
    assert [(made.method, made.tenant) for made, _, _ in serving.submitted] == [("ReportTask", "north")] * 2
    assert [ReportTaskRun.FromString(request) for _, request, _ in serving.submitted] == [report("a"), report("b")]
    call.cancel()


async def test_fields_that_this_version_does_not_know_do_not_reach_the_log(serving, client):
    unknown = b"\xfa\x3e\x01x"
    raw = report("a").SerializeToString()
    call = client.work()
    await call.write(message(first=True) + b"\x12" + bytes([len(raw) + len(unknown)]) + raw + unknown)
    await serving.until(lambda: len(serving.submitted) == 1)
    assert serving.submitted[0][1] == raw
    call.cancel()


async def test_what_becomes_of_reports_is_said_by_their_numbers(serving, client):
    call, _ = await opened(serving, client, "a", "b", "c", polls=0)
    for (_, _, done), result in zip(
        serving.submitted, [ok(), refused(Code.NOT_FOUND, "no such attempt"), ok()], strict=True
    ):
        done(result)
    answer = await heard(call)
    assert list(answer.accepted) == [1, 3]
    assert [(each.number, each.code, each.message) for each in answer.refused] == [
        (2, grpc.StatusCode.NOT_FOUND.value[0], "no such attempt")
    ]
    call.cancel()


@pytest.mark.parametrize(
    ("reports", "applied", "messages"),
    [(5, 3, [[1], [2], [3]]), (13, 6, [[1]]), (13, 7, [[1], [2, 3, 4, 5, 6, 7]])],
)
async def test_a_stream_that_owes_many_answers_gathers_half_of_them(
    serving, client, monkeypatch, reports, applied, messages
):
    written = []

    async def write(self, message, deliveries):  # gRPC's own threads would decide when a write ends.
        written.append(list(WorkResponse.FromString(message).accepted))

    monkeypatch.setattr(work_stream, "GATHER_SECONDS_MAX", 3600.0)
    monkeypatch.setattr(WorkerStream, "write", write)
    call, _ = await opened(serving, client, *map(str, range(reports)), polls=0)
    for _, _, done in serving.submitted[:applied]:
        done(ok())
        for _ in range(10):
            await asyncio.sleep(0)
    assert written == messages
    call.cancel()


async def test_gathering_ends_after_its_time_limit(serving, client):
    call, _ = await opened(serving, client, *map(str, range(50)), polls=0)
    for number, (_, _, done) in enumerate(serving.submitted[:2], 1):
        done(ok())
        assert list((await heard(call)).accepted) == [number]
    call.cancel()


async def test_reports_are_numbered_through_all_messages_of_a_stream(serving, client):
    call, _ = await opened(serving, client, "a", polls=0)
    await call.write(message("b"))
    await serving.until(lambda: len(serving.submitted) == 2)
    serving.submitted[1][2](ok())
    assert list((await heard(call)).accepted) == [2]
    call.cancel()


async def test_outcomes_and_tasks_of_one_moment_share_a_message(serving, client):
    call, stream = await opened(serving, client, "a")
    serving.submitted[0][2](ok())
    stream.bring("b")
    answer = await heard(call)
    assert (list(answer.accepted), tasks(answer)) == ([1], ["b"])
    call.cancel()


async def test_many_large_tasks_come_in_several_messages(serving, client, monkeypatch):
    monkeypatch.setattr("konik.server.grpc.work_stream.RESPONSE_BYTES_MAX", 1)
    call, stream = await opened(serving, client, polls=2)
    stream.bring("a")
    stream.bring("b")
    assert [tasks(await heard(call)) for _ in range(2)] == [["a"], ["b"]]
    call.cancel()


async def test_polls_beyond_the_limit_are_made_as_tasks_come_and_hold_up_no_report(serving, client, monkeypatch):
    monkeypatch.setattr("konik.server.grpc.work_stream.REQUESTS_PER_STREAM_MAX", 2)
    call = client.work()
    await call.write(message(polls=3, first=True))
    await asyncio.wait_for(serving.opened.wait(), 5)
    stream = serving.streams[-1]
    await call.write(message("a"))
    await serving.until(lambda: len(serving.submitted) == 1)
    assert len(stream.asked) == 2
    stream.bring("b")
    await stream.until(lambda: len(stream.asked) == 3)
    call.cancel()


async def test_reports_beyond_the_limit_are_left_unread_until_others_are_answered(serving, client, monkeypatch):
    monkeypatch.setattr("konik.server.grpc.streams.REQUESTS_PER_STREAM_MAX", 2)
    call, _ = await opened(serving, client, "a", "b", polls=0)
    await call.write(message("c"))
    await client.call("Whoami")  # a full turn on the same connection
    assert len(serving.submitted) == 2
    serving.submitted[0][2](ok())
    await serving.until(lambda: len(serving.submitted) == 3)
    call.cancel()


async def test_a_half_closed_stream_ends_with_ok_once_its_reports_are_answered(serving, client):
    call, stream = await opened(serving, client, "a")
    await call.done_writing()
    await asyncio.wait_for(stream.closed.wait(), 5)
    assert not call.done()
    serving.submitted[0][2](ok())
    assert list((await heard(call)).accepted) == [1]
    assert await how_it_ends(call) is grpc.StatusCode.OK


async def test_a_stream_that_stays_open_ends_with_an_error_when_the_node_stops(serving, client):
    call, stream = await opened(serving, client)
    stream.end()
    assert await how_it_ends(call) is grpc.StatusCode.UNAVAILABLE
    await asyncio.wait_for(stream.closed.wait(), 5)


async def test_a_worker_that_goes_away_leaves_a_closed_stream_and_its_reports_go_on(serving, client):
    call, stream = await opened(serving, client, "a")
    call.cancel()
    await asyncio.wait_for(stream.closed.wait(), 5)
    serving.submitted[0][2](ok())
    assert stream.was_written == []


async def broken(serving, client, *reports):
    """A stream that has delivered tasks `a` and `b` before it broke."""
    call = client.work()
    await call.write(message(polls=2, first=True, held=[]))
    await asyncio.wait_for(serving.opened.wait(), 5)
    stream = serving.streams[-1]
    await stream.until(lambda: len(stream.asked) == 2)
    stream.bring("a")
    stream.bring("b")
    await stream.until(lambda: len(stream.was_written) == 2)
    if reports:
        await call.write(message(*reports))
        await serving.until(lambda: len(serving.submitted) == len(reports))
    call.cancel()
    return stream


async def test_what_was_lost_on_a_stream_that_broke_is_handed_back_at_once(serving, client):
    await broken(serving, client)
    again = client.work()
    await again.write(message(first=True, held=["b"]))
    await serving.until(lambda: len(serving.submitted) == 1)
    lost = ReportTaskRun.FromString(serving.submitted[0][1])
    assert (lost.task_run_id.task_guid, lost.status) == ("a", TaskStatus.TASK_PENDING)
    again.cancel()
    once_more = client.work()
    await once_more.write(message(first=True, held=[]))
    await serving.until(lambda: len(serving.submitted) == 2)
    assert ReportTaskRun.FromString(serving.submitted[1][1]).task_run_id.task_guid == "b"
    once_more.cancel()


@pytest.mark.parametrize("held", [None, ["a", "b"]])
async def test_what_a_worker_has_stays_with_it(serving, client, held):
    await broken(serving, client)
    again = client.work()
    await again.write(message("c", first=True, held=held))
    await serving.until(lambda: bool(serving.submitted))
    assert [ReportTaskRun.FromString(made[1]).task_run_id.task_guid for made in serving.submitted] == ["c"]
    again.cancel()


async def test_an_attempt_that_was_given_back_unwritten_is_not_handed_back_again(serving, client, monkeypatch):
    """It keeps its number, so another worker may be running it."""
    monkeypatch.setattr(streams, "RECHECK_SECONDS", 0)
    call = client.work()
    await call.write(message(polls=1, first=True, held=[]))
    await asyncio.wait_for(serving.opened.wait(), 5)
    stream = serving.streams[-1]
    await stream.until(lambda: stream.asked)
    serving.forbidden = [WORKER.SerializeToString()]
    stream.bring("a")
    assert await how_it_ends(call) is grpc.StatusCode.PERMISSION_DENIED and stream.given_back
    serving.forbidden = []
    again = client.work()
    await again.write(message("c", first=True, held=[]))
    await serving.until(lambda: bool(serving.submitted))
    assert [ReportTaskRun.FromString(made[1]).task_run_id.task_guid for made in serving.submitted] == ["c"]
    again.cancel()


def cancel(serving, task, worker="worker", task_def="greet", tenant="default"):
    """Cancels a running task, as the state machine does."""
    id = report(task).task_run_id
    attempts = [TaskAttempt(task_worker_id=worker)]
    stored = TaskRun(id=id, task_def_id=TaskDefId(name=task_def), attempts=attempts, cancelled=True)
    serving.state.put(task_run_key(tenant, id), stored.SerializeToString())
    serving.cancellations.on_cancellation(Cancellation(tenant, id.SerializeToString(), 0))


def cancelled(answer):
    return [each.task_run_id.task_guid for each in answer.cancelled]


async def test_a_worker_hears_only_of_its_own_cancelled_attempts(serving, client):
    call, _ = await opened(serving, client)
    cancel(serving, "a", worker="another")
    cancel(serving, "b", task_def="another")
    cancel(serving, "c", tenant="another")
    cancel(serving, "d")
    assert cancelled(await heard(call)) == ["d"]
    call.cancel()


async def test_a_worker_that_reconnects_hears_of_the_cancellations_that_it_has_missed(serving, client):
    cancel(serving, "a")
    cancel(serving, "b", task_def="another")
    call = client.work()
    await call.write(message(first=True, held=["a", "b", "unknown"]))
    assert cancelled(await heard(call)) == ["a"]
    call.cancel()


async def test_a_cancellation_does_not_overtake_its_task(serving, client, monkeypatch):
    monkeypatch.setattr(work_stream, "RESPONSE_BYTES_MAX", 1)
    call, stream = await opened(serving, client, polls=2)
    stream.bring("a")
    stream.bring("b")
    cancel(serving, "b")
    answers = [await heard(call) for _ in range(3)]
    assert [(tasks(each), cancelled(each)) for each in answers] == [(["a"], []), (["b"], []), ([], ["b"])]
    call.cancel()


async def test_what_was_reported_is_not_lost(serving, client):
    await broken(serving, client, "a", "b")
    again = client.work()
    await again.write(message("c", first=True, held=[]))
    await serving.until(lambda: len(serving.submitted) == 3)
    assert ReportTaskRun.FromString(serving.submitted[2][1]).task_run_id.task_guid == "c"
    again.cancel()


async def test_what_is_on_its_way_on_a_half_closed_stream_is_not_lost(serving, client):
    leaving = client.work()
    await leaving.write(message("x", polls=1, first=True, held=[]))  # nobody answers that report
    await asyncio.wait_for(serving.opened.wait(), 5)
    stream = serving.streams[-1]
    await stream.until(lambda: len(stream.asked) == 1)
    stream.bring("a")
    await stream.until(lambda: len(stream.was_written) == 1)
    await leaving.done_writing()
    await asyncio.wait_for(stream.closed.wait(), 5)
    again = client.work()
    await again.write(message("c", first=True, held=[]))
    await serving.until(lambda: len(serving.submitted) == 2)
    assert [ReportTaskRun.FromString(made[1]).task_run_id.task_guid for made in serving.submitted] == ["x", "c"]
    again.cancel()


@pytest.mark.parametrize(
    ("messages", "why"),
    [
        ([b"\xff\xff\xff"], "cannot be read as WorkRequest"),
        ([message(polls=1)], "the first message"),
        ([message(first=True), message(first=True)], "allowed only in the first message of a stream"),
        ([message(first=True), message(held=[])], "`held` is allowed only in the first message"),
        ([message(*["a"] * 1_001, first=True)], "WorkRequest.reports has 1,001 items; the limit is 1,000"),
        ([WorkRequest(worker=PollTaskRequest(client_id="w" * 501)).SerializeToString()], "500 at most"),
    ],
)
async def test_a_message_that_makes_no_sense_ends_the_stream(serving, client, messages, why):
    call = client.work()
    for raw in messages:
        await call.write(raw)
    assert await how_it_ends(call) is grpc.StatusCode.INVALID_ARGUMENT
    assert why in await call.details()
    assert serving.submitted == []


async def test_an_oversized_report_is_submitted_as_a_failure_and_its_stream_continues(serving, client):
    call, _ = await opened(serving, client)
    oversized = report("a")
    oversized.output.str = "x" * 11_000_000
    await call.write(WorkRequest(reports=[oversized, report("b")]).SerializeToString())
    await serving.until(lambda: len(serving.submitted) == 2)
    first, second = (ReportTaskRun.FromString(made[1]) for made in serving.submitted)
    assert (first.status, first.task_run_id) == (TaskStatus.TASK_OUTPUT_SERDE_ERROR, oversized.task_run_id)
    assert first.ByteSize() < 1_000 and second == report("b")
    call.cancel()


@pytest.mark.parametrize("denied", ["PollTask", "ReportTask"])
async def test_who_may_not_both_poll_and_report_gets_no_stream(serving, client, monkeypatch, denied):
    def authorise(method, tenant, principal, request):
        assert request is None, "what the worker will ask for is not known yet"
        return refused(Code.PERMISSION_DENIED, "no") if method == denied else None

    monkeypatch.setattr(serving, "authorise", authorise)
    assert await how_it_ends(client.work()) is grpc.StatusCode.PERMISSION_DENIED
    assert serving.streams == []


async def test_a_worker_gets_no_tasks_of_a_kind_that_it_may_not_have(serving, client):
    serving.forbidden = [WORKER.SerializeToString()]
    call = client.work()
    await call.write(message(polls=1, first=True))
    assert await how_it_ends(call) is grpc.StatusCode.PERMISSION_DENIED
    assert serving.streams[0].asked == []


async def test_a_report_that_its_worker_may_not_make_is_refused_by_itself(serving, client):
    serving.forbidden = [b"", report("theirs").SerializeToString()]  # ACLs for single names cover no empty report
    call = client.work()
    await call.write(message("theirs", "mine", first=True))
    answer = await heard(call)
    assert [(refusal.number, refusal.code) for refusal in answer.refused] == [(1, Code.PERMISSION_DENIED)]
    assert [ReportTaskRun.FromString(request) for _, request, _ in serving.submitted] == [report("mine")]
    call.cancel()
