"""Finds the step and the branches of a new version that correspond to those of an old one, without a migration plan."""

import json
from typing import Any, NamedTuple

from konik.api.pb.expressions_pb2 import VariableAssignment
from konik.api.pb.wf_spec_pb2 import Node, ThreadSpec
from konik.statemachine.plan.annotations import clear_annotations
from konik.statemachine.plan.compiled import NodePlan, Plan
from konik.statemachine.plan.dataflow import branches_of, step_label
from konik.statemachine.plan.labels import label
from konik.statemachine.rejection import failed_precondition
from konik.statemachine.values.walk import walk


def counterpart(old: Plan, source: str, new: Plan) -> NodePlan:
    """Returns the step of the new entrypoint thread that stands for the old one. Raises FAILED_PRECONDITION.

    Steps of one name are told apart by their source text. If its text has changed, a step must be the only such one.
    """
    step, before, after = old.entrypoint.nodes[source], _steps(old), _steps(new)
    if [(_kind(each), each.node.source) for each in before] == [(_kind(each), each.node.source) for each in after]:
        return after[before.index(step)]
    olds, news = ([each for each in steps if _kind(each) == _kind(step)] for steps in (before, after))
    shared = {each.node.source for each in olds} & {each.node.source for each in news}

    def is_candidate(each: NodePlan) -> bool:
        return each.node.source == step.node.source if step.node.source in shared else each.node.source not in shared

    olds, news = list(filter(is_candidate, olds)), list(filter(is_candidate, news))
    name = step_label(source).removeprefix("-").rpartition("-")[0]
    if not news:
        raise failed_precondition(f"the new code no longer has the current step, {name}")
    if len(olds) > 1 or len(news) > 1:
        raise failed_precondition(f"the current step, {name}, cannot be told from another one of that name")
    return news[0]


def _steps(plan: Plan) -> list[NodePlan]:
    """Returns the steps in the order of the source. The numbers in their names have no leading zeros."""
    steps = (node for node in plan.entrypoint.nodes.values() if node.kind not in ("nop", "exit"))
    return sorted(steps, key=lambda node: (len(node.name) - len(step_label(node.name)), node.name))


def _kind(step: NodePlan) -> tuple[object, ...]:
    node = step.node
    return step_label(step.name), step.kind, node.compensates, node.run_child_wf.detached


class Branches(NamedTuple):
    """The new names of what the branches of a group use, including those of nested groups."""

    threads: dict[str, str]
    nodes: dict[tuple[str, str], str]
    """By the old names of the ThreadSpec and the node."""
    temporaries: dict[str, str]


def same_branches(old: Plan, source: str, new: Plan, target: str) -> Branches | None:
    """Returns None unless the branches of the two steps differ only in the numbers that the compiler has assigned."""
    before, after = _Structure(old, source), _Structure(new, target)
    if before.parts != after.parts:
        return None
    return Branches(
        dict(zip(before.threads, after.threads, strict=True)),
        {key: name for key, (_, name) in zip(before.nodes, after.nodes, strict=True)},
        dict(zip(before.temporaries, after.temporaries, strict=True)),
    )


class _Structure:
    """The branches of a step, with threads, nodes and temporaries numbered in the order of their first use."""

    def __init__(self, plan: Plan, step: str) -> None:
        self.threads: dict[str, int] = {}
        self.nodes: dict[tuple[str, str], int] = {}
        self.temporaries: dict[str, int] = {}
        self._owners = {name: each.name for each in plan.threads.values() for name in each.spec.temporaries}
        self._pending: list[str] = []
        node = plan.entrypoint.nodes[step].node
        self.parts: list[Any] = [label(node), list(map(self._thread, branches_of(node)))]
        for name in self._pending:  # The loop appends the branches of nested groups.
            self._add_thread(name, plan.threads[name].spec, plan.threads[name].entrypoint)

    def _thread(self, name: str) -> int:
        if name not in self.threads:
            self.threads[name] = len(self.threads)
            self._pending.append(name)
        return self.threads[name]

    def _add_thread(self, thread: str, spec: ThreadSpec, entrypoint: str) -> None:
        pending: list[str] = []

        def number(name: str) -> str:
            if (thread, name) not in self.nodes:
                self.nodes[thread, name] = len(self.nodes)
                pending.append(name)
            return str(self.nodes[thread, name])

        number(entrypoint)
        self.parts.append(list(spec.variable_defs))
        for name in pending:
            node = self._anonymous(spec.nodes[name])
            for edge in node.outgoing_edges:
                edge.sink_node_name, edge.label = number(edge.sink_node_name), ""
            for failure in node.failure_edges:
                failure.sink_node_name, failure.only_if = number(failure.sink_node_name), self._name(failure.only_if)
            self.parts.append(node)

    def _anonymous(self, original: Node) -> Node:
        """Returns a copy without its source, and without the revisions that registration has filled in."""
        node = Node()
        node.CopyFrom(original)
        clear_annotations(node)
        for _, part in list(walk(node, "")):
            for field in ("task_def_revision", "user_task_def_version", "major_version", "revision"):
                if field in part.DESCRIPTOR.fields_by_name:
                    part.ClearField(field)
            if isinstance(part, VariableAssignment) and part.program:
                part.program = json.dumps(self._code(json.loads(part.program)))
        if node.HasField("nop"):
            node.nop.program, node.nop.source = json.dumps(self._code(json.loads(node.nop.program or "[]"))), ""
        elif node.HasField("wait_for_child_wf"):
            node.wait_for_child_wf.Clear()
        elif branches := [str(self._thread(name)) for name in branches_of(node)]:
            node.start_multiple_threads.thread_spec_name = ""
            node.start_multiple_threads.group.branches[:] = branches
        return node

    def _code(self, code: Any) -> Any:
        match code:
            case ["var" | "forget" as kind, *names] if all(type(name) is str for name in names):
                return [kind, *map(self._name, names)]
            case list():
                return list(map(self._code, code))
            case dict():
                return {key: self._code(part) for key, part in code.items()}
        return code

    def _name(self, name: str) -> str:
        if name not in self._owners:
            return name
        return f"%{self.temporaries.setdefault(name, len(self.temporaries))} of {self.threads.get(self._owners[name])}"
