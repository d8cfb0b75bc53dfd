"""Links comprehensions and generator expressions."""

from collections.abc import Callable, Iterator
from dataclasses import dataclass

from konik.statemachine.programs.documents import expect
from konik.statemachine.programs.errors import InvalidProgram, Raised, raised
from konik.statemachine.programs.linker.expressions import pair
from konik.statemachine.programs.linker.linking import EXPRESSIONS, Linking, Node, Store
from konik.statemachine.programs.objects import Value
from konik.statemachine.programs.operations.comparison import truth
from konik.statemachine.programs.runtime import Code, Frame
from konik.statemachine.programs.values.iteration import DONE, Lazy, each
from konik.statemachine.programs.values.kinds import List
from konik.statemachine.programs.values.mappings import Dict, Set


@dataclass(slots=True)
class Clause:
    """One `for` with its conditions. `cost` is the fuel for each of its rounds."""

    iterable: Code
    store: Store
    conditions: list[Code]
    cost: int


def _rounds(frame: Frame, items: Iterator[Value], clauses: list[Clause], element: Code, cost: int) -> Iterator[Value]:
    clause, inner, runtime = clauses[0], clauses[1:], frame.runtime
    for item in items:
        runtime.spend(clause.cost)
        clause.store(frame, item)
        for condition in clause.conditions:
            if not truth(condition(frame)):
                break
        else:
            if inner:
                yield from _rounds(frame, each(runtime, inner[0].iterable(frame)), inner, element, cost)
            else:
                runtime.spend(cost)
                yield element(frame)


def _link_clause(linking: Linking, node: Node, depth: int) -> Clause:
    if len(expect(list, node, "a clause of a comprehension")) != 3:
        raise InvalidProgram("a clause of a comprehension must have a target, an iterable and conditions")
    iterable = linking.expression(node[1])
    linking.descend()
    with linking.measured() as measure:
        store = linking.target(node[0])
        conditions = [linking.expression(each) for each in expect(list, node[2], "the conditions of a clause")]
    return Clause(iterable, store, conditions, 1 + depth + measure.cost)


def _link_element(linking: Linking, kind: str, node: Node) -> Code:
    if kind != "dict":
        return linking.expression(node)
    key, value = (linking.expression(part) for part in pair(node, "the element of a dict comprehension"))
    return lambda frame: (key(frame), value(frame))


@EXPRESSIONS.form("comprehension")
def _comprehension(linking: Linking, kind: Node, element_node: Node, clause_nodes: Node) -> Code:
    if kind not in ("list", "set", "dict", "generator") or not expect(list, clause_nodes, "the clauses"):
        raise InvalidProgram("a comprehension must be a list, set, dict or generator, and have a clause")
    clauses: list[Clause] = []
    with linking.measured() as whole:
        for node in clause_nodes:
            with linking.measured() as opening:
                clauses.append(_link_clause(linking, node, len(clauses)))
            # An inner iterable is evaluated in each round of the clause before it.
            if len(clauses) > 1:
                clauses[-2].cost += 10 + opening.cost
            else:
                linking.cost += 10 + opening.cost
        with linking.measured() as per_element:
            element = _link_element(linking, kind, element_node)
    linking.depth -= len(clauses)
    linking.cost += whole.cost

    def start(frame: Frame) -> Iterator[Value]:
        items = each(frame.runtime, clauses[0].iterable(frame))
        return _rounds(frame, items, clauses, element, len(clauses) + per_element.cost)

    if kind == "generator":
        names = [name for node in clause_nodes for name in _local_names(node[0])]
        return lambda frame: Lazy(frame.runtime, "generator", _producer(start(frame), frame, names), whole.frames)
    if kind == "list":
        return lambda frame: List(frame.runtime, list(start(frame)))
    collect = Set if kind == "set" else Dict
    return lambda frame: collect(frame.runtime, start(frame))


def _local_names(target: Node) -> list[str]:
    if target[0] in ("unpack", "star"):
        return [name for part in target[1:] for name in _local_names(part)]
    return [target[1]] if target[0] == "local" else []


def _producer(elements: Iterator[Value], frame: Frame, names: list[str]) -> Callable[[], Value]:
    """Generators of one expression share a frame, so each puts its loop variables back before it continues."""
    own: dict[str, Value] = {}
    shared, cost = frame.locals, len(names) // 4

    def produce() -> Value:
        frame.runtime.spend(cost)
        shared.update(own)
        try:
            element = next(elements, DONE)
            for name in names:
                if name in shared:
                    own[name] = shared[name]
            return element
        except Raised as exception:
            if "StopIteration" not in exception.error.classes:
                raise
            replacement = raised("RuntimeError", "generator raised StopIteration")
            replacement.error.cause = exception.error
            raise replacement from None

    return produce
