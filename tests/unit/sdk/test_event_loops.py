"""One client in several event loops, as programs have it that call `asyncio.run` for each request."""

import asyncio
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from typing import Any

import pytest

from konik.api.pb.ids_pb2 import WfRunId
from konik.api.pb.wf_run_pb2 import WfRun
from konik.sdk import Client, SyncClient
from tests.unit.sdk.conftest import GRPC


class Echo:
    """Answers a GetWfRun with a run of that id."""

    def service(self, details: Any) -> Any:
        def echo(request: bytes, context: Any) -> bytes:
            return WfRun(id=WfRunId.FromString(request)).SerializeToString()

        return GRPC.unary_unary_rpc_method_handler(echo)


@pytest.fixture
def address() -> Iterator[str]:
    echo: Any = Echo()
    server = GRPC.server(ThreadPoolExecutor(1), [echo])
    port = server.add_insecure_port("127.0.0.1:0")
    server.start()
    yield f"127.0.0.1:{port}"
    server.stop(None)


def test_a_client_works_in_one_event_loop_after_the_other(address: str) -> None:
    client = Client(address)
    for id in ("first", "second", "third"):
        assert asyncio.run(client.get_wf_run(id)).id.id == id
    asyncio.run(client.close())


def test_a_client_serves_event_loops_that_take_turns(address: str) -> None:
    client = Client(address)
    with asyncio.Runner() as one, asyncio.Runner() as other:
        for runner in (one, other, one):
            assert runner.run(client.get_wf_run("run")).id.id == "run"
        for runner in (one, other):
            runner.run(client.close())


def test_several_blocking_clients_log_no_errors(address: str, caplog: pytest.LogCaptureFixture) -> None:
    def call(_: int) -> None:
        with SyncClient(address) as client:
            for _ in range(50):
                client.wait_for(client.client.get_wf_run("run"))

    with ThreadPoolExecutor(4) as threads:
        list(threads.map(call, range(4)))
    assert not caplog.records
