"""Reads the titles, descriptions and constraints in annotations, and finds what the cluster cannot check."""

import inspect
import typing
from collections.abc import Container, Iterable, Mapping
from contextlib import suppress
from itertools import combinations
from types import NoneType
from typing import Annotated, Any

import msgspec

from konik.api.programs.notes import BLANK, ITEM, Note
from konik.sdk.errors import TaskSignatureError
from konik.sdk.values import class_code, late_constraints, schema
from konik.sdk.values.annotations import Var, bare, is_secret_class, is_union, resolved
from konik.sdk.values.codec.choices import has_missing_hook
from konik.sdk.values.codec.classes import RecordShape
from konik.sdk.values.codec.compiler import shape_of
from konik.sdk.values.codec.shape import Dialect, type_name, walk
from konik.sdk.values.codec.tags import untagged
from konik.sdk.values.constraints import Constraints
from konik.sdk.values.markers import Multiline, keywords_of, marking_in
from konik.sdk.values.narrowing import class_of
from konik.sdk.values.records import STRUCTS, alias_paths, hints_of, is_record, library_of, read_at, record_of


class NoteReader:
    """Reads annotations, and the record classes that they lead to. `class_id` names the classes in a marked type."""

    def __init__(self, class_id: schema.ClassId, *, opens_envelopes: bool = True) -> None:
        self.records: dict[type, Note] = {}
        self.unchecked: dict[str, str] = {}
        """By `Class.field` or `Class`: one part of its declaration that only Python can check."""
        self.lookalikes: set[tuple[str, str]] = set()
        """The names of two records in one union that plain JSON does not tell apart."""
        self.twins: set[tuple[str, str]] = set()
        """Those of which one has only further fields, which a writer in another language may leave out."""
        self._class_id = class_id
        self._open: list[Any] = []
        self._recursive: list[Any] = []
        self._opens_envelopes = opens_envelopes

    def read(self, annotation: Any, place: str = "") -> Note:
        if any(annotation is each for each in self._open):  # An alias or a TypedDict contains itself.
            self._recursive.append(annotation)
            return Note()
        self._open.append(annotation)
        try:
            note = self._read(resolved(annotation), place)
            if has_checks(note) and any(annotation is each for each in self._recursive):
                self.unchecked.setdefault(place, "a constraint inside a recursive type")
            return note
        except NameError, RecursionError, TaskSignatureError:  # The compiler refuses such a type where it matters.
            return Note()
        finally:
            self._open.pop()

    def _read(self, annotation: Any, place: str) -> Note:
        kind, arguments = typing.get_origin(annotation) or annotation, typing.get_args(annotation)
        if kind is Annotated:
            return self._annotated(arguments[0], arguments[1:], place)
        if is_union(annotation):
            members = [self.read(each, place) for each in arguments if each is not NoneType]
            records = [each for each in map(bare, arguments) if is_record(each)]
            self.lookalikes |= {(a.__name__, b.__name__) for a, b in combinations(records, 2) if _look_alike(a, b)}
            self.twins |= {(a.__name__, b.__name__) for a, b in combinations(records, 2) if _are_twins(a, b)}
            if len(members) > 1 and any(map(has_checks, members)):
                self.unchecked.setdefault(place, "a constraint inside a union")
            return members[0] if len(members) == 1 else Note(is_masked=any(each.is_masked for each in members))
        parts: Mapping[str, Any] = {}
        match _outermost(schema.describe(annotation, type_name)):
            case "record":
                self._record(kind)
                self._read_unnoted(arguments, place, "a type argument")
            case "typeddict":
                parts = hints_of(kind)
                self._read_unnoted(arguments, place, "a type argument")
                for setting in class_code.settings_of(kind):
                    self.unchecked.setdefault(place, setting)
            case "enum" if has_missing_hook(kind):
                self.unchecked.setdefault(place, f"{kind.__name__}._missing_")
            case "counter":
                self._read_unnoted(arguments, place, "a key")
            case "tuple":
                parts = {str(index): each for index, each in enumerate(arguments)}
            case "list" | "vartuple" | "set" | "frozenset" | "dict" if arguments:
                parts = {ITEM: arguments[0] if arguments[-1] is ... else arguments[-1]}
                self._read_unnoted(() if arguments[-1] is ... else arguments[:-1], place, "a key")
            case "opaque" if is_secret_class(kind):
                self._read_unnoted(arguments, place, "a secret")
            case form:
                is_foreign = hasattr(kind, "__get_pydantic_core_schema__")
                if is_foreign or (form == "opaque" and not class_code.takes_any_scalar(kind)):
                    self.unchecked.setdefault(place, type_name(kind))
                if type_name(kind) == "EmailStr":
                    return Note(is_email=True)
        return Note(parts=without_blanks({key: self.read(each, place) for key, each in parts.items()}))

    def _read_unnoted(self, annotations: Iterable[Any], place: str, role: str) -> None:
        """Reads the parts of a type for which a note has no place."""
        for annotation in annotations:
            if has_checks(self.read(annotation, place)):
                self.unchecked.setdefault(place, f"a constraint of {role}")

    def _annotated(self, inner: Any, metadata: tuple[Any, ...], place: str) -> Note:
        if (marking := marking_in(metadata)) and not self._opens_envelopes:
            return Note()
        note = self.read(inner, place)
        if marking:
            with suppress(TaskSignatureError):
                note.content = schema.describe(inner, self._class_id)
            note.checks = {}
        for each in metadata:
            _add_remarks(note, each)
            if _has_discriminating_function(each):
                self.unchecked.setdefault(place, "its discriminator")
        constraints = Constraints(inner, metadata)
        for name, bound in () if marking else constraints.checked.items():
            document = untagged(shape_of(class_of(bound), Dialect.PYDANTIC).write(bound))
            note.checks[name] = schema.describe(class_of(bound), type_name), document
        for name in constraints.unchecked:
            self.unchecked.setdefault(place, name)
        if isinstance(pattern := constraints.declared.get("pattern"), str):
            note.pattern = pattern
        _drop_checks(note, constraints.late)
        return note

    def _record(self, kind: Any) -> None:
        if kind in self.records or not is_record(kind):
            return
        is_own = kind.__module__.startswith("konik.sdk.")  # Its docstring is for programmers.
        self.records[kind] = note = Note(
            description="" if is_own else _docstring(kind),
            forbids_extra=_forbids_extra(kind),
            refused_names=_refused_names(kind) or None,
        )
        declared = getattr(kind, "__pydantic_fields__", None) or getattr(kind, "model_fields", {})
        for name, field in record_of(kind).fields.items():
            annotation = Annotated[field.type, declared[name]] if name in declared else field.type
            part = self.read(annotation, f"{kind.__name__}.{name}")
            _drop_checks(part, late_constraints.of_field(kind, name))
            if (path := read_at(kind, field)) != (field.written,) and kind not in STRUCTS:
                part.keywords = (part.keywords or {}) | {"x-read-at": list(path)}
            note.parts |= without_blanks({name: part})
        for field_name, code in () if is_own else class_code.of_record(kind):
            self.unchecked.setdefault(f"{kind.__name__}.{field_name}".rstrip(".*"), code)
        for name in _opaque_fields(kind):
            self.unchecked.setdefault(f"{kind.__name__}.{name}", "its JSON form")
        for subclass in type.__subclasses__(kind) if len(self._open) > 1 else ():
            self.read(subclass)


def without_blanks(notes: Mapping[str, Note]) -> dict[str, Note]:
    return {key: each for key, each in notes.items() if each != BLANK}


def _outermost(described: Any) -> str:
    """The kind of a type's description."""
    if isinstance(described, str):
        return described
    return _outermost(described[2]) if described[0] == "recursive" else str(described[0])


def has_checks(note: Note) -> bool:
    return bool(note.checks) or any(map(has_checks, note.parts.values()))


def _add_remarks(note: Note, metadata: Any) -> None:
    name = class_of(metadata).__name__
    if name == "FieldInfo" or isinstance(metadata, msgspec.Meta):
        note.title, note.description = str(metadata.title or note.title), str(metadata.description or note.description)
    elif name in ("Doc", "DocInfo") and isinstance(getattr(metadata, "documentation", None), str):
        note.description = inspect.cleandoc(metadata.documentation)
    if isinstance(key := getattr(metadata, "discriminator", None), str):
        note.discriminator = key
    if keywords := keywords_of(metadata):
        note.keywords = (note.keywords or {}) | keywords
    note.is_multiline |= metadata is Multiline or isinstance(metadata, Multiline)
    note.is_masked |= isinstance(metadata, Var) and metadata.masked


def _has_discriminating_function(metadata: Any) -> bool:
    """A `Field` holds a `Discriminator`, which holds a field's name or a function."""
    discriminator = getattr(metadata, "discriminator", None)
    return callable(getattr(discriminator, "discriminator", discriminator))


def _opaque_fields(kind: type) -> list[str]:
    """Names the fields of a model that only pydantic can read, although programs may know their types."""
    shape = shape_of(kind, Dialect.JSON)
    slots = shape.slots.values() if isinstance(shape, RecordShape) else ()
    return [slot.field.name for slot in slots if not slot.shape.is_decoded]


def _drop_checks(note: Note, names: Container[str]) -> None:
    note.checks = {name: check for name, check in note.checks.items() if name not in names}
    if "pattern" in names:
        note.pattern = BLANK.pattern
    for part in note.parts.values():
        _drop_checks(part, names)
    note.parts = without_blanks(note.parts)


def _forbids_extra(kind: Any) -> bool:
    options: Any = getattr(kind, "model_config", None) or getattr(kind, "__pydantic_config__", None) or {}
    is_forbidden = getattr(getattr(kind, "__struct_config__", None), "forbid_unknown_fields", False)
    return bool(is_forbidden) or (hasattr(options, "get") and options.get("extra") == "forbid")


def _refused_names(kind: Any) -> list[str]:
    """A field's name is always accepted if it is the key under which the SDK writes the field."""
    fields = [each for each in record_of(kind).fields.values() if each.written != each.name]
    if library_of(kind) != "pydantic":
        return [each.name for each in fields] if library_of(kind) == "msgspec" else []
    if kind.model_config.get("populate_by_name") or kind.model_config.get("validate_by_name"):
        return []
    aliases = {each.name: kind.model_fields[each.name].validation_alias for each in fields}
    return [name for name, alias in aliases.items() if alias is not None and [name] not in alias_paths(alias)]


def _look_alike(one: type, other: type) -> bool:
    """Whether each has all keys that the other requires, and no common key has two different types."""
    shapes = [shape_of(each, Dialect.JSON) for each in (one, other)]
    if not all(isinstance(each, RecordShape) and each.form == "object" and not each.tag for each in shapes):
        return False
    first, second = ({x.written: x for x in record_of(each).fields.values()} for each in (one, other))
    if any(each.is_required for key, each in (first | second).items() if key not in first or key not in second):
        return False
    pairs = [(first[key].type, second[key].type) for key in first.keys() & second.keys()]
    return all(bare(a) == bare(b) and _choices(a) == _choices(b) for a, b in pairs)


def _choices(annotation: Any) -> list[object]:
    """The values of the Literals in a type, which `bare` leaves out."""
    shapes = walk(shape_of(annotation, Dialect.JSON))
    return [value for shape in shapes if shape.form == "choice" for value in shape.values]


def _are_twins(one: type, other: type) -> bool:
    """Whether a value of one class is also exactly one of the other, if its writer leaves out defaults."""
    if not _look_alike(one, other):
        return False
    first, second = ({x.written for x in record_of(each).fields.values()} for each in (one, other))
    return first <= second or second <= first


def ambiguity(annotation: Any) -> str | None:
    """Says why a value of this type needs the SDK's tags, which a caller in another language does not write."""
    if (problem := schema.union_problem(annotation)) is not None:
        return problem
    reader = NoteReader(str, opens_envelopes=False)
    reader.read(annotation)
    for one, other in sorted(reader.twins):
        advice = f'give each a field such as `kind: Literal["{one.lower()}"]`'
        return f"{one} and {other} can have the same JSON, so other languages cannot tell them apart; {advice}"
    return None


def _docstring(kind: type) -> str:
    """A dataclass or a named tuple without one gets its signature, or its name."""
    text = inspect.cleandoc(kind.__doc__ or "")
    return "" if text.partition("(")[0] == kind.__name__ else text
