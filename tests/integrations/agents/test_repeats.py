"""Where a retry cannot avoid repeating a call, the adapter warns or refuses."""

import asyncio
from importlib import import_module
from unittest.mock import patch

import pytest

from konik.sdk import RunFailed, task_context
from konik.sdk.agents import journal
from tests.integrations.agents.differential.harness import Case, Framework, World, with_konik, without_konik
from tests.integrations.agents.support import FRAMEWORKS, Shop, finished

pytestmark = [pytest.mark.slow, pytest.mark.usefixtures("server")]


@pytest.fixture
def warnings():
    with patch.object(journal, "log") as log:
        yield lambda: [each.args[1] for each in log.warning.call_args_list]


@pytest.mark.parametrize("framework", FRAMEWORKS)
def test_a_changed_message_repeats_no_tool(framework):
    adapter = FRAMEWORKS[framework](Shop())

    def varying(words):
        return finished(lambda _, turn, **options: adapter(f"{words}{task_context().attempt_number}", turn), "")

    assert varying("hello").result
    with pytest.raises(RunFailed, match="the tool lookup would run a second time"):
        _ = varying("lookup ").result


@pytest.mark.parametrize("framework", ["pydantic_ai", "openai_agents", "langgraph"])
def test_an_agent_inside_a_tool_is_reported(framework, warnings):
    cases = import_module(f"tests.integrations.agents.differential.{framework}_cases")
    name = {"pydantic_ai": "delegation", "openai_agents": "agent_as_a_tool", "langgraph": "agent_in_a_tool"}[framework]
    run = import_module(f"konik.sdk.agents.{framework}").run
    asyncio.run(run(cases.CASES[name](World()).agent, "hello"))
    assert ["calls a model" in each for each in warnings()] == [True]


def test_a_sandbox_agent_is_refused_only_in_a_replay():
    from agents.sandbox import SandboxAgent, SandboxRunConfig
    from agents.sandbox.sandboxes.unix_local import UnixLocalSandboxClient

    from konik.sdk.agents.openai_agents import run
    from tests.integrations.agents.differential import openai_agents_cases as cases

    def build(world):
        agent = SandboxAgent(name="coder", model=cases.model(world, "coder", ["done"]), capabilities=[])
        config = {"sandbox": SandboxRunConfig(client=UnixLocalSandboxClient()), "tracing_disabled": True}
        return Case(agent, options={"run_config": config})

    framework = Framework(run, cases.alone, cases.shown)
    assert with_konik(framework, build) == (without_konik(framework, build), 0)
    assert "SandboxAgent coder" in with_konik(framework, build, crash_at=1)[0]


def test_a_tool_runs_again_if_its_node_has_raised_its_exception_again():
    from langchain_core.tools import tool

    from konik.sdk.agents.langgraph import run
    from tests.integrations.agents.differential.langgraph_cases import Box, chain, payments

    world = World()

    @tool
    def charge() -> str:
        """Fails in the first attempt."""
        if not task_context().attempt_number:
            raise ConnectionError
        return "charged"

    async def node(state):
        try:
            return {"value": await charge.ainvoke({})}
        except ConnectionError:
            await payments(world)[0].ainvoke("back")
            raise

    async def adapter(message, previous, **options):
        turn = await run(chain(Box, node), {"notes": []})
        turn.output = turn.output["value"]
        return turn

    assert finished(adapter, "").result == "charged"
    assert world.effects == ["pay back"]
