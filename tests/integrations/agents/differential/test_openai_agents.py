"""Agents after the features of the OpenAI Agents SDK give the same with Konik as without it."""

import agents
import pytest

from konik.sdk.agents.openai_agents import run
from tests.integrations.agents.differential.harness import (
    Framework,
    compare,
)
from tests.integrations.agents.differential.openai_agents_cases import CASES, alone, shown

pytestmark = pytest.mark.slow


@pytest.fixture(autouse=True)
def no_traces():
    agents.set_tracing_disabled(True)


@pytest.mark.sampled(4)
@pytest.mark.parametrize("name", CASES)
def test_the_agent_behaves_as_without_konik(name):
    compare(Framework(run, alone, shown), CASES[name])
