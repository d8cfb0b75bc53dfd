"""Follows each input, outcome and random draw through the programs of a WfSpec, for migrations.

A WfSpec says which variables, arguments and programs are masked, but not because of which value. This recovers that.
The compiler reuses temporaries, so they are followed along the edges. A variable keeps all that is ever put into it.
"""

import json
from collections import defaultdict
from collections.abc import Callable, Iterable
from typing import Final, Literal, NamedTuple, TypeAlias

from konik.api.pb.expressions_pb2 import VariableAssignment
from konik.api.pb.wf_spec_pb2 import Node, WfSpec
from konik.api.programs import tree, walker
from konik.api.programs.serialization import parse_argument, parse_block, parse_functions, stored
from konik.api.programs.steps.kinds import Kind
from konik.api.programs.steps.traits import traits_of
from konik.api.programs.walker import Code, children
from konik.statemachine import version
from konik.statemachine.plan import mask_tables
from konik.statemachine.plan.dataflow import OUTCOME, branches_of, local_name
from konik.statemachine.plan.labels import label
from konik.statemachine.programs import language
from konik.statemachine.rejection import failed_precondition
from konik.statemachine.values.walk import walk

_DRAWS: Final = ("uuid.uuid4", "random.")
_STORING_METHODS: Final = ("add", "append", "appendleft", "extend", "extendleft", "insert", "setdefault", "update")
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
        self._shows_replies = version.SHOWN_REPLIES.is_in(language.split(module, version.KNOWN)[0])
        self._drawing, self._programs = set[str](), dict[str, Code]()
        self._find_drawing(parse_functions(module))
        self._contents = dict.fromkeys(self.is_masked, _NOTHING)
        self._arriving = defaultdict[tuple[str, str], dict[str, _Parts]](dict)
        for name in sorted(inputs):
            self._assign(tree.Var(name), frozenset([(Source("input", name), "")]), {})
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
        contents, (kind, name, _) = dict(self._arriving[at]), label(node)
        for source, _ in contents.get(OUTCOME, ()):
            if self.table and source.kind == "result" and (fields := self.table.outputs.get("/".join(at))):
                self.fields[source] = fields
        if kind == Kind.NOP:
            if node.nop.masked:
                self.masked_code[at] = node.nop.program
            self._read(self._parsed(node.nop.program, parse_block), contents)
        else:
            self._read_arguments(at, kind, name, contents)
            contents[OUTCOME] = frozenset([(Source("result", name, at), "")])
        for branch in branches_of(node):
            for key, member in sorted(self._spec.thread_specs[branch].nodes.items()):
                if member.HasField("entrypoint"):
                    self._merge(self._arriving[at], self._arriving[branch, key])
                elif member.HasField("exit"):
                    self._merge(self._arriving[branch, key] | {OUTCOME: _NOTHING}, contents)
        for edge in node.failure_edges:
            error: _Parts = frozenset([(Source("error", name, at), "")])
            self._merge(self._arriving[at] | contents | {OUTCOME: error}, self._arriving[at[0], edge.sink_node_name])
        self._read(tree.Exit(0), contents)

    def _read_arguments(self, at: tuple[str, str], kind: str, step: str, contents: dict[str, _Parts]) -> None:
        is_read = self._shows_replies or self._thread == self._spec.entrypoint_thread_name
        is_result = is_read and self._node.exit.HasField("return_content")
        for path, argument in walk(getattr(self._node, kind), ""):
            if isinstance(argument, VariableAssignment) and argument.program:
                parts = self._read(code := self._parsed(argument.program, parse_argument), contents)
                for source, _ in parts:
                    self.steps[source].add(step)
                # A result, a published event and a form are meant to be read, so they do not count as showing a secret.
                if argument.masked or "variables[" in path or not (is_result or traits_of(self._node).shows_arguments):
                    self._reach(parts, argument.masked)
                    self._note(step, code, argument.masked)
                if argument.masked:
                    self.masked_code[(*at, path)] = argument.program

    def _parsed(self, text: str, parse: Callable[[str], Code]) -> Code:
        if text not in self._programs:
            self._programs[text] = parse(text)
        return self._programs[text]

    def _read(self, code: Code, contents: dict[str, _Parts]) -> _Parts:
        """Returns what an expression is computed from, and applies the code's assignments to `contents`."""
        found = _NOTHING
        match code:
            case tree.Var(name) | tree.Local(name):
                found = self._contents.get(name) or contents.get(name, _NOTHING)
            case tree.StepOutput() | tree.Caught():
                found = contents.get(OUTCOME, _NOTHING)
            case tree.Attribute(owner, name):
                found = frozenset((source, name) for source, _ in self._read(owner, contents))
            case tree.SetPlace(int(number)):
                self._place = "".join(self._node.places[number : number + 1])
            case tree.Exit(number):
                for edge in self._node.outgoing_edges[number : number + 1]:
                    self._merge(contents, self._arriving[self._thread, edge.sink_node_name])
                contents.clear()
            case tree.If(test, then, otherwise):
                self._use(test, contents)
                self._read(then, other := dict(contents))
                self._read(otherwise, contents)
                self._merge(other, contents)
            case tree.Assign(target, value) | tree.Let(target, value):
                self._assign(target, found := self._use(value, contents), contents)
                _alias(target, value, contents)
            case tree.For(target, value, body, otherwise):
                self._read(tree.Assign(target, value), contents)
                self._read_optional([body, otherwise], contents)
            case tree.Advance(target, value, exhausted):
                self._read(tree.Assign(target, value), contents)
                self._read_optional([exhausted], contents)
            case tree.While(test, body, otherwise):
                self._read_optional([test, body, otherwise], contents)
            case tree.Try(body, handlers, otherwise, final):
                self._read_optional([body, handlers, otherwise, final], contents)
            case tree.WriteLog(_, message):
                self._reach(self._read(message, contents), self._node.nop.masked)
                self._note("", code, self._node.nop.masked)
            case tree.Do(value):
                self._use([value], contents)
            case tree.RaiseError(error, cause):
                self._use([error, *cause], contents)
            case tree.MethodCall(owner, name, arguments, keywords) if name in _STORING_METHODS:
                self._assign(owner, self._read([arguments, keywords], contents), contents, is_added=True)
                found = self._read(owner, contents)
            case _:
                found = found.union(*(self._read(each, contents) for each in children(code)))
                found |= {(Source("draw", self._place), "")} if self._may_draw(code) else _NOTHING
        self._spend(1 + len(found))
        return found

    def _read_optional(self, blocks: Iterable[Code], contents: dict[str, _Parts]) -> None:
        """Reads code that may not run, or not to its end."""
        for block in blocks:
            self._read(block, other := dict(contents))
            self._merge(other, contents)

    def _parts_of(self, function: tree.FunctionDefinition) -> Iterable[Code]:
        return walker.walk(function)

    def _find_drawing(self, functions: dict[str, tree.FunctionDefinition]) -> None:
        parts = [(id, part) for id, each in functions.items() for part in self._parts_of(each)]
        while found := {id for id, part in parts if id not in self._drawing and self._may_draw(part)}:
            self._drawing |= found
            self._spend(len(parts) * len(self._drawing))

    def _may_draw(self, code: Code) -> bool:
        match code:
            case tree.BuiltInCall(name):
                return name.startswith(_DRAWS)
            case tree.FunctionCall(id):
                return id in self._drawing
            case tree.MethodCall(_, name):
                return any(id.endswith(f".{name}") for id in self._drawing)
        return False

    def _use(self, code: Code, contents: dict[str, _Parts]) -> _Parts:
        """An unmasked program can quote a value in an error. A failure that it raises again keeps its own mask."""
        parts = self._read(code, contents)
        if self._node.HasField("nop") and not self._node.nop.masked:
            self._reach(frozenset(each for each in parts if each[0].kind != "error"), is_masked=False)
            self._note("", code, is_masked=False)
        return parts

    def _note(self, reader: str, code: Code, is_masked: bool) -> None:
        if not is_masked:
            self.unmasked_code.add((reader, json.dumps(code, default=stored)))

    def _assign(self, target: Code, parts: _Parts, contents: dict[str, _Parts], is_added: bool = False) -> None:
        match target:
            case tree.Var(name) if name in self._contents:
                self._reach(parts, is_masked := self.is_masked[name])
                self._note(name, target, is_masked)
                self._contents[name] |= {(source, None if is_masked else field) for source, field in parts}
                for source, _ in parts:
                    self.variables[source][name] = None
            case tree.Var(name) | tree.Local(name):
                contents[name] = parts | contents.get(name, _NOTHING) if is_added else parts
                for source, _ in parts if local_name(name) else ():
                    if source.kind == "error" and not self.has_masked_arguments(source):
                        self.fields[source] = {"": False}
                for owner, _ in sorted(contents.get(f"&{name}", ())) if is_added else ():
                    if not parts <= contents.get(owner.name, _NOTHING):
                        self._assign(tree.Var(owner.name), parts, contents, is_added=True)
            case tree.Unpack() | tree.StarTarget():
                for each in children(target):
                    self._assign(each, parts, contents)
            case tree.Item(whole, key) | tree.Attribute(whole, key) | tree.MethodCall(whole, key):
                self._assign(whole, parts | self._read(key, contents), contents, is_added=True)

    def _reach(self, parts: _Parts, is_masked: bool) -> None:
        for source, field in parts:
            if field is not None:
                (self.masked if is_masked else self.shown)[source].add(field)

    def _merge(self, contents: dict[str, _Parts], into: dict[str, _Parts]) -> None:
        self._spend(len(contents) // 10)
        for name, parts in contents.items():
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


def _alias(target: Code, value: Code, contents: dict[str, _Parts]) -> None:
    """Notes under `&x` the name that holds the object of `x`, and so gets whatever is stored in that object."""
    match target, value:
        case _, tree.Item(whole) | tree.Attribute(whole) | tree.MethodCall(whole):
            _alias(target, whole, contents)
        case tree.Var(name), tree.Var(owner):
            contents[f"&{name}"] = frozenset([(Source("name", owner), None)])
        case tree.Var(name), _:
            contents.pop(f"&{name}", None)
