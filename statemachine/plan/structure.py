"""Compares code without its source text, and without the names and numbers that do not affect what it does."""

import json
from collections import defaultdict
from collections.abc import Iterable
from typing import Any, override

from konik.api.pb.expressions_pb2 import TaskNode, VariableAssignment
from konik.api.pb.wf_spec_pb2 import Node, ThreadSpec, WfSpec
from konik.api.programs.serialization import comparable_argument, dump, parse_block, parse_functions
from konik.api.programs.walker import Code, closure
from konik.statemachine.plan.annotations import clear_annotations
from konik.statemachine.plan.dataflow import branches_of
from konik.statemachine.plan.labels import label
from konik.statemachine.plan.node_code import CodeSearch
from konik.statemachine.programs import language
from konik.statemachine.values.walk import walk


def sinks_of(node: Node) -> list[str]:
    return [edge.sink_node_name for edges in (node.outgoing_edges, node.failure_edges) for edge in edges]


def leading_to(thread: ThreadSpec, targets: Iterable[str]) -> set[str]:
    """Returns these nodes, and those from which the thread can get to one of them."""
    sources = defaultdict[str, list[str]](list)
    for name, node in thread.nodes.items():
        for sink in sinks_of(node):
            sources[sink].append(name)
    return set(closure(targets, lambda name: sources[name]))


class Structure:
    """Some threads of a WfSpec, with threads, nodes and temporaries numbered in the order of their first use."""

    def __init__(self, spec: WfSpec, search: CodeSearch) -> None:
        self._search = search
        self.threads: dict[str, int] = {}
        self.nodes: dict[tuple[str, str], int] = {}
        self.temporaries: dict[str, int] = {}
        self.parts: list[Any] = []
        self._spec, self._pending = spec, list[str]()
        self._owners = {it: name for name, each in sorted(spec.thread_specs.items()) for it in each.temporaries}

    def add_group(self, step: Node) -> None:
        self.parts += [label(step), list(map(self._thread, branches_of(step)))]
        self._add_pending()

    def _add_pending(self) -> None:
        for name in self._pending:  # The loop appends the branches of nested groups.
            self._add_thread(name, self._spec.thread_specs[name])

    def _thread(self, name: str) -> int:
        if name not in self.threads:
            self.threads[name] = len(self.threads)
            self._pending.append(name)
        return self.threads[name]

    def _add_thread(self, thread: str, spec: ThreadSpec) -> None:
        pending: list[str] = []

        def number(name: str) -> str:
            if (thread, name) not in self.nodes:
                self.nodes[thread, name] = len(self.nodes)
                pending.append(name)
            return str(self.nodes[thread, name])

        number(min(name for name, node in spec.nodes.items() if node.HasField("entrypoint")))
        self.parts.append(self._declarations(spec))
        for name in pending:
            node = self._anonymous(self._node(thread, name))
            for edge in node.outgoing_edges:
                edge.sink_node_name, edge.label = number(edge.sink_node_name), ""
            for failure in node.failure_edges:
                failure.sink_node_name, failure.only_if = number(failure.sink_node_name), self._name(failure.only_if)
            self.parts.append(node)

    def _declarations(self, thread: ThreadSpec) -> list[Any]:
        return list(thread.variable_defs)

    def _node(self, thread: str, name: str) -> Node:
        """Returns a copy."""
        node = Node()
        node.CopyFrom(self._spec.thread_specs[thread].nodes[name])
        return node

    def _anonymous(self, node: Node) -> Node:
        """Removes the node's source, and the revisions that registration has filled in."""
        clear_annotations(node)
        for _, part in list(walk(node, "")):
            for field in ("task_def_revision", "user_task_def_version", "major_version", "revision"):
                if field in part.DESCRIPTOR.fields_by_name:
                    part.ClearField(field)
            if isinstance(part, VariableAssignment) and part.program:
                part.program = self._text(comparable_argument(part.program))
        if node.HasField("nop"):
            node.nop.program, node.nop.source = self._text(parse_block(node.nop.program)), ""
        elif node.HasField("wait_for_child_wf"):
            node.wait_for_child_wf.Clear()
        elif branches := [str(self._thread(name)) for name in branches_of(node)]:
            node.start_multiple_threads.thread_spec_name = ""
            node.start_multiple_threads.group.branches[:] = branches
            node.start_multiple_threads.group.finishes_all = False  # It decides only what follows a failure.
        return node

    def _text(self, code: Code) -> str:
        return dump(self._search.renamed(code, self._name))

    def _name(self, name: str) -> str:
        if name not in self._owners:
            return name
        return f"%{self.temporaries.setdefault(name, len(self.temporaries))} of {self.threads.get(self._owners[name])}"


class WorkflowStructure(Structure):
    """The code of a workflow without the names of its variables and the options of its tasks.

    Parameters are numbered by their positions.
    """

    def __init__(self, spec: WfSpec, module: dict[str, Any], search: CodeSearch) -> None:
        super().__init__(spec, search)
        self._calls = list[tuple[list[bytes], int]]()
        self._masked = set[object]()
        for name, thread in sorted(spec.thread_specs.items()):
            self._owners |= {each.var_def.name: name for each in thread.variable_defs}
        body, inputs = spec.thread_specs[spec.entrypoint_thread_name], set(module.get("inputs", ()))
        self._thread(spec.entrypoint_thread_name)
        for each in (each for each in body.variable_defs if each.var_def.name in inputs):
            name, types = each.var_def.name, module.get("variables", {})
            self.parts.append([self._name(name), types.get(name), each.required, each.var_def.default_value])
        for it in body.interrupt_defs:
            self.parts.append([it.external_event_def_id, it.replies, it.concurrent, self._thread(it.handler_spec_name)])
        self._add_pending()
        functions = {id: each for id, each in parse_functions(module).items() if id != language.FUNCTION}
        self.parts.append(json.dumps([self._text(functions), module.get("classes"), module.get("decimal")]))
        declared = (it.var_def for _, each in sorted(spec.thread_specs.items()) for it in each.variable_defs)
        self._masked |= {self.temporaries.get(each.name) for each in declared if each.type_def.masked}

    def keeps_masks_in(self, new: WorkflowStructure) -> bool:
        """The masks of programs and arguments are part of the code. Those of variables and options are not."""
        return self.is_kept_by(new) and self._masked <= new._masked

    def is_kept_by(self, new: WorkflowStructure) -> bool:
        """Returns whether the new code is the same, except that its calls may have further default arguments."""
        return self.parts == new.parts and all(
            has[: len(had)] == had and len(has) - len(had) <= defaults
            for (had, _), (has, defaults) in zip(self._calls, new._calls, strict=True)
        )

    @override
    def _declarations(self, thread: ThreadSpec) -> list[Any]:
        return []

    @override
    def _node(self, thread: str, name: str) -> Node:
        node = super()._node(thread, name)
        if node.HasField("task"):
            masked = (path for path, part in walk(node.task, "") if getattr(part, "masked", False))
            self._masked.update((self.nodes[thread, name], path) for path in masked)
            task = TaskNode(task_def_id=node.task.task_def_id, variables=node.task.variables)
            node.task.CopyFrom(task)
        elif node.HasField("run_child_wf"):  # Versions before 4 have not stored these.
            del node.run_child_wf.passed[:], node.run_child_wf.defaulted[:]
        elif node.start_multiple_threads.group.starts_all:  # Nor this.
            node.start_multiple_threads.group.starts_all = False
        elif given := node.exit.restart.inputs:
            for parameter in sorted(given):
                given[self._name(parameter)].CopyFrom(given[parameter])
                del given[parameter]
        return node

    @override
    def _anonymous(self, node: Node) -> Node:
        defaults, node = node.defaults, super()._anonymous(node)
        if node.HasField("task"):
            arguments = [each.SerializeToString(deterministic=True) for each in node.task.variables]
            self._calls.append((arguments, defaults))
            del node.task.variables[:]
        return node
