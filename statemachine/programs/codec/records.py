"""The types of records."""

from collections.abc import Callable
from dataclasses import dataclass, field
from typing import Final, override

from konik.statemachine import version
from konik.statemachine.programs.codec.containers import CONTAINER_COST
from konik.statemachine.programs.codec.messages import Document, StructDocument, as_received, compact, parse
from konik.statemachine.programs.codec.tags import Tagged, Tags, as_unset, is_unset, join
from konik.statemachine.programs.codec.wire_type import (
    EXACT,
    JSON,
    LAX,
    MSGSPEC,
    NATIVE,
    PYDANTIC,
    STRUCT,
    Dialect,
    Tolerance,
    WireType,
    all_fit,
    attempt,
)
from konik.statemachine.programs.errors import Raised, Unsendable, type_error, unsupported, value_error
from konik.statemachine.programs.meter import FinalMarks, Meter
from konik.statemachine.programs.objects import Value, loaded
from konik.statemachine.programs.values.classes import PLAIN, RecordClass
from konik.statemachine.programs.values.kinds import Record

CLASS_KEY: Final = "$class"
"""Names the class of an instance of a subclass, where the type names only its base class."""

FINAL_KEY: Final = "$final"
"""Tells a worker that the class's constructor must not change the fields again. It is passed on like an unknown key."""

_MARK_OF_RUN: Final = "run"
"""The value of `FINAL_KEY` if a run has added it. Unlike a worker's `true`, it is passed on only to Python code."""

NO_DEFAULT: Final = Ellipsis

_OWN_DIALECTS: Final = {"pydantic": PYDANTIC, "msgspec": MSGSPEC}


@dataclass(slots=True, frozen=True)
class WireField:
    name: str
    key: str
    type: WireType
    default: Document
    """In the class's own dialect. NO_DEFAULT if there is no constant default."""
    default_tags: Tags | None
    factory: Callable[[Meter], Value] | None
    """Computes a default that is not constant."""

    @property
    def has_default(self) -> bool:
        return self.default is not NO_DEFAULT or self.factory is not None


@dataclass(slots=True, eq=False)
class RecordFormat:
    """The options of a record class that concern the codec."""

    cls: RecordClass
    struct: str | None
    tag: dict[str, str | int]
    """The key and value by which a msgspec struct names its class."""
    computed: frozenset[str]
    """The keys of pydantic's computed fields. They are dropped, because a program could not keep them up to date."""
    is_root: bool
    """Whether the record is written as its only field."""
    keeps_extra: bool
    is_strict: bool
    has_validator: bool
    hook: str
    """The name of the class's method among `CONSTRUCTOR_HOOKS`, or an empty string."""
    has_dump_hook: bool
    """Whether pydantic's `model_dump` does more than copy the fields."""
    fields: dict[str, WireField] = field(default_factory=dict)
    """By key. It is filled once all classes are known."""
    aliases: dict[str, list[list[str | int]]] = field(default_factory=dict)
    """By key: the paths at which pydantic looks for the field, in order."""
    run_hook: Callable[[Meter, Record], Value] | None = None
    """Calls `hook`, if the module has its code."""


class RecordType(WireType):
    """An object with one key per field, or an array for a named tuple.

    A missing field takes its default. Unknown keys are kept in `Record.extra` and written again, so that a field which
    a newer worker added reaches the next task.
    """

    def __init__(
        self, untyped: WireType, format: RecordFormat, types: dict[str, WireType], subclasses: dict[str, RecordType]
    ) -> None:
        super().__init__(untyped)
        self.format, self.cls, self.name = format, format.cls, format.cls.name
        self.types = types
        """The types of fields that the arguments of a generic class change."""
        self.subclasses = subclasses
        self._tags = {subclass.cls.id: tag for tag, subclass in subclasses.items()}
        self._own_dialect = _OWN_DIALECTS.get(self.cls.library)

    @override
    def inner_dialect(self, dialect: Dialect) -> Dialect:
        if dialect in NATIVE:
            return STRUCT if self.format.struct is not None else self._own_dialect or JSON
        return self._own_dialect or dialect

    def without_aliases(self, document: dict[str, Document], meter: Meter) -> dict[str, Document]:
        """Returns the object with each field under its key. An alias comes first, unless it is another field's key."""
        if not self.format.aliases or not version.FIELD_ALIASES.is_in(meter.language):
            return document
        fields, found, used = self.format.fields, dict[str, Document](), set[str | int]()
        for key, paths in self.format.aliases.items():
            meter.spend(2 * sum(map(len, paths)))
            for path in paths:
                is_of_field = path[0] in fields and path != [key]
                if not (is_of_field and key in document) and (item := _at(document, path)) is not NO_DEFAULT:
                    found[key] = item
                    used.add(path[0])
                    break
        meter.spend(len(document))
        return {key: item for key, item in document.items() if key in fields or key not in used} | found

    @override
    def read(self, document: Document, meter: Meter, dialect: Dialect, tolerance: Tolerance) -> Value:
        if self.format.has_validator and meter.checks_constraints and version.BOUNDS_BEFORE_CODE.is_in(meter.language):
            return self._read_without_bounds(document, meter, dialect, tolerance)
        fields, tags = self.format.fields, self.format.tag
        meter.spend(CONTAINER_COST + 2 * len(fields))
        if self.format.is_root:
            document = dict.fromkeys(fields, document)
        elif self.cls.library == "namedtuple" and type(document) is list:
            if tolerance == EXACT and len(document) != len(fields):
                raise self.misfit(document, meter)
            document = dict(zip(fields, document, strict=False))
        elif type(document) is not dict or (tolerance == EXACT and self.cls.library == "namedtuple"):
            return self.read_other(document, meter, dialect, tolerance)
        elif CLASS_KEY in document:
            return self._read_subclass(document, meter, dialect, tolerance)
        elif self.format.aliases:
            document = self.without_aliases(document, meter)
        is_other_class = tags and any(_given(document.get(key, tag), meter) != tag for key, tag in tags.items())
        if is_other_class or (tolerance == EXACT and self.distance(document, meter) != (0, 0)):
            raise type_error(f"{self.name} is expected, and this dict has other fields")
        meter.enter()
        values, inner, found = {}, self.inner_dialect(dialect), 0
        unset: list[str] = []
        try:
            for key, each in fields.items():
                # A field with an alias can also arrive under its name, unless that name is another field's key.
                if key not in document and (each.name not in document or each.name in fields):
                    values[each.name] = self.default(each, meter)
                    unset.append(each.name)
                    continue
                item = document[key] if key in document else document[each.name]
                if meter.has_tags and is_unset(item, meter):
                    item = item.document
                    unset.append(each.name)
                of = self.types.get(each.name, each.type)
                values[each.name] = (of.read if tolerance <= LAX else of.read_part)(item, meter, inner, tolerance)
                found += 1
        except Raised as refusal:
            raise within(refusal, f"{self.name}.{each.name}", meter) from None
        extra = self._extra(document, meter) if found < len(document) else ""
        meter.leave()
        record = Record(meter, self.cls, values, extra)
        if unset:
            record.mark_unset(unset, meter)
        return record

    def _read_without_bounds(self, document: Document, meter: Meter, dialect: Dialect, tolerance: Tolerance) -> Value:
        """A worker has checked the bounds before the validators ran, which may then have lengthened a string."""
        meter.checks_constraints = False
        try:
            return self.read(document, meter, dialect, tolerance)
        finally:
            meter.checks_constraints = True

    @override
    def read_other(self, document: Document, meter: Meter, dialect: Dialect, tolerance: Tolerance) -> Value:
        is_labelled = type(document) is Tagged and document.name == "member"
        subclass = self.labelled_subclass(document.detail, meter) if is_labelled else None
        return WireType.read_other(subclass or self, document, meter, dialect, tolerance)

    def labelled_subclass(self, label: object, meter: Meter) -> RecordType | None:
        """A sender that does not know the declared type names a subclass by a tag, instead of `CLASS_KEY`."""
        meter.spend(len(self.subclasses))
        return next((each for each in self.subclasses.values() if label == [each.name, 0] != [self.name, 0]), None)

    def _read_subclass(
        self, document: dict[str, Document], meter: Meter, dialect: Dialect, tolerance: Tolerance
    ) -> Value:
        meter.spend(len(document))
        rest = dict(document)
        tag = rest.pop(CLASS_KEY)
        if type(tag) is not str or tag not in self.subclasses:
            raise value_error(
                f"the value has a subclass of {self.name} that the workflow does not know; deploy it again"
            )
        meter.enter(2)
        value = self.subclasses[tag].read(rest, meter, dialect, tolerance)
        meter.leave(2)
        return value

    def default(self, missing: WireField, meter: Meter) -> Value:
        if missing.factory is not None:
            return missing.factory(meter)
        if missing.default is NO_DEFAULT:
            raise type_error("the field is missing, and has no default that a workflow can compute")
        document = missing.default
        if missing.default_tags and version.TAGGED_VALUES.is_in(meter.language):
            compact([document, missing.default_tags], meter)  # This charges for their size.
            document = join(document, missing.default_tags, meter)
        return self.types.get(missing.name, missing.type).read(document, meter, self._own_dialect or JSON, LAX)

    def added_field(self, name: str, extra: str, meter: Meter) -> Value:
        """A worker that already had the field may have sent it, as one of the unknown keys in `extra`."""
        meter.spend(len(self.format.fields))
        added = next(each for each in self.format.fields.values() if each.name == name)
        sent = parse(extra, meter) if extra else {}
        try:
            if type(sent) is dict and added.key in sent:
                return added.type.read(sent[added.key], meter, self._own_dialect or JSON, LAX)
            return self.default(added, meter)
        except Raised:
            raise unsupported(f"computing the new field {self.name}.{name} of a stored object") from None

    def distance(self, document: dict[str, Document], meter: Meter) -> tuple[int, int]:
        """Returns the numbers of unknown and of missing keys."""
        format = self.format
        meter.spend(10 + len(document) + len(format.fields))
        present = sum(key in format.fields or key in format.tag for key in document)
        ignored = sum(key in format.computed or key == FINAL_KEY for key in document)
        unknown = 0 if format.keeps_extra else len(document) - present - ignored
        return unknown, len(format.fields) + len(format.tag) - present

    def _extra(self, document: dict[str, Document], meter: Meter) -> str:
        format = self.format
        meter.spend(3 * len(document))
        known = format.fields, self.cls.fields, format.tag, format.computed
        unknown = {key: item for key, item in document.items() if not any(key in keys for keys in known)}
        return compact(self._copy(unknown, meter), meter) if unknown else ""

    def _copy(self, document: Document, meter: Meter) -> Document:
        """Returns the document as plain JSON data, and charges for its size."""
        return self.untyped.write(self.untyped.read(document, meter, JSON, LAX), meter, JSON)

    @override
    def owns(self, value: Value) -> bool:
        return type(value) is Record and (value.cls is self.cls or value.cls.id in self._tags)

    @override
    def fits(self, value: Value, meter: Meter) -> bool:
        if not self.owns(value):
            return False
        meter.spend(len(self.types))
        return all_fit(((of, value.get(name)) for name, of in self.types.items() if name in value.fields), meter)

    @override
    def dump(self, value: Record, meter: Meter, dialect: Dialect) -> Document:
        if self.cls.library == PLAIN:
            raise Unsendable(unsupported(f"sending a {self.name} object"))
        if value.packed is not None and (kept := self.packed_document(value, meter, dialect)) is not None:
            return kept
        meter.spend(CONTAINER_COST + 6 * len(self.format.fields))
        meter.enter()
        if value.cls is self.cls:
            document = self._dump_fields(value, meter, dialect)
            if self.format.hook and version.FINAL_RECORDS.is_in(meter.language):
                self._update_mark(document, meter, dialect)
        else:
            tag = self._tags[value.cls.id]
            document = self.subclasses[tag].dump(value, meter, dialect)
            document = {CLASS_KEY: tag, **document} if type(document) is dict else document
        meter.leave()
        return document

    def _update_mark(self, document: Document, meter: Meter, dialect: Dialect) -> None:
        """A struct has no place for the mark, so it is refused if it would need one."""
        is_struct = type(document) is StructDocument
        if meter.final_marks is FinalMarks.DROP and not is_struct and document.get(FINAL_KEY) == _MARK_OF_RUN:
            del document[FINAL_KEY]
        if meter.final_marks is not FinalMarks.ADD:
            return
        if not is_struct:
            document.setdefault(FINAL_KEY, _MARK_OF_RUN)
        elif attempt(meter, self._would_change, document, meter, dialect) is True:
            problem = f"{self.format.hook} of {self.name} would change the value again on arrival"
            raise Unsendable(type_error(f"{problem}; use a dataclass"))

    def _would_change(self, document: StructDocument, meter: Meter, dialect: Dialect) -> bool:
        """Builds the record again as its receiver would. If the hook raises, the receiver reports that."""
        if self.format.run_hook is None:
            return False
        copy = self.read_whole(as_received(document), meter, dialect)
        before = self._dump_fields(copy, meter, dialect)
        self.format.run_hook(meter, copy)
        return bool(self._dump_fields(copy, meter, dialect) != before)

    def _dump_fields(self, value: Record, meter: Meter, dialect: Dialect) -> Document:
        format, inner = self.format, self.inner_dialect(dialect)
        document: dict[str, Document] = {} if inner == STRUCT else {**format.tag}
        try:
            for key, each in format.fields.items():
                meter.spend(len(key) // 4)
                document[key] = self.types.get(each.name, each.type).write(value.get(each.name), meter, inner)
                if each.name in value.unset and version.UNSET_FIELDS.is_in(meter.language):
                    document[key] = as_unset(document[key], meter)
        except Raised as refusal:
            raise within(refusal, f"{self.name}.{each.name}", meter) from None
        if format.is_root:
            return document[next(iter(format.fields))]
        if self.cls.library == "namedtuple":
            return list(document.values())
        if text := loaded(value.extra):
            extra = self._copy(parse(text, meter), meter)
            document |= {key: item for key, item in extra.items() if key not in document} if type(extra) is dict else {}
        return StructDocument(format.struct, document) if inner == STRUCT and format.struct is not None else document


def _given(item: Document, meter: Meter) -> Document:
    return item.document if is_unset(item, meter) else item


def within(refusal: Raised, place: str, meter: Meter) -> Raised:
    """Adds the field's name to the text of an error."""
    match refusal.error.arguments:
        case [str(text)]:
            meter.spend(20 + (len(place) + len(text)) // 4)
            refusal.error.arguments = [f"{place}: {text}"]
    return refusal


def _at(document: Document, path: list[str | int]) -> Document:
    """Returns NO_DEFAULT if the document has nothing at the path."""
    for step in path:
        is_item = type(document) is list and type(step) is int and -len(document) <= step < len(document)
        if not is_item and not (type(document) is dict and step in document):
            return NO_DEFAULT
        document = document[step]
    return document
