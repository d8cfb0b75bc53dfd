"""Slices the code before a restart in the server. Since `DIGESTED_RESTARTS`, only code without digests needs that.

Like the compiler's digests, the slice lacks the log lines, and the assignments and calls whose results nothing reads.
Inside `try` those stay, because their errors can decide what runs next.

Exits and reads are found in the decoded JSON, because release 0.4.0 also found them in data such as `{"output": x}`.
"""

import json
from collections.abc import Container, Iterator
from itertools import count
from typing import Any, Final

from konik.api.pb.wf_spec_pb2 import Node, ThreadSpec, WfSpec
from konik.api.programs import tree, walker
from konik.api.programs.serialization import parse_block
from konik.statemachine.moves.analysis.early_code import LATE, early_code, is_guarded, replace_nodes
from konik.statemachine.plan.dataflow import OUTCOME
from konik.statemachine.plan.structure import leading_to
from konik.statemachine.version.released.untyped.lists import lists_in, names_in, programs_of

_CALLS: Final = ("task", "throw_event", "user_task")
_CLOCKS: Final = ("datetime.datetime.now", "time.time")
_PURE_CALLS: Final = (*_CLOCKS, "datetime.timedelta", "datetime.timezone", "decimal.Decimal", "int", "len", "str")
_ROUNDS_MAX: Final = 12
_STATEMENTS_MAX: Final = 2_000
"""The analysis is not metered, so these two bound its time. More code then stays."""


def sliced(early: WfSpec, module: dict[str, Any]) -> WfSpec:
    """Takes over the result of `early_code`, and reduces it further."""
    body = early.thread_specs[early.entrypoint_thread_name]
    splitter = _Splitter(body)
    for name in sorted(body.nodes):
        splitter.split(name)
    spec = early_code(early, handled=None)
    reducer = _Reducer(spec, module, splitter.statements)
    for _ in range(_ROUNDS_MAX):
        if not reducer.reduce():
            break
    return spec


class _Splitter:
    """Gives each statement a node of its own, so that it does not matter where a program ends."""

    def __init__(self, body: ThreadSpec) -> None:
        self.statements: dict[str, tree.Statement] = {}
        """By node. A condition is without its blocks, which are its edges."""
        self._body, self._numbers = body, count()

    def split(self, name: str) -> None:
        node = self._body.nodes[name]
        if not node.HasField("nop") or any(each.sink_node_name != LATE for each in node.failure_edges):
            return
        block, sinks = json.loads(node.nop.program or "[]"), [each.sink_node_name for each in node.outgoing_edges]
        plain = list(_plain_statements(block))
        has_other_exit = any(part[:1] == ["exit"] for each in plain if each[0] != "exit" for part in lists_in(each))
        if has_other_exit or len(self.statements) + len(plain) > _STATEMENTS_MAX:
            return
        first = self._add_block(block, sinks[0], sinks)
        del node.outgoing_edges[:]
        node.outgoing_edges.add(sink_node_name=first)
        node.nop.Clear()
        if not is_guarded(node):
            self.statements[name] = tree.Do(None)

    def _add_block(self, block: list[Any], following: str, sinks: list[str]) -> str:
        """Returns the node at which the block begins."""
        for statement in reversed(block):
            match statement:
                case ["at" | "forget", *_]:
                    pass
                case ["exit", int(edge)]:
                    following = sinks[edge] if 0 <= edge < len(sinks) else LATE
                case ["if", test, *blocks]:
                    following = self._add(["if", test], *(self._add_block(it, following, sinks) for it in blocks))
                case ["advance", _, _, exhausted]:
                    following = self._add(statement[:3], following, self._add_block(exhausted, following, sinks))
                case _:
                    following = self._add(statement, following)
        return following

    def _add(self, statement: Any, *sinks: str) -> str:
        name = f"%{next(self._numbers)}"
        edges = [{"sink_node_name": each} for each in sinks]
        whole = [*statement, []] if statement[0] in ("if", "advance") else statement
        self._body.nodes[name].CopyFrom(Node(nop={"program": json.dumps([whole])}, outgoing_edges=edges))
        (self.statements[name],) = parse_block(self._body.nodes[name].nop.program)
        return name


def _plain_statements(block: list[Any]) -> Iterator[Any]:
    for statement in block:
        head = {"if": 2, "advance": 3}.get(statement[0], len(statement))
        yield statement[:head]
        for inner in statement[head:]:
            yield from _plain_statements(inner)


class _Reducer:
    """Removes the nodes of the body that have no effect on the remaining ones."""

    def __init__(self, spec: WfSpec, module: dict[str, Any], statements: dict[str, tree.Statement]) -> None:
        self._body, self._statements = spec.thread_specs[spec.entrypoint_thread_name], statements
        functions, classes = module.get("functions", {}), json.dumps(module.get("classes"))
        others = (each for name, each in spec.thread_specs.items() if name != spec.entrypoint_thread_name)
        self._elsewhere = _reads([functions, *(_code_of(node) for each in others for node in each.nodes.values())])
        self._reads = {name: _reads(_code_of(node)) for name, node in self._body.nodes.items()}
        for name in statements.keys() & self._reads.keys():
            if _targets(statements[name]):
                [[_, _, value]] = json.loads(self._body.nodes[name].nop.program)
                self._reads[name] = _reads(value)
        self._has_methods = not {*classes.split('"')}.isdisjoint(functions)
        self._has_defaultdict = b"defaultdict" in spec.SerializeToString()

    def reduce(self) -> bool:
        """Returns whether it has removed a node."""
        nodes = self._body.nodes
        read = self._elsewhere.union(*(self._reads[name] for name in nodes))
        # The duration of a call can reach a value through the clock, or through what a handler does meanwhile.
        keeps_calls = bool(self._body.interrupt_defs) or not read.isdisjoint(_CLOCKS)
        needed = nodes.keys() if keeps_calls else self._before_outputs()
        idle = {
            name: nodes[name].outgoing_edges[0].sink_node_name for name in nodes if self._is_idle(name, read, needed)
        }
        for name in sorted(idle):
            while idle[name] in idle:  # Each node leads to a restart, so nodes with one successor form no cycle.
                idle[name] = idle[idle[name]]
        replace_nodes(self._body, idle)
        return bool(idle)

    def _before_outputs(self) -> set[str]:
        """Returns the nodes from which programs alone lead to code that reads the output of a step."""
        programs = ThreadSpec()
        for name, node in self._body.nodes.items():
            if node.HasField("nop"):
                programs.nodes[name].CopyFrom(
                    Node(outgoing_edges=node.outgoing_edges, failure_edges=node.failure_edges)
                )
        return leading_to(programs, (name for name in self._body.nodes if OUTCOME in self._reads[name]))

    def _is_idle(self, name: str, read: set[str], needed: Container[str]) -> bool:
        node = self._body.nodes[name]
        if len(sinks := {each.sink_node_name for each in node.outgoing_edges}) != 1:
            return False
        match self._statements.get(name):
            case None:
                # A call matters only if its result is needed, or if a `try` lets its error decide what runs next.
                return node.WhichOneof("node") in _CALLS and not is_guarded(node) and min(sinks) not in needed
            case tree.If(value) | tree.Do(value) | tree.WriteLog(_, value):
                return self._is_pure(value)
            case tree.Try([tree.WriteLog() as log], [tree.ExceptClause(_, None, [tree.WriteLog() as other])], [], []):
                return self._is_pure([log.message, other.message])
            case tree.Assign(_, value) as statement:
                return bool(names := _targets(statement)) and read.isdisjoint(names) and self._is_pure(value)
        return False

    def _is_pure(self, code: walker.Code) -> bool:
        """Returns True only for an expression that changes no object, consumes no iterator and draws nothing."""
        return all(map(self._is_pure_node, walker.walk(code)))

    def _is_pure_node(self, node: tree.Node) -> bool:
        match node:
            case tree.Var() | tree.ListDisplay() | tree.TupleDisplay():
                return True
            case _ if self._has_methods:  # Any operator or attribute may run the code of a class.
                return False
            case tree.BinaryOp() | tree.UnaryOp() | tree.Compare() | tree.Attribute():
                return "in" not in node.parts() and "not in" not in node.parts()
            case tree.Item() | tree.SliceIndex():
                return not self._has_defaultdict
            case tree.BuiltInCall(name):
                return name in _PURE_CALLS
            case tree.FString() | tree.FormatField() | tree.Choose() | tree.AndOp() | tree.OrOp():
                return True
        return isinstance(node, tree.StepOutput | tree.IsInstance | tree.New)


def _targets(statement: tree.Statement) -> list[str]:
    """Returns the names that a statement assigns, if it does nothing else with its value."""
    match statement:
        case tree.Assign(tree.Var(name)):
            return [name]
        case tree.Assign(tree.Unpack(targets), tree.TupleDisplay()):
            return walker.names_in(targets) if all(isinstance(each, tree.Var) for each in targets) else []
    return []


def _code_of(node: Node) -> list[Any]:
    return [*programs_of(node), *(["var", each.only_if] for each in node.failure_edges if each.only_if)]


def _reads(code: Any) -> set[str]:
    """Returns the names that the code uses, the clocks that it calls, and OUTCOME if it reads an output."""
    found = set(names_in([code]))
    for part in lists_in(code):
        match part:
            case ["output", _]:
                found.add(OUTCOME)
            case ["call", name, *_] if name in _CLOCKS:
                found.add(name)
    return found
