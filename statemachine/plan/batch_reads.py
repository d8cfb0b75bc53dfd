"""Finds the names in which code stores a batch of events, and the graph nodes that read them later."""

from collections.abc import Iterable, Iterator, Sequence
from itertools import zip_longest
from typing import Final, NamedTuple

from konik.api.pb.wf_spec_pb2 import WfSpec
from konik.api.programs import tree
from konik.api.programs.walker import Code, closure, find, names_in, walk
from konik.statemachine.plan.dataflow import branches_of, local_name
from konik.statemachine.plan.node_code import code_of, ends_finally

_VISITS_MAX: Final = 20_000
"""The search is not metered, so this bounds its time."""

Names = frozenset[str]


class Start(NamedTuple):
    """A graph node at which a thread continues. If it `is_finally`, the thread fails again at the end of the clause."""

    thread: str
    node: str
    is_finally: bool = False


class BatchRead(NamedTuple):
    thread: str
    node: str
    name: str


def reads(spec: WfSpec, start: Start, names: Names, *, until: str = "") -> set[BatchRead]:
    """Returns the reads of the values that the names have at `start`, if no step fails. A log line is no read."""
    found, pending, seen = set[BatchRead](), [(start.thread, start.node, names)], set[BatchRead]()
    while pending and len(seen) < _VISITS_MAX:
        thread, at, carriers = pending.pop()
        carriers = frozenset(name for name in carriers if BatchRead(thread, at, name) not in seen)
        if not carriers or (thread, at) == (start.thread, until):
            continue
        seen.update(BatchRead(thread, at, name) for name in carriers)
        node, scan = spec.thread_specs[thread].nodes[at], _Scan(start.is_finally)
        scan.exits.append((0, scan.block(code_of(node), carriers)))
        found.update(BatchRead(thread, at, name) for name in scan.read)
        for number, edge in enumerate(node.outgoing_edges):
            pending += ((thread, edge.sink_node_name, each) for taken, each in scan.exits if taken == number)
        for branch in branches_of(node):
            nodes = spec.thread_specs[branch].nodes
            pending += ((branch, each, carriers) for each in sorted(nodes) if nodes[each].HasField("entrypoint"))
    return found


class _Scan:
    """Collects the names that one program reads, and those that still have their values at each of its exits."""

    def __init__(self, is_finally: bool) -> None:
        self._is_finally, self.read, self.exits = is_finally, set[str](), list[tuple[int, Names]]()

    def block(self, block: Sequence[tree.Node], carriers: Names) -> Names:
        for statement in _without_logging(block):
            match statement:
                case tree.Exit(edge):
                    self.exits.append((edge, carriers))
                    return frozenset()
                case tree.RaiseError():
                    self._evaluate(statement, carriers)
                    return frozenset()
                case _ if ends_finally(statement):
                    carriers = frozenset() if self._is_finally else carriers
                case tree.If(test, then, otherwise):
                    self._evaluate(test, carriers)
                    carriers = self.block(then, carriers) | self.block(otherwise, carriers)
                case tree.Advance(target, iterator, exhausted):
                    self._evaluate(iterator, carriers)
                    carriers = self.block(exhausted, carriers) | self._assign(target, carriers)
                case tree.Assign(target, value):
                    self._evaluate(value, carriers)
                    carriers = self._assign(target, carriers)
                case tree.Do(tree.MethodCall(tree.Var(name), "clear")):
                    carriers -= {name}
                case _:
                    self._evaluate(statement, carriers)
                    self.exits += ((each.edge, carriers) for each in find(statement, tree.Exit))
        return carriers

    def _evaluate(self, code: Code, carriers: Names) -> None:
        """The compiler reuses temporaries. A statement that assigns one does not read its earlier value."""
        targets = names_in([each.target for each in walk(code) if isinstance(each, tree.Assign | tree.Let | tree.For)])
        reused = (each for each in targets if each.startswith("%") and not local_name(each))
        self.read |= carriers.intersection(names_in(code)).difference(reused)

    def _assign(self, target: tree.Assignable, carriers: Names) -> Names:
        if isinstance(target, tree.Var | tree.Unpack):
            return carriers.difference(names_in(target))
        self._evaluate(target, carriers)
        return carriers


def _without_logging(block: Sequence[tree.Node]) -> Iterator[tree.Node]:
    for statement, following in zip_longest(block, block[1:]):
        match statement, following:
            case tree.SetPlace() | tree.WriteLog() | tree.Try([tree.WriteLog()]), _:
                pass
            case tree.Assign(target, tree.TupleDisplay()), tree.Try([tree.WriteLog()]):  # The arguments of a log line.
                yield tree.Assign(target, None)
            case tree.If(_, body, other) | tree.For(_, _, body, other), _ if all(map(_has_no_effect, (body, other))):
                pass
            case _:
                yield statement


def _has_no_effect(block: Sequence[tree.Node]) -> bool:
    return all(each not in block for each in _without_logging(block))


def dependents(statements: Iterable[tree.Node], names: Iterable[str]) -> tuple[set[str], set[str]]:
    """Returns the names whose values depend on these after the statements, and those of them changed in place."""
    found, changed = set(names), set[str]()
    for statement in statements:
        for part in () if found.isdisjoint(names_in(statement)) else walk(statement):
            match part:
                case (
                    tree.Assign(tree.Item(owner) | tree.Attribute(owner))
                    | tree.MethodCall(owner)
                    | tree.InPlaceOp(_, owner)
                ):
                    changed.update(_owners(owner))
                case tree.Assign(target) | tree.Let(target) | tree.For(target) | tree.Advance(target):
                    found.update(names_in(target) if isinstance(target, tree.Var | tree.Unpack) else ())
                case tree.FunctionCall():
                    changed.update(names_in(part))
        found |= changed
    return found, changed


def with_aliases(assignments: Iterable[tree.Assign], names: Iterable[str]) -> Names:
    """Adds the names from which these have got their objects, such as the argument of an inlined function."""
    sources: dict[str, list[str]] = {}
    for assignment in assignments:
        if isinstance(assignment.target, tree.Var):
            sources.setdefault(assignment.target.name, []).extend(_owners(assignment.value))
    return frozenset(closure(names, lambda name: sources.get(name, ())))


def _owners(code: Code) -> list[str]:
    """Returns the name at the root of `a.b[c]`, if there is one."""
    match code:
        case tree.Var(name):
            return [name]
        case tree.Item(owner) | tree.Attribute(owner) | tree.MethodCall(owner) | tree.Let(_, owner):
            return _owners(owner)
    return []
