"""Graphs after the features of LangGraph, LangChain and deepagents give the same with Konik as without it."""

import pytest

from konik.sdk.agents.langgraph import run
from tests.integrations.agents.differential.harness import (
    Framework,
    compare,
)
from tests.integrations.agents.differential.langgraph_cases import CASES, alone, shown

pytestmark = pytest.mark.slow


@pytest.mark.sampled(4)
@pytest.mark.parametrize("name", CASES)
def test_the_graph_behaves_as_without_konik(name):
    compare(Framework(run, alone, shown), CASES[name])
