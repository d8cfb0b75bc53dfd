"""Leaves an agent of each framework between two model calls, and another before the approval of a tool."""

import os
from contextlib import asynccontextmanager
from typing import Annotated

from konik.sdk import Sealed, Worker, run_id, task, workflow
from konik.sdk.agents import ToolApproval, Turn
from tests.integrations.agents.model_server import ModelServer
from tests.integrations.agents.support import FRAMEWORKS, Shop
from tests.releases.applications.support import WEEK, assert_equal, go, until

# The runs of releases before 0.9.0 have plain arguments. The upgrade step keeps them so, with a third type.
_ARGUMENTS = [str] if len(Turn.__type_params__) == 3 else []
Conversation = Turn[str, Annotated[str, Sealed()], *_ARGUMENTS]

shop, adapters = Shop(), {}


@task(retries=0)
async def think(framework: str, message: str | None, previous: Conversation | None) -> Conversation:
    return await adapters[framework](message, previous)


@workflow(hold_failures=WEEK)
async def assisting(framework: str, message: str) -> str | None:
    turn = await think(framework, message, None)
    while turn.pending:
        for call in turn.pending:
            call.approval = ToolApproval(go.wait(run_id()) == "yes")
        turn = await think(framework, None, turn)
    return turn.output


@asynccontextmanager
async def _working(client):
    with ModelServer() as model:
        os.environ.update(model.environment)
        adapters.update({name: adapter(shop) for name, adapter in FRAMEWORKS.items()})
        async with Worker(client, [think]):
            yield model


async def start(client):
    await client.deploy(assisting)
    async with _working(client) as model:
        model.on_request = lambda body: 500 if "found" in str(body) else None
        for name in FRAMEWORKS:
            run = await client.start(assisting.options(id=f"{name}-checkpoints"), name, "lookup 1")
            await until(run.is_held)
            run = await client.start(assisting.options(id=f"{name}-approval"), name, "refund 2")
            await until(run.variables, lambda found: "turn" in found)
    assert_equal(shop.calls, ["lookup 1"] * len(FRAMEWORKS))


async def finish(client):
    """Each run needs one more model call, and repeats no tool."""
    async with _working(client) as model:
        for name in FRAMEWORKS:
            await (run := client.run(assisting, f"{name}-checkpoints")).rescue()
            assert "found" in await run.result()
            await client.send(go, f"{name}-approval", "yes")
            assert_equal(await client.run(assisting, f"{name}-approval").result(), "refunded 2")
    assert_equal((shop.calls, len(model.requests)), (["refund 2"] * len(FRAMEWORKS), 2 * len(FRAMEWORKS)))
