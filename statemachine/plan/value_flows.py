"""Follows each input, outcome and random draw through the programs of a WfSpec, for migrations.

A WfSpec says which variables, arguments and programs are masked, but not because of which value. This recovers that.
The compiler reuses temporaries, so they are followed along the edges. A variable keeps all that is ever put into it.
"""

import json
from collections import defaultdict
from collections.abc import Iterable
from typing import Any, Final, Literal, NamedTuple, TypeAlias

from konik.api.pb.expressions_pb2 import VariableAssignment
from konik.api.pb.wf_spec_pb2 import Node, WfSpec
from konik.statemachine.plan import mask_tables
from konik.statemachine.plan.dataflow import OUTCOME, branches_of, lists_in, local_name
from konik.statemachine.plan.labels import label
from konik.statemachine.rejection import failed_precondition
from konik.statemachine.values.walk import walk

_DRAWS: Final = ("uuid.uuid4", "random.")
_STORING_METHODS: Final = ("add", "append", "appendleft", "extend", "extendleft", "insert", "setdefault", "update")
_MEANT_TO_BE_READ: Final = ("user_task", "throw_event", "sleep", "start_multiple_threads")
_VISITS_MAX: Final = 500_000
"""The analysis is not metered, so this bounds its time."""


class Source(NamedTuple):
    kind: Literal["input", "result", "error", "draw", "name"]
    name: str
    """That of the input or of the step's label, or the place of the draw. For "name", see `_alias`."""
    node: tuple[str, str] = ("", "")
    """The ThreadSpec and the node of a step."""


_Parts: TypeAlias = frozenset[tuple[Source, str | None]]
"""What a value is computed from: a field of a source, or "" for all of it, or None for all of a masked variable."""
_NOTHING: Final[_Parts] = frozenset()


class ValueFlows:
    """Raises FAILED_PRECONDITION for a WfSpec that is too complex to analyse."""

    def __init__(self, spec: WfSpec, inputs: Iterable[str]) -> None:
        self.masked, self.shown = defaultdict[Source, set[str]](set), defaultdict[Source, set[str]](set)
        """The fields of each source that reach a masked place, and those that reach an unmasked one."""
        self.variables, self.steps = defaultdict[Source, dict[str, None]](dict), defaultdict[Source, set[str]](set)
        """The variables that each source reaches, the nearest first, and the steps that get it as an argument."""
        self.table = mask_tables.read(module := json.loads(spec.module))
        self.fields = {Source("input", name): each for name, each in (self.table.inputs if self.table else {}).items()}
        """What the compiler has masked of each source that the code reads."""
        self.masked_code: dict[tuple[str, ...], str] = {}
        """The masked programs and arguments, by their nodes and their paths in them."""
        self.unmasked_code = set[tuple[str, str]]()
        """The expressions that give readers a value, each after its step or variable, if it has one."""
        self._spec, self._visits, threads = spec, 0, sorted(spec.thread_specs.items())
        self.is_masked = {v.var_def.name: v.var_def.type_def.masked for _, each in threads for v in each.variable_defs}
        self._drawing = set[str]()
        self._find_drawing(module.get("functions", {}))
        self._contents = dict.fromkeys(self.is_masked, _NOTHING)
        self._arriving = defaultdict[tuple[str, str], dict[str, _Parts]](dict)
        for name in sorted(inputs):
            self._assign(["var", name], frozenset([(Source("input", name), "")]), {})
        nodes = [(thread, name) for thread, each in threads for name in each.nodes]
        # In the order of the source, few rounds are needed.
        nodes.sort(key=lambda at: (at[1].find("-"), at[1].partition("-")[0], self._node_at(at).HasField("nop"), at))
        size, visited_with = -1, dict[tuple[str, str], tuple[int, int]]()
        while size != (size := _size(self._contents, *self._arriving.values())):
            for at in nodes:
                # The sets only grow, so the same sizes give the same result. A group also reads its branches' ends.
                sizes = _size(self._contents), _size(self._arriving[at])
                if visited_with.get(at) != sizes or branches_of(self._node_at(at)):
                    visited_with[at] = sizes
                    self._visit(at)
        self.drawing_places = {each.name for each in (*self.variables, *self.steps) if each.kind == "draw"}

    def sources(self, name: str, at: tuple[str, str] = ("", "")) -> list[Source]:
        """Returns what a variable may hold, or a temporary on arrival at a node."""
        return sorted({source for source, _ in self._contents.get(name) or self._arriving[at].get(name, _NOTHING)})

    def has_masked_arguments(self, error: Source) -> bool:
        """If the step has, the compiler masks every name for its error."""
        return any(getattr(part, "masked", False) for _, part in walk(self._node_at(error.node), ""))

    def _node_at(self, at: tuple[str, str]) -> Node:
        return self._spec.thread_specs[at[0]].nodes[at[1]]

    def _visit(self, at: tuple[str, str]) -> None:
        self._thread, self._node, self._place = at[0], (node := self._node_at(at)), ""
        held, (kind, name, _) = dict(self._arriving[at]), label(node)
        for source, _ in held.get(OUTCOME, ()):
            if self.table and source.kind == "result" and (fields := self.table.outputs.get("/".join(at))):
                self.fields[source] = fields
        if kind == "nop":
            if node.nop.masked:
                self.masked_code[at] = node.nop.program
            self._read(json.loads(node.nop.program or "[]"), held)
        else:
            self._read_arguments(at, kind, name, held)
            held[OUTCOME] = frozenset([(Source("result", name, at), "")])
        for branch in branches_of(node):
            for key, member in sorted(self._spec.thread_specs[branch].nodes.items()):
                if member.HasField("entrypoint"):
                    self._merge(self._arriving[at], self._arriving[branch, key])
                elif member.HasField("exit"):
                    self._merge(self._arriving[branch, key] | {OUTCOME: _NOTHING}, held)
        for edge in node.failure_edges:
            error: _Parts = frozenset([(Source("error", name, at), "")])
            self._merge(self._arriving[at] | held | {OUTCOME: error}, self._arriving[at[0], edge.sink_node_name])
        self._read(["exit", 0], held)

    def _read_arguments(self, at: tuple[str, str], kind: str, step: str, held: dict[str, _Parts]) -> None:
        is_result = self._thread == self._spec.entrypoint_thread_name and self._node.exit.HasField("return_content")
        for path, argument in walk(getattr(self._node, kind), ""):
            if isinstance(argument, VariableAssignment) and argument.program:
                parts = self._read(json.loads(argument.program), held)
                for source, _ in parts:
                    self.steps[source].add(step)
                # A result, a published event and a form are meant to be read, so they do not count as showing a secret.
                if argument.masked or "variables[" in path or not (is_result or kind in _MEANT_TO_BE_READ):
                    self._reach(parts, argument.masked)
                    self._note(step, json.loads(argument.program), argument.masked)
                if argument.masked:
                    self.masked_code[(*at, path)] = argument.program

    def _read(self, code: Any, held: dict[str, _Parts]) -> _Parts:
        """Returns what an expression is computed from, and applies the code's assignments to `held`."""
        found = _NOTHING
        match code:
            case ["var" | "local", str(name)]:
                found = self._contents.get(name) or held.get(name, _NOTHING)
            case ["output", _] | ["caught"]:
                found = held.get(OUTCOME, _NOTHING)
            case ["attribute", owner, str(name)]:
                found = frozenset((source, name) for source, _ in self._read(owner, held))
            case ["at", int(number)]:
                self._place = "".join(self._node.places[number : number + 1])
            case ["exit", int(number)]:
                for edge in self._node.outgoing_edges[number : number + 1]:
                    self._merge(held, self._arriving[self._thread, edge.sink_node_name])
                held.clear()
            case ["if", test, then, otherwise]:
                self._use(test, held)
                self._read(then, other := dict(held))
                self._read(otherwise, held)
                self._merge(other, held)
            case ["assign" | "let" | "for" | "advance", target, value, *blocks]:
                self._assign(target, found := self._use(value, held), held)
                _alias(target, value, held)
                self._read(["try", *blocks], held)
            case ["try" | "while", *blocks]:
                for block in blocks:
                    self._read(block, other := dict(held))
                    self._merge(other, held)
            case ["log", *parts]:
                self._reach(self._read(parts, held), self._node.nop.masked)
                self._note("", code, self._node.nop.masked)
            case ["do" | "raise" | "assert", *parts]:
                self._use(parts, held)
            case ["method", owner, name, *arguments] if name in _STORING_METHODS:
                self._assign(["item", owner, None], self._read(arguments, held), held)
                found = self._read(owner, held)
            case list() | dict():
                found = found.union(
                    *(self._read(each, held) for each in (code.values() if type(code) is dict else code))
                )
                found |= {(Source("draw", self._place), "")} if self._may_draw(code) else _NOTHING
        self._spend(1 + len(found))
        return found

    def _find_drawing(self, functions: dict[str, Any]) -> None:
        parts = [(id, part) for id, each in functions.items() for part in lists_in(each)]
        while found := {id for id, part in parts if id not in self._drawing and self._may_draw(part)}:
            self._drawing |= found
            self._spend(len(parts) * len(self._drawing))

    def _may_draw(self, code: Any) -> bool:
        match code:
            case ["call", str(name), *_]:
                return name.startswith(_DRAWS)
            case ["function", str(id), *_]:
                return id in self._drawing
            case ["method", _, str(name), *_]:
                return any(id.endswith(f".{name}") for id in self._drawing)
        return False

    def _use(self, code: Any, held: dict[str, _Parts]) -> _Parts:
        """An unmasked program can quote a value in an error. A failure that it raises again keeps its own mask."""
        parts = self._read(code, held)
        if self._node.HasField("nop") and not self._node.nop.masked:
            self._reach(frozenset(each for each in parts if each[0].kind != "error"), is_masked=False)
            self._note("", code, is_masked=False)
        return parts

    def _note(self, reader: str, code: Any, is_masked: bool) -> None:
        if not is_masked:
            self.unmasked_code.add((reader, json.dumps(code)))

    def _assign(self, target: Any, parts: _Parts, held: dict[str, _Parts], is_added: bool = False) -> None:
        match target:
            case ["var", str(name)] if name in self._contents:
                self._reach(parts, is_masked := self.is_masked[name])
                self._note(name, target, is_masked)
                self._contents[name] |= {(source, None if is_masked else field) for source, field in parts}
                for source, _ in parts:
                    self.variables[source][name] = None
            case ["var" | "local", str(name)]:
                held[name] = parts | held.get(name, _NOTHING) if is_added else parts
                for source, _ in parts if local_name(name) else ():
                    if source.kind == "error" and not self.has_masked_arguments(source):
                        self.fields[source] = {"": False}
                for owner, _ in sorted(held.get(f"&{name}", ())) if is_added else ():
                    if not parts <= held.get(owner.name, _NOTHING):
                        self._assign(["var", owner.name], parts, held, is_added=True)
            case ["unpack" | "star", *targets]:
                for each in targets:
                    self._assign(each, parts, held)
            case ["item" | "attribute" | "method", owner, key, *_]:
                self._assign(owner, parts | self._read(key, held), held, is_added=True)

    def _reach(self, parts: _Parts, is_masked: bool) -> None:
        for source, field in parts:
            if field is not None:
                (self.masked if is_masked else self.shown)[source].add(field)

    def _merge(self, held: dict[str, _Parts], into: dict[str, _Parts]) -> None:
        self._spend(len(held) // 10)
        for name, parts in held.items():
            # A block changes few of the temporaries, so most of them are there already.
            if (known := into.get(name)) is None or not (parts is known or parts <= known):
                into[name] = parts if known is None else known | parts
                self._spend(1 + len(into[name]) // 10)

    def _spend(self, visits: int) -> None:
        self._visits += visits
        if self._visits > _VISITS_MAX:
            raise failed_precondition("the workflow is too complex to follow its masked and random values")


def _size(*tables: dict[str, _Parts]) -> int:
    return sum(len(parts) for each in tables for parts in each.values())


def _alias(target: Any, value: Any, held: dict[str, _Parts]) -> None:
    """Notes under `&x` the name that holds the object of `x`, and so gets whatever is stored in that object."""
    match target, value:
        case _, ["item" | "attribute" | "method", owner, *_]:
            _alias(target, owner, held)
        case ["var", str(name)], ["var", str(owner)]:
            held[f"&{name}"] = frozenset([(Source("name", owner), None)])
        case ["var", str(name)], _:
            held.pop(f"&{name}", None)
