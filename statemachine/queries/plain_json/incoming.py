"""Reads plain JSON as the VariableValues of a command, and lets the codec that will read them check them."""

import json
from base64 import b64decode
from collections.abc import Collection, Iterable, Mapping
from contextlib import suppress
from decimal import Decimal
from itertools import islice, takewhile
from typing import Final, Self

import msgspec

from konik.api.pb.enums_pb2 import BOOL, BYTES, DOUBLE, INT, JSON_ARR, JSON_OBJ, STR, TIMESTAMP, WF_RUN_ID
from konik.api.pb.values_pb2 import InlineMapDef, TypeDefinition, VariableValue
from konik.api.programs.exchanges import UNKNOWN, Key
from konik.api.programs.notes import BLANK, PLAIN, UNBUILT, Asking, Note
from konik.api.programs.spellings import folded
from konik.api.programs.tree import Json
from konik.statemachine import limits, version
from konik.statemachine.context import Context, Reader
from konik.statemachine.plan.compiled import Plan
from konik.statemachine.programs.codec import times
from konik.statemachine.programs.codec.checks import is_kept_by_float, pointer
from konik.statemachine.programs.codec.containers import ArrayType, DictType
from konik.statemachine.programs.codec.messages import SCALAR_CASES, RunIdDocument, message_of
from konik.statemachine.programs.codec.scalars import BytesType, DecimalType, StrType
from konik.statemachine.programs.codec.untyped import AnyType
from konik.statemachine.programs.errors import Raised
from konik.statemachine.programs.meter import LimitExceeded, Meter
from konik.statemachine.queries.plain_json.places import Place
from konik.statemachine.rejection import Rejection, invalid, wrong_fields
from konik.statemachine.runs import class_verdicts
from konik.statemachine.runs.class_verdicts import Receiver
from konik.statemachine.runs.engine import engine_of
from konik.statemachine.values import struct_defs, types, work
from konik.statemachine.values.errors import InvalidValue
from konik.statemachine.values.ingest import ingest
from konik.statemachine.values.numbers import INT_MAX, INT_MIN
from konik.statemachine.values.text import json_text
from konik.statemachine.values.work import WorkMeter
from konik.statemachine.yielding import with_yield_points, yield_point

ANY_TYPE: Final = TypeDefinition()

_ITEMS_PER_YIELD: Final = 256
_NUMBER_OUTLINE: Final = bytes.maketrans(b"123456789eE", b"000000000..")

_PRIMITIVES: Final[dict[int, tuple[type, str]]] = {
    BOOL: (bool, "true or false"),
    BYTES: (str, "bytes in Base64"),
    DOUBLE: (float, "a number"),
    INT: (int, "an integer of at most 64 bits"),
    JSON_ARR: (list, "a list"),
    JSON_OBJ: (dict, "an object"),
    STR: (str, "a string"),
    TIMESTAMP: (str, "a date and time, such as 2030-12-31T18:00:00Z"),
    WF_RUN_ID: (str, "a run's id"),
}
"""The class of each type's JSON, and what a refusal expects."""


class _Fraction(float):
    """A JSON number that remembers its digits, because it may be an amount."""

    __slots__ = ("text",)  # A body can hold half a million, and a dictionary for each would add 170 MB.
    text: str

    def __new__(cls, text: str) -> Self:
        number = super().__new__(cls, text)
        number.text = text
        return number


_DECODER: Final = json.JSONDecoder(parse_float=with_yield_points(_Fraction))
_ENCODER: Final = json.JSONEncoder(separators=(",", ":"), ensure_ascii=False)
_EXACT_ENCODER: Final = msgspec.json.Encoder(enc_hook=lambda fraction: msgspec.Raw(fraction.text))


def parse(meter: WorkMeter, text: str) -> Json:
    """An empty string is null. Raises INVALID_ARGUMENT."""
    meter.spend(work_of_parsing(text))
    try:
        return with_all_digits(json_text.parse(text), text)
    except ValueError as error:
        cause = error.__cause__ if isinstance(error.__cause__, json.JSONDecodeError) else error
        raise invalid(f"the body is not valid JSON: {cause}") from None


def with_all_digits(document: Json, text: str) -> Json:
    """Takes what `json_text.parse` has returned, and parses the text again if it may have rounded a number."""
    yield_point()
    if _may_have_floats(text):
        document = _DECODER.decode(text)
    yield_point()
    return document


def _may_have_floats(text: str) -> bool:
    """An integer beyond 64 bits is parsed as a float too."""
    outline = text.encode(errors="replace").translate(_NUMBER_OUTLINE)
    return b"0." in outline or b"0" * len(str(INT_MAX)) in outline


def work_of_parsing(text: str) -> int:
    return work.PER_PART * work.json_elements(text)


def parse_object(meter: WorkMeter, text: str) -> dict[str, Json]:
    """An empty string is an empty object. Raises INVALID_ARGUMENT."""
    if not isinstance(document := parse(meter, text or "{}"), dict):
        raise wrong_fields("the body does not fit", {"": "an object"})
    return document


def well_formed(reader: Reader, value: VariableValue) -> VariableValue:
    """Raises INVALID_ARGUMENT for a value that no command would store."""
    try:
        return ingest(value, None, "the value", reader, limits.LARGE_VALUE_BYTES_MAX)
    except InvalidValue as error:
        raise invalid(str(error)) from None


def unchecked(document: Json, declared: TypeDefinition, bytes_max: int) -> VariableValue | None:
    """Converts a document that has passed its screen. Returns None if it needs a `Conversion` after all."""
    if document is None:
        return VariableValue()
    value = _by_class(float(document) if type(document) is _Fraction else document)
    fits = types.belongs(value, declared) or types.is_open(declared)
    return value if fits and value.ByteSize() <= bytes_max else None


def unbuilt(document: Json) -> VariableValue:
    """Returns the document as JSON text for a worker. Its numbers keep their digits."""
    text = _EXACT_ENCODER.encode(document).decode()
    if type(document) is list:
        return VariableValue(json_arr=text, claim=UNBUILT)
    return VariableValue(json_obj=text, claim=UNBUILT)


def as_certain(value: VariableValue) -> VariableValue:
    """Spares the command a second search for doubts."""
    value.claim = PLAIN
    return value


class Conversion:
    """Converts the values of one request for the version that will read them, and collects the wrong parts."""

    def __init__(self, context: Context, plan: Plan | None, bytes_max: int = limits.VALUE_BYTES_MAX) -> None:
        self._context, self._plan = context, plan
        self._bytes_max = bytes_max
        self._rounded = set[float]()
        self._misspelt = set[str]()
        self._has_met_union = False
        self._has_met_long_integer = False
        self._is_quick = version.QUICK_CONVERSIONS.is_active(context.txn)
        self.wrong: dict[str, str] = {}
        """What is expected, by JSON Pointer."""

    def refusal(self, problem: str) -> Rejection:
        return wrong_fields(problem, dict(islice(self.wrong.items(), limits.WRONG_FIELDS_MAX)))

    def check_names(self, given: Collection[str], known: Collection[str], required: Collection[str], path: str) -> None:
        self.wrong |= {pointer(path, name): "no field with this name" for name in given if name not in known}
        self.wrong |= {pointer(path, name): "a value, because it is required" for name in required if name not in given}

    def omitted_nones(self, missing: Mapping[str, Json]) -> dict[str, Json]:
        """Takes the types of the required names that a request lacks. Java leaves out each of them that is None."""
        typed = {name: each for name, each in missing.items() if each not in (UNKNOWN, "any")}
        return {x: None for x, each in typed.items() if Place.of_value(self._context, self._plan, each).allows_none}

    def value(
        self,
        document: Json,
        declared: TypeDefinition,
        described: Json,
        path: str,
        note: Note = BLANK,
        key: Key | None = None,
    ) -> VariableValue:
        """Converts and checks a value. `described` is its Python type, or UNKNOWN.

        `key` names the value in the receiver's notes. If its class has to judge it, the result is `unbuilt`.
        """
        to = None if document is None else self.receiver(key)
        if to is not None and self.leaves_to_class(to, document):
            return unbuilt(document)
        value = self.converted(document, declared, described, path)
        self.check(value, described, path, note)
        if to is None:
            return value
        return unbuilt(document) if to.check.asking is not Asking.IN_DOUBT else as_certain(value)

    def receiver(self, key: Key | None) -> Receiver | None:
        return None if key is None or self._plan is None else class_verdicts.receiver(self._context, self._plan, key)

    def leaves_to_class(self, to: Receiver, document: Json) -> bool:
        """Returns whether the cluster's own verdict on the document would say nothing."""
        return class_verdicts.is_unknown_to_cluster(self._context, to, lambda _: document, self._bytes_max)

    def converted(self, document: Json, declared: TypeDefinition, described: Json, path: str) -> VariableValue:
        """Like `value`, for a command that makes the strict check itself."""
        value = self._convert(document, declared, Place.of_value(self._context, self._plan, described), path)
        yield_point()
        if value.ByteSize() > self._bytes_max:
            self.wrong[path] = f"a value of at most {self._bytes_max:,} bytes"
        return value

    def check(self, value: VariableValue, described: Json, path: str, note: Note = BLANK) -> None:
        if self._plan is not None and described not in (UNKNOWN, "any") and value.ByteSize() <= self._bytes_max:
            wrong = engine_of(self._plan).check_value(self._context, self._plan, described, value, note, self._rounded)
            self.wrong |= {path + inner: text for inner, text in wrong.items() if path + inner not in self._misspelt}

    @property
    def needs_check(self) -> bool:
        """Whether the command's check would not be enough for what has been converted.

        A refusal lists all wrong parts. The command cannot see lost digits, nor that an object has come without the
        label of its class. Plain text in place of a `Sealed` value must not reach the log.
        """
        may_seal = self._plan is not None and self._plan.programs.may_have_sealed
        return bool(self.wrong or self._rounded) or self._has_met_union or may_seal

    def _convert(self, document: Json, declared: TypeDefinition, place: Place, path: str) -> VariableValue:
        yield_point()
        document = _as_meant(document, place)
        match declared.WhichOneof("defined_type"), document:
            case _, None:
                return VariableValue()
            case "primitive_type", _:
                return self._primitive(document, declared.primitive_type, place, path)
            case None, str() if place.has(BytesType) and not place.has(StrType):
                return self._primitive(document, BYTES, place, path)
            case "struct_def_id", dict():
                return self._struct(document, declared, place, path)
            case "inline_map_def", dict():
                return self._map(document, declared.inline_map_def, place, path)
            case "inline_array_def", list():
                return self._array(document, declared.inline_array_def.array_type, place, path)
            case str(kind), _:
                self.wrong[path] = "a list" if kind == "inline_array_def" else "an object"
                if self._is_quick:
                    return VariableValue()  # Its parts cannot change the verdict.
        return _by_class(self._respelt(document, place, path))

    def _primitive(self, document: Json, kind: int, place: Place, path: str) -> VariableValue:
        if kind == DOUBLE and type(document) is int:
            return VariableValue(double=float(document))
        if kind == JSON_OBJ and place.types and not place.has(AnyType):  # A root model can be any JSON.
            return VariableValue(json_obj=_ENCODER.encode(self._respelt(document, place, path)))
        cls, expected = _PRIMITIVES[kind]
        if self._is_quick and type(document) in (list, dict) and type(document) is not cls:
            self.wrong[path] = expected
            return VariableValue()  # Its parts cannot change the verdict.
        document = self._respelt(document, place, path)
        if type(document) is cls:
            with suppress(ValueError, OverflowError, Raised, LimitExceeded):
                return _from_text(str(document), kind) if cls is str else _by_class(document)
        self.wrong[path] = expected
        return _by_class(document)

    def _until_refused[T](self, parts: Iterable[T]) -> Iterable[T]:
        """Ends a long collection once the refusal could not list another of its parts."""
        if not self._is_quick:
            return parts
        return takewhile(lambda _: len(self.wrong) < limits.WRONG_FIELDS_MAX, parts)

    def _array(self, document: list[Json], of: TypeDefinition, place: Place, path: str) -> VariableValue:
        value = VariableValue(array={})
        for index, item in self._until_refused(enumerate(document)):
            value.array.items.append(self._convert(item, of, place.inner(index), f"{path}/{index}"))
        return value

    def _struct(self, document: dict[str, Json], declared: TypeDefinition, place: Place, path: str) -> VariableValue:
        value = VariableValue(struct={"struct_def_id": declared.struct_def_id})
        if (definition := self._context.struct_def(declared.struct_def_id)) is None:
            raise invalid(f"the StructDef {struct_defs.name_of(declared.struct_def_id)} was deleted")
        fields = definition.struct_def.fields
        self._context.spend(work.PER_PART * len(fields))
        self.check_names(document, document, struct_defs.required(definition.struct_def), path)
        self._check_spelling(document, fields, path)
        for name, each in document.items():
            of, inner = fields[name].field_type if name in fields else ANY_TYPE, pointer(path, name)
            if _as_meant(each, place.inner(name)) is None and name in fields and not fields[name].is_nullable:
                self.wrong[inner] = "a value other than null"
            value.struct.struct.fields[name].value.CopyFrom(self._convert(each, of, place.inner(name), inner))
        return value

    def _map(self, document: dict[str, Json], declared: InlineMapDef, place: Place, path: str) -> VariableValue:
        """A key may be masked, so a path has `*` in its place."""
        value, inner = VariableValue(map={}), pointer(path, "*")
        for name, each in self._until_refused(document.items()):
            key: Json = name
            if declared.key_type.primitive_type in (BOOL, DOUBLE, INT):
                with suppress(ValueError):
                    key = json_text.parse(name)
            value.map.entries.add(
                key=self._convert(key, declared.key_type, Place(self._context), inner),
                value=self._convert(each, declared.value_type, place.inner(name), inner),
            )
        return value

    def _respelt(self, document: Json, place: Place, path: str) -> Json:
        """Gives amounts and large integers the spellings in which stored JSON keeps their digits.

        It does not change the document, which may be converted for another type too.
        """
        kind = type(document := _as_meant(document, place))
        if kind is list:
            return self._respelt_list(document, place, path) if document else document
        if kind is dict:
            return self._respelt_object(document, place, path)
        if kind in (int, _Fraction) and place.kinds == {DecimalType}:
            return str(document) if kind is int else document.text
        if kind is _Fraction:
            if place.has(DecimalType) and not is_kept_by_float(document.text):
                self._rounded.add(document)
            return float(document)
        if kind is int and not INT_MIN <= document <= INT_MAX:
            if not place.types:
                self.wrong[path] = _PRIMITIVES[INT][1]
            return {"$int": str(document)}
        return document

    def _respelt_list(self, items: list[Json], place: Place, path: str) -> list[Json]:
        shared = place.of_all_parts(items)
        if shared is not None and self._keep_their_spelling(items, shared):
            return items
        respelt = items.copy()
        for index, item in enumerate(items):
            if type(item) is not str:
                respelt[index] = self._respelt(item, shared or place.inner(index), f"{path}/{index}")
            if not index % _ITEMS_PER_YIELD:
                yield_point()
        return respelt

    def _respelt_object(self, members: dict[str, Json], place: Place, path: str) -> dict[str, Json]:
        self._has_met_union |= len(place.types) > 1
        shared = place.of_all_parts(members)
        if shared is not None and self._keep_their_spelling(members.values(), shared):
            return members
        members = place.without_aliases(members)
        fields, keys = place.fields, place.keys_by_name  # The check knows whether a class takes a field's name.
        self._check_spelling({keys.get(x, x): None for x in members} if keys else members, fields, path)
        members = members | dict.fromkeys(place.omitted_nones(members) if len(members) < len(fields) else ())
        for key, member in members.items():
            if type(member) is not str:  # The key of a dict may be masked.
                yield_point()
                field = keys.get(key, key)
                inner = pointer(path, key if field in fields else "*")
                members[key] = self._respelt(member, place.inner(field), inner)
        return members

    def _keep_their_spelling(self, parts: Collection[Json], place: Place) -> bool:
        """Recognises the usual parts of one place without a call for each. False means that they need `_respelt`."""
        if not place.is_open:
            kinds = set(map(type, parts)) - place.open_containers
            is_plain = kinds <= ({str, bool, int} if place.is_integer else {str, bool, int, _Fraction})
            if not is_plain or place.has(DecimalType):
                return False
        # After one has been found, each level of a deep document would search for it again.
        self._has_met_long_integer = self._has_met_long_integer or _has_long_integer(parts)
        return not self._has_met_long_integer

    def _check_spelling(self, given: Collection[str], fields: Collection[str], path: str) -> None:
        """A record ignores an unknown key, so a default would silently stand in for `totalCents`."""
        self._context.spend(len(fields))
        if given and (missing := [each for each in fields if each not in given]):
            unknown = {folded(key): key for key in given if key not in fields}
            for key in sorted(missing) if unknown else ():
                if (other := unknown.get(folded(key))) is not None:
                    self.wrong[pointer(path, key)] = f"the key {key}, not {other[:100]}"
                    self._misspelt.add(pointer(path, key))


def _has_long_integer(parts: Collection[Json]) -> bool:
    """Whether there is an integer of more than 64 bits among the documents or inside them."""
    while parts:
        yield_point()
        inside: list[Json] = []
        for part in parts:
            if (kind := type(part)) is list:
                inside += part
            elif kind is dict:
                inside += part.values()
            elif kind is int and not INT_MIN <= part <= INT_MAX:
                return True
        parts = inside
    return False


def _as_meant(document: Json, place: Place) -> Json:
    """Go writes an empty collection as null, and many programs write an integer as `2.0`."""
    if document is None and not place.allows_none:
        return [] if place.kinds == {ArrayType} else {} if place.kinds == {DictType} else None
    if type(document) is _Fraction and place.is_integer and 0 < abs(document) <= INT_MAX:
        return int(exact) if (exact := Decimal(document.text)) == int(exact) else document
    if type(document) is _Fraction and place.is_integer and not document.text.strip("-0."):
        return 0
    return document


def _by_class(document: Json) -> VariableValue:
    if type(document) in SCALAR_CASES:
        return VariableValue(**{SCALAR_CASES[type(document)]: document})
    yield_point()
    text = _ENCODER.encode(document)
    return VariableValue(json_arr=text) if type(document) is list else VariableValue(json_obj=text)


def _from_text(text: str, kind: int) -> VariableValue:
    if kind == STR:
        return VariableValue(str=text)
    if kind == BYTES:
        return VariableValue(bytes=b64decode(text, validate=True))
    if kind == WF_RUN_ID:
        return message_of(RunIdDocument(text), Meter())
    if (time := times.parse_datetime(text)).tzinfo is None:
        raise ValueError
    return message_of(time, Meter())
