"""Finds a write to a shared object whose value was computed from that object before a step.

Another branch can change the object during the step, so `totals[key] = totals[key] + charge()` loses its update. This
module follows values through the IR of a branch.
"""

import enum
from collections.abc import Container, Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any, NamedTuple

from konik.api.programs import tree, walker
from konik.sdk.compiler import effects, ir
from konik.sdk.compiler.translation.translator import Translator


class _Key(enum.Enum):
    ANY = enum.auto()
    OWN = enum.auto()
    """The item of a parallel loop whose items are all different."""


Path = tuple[Any, ...]
"""A shared variable, followed by the attributes and keys that lead to a part of its object."""


class _Read(NamedTuple):
    path: Path
    is_deep: bool
    """False if the value is only referred to, so that later changes inside it are still seen."""
    is_stale: bool = False
    """Whether a step has followed."""


class Write(NamedTuple):
    path: Path
    reads: frozenset[_Read]
    """The reads from which the written value is computed."""
    place: ir.Place | None


class _Value(NamedTuple):
    paths: frozenset[Path] = frozenset()
    """The shared objects that it can be."""
    reads: frozenset[_Read] = frozenset()

    def joined(self, other: _Value) -> _Value:
        return _Value(self.paths | other.paths, self.reads | other.reads)

    def used(self) -> frozenset[_Read]:
        return self.reads | {_Read(path, is_deep=True) for path in self.paths}

    def after_step(self) -> _Value:
        return _Value(self.paths, frozenset(each._replace(is_stale=True) for each in self.reads))


_Values = dict[tuple[str, ir.Thread | None], _Value]
"""The value of each variable, by its name and its thread."""


def writes_of(thread: ir.Thread, shared: Container[ir.Variable], to: Translator) -> list[Write]:
    flow = _Flow(shared, thread.own_item, to)
    flow.run(thread.body)
    return flow.writes


def is_lost(write: Write, others: Iterable[Write]) -> bool:
    """Whether one of the other writes can change what this one has read of its own variable before a step."""
    stale = [each for each in write.reads if each.is_stale and each.path[0] is write.path[0]]
    return any(_changes(other.path, read) for other in others for read in stale)


def _changes(written: Path, read: _Read) -> bool:
    # A write deep inside an object leaves a mere reference to that object valid.
    if written[0] is not read.path[0] or (len(written) > len(read.path) and not read.is_deep):
        return False
    return all(map(_may_be_equal, written[1:], read.path[1:], strict=False))


def _may_be_equal(one: object, other: object) -> bool:
    """Compares the keys of two different threads."""
    if one is other is _Key.OWN:
        return False
    return isinstance(one, _Key) or isinstance(other, _Key) or one == other


@dataclass
class _Flow:
    shared: Container[ir.Variable]
    own_item: ir.Variable | None
    to: Translator
    place: ir.Place | None = None
    writes: list[Write] = field(default_factory=list)
    values: _Values = field(default_factory=dict)
    output: _Value = field(default_factory=_Value)
    """The output of the last step."""
    exits: list[_Values] = field(default_factory=list)
    """The values at each `return` of the inlined functions that have not finished."""

    def run(self, block: tree.Block) -> None:
        for statement in block:
            match statement:
                case ir.Place():
                    self.place = statement
                case ir.Step():
                    self._step(statement)
                case ir.Inlined():
                    start = len(self.exits)
                    self.run(statement.body)
                    self._join(self.exits[start:])
                    del self.exits[start:]
                case ir.Return():
                    self.exits.append(dict(self.values))
                case ir.For() | ir.While():
                    self._compound(statement)
                    self._compound(statement)  # A round sees the values of the one before it.
                case _:
                    self._compound(statement)

    def _compound(self, statement: tree.Statement) -> None:
        if isinstance(statement, ir.For):
            self._assign(statement.target, self._part(self._value(statement.iterable), _Key.ANY))
        else:
            self._reads(ir.expressions_of(statement))
        for block in ir.blocks_of(statement):
            skipped = dict(self.values)
            self.run(block)
            self._join([skipped])

    def _join(self, alternatives: Sequence[_Values]) -> None:
        for name, value in (each for values in alternatives for each in values.items()):
            self.values[name] = value.joined(self.values.get(name, _Value()))

    def _step(self, step: ir.Step) -> None:
        given = _Value(reads=self._reads(ir.expressions_of(step)))
        self.values = {name: value.after_step() for name, value in self.values.items()}
        place = self.place
        for thread in effects.branches_of(step, self.to.threads):
            self.run(thread.body)
        self.output, self.place = given.after_step(), place

    def _reads(self, codes: Iterable[walker.Code]) -> frozenset[_Read]:
        return frozenset(read for code in codes for read in self._value(code).used())

    def _value(self, code: walker.Code) -> _Value:
        match code:
            case ir.Variable() if code in self.shared:
                return _Value(frozenset({(code,)}))
            case ir.Variable():
                return self.values.get((code.name, code.thread), _Value())
            case ir.Sensitivity():
                return self._value(code.code)
            case tree.StepOutput():
                return self.output
            case tree.Attribute(owner, key) | tree.Item(owner, key):
                return self._part(self._value(owner), self._key(key))
            case tree.MethodCall(owner, "get" | "setdefault" as name, [key, *default]):
                found = self._part(self._value(owner), self._key(key)).joined(_Value(reads=self._reads(default)))
                if name == "setdefault":
                    self._write(found.paths, frozenset())  # It overwrites nothing.
                return found
            case tree.MethodCall(owner, name) if name in effects.MUTATORS:
                self._store(owner, _Key.ANY, self._reads([code.arguments, code.keywords]))
                return _Value()  # No other branch gets the item that `pop` has taken.
            case tree.Assign(target, given) | tree.Let(target, given):
                self._assign(target, value := self._value(given))
                return value
            case tree.Delete(target):
                self._assign(target, _Value())
                return _Value()
            case tree.FunctionCall(id) if self.to.module.mutated.get(id):
                return self._call(id, code.keywords)
            case _:
                return _Value(reads=self._reads(walker.children(code)))

    def _call(self, id: str, arguments: Mapping[str, tree.Expression]) -> _Value:
        given: _Values = {(name, None): self._value(code) for name, code in arguments.items()}
        reads = frozenset(read for value in given.values() for read in value.used())
        _Flow(self.shared, None, self.to, self.place, self.writes, given).run(self.to.module.functions[id].body)
        return _Value(reads=reads)

    def _key(self, code: tree.Expression) -> object:
        if code is self.own_item and code is not None:
            return _Key.OWN
        # A negative index can name the same item as any other index, depending on the length.
        is_from_end = isinstance(code, int) and code < 0
        return code if ir.is_literal(code) and not is_from_end else _Key.ANY

    def _part(self, owner: _Value, key: object) -> _Value:
        return _Value(frozenset((*path, key) for path in owner.paths), owner.reads)

    def _assign(self, target: tree.Node, value: _Value) -> None:
        match target:
            case ir.Variable() if target in self.shared:
                self._write([(target,)], value.used())
            case ir.Variable():
                references = {_Read(path, is_deep=False) for path in value.paths}
                self.values[target.name, target.thread] = _Value(value.paths, value.reads | references)
            case tree.Attribute(owner, key) | tree.Item(owner, key):
                self._store(owner, self._key(key), value.used())
            case tree.Unpack() | tree.StarTarget():
                for each in walker.children(target):
                    self._assign(each, self._part(value, _Key.ANY))
            case _:
                pass

    def _store(self, owner: tree.Expression, key: object, reads: frozenset[_Read]) -> None:
        """Writes into a shared object, or into a collection of the branch, which then carries the reads."""
        paths, root = self._part(self._value(owner), key).paths, ir.root_of(owner)
        self._write(paths, reads)
        if root is not None and not paths:
            self._join([{(root.name, root.thread): _Value(reads=reads)}])

    def _write(self, paths: Iterable[Path], reads: frozenset[_Read]) -> None:
        self.writes += (Write(path, reads, self.place) for path in paths)
