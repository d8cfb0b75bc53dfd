"""Reduces a stored workflow to the code that can run before a restart. The result is only compared, and never runs."""

from copy import deepcopy
from typing import Final

from konik.api.pb.wf_spec_pb2 import Node, ThreadSpec, WfSpec
from konik.statemachine.plan.dataflow import branches_of
from konik.statemachine.plan.structure import leading_to

LATE: Final = "%late"
"""The empty node that stands for all code from which the body cannot get to a restart."""


def early_code(spec: WfSpec, handled: frozenset[str] | None) -> WfSpec:
    """Returns a reduced copy. Only the `handled` events keep their handlers."""
    spec = deepcopy(spec)
    body = spec.thread_specs[spec.entrypoint_thread_name]
    for index, each in reversed(list(enumerate(body.interrupt_defs))):
        if handled is not None and each.external_event_def_id.name not in handled:
            del body.interrupt_defs[index]
    _drop_late_nodes(body)
    threads = [spec.entrypoint_thread_name, *(each.handler_spec_name for each in body.interrupt_defs)]
    for name in threads:
        threads += {it for node in spec.thread_specs[name].nodes.values() for it in branches_of(node)} - {*threads}
    for name in spec.thread_specs.keys() - threads:
        del spec.thread_specs[name]
    return spec


def _drop_late_nodes(body: ThreadSpec) -> None:
    exits = [name for name, node in body.nodes.items() if node.exit.HasField("restart")]
    early = leading_to(body, exits) | {name for name, node in body.nodes.items() if node.HasField("entrypoint")}
    for name in early:
        edges = body.nodes[name].failure_edges
        # The last edges can lead to the compensations, which an `undo` anywhere in the workflow adds.
        while edges and edges[-1].only_if and edges[-1].sink_node_name not in early:
            del edges[-1]
    replace_nodes(body, dict.fromkeys(body.nodes.keys() - early, LATE))
    body.nodes[LATE].Clear()


def replace_nodes(body: ThreadSpec, others: dict[str, str]) -> None:
    """Removes nodes, and leads the edges to each of them to another."""
    for name in others:
        del body.nodes[name]
    for node in body.nodes.values():
        for edges in (node.outgoing_edges, node.failure_edges):
            for edge in edges:
                edge.sink_node_name = others.get(edge.sink_node_name, edge.sink_node_name)


def is_guarded(node: Node) -> bool:
    """Returns whether a node of the early code is inside `try`. The compiler's clause for a deadline raises again."""
    return any(each.sink_node_name != LATE or each.classes != ["DeadlineReached"] for each in node.failure_edges)
