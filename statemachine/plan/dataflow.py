"""Dataflow analysis of one thread of a WfSpec with a module, for migrations and repairs.

For each step it finds the names that are live (read later, before they are assigned again) and the assignments that
can have produced their values. The compiler numbers and reuses temporaries, so only those assignments tell what a
temporary holds. A migration unbinds the temporaries that are not live, so a read that is missed here fails the run
with UnboundLocalError and never sees a wrong value.
"""

from collections import Counter, defaultdict
from collections.abc import Callable, Hashable, Iterable, Iterator
from dataclasses import dataclass, field
from itertools import zip_longest
from typing import Final, NamedTuple

from konik.api.pb.wf_spec_pb2 import Node, WfSpec
from konik.api.programs import tree
from konik.api.programs.serialization import dump, parse_block
from konik.api.programs.walker import Code, children, contains, find, names_in
from konik.statemachine.plan.node_code import CodeSearch, code_of, ends_finally
from konik.statemachine.rejection import failed_precondition

OUTCOME: Final = ""
"""The name under which a step assigns its output or failure, which `StepOutput` and `Caught` read."""
CLOCK: Final = "now()"
"""The name of the time from which a sleep counts. A rewind changes it, as `set` changes a variable."""
INPUT: Final = "input"
"""The origin of a value that the run was started with."""
UNASSIGNED: Final = "unassigned"
"""The origin of a name that has no value on some path."""
ANONYMOUS: Final = "%."
"""In anonymous code, a temporary has this prefix and its local name."""

_VISITS_MAX: Final = 500_000
"""The analysis is not metered, so this bounds its time."""
_ROUNDS_FOLLOWED: Final = 4
"""Through how many rounds of a loop a value is followed from one name to the next."""


class NameWrite(NamedTuple):
    """An assignment. `origin` describes its value without the numbers of temporaries and nodes."""

    name: str
    origin: str
    is_certain: bool = True
    assignment: tuple[Code, Code] | None = None
    """The anonymous target and value, if a program assigns the name."""
    reads_output: bool = False


@dataclass(eq=False, slots=True)
class _Point:
    """One statement or step. The integers are bit sets: of writes for the first three, and of names for the others."""

    reads: set[str] = field(default_factory=set)
    passed_on: set[str] = field(default_factory=set)
    """The names that it reads other than for a log line or an unused variable. Only those can reach its writes."""
    writes: list[NameWrite] = field(default_factory=list)
    successors: list[_Point] = field(default_factory=list)
    statement: tree.Assign | None = None
    """Set for a plain assignment to an unnamed temporary, as are its source location and its mask."""
    place: list[str] = field(default_factory=list)
    is_masked: bool = False
    generated: int = 0
    killed: int = 0
    reaching: int = 0
    used: int = 0
    assigned: int = 0
    live: int = 0


@dataclass(frozen=True, slots=True)
class Preamble:
    """The assignments directly before a step that save its arguments in temporaries."""

    position: str
    """Stands for their start where `Dataflow` takes the name of a node."""
    statements: list[tree.Assign]
    is_masked: bool

    @property
    def targets(self) -> list[str]:
        """The temporary that each statement assigns."""
        return names_in([each.target for each in self.statements])


def branches_of(node: Node) -> list[str]:
    """Returns the names of the ThreadSpecs that a group starts. Other nodes have none."""
    start = node.start_multiple_threads
    return list(start.group.branches or [start.thread_spec_name]) if start.HasField("group") else []


def local_name(temporary: str) -> str:
    """Returns `x` for `%3.x`, a local variable of an inlined function, and "" for other temporaries."""
    return temporary.rpartition(".")[2] if "." in temporary else ""


def step_label(node_name: str) -> str:
    """Returns a step's name without its number."""
    return node_name.lstrip("0123456789")


class Dataflow:
    """Raises FAILED_PRECONDITION for a thread that is too complex to analyse."""

    search = CodeSearch()

    def __init__(self, spec: WfSpec, inputs: Iterable[str], thread: str = "") -> None:
        self._spec = spec
        self._thread = spec.thread_specs[thread or spec.entrypoint_thread_name]
        self.temporaries = frozenset(self._thread.temporaries)
        self.stacks = sorted(_flags(self._thread.nodes.values()) & self.temporaries)
        """The compensation stack, if the thread has one. It decides whether the last failure edge is taken."""
        self.compensations = _compensations(spec)
        self._names = sorted({OUTCOME, *self.temporaries, *(each.var_def.name for each in self._thread.variable_defs)})
        self._bits = {name: 1 << number for number, name in enumerate(self._names)}
        self._entries = {name: _Point() for name in self._thread.nodes}
        self._steps: dict[str, _Point] = {}
        self._summaries: dict[str, _Point] = {}
        self._exits = defaultdict[_Point, list[list[tuple[_Point, tree.Assign]]]](list)
        """For the entry of a node, the assignments to temporaries that precede each `exit` to it."""
        self._predecessors = defaultdict[str, list[Node]](list)
        self._derived: dict[str, int] = {}
        self._computations: dict[str, list[_Point]] = {}
        self._visits = 0
        programs = [code_of(node) for each in spec.thread_specs.values() for node in each.nodes.values()]
        self._mentions = Counter(self.search.names_in(programs))
        self._handlers_read = set[str]().union(
            *(self._thread_summary(each.handler_spec_name).reads for each in self._thread.interrupt_defs)
        )
        given = frozenset(inputs)
        start = _Point(writes=[NameWrite(name, INPUT if name in given else UNASSIGNED) for name in self._names])
        for name, node in sorted(self._thread.nodes.items()):
            self._add_node(name, node)
            if node.HasField("entrypoint"):
                start.successors.append(self._entries[name])
        self._writes: list[tuple[_Point, NameWrite]] = []
        self._writes_of = dict.fromkeys(self._names, 0)
        self._solve(reverse_postorder(start, lambda point: point.successors))

    def live(self, node_name: str) -> list[str]:
        """Returns the names that are live on arrival at the node, in the order in which they were assigned."""
        return self._in_order(node_name, self._entries[node_name].live)

    def live_during(self, node_name: str) -> list[str]:
        """Like `live`, for a step that has started, and so does not compute its arguments again."""
        step, node = self._steps[node_name], self._thread.nodes[node_name]
        limits = self._read_by(Node(deadline=node.deadline, shielded_if=node.shielded_if))
        reads = self._handlers_read.union(limits, *(self._summaries[name].reads for name in branches_of(node)))
        live = sum(self._bits.get(name, 0) for name in reads)
        for successor in step.successors:
            live |= successor.live & ~step.assigned
        return self._in_order(node_name, live)

    def _read_by(self, step: Node) -> list[str]:
        return self.search.names_in(code_of(step))

    def _in_order(self, node_name: str, bits: int) -> list[str]:
        names = [self._names[number] for number in _numbers(bits)]
        return sorted(names, key=lambda name: self._reaching(self._entries[node_name], name).bit_length())

    def origins(self, node_name: str, name: str) -> frozenset[str]:
        """Describes the assignments that can have given the name its value on arrival at the node."""
        return frozenset(self._origins(self._entries[node_name], name))

    def assignments(self, node_name: str, name: str) -> list[tuple[Code, Code]]:
        """Returns the anonymous target and value of each of those origins that is a statement."""
        return [each.assignment for each in self._origins(self._entries[node_name], name).values() if each.assignment]

    def omissions(self, node_name: str, name: str) -> tuple[bool, bool]:
        """Returns whether those origins call a function, and whether they use other unnamed temporaries."""
        found = self.assignments(node_name, name)
        return contains(found, tree.FunctionCall), any(names_in(each).count(ANONYMOUS) > 1 for each in found)

    def preamble(self, node_name: str) -> Preamble | None:
        """Returns None if the step has no preamble, or can be reached in several ways."""
        ways, before = self._exits[self._entries[node_name]], self._predecessors[node_name]
        if len(before) != 1 or len(ways) != 1 or not ways[0]:
            return None
        position = f"before {node_name}"
        self._entries.setdefault(position, ways[0][0][0])
        return Preamble(position, [statement for _, statement in ways[0]], before[0].nop.masked)

    def sources(self, step: str) -> set[str]:
        """Returns the names from which the operands of the step's statement are computed."""
        clock = [CLOCK] if self._thread.nodes[step].HasField("sleep") else []
        return self._operands(step).union(clock, *(point.reads for point in self._computation(step)))

    def recomputation(self, step: str, names: Iterable[str]) -> Preamble | None:
        """Returns the assignments that compute those operands from these names. None if another input is gone."""
        entry, given, found = self._entries[step], frozenset(names), list[_Point]()
        changed = set(given)
        ends = self._read_by(Node(sleep=self._thread.nodes[step].sleep)) if CLOCK in given else []
        for point in self._computation(step):
            if not changed.isdisjoint(point.reads) or point.writes[-1].name in ends:
                is_intact = all(self._reaching(point, n) == self._reaching(entry, n) for n in point.reads - given)
                # A statement can run again only if its other operands, and its target, have not been assigned since.
                if not (
                    is_intact and point.statement and self._reaching(entry, point.writes[-1].name) == point.generated
                ):
                    return None
                changed.add(point.writes[-1].name)
                found.append(point)
        statements = [point.statement for point in found if point.statement]
        return Preamble(step, statements, any(point.is_masked for point in found))

    def is_read_early(self, step: str, name: str) -> bool:
        """Returns whether the statement reads the name before another of its steps, as in `f(name, g())`."""
        latest = self._reaching(self._entries[step], OUTCOME)
        return any(name in each.reads and self._reaching(each, OUTCOME) != latest for each in self._computation(step))

    def is_used_by_handlers(self, name: str) -> bool:
        handlers = (self._summaries[each.handler_spec_name] for each in self._thread.interrupt_defs)
        return name in self._handlers_read or any(write.name == name for each in handlers for write in each.writes)

    def copies(self, node_name: str, name: str, among: Iterable[str]) -> list[str]:
        """Returns those of the other names whose values on arrival at the node can have been computed from `name`.

        The step's own operands do not count.
        """
        own = {each.writes[-1].name for each in self._computation(node_name) if each.statement}
        others, derived = sorted(set(among) - own - {name, OUTCOME}), self._derived_from(name)
        return [each for each in others if self._reaching(self._entries[node_name], each) & derived]

    def _derived_from(self, name: str) -> int:
        """Returns the writes whose values can depend on the name's, other than through the result of a step."""
        if name not in self._derived:
            found = 0
            for point in [*dict.fromkeys(point for point, _ in self._writes)] * _ROUNDS_FOLLOWED:
                reads = point.reads & point.passed_on
                if name in reads or any(self._reaching(point, each) & found for each in reads):
                    found |= point.generated
            self._derived[name] = found
        return self._derived[name]

    def _operands(self, step: str) -> set[str]:
        """Returns the names in a step's arguments, and those saved for after it, such as `total` in `total += f()`."""
        node, preamble = self._thread.nodes[step], self.preamble(step)
        found = set(self._read_by(node)) - set(self._read_by(Node(deadline=node.deadline)))
        saved = preamble.targets if preamble else []
        for name in filter(self._is_unnamed, self.live(step)):
            writers = self._writers(self._reaching(self._entries[step], name))
            if name in saved or all(each.place == node.places[:1] and self._is_operand(each) for each in writers):
                found.add(name)
        return found

    def _is_operand(self, point: _Point) -> bool:
        """The iterator of a comprehension is none: a new one would repeat the earlier items."""
        return point.statement is not None and not self.search.calls(point.statement, "iter")

    def _computation(self, step: str) -> list[_Point]:
        """Returns the statements that lead to the operands through unnamed temporaries, in the order of execution."""
        if step not in self._computations:
            writes, pending = 0, [(self._entries[step], self._operands(step))]
            while pending:
                point, names = pending.pop()
                new = sum(self._reaching(point, name) for name in names if self._is_unnamed(name)) & ~writes
                for writer in self._writers(new):
                    writes |= writer.generated
                    pending.append((writer, writer.reads))
            self._computations[step] = self._writers(writes)
        return self._computations[step]

    def _writers(self, writes: int) -> list[_Point]:
        return list(dict.fromkeys(self._writes[number][0] for number in _numbers(writes)))

    def _is_unnamed(self, name: str) -> bool:
        return self._is_slot(name) and name not in self.stacks

    def _is_slot(self, name: str) -> bool:
        return name in self.temporaries and not local_name(name)

    def anonymous(self, code: Code) -> Code:
        """Returns the code without the numbers of its temporaries."""
        return self.search.renamed(
            code, lambda name: ANONYMOUS + local_name(name) if name in self.temporaries else name
        )

    def _reaching(self, point: _Point, name: str) -> int:
        return point.reaching & self._writes_of.get(name, 0)

    def _origins(self, point: _Point, name: str) -> dict[str, NameWrite]:
        found = {}
        for number in _numbers(self._reaching(point, name)):
            writer, write = self._writes[number]
            steps = self._origins(writer, OUTCOME) if name != OUTCOME and write.reads_output else ()
            found[" ".join((write.origin, *sorted(steps)))] = write
        return found

    # The graph

    def _add_node(self, name: str, node: Node) -> None:
        entry = self._entries[name]
        for sink in {edge.sink_node_name for edge in node.outgoing_edges}:
            self._predecessors[sink].append(node)
        sinks = [self._entries[edge.sink_node_name] for edge in node.outgoing_edges]
        failed = _Point(successors=[self._entries[edge.sink_node_name] for edge in node.failure_edges])
        failed.writes.append(NameWrite(OUTCOME, "failure"))
        entry.successors.append(failed)
        if node.HasField("nop"):
            tails = self._add_block(node, parse_block(node.nop.program), [entry], sinks, failed)
        else:
            step = self._steps[name] = self._node_summary(node)
            step.reads |= self._handlers_read
            step.passed_on.update(
                *(self._summaries[it.handler_spec_name].passed_on for it in self._thread.interrupt_defs)
            )
            step.writes.append(NameWrite(OUTCOME, step_label(name)))
            tails = _append(step, [entry], failed)
        for tail in tails:
            tail.successors += sinks[:1]

    def _add_block(
        self, node: Node, block: tree.Block, tails: list[_Point], sinks: list[_Point], failed: _Point
    ) -> list[_Point]:
        """Adds statements after `tails`, and returns the points from which the next statement is reached."""
        saved: list[tuple[_Point, tree.Assign]] = []
        place: list[str] = []
        for statement in block:
            if isinstance(statement, tree.SetPlace):
                place = node.places[statement.place : statement.place + 1] if isinstance(statement.place, int) else []
                continue
            preamble, saved = saved, []
            match statement:
                case tree.Exit(edge):
                    self._exits[sinks[edge]].append(preamble)
                    _append(_Point(successors=[sinks[edge]]), tails, failed)
                    tails = []
                case _ if ends_finally(statement):
                    pass  # The end of a `finally` clause reads the exception only if one was caught for it.
                case tree.If(test, then, otherwise):
                    tails = _append(self._summary(test), tails, failed)
                    tails = [
                        end for part in (then, otherwise) for end in self._add_block(node, part, tails, sinks, failed)
                    ]
                    tails = _append(_Point(), tails, failed)
                case tree.Advance(target, iterator, exhausted):
                    tails = _append(self._summary(iterator), tails, failed)
                    advanced = _append(self._assignment(target, self._next_of(iterator)), tails, failed)
                    tails = advanced + self._add_block(node, exhausted, tails, sinks, failed)
                case tree.Assign(target, value):
                    tails = _append(self._assignment(target, value), tails, failed)
                    if isinstance(target, tree.Var) and self._is_slot(target.name) and OUTCOME not in tails[0].reads:
                        tails[0].statement, tails[0].place, tails[0].is_masked = statement, place, node.nop.masked
                        preamble.append((tails[0], statement))
                        saved = preamble
                case tree.Forget(names):
                    tails = _append(_Point(writes=[NameWrite(name, UNASSIGNED) for name in names]), tails, failed)
                case _:
                    tails = _append(self._summary(statement), tails, failed)
                    exits = self.search.find(statement, tree.Exit)
                    tails[0].successors += [sinks[each.edge] for each in exits if 0 <= each.edge < len(sinks)]
                    tails = [] if isinstance(statement, tree.RaiseError) else tails
        return tails

    def _next_of(self, iterator: tree.Expression) -> Code:
        return tree.BuiltInCall("next", [iterator])

    def _assignment(self, target: tree.Assignable, value: Code) -> _Point:
        point = self._summary(value)
        self._scan_target(target, value, point)
        return point

    def _node_summary(self, node: Node) -> _Point:
        point = self._summary(code_of(node))
        for member in map(self._thread_summary, branches_of(node)):
            self._merge(member, point)
        return point

    def _thread_summary(self, name: str) -> _Point:
        """What a child thread and its descendants do to the names of the entrypoint thread."""
        if name not in self._summaries:
            point = self._summaries[name] = _Point()
            for _, node in sorted(self._spec.thread_specs[name].nodes.items()):
                self._merge(self._node_summary(node), point)
            point.reads -= {OUTCOME, *(write.name for write in point.writes if write.is_certain)}
        return self._summaries[name]

    def _merge(self, part: _Point, point: _Point) -> None:
        self._count_visits(len(part.reads) + len(part.writes))
        point.reads |= part.reads
        point.passed_on |= part.passed_on
        point.writes += part.writes

    def _summary(self, code: Code) -> _Point:
        """Treats code as one statement. It assigns a slot before it reads it, but may skip any other assignment."""
        point = _Point()
        self._scan(code, point)
        slots = {write.name for write in point.writes if self._is_slot(write.name)}
        point.reads -= slots
        point.writes = [write._replace(is_certain=write.name in slots) for write in point.writes]
        return point

    def _scan(self, code: Code, point: _Point) -> None:
        match code:
            case tree.Var(name):
                point.reads.add(name)
                point.passed_on.add(name)
            case tree.StepOutput() | tree.Caught():
                point.reads.add(OUTCOME)
            case (
                tree.Assign(target, value)
                | tree.Let(target, value)
                | tree.For(target, value)
                | tree.Advance(target, value)
            ):
                self._scan_target(target, value, point)
                self._scan(children(code)[1:], point)
            case tree.ExceptClause(_, tree.Assignable() as target, body):
                self._scan_target(target, body, point)
                self._scan(body, point)
            case _:
                parts = children(code)
                for part, following in zip_longest(parts, parts[1:]):
                    # The other point shares the reads and the writes, and discards what is passed on.
                    is_dead_end = self._is_dead_end(part, following)
                    self._scan(part, _Point(point.reads, set(), point.writes) if is_dead_end else point)

    def _is_dead_end(self, statement: Code, following: Code) -> bool:
        """A log line with arguments is two statements, of which the first saves them in a temporary."""
        match statement, following:
            case tree.WriteLog(), _:
                pass
            case tree.Assign(_, tree.TupleDisplay()), tree.Try([tree.WriteLog(_, tree.BinaryOp("%"))]):
                pass
            case tree.Assign(tree.Var(name)), _ if self._mentions[name] == 1:
                pass
            case _:
                return False
        return not contains(statement, tree.Let, tree.MethodCall, tree.FunctionCall)

    def _scan_target(self, target: tree.Assignable, value: Code, point: _Point) -> None:
        names, pending = [], list[tree.Node]([target])
        while pending:
            match part := pending.pop():
                case tree.Var(name):
                    names.append(name)
                case tree.Unpack() | tree.StarTarget():
                    pending += children(part)
                case _:
                    self._scan(part, point)
        if names:
            assignment = self.anonymous(target), self.anonymous(value)
            origin, reads_output = dump(assignment), contains(assignment, tree.StepOutput)
            point.writes += [NameWrite(name, origin, True, assignment, reads_output) for name in names]

    # The equations

    def _solve(self, points: list[_Point]) -> None:
        for point in points:
            point.writes = [write for write in point.writes if write.name in self._bits]
            self._count_visits(len(point.writes) * (1 + len(self._writes) // 1000))
            for write in point.writes:
                point.generated |= 1 << len(self._writes)
                self._writes_of[write.name] |= 1 << len(self._writes)
                self._writes.append((point, write))
        for point in points:
            point.used = sum(self._bits.get(name, 0) for name in point.reads)
            for write in point.writes:
                if write.is_certain:
                    point.killed |= self._writes_of[write.name]
                    point.assigned |= self._bits[write.name]
        while self._propagate(points):
            self._count_visits(sum(len(point.successors) for point in points))

    def _propagate(self, points: list[_Point]) -> bool:
        """Carries writes forwards and reads backwards once. Returns whether anything has changed."""
        has_changed = False
        for point in points:
            leaving = point.reaching & ~point.killed | point.generated
            for successor in point.successors:
                has_changed |= bool(leaving & ~successor.reaching)
                successor.reaching |= leaving
        for point in reversed(points):
            live = point.used
            for successor in point.successors:
                live |= successor.live & ~point.assigned
            has_changed |= live != point.live
            point.live = live
        return has_changed

    def _count_visits(self, count: int) -> None:
        self._visits += count
        if self._visits > _VISITS_MAX:
            raise failed_precondition(f"WfSpec {self._spec.id.name} is too complex to migrate; let its runs finish")


def _flags(nodes: Iterable[Node]) -> set[str]:
    return {edge.only_if for node in nodes for edge in node.failure_edges}


def _compensations(spec: WfSpec) -> set[tuple[str, int]]:
    """Returns the key and the length of each kind of entry that any thread pushes on a compensation stack."""
    nodes = [node for thread in spec.thread_specs.values() for node in thread.nodes.values()]
    stacks, found = _flags(nodes), set()
    for part in find(list(map(code_of, nodes)), tree.MethodCall):
        match part:
            case tree.MethodCall(tree.Var(name), "append", [tree.TupleDisplay([str(key), *rest])]) if name in stacks:
                found.add((key, len(rest)))
    return found


def _append(point: _Point, tails: list[_Point], failed: _Point) -> list[_Point]:
    for tail in tails:
        tail.successors.append(point)
    point.successors.append(failed)
    return [point]


def reverse_postorder[H: Hashable](start: H, successors: Callable[[H], Iterable[H]]) -> list[H]:
    order, seen, path = [], {start}, [(start, iter(successors(start)))]
    while path:
        following = next((each for each in path[-1][1] if each not in seen), None)
        if following is None:
            order.append(path.pop()[0])
        else:
            seen.add(following)
            path.append((following, iter(successors(following))))
    return order[::-1]


def _numbers(bits: int) -> Iterator[int]:
    """Yields the positions of the bits that are set."""
    while bits:
        lowest = bits & -bits
        yield lowest.bit_length() - 1
        bits ^= lowest
