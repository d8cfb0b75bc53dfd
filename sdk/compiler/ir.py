"""The compiler's intermediate representation (IR).

It is the tree of `konik.api.programs`, with the nodes below for what only the compiler knows: steps, the statements
that can contain them, and variables whose names are not final. Expressions never contain steps.
"""

from collections.abc import Callable, Container, Iterable, Iterator, Sequence
from dataclasses import dataclass, field, replace
from typing import Any, Self, TypeGuard, override

from konik.api.pb.expressions_pb2 import VariableAssignment
from konik.api.pb.wf_spec_pb2 import Node
from konik.api.programs import tree, walker
from konik.api.programs.serialization import stored
from konik.api.programs.steps.traits import traits_of
from konik.sdk.compiler import catalog

Block = list[tree.Statement]


@dataclass(eq=False)
class Thread:
    """One ThreadSpec: the workflow's body, a concurrent branch or an interrupt handler."""

    name: str
    parent: Thread | None = None
    body: Block = field(default_factory=list)
    variables: list[Variable] = field(default_factory=list)
    """The variables that users see. Temporaries are not listed."""
    is_handler: bool = False
    result: tuple[Variable, Any] | None = None
    """The variable that a request's handler replies with, and the description of its type."""
    is_result_masked: bool = False
    returned: list[tuple[tree.Expression, Callable[[str], Exception]]] = field(default_factory=list)
    """The value of each `return` that gives the result or the reply, with what makes an error at its line."""
    has_steps: bool = False
    deadline: Variable | None = None
    """The variable with the workflow's `deadline=`."""
    awaited: tree.Expression = None
    """For an asyncio task: the condition until which it stays at a failed step."""
    undo_stack: Variable | None = None
    """The list of the compensations that are due if the thread fails. None if it can have none."""
    compensations: dict[str, Any] = field(default_factory=dict)
    """The calls that can be on that list, by the key that starts each entry."""
    forgotten: set[str] = field(default_factory=set)
    """The locals of inlined functions, which each call unbinds first."""
    slots: int = 0
    """The number of temporaries in use. Each statement releases the slots that it took."""
    rivals: list[Thread] = field(default_factory=list)
    """The threads of its group that run at the same time. It is among them if it runs once for each item."""
    own_item: Variable | None = None
    """A variable that has another value for each of those items."""
    assigned: set[Variable] = field(default_factory=set)
    """The variables of other threads that this handler or asyncio task assigns."""
    mutated: set[Variable] = field(default_factory=set)
    """The variables of the workflow's body whose objects this handler changes."""
    is_asyncio: bool = False
    """Whether it is a coroutine of `gather` or of a TaskGroup, an asyncio task, or the code beside such tasks."""
    handover: Variable | None = None
    """In the body of a workflow with semaphores: a list with the `_resumed` of the latest waiter to get a slot."""

    def is_within(self, other: Thread) -> bool:
        return self is other or (self.parent is not None and self.parent.is_within(other))


@dataclass(eq=False)
class Variable(tree.Computation, tree.Assignable):
    """A name of the workflow, or a temporary. Temporaries that are never live together may share a name."""

    name: str
    thread: Thread | None
    """The thread that stores it between steps. None for a local, which lives within one program."""
    type: Any = None
    """The annotation that the compiler knows for it, if any. It is a hint: programs are dynamically typed."""
    is_annotated: bool = False
    assigned_types: list[Any] = field(default_factory=list)
    """The types of the values that were assigned so far. Without an annotation, `type` is what they share."""
    item_types: list[Any] = field(default_factory=list)
    """The types of the items that were added to its list or dict so far."""
    origin: Variable | None = None
    """The variable whose object, or part of it, was last assigned to this one."""
    is_lasting: bool = False
    """Whether it is a temporary that outlives its statement."""


@dataclass
class Wrapper(tree.Computation):
    """An expression with a note for a later pass, which may replace `code`. Only `code` is stored."""

    code: tree.Expression

    @override
    def parts(self) -> Sequence[object]:
        return (self.code,)

    @override
    def with_parts(self, parts: Sequence[Any]) -> Self:
        return replace(self, code=parts[0])


@dataclass
class Sensitivity(Wrapper):
    """Marks an expression as masked data, or as an unmasked field of a record that has masked ones."""

    is_masked: bool


@dataclass
class Revealed(Sensitivity):
    """The result of `reveal`. Its code is a variable, so that a failure to compute the value stays masked."""

    is_masked: bool = False


@dataclass
class Constant(Wrapper):
    """An expression that gives a collection or record of the user's module. `identity.py` decides if as a copy."""

    value: object = field(compare=False)


class Output(tree.StepOutput):
    """The expression for the output of a step, which may be computed from what the step was `given`."""

    given: Sequence[tree.Expression]
    annotation: Any
    keeps_secrets: bool = False
    """Whether it may have what it was given, whatever its type says. A task's type is trusted."""
    is_ballot: bool = False
    """Whether it is an answer of a secret vote."""

    @override
    def parts(self) -> Sequence[object]:
        return (self.described,)

    @override
    def with_parts(self, parts: Sequence[Any]) -> Self:
        return self


@dataclass(frozen=True)
class Place(tree.Statement):
    """The source of the statements that follow."""

    file: str
    line: int
    text: str


@dataclass(frozen=True)
class Probe(Place):
    """Lets the test kit count how often a run gets here. It stays even where no code follows."""

    name: str


@dataclass(frozen=True)
class Argument:
    """A field of a step's node, and the expression that fills it when the thread arrives."""

    field: VariableAssignment
    code: tree.Expression
    type: Any
    """The description of the type that the value is encoded as."""
    is_maskable: bool = False
    refusal_if_masked: Exception | None = None
    """Set for a value that the step cannot hide. Masks are known only after the whole workflow is translated."""


@dataclass(frozen=True)
class Permit:
    """What a task or a block asks of a limit. Each option is a literal, or an expression that keeps its value."""

    limit: str
    options: tuple[tuple[str, tree.Expression], ...]


class Compound(tree.Statement):
    """A statement that `graph.py` can turn into graph nodes. Passes change it in place, and not with `rewrite`."""

    @override
    def parts(self) -> Sequence[object]:
        return *targets_of(self), *expressions_of(self), *blocks_of(self)


@dataclass
class Step(Compound):
    """A node that is not a program: a task, a wait, a child workflow, a group of threads or the exit."""

    name: str
    node: Node
    refuse: Callable[[str], Exception] = AssertionError
    """Makes an error at the step's line. The steps that the compiler adds have none."""
    arguments: list[Argument] = field(default_factory=list)
    shielded_if: tree.Expression = None
    """The condition under which the step is clean-up. It is no argument, because no data flows from it to the step."""
    is_asyncio_sleep: bool = False
    is_plain_gather: bool = False
    """Whether it is a `gather` of several calls, without `return_exceptions`."""
    follows_handlers: bool = False
    """For the EXIT of a restart: whether a handler can run between the call and this step."""
    is_brief: bool = False
    """Whether it is a brief sleep, or a condition that the compiler has added."""

    @property
    def is_long_wait(self) -> bool:
        """Whether it waits for an event, a form, a condition of the user's, or more than a moment."""
        return traits_of(self.node).passes_time and not self.is_brief

    @property
    def may_be_cleanup(self) -> bool:
        return self.node.shielded or self.shielded_if is not None


@dataclass
class If(Compound):
    test: tree.Expression
    then: Block
    otherwise: Block = field(default_factory=list)
    is_guard: bool = False
    """Whether it only raises for a lost update, and is left out of the digests that stored versions have."""


@dataclass
class While(Compound):
    test: tree.Expression
    body: Block
    otherwise: Block = field(default_factory=list)
    before: Block = field(default_factory=list)
    """The steps of the test, which run before each round."""


@dataclass
class For(Compound):
    target: tree.Assignable
    iterable: tree.Expression
    iterator: Variable
    """Keeps the position while the body waits at a step."""
    body: Block
    otherwise: Block = field(default_factory=list)


@dataclass
class Handler:
    """An `except` clause."""

    classes: list[str]
    """Empty for a clause that catches everything."""
    target: Variable | None
    body: Block
    only_if: Variable | None = None

    @property
    def catches_abort(self) -> bool:
        """False for the clauses that run compensations."""
        is_users = self.target is not None and self.only_if is None
        return is_users and (not self.classes or "Aborted" in self.classes)


@dataclass
class Finally:
    body: Block
    reason: Variable
    """Which way out of the `try` statement continues after the body."""
    error: Variable
    runs_on_failure: bool = True


@dataclass
class Try(Compound):
    body: Block
    handlers: list[Handler]
    otherwise: Block = field(default_factory=list)
    final: Finally | None = None
    needs_edges: bool = False
    """Whether its handlers are reached by failure edges even if it has no step."""

    @property
    def has_cleanup(self) -> bool:
        """Whether an abort runs one of its clauses."""
        return (self.final is not None and self.final.runs_on_failure) or any(x.catches_abort for x in self.handlers)


@dataclass(eq=False)
class Inlined(Compound):
    """The body of the workflow or of an inlined helper function. `Return` leaves it."""

    body: Block = field(default_factory=list)


@dataclass
class Return(tree.Statement):
    function: Inlined


def call(name: str, *arguments: tree.Expression) -> tree.Expression:
    return tree.BuiltInCall(name, arguments)


def method(receiver: tree.Expression, name: str, *arguments: tree.Expression) -> tree.Expression:
    return tree.MethodCall(receiver, name, arguments)


DISPLAYS: dict[str, type[tree.Display]] = {"list": tree.ListDisplay, "tuple": tree.TupleDisplay, "set": tree.SetDisplay}


CANCELLATIONS = ("Aborted", "DeadlineReached")


def is_cancellation(*errors: Variable) -> tree.Expression:
    tests = [tree.IsInstance(each, [f"exception:{name}" for name in CANCELLATIONS]) for each in errors]
    return tests[0] if len(tests) == 1 else tree.OrOp(tests)


def last_of(*expressions: tree.Expression) -> tree.Expression:
    """Evaluates the expressions in order and gives the last one."""
    return expressions[0] if len(expressions) == 1 else tree.Item(tree.TupleDisplay(expressions), -1)


def is_literal(code: walker.Code) -> TypeGuard[tree.Literal]:
    return code is None or isinstance(code, bool | int | float | str)


def is_lazy(code: tree.Expression) -> bool:
    """Whether the expression gives an iterator that runs code of the workflow, and so cannot be stored."""
    match code:
        case tree.Comprehension("generator"):
            return True
        case tree.BuiltInCall(name) if name in catalog.RUNNING_CODE:
            return True
        case tree.BuiltInCall(name, arguments) if name in catalog.WRAPPING:
            return any(map(is_lazy, arguments))
        case _:
            return False


def is_class(code: walker.Code) -> bool:
    """Whether the expression is `type(x)` or `x.__class__`."""
    match code:
        case tree.BuiltInCall("type") | tree.Attribute(_, "__class__"):
            return True
        case _:
            return False


NO_TIME_ZONE = "the datetime has no time zone. Write datetime(…, tzinfo=UTC)"


def is_naive_datetime(code: walker.Code) -> bool:
    match code:
        case tree.BuiltInCall("datetime.datetime", given, named) if not any(isinstance(x, tree.Star) for x in given):
            return all(zone is None for zone in (*given[7:], named.get("tzinfo")))
        case tree.BuiltInCall("datetime.datetime.combine", [_, tree.BuiltInCall("datetime.time", parts)], named):
            return not named and list(parts[4:]) == [None]
        case tree.BuiltInCall("datetime.datetime.strptime", [_, str(text)]):
            return "%z" not in text
        case _:
            return isinstance(code, tree.MethodCall) and (code.name, code.keywords) == ("replace", {"tzinfo": None})


def is_lambda(code: tree.Expression) -> bool:
    return isinstance(code, tree.LambdaExpression)


def built[C: walker.Code](code: C) -> C | tree.Expression:
    """The expression that builds the value, whether or not that is a constant."""
    return code.code if isinstance(code, Constant) else code


def fresh(code: tree.Expression, kept: Container[int] = ()) -> tree.Expression:
    """A constant's code for an object that is made again each time. `kept` has the `id` of parts that are not."""
    return walker.rewrite(code, lambda x: x.code if isinstance(x, Constant) and id(x.value) not in kept else x)


MODULE = Variable("module", None)
"""Stands for the user's module, as the variable that holds every `Constant`."""


def owner_of(code: walker.Code) -> walker.Code:
    """The expression that a chain of attributes and items starts from."""
    match code:
        case Sensitivity(inner) | tree.Attribute(inner) | tree.Item(inner):
            return owner_of(inner)
        case _:
            return code


def root_of(code: walker.Code) -> Variable | None:
    """The variable that such a chain starts from."""
    if isinstance(owner := owner_of(code), Constant):
        return MODULE
    return owner if isinstance(owner, Variable) else None


def blocks_of(statement: tree.Statement) -> list[Block]:
    """The blocks that are directly nested in a statement."""
    match statement:
        case If():
            return [statement.then, statement.otherwise]
        case While():
            return [statement.before, statement.body, statement.otherwise]
        case For():
            return [statement.body, statement.otherwise]
        case Try():
            final = [statement.final.body] if statement.final else []
            return [statement.body, *(each.body for each in statement.handlers), statement.otherwise, *final]
        case Inlined():
            return [statement.body]
        case _:
            return []


def targets_of(statement: tree.Statement) -> list[tree.Assignable]:
    """The targets of a `for` loop, or of the `except` clauses of a `try`."""
    if isinstance(statement, Try):
        return [each.target for each in statement.handlers if each.target is not None]
    return [statement.target] if isinstance(statement, For) else []


def expressions_of(statement: tree.Statement) -> list[tree.Expression | tree.Statement]:
    """The expressions of a statement, without those of its nested blocks. A simple statement stands for its own."""
    match statement:
        case If(test=test) | While(test=test):
            return [test]
        case For():
            return [statement.iterable]
        case tree.RaiseError():
            return [statement.error]
        case Step():
            return [each.code for each in statement.arguments]
        case Compound() | Place() | Return() | tree.Break() | tree.Continue():
            return []
        case _:
            return [statement]


def statements_in(code: walker.Code) -> Iterator[tree.Statement]:
    """The statements of blocks, at any depth."""
    nodes = walker.walk(code, descend=lambda node: isinstance(node, Compound))
    return (each for each in nodes if isinstance(each, tree.Statement))


def lowered(node: tree.Node) -> tree.Node | tree.Literal:
    """A step-free node of the compiler as a program has it. Its children are left for the caller to lower."""
    match node:
        case Wrapper():
            return node.code
        case Probe():
            return tree.SetPlace(node.name)
        case If():
            return tree.If(node.test, node.then, node.otherwise)
        case While():
            return tree.While(node.test, node.body, node.otherwise)
        case For():
            return tree.For(node.target, node.iterable, node.body, node.otherwise)
        case Try():
            handlers = [tree.ExceptClause(each.classes, each.target, each.body) for each in node.handlers]
            return tree.Try(node.body, handlers, node.otherwise, node.final.body if node.final else [])
        case _:
            raise AssertionError(f"{node!r} is not part of a program")


def as_json(node: tree.Node) -> tree.Json:
    """Like `stored`, for any node that `lowered` accepts too."""
    return stored(node) if isinstance(node, tree.Form) else lowered(node)


def anonymous_json(node: tree.Node) -> tree.Json:
    """Like `as_json`, without names and places. Stored graphs and digests depend on this shape."""
    if isinstance(node, Variable | Place):
        return []
    return [node.code] if isinstance(node, Sensitivity) else as_json(node)


def released_tags(node: tree.Node) -> list[tuple[object, object]]:
    """The node's tag and first field, and the same positions of its arguments.

    Release 0.4.0 took `{"model": "small"}` and `get("output")` for nodes with those tags. Use this only where a stored
    digest depends on that.
    """
    lists = [stored(node)] if isinstance(node, tree.Form) and isinstance(node, tree.Computation | tree.Pair) else []
    if isinstance(node, tree.BuiltInCall | tree.MethodCall | tree.NewException):
        lists.append(node.arguments)
    return [(each[0], each[1] if len(each) > 1 else None) for each in lists if each]


def depth_of(code: walker.Code) -> int:
    """How deeply the lists of its JSON are nested."""
    level, depth = [code], 0
    while level:
        level, depth = [part for each in level for part in _elements(each)], depth + 1
    return depth


def _elements(code: walker.Code) -> Iterable[walker.Code]:
    while isinstance(code, tree.Node):
        code = anonymous_json(code)
    return code.values() if isinstance(code, dict) else code if isinstance(code, (list, tuple)) else ()
