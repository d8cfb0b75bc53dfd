# Frozen: old entries run this module in `apply`. See `__init__.py` before you change it.
"""The control flow between the statements and steps of one thread, with the names that are live and bound at each."""

import json
import re
from collections import defaultdict
from collections.abc import Callable, Iterable, Iterator
from copy import copy
from dataclasses import dataclass, field, replace
from functools import reduce
from operator import attrgetter
from typing import Final, Literal

from google.protobuf.message import Message

from konik.api.pb.expressions_pb2 import VariableAssignment
from konik.api.programs import tree
from konik.api.programs.serialization import parse_argument, parse_block, stored
from konik.api.programs.steps.kinds import Kind
from konik.api.programs.walker import Code, contains, names_in
from konik.statemachine.moves.analysis.rounds.budget import TooComplex, VisitBudget
from konik.statemachine.moves.analysis.rounds.code import Accesses, plain_name
from konik.statemachine.plan.compiled import NodePlan, Plan
from konik.statemachine.plan.dataflow import OUTCOME, branches_of, reverse_postorder
from konik.statemachine.values.walk import walk

_HEAD: Final = re.compile(r"[0-9]+-loop(-[0-9]+)?-NOP")
"""The compiler's name for the program with which each round of a loop starts."""


@dataclass(eq=False, slots=True)
class Point:
    """A step or a statement. A loop or `try` without steps is one statement, and a `join` does nothing."""

    kind: Literal["join", "head", "test", "statement", "step"]
    node: NodePlan
    place: str
    code: Code = None
    """For a step, its arguments."""
    size: int = 1
    reads: set[str] = field(default_factory=set)
    writes: set[str] = field(default_factory=set)
    certain: set[str] = field(default_factory=set)
    """The names that it assigns whenever it succeeds."""
    following: list[Point] = field(default_factory=list)
    """A test has two: the first for a true condition or an exhausted iterator."""
    failing: list[Point] = field(default_factory=list)
    branches: list[Graph] = field(default_factory=list)
    number: int = 0
    """Every edge leads to a higher number, unless it starts the next round of a loop."""

    @property
    def successors(self) -> list[Point]:
        return self.following + self.failing

    @property
    def is_idle(self) -> bool:
        """Whether it corresponds to nothing in the source."""
        return self.kind == "join" or isinstance(self.code, tree.Forget)


def expressions_in(*messages: Message) -> list[tree.Encode]:
    parts = (part for message in messages for _, part in walk(message, ""))
    return [parse_argument(each.program) for each in parts if isinstance(each, VariableAssignment) and each.program]


def with_branches(points: Iterable[Point]) -> Iterator[Point]:
    for point in points:
        yield point
        for branch in point.branches:
            yield from with_branches(branch.points)


class Graph:
    """`shared` has the names that handlers can read during any step."""

    def __init__(
        self, plan: Plan, thread: str, budget: VisitBudget, shared: Iterable[str] = (), depth: int = 0
    ) -> None:
        self._plan, self._budget, self._shared, self._depth = plan, budget, set(shared), depth
        nodes = plan.threads[thread].nodes
        budget.spend(30 * len(nodes), depth)
        self._entries = {
            name: Point("head" if _HEAD.fullmatch(name) else "join", node, "".join(node.places[:1]))
            for name, node in nodes.items()
        }
        for entry in self._entries.values():
            self._add_node(entry)
        self._order(self._entries[plan.threads[thread].entrypoint])
        self._separate_finally_clauses()
        self.predecessors: dict[Point, list[Point]] = {point: [] for point in self.points}
        for point in self.points:
            for successor in point.successors:
                self.predecessors[successor].append(point)
        self.live = self._liveness(lambda point: point.reads)
        self.bound = self._boundness()
        """The names that the thread has assigned on every way to each point."""
        self.reads = self.live[self.points[0]] - {OUTCOME}
        self.writes = {name for point in self.points for name in point.writes} - {OUTCOME}

    def charging(self, budget: VisitBudget) -> Graph:
        view = copy(self)
        view._budget = budget
        return view

    def reach(self, starts: Iterable[Point], onward: Callable[[Point], Iterable[Point]]) -> dict[Point, None]:
        """Returns the starts and all that `onward` leads to, in the order of their numbers."""
        pending, edges = list(found := dict.fromkeys(starts)), 0
        while pending:
            for point in onward(pending.pop()):
                edges += 1
                if point not in found:
                    found[point] = None
                    pending.append(point)
        self._budget.spend(edges)
        return dict.fromkeys(sorted(found, key=attrgetter("number")))

    def _add_node(self, entry: Point) -> None:
        node = entry.node
        if not node.traits.is_step:
            self._budget.spend(len(node.program) // 4)
            tails = self._add_block(parse_block(node.program), entry)
        else:
            tails = [self._add_step(entry)]
        for tail in tails:
            tail.following += (self._entries[edge.sink] for edge in node.edges[:1])

    def _add_step(self, entry: Point) -> Point:
        node = entry.node.node
        step = self._add("step", expressions_in(getattr(node, entry.node.kind), node.timeout), [entry], entry.place)
        step.reads |= self._shared.union(names_in(expressions_in(node.deadline, node.shielded_if, *node.blocks)))
        step.branches = [Graph(self._plan, name, self._budget, depth=self._depth + 4) for name in branches_of(node)]
        group, owned = node.start_multiple_threads.group, self._plan.programs.owned
        for name, branch in zip(branches_of(node), step.branches, strict=True):
            step.reads |= branch.reads - owned[name]
            step.writes |= (writes := branch.writes - owned[name])
            # The compiler reads the temporary with a branch's result only if that branch has finished.
            step.certain |= {each for each in writes if not plain_name(each)}
            if group.branches and not (group.first or group.counts):
                step.certain |= writes.intersection(
                    *(branch.bound[x] for x in branch.points if x.node.kind == Kind.EXIT)
                )
        step.writes.add(OUTCOME)
        step.certain.add(OUTCOME)
        return step

    def _add_block(self, block: tree.Block, start: Point) -> list[Point]:
        """Returns the points that lead to the statement after the block."""
        tails, node, place = [start], start.node, start.place
        for statement in (part for each in block for part in _separate_assignments(each)):
            if not tails:
                break
            match statement:
                case tree.SetPlace(given):
                    place = given if isinstance(given, str) else node.places[given]
                case tree.Exit(edge):
                    for tail in tails:
                        tail.following.append(self._entries[node.edges[edge].sink])
                    tails = []
                case tree.If(test, then, otherwise):
                    fork, blocks = self._add("test", test, tails, place), (then, otherwise)
                    tails = [end for x in blocks for end in self._add_block(x, self._add("join", None, [fork], place))]
                case tree.Advance(target, iterator, exhausted):
                    fork = self._add("test", iterator, tails, place)
                    tails = self._add_block(exhausted, self._add("join", None, [fork], place))
                    tails.append(self._add("statement", tree.Advance(target, iterator, []), [fork], place))
                case _:
                    point = self._add("statement", statement, tails, place)
                    tails = [] if isinstance(point.code, tree.RaiseError) else [point]
        return tails

    def _add(
        self, kind: Literal["join", "test", "statement", "step"], code: Code, tails: list[Point], place: str
    ) -> Point:
        node, text = tails[0].node, json.dumps(code, default=stored) if code else ""
        size = 5 + len(text) // 4
        self._budget.spend(2 * size + len(node.node.failure_edges))
        if isinstance(code, tree.For | tree.While) and contains(code, tree.Exit):
            raise TooComplex
        found = Accesses(code)
        point = Point(kind, node, place, code, size, found.reads, found.writes, found.certain)
        if _can_fail(point):
            point.failing = [self._entries[edge.sink_node_name] for edge in node.node.failure_edges]
        for tail in tails:
            tail.following.append(point)
        return point

    def _order(self, start: Point) -> None:
        self.points = reverse_postorder(start, lambda point: reversed(point.successors))
        for number, point in enumerate(self.points):
            point.number = number

    def _separate_finally_clauses(self) -> None:
        """Copies a `finally` clause for each way into it. Otherwise a failure would seem to continue after it."""
        if not any(map(_tested_reason, self.points)):
            return
        tested = self._liveness(lambda point: set(_tested_reason(point)))
        copies: dict[tuple[Point, frozenset[tuple[str, int]]], Point] = {}
        pending: list[tuple[Point, dict[str, int]]] = []

        def copy_of(point: Point, known: dict[str, int]) -> Point:
            self._budget.spend(5 + len(known))
            known = {name: known[name] for name in known if name in tested[point] and point.kind != "head"}
            if (key := (point, frozenset(known.items()))) not in copies:
                self._budget.spend(point.size + sum(each.size for each in with_branches([point])))
                copies[key] = replace(point)
                pending.append((copies[key], known))
            return copies[key]

        start = copy_of(self.points[0], {})
        for point, known in pending:
            known = {name: known[name] for name in known if name not in point.writes}
            for name, reason in _tested_reason(point).items():
                if name in known:
                    point.kind, point.following = "join", [point.following[known[name] != reason]]
            match point.code:
                case tree.Assign(tree.Var(name), int(reason)):
                    known[name] = reason
            point.following = [copy_of(each, known) for each in point.following]
            point.failing = [copy_of(each, known) for each in point.failing]
        self._order(start)

    def _liveness(self, reads: Callable[[Point], set[str]]) -> dict[Point, set[str]]:
        """Most points change nothing, and share the set of the next one. So no set may be changed in place."""
        live, size = dict.fromkeys(self.points, set[str]()), -1
        while size != (size := sum(map(len, live.values()))):
            for point in reversed(self.points):
                names = reduce(self._union, [live[each] for each in point.following] or [set()])
                if not names.isdisjoint(point.certain):
                    self._budget.spend(len(names) // 30)
                    names = names - point.certain
                for each in point.failing:
                    names = self._union(names, live[each])
                live[point] = self._union(names, reads(point))
        return live

    def _union(self, names: set[str], others: set[str]) -> set[str]:
        self._budget.spend(1 + len(others) // 30)
        if others <= names:
            return names
        self._budget.spend(len(names) // 30)
        return names | others

    def _boundness(self) -> dict[Point, set[str]]:
        """Points share sets, as in `_liveness`."""
        # The variables of a helper, such as `%3.x`, end with the assignment of its result to `%3`.
        ending = defaultdict[str, set[str]](set)
        for name in {name for point in self.points for name in point.certain if "." in name}:
            ending[name.partition(".")[0]].add(name)
        bound, stale = {self.points[0]: set[str]()}, {self.points[0]}
        while stale:
            self._budget.spend(len(self.points) // 10)
            for point in filter(stale.__contains__, self.points):
                stale.remove(point)
                before = after = bound[point]
                if ended := [ending[name] for name in point.certain if name in ending]:
                    after = after.difference(*ended)
                after = self._union(after, point.certain)
                if isinstance(point.code, tree.Forget | tree.Delete):
                    after = after - point.writes
                for names, successors in ((after, point.following), (before, point.failing)):
                    for each in successors:
                        known = bound.get(each)
                        self._budget.spend(1 + len(known or ()) // 30)
                        if known is None or not known <= names:
                            bound[each] = names if known is None else known & names
                            stale.add(each)
        return bound


def _tested_reason(point: Point) -> dict[str, int]:
    """The compiler numbers the ways into a `finally` clause, and tests that number at its end."""
    match point.kind, point.code:
        case "test", tree.Compare("==", tree.Var(name), int(reason)) if not plain_name(name):
            return {name: reason}
    return {}


def _can_fail(point: Point) -> bool:
    match point.code:
        case tree.Assign(tree.Var(), value):
            # Assigning a constant or copying a name is taken to be safe. Any other expression may raise.
            return isinstance(value, tree.Node) and len(stored(value)) > 1 and not isinstance(value, tree.Var)
    return point.kind != "join" and not isinstance(point.code, tree.Forget) and not _tested_reason(point)


def _separate_assignments(statement: tree.Statement) -> tree.Block:
    """Splits `a, b = 0, now()`, so that `a` does not depend on the clock."""
    match statement:
        case tree.Assign(tree.Unpack(targets), tree.TupleDisplay(values)) if len(targets) == len(values):
            is_plain = all(isinstance(each, tree.Var) for each in targets)
            if is_plain and not contains(values, tree.Star, tree.StarTarget):
                if set(names_in(targets)).isdisjoint(names_in(values)):
                    return list(map(tree.Assign, targets, values, strict=False))
    return [statement]
