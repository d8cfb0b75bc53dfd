"""Builds a LangGraph graph from a sequence of nodes."""

import operator
from functools import partial
from typing import Annotated, TypedDict


class Notes(TypedDict):
    notes: Annotated[list[str], operator.add]


def adapter(*nodes, state=None, **options):
    """A graph that runs these nodes one after the other."""
    from langgraph.graph import START, MessagesState, StateGraph

    from konik.sdk.agents.langgraph import run

    graph = StateGraph(state or MessagesState).add_sequence([(f"n{at}", node) for at, node in enumerate(nodes)])
    return partial(run, graph.add_edge(START, "n0").compile(**options))
