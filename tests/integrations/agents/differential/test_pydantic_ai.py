"""Agents after the features of pydantic-ai give the same with Konik as without it."""

import asyncio

import pytest
from pydantic_ai.capabilities import (
    Hooks,
)

from konik.sdk.agents.pydantic_ai import run
from tests.integrations.agents.differential.harness import (
    Framework,
    World,
    compare,
)
from tests.integrations.agents.differential.pydantic_ai_cases import CASES, _slow, agent, alone, shown

pytestmark = pytest.mark.slow


IN_THE_GATE = ("lost_deps", "changed_deps", "result_in_a_hook-alias")


@pytest.mark.sampled(4)
@pytest.mark.parametrize("name", [pytest.param(x, marks=() if x in IN_THE_GATE else pytest.mark.slow) for x in CASES])
def test_the_agent_behaves_as_without_konik(name):
    compare(Framework(run, alone, shown), CASES[name])


def test_a_timeout_around_a_node_cancels_the_tool():
    async def hurry(ctx, *, node, handler):
        return await asyncio.wait_for(handler(node), 1)

    world = World()
    with pytest.raises(TimeoutError):
        asyncio.run(run(agent(world, [["slow"]], _slow(world), capabilities=[Hooks(node_run=hurry)]), "hello"))
    assert world.effects == ["slow"]
