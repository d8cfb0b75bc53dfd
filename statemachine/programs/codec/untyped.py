"""The types that do not describe their values: `any`, and those whose values programs can only pass on."""

from datetime import datetime
from typing import Final, override

from konik.api.pb.values_pb2 import VariableValue
from konik.statemachine import version
from konik.statemachine.programs.codec import times
from konik.statemachine.programs.codec.containers import ArrayType, DictType
from konik.statemachine.programs.codec.messages import Document, RunIdDocument, compact, parse
from konik.statemachine.programs.codec.scalars import SCALAR_TYPES
from konik.statemachine.programs.codec.tags import (
    CLASS,
    VALUE,
    Tagged,
    Tags,
    bare,
    class_name,
    has_own_value,
    join,
    member_tag,
    split,
    tagged,
    with_class,
)
from konik.statemachine.programs.codec.wire_type import (
    JSON,
    LAX,
    LIBRARY,
    MARKED,
    NATIVE,
    PYDANTIC,
    VARIABLE,
    Dialect,
    Tolerance,
    WireType,
    attempt,
    escaped,
    refuse_envelope,
)
from konik.statemachine.programs.errors import Raised, Unsendable, type_error, unsupported
from konik.statemachine.programs.meter import Meter
from konik.statemachine.programs.objects import Value, loaded
from konik.statemachine.programs.values import members, paths
from konik.statemachine.programs.values.classes import Classes, EnumMember
from konik.statemachine.programs.values.kinds import Deque, List, Opaque, Record, plain, type_name
from konik.statemachine.programs.values.mappings import Counter, Dict
from konik.statemachine.programs.values.packed import Packable, Packed
from konik.statemachine.values.numbers import INT_MAX, INT_MIN

RUN_ID: Final = "WfRunId"
_JSON_SCALARS: Final = ("none", "bool", "str", "int", "float")
_WRITE_COST: Final = 2


class OpaqueType(WireType):
    """The text of the `Opaque` is the JSON of a value of the carrier type, whatever dialect that came in.

    If the value has tags, they are a second line of that text.
    """

    def __init__(self, untyped: WireType, name: str, carrier: WireType) -> None:
        super().__init__(untyped)
        self.name, self.carrier = name, carrier

    @override
    def read(self, document: Document, meter: Meter, dialect: Dialect, tolerance: Tolerance) -> Value:
        is_present = has_own_value(document, meter)  # A serializer may write null for any value.
        document, tags = split(document, meter)
        is_plain = document is not None and type(document) is not dict
        # A `Stored` or `Sealed` value is always a dict. Refusing a plain value here lets the error name that type.
        if is_plain and self.name.startswith(MARKED) and version.NAMED_MARKERS.is_in(meter.language):
            raise self.misfit(document, meter)
        meter.enter()
        carried = self.carrier.read(document, meter, dialect, tolerance)
        value = None if carried is None and not is_present else self.wrap(carried, meter, tags)
        meter.leave()
        return value

    def wrap(self, carried: Value, meter: Meter, tags: Tags | None = None) -> Opaque:
        text = compact(self.carrier.write(carried, meter, JSON), meter)
        is_path = type(carried) is str and self.name in paths.NAMES and version.PATHS.is_in(meter.language)
        name = paths.NAMES[self.name] if is_path else self.name
        return Opaque(meter, name, f"{text}\n{compact(tags, meter)}" if tags else text)

    @override
    def fits(self, value: Value, meter: Meter) -> bool:
        if paths.is_path(value):
            return self.name in paths.NAMES
        return self.name == (loaded(value.name) if type(value) is Opaque else "deque" if type(value) is Deque else None)

    @override
    def owns(self, value: Value) -> bool:
        return type(value) is Opaque

    @override
    def write(self, value: Value, meter: Meter, dialect: Dialect) -> Document:
        """A value that the workflow has assigned to a model's field has not passed the field's serializer."""
        document = super().write(value, meter, dialect)
        is_assigned = (
            value is not None and not self.owns(value) and dialect == PYDANTIC and self.carrier is self.untyped
        )
        if not is_assigned or not version.SERIALIZED_FIELDS.is_in(meter.language):
            return document
        own, tags = split(self.write_undeclared(plain(meter, value), meter, JSON), meter)
        return tagged(document, VALUE, [own, tags], meter)

    @override
    def dump(self, value: Opaque | None, meter: Meter, dialect: Dialect) -> Document:
        meter.enter()
        text, _, tags = ("" if value is None else loaded(value.text)).partition("\n")
        carried = None if value is None else self.carrier.read_whole(parse(text, meter), meter, JSON)
        document = self.carrier.write(carried, meter, dialect)
        meter.leave()
        return join(bare(document), parse(tags, meter), meter) if tags else document


class RunIdType(OpaqueType):
    """A WfRunId. Its carrier is `str`."""

    @override
    def dump(self, value: Opaque | None, meter: Meter, dialect: Dialect) -> Document:
        text = bare(super().dump(value, meter, dialect))
        return RunIdDocument(text) if dialect in NATIVE else text


class AnyType(WireType):
    """A value is written by its own class, which a tag names unless the document shows it."""

    name = description = "any"

    def __init__(self, classes: Classes) -> None:
        super().__init__(self)
        self.enums = members.EnumIndex(classes)
        self.scalars = {name: make(self) for name, make in SCALAR_TYPES.items()}
        self.run_id = RunIdType(self, RUN_ID, self.scalars["str"])
        self.classes: dict[str, WireType] = {}
        """The types of the module's records and enums, by class id."""
        self._list, self._dict = ArrayType(self, List, self), DictType(self, self, self)
        self._list.description, self._dict.description = ["list", "any"], ["dict", "any", "any"]
        self._opaque = OpaqueType(self, "value", self)
        self._by_class: dict[type, WireType] = {scalar.kind: scalar for scalar in self.scalars.values()}
        self._by_document = {**self._by_class, list: self._list, dict: self._dict, RunIdDocument: self.run_id}
        self._by_tag: dict[str, WireType] = {
            **self.scalars,
            **dict.fromkeys(("tuple", "set", "frozenset"), self._list),
            "dict": self._dict,
            "Counter": DictType(self, self, self, Counter),
            RUN_ID: self.run_id,
        }
        self._json_scalars = {self.scalars[name].kind: self.scalars[name] for name in _JSON_SCALARS}
        self._tags = {scalar.kind: name for name, scalar in self.scalars.items() if name not in _JSON_SCALARS}

    @override
    def read(self, document: Document, meter: Meter, dialect: Dialect, tolerance: Tolerance) -> Value:
        meter.spend(1)
        kind = type(document)
        if kind is Tagged:
            if (of := self._by_tag.get(class_name(document, meter))) is not None:
                return of.read(document, meter, dialect, max(tolerance, LAX))
            if (tag := member_tag(document, meter)) is not None:
                return self.enums.member(tag, self.read(document.document, meter, dialect, tolerance), meter)
            return self.read_other(document, meter, dialect, tolerance)
        if kind is dict and len(document) == 1:
            for name in ("float", "int"):
                if escaped(document, f"${name}") is not None:
                    number = attempt(meter, self.scalars[name].read, document, meter, dialect, LAX)
                    if not isinstance(number, Raised):
                        return number
        return self._by_document[kind].read(document, meter, dialect, tolerance)

    @override
    def owns(self, value: Value) -> bool:
        return True

    @override
    def fits(self, value: Value, meter: Meter) -> bool:
        if type(value) is Dict:
            return all(type(key) is str for key in value.keys(meter)) and self._dict.fits(value, meter)
        return value is None or type(value) in (bool, int, float, str) or self._list.fits(value, meter)

    @override
    def source_of(self, value: Packable, dialect: Dialect) -> Packed | None:
        return self._type_of(value).source_of(value, dialect)

    @override
    def encode(self, value: Value, meter: Meter) -> VariableValue:
        if not _keeps_member(value, meter, VARIABLE):
            _require_class(value, meter)  # A packed record is not written again.
        return super().encode(value, meter)

    @override
    def write(self, value: Value, meter: Meter, dialect: Dialect) -> Document:
        if dialect != VARIABLE and (scalar := self._json_scalars.get(type(value))) is not None:
            meter.spend(_WRITE_COST)
            return scalar.dump(value, meter, dialect)
        if _keeps_member(value, meter, dialect):
            meter.spend(members.TAG_COST)
            return tagged(self.write(value.value, meter, dialect), CLASS, list(members.tag_of(value)), meter)
        _require_class(value, meter)
        if members.is_unknown(value):
            return self.write(str(value.value), meter, dialect)  # As `EnumType` writes a whole value.
        document = self._write(value, meter, dialect)
        name = self._tag_of(value, document)
        return document if name is None else with_class(document, name, meter)

    def _tag_of(self, value: Value, document: Document) -> str | None:
        kind = type(value)
        if kind is Counter:
            return None if type(document) is Tagged else "Counter"  # A packed one has its tag.
        if kind is Dict:
            return "dict" if escaped(document, "$int") or escaped(document, "$float") else None
        if kind is Opaque:
            return RUN_ID if value.name == RUN_ID and type(document) is str else None
        return None if type(document) is kind else self._tags.get(kind)

    def _write(self, value: Value, meter: Meter, dialect: Dialect) -> Document:
        meter.spend(_WRITE_COST)
        kind = type(value)
        if kind is datetime and value.tzinfo is None:
            meter.spend(40)
            return times.with_tags(times.clock_text(value, dialect in LIBRARY), value, meter)
        if kind is Deque and version.TAGGED_VALUES.is_in(meter.language):
            return self._write_deque(value, meter, dialect)
        # A VariableValue holds only 64 bits, so a larger integer takes its JSON form.
        if kind is int and dialect == VARIABLE and not INT_MIN <= value <= INT_MAX:
            dialect = JSON
        return (self._by_class.get(kind) or self._type_of(value)).dump(value, meter, dialect)

    @override
    def dump(self, value: Value, meter: Meter, dialect: Dialect) -> Document:
        return self.write(value, meter, dialect)

    def _write_deque(self, value: Deque, meter: Meter, dialect: Dialect) -> Document:
        """A module does not describe the items of a deque, so each object names its class, in case of a union."""
        meter.enter(1)
        items = self._list.dump(value, meter, dialect)
        meter.leave(1)
        for position, item in enumerate(value.all()):
            if isinstance(item, (Record, EnumMember)):
                items[position] = tagged(items[position], "member", [item.cls.name, 0], meter)
        return items if value.maxlen is None else tagged(items, "maxlen", value.maxlen, meter)

    def _type_of(self, value: Value) -> WireType:
        if isinstance(value, (Record, EnumMember)):
            return self.classes[value.cls.id]
        if isinstance(value, Dict):
            return self._dict
        if isinstance(value, Opaque):
            return self.run_id if value.name == RUN_ID else self._opaque
        if self._list.owns(value):
            return self._list
        raise Unsendable(unsupported(f"sending a {type_name(value)} object"))


def _keeps_member(value: Value, meter: Meter, dialect: Dialect) -> bool:
    """A reader that may have only JSON gets a whole member as a STR, as it does where the class is declared."""
    is_tagged = members.is_value_member(value) and version.TRAVELLING_ENUMS.is_in(meter.language)
    return is_tagged and (meter.requires_classes or dialect not in NATIVE)


def _require_class(value: Value, meter: Meter) -> None:
    """A tag names only enums and built-in classes: a sender must not choose which constructor its receiver runs."""
    if not meter.requires_classes:
        return
    refuse_envelope(value)
    is_opaque = type(value) is Opaque and not loaded(value.name).startswith(RUN_ID)
    if is_opaque or type(value) in (Record, EnumMember, Deque):
        text = f"a value of class {type_name(value)} would arrive as plain JSON, because its type is not declared"
        raise Unsendable(type_error(text))
