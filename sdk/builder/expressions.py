"""Run-time values, represented as Python objects with Python's operators.

An `Expression` holds the VariableAssignment that the cluster evaluates during a run. Operations that need the value
immediately, such as `if`, `str()` or a dict lookup, raise an error, because Python would otherwise silently use the
object itself. The methods that raise are added dynamically, so that type checkers reject most of these programs too.
"""

import copy
from collections.abc import Callable, Iterable, Mapping
from typing import Never, Protocol, Self, override

from google.protobuf.text_format import MessageToString

from konik.api.pb.enums_pb2 import VariableType
from konik.api.pb.expressions_pb2 import LHPath, VariableAssignment, VariableMutationType
from konik.api.pb.values_pb2 import Comparator, TypeDefinition
from konik.sdk.errors import WorkflowError
from konik.sdk.values.codec.containers import INSTEAD
from konik.sdk.values.conversion import to_value

NEGATIONS: dict[Comparator, Comparator] = {
    Comparator.LESS_THAN: Comparator.GREATER_THAN_EQ,
    Comparator.GREATER_THAN_EQ: Comparator.LESS_THAN,
    Comparator.GREATER_THAN: Comparator.LESS_THAN_EQ,
    Comparator.LESS_THAN_EQ: Comparator.GREATER_THAN,
    Comparator.EQUALS: Comparator.NOT_EQUALS,
    Comparator.NOT_EQUALS: Comparator.EQUALS,
    Comparator.IN: Comparator.NOT_IN,
    Comparator.NOT_IN: Comparator.IN,
}

RUN_TIME_VALUE = "this value is known only at run time"

# The special methods that need the value at compile time, each with what to write instead.
REFUSED: dict[str, str] = {
    "__bool__": "Python cannot branch on it. Write do_if or do_while for `if` and `while`, & and | for `and` and `or`, "
    "x == False for `not x`, x.is_in(…) for `in`, and (1 < x) & (x < 5) for `1 < x < 5`",
    "__str__": "Python cannot convert it to str. Write wf.format('order {}', x); repr(x) shows how it is computed",
    "__format__": "Python cannot format it. Write wf.format('order {}', x) instead of f'order {x}'",
    "__hash__": "Python cannot look it up in a dict or set. Let a task look it up, or use do_if",
    "__iter__": "Python cannot iterate over it. Use spawn_thread_for_each, or pass it to a task",
    "__len__": "Python cannot count its items. Write x.size()",
    "__contains__": "Python cannot search it. Write x.does_contain(item)",
    "__getitem__": "Python cannot index it. Write x.with_json_path('$.a') for JSON, x.get('a') for a struct",
    "__int__": "Python cannot convert it. Write x.cast_to_int()",
    "__float__": "Python cannot convert it. Write x.cast_to_double()",
    "__index__": "Python cannot use it as an integer. Write do_while for a loop over a range",
}


def refuse(kind: type, reasons: Mapping[str, str]) -> None:
    """Makes each of these special methods of a class raise a WorkflowError with its reason."""
    for method, reason in reasons.items():
        setattr(kind, method, _refusal(reason))


def _refusal(reason: str) -> Callable[..., Never]:
    def refused(*_: object) -> Never:
        raise WorkflowError(f"{RUN_TIME_VALUE}, so {reason}")

    return refused


class Thread(Protocol):
    """The thread that a step belongs to."""

    @property
    def is_finished(self) -> bool:
        """Whether the thread's function has returned, so that new steps belong to another thread."""
        ...


class Expression:
    """A value that the cluster computes at run time. Operators and methods build further expressions.

    Operators have Python's meaning, and `&` and `|` stand for `and` and `or`. An INT has 64 bits, however, and a power
    of two INTs is an INT. Two methods differ from their operators. `5 / 2` is 2.5, but `divide` returns 2 for two INTs.
    `+` concatenates two lists, but `add` appends its argument as one item.

    An operation that needs the value at compile time, such as `if`, `len()` or `str()`, raises a WorkflowError that
    says what to write instead. Two mistakes cannot be detected: `x is None` (write `x == None`) and `isinstance`.
    """

    __slots__ = ("_assignment", "_type", "_thread")

    def __init__(
        self, assignment: VariableAssignment, type: VariableType | None = None, operands: Iterable[object] = ()
    ) -> None:
        self._assignment = assignment
        self._type = type
        threads = (one._thread for one in operands if isinstance(one, Expression))
        self._thread: Thread | None = next(filter(None, threads), None)
        """The only thread that can evaluate the expression, if it contains the output of a step."""

    @override
    def __repr__(self) -> str:
        return f"<{type(self).__name__}, {RUN_TIME_VALUE}: {MessageToString(self._assignment, as_one_line=True)}>"

    @property
    def type(self) -> VariableType | None:
        """The primitive type, if it is known at compile time. A struct has none."""
        return self._type

    def to_assignment(self) -> VariableAssignment:
        """Returns the VariableAssignment. Raises WorkflowError if it uses the output of another thread's step."""
        if self._thread is not None and self._thread.is_finished:
            raise WorkflowError(
                "this is the output of another thread's step; assign it to a variable there and use that"
            )
        return self._assignment

    # Numbers, strings and lists

    def add(self, other: object) -> Expression:
        """The sum of two numbers, a string with `other` appended, or a list with `other` appended as one item."""
        return _compute(self, VariableMutationType.ADD, other)

    def subtract(self, other: object) -> Expression:
        """The difference of two numbers."""
        return _compute(self, VariableMutationType.SUBTRACT, other)

    def multiply(self, other: object) -> Expression:
        """The product of two numbers."""
        return _compute(self, VariableMutationType.MULTIPLY, other)

    def divide(self, other: object) -> Expression:
        """The quotient of two numbers, truncated for two INTs. A division by zero fails the run."""
        return _compute(self, VariableMutationType.DIVIDE, other)

    def pow(self, exponent: object) -> Expression:
        """A number raised to `exponent`, truncated for two INTs."""
        return _compute(self, VariableMutationType.POW, exponent)

    def extend(self, other: object) -> Expression:
        """The concatenation of two lists, or of two strings."""
        return _compute(self, VariableMutationType.EXTEND, other)

    def remove_if_present(self, item: object) -> Expression:
        """A list without the items that are equal to `item`."""
        return _compute(self, VariableMutationType.REMOVE_IF_PRESENT, item)

    def remove_index(self, index: object) -> Expression:
        """A list without the item at this zero-based index. An index out of range fails the run."""
        return _compute(self, VariableMutationType.REMOVE_INDEX, index)

    def remove_key(self, key: object) -> Expression:
        """A JSON object or map without this key."""
        return _compute(self, VariableMutationType.REMOVE_KEY, key)

    def size(self) -> Expression:
        """The length of a string or a list."""
        operand = VariableAssignment.SizeOf(operand=self._assignment)
        return Expression(VariableAssignment(size_of=operand), VariableType.INT, [self])

    def __add__(self, other: object) -> Expression:
        return _plus(self, other)

    def __radd__(self, other: object) -> Expression:
        return _plus(other, self)

    __sub__ = subtract

    def __rsub__(self, other: object) -> Expression:
        return _compute(other, VariableMutationType.SUBTRACT, self)

    __mul__ = multiply

    def __rmul__(self, other: object) -> Expression:
        return _compute(other, VariableMutationType.MULTIPLY, self)

    def __truediv__(self, other: object) -> Expression:
        return _quotient(self, other)

    def __rtruediv__(self, other: object) -> Expression:
        return _quotient(other, self)

    __pow__ = pow

    def __rpow__(self, other: object) -> Expression:
        return _compute(other, VariableMutationType.POW, self)

    # Conditions

    def do_and(self, other: object) -> Expression:
        """Logical AND. Both operands are evaluated."""
        return _compute(self, VariableMutationType.AND, other, VariableType.BOOL)

    def do_or(self, other: object) -> Expression:
        """Logical OR. Both operands are evaluated."""
        return _compute(self, VariableMutationType.OR, other, VariableType.BOOL)

    def is_less_than(self, other: object) -> Comparison:
        """Whether the value is less than `other`."""
        return Comparison(self, Comparator.LESS_THAN, other)

    def is_less_than_eq(self, other: object) -> Comparison:
        """Whether the value is less than or equal to `other`."""
        return Comparison(self, Comparator.LESS_THAN_EQ, other)

    def is_greater_than(self, other: object) -> Comparison:
        """Whether the value is greater than `other`."""
        return Comparison(self, Comparator.GREATER_THAN, other)

    def is_greater_than_eq(self, other: object) -> Comparison:
        """Whether the value is greater than or equal to `other`."""
        return Comparison(self, Comparator.GREATER_THAN_EQ, other)

    def is_equal_to(self, other: object) -> Comparison:
        """Whether the value equals `other`. None matches a variable without a value."""
        return Comparison(self, Comparator.EQUALS, other)

    def is_not_equal_to(self, other: object) -> Comparison:
        """Whether the value differs from `other`. None matches a variable without a value."""
        return Comparison(self, Comparator.NOT_EQUALS, other)

    def is_in(self, container: object) -> Comparison:
        """Whether the value is an item of a list, or a key of a JSON object."""
        return Comparison(self, Comparator.IN, container)

    def is_not_in(self, container: object) -> Comparison:
        """The negation of `is_in`."""
        return Comparison(self, Comparator.NOT_IN, container)

    def does_contain(self, item: object) -> Comparison:
        """Whether `item` is in this list, or a key of this JSON object."""
        return Comparison(item, Comparator.IN, self)

    def does_not_contain(self, item: object) -> Comparison:
        """The negation of `does_contain`."""
        return Comparison(item, Comparator.NOT_IN, self)

    __and__ = do_and
    __or__ = do_or
    __lt__ = is_less_than
    __le__ = is_less_than_eq
    __gt__ = is_greater_than
    __ge__ = is_greater_than_eq

    # `==` must not fall back to Python's identity, or `do_if(x == 3, …)` would compile to a literal `false`. `object`
    # declares these methods as returning bool, hence the type ignores.
    @override
    def __eq__(self, other: object) -> Comparison:  # type: ignore[override]
        return self.is_equal_to(other)

    @override
    def __ne__(self, other: object) -> Comparison:  # type: ignore[override]
        return self.is_not_equal_to(other)

    # Conversions

    def cast_to(self, target: VariableType) -> Expression:
        """The value as another primitive type. The run fails if it cannot be converted."""
        made = VariableAssignment()
        made.CopyFrom(self._assignment)
        made.target_type.CopyFrom(TypeDefinition(primitive_type=target))
        return Expression(made, target, [self])

    def cast_to_int(self) -> Expression:
        """Converts to INT. A DOUBLE is truncated, and a string is parsed."""
        return self.cast_to(VariableType.INT)

    def cast_to_double(self) -> Expression:
        """Converts an INT or a string to DOUBLE."""
        return self.cast_to(VariableType.DOUBLE)

    def cast_to_str(self) -> Expression:
        """Converts a number, a BOOL or an id to STR."""
        return self.cast_to(VariableType.STR)

    def cast_to_bool(self) -> Expression:
        """Converts the string `true` or `false` to BOOL."""
        return self.cast_to(VariableType.BOOL)

    def cast_to_bytes(self) -> Expression:
        """Encodes a string as UTF-8."""
        return self.cast_to(VariableType.BYTES)

    def cast_to_wf_run_id(self) -> Expression:
        """Parses a run id from a string (`parent_child`)."""
        return self.cast_to(VariableType.WF_RUN_ID)

    def cast_to_timestamp(self) -> Expression:
        """Declares that the value, such as the result of a JSONPath, is a TIMESTAMP. No other type converts to one."""
        return self.cast_to(VariableType.TIMESTAMP)


refuse(Expression, REFUSED)
INSTEAD[Expression] = (
    f"{RUN_TIME_VALUE}, so it cannot be a part of a literal. Declare a variable with declare_json_obj or "
    "declare_json_arr and assign the parts: data.with_json_path('$.a').assign(x)"
)


class Comparison(Expression):
    """`left comparator right`, which is a BOOL. `~` negates it."""

    __slots__ = ()

    def __init__(self, left: object, comparator: Comparator, right: object) -> None:
        sides = VariableAssignment.Expression(lhs=assignment_of(left), comparator=comparator, rhs=assignment_of(right))
        super().__init__(VariableAssignment(expression=sides), VariableType.BOOL, [left, right])

    def negate(self) -> Comparison:
        """Returns the opposite comparison, such as `>=` for `<`."""
        negated = copy.copy(self)
        negated._assignment = VariableAssignment()
        negated._assignment.CopyFrom(self._assignment)
        negated._assignment.expression.comparator = NEGATIONS[self._assignment.expression.comparator]
        return negated

    __invert__ = negate


class PathExpression(Expression):
    """A value whose parts can be selected, with a JSONPath (`$.a.b`) or with `get`."""

    __slots__ = ()

    @property
    def has_path(self) -> bool:
        """Whether the expression selects a part of a value."""
        return self._assignment.WhichOneof("path") is not None

    def with_json_path(self, path: str) -> Self:
        """Selects a part of a JSON value. The path starts with `$.`, and an expression can have only one."""
        if not path.startswith("$."):
            raise WorkflowError(f"{path!r} is not a JSONPath from the root; begin it with '$.'")
        if self.has_path:
            raise WorkflowError(f"{path!r} cannot be added to an expression that has a path already")
        part = self._part()
        part._assignment.json_path = path
        return part

    def get(self, step: str | int) -> Self:
        """Selects a struct field or map key (str), or an array item (zero-based int). Calls can be chained."""
        if self._assignment.HasField("json_path"):
            raise WorkflowError(
                f"get({step!r}) cannot follow the JSONPath {self._assignment.json_path!r}; extend that one"
            )
        part = self._part()
        selector = LHPath.Selector(key=step) if isinstance(step, str) else LHPath.Selector(index=step)
        part._assignment.lh_path.path.append(selector)
        return part

    def _part(self) -> Self:
        """Returns a copy to which a path can be added. The type of the selected part is unknown."""
        part = copy.copy(self)
        part._assignment, part._type = VariableAssignment(), None
        part._assignment.CopyFrom(self._assignment)
        return part


class NodeOutput(PathExpression):
    """The output of a step, from the last time that it completed."""

    __slots__ = ("node_name",)

    def __init__(self, node_name: str, thread: Thread | None = None) -> None:
        source = VariableAssignment.NodeOutputReference(node_name=node_name)
        super().__init__(VariableAssignment(node_output=source))
        self.node_name = node_name
        self._thread = thread


def assignment_of(value: object) -> VariableAssignment:
    """Converts an expression or a literal to a VariableAssignment.

    Raises ValueConversionError for a literal that cannot be sent. Raises WorkflowError for an output of another thread,
    because it could be mistaken for a step of the same name in this thread.
    """
    if isinstance(value, Expression):
        return value.to_assignment()
    literal = to_value(value)
    # The repr() of every expression contains this text, so it shows a string that was built from one.
    if RUN_TIME_VALUE in (literal.str or literal.json_obj or literal.json_arr):
        raise WorkflowError(f"{RUN_TIME_VALUE}, so the string would hold its repr(). Write wf.format('order {{}}', x)")
    return VariableAssignment(literal_value=literal)


def condition_of(value: object) -> VariableAssignment:
    """Converts a condition to a VariableAssignment. Raises WorkflowError if Python has already evaluated it."""
    if not isinstance(value, Expression):
        raise WorkflowError(
            f"the condition is {value!r} at compile time; compare a variable or an output. "
            "`x is None` tests the Python object: write x == None"
        )
    return assignment_of(value)


def _compute(left: object, kind: VariableMutationType, right: object, type: VariableType | None = None) -> Expression:
    sides = VariableAssignment.Expression(lhs=assignment_of(left), mutation_type=kind, rhs=assignment_of(right))
    return Expression(VariableAssignment(expression=sides), type, [left, right])


def _plus(left: object, right: object) -> Expression:
    """Python's `left + right`. The cluster's ADD would append a list as one item."""
    if any(isinstance(one, list | tuple) or _type_of(one) == VariableType.JSON_ARR for one in (left, right)):
        return _compute(left, VariableMutationType.EXTEND, right, VariableType.JSON_ARR)
    return _compute(left, VariableMutationType.ADD, right)


def _quotient(left: object, right: object) -> Expression:
    """Python's `left / right`. The cluster's DIVIDE would return 2 for 5 and 2."""
    if _type_of(left) != VariableType.DOUBLE:
        left = Expression(assignment_of(left), operands=[left]).cast_to_double()
    return _compute(left, VariableMutationType.DIVIDE, right, VariableType.DOUBLE)


def _type_of(value: object) -> VariableType | None:
    return value.type if isinstance(value, Expression) else None
