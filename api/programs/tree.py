"""The expressions, assignment targets and statements of a program.

A node is stored as a JSON list of its tag and its fields, such as `["binary", "+", ["var", "x"], 1]`. A literal is
stored as itself. The linker defines what each node does, and which combinations are valid.
"""

from collections.abc import Hashable, Mapping, Sequence
from typing import Any, Self, TypeAlias, dataclass_transform, override

from msgspec import Struct
from msgspec.structs import astuple


class Node:
    """A part of a program. The compiler adds subclasses of its own, which are leaves unless they override `parts`."""

    __slots__ = ()

    def parts(self) -> Sequence[object]:
        """Returns the values of the fields, among which the walker finds the children."""
        return ()

    def with_parts(self, parts: Sequence[Any]) -> Self:
        """Returns a copy that has these values in its fields."""
        return self


class Computation(Node):
    """An expression that is not a literal."""

    __slots__ = ()


class Assignable(Node):
    """The left side of an assignment."""

    __slots__ = ()


class Statement(Node):
    __slots__ = ()


Literal: TypeAlias = bool | int | float | str | None
Expression: TypeAlias = Computation | Literal
Block: TypeAlias = Sequence[Statement]
Json: TypeAlias = Any
"""Data inside a program that is not code, such as the description of a type."""


@dataclass_transform(frozen_default=True)
class Form(Struct, Node, frozen=True):
    """A node that can be stored. Two forms are equal if their JSON texts are, so 1, 1.0 and True all differ."""

    @override
    def parts(self) -> Sequence[object]:
        return astuple(self)

    @override
    def with_parts(self, parts: Sequence[Any]) -> Self:
        return type(self)(*parts)

    @override
    def __eq__(self, other: object) -> bool:
        return type(self) is type(other) and _key(self) == _key(other)

    @override
    def __ne__(self, other: object) -> bool:
        return not self == other

    @override
    def __hash__(self) -> int:
        return hash(_key(self))


def _key(part: object) -> Hashable:
    if isinstance(part, Form):
        return type(part), *map(_key, part.parts())
    if isinstance(part, list | tuple):
        return tuple(map(_key, part))
    if isinstance(part, dict):
        return dict, *map(_key, part.items())
    return part if isinstance(part, Node) else repr(part)


class Variadic(Form):
    """A form whose last field is a sequence that is stored without brackets, as in `["list", 1, 2]`."""


class UnknownForm(Form, Computation, Assignable, Statement):
    """A list whose tag this release does not know. A client can read programs that a later release has compiled."""

    elements: Json


# Names, and the other targets


class Var(Form, Computation, Assignable, tag="var"):
    """A variable or temporary that a thread stores between steps."""

    name: str


class Local(Form, Computation, Assignable, tag="local"):
    """A name that lives within one program or one call of a function."""

    name: str


class Item(Form, Computation, Assignable, tag="item"):
    owner: Expression
    index: Expression


class Attribute(Form, Computation, Assignable, tag="attribute"):
    owner: Expression
    name: str


class OwnAttribute(Form, Assignable, tag="own attribute"):
    """An attribute that an exception's `__init__` assigns."""

    owner: Expression
    name: str


class Unpack(Variadic, Assignable, tag="unpack"):
    targets: Sequence[Assignable]


class StarTarget(Form, Assignable, tag="star"):
    """`*rest`, inside `Unpack`."""

    target: Assignable


# Constants and displays


class Bytes(Form, Computation, tag="bytes"):
    digits: str


class Float(Form, Computation, tag="float"):
    """`inf`, `-inf` or `nan`."""

    name: str


class EncodedConstant(Form, Computation, tag="constant"):
    """A value that no other expression can build, as a VariableValue in hexadecimal."""

    digits: str
    described: Json


class SharedConstant(Form, Computation, tag="shared"):
    """An object of the user's module, which a run builds once."""

    key: str
    value: Expression


class Star(Form, Computation, tag="star"):
    """`*value` among items or arguments, or `**value` as the key of a `Pair`."""

    value: Expression


class Pair(Form):
    """A key and its value. The value is None if the key is a `Star`."""

    key: Expression
    value: Expression


class Display(Variadic, Computation):
    items: Sequence[Expression]


class ListDisplay(Display, tag="list"):
    pass


class TupleDisplay(Display, tag="tuple"):
    pass


class SetDisplay(Display, tag="set"):
    pass


class DictDisplay(Variadic, Computation, tag="dict"):
    pairs: Sequence[Pair]


class ForClause(Form):
    target: Assignable
    iterable: Expression
    conditions: Sequence[Expression]


class Comprehension(Form, Computation, tag="comprehension"):
    """`kind` is list, set, dict or generator. Only the element of a dict is a `Pair`."""

    kind: str
    element: Expression | Pair
    clauses: Sequence[ForClause]


class FormatField(Form, tag="field"):
    value: Expression
    conversion: str | None = None
    specification: Expression = None


class FString(Variadic, Computation, tag="fstring"):
    pieces: Sequence[str | FormatField]


# Operators


class Let(Form, Computation, tag="let"):
    """`target := value`."""

    target: Assignable
    value: Expression


class UnaryOp(Form, Computation, tag="unary"):
    operator: str
    operand: Expression


class BinaryOp(Form, Computation, tag="binary"):
    operator: str
    left: Expression
    right: Expression


class InPlaceOp(Form, Computation, tag="inplace"):
    """The value of `left += right` and its like. It can change `left`, but does not assign it."""

    operator: str
    left: Expression
    right: Expression


class Compare(Form, Computation, tag="compare"):
    operator: str
    left: Expression
    right: Expression


class AndOp(Variadic, Computation, tag="and"):
    operands: Sequence[Expression]


class OrOp(Variadic, Computation, tag="or"):
    operands: Sequence[Expression]


class Choose(Form, Computation, tag="choose"):
    test: Expression
    then: Expression
    otherwise: Expression


class SliceIndex(Form, Computation, tag="slice"):
    """Only the index of an `Item` can be a slice."""

    start: Expression
    stop: Expression
    step: Expression


# Calls


class BuiltInCall(Form, Computation, tag="call"):
    name: str
    arguments: Sequence[Expression] = ()
    keywords: Mapping[str, Expression] = {}


class MethodCall(Form, Computation, tag="method"):
    receiver: Expression
    name: str
    arguments: Sequence[Expression] = ()
    keywords: Mapping[str, Expression] = {}


class FunctionCall(Form, Computation, tag="function"):
    """A call of one of the module's functions."""

    function_id: str
    arguments: Sequence[Expression] = ()
    keywords: Mapping[str, Expression] = {}


class RequireMethod(Form, Computation, tag="require_method"):
    """The lookup of a method alone, which precedes the steps in its arguments."""

    receiver: Expression
    name: str


class LambdaExpression(Form, Computation, tag="lambda"):
    parameters: Sequence[str]
    body: Expression


class Keywords(Form, Computation, tag="keywords"):
    """The dict of the keywords of a call with `**`, checked against the signature."""

    callee: str
    pairs: Sequence[Pair]
    signature: Json


class TableEntry(Form, Computation, tag="table function"):
    """A function as a value in a table of functions."""

    name: str


class Which(Form, Computation, tag="which"):
    """The position of a table's function among `names`."""

    function: Expression
    names: Sequence[str]


# Classes


WORKERS_DEFAULT = "%default"
"""In the types of a job, the factory of a default that only workers know. In the cluster it gives None."""

UNSET_KEY = "%unset"
"""Among the fields of `New` and `Restore`: the names of those that count as unset in a model, separated by spaces."""


class New(Form, Computation, tag="new"):
    class_id: str
    fields: Mapping[str, Expression]


class Restore(Form, Computation, tag="restore"):
    """A record whose constructor the compiler has run."""

    class_id: str
    fields: Mapping[str, Expression]
    is_final: bool


class Validate(Form, Computation, tag="validate"):
    """A new pydantic dataclass."""

    class_id: str
    fields: Mapping[str, Expression]
    field_types: Json


class ModelField(Form):
    """The keywords that fill a field, and at most one default. It is stored as a JSON object."""

    keywords: Sequence[str]
    default: Sequence[Expression] = ()


class NewModel(Form, Computation, tag="model"):
    """A pydantic model from a dict of keywords. `extra` is pydantic's option."""

    class_id: str
    keywords: Expression
    fields: Mapping[str, ModelField]
    extra: Json


class NewException(Form, Computation, tag="exception"):
    class_id: str
    arguments: Sequence[Expression]


class InitializeException(Form, Computation, tag="initialize exception"):
    error: Expression
    arguments: Sequence[Expression]


class MemberByName(Form, Computation, tag="member"):
    class_id: str
    name: str


class MemberByValue(Form, Computation, tag="lookup"):
    class_id: str
    value: Expression


class ClassObject(Form, Computation, tag="class"):
    class_id: str


class IsInstance(Form, Computation, tag="isinstance"):
    value: Expression
    classes: Sequence[str]


# What the thread provides


class StepOutput(Form, Computation, tag="output"):
    """The output of the thread's last step, decoded as the described type."""

    described: Json


class Caught(Form, Computation, tag="caught"):
    """The exception for which the thread took a failure edge."""


class BranchIndex(Form, Computation, tag="index"):
    """The position of the thread in its group."""


# Statements


class Assign(Form, Statement, tag="assign"):
    target: Assignable
    value: Expression


class Do(Form, Statement, tag="do"):
    value: Expression


class Delete(Form, Statement, tag="delete"):
    target: Assignable


class Forget(Variadic, Statement, tag="forget"):
    """Unbinds names of the thread, whether or not they are bound."""

    names: Sequence[str]


class If(Form, Statement, tag="if"):
    test: Expression
    then: Block
    otherwise: Block = ()


class While(Form, Statement, tag="while"):
    test: Expression
    body: Block
    otherwise: Block = ()


class For(Form, Statement, tag="for"):
    target: Assignable
    iterable: Expression
    body: Block
    otherwise: Block = ()


class Advance(Form, Statement, tag="advance"):
    """Assigns the iterator's next item, or runs `exhausted`. It starts each round of a loop that has steps."""

    target: Assignable
    iterator: Expression
    exhausted: Block


class Break(Form, Statement, tag="break"):
    pass


class Continue(Form, Statement, tag="continue"):
    pass


class Return(Form, Statement, tag="return"):
    value: Expression


class Exit(Form, Statement, tag="exit"):
    """Ends the program, and takes the graph node's outgoing edge with this number."""

    edge: int


class ExceptClause(Form):
    """`classes` is empty for a clause that catches everything."""

    classes: Sequence[str]
    target: Assignable | None
    body: Block


class Try(Form, Statement, tag="try"):
    body: Block
    handlers: Sequence[ExceptClause]
    otherwise: Block = ()
    final: Block = ()


class RaiseError(Variadic, Statement, tag="raise"):
    """`cause` is empty without `from`, and `[None]` for `from None`."""

    error: Expression
    cause: Sequence[Expression] = ()


class WriteLog(Form, Statement, tag="log"):
    level: int
    message: Expression


class SetPlace(Form, Statement, tag="at"):
    """The source location of the next statements: the number of one of the graph node's places, or the place itself."""

    place: int | str


# Roots, besides the block of a program node


class Encode(Form, tag="encode"):
    """The program that computes an argument of a step."""

    value: Expression
    described: Json


class EncodeLoosely(Encode, tag="encode loosely"):
    """The same for a reader that may have only JSON, to which a record needs no declared type."""


class EncodeWithZones(EncodeLoosely, tag="encode with zones"):
    """The same for a reader that takes each TIMESTAMP for an instant, such as a wait or a worker in Java."""


class EncodeWithMarks(Encode, tag="encode with marks"):
    """The same for the step that validates an arrived value. A record keeps the mark that another run has given it."""


class EncodeAsFinal(EncodeWithMarks, tag="encode as final"):
    """The same for Python code, which builds each record again. A mark keeps a hook from changing the record twice."""


class EncodeAsValid(EncodeWithMarks, tag="encode as valid"):
    """The same for a Python task whose models have validators. The value's claim keeps them from running again."""


class EncodeAsFinalAndValid(EncodeAsFinal, tag="encode as final and valid"):
    """The same for a Python task that gets both records with a hook and models with validators."""


class FunctionDefinition(Form):
    """A function of the module. It is stored as a JSON object."""

    parameters: Sequence[str]
    body: Block
    defaults: Mapping[str, Expression] = {}
