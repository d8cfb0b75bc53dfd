"""Runs the agents of pydantic-ai, the OpenAI Agents SDK and LangGraph in tasks.

The modules `pydantic_ai`, `openai_agents` and `langgraph` each have one function, `run`, and need the extra of that
name. This module has the values that pass between such a task and its workflow, and imports no framework.
"""

from konik.sdk.agents.turns import ToolApproval, ToolCall, Turn, TurnUsage

__all__ = ["ToolApproval", "ToolCall", "Turn", "TurnUsage"]
