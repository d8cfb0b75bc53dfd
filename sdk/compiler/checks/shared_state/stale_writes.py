"""Finds the writes whose value may have been computed from the same field, item or variable before a step.

`lost_updates.py` refuses such a write if its variable shows that branches share the object. Through an
alias, only the run can tell. So this module gives candidates, and `write_guards.py` has the run check them.
"""

import ast
import inspect
import json
from collections import defaultdict
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from functools import reduce
from itertools import takewhile
from typing import NamedTuple, TypeGuard

from konik.api.programs import tree, walker
from konik.api.programs.serialization import stored
from konik.api.programs.tree import Expression, Statement
from konik.sdk.compiler import effects, ir
from konik.sdk.compiler.translation.translator import Translator
from konik.sdk.source_files import SourceLost, definitions_of, is_stub

_PATH_LENGTH_MAX = 8
_PATHS_MAX = 32
"""The most aliases that one value keeps. Each `node = node.next` under a condition would double them."""


def _as_json(node: tree.Node) -> tree.Json:
    return stored(tree.Var(node.name) if isinstance(node, ir.Variable) else node)


_ENCODER = json.JSONEncoder(default=_as_json)


@dataclass(frozen=True)
class Part:
    """One link of a path. Its kind is `root`, `attribute` or `item`."""

    kind: str
    text: str
    code: Expression = field(compare=False)

    def of(self, owner: Expression) -> Expression:
        return tree.Item(owner, self.code) if self.kind == "item" else tree.Attribute(owner, str(self.code))


Path = tuple[Part, ...]
"""An expression that can be evaluated again: a variable, and the attributes and keys that follow it."""


@dataclass(frozen=True)
class Site:
    """A statement of a thread. Code in a function of the module counts as the statement that calls it."""

    number: int
    statement: Statement = field(compare=False)
    block: ir.Block = field(compare=False)
    thread: ir.Thread = field(compare=False)


class Read(NamedTuple):
    site: Site
    path: Path
    aliases: frozenset[Path] = frozenset()
    """If the code has looked inside the object, the paths by which that is known."""
    is_stale: bool = False
    """Whether a step has followed."""
    has_yielded: bool = False
    """Whether one of those steps lets other coroutines run in Python too."""


class Write(NamedTuple):
    site: Site
    path: Path
    aliases: frozenset[Path]
    reads: frozenset[Read]
    """The reads from which the written value is computed."""


class _Value(NamedTuple):
    path: Path = ()
    """Empty unless an expression gives this value during the current statement."""
    aliases: frozenset[Path] = frozenset()
    reads: frozenset[Read] = frozenset()

    def joined(self, other: _Value) -> _Value:
        aliases = self.aliases | other.aliases if len(self.aliases) < _PATHS_MAX else self.aliases
        return _Value(self.path if self.path == other.path else (), aliases, self.reads | other.reads)

    def after_step(self) -> _Value:
        if not self.path and all(each.is_stale for each in self.reads):
            return self
        return _Value((), self.aliases, frozenset(each._replace(is_stale=True) for each in self.reads))

    def after_yield(self) -> _Value:
        return self._replace(reads=frozenset(each._replace(has_yielded=True) for each in self.reads))


_Values = dict[tuple[str, ir.Thread | None], _Value]


def code_of(path: Path) -> Expression:
    return path[0].code if len(path) == 1 else path[-1].of(code_of(path[:-1]))


def _part(kind: str, code: Expression) -> Part:
    return Part(kind, _ENCODER.encode(code), code)


WHOLE = _part("item", tree.SliceIndex(None, None, None))


def is_restart(statement: Statement) -> TypeGuard[ir.Step]:
    return isinstance(statement, ir.Step) and statement.node.exit.HasField("restart")


class Flow:
    """Follows values through the threads of a translated workflow. It does not follow conditions."""

    def __init__(self, to: Translator) -> None:
        self.writes: list[Write] = []
        self.changes: dict[Site, set[Part | None]] = {}
        """The fields and items that each statement can change. None stands for any item."""
        self._to, self._output = to, _Value()
        self._contested = {variable for thread in to.threads for variable in thread.assigned}
        """The variables that handlers and asyncio tasks assign. `sharing.py` checks those of branches."""
        self._mutated = {variable for thread in to.threads for variable in thread.mutated}
        """The variables whose objects handlers change in place."""
        self.changed_by_handlers: set[Path] = set()
        """The fields and collections that they change, as far as the paths from those variables are constant."""
        self._sites: dict[int, Site] = {}
        self._values: _Values = {}
        self._exposed: set[Path] = set()
        """The variables whose objects may have an alias. The object of any other variable has none so far."""
        self._aliases: dict[Path, frozenset[Path]] = {}
        """The other paths of each place that was read."""
        self._cleared: set[Path] = set()
        self._exits: list[_Values] = []
        """The values at each `return` of the inlined functions that have not finished."""
        self._returns = defaultdict[ir.Inlined, list[_Values]](list)
        """The same for each function, also after it has finished."""
        self._results: dict[str, list[_Value]] = {}
        """The returned values of each function of the module that is being followed, outermost first."""
        for thread in to.threads:
            # A branch is followed from the step that starts it, with the values that it inherits there.
            if thread.parent is None or thread.is_handler:
                self._values, self._output = {}, _Value()
                self._run(thread.body, thread)

    def _run(self, block: ir.Block, thread: ir.Thread) -> None:
        for statement in block:
            # A round of a loop sees the values of the one before it.
            for _ in range(2 if isinstance(statement, ir.For | ir.While) else 1):
                if not self._results:
                    self._site = self._sites.setdefault(id(statement), Site(len(self._sites), statement, block, thread))
                self._statement(statement, thread)

    def _statement(self, statement: Statement, thread: ir.Thread) -> None:
        match statement:
            case ir.Step():
                self._step(statement, thread)
            case ir.Inlined():
                start = len(self._exits)
                self._run(statement.body, thread)
                self._join(self._exits[start:])
                del self._exits[start:]
                return
            case ir.Return():
                self._exits.append(dict(self._values))
                self._returns[statement.function].append(self._exits[-1])
            case ir.For():
                self._assign(statement.target, self._computed([statement.iterable]))
            case _:
                self._computed(ir.expressions_of(statement))
        for block in ir.blocks_of(statement):
            skipped = dict(self._values)
            self._run(block, thread)
            if isinstance(statement, ir.Try) and block is statement.body:  # It is not skipped, but its step can raise.
                yielded = (x for x in skipped if all(read.has_yielded for read in self._values[x].reads))
                skipped |= {name: skipped[name].after_yield() for name in yielded}
            self._join([skipped])

    def _join(self, alternatives: Sequence[_Values]) -> None:
        for name, value in (each for values in alternatives for each in values.items()):
            if self._values.setdefault(name, value) is not value:
                self._values[name] = value.joined(self._values[name])

    def _step(self, step: ir.Step, thread: ir.Thread) -> None:
        # Coroutines take turns at `asyncio.sleep` in Python too, so what they lose there is Python's result.
        if step.is_asyncio_sleep and thread.is_asyncio:
            return
        if is_restart(step):
            self._restart(step)
            return
        given, site = self._computed(ir.expressions_of(step)), self._site
        self._values = {name: value.after_step() for name, value in self._values.items()}
        if branches := effects.branches_of(step, self._to.threads):
            for each in branches:
                self._run(each.body, each)
            self._values = {name: self._adopted(value, branches, site) for name, value in self._values.items()}
        if not step.node.HasField("wait_for_child_wf"):  # The step before it has given the child its arguments.
            self._output = given.after_step()
        if any(each.is_asyncio for each in branches) or (thread.is_asyncio and self._suspends(step)):
            self._values = {name: value.after_yield() for name, value in self._values.items()}
            self._output = self._output.after_yield()

    def _restart(self, exit: ir.Step) -> None:
        """An argument replaces its input, and the variables that it names."""
        call = next(each for each in self._to.restarts if each.step is exit)
        self._values = {}
        self._join(self._returns[call.left])
        if exit.follows_handlers:
            self._values = {name: value.after_step() for name, value in self._values.items()}
        reads = dict(zip(call.inputs, (self._used(self._value(each.code)) for each in exit.arguments), strict=True))
        every = frozenset[Read]().union(*reads.values())
        present = frozenset(each for each in every if not each.is_stale)
        for variable in sorted(self._contested | self._mutated, key=lambda each: each.name):
            own = reads.get(variable.name, frozenset[Read]()) if variable in self._to.inputs else frozenset[Read]()
            found = every if variable in call.read else own | present
            self.writes.append(Write(self._site, (_part("root", variable),), frozenset(), found))

    def _suspends(self, step: ir.Step) -> bool:
        """Whether the step calls a coroutine that awaits something, or whose code is in another program.

        A coroutine without `await` cannot suspend. Python loses no update across it, and nor did release 0.4.0.
        """
        task = self._to.definitions.tasks.get(step.node.task.task_def_id.name)
        called = task or self._to.definitions.children.get(step.node.run_child_wf.wf_spec_name)
        if called is None or not inspect.iscoroutinefunction(called.function):
            return False
        function = inspect.unwrap(getattr(called.function, "__func__", called.function))
        if not inspect.isfunction(function) or is_stub(function):
            return True
        try:
            nodes = [node for each in definitions_of(function)[1] for node in ast.walk(each)]
        except SourceLost:  # The write keeps its guard, as it does if the function has no source.
            return False
        return any(isinstance(each, ast.Await | ast.AsyncWith | ast.AsyncFor) for each in nodes)

    def _adopted(self, value: _Value, branches: Sequence[ir.Thread], start: Site) -> _Value:
        """What a branch has read before a step counts as read by its parent, at the start of the branches."""

        def is_outside(path: Path) -> bool:
            return not any(each.thread in branches for each in walker.find(code_of(path), ir.Variable))

        reads = set(value.reads)
        for read in (each for each in value.reads if each.is_stale and each.site.thread in branches):
            aliases = read.aliases or self._aliases.get(read.path, frozenset[Path]())
            paths = frozenset([read.path]) if is_outside(read.path) else aliases
            reads.update(read._replace(site=start, path=each) for each in paths if is_outside(each))
        return value._replace(reads=frozenset(reads))

    # Expressions

    def _computed(self, codes: Iterable[walker.Code]) -> _Value:
        return _Value(reads=frozenset(read for code in codes for read in self._used(self._value(code))))

    def _used(self, value: _Value) -> frozenset[Read]:
        return value.reads.union([Read(self._site, value.path, value.aliases)] if value.path and value.aliases else ())

    def _value(self, code: walker.Code) -> _Value:
        match code:
            case str() | int() | None | ir.Constant():
                return _Value()
            case ir.Variable():
                found, path = self._values.get((code.name, code.thread), _Value()), (_part("root", code),)
                if code in self._contested:
                    found = found._replace(reads=found.reads | {Read(self._site, path)})
                return _Value(path, found.aliases | {path}, found.reads) if code.thread else found
            case ir.Sensitivity():
                return self._value(code.code)
            case tree.StepOutput():
                return self._output
            case tree.Assign(target, given) | tree.Let(target, given):
                self._assign(target, value := self._value(given), is_new=_is_new(given))
                return value
            case tree.Delete(target):
                self._assign(target, _Value())
                return _Value()
            case tree.Return(given) if self._results:
                next(reversed(self._results.values())).append(self._value(given))
                return _Value()
            case tree.FunctionCall(id, _, keywords) if id in self._to.module.functions:
                return self._call(id, [], keywords)
            case tree.Item(owner, tree.SliceIndex() as bounds):
                return self._computed([owner, bounds])
            case tree.Item(owner, key):
                return self._read(self._located(owner), "item", key)
            case tree.Attribute(owner, name):
                return self._member(owner, "properties", name, [], {})
            case tree.MethodCall(ir.Variable(thread=ir.Thread() as thread) as stack) if stack is thread.undo_stack:
                # No code of the user reads it, and a guard would hide these statements from the engine.
                return self._computed(code.arguments)
            case tree.MethodCall(owner, name, arguments, keywords):
                return self._member(owner, "methods", name, arguments, keywords)
            case tree.InPlaceOp(symbol, owner, given) if effects.mutations_of(code):
                self.changes.setdefault(self._site, set()).add(None)
                if symbol == "|":
                    self._update(self._value(owner), [given], {})
                return self._computed([owner, given])
            case _:
                return self._computed(walker.children(code))

    def _member(
        self, receiver: Expression, table: str, name: str, given: Sequence[Expression], named: Mapping[str, Expression]
    ) -> _Value:
        """The class of the value is not known, so each member of that name counts."""
        owner, classes = self._located(receiver), self._to.module.classes.values()
        ids = dict.fromkeys(each[table][name] for each in classes if name in each.get(table, ()))
        if table == "properties":
            found = self._read(owner, "attribute", name)
        elif name in ("get", "setdefault") and given:
            found = self._read(owner, "item", given[0])
            found = found._replace(reads=found.reads | self._computed(given[1:]).reads)
        else:
            found = _Value(reads=self._computed([given, named]).reads | (owner.reads if ids else self._used(owner)))
        if table == "methods" and name in effects.MUTATORS:
            self.changes.setdefault(self._site, set()).add(None)
            self._on_changed(owner.aliases)
            self._expose(self._computed([given, named]))
            if name in ("append", "extend", "add"):
                self._keep(receiver, self._computed(given).reads)
            if name == "clear":
                self._cleared |= owner.aliases
            if name == "update" or (name == "extend" and owner.aliases & self._cleared):
                self._update(owner, given, named)
        for id in ids:
            result = self._call(id, [owner, *map(self._located, given)], named)
            found = result._replace(reads=result.reads | found.reads)
        return found

    def _call(self, id: str, given: list[_Value], named: Mapping[str, Expression]) -> _Value:
        if id in self._results:  # A method can call another class's method of the same name.
            return _Value()
        function = self._to.module.functions[id]
        bound = [*zip(function.parameters, given, strict=False), *((x, self._located(named[x])) for x in named)]
        parameters: _Values = {(name, None): each for name, each in bound}
        outer, self._values, self._results[id] = self._values, parameters, []
        self._run(list(function.body), self._site.thread)
        self._values = outer
        return reduce(_Value.joined, self._results.pop(id) or [_Value()])

    def _located(self, code: Expression) -> _Value:
        """Like `_value`, but a literal or a computed value has a path too, if it can be evaluated again."""
        found = self._value(code)
        try:
            return found if found.path else found._replace(path=(_part("root", self._repeatable(code)),))
        except _NotRepeatable:
            return found

    def _inside(self, owner: _Value, kind: str, key: Expression) -> _Value:
        try:
            part = _part(kind, self._repeatable(key))
        except _NotRepeatable:
            return _Value(reads=owner.reads)
        aliases = frozenset((*each, part) for each in owner.aliases if len(each) < _PATH_LENGTH_MAX)
        return _Value((*owner.path, part) if owner.path else (), aliases, owner.reads)

    def _read(self, owner: _Value, kind: str, key: Expression) -> _Value:
        self._value(key)
        found = self._inside(owner, kind, key)
        self._aliases[found.path] = found.aliases
        return found._replace(reads=found.reads | {Read(self._site, found.path)}) if found.path else found

    def _repeatable(self, code: Expression) -> Expression:
        """The expression in terms of the thread's variables. Raises unless it gives the same value each time."""
        if not effects.is_repeatable(code, self._to.module.functions):
            raise _NotRepeatable
        return walker.rewrite(code, self._resolved)

    def _resolved(self, node: tree.Node) -> tree.Node | tree.Literal:
        match node:
            case ir.Variable(thread=None) if path := self._value(node).path:
                return code_of(path)
            case ir.Variable(thread=None) | tree.StepOutput() | tree.BranchIndex():
                raise _NotRepeatable
            case _:
                return node.code if isinstance(node, ir.Wrapper) else node

    # Writes

    def _assign(self, target: tree.Node, value: _Value, *, is_new: bool = False) -> None:
        self._expose(value)
        match target:
            case tree.Item(results, tree.BranchIndex()):  # The result of a branch has a place of its own.
                self._keep(results, value.reads)
            case ir.Variable():
                path = (_part("root", target),)
                self._exposed.update([] if is_new else [path])
                if target in self._contested:
                    self.writes.append(Write(self._site, path, frozenset(), value.reads))
                    self.changes.setdefault(self._site, set()).add(path[0])
                    # Its next reader gets the present value, whatever this one was computed from.
                    value = value._replace(reads=frozenset(each for each in value.reads if each.path != path))
                elif target in self._mutated:
                    self.writes.append(Write(self._site, path, frozenset(), value.reads))
                    self.changes.setdefault(self._site, set()).add(path[0])
                if target in self._mutated:
                    value = value._replace(reads=frozenset(each for each in value.reads if path not in each.aliases))
                self._values[target.name, target.thread] = value
            case tree.Attribute(owner, key) | tree.Item(owner, key):
                kind = "item" if isinstance(target, tree.Item) else "attribute"
                self._write(found := self._located(owner), kind, key, value.reads)
                if self._is_unaliased(found):
                    self._keep(owner, frozenset(each for each in value.reads if each.path[:1] != found.path))
            case tree.Unpack() | tree.StarTarget():
                for each in walker.children(target):
                    self._assign(each, _Value(reads=self._used(value)))
            case _:
                pass

    def _is_unaliased(self, value: _Value) -> bool:
        return len(value.path) == 1 and isinstance(value.path[0].code, ir.Variable) and value.path not in self._exposed

    def _expose(self, value: _Value) -> None:
        """The value is kept, and may hold any object that it was computed from."""
        self._exposed.update(value.aliases, *(each.aliases for each in value.reads if not each.is_stale))

    def _update(self, owner: _Value, given: Sequence[Expression], named: Mapping[str, Expression]) -> None:
        """`update`, or `extend` after `clear`. An argument computed from the whole receiver may replace any item."""
        computed = self._computed(each for each in given if not isinstance(each, tree.DictDisplay))
        if reads := frozenset(each for each in computed.reads if each.aliases & owner.aliases):
            self._write(owner, WHOLE.kind, WHOLE.code, reads)
        pairs = [pair for each in map(ir.built, given) if isinstance(each, tree.DictDisplay) for pair in each.pairs]
        for key, value in (*named.items(), *((each.key, each.value) for each in pairs)):
            self._write(owner, "item", key, self._value(value).reads)

    def _write(self, owner: _Value, kind: str, key: Expression, reads: frozenset[Read]) -> None:
        part = _part(kind, key) if kind == "attribute" else None
        if (written := self._inside(owner, kind, key)).path:
            if self._is_unaliased(owner):
                reads = frozenset(each for each in reads if each.path[0] == owner.path[0])
            self.writes.append(Write(self._site, written.path, written.aliases, reads))
            part = written.path[-1]
        self._on_changed(written.aliases if kind == "attribute" else owner.aliases)
        self.changes.setdefault(self._site, set()).add(part)

    def _on_changed(self, places: Iterable[Path]) -> None:
        if any(each.is_handler and self._site.thread.is_within(each) for each in self._to.threads):
            for root, *rest in places:
                if isinstance(root.code, ir.Variable) and root.code in self._mutated:
                    self.changed_by_handlers.add((root, *takewhile(lambda part: isinstance(part.code, str), rest)))

    def _keep(self, owner: Expression, reads: frozenset[Read]) -> None:
        """A collection that is built bit by bit carries the reads of its items."""
        if isinstance(owner, ir.Variable):
            self._join([{(owner.name, owner.thread): self._value(owner)._replace(reads=reads)}])


def _is_new(code: Expression) -> bool:
    if isinstance(code, tree.BuiltInCall):
        return code.name == "collections.defaultdict"
    return isinstance(code, tree.DictDisplay | tree.ListDisplay | tree.Comprehension | tree.New | tree.StepOutput)


class _NotRepeatable(Exception):
    pass
