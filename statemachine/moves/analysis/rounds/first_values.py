# Frozen: old entries run this module in `apply`. See `__init__.py` before you change it.
"""Slices the code before a loop: finds the statements and conditions that give names their values at its head."""

from bisect import bisect_left
from collections.abc import Container, Iterable, Iterator
from functools import cached_property, partial
from typing import cast

from msgspec.structs import replace

from konik.api.programs import tree
from konik.api.programs.walker import names_in
from konik.statemachine.moves.analysis.rounds.code import Accesses, digest, plain_name, rewritten
from konik.statemachine.moves.analysis.rounds.graph import Point
from konik.statemachine.moves.analysis.rounds.loops import Changes, Loop
from konik.statemachine.plan.dataflow import OUTCOME
from konik.statemachine.plan.labels import label


class CodeSlice:
    """`present` has names that are read as they are at the head, provided that nothing has changed them meanwhile."""

    def __init__(self, loop: Loop, names: Iterable[str], present: Container[str] = ()) -> None:
        self._loop, self._version, self._names, self._present = loop, loop.version, list(names), present
        self.points: dict[Point, set[str]] = {}
        """In the order of execution, each with the needed names that it changes."""
        self.borrowed: dict[Point, set[str]] = {}
        """The names among `present` that each point reads."""
        self.dependency = ""
        """What the values depend on besides inputs and constants, such as "the clock"."""
        self.place = ""
        """That of the latest statement that changes one of the names."""
        self._forks = set[Point]()
        self.inputs = sorted(self._walk() & self._version.inputs)
        self.points = dict(reversed(self.points.items()))

    def _walk(self) -> set[str]:
        """Goes backwards from the head, and returns the names that are needed at the start."""
        loop, version = self._loop, self._version
        # A handler or an enclosing loop may change a name after it has its first value, but not before it is read.
        wanted, read = {loop.head: set(self._names)}, {loop.head: set[str]()}
        for point in self._backwards(wanted, read):
            needed = set[str]()
            for table in (wanted, read):
                table[point] = set()
                for successor in point.successors:
                    names = table.get(successor, set())
                    version.budget.spend(1 + len(names) // 10)
                    table[point] |= names - point.certain if successor in point.following else names
                    needed |= names
            if point.kind == "head":
                cycle = version.cycles[point]
                names = read[point] if cycle in loop.enclosing else needed
                if changed := self._affected(cycle.changes, names, point):
                    self._depend(f"the rounds of `{cycle.source}`")
                    self.points[point] = changed
                if cycle.steps:
                    self._depend_on_handlers(read[point], point)
            elif needed or point in self._forks:
                changed = self._affected(Changes(self._writes(point), version.objects.mutated[point]), needed, point)
                if (changed and not isinstance(point.code, tree.Forget)) or point in self._forks:
                    read[point] |= self._include(point, changed)
                if point.kind == "step":
                    self._depend_on_handlers(read[point], point)
        return wanted[version.graph.points[0]] | read[version.graph.points[0]]

    def _backwards(self, wanted: dict[Point, set[str]], read: dict[Point, set[str]]) -> Iterator[Point]:
        """Yields the approach without the stretches between dominators that change no needed name, which are most."""
        loop, version = self._loop, self._version
        points, dominators, end = version.graph.points, loop.dominators, loop.head
        while True:
            names, changers = wanted[end] | read[end], 0
            version.budget.spend(6 + len(names) // 4)
            for name in names:
                changers |= version.changers(name)
            # The first dominator after the latest change needs the same names.
            index = bisect_left(dominators, (changers & loop.approach_bits & ((1 << end.number) - 1)).bit_length())
            start = points[dominators[index]]
            wanted[start], read[start] = wanted[end], read[end]
            if index == 0:
                return
            end = points[dominators[index - 1]]
            version.budget.spend((start.number - end.number) // 20)
            yield from filter(loop.approach.__contains__, reversed(points[end.number : start.number]))

    def _writes(self, point: Point) -> set[str]:
        """Leaves out the `except` blocks that end by raising, unless that exception can lead to the loop."""
        if not isinstance(point.code, tree.Try) or any(each in self._loop.approach for each in point.failing):
            return point.writes
        self._version.budget.spend(point.size)
        continuing = [it for it in point.code.handlers if not (it.body and isinstance(it.body[-1], tree.RaiseError))]
        return Accesses(replace(point.code, handlers=continuing)).writes

    def _affected(self, changes: Changes, names: set[str], at: Point) -> set[str]:
        return {x for x in names if self._version.affects(changes, x, at)} if changes.objects else names & changes.names

    def _depend(self, dependency: str) -> None:
        self.dependency = self.dependency or dependency

    def _depend_on_handlers(self, names: set[str], at: Point) -> None:
        if changed := self._affected(self._version.during_steps, names, at):
            self._depend(f"`{plain_name(min(changed))}`, which a handler or an operator can have changed")

    def _include(self, point: Point, changed: set[str]) -> set[str]:
        """Returns the names that the point needs."""
        objects, self.points[point] = self._version.objects, changed
        self._version.budget.spend(10 + (point.size if point.kind == "step" else len(point.reads)))
        self.place = self.place or point.place
        if point.kind == "step":
            self._depend(f"the step {label(point.node.node).name}")
        self._depend(objects.unrepeatable.get(point, ""))
        if objects.inside(frozenset(objects.constants[point])) & self._version.anywhere.objects:
            self._depend("an object of the module that the workflow changes")
        if isinstance(point.code, tree.Advance):
            self._depend("the item of a `for` loop")
        for fork, _ in self._loop.guards[point]:
            self._forks.add(fork)
            if any(each in self._loop.approach for each in fork.failing):
                self._depend(f"whether {fork.place} has raised an exception")
        reads = Accesses(point.code).reads.union(*(x.reads for x in point.branches)) if point.kind == "step" else None
        reads = point.reads if reads is None else reads
        self.borrowed[point] = {name for name in reads if name in self._present and self._is_intact(name, point)}
        return reads - self.borrowed[point]

    def _is_intact(self, name: str, reader: Point) -> bool:
        """Returns whether reading the name at the head gives what the reader got."""
        loop, version = self._loop, self._version
        between = [each for each in loop.approach if each.number >= reader.number]
        cycles = [version.cycles[each].changes for each in between if each.kind == "head"]
        changes = [version.changes(between), version.during_steps, *cycles]
        if copied_name(reader) == name:
            return all(name not in each.names for each in changes)
        return not any(version.affects(each, name, reader) for each in changes)

    @cached_property
    def signature(self) -> str:
        """Equal for slices that compute the same from the inputs, under any names and through any copies."""
        known, guards = self._version.signatures, self._loop.guards
        key = *self._names, *((point, frozenset(changed), *guards[point]) for point, changed in self.points.items())
        return known.get(key) or known.setdefault(key, self._digest())

    def _digest(self) -> str:
        values, forks = {name: name for name in self._version.inputs}, dict[Point, str]()
        for point, changed in self.points.items():
            guards = [(forks.get(fork), fork.successors.index(way)) for fork, way in self._loop.guards[point]]
            if not guards and (source := copied_name(point)):
                values |= dict.fromkeys(changed, values.get(source, ""))
                continue
            read = {name: values.get(name) for name in point.reads}
            forks[point] = digest(self._version.shape(point, read.get), read.get(OUTCOME), guards)
            positions = {name: number for number, name in enumerate(names_in(point.code))}
            for name in changed:
                # An assignment that may not run leaves the earlier value, which is then part of the digest too.
                earlier = values.get(name) if guards or name not in point.certain else None
                values[name] = digest(forks[point], positions.get(name), earlier)
        return digest([values.get(name) for name in self._names])

    @property
    def definitions(self) -> list[object]:
        """The parts of the module, apart from the functions that it calls, on which the result can depend."""
        version = self._version
        touched = frozenset(each for point in self.points for each in version.objects.touched[point])
        settings = [version.module.get(key) for key in ("decimal", "zones")]
        return [*settings, version.classes_of(touched), *map(version.input_type, self.inputs)]

    def statements(self, inputs: dict[str, tree.Var], places: list[str], prefix: str) -> list[tree.Statement]:
        """Returns code that computes each name in the local `prefix + name`. The slice must have no dependency."""

        def taken(fork: Point, way: Point) -> tree.Local:
            return tree.Local(f"{prefix}{fork.number}-{way.number}")

        def localised(borrowed: set[str], form: tree.Node) -> tree.Node:
            if isinstance(form, tree.Var) and form.name not in borrowed:
                return tree.Local(prefix + form.name)
            return tree.Do(form.message) if isinstance(form, tree.WriteLog) else form

        found: list[tree.Statement] = [tree.Assign(tree.Local(prefix + name), inputs[name]) for name in self.inputs]
        for point in self.points:
            self._version.budget.spend(point.size)
            code = rewritten(point.code, partial(localised, self.borrowed[point]))
            if point.kind == "test":
                found += [tree.Assign(taken(point, way), False) for way in point.following]
                ways = ([tree.Assign(taken(point, way), True)] for way in point.following)
                code = tree.If(cast(tree.Expression, code), *ways)
            statement = cast(tree.Statement, code)  # A step would be a dependency.
            if guards := self._loop.guards[point]:
                statement = tree.If(tree.OrOp([False, *(taken(*each) for each in guards)]), [statement])
            found += [tree.SetPlace(len(places)), statement]
            places.append(point.place)
        return found


class FirstValues(dict[str, CodeSlice]):
    """The slice of each name of one loop, made on first use."""

    def __init__(self, loop: Loop) -> None:
        self.loop = loop

    def __missing__(self, name: str) -> CodeSlice:
        return self.setdefault(name, CodeSlice(self.loop, [name]))

    def is_constant(self, name: str) -> bool:
        """Returns whether the name depends on inputs and constants alone, and nothing changes it later."""
        return self.loop.is_fixed(name) and not self[name].dependency

    def repeats_argument(self, name: str) -> bool:
        """Returns whether it is a helper's parameter that always holds the caller's variable of the same name."""
        source = copied_name(self.latest(name))
        is_assigned = name in self.loop.changes.names or source in self.loop.version.during_steps.names
        return source != name and plain_name(source) == plain_name(name) and not is_assigned

    def latest(self, name: str) -> Point | None:
        """Returns the last statement before the loop that changes the name."""
        return next(reversed(self[name].points), None)


def copied_name(point: Point | None) -> str:
    """Returns `b` for the statement `a = b`, and otherwise ""."""
    match point and point.code:
        case tree.Assign(tree.Var(), tree.Var(name)):
            return name
    return ""
