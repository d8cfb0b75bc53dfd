"""Law 14, a framework gives its own result: each mutant breaks one part of a replay, or of an agent's permits."""

from tests.mutants.mutant import Mutant

AGENTS = "konik.sdk.agents"
TESTS = "integrations/agents/"
PYDANTIC = TESTS + "differential/test_pydantic_ai.py::test_the_agent_behaves_as_without_konik"
OPENAI = TESTS + "differential/test_openai_agents.py::test_the_agent_behaves_as_without_konik"
GRAPH = TESTS + "differential/test_langgraph.py::test_the_graph_behaves_as_without_konik"

MUTANTS = (
    Mutant(
        "agents: a limit causes no replay",
        f"{AGENTS}.journal",
        "context.is_limited and not self._permits",
        "context.is_limited",
        PYDANTIC + "[lost_deps]",
    ),
    Mutant(
        "agents: each model call takes a permit",
        f"{AGENTS}.journal",
        "range(1, self._permits + 1)",
        "()",
        TESTS + "test_adapters.py::test_a_rate_counts_each_model_call_of_all_runs[pydantic-ai]",
    ),
    Mutant(
        "agents: a lost change of the context fails a replay",
        f"{AGENTS}.context_changes",
        "self._hash_at(path) != hashes[path]",
        "False",
        PYDANTIC + "[lost_deps]",
    ),
    Mutant(
        "agents: a replayed result has its classes",
        f"{AGENTS}.exact_values",
        "    if kind is list:",
        "    if kind in (list, tuple):",
        PYDANTIC + "[result_in_a_hook-tuple]",
    ),
    Mutant(
        "agents: a replayed tool counts its usage",
        f"{AGENTS}.pydantic_ai_effects",
        'if "usage" in stored:',
        "if False:",
        PYDANTIC + "[delegation_under_a_usage_limit]",
    ),
    Mutant(
        "agents: a context is not stored unasked",
        f"{AGENTS}.openai_agents",
        '"context_meta" in parts',
        "False",
        OPENAI + "[concurrent_tools_and_denial]",
    ),
    Mutant(
        "agents: a retry keeps a graph's step limit",
        f"{AGENTS}.langgraph_saver",
        'replayed[-1].get("stop", loop.stop)',
        "loop.stop",
        GRAPH + "[remaining_steps]",
    ),
    Mutant(
        "agents: a request that varies repeats no tool",
        f"{AGENTS}.journal",
        "_hash(scope) in self._asked and ",
        "False and ",
        TESTS + "test_langgraph.py::test_a_request_that_varies_in_an_unfinished_node_repeats_no_tool",
    ),
)
