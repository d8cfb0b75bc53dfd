"""Generates the nodes and edges of one thread from its IR.

Step-free statements are appended to a program node as they are. A statement that contains a step, or a jump out of
itself, is taken apart, and its control flow becomes edges.

`_tails` are the open ends of the graph: they lead to whatever is generated next. Without tails, the code is unreachable
and is skipped. All nodes inside one `try` have the same failure edges, so a program node never spans two scopes.

    for item in items:      code    it = iter(items) -> loop
        if item:            loop    item = next(it), or if there is none -> done; if item -> ship; -> loop
            ship(item)      ship    -> loop

A `finally` clause is generated once, and each way into it records where to continue:

    try:                    charge  -> code; on any failure -> finally
        if charge():        code    if OUTPUT: reason = 0 -> release; reason = 1 -> release
            return          finally error = CAUGHT; reason = -1 -> release
    finally:                release -> resume
        release()           resume  if reason == -1: raise error; if reason == 0 -> EXIT; -> the next statement
"""

from collections import Counter
from dataclasses import dataclass, field

from konik.api.pb.wf_spec_pb2 import EntrypointNode, FailureEdge, Node, NopNode
from konik.api.programs import tree
from konik.sdk.compiler import ir

STATEMENT_DEPTH_MAX = 24
"""A compound statement that is nested deeper becomes several nodes, so that a long `elif` chain fits into programs."""
_TAIL_DEPTH_MAX = 3


@dataclass(eq=False)
class _Catch:
    """Where some failures lead. The edges get their sink when the handler is generated."""

    classes: list[str]
    only_if: ir.Variable | None = None
    edges: list[FailureEdge] = field(default_factory=list)


@dataclass(eq=False)
class GraphNode:
    """A node, with the parts that are serialised once all variables have their names."""

    node: Node
    place: ir.Place | None
    catches: tuple[_Catch, ...] = ()
    program: ir.Block | None = None
    arguments: list[ir.Argument] = field(default_factory=list)
    shielded_if: tree.Expression = None


@dataclass
class _Tail:
    node: GraphNode
    statements: ir.Block | None = None
    """The branch of the node's program that ends here. None for a step."""
    label: str = ""
    depth: int = 0
    place: ir.Place | None = None
    """The last place that `statements` has announced."""


@dataclass(eq=False)
class _Target:
    """Where a `break`, `continue` or `return` leads."""

    finals: int
    """The number of `finally` clauses around the target. A jump runs those that it leaves."""
    tails: list[_Tail] = field(default_factory=list)


@dataclass
class _Final:
    reason: ir.Variable
    tails: list[_Tail] = field(default_factory=list)
    targets: list[_Target] = field(default_factory=list)


_FAILED = -1
"""The reason for entering a `finally` clause with an exception. Other reasons index its targets."""


def nodes_of(thread: ir.Thread) -> dict[str, GraphNode]:
    generator = _Generator()
    generator.block(thread.body)
    return generator.nodes


def _is_one_program(statement: tree.Statement, in_loop: bool = False) -> bool:
    """Whether the statement can stay whole inside a program."""
    match statement:
        case ir.Step() | ir.Inlined() | ir.Return():
            return False
        case tree.Break() | tree.Continue():
            return in_loop
        case ir.While() if statement.before:
            return False
        case ir.Try() if (
            statement.final or statement.needs_edges or not all(each.classes for each in statement.handlers)
        ):
            return False  # these must also see that a program ran out of fuel, which only a failure edge can
        case _:
            body = statement.body if isinstance(statement, ir.While | ir.For) else None
            blocks = ir.blocks_of(statement)
            return all(_is_one_program(each, in_loop or block is body) for block in blocks for each in block)


class _Generator:
    def __init__(self) -> None:
        entrypoint = GraphNode(Node(entrypoint=EntrypointNode()), None)
        self.nodes = {"0-entrypoint-ENTRYPOINT": entrypoint}
        self._tails = [_Tail(entrypoint)]
        self._place: ir.Place | None = None
        self._catches: tuple[_Catch, ...] = ()
        self._loops: list[tuple[_Target, _Target]] = []
        self._functions: dict[ir.Inlined, _Target] = {}
        self._finals: list[_Final] = []
        self._step_number = "0"
        self._programs = Counter[str]()
        self._program_catches: dict[GraphNode, tuple[_Catch, ...]] = {}

    def block(self, block: ir.Block) -> None:
        for statement in block:
            if self._tails:
                self._statement(statement)

    def _statement(self, statement: tree.Statement) -> None:
        is_shallow = not ir.blocks_of(statement)
        match statement:
            case ir.Probe():
                self._append(statement).place = None
            case ir.Place():
                self._place = statement
            case tree.RaiseError():
                self._append(statement)
                self._tails = []
            case _ if _is_one_program(statement) and (is_shallow or ir.depth_of(statement) <= STATEMENT_DEPTH_MAX):
                tail = self._append(statement)
                if not is_shallow:
                    tail.place = None
            case ir.Step():
                self._step(statement)
            case ir.If():
                self._if(statement)
            case ir.While() | ir.For():
                self._loop(statement)
            case ir.Try():
                self._try(statement)
            case ir.Inlined():
                self._functions[statement] = target = _Target(len(self._finals))
                self.block(statement.body)
                self._tails += target.tails
            case ir.Return():
                self._jump(self._functions[statement.function])
            case _:
                self._jump(self._loops[-1][isinstance(statement, tree.Continue)])

    # Nodes and edges

    def _add(self, name: str, added: GraphNode) -> None:
        self._lead_to(name)
        self.nodes[name] = added
        for catch in reversed(self._catches):
            added.catches += (catch,)
            catch.edges.append(added.node.failure_edges.add(classes=catch.classes))
            # This edge catches everything, so no failure would reach the edges of the outer `try` statements.
            if not catch.classes and catch.only_if is None:
                break

    def _lead_to(self, name: str) -> None:
        for tail in self._tails:
            edges = tail.node.node.outgoing_edges
            sinks = [edge.sink_node_name for edge in edges]
            if name not in sinks:
                edges.add(sink_node_name=name, label=tail.label)
            if tail.statements is not None:
                tail.statements.append(tree.Exit([*sinks, name].index(name)))
        self._tails = []

    def _step(self, step: ir.Step) -> None:
        added = GraphNode(step.node, self._place, arguments=step.arguments, shielded_if=step.shielded_if)
        self._add(step.name, added)
        self._step_number = step.name.partition("-")[0]
        self._tails = [] if step.node.HasField("exit") else [_Tail(added)]

    def _new_program(self, label: str) -> str:
        """Programs are numbered after the step before them, so a change renames few other nodes."""
        stem = f"{self._step_number}-{label}"
        self._programs[stem] += 1
        name = f"{stem}-NOP" if self._programs[stem] == 1 else f"{stem}-{self._programs[stem]}-NOP"
        added = GraphNode(Node(nop=NopNode()), self._place, program=[])
        self._add(name, added)
        self._tails, self._program_catches[added] = [_Tail(added, added.program)], self._catches
        return name

    def _append(self, statement: tree.Statement) -> _Tail:
        """Adds a statement to the open program, or to a new one if there is none in this scope."""
        tail = self._tails[0]
        is_open = len(self._tails) == 1 and self._program_catches.get(tail.node) == self._catches
        # Each branch that continues in the same program nests it more deeply, and a program's depth is limited.
        if not is_open or tail.depth > _TAIL_DEPTH_MAX:
            self._new_program("code")
            tail = self._tails[0]
        assert tail.statements is not None
        if self._place is not None and tail.place != self._place:
            tail.statements.append(self._place)
            tail.place = self._place
        tail.statements.append(statement)
        return tail

    def _branch(self, statement: tree.Statement, branch: ir.Block, label: str = "") -> _Tail:
        """Appends a statement that may enter `branch`, and gives the tail of that. The other case continues in line."""
        tail = self._append(statement)
        return _Tail(tail.node, branch, label, tail.depth + 1, tail.place)

    def _fork(self, test: tree.Expression, label: str = "") -> _Tail:
        branch: ir.Block = []
        return self._branch(tree.If(test, branch), branch, label)

    # Control flow

    def _if(self, statement: ir.If) -> None:
        place = self._place
        taken = self._fork(statement.test, place.text.removesuffix(":") if place else "")
        skipped, self._tails = self._tails, [taken]
        self.block(statement.then)
        joined, self._tails, self._place = self._tails, skipped, place
        self.block(statement.otherwise)
        self._tails = joined + self._tails

    def _loop(self, loop: ir.While | ir.For) -> None:
        place = self._place
        if isinstance(loop, ir.For):
            self._append(tree.Assign(loop.iterator, ir.call("iter", loop.iterable)))
        head = self._new_program("loop")
        finished = self._loop_test(loop)
        breaks, continues = targets = _Target(len(self._finals)), _Target(len(self._finals))
        self._loops.append(targets)
        self.block(loop.body)
        self._loops.pop()
        self._tails += continues.tails
        self._lead_to(head)
        self._tails, self._place = finished, place
        self.block(loop.otherwise)
        self._tails += breaks.tails

    def _loop_test(self, loop: ir.While | ir.For) -> list[_Tail]:
        """Starts a round, and gives the tails on which the loop is finished."""
        if isinstance(loop, ir.For):
            exhausted: ir.Block = []
            return [self._branch(tree.Advance(loop.target, loop.iterator, exhausted), exhausted, "done")]
        self.block(loop.before)
        # `while True:` ends only by a jump, so it needs no edge for a false test.
        return [self._fork(tree.UnaryOp("not", loop.test), "done")] if self._tails and loop.test is not True else []

    def _jump(self, target: _Target) -> None:
        if len(self._finals) > target.finals:
            final = self._finals[-1]
            if target not in final.targets:
                final.targets.append(target)
            self._append(tree.Assign(final.reason, final.targets.index(target)))
            final.tails += self._tails
        else:
            target.tails += self._tails
        self._tails = []

    # Exceptions

    def _try(self, statement: ir.Try) -> None:
        if statement.final is None:
            self._try_except(statement)
            return
        place, outer = self._place, self._catches
        after, catch, final = _Target(len(self._finals)), _Catch([]), _Final(statement.final.reason)
        self._catches = (*outer, catch) if statement.final.runs_on_failure else outer
        self._finals.append(final)
        self._try_except(statement)
        if self._tails:
            self._jump(after)
        self._finals.pop()
        self._catches, self._place = outer, place
        if can_fail := self._enter(catch, "finally", statement.final.error):
            self._append(tree.Assign(final.reason, _FAILED))
        self._tails += final.tails
        self.block(statement.final.body)
        if self._tails and can_fail:
            again = tree.RaiseError(statement.final.error)
            # If no jump enters the clause, only a failure can, so the reason needs no test.
            self._statement(ir.If(tree.Compare("==", final.reason, _FAILED), [again]) if final.targets else again)
        self._resume(final)
        self._tails = after.tails

    def _resume(self, final: _Final) -> None:
        """Continues each jump that the `finally` clause has held up."""
        for reason, target in enumerate(final.targets if self._tails else ()):
            others: list[_Tail] = []
            # A reason that matched no other target must be the last one's, so that needs no test.
            if target is not final.targets[-1]:
                taken = self._fork(tree.Compare("==", final.reason, reason))
                others, self._tails = self._tails, [taken]
            self._jump(target)
            self._tails = others

    def _try_except(self, statement: ir.Try) -> None:
        place, outer = self._place, self._catches
        catches = [_Catch(each.classes, each.only_if) for each in statement.handlers]
        self._catches = (*outer, *reversed(catches))
        self.block(statement.body)
        self._catches = outer
        self.block(statement.otherwise)
        joined = self._tails
        for catch, handler in zip(catches, statement.handlers, strict=True):
            self._place = place
            if self._enter(catch, "except", handler.target):
                self.block(handler.body)
                joined += self._tails
        self._tails = joined

    def _enter(self, catch: _Catch, label: str, target: ir.Variable | None) -> bool:
        """Starts the program that the failure edges lead to. False if no node has such an edge."""
        self._tails = []
        if not catch.edges:
            return False
        name = self._new_program(label)
        for edge in catch.edges:
            edge.sink_node_name = name
        if target is not None:
            self._append(tree.Assign(target, tree.Caught()))
        return True
