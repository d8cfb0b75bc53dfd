"""What the commands for runs say when the cluster refuses, or a handler fails."""

import asyncio

import grpc
import pytest
from typer.testing import CliRunner

from konik.api.pb.overview_pb2 import MachineVersion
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


async def test_a_failed_request_shows_the_content_of_its_failure(nodes):
    failure = {"classes": ["TooMany"], "text": "too-many", "content": to_value({"fee": 9})}
    answers = {
        "GetWfRun": WfRun(id={"id": "loan"}),
        "GetMachineVersion": MachineVersion(active=2),
        "GetExternalEventDef": None,
        "PutRequest": None,
        "AwaitReply": ThreadRun(failure=failure),
    }
    assert 'raised TooMany: too-many, with {"fee": 9}' in await konik(nodes[0], answers, "request", "loan", "renew")
