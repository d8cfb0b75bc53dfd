"""How `result()` waits when nodes fail, or the server is LittleHorse."""

import asyncio
import pickle
import threading
from datetime import date, timedelta

import grpc
import pytest

from konik.api.pb.enums_pb2 import COMPLETED, RUNNING
from konik.api.pb.ids_pb2 import WfRunId
from konik.api.pb.wf_run_pb2 import WfRun
from konik.sdk import (
    NotFound,
    Request,
    Run,
    SyncClient,
    Unavailable,
    ValueConversionError,
    WorkflowError,
    WorkflowEvent,
    workflow,
)

pytestmark = pytest.mark.asyncio


@workflow
def answer() -> int:
    return 42


@workflow
def other() -> int:
    return 0


def started_run(client):
    """A handle as `start` returns it."""
    return Run(client, WfRunId(id="a"), int, answer)


def in_turn(*outcomes):
    """An RPC that gives these run statuses or gRPC codes in turn, and then repeats the last one."""
    left = list(outcomes)

    async def rpc(request, context):
        outcome = left.pop(0) if len(left) > 1 else left[0]
        if isinstance(outcome, grpc.StatusCode):
            await context.abort(outcome, "refused")
        threads = [{"output": {"int": 42}}]
        run = WfRun(id={"id": "a"}, status=outcome, wf_spec_id={"name": "answer"}, thread_runs=threads)
        return run.SerializeToString()

    return rpc


async def test_one_call_waits_for_the_result_and_moves_on_from_a_failed_node(nodes, client):
    nodes[0].answers["AwaitWfRun"] = in_turn(grpc.StatusCode.UNAVAILABLE)
    nodes[1].answers["AwaitWfRun"] = in_turn(COMPLETED)
    assert await started_run(client).result() == 42
    assert [name for node in nodes for name, *_ in node.calls] == ["AwaitWfRun"] * 2


async def test_littlehorse_is_polled(nodes, client):
    nodes[0].answers["AwaitWfRun"] = in_turn(grpc.StatusCode.UNIMPLEMENTED)
    nodes[0].answers["GetWfRun"] = in_turn(RUNNING)
    with pytest.raises(TimeoutError, match="run a has not finished within 0:00:01"):
        await started_run(client).result(timedelta(seconds=1))
    nodes[0].answers["GetWfRun"] = in_turn(RUNNING, RUNNING, COMPLETED)
    assert await started_run(client).result() == 42


async def test_an_outage_ends_the_wait_only_if_it_outlasts_a_whole_call(nodes, client):
    for node in nodes:
        node.answers["AwaitWfRun"] = node.answers["GetWfRun"] = in_turn(grpc.StatusCode.UNAVAILABLE)
    with pytest.raises(TimeoutError):
        await started_run(client).result(timedelta(seconds=1))
    started = client.clock.monotonic()
    with pytest.raises(Unavailable):
        await started_run(client).result()
    assert client.clock.monotonic() - started > client._long_poll_s


async def test_littlehorse_gets_no_policy_and_no_request(nodes, client):
    nodes[0].answers["GetMachineVersion"] = in_turn(grpc.StatusCode.UNIMPLEMENTED)
    with pytest.raises(WorkflowError, match="if_exists needs Konik"):
        await client.start(answer.options(id="a", if_exists="use"))
    with pytest.raises(WorkflowError, match="a request to a run needs Konik"):
        await started_run(client).request(Request("ask", int), 1)
    assert {name for name, *_ in nodes[0].calls} == {"GetMachineVersion"}


@pytest.mark.parametrize("timeout", [None, timedelta(seconds=30)])
async def test_closing_the_client_ends_a_wait(nodes, client, timeout):
    is_waiting = asyncio.Event()

    async def hold(request, context):
        is_waiting.set()
        await asyncio.Event().wait()

    nodes[0].answers["AwaitWfRun"], nodes[0].answers["GetWfRun"] = hold, in_turn(RUNNING)
    waiting = asyncio.create_task(started_run(client).result(timeout))
    await is_waiting.wait()
    await client.close()
    with pytest.raises(Unavailable, match="the client was closed"):
        await asyncio.wait_for(waiting, 10)


async def test_closing_the_blocking_client_ends_the_waits_of_other_threads(nodes):
    client, is_waiting, raised = SyncClient(nodes[0].address), threading.Event(), []

    async def back_off():
        is_waiting.set()
        await asyncio.Event().wait()

    def wait():
        with pytest.raises(Unavailable) as error:
            client.wait_for(back_off())
        raised.append(error.value.message)

    thread = threading.Thread(target=wait, daemon=True)
    thread.start()
    is_waiting.wait()
    client.close()
    thread.join(10)
    assert raised == ["the client was closed during the call"]


async def test_a_timeout_is_a_number_of_seconds_or_a_timedelta(nodes, client):
    for node in nodes:
        node.answers["AwaitWfRun"] = node.answers["GetWfRun"] = in_turn(grpc.StatusCode.UNAVAILABLE)
    run = client.run(answer, "a")
    with pytest.raises(TimeoutError, match=r"within 0:00:01\.5"):
        await run.result(1.5)
    with pytest.raises(TypeError, match="timeout is a number of seconds, a timedelta or None, not '5s'"):
        await run.result("5s")
    with pytest.raises(ValueConversionError, match=r"date\(2027, 1, 1\) is not a datetime"):
        client.runs(answer, since=date(2027, 1, 1))


@pytest.mark.parametrize(
    "use",
    [
        lambda run: run.result(5),
        lambda run: run.request(Request("ask", int), 1, timeout=5),
        lambda run: run.event(WorkflowEvent("said", int), 5),
        lambda run: anext(run.events(WorkflowEvent("said", int), timeout=5)),
        Run.status,
        Run.abort,
        Run.terminate,
        Run.pause,
        Run.resume,
    ],
)
async def test_a_handle_refuses_a_missing_run_and_a_run_of_another_workflow(nodes, client, use):
    nodes[0].answers["GetWfRun"] = in_turn(grpc.StatusCode.NOT_FOUND, RUNNING)
    run = client.run(other, "a")
    with pytest.raises(NotFound, match="there is no run a") as missing:
        await use(run)
    with pytest.raises(WorkflowError, match="a is a run of answer, not of other"):
        await use(run)
    assert {name for name, *_ in nodes[0].calls} == {"GetWfRun"}
    assert str(pickle.loads(pickle.dumps(missing.value))) == str(missing.value)


@pytest.mark.parametrize("read", [RUNNING, grpc.StatusCode.PERMISSION_DENIED])
async def test_a_handle_checks_its_run_once_and_only_if_the_caller_may_read_it(nodes, client, read):
    nodes[0].answers["GetWfRun"], nodes[0].answers["AwaitWfRun"] = in_turn(read), in_turn(COMPLETED)
    run = client.run(answer, "a")
    assert [await run.result(), await run.result(float("inf"))] == [42, 42]
    assert [name for name, *_ in nodes[0].calls] == ["GetWfRun", "AwaitWfRun", "AwaitWfRun"]


async def test_the_blocking_client_takes_ids_and_refuses_calls_once_closed(nodes):
    async def accept(request, context):
        return b""

    def use():
        with SyncClient(nodes[0].address) as client:
            client.interrupt("a", Request("ask", int), 1)
            with pytest.raises(NotFound, match="no open form date"):
                client.answer("a", date.min, "ada")
            assert client.run(answer, "a").ended(5).status == COMPLETED
        client.close()
        with pytest.raises(Unavailable, match="the client is closed"):
            client.run(answer, "a").abort()

    nodes[0].answers["GetWfRun"] = nodes[0].answers["AwaitWfRun"] = in_turn(COMPLETED)
    nodes[0].answers["PutExternalEvent"] = nodes[0].answers["ListUserTaskRuns"] = accept
    await asyncio.to_thread(use)
