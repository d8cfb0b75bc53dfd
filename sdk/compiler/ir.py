"""The compiler's intermediate representation (IR).

Statements are the classes below. An expression is already in the form that the state machine evaluates: nested lists
such as `["binary", "+", a, b]`, with `Variable` objects in place of names. Expressions never contain steps.
"""

from collections.abc import Callable, Container, Iterator
from dataclasses import dataclass, field
from typing import Any, cast

from konik.api.pb.expressions_pb2 import VariableAssignment
from konik.api.pb.wf_spec_pb2 import Node

Code = Any
"""An expression, or a simple statement such as `["assign", target, value]`."""
Block = list[Any]
"""Statements: `Code`, or instances of the classes below."""


@dataclass(eq=False)
class Thread:
    """One ThreadSpec: the workflow's body, a concurrent branch or an interrupt handler."""

    name: str
    parent: "Thread | None" = None
    body: Block = field(default_factory=list)
    variables: list["Variable"] = field(default_factory=list)
    """The variables that users see. Temporaries are not listed."""
    is_handler: bool = False
    result: "tuple[Variable, Any] | None" = None
    """The variable that a request's handler replies with, and the description of its type."""
    has_steps: bool = False
    deadline: "Variable | None" = None
    """The variable with the workflow's `deadline=`."""
    undo_stack: "Variable | None" = None
    """The list of the compensations that are due if the thread fails. None if it can have none."""
    compensations: dict[str, Any] = field(default_factory=dict)
    """The calls that can be on that list, by the key that starts each entry."""
    forgotten: set[str] = field(default_factory=set)
    """The locals of inlined functions, which each call unbinds first."""
    slots: int = 0
    """The number of temporaries in use. Each statement releases the slots that it took."""
    rivals: list["Thread"] = field(default_factory=list)
    """The threads of its group that run at the same time. It is among them if it runs once for each item."""
    own_item: "Variable | None" = None
    """A variable that has another value for each of those items."""
    assigned: set["Variable"] = field(default_factory=set)
    """The variables of the workflow's body that this handler assigns."""
    mutated: set["Variable"] = field(default_factory=set)
    """The variables of the workflow's body whose objects this handler changes."""
    is_asyncio: bool = False
    """Whether it is a coroutine of `gather` or of a TaskGroup."""

    def is_within(self, other: "Thread") -> bool:
        return self is other or (self.parent is not None and self.parent.is_within(other))


@dataclass(eq=False)
class Variable:
    """A name of the workflow, or a temporary. Temporaries that are never live together may share a name."""

    name: str
    thread: Thread | None
    """The thread that stores it between steps. None for a local, which lives within one program."""
    type: Any = None
    """The annotation that the compiler knows for it, if any. It is a hint: programs are dynamically typed."""
    is_annotated: bool = False
    assigned_types: list[Any] = field(default_factory=list)
    """The types of the values that were assigned so far. Without an annotation, `type` is what they share."""
    origin: "Variable | None" = None
    """The variable whose object, or part of it, was last assigned to this one."""


@dataclass(frozen=True)
class Sensitivity:
    """Marks an expression as masked data, or as an unmasked field of a record that has masked ones."""

    code: Code
    is_masked: bool


@dataclass(frozen=True)
class Place:
    """The source of the statements that follow."""

    file: str
    line: int
    text: str


@dataclass(frozen=True)
class Argument:
    """A field of a step's node, and the expression that fills it when the thread arrives."""

    field: VariableAssignment
    code: Code
    type: Any
    """The description of the type that the value is encoded as."""
    is_maskable: bool = False
    refusal_if_masked: Exception | None = None
    """Set for a value that the step cannot hide. Masks are known only after the whole workflow is translated."""


@dataclass(frozen=True)
class Permit:
    """What a task or a block asks of a limit. Each option is a literal, or an expression that keeps its value."""

    limit: str
    options: tuple[tuple[str, Code], ...]


@dataclass
class Step:
    """A node that is not a program: a task, a wait, a child workflow, a group of threads or the exit."""

    name: str
    node: Node
    refuse: Callable[[str], Exception] = AssertionError
    """Makes an error at the step's line. The steps that the compiler adds have none."""
    arguments: list[Argument] = field(default_factory=list)
    shielded_if: Code = None
    """The condition under which the step is clean-up. It is no argument, because no data flows from it to the step."""
    is_asyncio_sleep: bool = False


@dataclass
class If:
    test: Code
    then: Block
    otherwise: Block = field(default_factory=list)


@dataclass
class While:
    test: Code
    body: Block
    otherwise: Block = field(default_factory=list)
    before: Block = field(default_factory=list)
    """The steps of the test, which run before each round."""


@dataclass
class For:
    target: Code
    iterable: Code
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


@dataclass
class Finally:
    body: Block
    reason: Variable
    """Which way out of the `try` statement continues after the body."""
    error: Variable


@dataclass
class Try:
    body: Block
    handlers: list[Handler]
    otherwise: Block = field(default_factory=list)
    final: Finally | None = None
    needs_edges: bool = False
    """Whether its handlers are reached by failure edges even if it has no step."""


@dataclass
class Raise:
    error: Code
    cause: list[Code] = field(default_factory=list)
    """Empty without `from`; `from None` is a cause too."""


@dataclass(eq=False)
class Inlined:
    """The body of the workflow or of an inlined helper function. `Return` leaves it."""

    body: Block = field(default_factory=list)


@dataclass
class Return:
    function: Inlined


class Break:
    """Leaves the innermost loop."""


class Continue:
    """Starts the next round of the innermost loop."""


def call(name: str, *arguments: Code) -> Code:
    """A call of a built-in function."""
    return ["call", name, list(arguments), {}]


def method(receiver: Code, name: str, *arguments: Code) -> Code:
    return ["method", receiver, name, list(arguments), {}]


CANCELLATIONS = ("Aborted", "DeadlineReached")


def is_cancellation(*errors: Variable) -> Code:
    """Whether one of the exceptions is an abort or a deadline."""
    tests = [["isinstance", each, [f"exception:{name}" for name in CANCELLATIONS]] for each in errors]
    return tests[0] if len(tests) == 1 else ["or", *tests]


def last_of(*expressions: Code) -> Code:
    """Evaluates the expressions in order and gives the last one."""
    return expressions[0] if len(expressions) == 1 else ["item", ["tuple", *expressions], -1]


def is_literal(code: Code) -> bool:
    return code is None or isinstance(code, bool | int | float | str)


def is_lazy(code: Code) -> bool:
    """Whether the expression gives an iterator that runs code of the workflow, and so cannot be stored."""
    match code:
        case ["comprehension", "generator", *_] | ["call", "map" | "filter", *_]:
            return True
        case ["call", "enumerate" | "zip" | "iter", [*arguments], _]:
            return any(map(is_lazy, arguments))
        case _:
            return False


def is_lambda(code: Code) -> bool:
    return isinstance(code, list) and code[:1] == ["lambda"]


class Constant(list[Any]):
    """An expression that gives a collection or record of the user's module. `identity.py` decides if as a copy."""

    def __init__(self, code: Code, value: object, may_change: bool) -> None:
        super().__init__(code)
        self.value, self.may_change = value, may_change


def fresh(code: Code, kept: Container[int] = ()) -> Code:
    """A constant's code for an object that is made again each time. `kept` has the `id` of parts that are not."""
    if isinstance(code, dict):
        return {name: fresh(part, kept) for name, part in cast("dict[str, Code]", code).items()}
    if not isinstance(code, list) or (isinstance(code, Constant) and id(code.value) in kept):
        return cast(Code, code)
    return [fresh(part, kept) for part in parts_of(code)]


class Output(list[Any]):
    """The expression for the output of a step, which may be computed from what the step was `given`."""

    def __init__(self, type: Any, given: list[Code], annotation: Any) -> None:
        super().__init__(["output", type])
        self.given, self.annotation = given, annotation


MODULE = Variable("module", None)
"""Stands for the user's module, as the variable that holds every `Constant`."""


def root_of(code: Code) -> Variable | None:
    """The variable that a chain of attributes and items starts from."""
    match code:
        case Variable():
            return code
        case Constant():
            return MODULE
        case Sensitivity(inner) | ["attribute" | "item", inner, _]:
            return root_of(inner)
        case _:
            return None


def blocks_of(statement: object) -> list[Block]:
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


def expressions_of(statement: object) -> list[Code]:
    """The expressions of a statement, without those of its nested blocks."""
    match statement:
        case If(test=test) | While(test=test):
            return [test]
        case For():
            return [statement.iterable]
        case Raise():
            return [statement.error]
        case Step():
            return [each.code for each in statement.arguments]
        case _:
            return [statement] if isinstance(statement, list) else []


def reads(block: Block, variable: Variable) -> bool:
    """Whether the variable occurs in the block, at any depth."""
    is_direct = any(leaf is variable for each in block for code in expressions_of(each) for leaf in leaves_of(code))
    return is_direct or any(reads(inner, variable) for each in block for inner in blocks_of(each))


def lowered(statement: object) -> Code:
    """A step-free statement in the form of a program. Nested statements are left for the caller to lower."""
    match statement:
        case If():
            return ["if", statement.test, statement.then, statement.otherwise]
        case While():
            return ["while", statement.test, statement.body, statement.otherwise]
        case For():
            return ["for", statement.target, statement.iterable, statement.body, statement.otherwise]
        case Try():
            handlers = [[each.classes, each.target, each.body] for each in statement.handlers]
            return [
                "try",
                statement.body,
                handlers,
                statement.otherwise,
                statement.final.body if statement.final else [],
            ]
        case Raise():
            return ["raise", statement.error, *statement.cause]
        case Break():
            return ["break"]
        case Continue():
            return ["continue"]
        case Sensitivity():
            return statement.code
        case _:
            raise AssertionError(f"{statement!r} is not part of a program")


def parts_of(code: Code) -> list[Code]:
    """The direct parts of an expression or of a step-free statement."""
    if is_literal(code) or isinstance(code, Variable | Place):
        return []
    if isinstance(code, dict):
        return list(cast("dict[str, Code]", code).values())
    if isinstance(code, Sensitivity):
        return [code.code]
    return cast("list[Code]", code if isinstance(code, list) else lowered(code))


def leaves_of(code: Code) -> Iterator[Variable | Sensitivity]:
    """The variables and the marked expressions in an expression or a step-free statement."""
    pending = [code]
    while pending:
        each = pending.pop()
        if isinstance(each, Variable | Sensitivity):
            yield each
        else:
            pending += parts_of(each)


def depth_of(code: Code) -> int:
    """How deeply the lists of its program form are nested."""
    level, depth = [code], 0
    while level:
        level, depth = [part for each in level for part in parts_of(each)], depth + 1
    return depth
