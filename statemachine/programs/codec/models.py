"""What pydantic does with a model: its constraints, the validation of its constructor's arguments, and its JSON dump.

The common conversions of its lax mode are implemented. Where pydantic may accept a value that this module does not
convert, the result is Unsupported and never a ValidationError.
"""

import math
from datetime import date, datetime, time, timedelta
from decimal import Decimal
from types import NoneType
from typing import Final, NamedTuple, override

from konik.api.programs.constraints import are_comparable, is_within
from konik.statemachine import version
from konik.statemachine.programs.codec.choices import BackReference, EnumType, LiteralType, UnionType
from konik.statemachine.programs.codec.containers import ArrayType, DictType, FixedTupleType, TypedDictType
from konik.statemachine.programs.codec.messages import Document
from konik.statemachine.programs.codec.records import RecordType, WireField, within
from konik.statemachine.programs.codec.scalars import ScalarType
from konik.statemachine.programs.codec.tags import bare
from konik.statemachine.programs.codec.untyped import AnyType, OpaqueType
from konik.statemachine.programs.codec.wire_type import LAX, PYDANTIC, Dialect, Tolerance, WireType, all_fit, attempt
from konik.statemachine.programs.errors import Raised, raised, unsupported
from konik.statemachine.programs.meter import Meter
from konik.statemachine.programs.objects import Value, loaded
from konik.statemachine.programs.values import paths
from konik.statemachine.programs.values.classes import EnumMember
from konik.statemachine.programs.values.kinds import (
    List,
    Opaque,
    Record,
    Sequence,
    Tuple,
    Uuid,
    checked_int,
    plain,
    type_name,
)
from konik.statemachine.programs.values.mappings import AnySet, Dict, HashTable

_DEMANDS: Final = {
    "gt": "be greater than",
    "ge": "be greater than or equal to",
    "lt": "be less than",
    "le": "be less than or equal to",
    "min_length": "have a length of at least",
    "max_length": "have a length of at most",
}


class Constraint(NamedTuple):
    relation: str
    type: WireType
    bound: Document


def invalid(text: str) -> Raised:
    return raised("ValidationError", text)


class CheckedType(WireType):
    """A type with constraints. They are checked when a value is read and when a model is built."""

    def __init__(self, untyped: WireType, inner: WireType, constraints: list[Constraint], strict: bool | None) -> None:
        super().__init__(untyped)
        self.inner, self.name, self.constraints, self.strict = inner, inner.name, constraints, strict

    @override
    def read(self, document: Document, meter: Meter, dialect: Dialect, tolerance: Tolerance) -> Value:
        meter.enter(1)
        value = self.inner.read(document, meter, dialect, tolerance)
        if meter.checks_constraints and type(value) is not Opaque:  # The worker that gets an opaque one checks it.
            self.check(value, meter, is_from_python=version.INCOMPARABLE_BOUNDS.is_in(meter.language))
        meter.leave(1)
        return value

    def check(self, value: Value, meter: Meter, *, is_from_python: bool = False) -> None:
        """pydantic compares more than a run does, such as a naive with an aware datetime, and has then done so."""
        meter.enter(2)
        for relation, of, document in self.constraints if value is not None else ():
            meter.spend(30)
            bound, measured = of.read(document, meter, PYDANTIC, LAX), plain(meter, value)
            if relation.endswith("_length") and isinstance(measured, str | bytes | Sequence | HashTable):
                measured = len(measured)
            if not are_comparable(measured, bound):
                if is_from_python:
                    continue
                raise unsupported(f"the constraint {relation} on a {type_name(value)}")
            if not is_within(measured, relation, bound):
                raise invalid(f"Input should {_DEMANDS[relation]} {bound}")
        meter.leave(2)

    @override
    def owns(self, value: Value) -> bool:
        return True

    @property
    @override
    def class_name(self) -> str:
        return self.inner.class_name

    @override
    def fits(self, value: Value, meter: Meter) -> bool:
        return all_fit([(self.inner, value)], meter)

    @override
    def dump(self, value: Value, meter: Meter, dialect: Dialect) -> Document:
        meter.spend(2)
        meter.enter(2)
        document = self.inner.write(value, meter, dialect)
        meter.leave(2)
        return document


_NUMBERS: Final = (bool, int, float, Decimal)
_SCALARS: Final = (NoneType, *_NUMBERS, str, bytes, Uuid, date, datetime, time, timedelta)
_TRUTHS: Final = {
    **dict.fromkeys(("1", "on", "t", "true", "y", "yes"), True),
    **dict.fromkeys(("0", "off", "f", "false", "n", "no"), False),
}
_CONVERTIBLE: Final[dict[type, tuple[type, ...]]] = {
    NoneType: (),
    bool: (*_NUMBERS, str, bytes),
    int: (*_NUMBERS, str, bytes),
    float: (*_NUMBERS, str, bytes),
    Decimal: (int, float, str),
    str: (bytes,),
    bytes: (str,),
    Uuid: (str, bytes),
    date: (datetime, int, float, Decimal, str, bytes),
    datetime: (date, int, float, Decimal, str, bytes),
    time: (int, float, Decimal, str, bytes),
    timedelta: (*_NUMBERS, str, bytes),
}
"""The classes that pydantic's lax mode may convert to each class."""


def build(of: RecordType, given: dict[str, Value], meter: Meter) -> Record:
    """Returns a model with these fields. One that is left out takes its default, which pydantic does not check."""
    meter.spend(20 + 2 * len(of.format.fields))
    meter.enter()
    values = {}
    for field in of.format.fields.values():
        try:
            if field.name in given:
                values[field.name] = _coerce(
                    of.types.get(field.name, field.type), given[field.name], meter, of.format.is_strict
                )
            elif not field.has_default:
                raise unsupported("leaving out a field that has no default")
            else:
                values[field.name] = _default(of, field, meter)
        except Raised as refusal:
            raise within(refusal, f"{of.name}.{field.name}", meter) from None
    meter.leave()
    model = Record(meter, of.cls, values)
    model.mark_unset(values.keys() - given.keys(), meter)
    return model


def _default(of: RecordType, field: WireField, meter: Meter) -> Value:
    """A factory is code of the user's, so the models that it builds are checked."""
    if field.factory is not None or not version.UNCHECKED_DEFAULTS.is_in(meter.language):
        return of.default(field, meter)
    meter.checks_constraints = False
    try:
        return of.default(field, meter)
    finally:
        meter.checks_constraints = True


def _coerce(of: WireType, value: Value, meter: Meter, strict: bool) -> Value:
    meter.spend(12)
    meter.enter()
    match of:
        case ScalarType():
            result = _scalar(of, value, meter, strict)
        case CheckedType():
            result = _coerce(of.inner, value, meter, strict if of.strict is None else of.strict)
            of.check(result, meter)
        case UnionType():
            result = _union(of, value, meter, strict)
        case ArrayType() | FixedTupleType():
            result = _array(of, value, meter, strict)
        case DictType():
            result = _dict(of, value, meter, strict)
        case RecordType():
            result = _record(of, value, meter, strict)
        case EnumType():
            result = _member(of, value, strict)
        case LiteralType():
            result = _literal(of, value, meter)
        case OpaqueType():
            result = _opaque(of, value, meter, strict)
        case BackReference():
            result = _coerce(of.target, value, meter, strict)
        case _:
            result = value
    meter.leave()
    return result


def _wrong(of: WireType) -> Raised:
    return invalid(f"Input should be a valid {of.name}")


def _unknown(of: WireType, value: Value) -> Raised:
    return unsupported(f"pydantic's conversion of this {type_name(value)} to {of.name}")


def _is_plain(value: Value) -> bool:
    """Tells whether the value is of a built-in class whose treatment by pydantic is known."""
    return type(value) in _SCALARS or isinstance(value, Sequence | AnySet | Dict)


def _scalar(of: ScalarType, value: Value, meter: Meter, strict: bool) -> Value:
    kind = of.kind
    # A member of a str or int enum is also a str or an int, which lax mode accepts.
    if type(value) is EnumMember and value.cls.mixin == kind.__name__ and not strict:
        value = value.value
    if type(value) is not kind:
        if not _is_plain(value) and (type(value) is not Record or value.cls.methods):
            raise _unknown(of, value)
        is_widening = kind is float and type(value) in (int, Decimal)
        # Even in strict mode, pydantic accepts an int or a Decimal for a float.
        if type(value) not in _CONVERTIBLE[kind] or (strict and not is_widening):
            raise _wrong(of)
        meter.spend(60)
        value = _from_string(of, value, meter) if type(value) is str else _from_number(of, value, meter)
    if kind is Decimal and not value.is_finite():
        raise invalid("Input should be a finite number")
    return value


def _from_string(of: ScalarType, text: str, meter: Meter) -> Value:
    meter.spend_text(len(text))
    if of.kind is bool:
        if not text.isascii() or text.lower() not in _TRUTHS:
            raise _wrong(of)
        return _TRUTHS[text.lower()]
    try:
        return text.encode() if of.kind is bytes else of.from_text(text, meter)
    except ValueError, OverflowError:
        meter.spend(len(text))
        # Plain letters are certainly invalid, except that a duration can start with one. pydantic may parse the rest.
        is_word = text.isascii() and (text.isalpha() or not text) and of.kind is not timedelta
        raise _wrong(of) if is_word else _unknown(of, text) from None


def _from_number(of: ScalarType, value: Value, meter: Meter) -> Value:
    if type(value) not in _NUMBERS or of.kind not in _NUMBERS:
        raise _unknown(of, value)
    if of.kind is float:
        return float(value)
    if of.kind is Decimal:
        return of.parse(str(value))
    is_finite = value.is_finite() if type(value) is Decimal else math.isfinite(value)
    # pydantic has its own rules for numbers beyond 64 bits, which this module does not reproduce.
    if is_finite and type(value) in (float, Decimal) and not -(2**63) < value < 2**63:
        raise _unknown(of, value)
    # Lax mode converts a number only if nothing is lost, and only 0 and 1 count as bools.
    if not is_finite or int(value) != value or (of.kind is bool and value not in (0, 1)):
        raise _wrong(of)
    return bool(value) if of.kind is bool else checked_int(int(value))


def _union(of: UnionType, value: Value, meter: Meter, strict: bool) -> Value:
    if value is None and of.is_optional:
        return None
    if len(of.members) == 1:
        return _coerce(of.members[0], value, meter, strict)
    meter.spend(2 * len(of.members))
    for member in of.members:
        is_own = member.kind is type(value) if isinstance(member, ScalarType) else False
        # As in pydantic's smart mode, a member of exactly the value's type wins over any conversion.
        if is_own or (isinstance(member, EnumType | RecordType) and member.owns(value)):
            return _coerce(member, value, meter, strict)
    for strictly in (True,) if strict else (True, False):
        results = [attempt(meter, _coerce, member, value, meter, strictly) for member in of.members]
        accepted = [result for result in results if not isinstance(result, Raised)]
        # If every member that accepts the value leaves it unchanged, pydantic's choice among them does not matter.
        if len(accepted) == 1 or (accepted and strictly and all(result is value for result in accepted)):
            return accepted[0]
        if accepted:
            raise unsupported(f"pydantic's choice among several members of a union for this {type_name(value)}")
    raise invalid("Input fits no member of the union")


def _array(of: ArrayType | FixedTupleType, value: Value, meter: Meter, strict: bool) -> Value:
    kind = of.kind if isinstance(of, ArrayType) else Tuple
    if not _is_plain(value):
        raise _unknown(of, value)
    if not isinstance(value, Sequence | AnySet) or (strict and type(value) is not kind):
        raise _wrong(of)
    items = value.keys(meter) if isinstance(value, AnySet) else value.all()
    types = [of.item] * len(items) if isinstance(of, ArrayType) else of.items
    if len(types) != len(items):
        raise invalid(f"Input should have {len(types)} items")
    return kind(meter, [_coerce(each, item, meter, strict) for each, item in zip(types, items, strict=True)])


def _dict(of: DictType, value: Value, meter: Meter, strict: bool) -> Value:
    if not isinstance(value, Dict):
        raise _wrong(of) if _is_plain(value) or type(value) is Record else _unknown(of, value)
    if isinstance(of, TypedDictType):
        meter.spend(len(of.fields))
        if not all(value.has(meter, key) for key in of.required):
            raise invalid("Field required")
        pairs = [(key, each, value.get(meter, key)) for key, each in of.fields.items() if value.has(meter, key)]
        return Dict(meter, [(key, _coerce(each, item, meter, strict)) for key, each, item in pairs])
    made = Dict(meter)
    for key, item in value.pairs(meter):
        made.put(meter, _coerce(of.key, key, meter, strict), _coerce(of.item, item, meter, strict))
    return made


def _record(of: RecordType, value: Value, meter: Meter, strict: bool) -> Value:
    format, is_tuple = of.format, of.cls.library == "namedtuple"
    options = of.cls.entry if version.NESTED_MODELS.is_in(meter.language) else {}
    if type(value) is Record and (value.cls is of.cls or of.cls.id in value.cls.bases):
        if options.get("revalidate") in ("always", "subclass-instances" if value.cls is not of.cls else "always"):
            return _revalidated(of, value, meter)
        return build(of, value.all(), meter) if is_tuple and value.cls is of.cls else value
    has_other_keys = isinstance(value, Dict) and options.get("validation_alias")
    # Such a model can accept input that its fields do not describe, so pydantic's verdict is unknown.
    if format.has_validator or format.is_root or is_tuple or has_other_keys:
        raise _unknown(of, value)
    if not isinstance(value, Dict):
        raise _wrong(of) if _is_plain(value) or type(value) is Record else _unknown(of, value)
    given = {key: item for key, item in value.pairs(meter) if type(key) is str and key in format.fields}
    meter.spend(len(format.fields))
    has_aliases = any(field.key != field.name for field in format.fields.values())
    # Aliases, unknown keys and strict mode depend on settings of the model that are not reproduced here.
    if of.cls.library != "pydantic" or strict or has_aliases or len(given) < len(value):
        raise _unknown(of, value)
    return build(of, given, meter)


def _revalidated(of: RecordType, value: Record, meter: Meter) -> Record:
    """Returns a new model of the declared class. pydantic reads the old one as a dict of its fields."""
    has_extra = bool(value.extra) or len(value.fields) > len(of.cls.fields)
    if of.format.has_validator or of.cls.entry.get("validation_alias") or (has_extra and of.format.keeps_extra):
        raise _unknown(of, value)
    model = build(of, value.all(), meter)
    model.mark_unset(value.unset, meter)
    return model


def _member(of: EnumType, value: Value, strict: bool) -> Value:
    if of.owns(value):
        return value
    if strict:
        raise _wrong(of)
    member = of.cls.find(value) if type(value) in (str, int) else None
    if member is not None:
        return member
    is_certain = value is None or type(value).__name__ == of.cls.mixin or (type(value) is str and not of.cls.mixin)
    # A `_missing_` hook or a combination of flags can accept a value that is no member's.
    raise _wrong(of) if is_certain and not of.has_missing_hook and not of.cls.flag else _unknown(of, value)


def _literal(of: LiteralType, value: Value, meter: Meter) -> Value:
    if isinstance(of.base, ScalarType):
        value = plain(meter, value)
    is_own = type(value) is of.base.kind if isinstance(of.base, ScalarType) else of.base.owns(value)
    if is_own and of.has(value, meter):
        return value
    raise _wrong(of) if is_own or value is None or of.base.name == "str" and _is_plain(value) else _unknown(of, value)


def _opaque(of: OpaqueType, value: Value, meter: Meter, strict: bool) -> Value:
    if type(value) is Opaque and value.name in (of.name, paths.NAMES.get(of.name)):
        return value
    if type(value) is str and not strict and of.name in paths.NAMES and version.PATHS.is_in(meter.language):
        return paths.joined(meter, paths.NAMES[of.name], value)
    if (of.name, type(value)) in (("SecretStr", str), ("SecretBytes", bytes)):
        return of.wrap(value, meter)
    raise _unknown(of, value)


def dump(value: Value, untyped: AnyType, meter: Meter) -> Value:
    """Returns `model_dump(mode="json")`. Unlike the wire format, it uses no aliases, tags, zone names or escapes."""
    meter.spend(8)
    meter.enter()
    if type(value) is Record:
        result = _dump_record(value, untyped, meter)
    elif isinstance(value, Dict):
        pairs = [(_dump_key(key, untyped, meter), dump(item, untyped, meter)) for key, item in value.pairs(meter)]
        result = Dict(meter, pairs)
    elif isinstance(value, Sequence | AnySet):
        items = value.keys(meter) if isinstance(value, AnySet) else value.all()
        result = List(meter, [dump(item, untyped, meter) for item in items])
    else:
        result = _dump_scalar(value, untyped, meter)
    meter.leave()
    return result


def _dump_refusal(what: str) -> Exception:
    return unsupported(f'model_dump(mode="json") of {what}')


def _dump_record(record: Record, untyped: AnyType, meter: Meter) -> Value:
    linked = untyped.classes[record.cls.id]
    assert isinstance(linked, RecordType)
    format = linked.format
    if format.has_dump_hook or (format.keeps_extra and loaded(record.extra)):
        raise _dump_refusal(f"a {record.cls.name}, which has serializers or computed, excluded or extra fields,")
    values = {name: dump(record.get(name), untyped, meter) for name in record.cls.fields}
    if format.is_root:
        return next(iter(values.values()))
    return List(meter, list(values.values())) if record.cls.library == "namedtuple" else Dict(meter, values.items())


def _dump_key(key: Value, untyped: AnyType, meter: Meter) -> str:
    text = dump(key, untyped, meter)
    if type(text) not in (str, int):
        raise _dump_refusal(f"a key of type {type_name(key)}")
    meter.spend(20)
    return str(text)


def _dump_scalar(value: Value, untyped: AnyType, meter: Meter) -> Value:
    if type(value) is int or (type(value) is float and math.isfinite(value)):
        return value
    document = None if type(value) is Opaque else bare(untyped.write(value, meter, PYDANTIC))
    if type(value) is Opaque or type(document) is dict:
        raise _dump_refusal(f"this {type_name(value)}")
    # pydantic writes only the offset, so the `[zone]` suffix of Konik's own format is cut off.
    return document.partition("[")[0] if type(value) is datetime and document is not None else document
