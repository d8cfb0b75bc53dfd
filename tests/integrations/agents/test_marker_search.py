"""The marker search through each adapter: a sealed conversation is in nothing that Konik exports."""

from datetime import timedelta

import pytest

from konik.sdk import Stream, task, workflow
from konik.sdk.agents import ToolApproval, Turn
from konik.testing import Cluster
from tests.integrations.agents.support import FRAMEWORKS, Shop, agent_with, model_calls
from tests.workflows.envelopes.clinic import Secret
from tests.workflows.sealing.marker import NUMBER, sentry_of_the_guide, watching

pytestmark = [pytest.mark.slow, pytest.mark.parametrize("framework", FRAMEWORKS)]

whispers = Stream("whispers", Secret)


@task(retries=1)
async def confide(message: Secret | None, previous: Turn[Secret, Secret] | None) -> Turn[Secret, Secret]: ...


@workflow
async def chat(message: Secret, is_limited: bool) -> Secret | None:
    if is_limited:
        turn = await confide.options(limit=model_calls)(message, None)
    else:
        turn = await confide(message, None)
    while turn.pending:
        for call in turn.pending:
            call.approval = ToolApproval(True)
        turn = await confide(None, turn)
    return turn.output


def searched(adapter, message, *, is_limited=False, **options):
    """Returns the run, and the places that have the marker."""

    async def function(message, previous):
        return await adapter(message, previous, **options)

    with watching() as exports:
        cluster = Cluster(chat, retries=True, interceptors=[sentry_of_the_guide()])
        cluster.replace(confide, function)
        cluster.sync_client().subscribe("all")
        run = cluster.start(chat, message, is_limited)
        cluster.skip(timedelta(hours=1))
        return run, exports.leaks(cluster)


@pytest.mark.parametrize("options", [{}, {"is_limited": True}, {"stream": whispers}], ids=str)
def test_messages_arguments_results_and_pieces(framework, server, objects, options):
    adapter = FRAMEWORKS[framework](shop := Shop())
    run, leaks = searched(adapter, f"lookup {NUMBER}; refund 7; lookup {NUMBER}", **options)
    assert f"lookup {NUMBER}" in shop.calls and NUMBER in run.result and leaks == []


@pytest.mark.parametrize("tells_model", [True, False])
def test_the_error_of_a_tool(framework, server, objects, tells_model):
    calls = []

    async def lookup(order: str) -> str:
        """Finds an order."""
        calls.append(order)
        raise LookupError(order)

    _, leaks = searched(agent_with(framework, [lookup], tells_model=tells_model), f"lookup {NUMBER}")
    assert NUMBER in calls and leaks == []


def test_an_unknown_tool(framework, server, objects):
    _, leaks = searched(FRAMEWORKS[framework](Shop()), f"missing {NUMBER}; lookup {NUMBER}")
    assert server.requests and leaks == []


def test_the_arguments_of_a_call_that_awaits_approval(framework, server, objects):
    run, leaks = searched(FRAMEWORKS[framework](Shop()), f"refund {NUMBER}")
    assert NUMBER in run.result and leaks == []
