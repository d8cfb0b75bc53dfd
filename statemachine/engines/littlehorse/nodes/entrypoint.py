"""ENTRYPOINT and NOP: nodes without work, at which edges start, split and join."""

from konik.statemachine.runs.node_type import NodeType, register

register(NodeType("entrypoint"))
register(NodeType("nop"))
