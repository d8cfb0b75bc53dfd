"""`konik audit`, run in this process against nodes that remember what a test wants."""

import asyncio
import json
from collections.abc import AsyncIterator
from functools import partial
from typing import Any

import grpc
import pytest
from typer.testing import CliRunner

from konik.api.pb.cluster_pb2 import AuditPart, AuditRecord, AuditRequest, Member, NodeStatus
from konik.api.pb.run_requests_pb2 import RunWfRequest
from konik.sdk.cli.main import app

pytestmark = pytest.mark.asyncio


def record(index: int, step: int = 1, **more: Any) -> AuditRecord:
    known: dict[str, Any] = {"tenant": "default", "principal": "ada", "method": "RunWf", "about": f"run-{index}.{step}"}
    return AuditRecord(index=index, step=step, time_ms=1_700_000_000_000 + index, **(known | more))


def remembers(*records: AuditRecord, ends: grpc.StatusCode | None = None) -> Any:
    """A node that tells these records, one at a time, and then ends well or with that status."""

    async def serve(requests: AsyncIterator[bytes], context: Any) -> AsyncIterator[bytes]:
        async for raw in requests:
            serve.asked.append(AuditRequest.FromString(raw))  # type: ignore[attr-defined]  # of this very function
        for each in records:
            yield AuditPart(records=[each]).SerializeToString()
        if ends is not None:
            await context.abort(ends, "it says why")

    serve.asked = []  # type: ignore[attr-defined]
    return serve


@pytest.fixture
def run(nodes: Any) -> Any:
    """`konik audit` of a cluster whose members are these nodes; in a thread, so that they go on serving."""
    members = [Member(node=f"n{number}", address=node.address, votes=True) for number, node in enumerate(nodes)]

    async def answer(name: str, request: bytes, context: Any) -> bytes:
        return NodeStatus(node=name, members=members).SerializeToString()

    for member, node in zip(members, nodes, strict=True):
        node.answers["Status"] = partial(answer, member.node)
        node.streams["Audit"] = remembers()

    async def invoke(*flags: str) -> Any:
        return await asyncio.to_thread(CliRunner().invoke, app, ["audit", "--server", nodes[0].address, *flags])

    return invoke


def about(result: Any) -> list[str]:
    assert result.exit_code == 0, result.output
    return [line.split("  ")[4] for line in result.stdout.splitlines()]


async def test_what_several_nodes_remember_becomes_one_account(nodes: Any, run: Any) -> None:
    nodes[0].streams["Audit"] = remembers(record(3), record(7, 1), record(7, 2))
    nodes[1].streams["Audit"] = remembers(record(1), record(3), record(5))
    nodes[2].streams["Audit"] = remembers(record(5), record(7, 2), record(9))
    assert about(await run()) == ["run-1.1", "run-3.1", "run-5.1", "run-7.1", "run-7.2", "run-9.1"]


async def test_a_node_that_breaks_off_or_is_gone_is_named_and_the_others_tell_the_rest(nodes: Any, run: Any) -> None:
    nodes[0].streams["Audit"] = remembers(record(1), record(2))
    nodes[1].streams["Audit"] = remembers(record(1), ends=grpc.StatusCode.UNAVAILABLE)
    await nodes[2].stop()
    result = await run()
    assert about(result) == ["run-1.1", "run-2.1"]
    assert "n1 returned an incomplete trail" in result.stderr and "it says why" in result.stderr
    assert "n2 cannot be reached; records that only it has are missing" in result.stderr


async def test_a_cluster_that_refuses_to_tell_is_an_error(nodes: Any, run: Any) -> None:
    for node in nodes:
        node.streams["Audit"] = remembers(ends=grpc.StatusCode.PERMISSION_DENIED)
    result = await run()
    assert result.exit_code == 1 and result.stdout == ""
    assert result.stderr.splitlines()[-1].startswith("konik audit: ") and "it says why" in result.stderr
    assert "n1 refused" in result.stderr and "administrator" in result.stderr and "incomplete" not in result.stderr


async def test_what_is_asked_for_reaches_the_nodes(nodes: Any, run: Any) -> None:
    span = ("--since", "2023-11-14T22:13:20", "--until", "2023-11-15T00:13:20+01:00")
    result = await run("--run", "a_b", "--principal", "ada", *span)
    assert result.exit_code == 0, result.output
    wanted = AuditRequest(wf_run_id="a_b", principal="ada", since_ms=1_700_000_000_000, until_ms=1_700_003_600_000)
    assert nodes[2].streams["Audit"].asked == [wanted]


async def test_a_record_is_a_line_for_people_and_an_object_for_programs(nodes: Any, run: Any) -> None:
    request = RunWfRequest(wf_spec_name="order", id="o-1").SerializeToString()
    later = record(2, method="FromALaterRelease", about="x", request=b"\xff")
    nodes[0].streams["Audit"] = remembers(record(1, about="o-1", wf_run_id="o-1", request=request), later)
    assert (await run()).stdout.splitlines() == [
        '2023-11-14T22:13:20.001Z  default  ada  RunWf  o-1  wf_spec_name="order" id="o-1"',
        "2023-11-14T22:13:20.002Z  default  ada  FromALaterRelease  x",
    ]
    first, second = map(json.loads, (await run("-o", "json")).stdout.splitlines())
    assert first == {
        "partition": 0,
        "index": 1,
        "time": "2023-11-14T22:13:20.001Z",
        "tenant": "default",
        "principal": "ada",
        "method": "RunWf",
        "about": "o-1",
        "wf_run_id": "o-1",
        "request": {"wf_spec_name": "order", "id": "o-1"},
    }
    assert second["request"] == {} and second["wf_run_id"] is None


async def test_a_time_that_is_none_is_refused(run: Any) -> None:
    result = await run("--since", "lately")
    assert result.exit_code == 2 and "lately" in result.stderr
