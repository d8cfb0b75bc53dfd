"""The stream of a worker behind a proxy, and the pulses that keep it open."""

import asyncio
from types import SimpleNamespace

import grpc
import pytest
import pytest_asyncio

from konik.api.pb.enums_pb2 import TASK_PENDING
from konik.api.pb.task_requests_pb2 import ReportTaskRun
from konik.api.pb.worker_pb2 import WorkRequest
from konik.cluster.config.address import Address
from konik.cluster.gateway import mailboxes
from konik.cluster.links.partitions import ClusterPartitions
from konik.cluster.links.roster import ClusterRecords
from konik.sdk import Client
from konik.sdk.worker.pulses import Pulses
from konik.server.auth.token_gate import HEALTH_WATCH, TokenInterceptor
from konik.server.grpc import pulses, work_stream
from konik.server.grpc.server import Port, handlers
from konik.statemachine.rejection import Code, Rejection
from tests.polling import until
from tests.ports import free_ports
from tests.unit.server.conftest import LISTENER, administered, routed
from tests.unit.server.grpc.work_messages import heard, message, report

pytestmark = pytest.mark.asyncio

TOKEN = ("authorization", "Bearer good")


async def identify(context):
    if TOKEN not in context.invocation_metadata():
        raise Rejection(Code.UNAUTHENTICATED, "no token")


@pytest_asyncio.fixture
async def node(serving, monkeypatch):
    """Two listeners that require tokens. Like two nodes, they do not know each other's streams."""
    monkeypatch.setattr(pulses, "PULSE_SECONDS", 0.01)
    monkeypatch.setattr(ClusterPartitions, "records", ClusterRecords(b"founded"))
    monkeypatch.setattr(ClusterPartitions, "nodes", lambda *_: ["n1"])
    router, ports = routed(serving), []
    mailboxes.register(router.partitions.local)
    for number in free_ports(2):
        served, gate = handlers(router, administered(serving, LISTENER), LISTENER), [TokenInterceptor(identify)]
        handler = pulses.PulseHandler(router.partitions)
        ports.append(Port(Address("127.0.0.1", number), None, served, interceptors=gate, pulses=handler))
        await ports[-1].start()
    addresses = [str(port.address) for port in ports]
    async with Client(addresses) as client:
        yield SimpleNamespace(partitions=router.partitions, client=client, addresses=addresses)
    await asyncio.gather(*(port._server.stop(0) for port in ports))


async def opened(node, listener=0, held=(), previous=""):
    call = node.client.channel(node.addresses[listener]).stream_stream(work_stream.PATH)(metadata=[TOKEN])
    more = WorkRequest(keepalive=True, previous_mailbox=previous).SerializeToString()
    await call.write(message(polls=2, first=True, held=held) + more)
    return call, (await heard(call)).mailbox


async def test_silence_ends_a_stream_but_only_after_a_first_pulse(node):
    call, mailbox = await opened(node)
    for _ in range(2 * pulses.SILENT_CHECKS):
        assert (await heard(call)).keepalive
    assert await mailboxes.post(node.partitions, mailbox)
    with pytest.raises(grpc.aio.AioRpcError) as ended:
        for _ in range(500):
            await heard(call)
    assert ended.value.code() is grpc.StatusCode.UNAVAILABLE


async def test_grpc_repeats_pulses_by_itself_and_they_need_no_token(node):
    mailbox = mailboxes.Mailbox(node.partitions, "n1", (received := []).append)
    mailbox.keep_open()
    await (sender := Pulses(node.client, node.addresses[0])).start(mailbox.address)
    await until(lambda: len(received) > 3)
    await sender.stop()


@pytest.mark.parametrize(
    ("agent", "path", "code"),
    [
        ("konik-pulse/wrong.n1", HEALTH_WATCH, "OK"),
        ("konik-pulse/wrong.n9", HEALTH_WATCH, "OK"),
        ("konik-pulse/wrong.n1", work_stream.PATH, "UNAUTHENTICATED"),
        ("other", HEALTH_WATCH, "UNAUTHENTICATED"),
    ],
)
async def test_a_call_with_neither_a_token_nor_a_mailbox_ends_unanswered(node, agent, path, code):
    options = ("grpc.primary_user_agent", agent), ("grpc.enable_http_proxy", 0)
    async with grpc.aio.insecure_channel(node.addresses[0], options) as channel:
        call = channel.stream_stream(path)(timeout=10)
        assert (await call.code()).name == code
        assert code != "OK" or await call.read() is grpc.aio.EOF


async def test_a_task_that_was_lost_on_its_way_returns_when_the_worker_reaches_another_node(node, serving):
    call, mailbox = await opened(node)
    for task in ("arrived", "lost"):
        serving.streams[0].bring(task)
    while not (await heard(call)).tasks:
        pass
    _next = await opened(node, 1, ["arrived"], mailbox)
    await serving.until(lambda: serving.submitted)
    (returned,) = [ReportTaskRun.FromString(each[1]) for each in serving.submitted]
    assert returned == ReportTaskRun(task_run_id=report("lost").task_run_id, status=TASK_PENDING)
