"""Dataflow analysis of one thread of a WfSpec with a module, for migrations and repairs.

For each step it finds the names that are live (read later, before they are assigned again) and the assignments that
can have produced their values. The compiler numbers and reuses temporaries, so only those assignments tell what a
temporary holds. A migration unbinds the temporaries that are not live, so a read that is missed here fails the run
with UnboundLocalError and never sees a wrong value.
"""

import json
from collections import Counter, defaultdict
from collections.abc import Iterable, Iterator
from dataclasses import dataclass, field
from itertools import zip_longest
from typing import Any, Final, NamedTuple

from konik.api.pb.expressions_pb2 import VariableAssignment
from konik.api.pb.wf_spec_pb2 import Node, WfSpec
from konik.statemachine.rejection import failed_precondition
from konik.statemachine.values.walk import walk

OUTCOME: Final = ""
"""The name under which a step assigns its output or failure, which `["output"]` and `["caught"]` read."""
CLOCK: Final = "now()"
"""The name of the time from which a sleep counts. A rewind changes it, as `set` changes a variable."""
INPUT: Final = "input"
"""The origin of a value that the run was started with."""
UNASSIGNED: Final = "unassigned"
"""The origin of a name that has no value on some path."""

_VISITS_MAX: Final = 500_000
"""The analysis is not metered, so this bounds its time."""
_ROUNDS_FOLLOWED: Final = 4
"""Through how many rounds of a loop a value is followed from one name to the next."""


class NameWrite(NamedTuple):
    """An assignment. `origin` describes its value without the numbers of temporaries and nodes."""

    name: str
    origin: str
    is_certain: bool = True


@dataclass(eq=False, slots=True)
class _Point:
    """One statement or step. The integers are bit sets: of writes for the first three, and of names for the others."""

    reads: set[str] = field(default_factory=set)
    passed_on: set[str] = field(default_factory=set)
    """The names that it reads other than for a log line or an unused variable. Only those can reach its writes."""
    writes: list[NameWrite] = field(default_factory=list)
    successors: list["_Point"] = field(default_factory=list)
    statement: Any = None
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
    statements: list[Any]
    is_masked: bool

    def after_change(self, names: Iterable[str]) -> "Preamble | None":
        """Returns the assignments that depend on these names, if running only those again gives the right arguments."""
        changed, targets, statements = set(names), [each[1][1] for each in self.statements], []
        for number, statement in enumerate(self.statements):
            parts = [part for part in lists_in(statement[2]) if part and isinstance(part[0], str)]
            reads = {part[1] for part in parts if part[0] == "var" and len(part) > 1 and isinstance(part[1], str)}
            if not changed.isdisjoint(reads):
                needs_outcome = any(part[0] in ("output", "caught") for part in parts)
                # Running it again would need a step's result, or would read a value that these statements have
                # overwritten.
                if needs_outcome or not reads.isdisjoint(targets[number:]) or targets.count(targets[number]) > 1:
                    return None
                changed.add(targets[number])
                statements.append(statement)
        return Preamble(self.position, statements, self.is_masked) if statements else None


def programs_of(node: Node) -> Iterator[Any]:
    """Yields the parsed program of a program node, or the arguments of a step."""
    if node.nop.program:
        yield json.loads(node.nop.program)
    for _, part in walk(node, ""):
        if isinstance(part, VariableAssignment) and part.program:
            yield json.loads(part.program)


def lists_in(code: Any) -> Iterator[list[Any]]:
    """Yields every list in a program, which includes all its statements and expressions."""
    pending = [code]
    while pending:
        part = pending.pop()
        if type(part) is list:
            yield part
            pending += part
        elif type(part) is dict:
            pending += part.values()


def names_in(programs: Iterable[Any]) -> list[str]:
    """Returns the names of threads that the programs use."""
    return [
        part[1] for part in lists_in(list(programs)) if len(part) == 2 and part[0] == "var" and type(part[1]) is str
    ]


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
        self._exits = defaultdict[_Point, list[list[tuple[_Point, Any]]]](list)
        """For the entry of a node, the assignments to temporaries that precede each `exit` to it."""
        self._predecessors = defaultdict[str, list[Node]](list)
        self._derived: dict[str, int] = {}
        self._computations: dict[str, list[_Point]] = {}
        self._visits = 0
        programs = [list(programs_of(node)) for each in spec.thread_specs.values() for node in each.nodes.values()]
        self._mentions = Counter(names_in(programs))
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
        self._solve(_reverse_postorder(start))

    def live(self, node_name: str) -> list[str]:
        """Returns the names that are live on arrival at the node, in the order in which they were assigned."""
        return self._in_order(node_name, self._entries[node_name].live)

    def live_during(self, node_name: str) -> list[str]:
        """Like `live`, for a step that has started, and so does not compute its arguments again."""
        step, node = self._steps[node_name], self._thread.nodes[node_name]
        limits = names_in(programs_of(Node(deadline=node.deadline, shielded_if=node.shielded_if)))
        reads = self._handlers_read.union(limits, *(self._summaries[name].reads for name in branches_of(node)))
        live = sum(self._bits.get(name, 0) for name in reads)
        for successor in step.successors:
            live |= successor.live & ~step.assigned
        return self._in_order(node_name, live)

    def _in_order(self, node_name: str, bits: int) -> list[str]:
        names = [self._names[number] for number in _numbers(bits)]
        return sorted(names, key=lambda name: self._reaching(self._entries[node_name], name).bit_length())

    def origins(self, node_name: str, name: str) -> frozenset[str]:
        """Describes the assignments that can have given the name its value on arrival at the node."""
        return self._origins(self._entries[node_name], name)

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
        ends = names_in(programs_of(Node(sleep=self._thread.nodes[step].sleep))) if CLOCK in given else []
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
        return Preamble(step, [point.statement for point in found], any(point.is_masked for point in found))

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
        own = {each.statement[1][1] for each in self._computation(node_name) if each.statement}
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
        found = set(names_in(programs_of(node))) - set(names_in(programs_of(Node(deadline=node.deadline))))
        saved = {each[1][1] for each in preamble.statements} if preamble else set()
        for name in filter(self._is_unnamed, self.live(step)):
            writers = self._writers(self._reaching(self._entries[step], name))
            if name in saved or all(each.place == node.places[:1] and _is_operand(each.statement) for each in writers):
                found.add(name)
        return found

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
        return name in self.temporaries and not local_name(name) and name not in self.stacks

    def anonymous(self, code: Any) -> Any:
        """Returns the code without the numbers of its temporaries."""
        match code:
            case ["var", str(name)] if name in self.temporaries:
                return ["temporary", local_name(name)]
            case list():
                return [self.anonymous(part) for part in code]
            case dict():
                return {key: self.anonymous(part) for key, part in code.items()}
        return code

    def _reaching(self, point: _Point, name: str) -> int:
        return point.reaching & self._writes_of.get(name, 0)

    def _origins(self, point: _Point, name: str) -> frozenset[str]:
        found = set()
        for number in _numbers(self._reaching(point, name)):
            writer, write = self._writes[number]
            steps = self._origins(writer, OUTCOME) if name != OUTCOME and '["output"' in write.origin else ()
            found.add(" ".join((write.origin, *sorted(steps))))
        return frozenset(found)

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
            tails = self._add_block(node, json.loads(node.nop.program or "[]"), [entry], sinks, failed)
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
        self, node: Node, block: list[Any], tails: list[_Point], sinks: list[_Point], failed: _Point
    ) -> list[_Point]:
        """Adds statements after `tails`, and returns the points from which the next statement is reached."""
        saved: list[tuple[_Point, Any]] = []
        place: list[str] = []
        for statement in block:
            if statement[0] == "at":
                place = node.places[statement[1] : statement[1] + 1] if type(statement[1]) is int else []
                continue
            preamble, saved = saved, []
            match statement:
                case ["exit", int(edge)]:
                    self._exits[sinks[edge]].append(preamble)
                    _append(_Point(successors=[sinks[edge]]), tails, failed)
                    tails = []
                case ["if", ["compare", "==", _, -1], [*_, ["raise", ["var", _]]], []]:
                    pass  # The end of a `finally` clause reads the exception only if one was caught for it.
                case ["if", test, then, otherwise]:
                    tails = _append(self._summary(test), tails, failed)
                    tails = [
                        end for part in (then, otherwise) for end in self._add_block(node, part, tails, sinks, failed)
                    ]
                    tails = _append(_Point(), tails, failed)
                case ["advance", target, iterator, exhausted]:
                    tails = _append(self._summary(iterator), tails, failed)
                    advanced = _append(self._assignment(target, ["next", iterator]), tails, failed)
                    tails = advanced + self._add_block(node, exhausted, tails, sinks, failed)
                case ["assign", target, value]:
                    tails = _append(self._assignment(target, value), tails, failed)
                    if self.anonymous(target) == ["temporary", ""] and OUTCOME not in tails[0].reads:
                        tails[0].statement, tails[0].place, tails[0].is_masked = statement, place, node.nop.masked
                        preamble.append((tails[0], statement))
                        saved = preamble
                case ["forget", *names]:
                    tails = _append(_Point(writes=[NameWrite(name, UNASSIGNED) for name in names]), tails, failed)
                case _:
                    tails = _append(self._summary(statement), tails, failed)
                    exits = [part[1] for part in lists_in(statement) if len(part) == 2 and part[0] == "exit"]
                    tails[0].successors += [sinks[n] for n in exits if type(n) is int and 0 <= n < len(sinks)]
                    tails = [] if statement[0] == "raise" else tails
        return tails

    def _assignment(self, target: Any, value: Any) -> _Point:
        point = self._summary(value)
        self._scan_target(target, value, point)
        return point

    def _node_summary(self, node: Node) -> _Point:
        point = self._summary(list(programs_of(node)))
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

    def _summary(self, code: Any) -> _Point:
        """Treats code as one statement. It assigns a slot before it reads it, but may skip any other assignment."""
        point = _Point()
        self._scan(code, point)
        slots = {write.name for write in point.writes if write.name in self.temporaries and not local_name(write.name)}
        point.reads -= slots
        point.writes = [write._replace(is_certain=write.name in slots) for write in point.writes]
        return point

    def _scan(self, code: Any, point: _Point) -> None:
        match code:
            case ["var", str(name)]:
                point.reads.add(name)
                point.passed_on.add(name)
            case ["output", _] | ["caught"]:
                point.reads.add(OUTCOME)
            case ["assign" | "let" | "for" | "advance", target, value, *rest]:
                self._scan_target(target, value, point)
                self._scan([value, rest], point)
            case ["try", body, list(handlers), otherwise, final] if all(type(each) is list for each in handlers):
                self._scan([body, [["let", *each[1:]] for each in handlers], otherwise, final], point)
            case dict():
                for part in code.values():
                    self._scan(part, point)
            case list():
                for part, following in zip_longest(code, code[1:]):
                    # The other point shares the reads and the writes, and discards what is passed on.
                    self._scan(
                        part, _Point(point.reads, set(), point.writes) if self._is_dead_end(part, following) else point
                    )

    def _is_dead_end(self, statement: Any, following: Any) -> bool:
        """A log line with arguments is two statements, of which the first saves them in a temporary."""
        match statement, following:
            case (["log", *_], _) | (["assign", _, ["tuple", *_]], ["try", [["log", _, ["binary", "%", *_]]], *_]):
                pass
            case ["assign", ["var", str(name)], _], _ if self._mentions[name] == 1:
                pass
            case _:
                return False
        return not any(part[:1] in (["let"], ["method"], ["function"]) for part in lists_in(statement))

    def _scan_target(self, target: Any, value: Any, point: _Point) -> None:
        names, pending = [], [target]
        while pending:
            match pending.pop():
                case ["var", str(name)]:
                    names.append(name)
                case ["unpack" | "star", *parts]:
                    pending += parts
                case other:
                    self._scan(other, point)
        origin = json.dumps(self.anonymous([target, value])) if names else ""
        point.writes += [NameWrite(name, origin) for name in names]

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


def _is_operand(assignment: Any) -> bool:
    """The iterator of a comprehension is none: a new one would repeat the earlier items."""
    return assignment is not None and not any(part[:2] == ["call", "iter"] for part in lists_in(assignment))


def _flags(nodes: Iterable[Node]) -> set[str]:
    return {edge.only_if for node in nodes for edge in node.failure_edges}


def _compensations(spec: WfSpec) -> set[tuple[str, int]]:
    """Returns the key and the length of each kind of entry that any thread pushes on a compensation stack."""
    nodes = [node for thread in spec.thread_specs.values() for node in thread.nodes.values()]
    stacks, found = _flags(nodes), set()
    for part in lists_in([list(programs_of(node)) for node in nodes]):
        match part:
            case ["method", ["var", str(name)], "append", [["tuple", str(key), *rest]], *_] if name in stacks:
                found.add((key, len(rest)))
    return found


def _append(point: _Point, tails: list[_Point], failed: _Point) -> list[_Point]:
    for tail in tails:
        tail.successors.append(point)
    point.successors.append(failed)
    return [point]


def _reverse_postorder(start: _Point) -> list[_Point]:
    order, seen, path = [], {start}, [(start, iter(start.successors))]
    while path:
        following = next((each for each in path[-1][1] if each not in seen), None)
        if following is None:
            order.append(path.pop()[0])
        else:
            seen.add(following)
            path.append((following, iter(following.successors)))
    return order[::-1]


def _numbers(bits: int) -> Iterator[int]:
    """Yields the positions of the bits that are set."""
    while bits:
        lowest = bits & -bits
        yield lowest.bit_length() - 1
        bits ^= lowest
