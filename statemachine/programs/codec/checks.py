"""Finds the wrong parts of a value that a sender can still correct.

The codec stops at its first error. This walks the same types, and asks the codec about each part. A command stores its
refusal, so a change of the verdicts, the wording or the fuel needs a new version of the state machine.
"""

from collections.abc import Callable, Container, Iterator
from contextlib import suppress
from dataclasses import dataclass, field
from decimal import Decimal
from typing import Final, NamedTuple

from konik.api.pb.values_pb2 import VariableValue
from konik.api.programs.constraints import RELATIONS, has_digits
from konik.api.programs.notes import BLANK, ITEM, Note, Notes
from konik.statemachine import version
from konik.statemachine.limits import WRONG_FIELDS_MAX
from konik.statemachine.programs.codec import verdicts
from konik.statemachine.programs.codec.choices import BackReference, EnumType, LiteralType, UnionType
from konik.statemachine.programs.codec.containers import ArrayType, DictType, FixedTupleType, TypedDictType
from konik.statemachine.programs.codec.messages import Document, document_of
from konik.statemachine.programs.codec.models import CheckedType, Constraint
from konik.statemachine.programs.codec.records import CLASS_KEY, RecordType
from konik.statemachine.programs.codec.scalars import ScalarType
from konik.statemachine.programs.codec.screens import Screens
from konik.statemachine.programs.codec.tags import Tagged, bare, is_unset
from konik.statemachine.programs.codec.untyped import AnyType, OpaqueType
from konik.statemachine.programs.codec.wire_type import (
    ERROR_COST,
    INNER,
    LAX,
    NULLABLE,
    PYDANTIC,
    VARIABLE,
    Dialect,
    WireType,
)
from konik.statemachine.programs.errors import Raised, value_error
from konik.statemachine.programs.meter import FUEL_MAX, LimitExceeded, Meter
from konik.statemachine.programs.objects import Value
from konik.statemachine.programs.values.kinds import Opaque, Record
from konik.statemachine.values.value import MASK

UNMASKED: Final = "the value itself, not its mask"

_PART_COST: Final = 10
_SCREENED_MIN: Final = 16
"""The items of a collection for which it pays to link a screen."""
_DECODED_FUEL_MAX: Final = FUEL_MAX // 5
"""A value whose screens need more is not decoded afterwards, because that would only use up the fuel."""
_NAMED_MAX: Final = 12
"""The members of an enum or a union that a refusal names."""
_CHARACTERS_MAX: Final = 200

_SCALARS: Final = {
    "None": "null",
    "bool": "true or false",
    "str": "a string",
    "int": "an integer",
    "float": "a number",
    "bytes": "bytes",
    "Decimal": "a decimal number, such as 1234.50",
    "UUID": "a UUID",
    "date": "a date, as YYYY-MM-DD",
    "time": "a time, as HH:MM",
    "datetime": "a date and time, such as 2030-12-31T18:00:00Z",
    "timedelta": "a duration, in seconds or such as PT1H30M",
}
_CONSTRAINTS: Final = {
    "gt": "more than {}",
    "ge": "at least {}",
    "lt": "less than {}",
    "le": "at most {}",
    "min_length": "a length of at least {}",
    "max_length": "a length of at most {}",
    "multiple_of": "a multiple of {}",
    "decimal_places": "at most {} decimal places",
    "max_digits": "at most {} digits",
}


class _Part(NamedTuple):
    path: str
    """A JSON Pointer."""
    type: WireType
    document: Document
    dialect: Dialect
    note: Note


@dataclass
class ValueCheck:
    """Checks one value against its type and the constraints in its notes."""

    meter: Meter
    notes: Notes
    is_strict: bool
    """Also refuses what the codec tolerates and the schema excludes, such as None for a type without it."""
    hides_keys: bool
    """The key of a dict may be masked, so a path has `*` in its place."""
    rounded: Container[float]
    """The numbers that have lost digits when their JSON was parsed."""
    sender: verdicts.Sender | None = None
    """Adds the rules of `verdicts.py` to a strict check."""
    screens: Screens | None = None
    """Lets a strict check skip the usual items of a long collection."""
    names_causes: bool = False
    """Whether a refusal tells a missing key and a string that is too long from a value of the wrong type."""
    refuses_masks: bool = False
    """Whether it refuses asterisks for a masked part, which a reader has sent back."""
    is_answer: bool = False
    """Whether a person has entered the value, who can mean neither an infinity nor a naive datetime."""
    is_built: bool = False
    """Whether its class has built the value. The constraints held before its validators, and need not hold after."""
    wrong: dict[str, str] = field(default_factory=dict)
    """What is expected, by path."""
    is_complete: bool = False
    """Whether the fuel was enough for every part."""

    def run(self, of: WireType, value: VariableValue, note: Note = BLANK) -> None:
        with suppress(LimitExceeded):
            if not isinstance(document := self._tried(document_of, value, self.meter, True), Raised):
                self._visit(_Part("", of, document, VARIABLE, note))
            self.is_complete = True
            if self.screens is not None and self.meter.used > _DECODED_FUEL_MAX:
                return
            if not self.wrong and isinstance(self._tried(of.decode, value, self.meter), Raised):
                self._refuse("", self._expected(of))

    def _tried(self, work: Callable[..., Value], *arguments: object) -> Value:
        """Returns the result, or the `Raised` with which a run would fail. Raises LimitExceeded only for the fuel."""
        stack = self.meter.stack
        try:
            return work(*arguments)
        except (Raised, LimitExceeded) as error:
            self.meter.spend(ERROR_COST)
            return error if isinstance(error, Raised) else value_error(str(error))
        finally:
            self.meter.stack = stack

    def _refuse(self, path: str, expected: str) -> None:
        if len(self.wrong) < WRONG_FIELDS_MAX:
            self.wrong.setdefault(path[:_CHARACTERS_MAX], expected[:_CHARACTERS_MAX])

    def _visit(self, whole: _Part) -> None:
        """It has a stack of its own, so that the codec can nest as deeply as in a run."""
        pending = [iter([whole])]
        while pending and len(self.wrong) < WRONG_FIELDS_MAX:
            if (part := next(pending[-1], None)) is None:
                pending.pop()
            else:
                self.meter.spend(_PART_COST + len(part.note.checks))
                pending.append(self._check(part))

    def _check(self, part: _Part) -> Iterator[_Part]:
        """Yields the parts inside, which are checked before it continues."""
        path, declared, document, dialect, note = part
        document = document.document if is_unset(document, self.meter) else document
        if document is None:
            is_tolerated = not self.is_strict and dialect != PYDANTIC
            if not is_tolerated and isinstance(self._tried(declared.read, None, self.meter, dialect, LAX), Raised):
                self._refuse(path, self._expected(declared))
            return
        of, constraints = self._unwrapped(declared)
        if self.refuses_masks and bare(document) == MASK.str and (note.is_masked or _is_secret(of)):
            self._refuse(path, UNMASKED)
            return
        assert isinstance(of.untyped, AnyType)
        scalars = of.untyped.scalars
        constraints += [
            Constraint(x, scalars[kind], bound) for x, (kind, bound) in note.checks.items() if kind in scalars
        ]
        if self.is_built:
            constraints.clear()
        part, count = part._replace(type=of, document=document), len(self.wrong)
        if self.sender and isinstance(of, UnionType) and type(document) is dict:
            if doubt := verdicts.doubt(of, document, note, self.sender, self.meter, dialect):
                self._refuse(pointer(path, doubt.key) if doubt.key else path, doubt.expected)
                return
        if (inside := self._inside(part)) is not None:
            yield from inside
            if not constraints or len(self.wrong) > count:
                return
        value = self._tried(of.read_whole, document, self.meter, dialect, NULLABLE)
        if (
            isinstance(value, Raised)
            or _lacks_envelope(of, document)
            or (self.is_strict and verdicts.is_unusable(value, dialect) and not self._is_meant(value, document))
        ):
            most = self.meter.capacity.text
            is_too_long = self.names_causes and type(document) is str and len(document) > most
            self._refuse(path, f"a string of at most {most:,} characters" if is_too_long else self._expected(of))
        elif type(value) is Decimal and type(document) is float and document in self.rounded:
            self._refuse(path, "a decimal number in a string, because a JSON number would lose digits")
        elif broken := next((each for each in constraints if not self._satisfies(each, value)), None):
            self._refuse(path, _CONSTRAINTS[broken.relation].format(broken.bound))
        elif inside is None and type(value) is Record and type(bare(document)) is dict:
            # The codec has chosen a member of a union, or a subclass.
            chosen = of.untyped.classes[value.cls.id]
            assert isinstance(chosen, RecordType)
            yield from () if chosen.format.is_root else self._fields(part, chosen, bare(document))

    def _is_meant(self, value: Value, document: Document) -> bool:
        return not self.is_answer and verdicts.is_meant(value, document, self.meter)

    def _unwrapped(self, of: WireType) -> tuple[WireType, list[Constraint]]:
        constraints: list[Constraint] = []
        while True:
            self.meter.spend(2)
            match of:
                case CheckedType():
                    constraints += of.constraints
                    of = of.inner
                case UnionType(members=[inner]) | BackReference(target=inner):
                    of = inner
                case _:
                    return of, constraints

    def _inside(self, part: _Part) -> Iterator[_Part] | None:
        """Returns None if the codec has to read the part as a whole."""
        path, of, document, dialect, note = part
        match of, document:
            case RecordType(), _ if of.format.is_root:
                return self._fields(part, of, dict.fromkeys(of.format.fields, document))
            case RecordType(), list() if of.cls.library == "namedtuple":
                return self._fields(part, of, dict(zip(of.format.fields, document, strict=False)))
            case RecordType(), dict() if CLASS_KEY not in document:
                return self._fields(part, of, document)
            case ArrayType(), list():
                return self._items(part, of.item)
            case FixedTupleType(), list() if len(document) == len(of.items):
                types = [(each, note.part(str(index))) for index, each in enumerate(of.items)]
            case DictType(), dict():
                return self._entries(part, of)
            case _:
                return None
        return (_Part(f"{path}/{x}", each, document[x], INNER[dialect], on) for x, (each, on) in enumerate(types))

    def _items(self, part: _Part, of: WireType) -> Iterator[_Part]:
        dialect, note = INNER[part.dialect], part.note.part(ITEM)
        screens = self._screens_for(part)
        screen = None if screens is None else screens.of(of, note, dialect, self.meter)
        for index, item in enumerate(part.document):
            if screen is None or self._tried(screen, item, self.meter) is not True:
                yield _Part(f"{part.path}/{index}", of, item, dialect, note)

    def _screens_for(self, collection: _Part) -> Screens | None:
        return self.screens if len(collection.document) >= _SCREENED_MIN else None

    def _fields(self, part: _Part, of: RecordType, given: dict[str, Document]) -> Iterator[_Part]:
        fields, notes = of.format.fields, self.notes.on_record(of.cls.id)
        given = of.without_aliases(given, self.meter)
        for key, tag in of.format.tag.items():
            if bare(given.get(key, tag)) != tag:
                self._refuse(pointer(part.path, key), str(tag))
        if self.sender and notes.forbids_extra:
            for key in verdicts.unknown_keys(of, given, self.meter):
                self._refuse(pointer(part.path, key), "no field with this name")
        if self.sender and version.SPELT_KEYS.is_in(self.meter.language):
            misspelt = verdicts.misspelt_keys(of, given, self.meter)
            for key, other in (misspelt | verdicts.refused_names(of, given, notes, self.meter)).items():
                self._refuse(pointer(part.path, key), f"the key {key}, not {other}")
        for index, (key, each) in enumerate(fields.items()):
            self.meter.spend(_PART_COST)
            path = part.path if of.format.is_root else pointer(part.path, index if type(part.document) is list else key)
            declared, name = (
                of.types.get(each.name, each.type),
                key if key in given or each.name in fields else each.name,
            )
            if name in given:
                # An instance sends its defaults too, and they need not meet the constraints.
                note = BLANK if bare(given[name]) == each.default else notes.part(each.name)
                yield _Part(path, declared, given[name], of.inner_dialect(part.dialect), note)
            elif isinstance(self._tried(of.default, each, self.meter), Raised):
                self._refuse(path, self._missing(declared))

    def _entries(self, part: _Part, of: DictType) -> Iterator[_Part]:
        path, _, document, dialect, note = part
        fields, required = (of.fields, of.required) if isinstance(of, TypedDictType) else ({}, ())
        self.meter.spend(len(required))
        for key in required if self.is_strict else ():
            if key not in document:
                self._refuse(pointer(path, key), self._missing(of.item_type(key)))
        keys = DictType(of.untyped, of.key, of.untyped)
        screens = self._screens_for(part)
        screen = None if screens is None else screens.of_entries(of, note, INNER[dialect], self.meter)
        for key, item in document.items():
            if screen is not None and self._tried(screen, key, item, self.meter) is True:
                continue
            inner = pointer(path, "*" if self.hides_keys and key not in fields else key)
            if type(item) is Tagged and item.name == "key":
                item = item.document
            elif isinstance(self._tried(keys.read, {key: None}, self.meter, dialect, NULLABLE), Raised):
                self._refuse(inner, f"a key that is {self._expected(of.key)}")
            yield _Part(inner, of.item_type(key), item, INNER[dialect], note.part(key if fields else ITEM))

    def _satisfies(self, constraint: Constraint, value: Value) -> bool:
        """A constraint that does not apply to the value's class holds."""
        relation, of, document = constraint
        if relation in RELATIONS and type(value) is not Opaque:
            outcome = self._tried(CheckedType(of.untyped, of, [constraint], None).check, value, self.meter)
            return outcome is None or "ValidationError" not in outcome.error.classes
        bound = self._tried(of.read, document, self.meter, PYDANTIC, LAX)
        if (
            relation not in _CONSTRAINTS
            or type(value) not in (int, Decimal)
            or type(bound) not in (int, float, Decimal)
        ):
            return True
        self.meter.spend(10 * _PART_COST)
        return has_digits(Decimal(value), relation, Decimal(str(bound)))

    def _expected(self, declared: WireType, is_member: bool = False) -> str:
        match of := self._unwrapped(declared)[0]:
            case ScalarType():
                return _SCALARS[of.name]
            case EnumType():
                return self._one_of([each.value for each in of.cls.by_value.values()])
            case LiteralType():
                return self._one_of(of.documents)
            case UnionType() if not is_member:
                return ", or ".join(self._expected(each, is_member=True) for each in of.members[:_NAMED_MAX])
            case FixedTupleType():
                return f"a list of {len(of.items)} items"
            case ArrayType():
                return "a list"
            case DictType():
                return "an object"
            case RecordType() | OpaqueType():
                return f"a value of the type {of.name}"
        return "another value"

    def _missing(self, declared: WireType) -> str:
        return self._expected(declared) + "; it is missing" * self.names_causes

    def _one_of(self, values: list[Document]) -> str:
        named = ", ".join(
            str(each)[:_CHARACTERS_MAX] for each in values[:_NAMED_MAX] if not isinstance(each, list | dict)
        )
        self.meter.spend(len(values) + len(named))
        return f"one of {named}" + (f" and {len(values) - _NAMED_MAX} more" if len(values) > _NAMED_MAX else "")


def pointer(path: str, key: object) -> str:
    """Extends a JSON Pointer."""
    return f"{path}/{str(key)[:_CHARACTERS_MAX].replace('~', '~0').replace('/', '~1')}"[:_CHARACTERS_MAX]


def is_kept_by_float(number: str) -> bool:
    with suppress(ArithmeticError):  # Its exponent is too large for a Decimal.
        return Decimal(number) == Decimal(repr(float(number)))
    return False


def _is_secret(of: WireType) -> bool:
    """pydantic's secrets are masked without a note."""
    return isinstance(of, OpaqueType) and of.name in ("SecretStr", "SecretBytes")


def _lacks_envelope(of: WireType, document: Document) -> bool:
    """A run passes any object on as a `Stored` or `Sealed` value, and only the task that gets it would fail."""
    if not (isinstance(of, OpaqueType) and isinstance(of.carrier, TypedDictType)):
        return False
    return tuple(bare(document)) != of.carrier.required
