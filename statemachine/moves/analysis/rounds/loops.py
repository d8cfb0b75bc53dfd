# Frozen: old entries run this module in `apply`. See `__init__.py` before you change it.
"""The loops of one version, and what the code before, in and after each of them can change."""

import json
from collections import defaultdict
from collections.abc import Callable, Hashable, Iterable
from functools import cached_property, lru_cache
from typing import NamedTuple

from konik.api.programs import tree
from konik.api.programs.steps.kinds import Kind
from konik.api.programs.walker import names_in
from konik.statemachine.moves.analysis.rounds.budget import TooComplex, VisitBudget
from konik.statemachine.moves.analysis.rounds.code import digest, plain_name, shape
from konik.statemachine.moves.analysis.rounds.graph import Graph, Point, expressions_in, with_branches
from konik.statemachine.moves.analysis.rounds.objects import Objects
from konik.statemachine.plan.compiled import Plan
from konik.statemachine.plan.labels import label


def heading(head: Point) -> str:
    return head.node.node.nop.source.partition("\n")[0].removesuffix(":")


def steps_in(points: Iterable[Point]) -> list[Point]:
    """Returns the user's steps in the order of the source. A group is replaced by the steps of its branches."""
    steps = {
        each.node.name: each
        for each in with_branches(points)
        if each.kind == "step" and not (each.branches or each.node.kind == Kind.EXIT or each.node.node.compensates)
    }
    return sorted(steps.values(), key=source_order)


def source_order(point: Point) -> tuple[int, str, int]:
    """The name of a graph node starts with the number of the latest step, without leading zeros."""
    number = point.node.name.partition("-")[0]
    return len(number), number, point.number


class Changes(NamedTuple):
    """The names that some code may assign, and the objects that it may mutate."""

    names: set[str]
    objects: set[int]


@lru_cache(maxsize=4)
def _analysis(plan: Plan) -> tuple[Graph, list[Point], Objects, int]:
    """Returns what depends on neither the other version nor a run: the graph, handlers, objects, and their cost."""
    budget, thread = VisitBudget(share=0.5), plan.entrypoint
    budget.spend(len(plan.spec.module) // 2)
    handlers = [Graph(plan, name, budget) for _, name in sorted(thread.interrupts.items())]
    shared = {name for each in handlers for name in each.reads} & plan.programs.owned[thread.name]
    graph, points = Graph(plan, thread.name, budget, shared), [point for each in handlers for point in each.points]
    if any(x.number <= point.number and x.kind != "head" for point in graph.points for x in point.successors):
        raise TooComplex
    return graph, points, Objects(plan.programs.document, graph.points + points, budget), budget.spent


class Version:
    """`pinned` is for `released/`: variables that an operator has set, which counts as an assignment by a handler."""

    def __init__(self, plan: Plan, pinned: frozenset[str], budget: VisitBudget) -> None:
        graph, self.handlers, objects, cost = _analysis(plan)
        budget.spend(cost)  # Also if it was cached, because the caches of replicas differ.
        self.graph, self.objects = graph.charging(budget), objects.charging(budget)
        self.plan, self.pinned, self.budget, thread = plan, pinned, budget, plan.entrypoint
        self.module = plan.programs.document
        self.inputs = plan.programs.module.definitions.inputs
        self.names = plan.programs.owned[thread.name]
        self.stack = f"%undo-{thread.name}"
        self.points = self.graph.points + self.handlers
        self.signatures: dict[Hashable, str] = {}
        """Those of the slices, most of which are the same for every loop."""
        self._changers: dict[str, int] = {}
        self._shapes: dict[Point, str] = {}
        self.during_steps, self.anywhere = self.changes(self.handlers), self.changes(self.points)
        self.during_steps.names.update(pinned)
        self.anywhere.names.update(pinned)
        self.cycles = {each: Loop(self, each) for each in self.graph.points if each.kind == "head"}
        """Also those that the compiler has written, for comprehensions, `collect` and compensations."""
        self.loops = sorted((x for x in self.cycles.values() if x.is_users), key=lambda x: source_order(x.head))

    def changes(self, points: Iterable[Point]) -> Changes:
        points = list(points)
        self.budget.spend(2 + len(points) // 3)
        names, objects = [each.writes for each in points], filter(None, map(self.objects.mutated.get, points))
        return Changes(set().union(*names), set().union(*objects))

    def changers(self, name: str) -> int:
        """Returns a bit set with the numbers of the points at which the name may change. A head stands for its loop."""
        if name not in self._changers:
            objects, found = self.objects.ever_of(name), self._changing[name]
            self.budget.spend(len(objects))
            for each in objects:
                found |= self._changing[each]
            self._changers[name] = found
        return self._changers[name]

    @cached_property
    def _changing(self) -> dict[Hashable, int]:
        """The bit set of the points that assign each name, or mutate each object."""
        found, waiting = defaultdict[Hashable, int](int), 0
        for point in self.graph.points:
            own = point.writes, self.objects.mutated.get(point, set())
            names, objects = self.cycles[point].changes if point.kind == "head" else own
            self.budget.spend(1 + len(names) + len(objects))
            for each in (*names, *objects):
                found[each] |= 1 << point.number
            waiting |= (point.kind in ("head", "step")) << point.number
        for each in (*self.during_steps.names, *self.during_steps.objects):
            found[each] |= waiting
        return found

    def affects(self, changes: Changes, name: str, at: Point) -> bool:
        return name in changes.names or not changes.objects.isdisjoint(self.objects.of(name, at))

    def shape(self, point: Point, name_for: Callable[[str], object] = plain_name) -> str:
        """Returns a digest of what the point does, including its branches and the functions that it calls."""
        if name_for is plain_name and point in self._shapes:
            return self._shapes[point]
        parts = []
        for each in with_branches([point]):
            if each.kind != "join":
                self.budget.spend(20 + each.size)
                step = [label(each.node.node), each.node.node.sleep.raw_seconds.literal_value.int]
                parts.append([step, shape(each.code, name_for), sorted(self.objects.functions[each])])
        return self._shapes.setdefault(point, digest(parts)) if name_for is plain_name else digest(parts)

    def classes_of(self, objects: frozenset[int]) -> list[object]:
        """Returns the JSON of the classes of the objects and their parts, with the methods that operators call."""
        found: list[object] = []
        for class_id in sorted(self.objects.tagged("class", self.objects.inside(objects))):
            entry = dict(self.module["classes"][class_id])
            methods = entry.pop("methods", {})
            self.budget.spend(len(json.dumps(entry)) // 20 + len(methods))
            found += entry, {x: self.module["functions"].get(methods[x]) for x in methods if x.startswith("__")}
        return found

    def input_type(self, name: str) -> object:
        return self.module.get("variables", {}).get(name), self.classes_of(self.objects.of(name, self.graph.points[0]))

    def edges(self, points: list[Point]) -> list[list[int | None]]:
        """Returns for each point the positions in the list of those that follow it."""
        positions = {point: number for number, point in enumerate(points)}

        def position(point: Point) -> int | None:
            while point.is_idle and point.following:
                self.budget.spend(1)
                point = point.following[0]
            return positions.get(point)

        return [list(map(position, point.following)) for point in points]

    @cached_property
    def lines(self) -> dict[str, str]:
        """The source text at each place. Reports quote it, and only `released/` decides by it."""
        return {
            f"{source.file}:{number}": line.strip()
            for source in self.plan.spec.sources
            for number, line in enumerate(source.text.split("\n"), source.first_line)
        }


class Loop:
    def __init__(self, version: Version, head: Point) -> None:
        self.version, self.head, graph = version, head, version.graph
        self.place, self.source = head.place, heading(head)
        ends = [each for each in graph.predecessors[head] if each.number >= head.number]
        self.body = graph.reach([head, *ends], lambda point: () if point is head else graph.predecessors[point])
        """The points from which a further round can follow. A branch that ends in `break` is not among them."""
        if graph.points[0] in self.body:
            raise TooComplex
        self.steps, self.changes = steps_in(self.body), version.changes(self.body)
        self.live = graph.live[head] - {version.stack}
        self.bound = graph.bound[head] | version.inputs
        self.target: tree.Assignable | None = None
        self.iterator = ""
        match [each.code for test in head.following if test.kind == "test" for each in test.following]:
            case [_, tree.Advance(target, tree.Var(iterator))]:
                self.target, self.iterator = target, iterator

    @property
    def is_users(self) -> bool:
        """Whether it is a `while` or `for` statement with steps."""
        # This is the loop that the compiler writes for `Event.collect`, or one without steps.
        if all(each.node.node.external_event.gives_way for each in self.steps):
            return False
        if not self.iterator:
            return self.source.startswith("while ")
        # The variable of a comprehension looks like a helper's, but no call has prepared it.
        hidden = {name for name in names_in(self.target) if name.startswith("%")}
        return self.source.startswith("for ") and hidden <= self.version.changes(self.approach).names

    @cached_property
    def approach(self) -> dict[Point, None]:
        """The ways from the start to the head, through the latest round of each other loop. They have no cycle."""
        graph = self.version.graph
        return graph.reach([self.head], lambda point: (x for x in graph.predecessors[point] if x.number < point.number))

    @cached_property
    def approach_bits(self) -> int:
        return sum(1 << point.number for point in self.approach)

    @cached_property
    def dominators(self) -> list[int]:
        """The ascending numbers of the points that lie on every way of the approach: no edge leads past them."""
        found, earliest, predecessors = [], self.head.number, self.version.graph.predecessors
        for point in reversed(self.approach):
            if point.number == earliest:
                found.append(earliest)
            for each in predecessors[point]:
                earliest = min(earliest, each.number)
        return found[::-1]

    @cached_property
    def enclosing(self) -> list[Loop]:
        """The outermost is first."""
        self.version.budget.spend(len(self.version.cycles))
        return [each for each in self.version.cycles.values() if each is not self and self.head in each.body]

    @cached_property
    def past(self) -> dict[Point, None]:
        """All that can have run before an arrival at the head."""
        graph = self.version.graph
        return graph.reach([self.head], graph.predecessors.__getitem__) | dict.fromkeys(self.version.handlers)

    @cached_property
    def future(self) -> dict[Point, None]:
        return self.version.graph.reach([self.head], lambda point: point.successors)

    @cached_property
    def later(self) -> Changes:
        """What can change from the head on. After the loop, a helper's temporaries may serve another call."""
        found = self.version.changes([*self.future, *self.version.handlers])
        names = {name for name in found.names if not name.startswith("%")}
        for outer in self.enclosing:  # A name that lasts from one outer round to the next belongs to the same call.
            names |= outer.changes.names & outer.live
        return Changes(names | self.changes.names | self.version.pinned, found.objects)

    def is_fixed(self, name: str) -> bool:
        """Returns whether nothing assigns or mutates the name from the head on."""
        return not self.version.affects(self.later, name, self.head)

    def changes_in_round(self, name: str) -> bool:
        return name in self.live and self.version.affects(self.changes, name, self.head)

    def is_state(self, name: str) -> bool:
        """Returns whether the name takes a changing value from one round to the next."""
        changes = [self.version.during_steps, *(each.changes for each in (self, *self.enclosing) if name in each.live)]
        return name in self.live and any(self.version.affects(each, name, self.head) for each in changes)

    @cached_property
    def variables(self) -> list[str]:
        """The variables that can have a value at the head: the workflow's, and those of the helpers around the loop."""
        version = self.version
        order = dict.fromkeys(name for point in self.past if point.writes for name in sorted(point.writes))
        order = dict.fromkeys(sorted(version.inputs)) | order | dict.fromkeys(sorted(version.pinned | self.live))
        calls = {name.partition(".")[0] for name in self.live | self.bound if "." in name}
        in_round = {name for name in self.changes.names if name.partition(".")[0] in calls}
        visible = (version.plan.entrypoint.variables.keys() | self.live | self.bound | in_round) & version.names
        return [name for name in order if name in visible and plain_name(name)]

    @cached_property
    def deadlines(self) -> list[str]:
        """The temporaries of the time limits around the loop, the outermost first."""
        graph, found = self.version.graph, dict[str, int]()
        steps = [each for each in self.body if each.kind == "step"]
        pending = [(name, each) for each in steps for name in names_in(expressions_in(each.node.node.deadline))]
        seen = set(pending)
        for name, point in pending:
            self.version.budget.spend(3)
            if point is self.head:
                found[name] = 0
            for earlier in graph.predecessors[point]:
                match earlier.code if name in earlier.certain else None:
                    case None:
                        source = name
                    case tree.Assign(_, tree.Var(outer) | tree.Choose(_, None, tree.Var(outer))):
                        source = outer  # An inner limit ends no later than the outer one.
                        found |= {outer: 0} if earlier not in self.body else {}
                    case _:
                        continue
                if earlier.number < point.number and (source, earlier) not in seen:
                    seen.add((source, earlier))
                    pending.append((source, earlier))
        found |= {name: point.number for point in self.approach for name in point.writes if name in found}
        return sorted(found, key=found.__getitem__)

    @cached_property
    def guards(self) -> dict[Point, list[tuple[Point, Point]]]:
        """The control dependences of the approach: a point runs if one of its edges is taken, or if it has none.

        A condition whose other side never reaches the loop guards nothing.
        """
        joins: dict[Point, Point] = {}
        found: dict[Point, list[tuple[Point, Point]]] = {point: [] for point in self.approach}
        for point in reversed(list(self.approach)[:-1]):
            ways = [each for each in point.successors if each in found and each.number > point.number]
            if len(ways) == 1:
                joins[point] = ways[0]
                continue
            fronts = dict(zip(ways, ways, strict=True))
            while len(set(fronts.values())) > 1:
                self.version.budget.spend(2 * len(ways))
                way = min(ways, key=lambda each: fronts[each].number)
                found[fronts[way]].append((point, way))
                fronts[way] = joins[fronts[way]]
            joins[point] = fronts[ways[0]]
        return found
