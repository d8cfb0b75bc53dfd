"""An attempt that may be over starts only if the cluster confirms it, and a blocked loop times out no other one."""

import socket
import threading
import time

import grpc
import pytest

from konik.api.pb.enums_pb2 import TASK_PENDING, TASK_SUCCESS
from konik.sdk import Client, Worker, task, task_context
from konik.sdk.worker import leases, loop_watch
from konik.sdk.worker.pulses import is_own_socket
from tests.polling import until
from tests.unit.sdk.conftest import NOW_MS, PATIENCE_S

pytestmark = pytest.mark.asyncio


@task
def plain() -> None:
    pass


@task
async def in_loop() -> None:
    pass


async def refuse(request, context):
    await context.abort(grpc.StatusCode.FAILED_PRECONDITION, "over")


@pytest.mark.parametrize(
    ("function", "processes"), [(plain, None), (in_loop, None), pytest.param(plain, 1, marks=pytest.mark.slow)]
)
async def test_a_late_attempt_starts_only_if_it_is_current(nodes, serve, importable_tests, function, processes):
    """The node's clock is years behind the worker's."""
    (stream,), _ = serve(nodes[:1])

    async def status(age_s):
        stream.put("t")
        stream.queue[0].assigned_ms = int(NOW_MS) - 1000 * age_s
        return (await stream.next()).status

    async with Client(nodes[0].address) as client, Worker(client, [function], processes=processes):
        assert await status(-100) == TASK_SUCCESS and not nodes[0].named("ReportTask")
        assert await status(100) == TASK_SUCCESS
        nodes[0].answers["ReportTask"] = refuse
        assert await status(100) == TASK_PENDING


async def test_a_wrong_estimate_of_the_cluster_time_costs_one_confirmation(nodes, serve, monkeypatch):
    monkeypatch.setattr(leases, "LATE_S", 50)
    (stream,), _ = serve(nodes[:1])
    async with Client(nodes[0].address) as client, Worker(client, [in_loop]):
        await stream.polled.wait()
        client._cluster_time = client._cluster_time._replace(asked_wall=0)  # As after a laptop's sleep.
        for guid in "abc":
            stream.put(guid)
            stream.queue[0].assigned_ms = int(NOW_MS)
            assert (await stream.next()).status == TASK_SUCCESS
    assert len(nodes[0].named("ReportTask")) == 1


async def test_an_attempt_can_also_become_late_inside_the_worker(nodes, serve, monkeypatch):
    monkeypatch.setattr(leases, "LATE_S", 0.01)
    (stream,), _ = serve(nodes[:1])
    nodes[0].answers["ReportTask"] = refuse
    async with Client(nodes[0].address) as client, Worker(client, [in_loop]) as worker:
        start = worker._runners[0].on_task
        worker._runners[0].on_task = lambda *arguments: (start(*arguments), time.sleep(0.02))
        stream.put("t")
        stream.queue[0].is_supervised = True
        assert (await stream.next()).status == TASK_PENDING


async def test_a_blocked_loop_times_out_a_function_neither_here_nor_in_the_cluster(nodes, serve, monkeypatch):
    monkeypatch.setattr(loop_watch, "LOOP_CHECK_S", 0.01)
    monkeypatch.setattr(loop_watch, "STAND_IN_S", 0.02)
    has_beaten, stood_in, released = threading.Event(), threading.Event(), threading.Event()

    @task
    def beats() -> bool:
        task_context().heartbeat()
        has_beaten.set()
        return released.wait(PATIENCE_S)

    async def call(*_, **__):
        stood_in.set()

    (stream,), _ = serve(nodes[:1])
    stream.put("t")
    stream.queue[0].is_supervised = True
    async with Client(nodes[0].address) as client, Worker(client, [beats]) as worker:
        await until(has_beaten.is_set)
        (attempt,) = worker._runners[0].running
        worker._loop_watch._suspects = "the test"
        worker._loop_watch.start()
        expires_at, client.call = attempt.call.lease.expires_at, call
        assert stood_in.wait(PATIENCE_S)
        del client.call
        await until(lambda: attempt.call.lease.expires_at > expires_at)
        released.set()
        assert (await stream.next()).status == TASK_SUCCESS


async def test_only_a_socket_of_the_worker_shows_that_there_is_no_proxy():
    with socket.create_server(("127.0.0.1", 0)) as own:
        port = own.getsockname()[1]
        assert is_own_socket(f"ipv4:127.0.0.1:{port}") and is_own_socket(f"ipv6:%5B::ffff:127.0.0.1%5D:{port}")
        assert not any(map(is_own_socket, (f"ipv4:127.0.0.2:{port}", "ipv4:127.0.0.1:1", "unix:/run/konik", "")))
