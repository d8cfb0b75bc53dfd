"""Slices the code before a restart in the server. Since `DIGESTED_RESTARTS`, only code without digests needs that.

Like the compiler's digests, the slice lacks the log lines, and the assignments and calls whose results nothing reads.
Inside `try` those stay, because their errors can decide what runs next.
"""

import json
from collections.abc import Container, Iterator
from itertools import count
from typing import Any, Final

from konik.api.pb.wf_spec_pb2 import Node, ThreadSpec, WfSpec
from konik.statemachine.plan.dataflow import OUTCOME
from konik.statemachine.plan.early_code import LATE, early_code, is_guarded, replace_nodes
from konik.statemachine.plan.structure import leading_to
from konik.statemachine.released.untyped.lists import lists_in, names_in, programs_of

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
        self.statements: dict[str, Any] = {}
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
            self.statements[name] = ["do", None]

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
        self.statements[name := f"%{next(self._numbers)}"] = statement
        edges = [{"sink_node_name": each} for each in sinks]
        whole = [*statement, []] if statement[0] in ("if", "advance") else statement
        self._body.nodes[name].CopyFrom(Node(nop={"program": json.dumps([whole])}, outgoing_edges=edges))
        return name


def _plain_statements(block: list[Any]) -> Iterator[Any]:
    for statement in block:
        head = {"if": 2, "advance": 3}.get(statement[0], len(statement))
        yield statement[:head]
        for inner in statement[head:]:
            yield from _plain_statements(inner)


class _Reducer:
    """Removes the nodes of the body that have no effect on the remaining ones."""

    def __init__(self, spec: WfSpec, module: dict[str, Any], statements: dict[str, Any]) -> None:
        self._body, self._statements = spec.thread_specs[spec.entrypoint_thread_name], statements
        functions, classes = module.get("functions", {}), json.dumps(module.get("classes"))
        others = (each for name, each in spec.thread_specs.items() if name != spec.entrypoint_thread_name)
        self._elsewhere = _reads([functions, *(_code_of(node) for each in others for node in each.nodes.values())])
        self._reads = {name: _reads(_code_of(node)) for name, node in self._body.nodes.items()}
        for name in statements.keys() & self._reads.keys():
            if _targets(statements[name]):
                self._reads[name] = _reads(statements[name][2])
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
            case ["if" | "do" | "log", *parts]:
                return all(map(self._is_pure, parts))
            case ["try", [["log", _, message]], [[_, None, [["log", _, template]]]], [], []]:
                return self._is_pure(message) and self._is_pure(template)
            case statement:
                return bool(names := _targets(statement)) and read.isdisjoint(names) and self._is_pure(statement[2])

    def _is_pure(self, code: Any) -> bool:
        """Returns True only for an expression that changes no object, consumes no iterator and draws nothing."""
        match code:
            case ["var", _] | str() | int() | float() | None:
                return True
            case ["list" | "tuple", *parts]:
                pass
            case _ if self._has_methods:  # Any operator or attribute may run the code of a class.
                return False
            case ["output", _]:
                return True
            case ["binary" | "unary" | "compare" | "attribute", *parts] if "in" not in parts and "not in" not in parts:
                pass
            case ["fstring" | "field" | "choose" | "and" | "or", *parts]:
                pass
            case ["isinstance", value, _]:
                parts = [value]
            case ["item" | "slice", *parts] if not self._has_defaultdict:
                pass
            case ["call", name, arguments, keywords] if name in _PURE_CALLS:
                parts = [*arguments, *keywords.values()]
            case ["new", _, dict(fields)]:
                parts = list(fields.values())
            case _:
                return False
        return all(map(self._is_pure, parts))


def _targets(statement: Any) -> list[str]:
    """Returns the names that a statement assigns, if it does nothing else with its value."""
    match statement:
        case ["assign", ["var", str(name)], _]:
            return [name]
        case ["assign", ["unpack", *targets], ["tuple", *_]] if all(each[0] == "var" for each in targets):
            return names_in(targets)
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
