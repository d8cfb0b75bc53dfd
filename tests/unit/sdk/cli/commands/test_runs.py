"""What the commands for runs say when the cluster refuses, or a handler fails."""

import asyncio
import json

import grpc
import pytest
from typer.testing import CliRunner

from konik.api.pb.overview_pb2 import MachineVersion, RunMatchList
from konik.api.pb.wf_run_pb2 import ThreadRun, WfRun
from konik.sdk import to_value
from konik.sdk.cli.main import app

pytestmark = pytest.mark.asyncio


async def konik(node, answers, *arguments):
    """Runs a command that fails, against a node that answers each RPC with a message or a gRPC code."""

    def rpc(answer):
        async def serve(request, context):
            if isinstance(answer, grpc.StatusCode):
                await context.abort(answer, "refused")
            return b"" if answer is None else answer.SerializeToString()

        return serve

    node.answers.update({name: rpc(answer) for name, answer in answers.items()})
    result = await asyncio.to_thread(CliRunner().invoke, app, [*arguments, "--server", node.address])
    assert result.exit_code != 0
    return result.output


async def test_listing_an_unknown_workflow_names_it(nodes):
    answers = {"ListRuns": grpc.StatusCode.INVALID_ARGUMENT, "GetLatestWfSpec": grpc.StatusCode.NOT_FOUND}
    assert "there is no workflow or task lone" in await konik(nodes[0], answers, "list", "lone")
    assert "refused" in await konik(nodes[0], {"GetLatestWfSpec": None}, "list", "lone")


async def test_find_shows_what_matched_and_what_is_left_out(nodes):
    async def serve(request, context):
        rows = [{"run": {"id": {"id": id}}, "source": "INPUT", "field": "to", "value": "[b]Ada\x1b"} for id in "aabc"]
        return RunMatchList(results=rows, incomplete=True, reasons=["Too many."] * 2).SerializeToString()

    nodes[0].answers["FindRuns"] = serve
    command = ["find", "ada", "o", "--limit", "2", "--server", nodes[0].address]
    table = await asyncio.to_thread(CliRunner().invoke, app, command)
    assert table.stdout.count("to=[b]Ada") == 2 and "\x1b" not in table.stdout
    assert "More runs match" in table.stderr and "not searched. Too many.\n" in table.stderr
    lines = await asyncio.to_thread(CliRunner().invoke, app, [*command, "--json"])
    assert [json.loads(line)["run"]["id"]["id"] for line in lines.stdout.splitlines()] == ["a", "b"]


async def test_find_without_a_match_says_what_is_searched(nodes):
    async def serve(request, context):
        return b""

    nodes[0].answers["FindRuns"] = serve
    done = await asyncio.to_thread(CliRunner().invoke, app, ["find", "ada*", "--server", nodes[0].address])
    assert not done.stdout and "words that start" in done.stderr and "@workflow(searchable=" in done.stderr


async def test_a_failed_request_shows_the_content_of_its_failure(nodes):
    failure = {"classes": ["TooMany"], "text": "too-many", "content": to_value({"fee": 9})}
    answers = {
        "GetWfRun": WfRun(id={"id": "loan"}),
        "GetMachineVersion": MachineVersion(active=8),
        "GetExternalEventDef": None,
        "PutRequest": None,
        "AwaitReply": ThreadRun(failure=failure),
    }
    assert 'raised TooMany: too-many, with {"fee": 9}' in await konik(nodes[0], answers, "request", "loan", "renew")
