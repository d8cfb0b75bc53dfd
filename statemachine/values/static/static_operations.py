"""The static type rules of operations and comparisons.

INT with DOUBLE has the static type INT, although it is computed as a DOUBLE. Its result can therefore be stored in an
INT variable without a cast, which truncates it.
"""

from collections.abc import Iterable
from typing import Final

from konik.api.pb.enums_pb2 import BOOL, BYTES, DOUBLE, INT, JSON_ARR, JSON_OBJ, STR, TIMESTAMP, VariableType
from konik.api.pb.expressions_pb2 import (
    ADD,
    AND,
    ASSIGN,
    DIVIDE,
    EXTEND,
    MULTIPLY,
    OR,
    POW,
    REMOVE_IF_PRESENT,
    REMOVE_INDEX,
    REMOVE_KEY,
    SUBTRACT,
    VariableMutationType,
)
from konik.api.pb.values_pb2 import EQUALS, IN, NOT_EQUALS, NOT_IN, Comparator
from konik.statemachine.values import types
from konik.statemachine.values.errors import InvalidValue
from konik.statemachine.values.static.static_type import (
    NULL,
    UNKNOWN,
    Known,
    StaticType,
    bare_text,
    fits,
    is_open,
    known,
    primitive_of,
)
from konik.statemachine.values.types import LEAF, alike, compatible
from konik.statemachine.values.value import enum_name

_NUMBERS: Final = (INT, DOUBLE)
_TRUTHS: Final = (BOOL, STR)
_ORDERED: Final = frozenset({INT, DOUBLE, STR, BOOL, TIMESTAMP})


def _giving(result: VariableType, accepted: Iterable[VariableType]) -> dict[VariableType, VariableType]:
    return dict.fromkeys(accepted, result)


_ARITHMETIC: Final = {INT: _giving(INT, _NUMBERS), DOUBLE: _giving(DOUBLE, _NUMBERS)}

_RESULT: Final[dict[VariableMutationType, dict[VariableType, dict[VariableType, VariableType]]]] = {
    ADD: {**_ARITHMETIC, STR: _giving(STR, LEAF), JSON_ARR: {}},
    SUBTRACT: _ARITHMETIC,
    MULTIPLY: _ARITHMETIC,
    DIVIDE: _ARITHMETIC,
    POW: {INT: {INT: INT, DOUBLE: DOUBLE}, DOUBLE: _giving(DOUBLE, _NUMBERS)},
    EXTEND: {STR: _giving(STR, LEAF), BYTES: _giving(BYTES, [BYTES]), JSON_ARR: _giving(JSON_ARR, [JSON_ARR])},
    REMOVE_IF_PRESENT: {JSON_ARR: _giving(JSON_ARR, LEAF)},
    REMOVE_INDEX: {JSON_ARR: _giving(JSON_ARR, _NUMBERS)},
    REMOVE_KEY: {JSON_OBJ: _giving(JSON_OBJ, LEAF)},
    AND: dict.fromkeys(_TRUTHS, _giving(BOOL, _TRUTHS)),
    OR: dict.fromkeys(_TRUTHS, _giving(BOOL, _TRUTHS)),
}
"""The result type by operation, left type and right type."""

_PHRASE: Final[dict[VariableMutationType, str]] = {
    ADD: "add to",
    SUBTRACT: "subtract from",
    MULTIPLY: "multiply to",
    DIVIDE: "divide to",
    POW: "raise to a power",
    EXTEND: "extend",
    REMOVE_IF_PRESENT: "remove an element from",
    REMOVE_INDEX: "remove an index from",
    REMOVE_KEY: "remove a key from",
    AND: "use AND on",
    OR: "use OR on",
}
assert _PHRASE.keys() == _RESULT.keys()


def result_type(operation: VariableMutationType, left: StaticType, right: StaticType) -> StaticType:
    """Returns the type of `left operation right`. Raises InvalidValue for unsupported operands."""
    if is_open(left) or is_open(right):
        return UNKNOWN
    if operation == ASSIGN:
        return _assigned(left, right)
    phrase = _PHRASE.get(operation)
    if phrase is None:
        raise InvalidValue(f"Unknown operation {enum_name(VariableMutationType, operation)}")
    of_left, of_right = primitive_of(left), primitive_of(right)
    if isinstance(left, Known) and of_left is None:
        return _on_container(operation, left, right, phrase)
    accepted = _RESULT[operation].get(of_left) if of_left is not None else None
    if accepted is None:
        raise InvalidValue(f"Cannot {phrase} a {bare_text(left)}")
    if of_left == JSON_ARR and operation == ADD:
        return known(JSON_ARR)  # the added value becomes JSON
    result = accepted.get(of_right) if of_right is not None else None
    if result is None:
        raise InvalidValue(f"Cannot {phrase} a {bare_text(left)} with a {bare_text(right)}")
    return known(result)


def _on_container(operation: VariableMutationType, left: Known, right: StaticType, phrase: str) -> StaticType:
    """Checks an operation on an array or a map. The result has the type of that left operand."""
    of, given = left.type, right.type if isinstance(right, Known) else None
    item, key = of.inline_array_def.array_type, of.inline_map_def.key_type
    match of.WhichOneof("defined_type"), operation:
        case "inline_array_def", VariableMutationType.EXTEND:
            taken = given is not None and (types.is_open(item) or alike(item, given) or compatible(of, given))
        case "inline_array_def", VariableMutationType.REMOVE_IF_PRESENT:
            taken = given is not None and (types.is_open(item) or alike(item, given))
        case "inline_array_def", VariableMutationType.REMOVE_INDEX:
            taken = primitive_of(right) in _NUMBERS
        case "inline_map_def", VariableMutationType.EXTEND:
            taken = given is not None and compatible(of, given)
        case "inline_map_def", VariableMutationType.REMOVE_KEY:
            taken = types.is_open(key) or compatible(key, given)
        case _:
            raise InvalidValue(f"Cannot {phrase} a {bare_text(left)}")
    if not taken:
        raise InvalidValue(f"Cannot {phrase} a {bare_text(left)} with a {bare_text(right)}")
    return left


def _assigned(left: StaticType, right: StaticType) -> StaticType:
    if not isinstance(left, Known):
        return right
    if not fits(left.type, right):
        raise InvalidValue(f"Cannot use a {bare_text(right)} as a {bare_text(left)}")
    return left


def check_comparison(comparator: Comparator, left: StaticType, right: StaticType) -> None:
    """Raises InvalidValue if the comparator can never be evaluated on values of these types.

    Two ordered types can be mixed, although most such comparisons fail at run time. LittleHorse accepts these WfSpecs,
    so Konik must too.
    """
    # LittleHorse accepts any comparison with a NULL literal on the right, and checks only known types.
    if is_open(left) or is_open(right) or right is NULL:
        return
    name = enum_name(Comparator, comparator)
    if not _has_capability(comparator, left, right):
        raise InvalidValue(f"You cannot compare RHS type {bare_text(right)} using Comparator {name}")
    if comparator in (EQUALS, NOT_EQUALS) and not _may_be_equal(left, right):
        with_own = f"You can only compare LHS type {bare_text(left)} with its own type"
        raise InvalidValue(f"{with_own}, but tried to compare it to {bare_text(right)}")
    if comparator in (IN, NOT_IN) and not _may_be_in(left, right):
        raise InvalidValue(f"You cannot use LHS type {bare_text(left)} with Comparator {name}")


def _has_capability(comparator: Comparator, left: StaticType, right: StaticType) -> bool:
    of = primitive_of(right)
    if comparator in (EQUALS, NOT_EQUALS):
        return True
    if comparator in (IN, NOT_IN):
        return of in (JSON_ARR, JSON_OBJ, None) or primitive_of(left) == of == STR
    return of in _ORDERED


def _may_be_equal(left: StaticType, right: StaticType) -> bool:
    if not isinstance(left, Known) or not isinstance(right, Known):
        return True
    of_left, of_right = primitive_of(left), primitive_of(right)
    if of_left is None or of_right is None:
        return compatible(left.type, right.type)
    return of_left == of_right or (of_left in _ORDERED and of_right in _ORDERED)


def _may_be_in(left: StaticType, right: StaticType) -> bool:
    """An array contains its items, a map its keys, and an object or a struct its field names."""
    # LittleHorse accepts a STR on the left of IN for every kind of container.
    if not isinstance(left, Known) or not isinstance(right, Known) or primitive_of(left) == STR:
        return True
    match right.type.WhichOneof("defined_type"):
        case "inline_array_def":
            part = right.type.inline_array_def.array_type
        case "inline_map_def":
            part = right.type.inline_map_def.key_type
        case _:
            return primitive_of(right) == JSON_ARR
    return types.is_open(part) or compatible(part, left.type)
