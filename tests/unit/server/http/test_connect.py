"""Calls by HTTP that take long: somebody waits for them, or nobody does."""

import asyncio
import json
from collections.abc import AsyncIterator
from types import SimpleNamespace
from typing import Any

import grpc
import pytest
import pytest_asyncio
from starlette.applications import Starlette

from konik.api.pb.cluster_pb2 import AuditPart, AuditRecord
from konik.api.pb.task_requests_pb2 import ReportTaskRun
from konik.api.programs.http_routes import WAIT_SECONDS
from konik.cluster.config.address import Address
from konik.server.http.connect import Connect
from konik.server.http.json_messages import InvalidJson, from_json
from konik.server.http.server import Http

pytestmark = pytest.mark.asyncio

PATH = "/littlehorse.LittleHorse/AwaitWorkflowEvent"
SECONDS_MAX = 10.0


class Method:
    """One that never answers."""

    def __init__(self) -> None:
        self.left_s: float | None = None
        self.begun, self.given_up = asyncio.Event(), asyncio.Event()

    async def serve(self, request: bytes, context: Any) -> bytes:
        self.left_s = context.time_remaining()
        self.begun.set()
        try:
            await asyncio.Event().wait()
        finally:
            self.given_up.set()
        return b""


@pytest_asyncio.fixture
async def method(unused_tcp_port: int) -> AsyncIterator[Method]:
    method = Method()
    routes = [Connect({PATH: SimpleNamespace(unary_unary=method.serve, unary_stream=None)}, {}).route]
    http = Http(Address("127.0.0.1", unused_tcp_port), Starlette(routes=routes), "clients")
    await http.start()
    yield method
    await http.stop()


async def begin(port: int, *headers: str, path: str = PATH) -> tuple[asyncio.StreamReader, asyncio.StreamWriter]:
    reader, writer = await asyncio.open_connection("127.0.0.1", port)
    said = ("Host: x", "Connection: close", "Content-Type: application/json", "Content-Length: 2", *headers)
    writer.write("\r\n".join((f"POST {path} HTTP/1.1", *said, "", "{}")).encode())
    return reader, writer


async def test_a_caller_waits_for_as_long_as_it_says(method: Method, unused_tcp_port: int) -> None:
    reader, writer = await begin(unused_tcp_port, "Connect-Timeout-Ms: 50")
    head, _, body = (await asyncio.wait_for(reader.read(), SECONDS_MAX)).partition(b"\r\n\r\n")
    assert head.startswith(b"HTTP/1.1 504 ")
    assert json.loads(body)["code"] == "deadline_exceeded"
    assert method.left_s is not None and 0 < method.left_s <= 0.05
    assert method.given_up.is_set()
    writer.close()


@pytest.mark.parametrize(("headers", "low", "high"), [((), 0, WAIT_SECONDS), (("Connect-Timeout-Ms: 60000",), 15, 60)])
async def test_a_wait_ends_before_envoys_timeout_unless_it_asks_for_more(method, unused_tcp_port, headers, low, high):
    _, writer = await begin(unused_tcp_port, *headers)
    await asyncio.wait_for(method.begun.wait(), SECONDS_MAX)
    assert low < method.left_s <= high and WAIT_SECONDS < 15
    writer.close()


async def test_a_time_that_is_none_is_refused(method: Method, unused_tcp_port: int) -> None:
    reader, writer = await begin(unused_tcp_port, "Connect-Timeout-Ms: soon")
    assert b"a number of milliseconds" in await asyncio.wait_for(reader.read(), SECONDS_MAX)
    writer.close()


async def test_what_nobody_waits_for_any_more_is_given_up(method: Method, unused_tcp_port: int) -> None:
    _, writer = await begin(unused_tcp_port)
    await asyncio.wait_for(method.begun.wait(), SECONDS_MAX)
    writer.close()
    await asyncio.wait_for(method.given_up.wait(), SECONDS_MAX)


async def test_an_answer_may_take_longer_than_a_request(
    method: Method, unused_tcp_port: int, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("konik.server.http.connections.HEAD_SECONDS_MAX", 0.05)
    monkeypatch.setattr("konik.server.http.connections.IDLE_SECONDS_MAX", 0.2)
    reader, writer = await begin(unused_tcp_port)
    with pytest.raises(TimeoutError):
        await asyncio.wait_for(reader.read(), 0.3)
    assert not method.given_up.is_set()
    writer.close()


class Stream:
    """One that answers twice, and then refuses to go on."""

    def __init__(self) -> None:
        self.ends = asyncio.Event()

    async def serve(self, request: bytes, context: Any) -> None:
        for node in ("a", "b"):
            await context.write(AuditPart(records=[AuditRecord(about=node)]).SerializeToString())
        await self.ends.wait()
        await context.abort(grpc.StatusCode.UNAVAILABLE, "the node stops")


async def test_the_answers_of_a_stream_come_as_events(unused_tcp_port: int) -> None:
    stream, path = Stream(), "/konik.v1.Cluster/Audit"
    routes = [Connect({path: SimpleNamespace(unary_unary=None, unary_stream=stream.serve)}, {}).route]
    http = Http(Address("127.0.0.1", unused_tcp_port), Starlette(routes=routes), "clients")
    await http.start()
    reader, _ = await begin(unused_tcp_port, "Accept: text/event-stream", path=path)
    said = [await asyncio.wait_for(reader.readuntil(b"\n\n"), SECONDS_MAX) for _ in range(2)]
    assert b'"about": "a"' in said[0]
    assert b'"about": "b"' in said[1]
    stream.ends.set()
    assert b"event: error" in await asyncio.wait_for(reader.read(), SECONDS_MAX)
    reader, _ = await begin(unused_tcp_port, path=path)
    assert b"Accept: text/event-stream" in await asyncio.wait_for(reader.read(), SECONDS_MAX)
    await http.stop()


@pytest.mark.parametrize(
    ("report", "told"),
    [
        ({"output": {"int": "hunter2"}}, "^the field output.int is not valid; write a whole number from -9,223,"),
        ({"output": {"double": "hunter2"}}, "^the field output.double is not valid; write a number$"),
        ({"attemptNumber": 2**31}, "^the field attemptNumber is not valid; write a whole number .* 2,147,483,647$"),
        ({"attemptNumber": 1.5}, "^the field attemptNumber is not valid; write a whole number"),
        ({"output": {"array": {"items": "hunter2"}}}, "^the field output.array.items is not valid; write a list$"),
        ({"output": {"array": {"items": [{}, {"bool": "hunter2"}]}}}, "items.bool is not valid; write true or false$"),
        ({"taskRunId": 5}, "the field taskRunId is not valid; write an object$"),
        ({"time": "hunter2"}, "the field time is not a valid timestamp; write .* 2026-12-31T18:00:00Z"),
        ({"time": 5}, "the field time is not a valid timestamp"),
        ({"output": {"utcTimestamp": "hunter2"}}, "the field output.utcTimestamp is not a valid timestamp"),
        (
            {"output": {"struct": {"struct": {"fields": {"hunter2": {"value": {"utcTimestamp": "x"}}}}}}},
            "the field output.struct.struct.fields.value.utcTimestamp is not a valid timestamp",
        ),
        ({"output": ["hunter2"]}, "VariableValue has only the fields jsonObj"),
        ({"output": {"array": ["hunter2"]}}, "Array has only the fields items"),
        ({"status": "DONE"}, "the field status has no value 'DONE'; write one of TASK_SCHEDULED, "),
        ({"taskRunId": {"gid": ""}}, 'no field named "gid"'),
    ],
)
async def test_json_is_refused_without_a_value_that_may_be_masked(report: object, told: str) -> None:
    with pytest.raises(InvalidJson, match=told) as refused:
        from_json(json.dumps(report).encode(), ReportTaskRun)
    assert "hunter2" not in str(refused.value)


async def test_json_may_start_with_a_byte_order_mark() -> None:
    body = '{"attemptNumber": 2}'.encode("utf-8-sig")
    assert ReportTaskRun.FromString(from_json(body, ReportTaskRun)).attempt_number == 2


@pytest.mark.parametrize(
    ("body", "cause"),
    [
        (b'{"status": 1, "status": 2}', "the JSON has the key 'status' twice in one object"),
        (b'{"status" 1}', "invalid JSON at line 1, column 11: Expecting ':' delimiter"),
        (b"[1]", "it is not a JSON object"),
        ("{}".encode("utf-16"), "it is not valid UTF-8"),
    ],
)
async def test_malformed_json_is_refused_with_its_cause_stated_once(body: bytes, cause: str) -> None:
    with pytest.raises(InvalidJson) as refused:
        from_json(body, ReportTaskRun)
    assert str(refused.value) == f"the request cannot be read as ReportTaskRun: {cause}"


@pytest.mark.parametrize("header", ("", "Content-Type: application/x-www-form-urlencoded\r\n"))
async def test_an_unsupported_content_type_is_explained(header: str, method: Method, unused_tcp_port: int) -> None:
    reader, writer = await asyncio.open_connection("127.0.0.1", unused_tcp_port)
    writer.write(f"POST {PATH} HTTP/1.1\r\nHost: x\r\nConnection: close\r\n{header}\r\n".encode())
    head, _, body = (await asyncio.wait_for(reader.read(), SECONDS_MAX)).partition(b"\r\n\r\n")
    assert head.startswith(b"HTTP/1.1 415 ") and b"accept-post: application/json" in head
    assert "send Content-Type: application/json" in json.loads(body)["message"]
    writer.close()
