"""The forms of packed values: for a type, the pattern of its JSON and the way to open that by one level.

If a text matches the pattern, the type can decode it, and encoding the result gives the same text. Any other
text, and every value of a type without a form, is decoded whole when it arrives.
"""

import json
import re
from abc import abstractmethod
from collections.abc import Callable, Mapping
from datetime import date, datetime, time
from decimal import Decimal
from functools import cache, cached_property, partial
from hashlib import blake2b
from typing import Any, Final, Protocol

from konik.statemachine import version
from konik.statemachine.programs.codec import bounds, patterns
from konik.statemachine.programs.codec.bounds import Test
from konik.statemachine.programs.codec.messages import Document
from konik.statemachine.programs.codec.records import FINAL_KEY, RecordType
from konik.statemachine.programs.codec.tags import Tagged, bare, mark_unset, split, unset_bitmap
from konik.statemachine.programs.codec.wire_type import INNER, JSON, LAX, STRUCT, VARIABLE, Dialect, WireType
from konik.statemachine.programs.errors import Raised
from konik.statemachine.programs.meter import Meter
from konik.statemachine.programs.objects import Value
from konik.statemachine.programs.values.classes import Classes, EnumClass, EnumMember, RecordClass
from konik.statemachine.programs.values.kinds import ALL_SET, Expired, List, Record, Sequence, Tuple, Uuid
from konik.statemachine.programs.values.mappings import Dict, key_token
from konik.statemachine.programs.values.packed import Packable, Packed
from konik.statemachine.programs.values.pages import PAGE_ITEMS, PagedList
from konik.statemachine.values.errors import EvaluationError
from konik.statemachine.values.text import json_text

_DEPTH_MAX: Final = 16
_DESCRIPTION_MAX: Final = 400
"""The characters of a type's JSON. It is stored with each packed value."""
_MEMBERS_MAX: Final = 1_000
_PATTERN_MAX: Final = 16_000
"""Compiling a pattern is not metered, so this bounds its time."""

_MARKED_PER_UNIT: Final = 2
"""The characters that one unit pays for when a text has unset fields, because each part is then visited."""
PART_COST: Final = 8
_SCALAR_COST: Final = 20
_MEMBER_COST: Final = 4
_PARSERS: Final[dict[str, tuple[Callable[[str], Value], int]]] = {
    "date": (date.fromisoformat, 4),
    "datetime": (datetime.fromisoformat, 12),
    "decimal": (Decimal, 4),
    "time": (time.fromisoformat, 12),
    "uuid": (lambda text: Uuid(int(text.replace("-", ""), 16)), 10),
}
"""Each with its fuel. They check nothing, because the text has matched a pattern that every Python reads alike."""
_ANY_LIST: Final = '["list","any"]'
_ANY_DICT: Final = '["dict","any","any"]'
_FINAL: Final = json_text.write({FINAL_KEY: True})


class Types(Protocol):
    """What forms need from a module's `Codec`."""

    classes: Classes

    def link(self, description: Any) -> WireType: ...

    def added_field(self, class_id: str, name: str, extra: str, meter: Meter) -> Value: ...


class _NoForm(Exception):
    """The type, or one of its parts, has no pattern."""


class PartForm:
    """The form of a value whose document is the value itself."""

    depth = 0
    test: Test | None = None
    """Checks the bounds of a document that has matched the pattern. None if the type has none."""

    def __init__(self, pattern: str) -> None:
        self.pattern = pattern

    def value(self, document: Document, meter: Meter) -> Value:
        """Never raises, because a commit can call it."""
        return document


class _ScalarForm(PartForm):
    def __init__(self, pattern: str, read: Callable[[Document], Value], cost: int = _SCALAR_COST) -> None:
        super().__init__(pattern)
        self._read, self._cost = read, cost

    def value(self, document: Document, meter: Meter) -> Value:
        meter.fuel -= self._cost if version.LOWER_FUEL.is_in(meter.language) else _SCALAR_COST
        return self._read(document)


class _OptionalForm(PartForm):
    def __init__(self, inner: PartForm) -> None:
        super().__init__(patterns.optional(inner.pattern))
        self.inner, self.depth = inner, inner.depth + 1
        if test := inner.test:
            self.test = lambda document: document is None or test(document)

    def value(self, document: Document, meter: Meter) -> Value:
        return None if document is None else self.inner.value(document, meter)


class _BoundedForm(PartForm):
    def __init__(self, inner: PartForm, test: Test) -> None:
        super().__init__(inner.pattern)
        self._inner, self.depth = inner, inner.depth + 1
        self.test = test if (others := inner.test) is None else lambda document: test(document) and others(document)

    def value(self, document: Document, meter: Meter) -> Value:
        return self._inner.value(document, meter)


class _AnyForm(PartForm):
    def __init__(self, container: Callable[[bool], "ContainerForm"]) -> None:
        super().__init__(patterns.ANY)
        self.container = container
        """Returns the form of a list for True, and that of a dict for False."""

    def value(self, document: Document, meter: Meter) -> Value:
        kind = type(document)
        return self.container(kind is list).value(document, meter) if kind is list or kind is dict else document


class ContainerForm(PartForm):
    """Implements `packed.Form`."""

    name: str
    description: Any
    dialect: Dialect

    def __init__(self, pattern: str, kind: type[Packable], parts: list[PartForm]) -> None:
        super().__init__(pattern)
        self._kind, self._parts, self.depth = kind, parts, 1 + max([part.depth for part in parts], default=0)

    def matches(self, text: str) -> bool:
        if (self._with_escapes if "\\" in text else self._without_escapes).fullmatch(text) is None:
            return False
        return self.test is None or self.test(json_text.parse_stored(text))

    @cached_property
    def _with_escapes(self) -> re.Pattern[str]:
        return re.compile(self.pattern)

    @cached_property
    def _without_escapes(self) -> re.Pattern[str]:
        return re.compile(self.pattern.replace(patterns.STRING, patterns.PLAIN_STRING))

    def value(self, document: Document, meter: Meter) -> Value:
        return self.packed(Packed(self, meter, None, document))

    def packed(self, packed: Packed) -> Value:
        """Returns the unopened value."""
        meter = packed.meter
        meter.fuel -= PART_COST
        meter.has_packed_values = True
        value = object.__new__(self._kind)
        value.address, value.packed = 0, packed
        return value

    def parse(self, text: str, meter: Meter) -> Document:
        text, _, unset = text.partition("\n")
        document = json_text.parse_stored(text)
        if unset and version.UNSET_FIELDS.is_in(meter.language):
            meter.count(len(text) // _MARKED_PER_UNIT)
            mark_unset(document, bytes.fromhex(unset), meter)
        return document

    def write(self, document: Document, meter: Meter) -> str:
        if not version.UNSET_FIELDS.is_in(meter.language):
            return json_text.write_stored(document)
        document, tags = split(document, meter)
        text = json_text.write_stored(document)
        return f"{text}\n{unset_bitmap(tags).hex()}" if tags else text

    @abstractmethod
    def open(self, value: Any, packed: Packed) -> None:
        """See `packed.Form`."""


def _lazily(meter: Meter, count: int, item: Callable[[int], Value]) -> PagedList:
    def page(number: int) -> list[Value]:
        positions = range(number * PAGE_ITEMS, min(count, (number + 1) * PAGE_ITEMS))
        meter.overdraw(2 * len(positions))
        return list(map(item, positions))

    meter.count(2 * count)  # A commit may have to store every item.
    return PagedList(meter, 0, count, page)


class _SequenceForm(ContainerForm):
    """It has the form of each position, or one for all."""

    def open(self, value: Sequence, packed: Packed) -> None:
        items, parts, meter = packed.document, self._parts, packed.meter
        value.items = packed.content = _lazily(
            meter, len(items), lambda position: parts[position % len(parts)].value(items[position], meter)
        )


class _DictForm(ContainerForm):
    def __init__(self, pattern: str, fields: Mapping[str, PartForm], item: PartForm) -> None:
        super().__init__(pattern, Dict, [*fields.values(), item])
        self._fields, self._item = fields, item

    def open(self, value: Dict, packed: Packed) -> None:
        document, meter, hashing = packed.document, packed.meter, _meter()
        keys = tuple(document)
        index = {key_token(hashing, key): 2 * number for number, key in enumerate(keys)}
        meter.count(hashing.used + 4 * len(keys))  # A commit may have to store every entry.
        value.entries = packed.content = PagedList(meter, 0, 2 * len(keys), partial(self._page, document, keys, meter))
        value.index, value.first, value.version = index, 0, len(keys)

    def _page(self, document: Document, keys: tuple[str, ...], meter: Meter, number: int) -> list[Value]:
        page: list[Value] = []
        for key in keys[number * PAGE_ITEMS // 2 : (number + 1) * PAGE_ITEMS // 2]:
            page += key, self._fields.get(key, self._item).value(bare(document[key]), meter)
        meter.fuel -= 2 * len(page)
        return page


class _RecordForm(ContainerForm):
    """After a migration, `current` has other classes than the ones that wrote the text. Fields then match by name."""

    def __init__(self, pattern: str, of: RecordType, fields: list[PartForm], current: Types) -> None:
        super().__init__(pattern, Record, fields)
        self._current, self._cls = current, current.classes.get(of.cls.id)
        self._is_tuple, self._size = of.cls.library == "namedtuple", len(fields) + len(of.format.tag)
        self._fields = [
            (each.name, position if self._is_tuple else key, fields[position])
            for position, (key, each) in enumerate(of.format.fields.items())
        ]
        self.test = bounds.of_parts((key, form.test) for _, key, form in self._fields)

    def packed(self, packed: Packed) -> Value:
        if not isinstance(self._cls, RecordClass):
            return Expired("an object whose class was removed")
        record = ContainerForm.packed(self, packed)
        record.cls = self._cls
        return record

    def open(self, value: Record, packed: Packed) -> None:
        document, meter = packed.document, packed.meter
        meter.spend(2 * len(self._fields))
        fields, unset = {}, []
        for name, key, form in self._fields:
            if type(item := document[key]) is Tagged:
                item = item.document
                unset.append(name)
            fields[name] = item if type(form) is PartForm else form.value(item, meter)
        extra = _FINAL if len(document) > self._size else ""
        if self.description is None:
            unset += value.cls.fields.keys() - fields.keys()
            fields = self._with_current_fields(value.cls, fields, extra, meter)
            value.packed = None
        value.fields = packed.content = fields
        value.extra, value.unset = extra, ALL_SET
        if unset:
            value.mark_unset(unset, meter)

    def _with_current_fields(
        self, cls: RecordClass, old: dict[str, Value], extra: str, meter: Meter
    ) -> dict[str, Value]:
        added = self._current.added_field
        return {name: old[name] if name in old else added(cls.id, name, extra, meter) for name in cls.fields}


class ModuleForms:
    """The forms of one module's types. They make values of the classes of `current`."""

    def __init__(self, codec: Types, current: Types) -> None:
        self._codec, self._current = codec, current
        self._known: dict[tuple[Dialect, str], PartForm] = {}
        self._of_types: dict[tuple[WireType, bool], ContainerForm | None] = {}
        self.by_name: dict[str, ContainerForm] = {}
        """What `named` has returned so far."""

    @cached_property
    def class_table(self) -> str:
        return json.dumps({id: cls.entry for id, cls in self._codec.classes.items()}, separators=(",", ":"))

    @cached_property
    def digest(self) -> str:
        """Identifies the class table. The name of each form starts with it."""
        return blake2b(self.class_table.encode(), digest_size=8).hexdigest()

    def of_whole(self, declared: WireType, is_array: bool, language: int) -> ContainerForm | None:
        """Returns the form of a VariableValue of this type that is a JSON_ARR or a JSON_OBJ."""
        try:
            form = self._of_types[declared, is_array]
        except KeyError:
            form = self._of_types.setdefault((declared, is_array), self._new_whole(declared, is_array))
        return None if form and form.test and not version.PACKED_BOUNDS.is_in(language) else form

    def _new_whole(self, declared: WireType, is_array: bool) -> ContainerForm | None:
        try:
            form = self._form(declared.description, VARIABLE, 0)
        except _NoForm:
            return None
        if isinstance(form, _OptionalForm):
            form = form.inner
        if isinstance(form, _AnyForm):
            return form.container(is_array)
        return form if isinstance(form, ContainerForm) else None

    def named(self, name: str) -> ContainerForm:
        _, dialect, described = name.split(" ", 2)
        form = self._known.get((int(dialect), described)) or self._form(json.loads(described), int(dialect), 0)
        assert isinstance(form, ContainerForm)
        self.by_name[name] = form
        return form

    def _form(self, node: Any, dialect: Dialect, depth: int) -> PartForm:
        """Whether it raises _NoForm for `depth` 0 does not depend on the forms that are already known."""
        described = json.dumps(node, separators=(",", ":"))
        if (form := self._known.get((dialect, described))) is None:
            if depth > _DEPTH_MAX or len(described) > _DESCRIPTION_MAX:
                raise _NoForm
            form = self._new_form(node, dialect, depth + 1)
            if form.depth > _DEPTH_MAX or len(form.pattern) > _PATTERN_MAX:
                raise _NoForm
            self._known[dialect, described] = form
        return form

    def _new_form(self, node: Any, dialect: Dialect, depth: int) -> PartForm:
        def part(inner: Any) -> PartForm:
            return self._form(inner, INNER[dialect], depth)

        form: ContainerForm
        match node:
            case "any":
                return _AnyForm(partial(self._untyped, dialect))
            case str(name) if (pattern := patterns.scalar(name, dialect)) is not None:
                return _ScalarForm(pattern, *_PARSERS[name]) if name in _PARSERS else PartForm(pattern)
            case ["enum" | "literal", *_] if dialect == INNER[dialect]:
                texts, read = self._choices(node, dialect), self._reader(node, dialect)
                if all(text.startswith('"') for text in texts):
                    return _ScalarForm(patterns.one_of(texts), cache(read), _MEMBER_COST)
                return _ScalarForm(patterns.one_of(texts), read)
            case ["union", "none", inner] | ["union", inner, "none"]:
                return _OptionalForm(self._form(inner, dialect, depth))
            case ["checked", inner, _] if (test := bounds.test_of(self._codec.link(node), _meter())) is not None:
                return _BoundedForm(self._form(inner, dialect, depth), test)
            case ["record", *_] if isinstance(of := self._codec.link(node), RecordType):
                form, dialect = self._record(of, node, dialect, depth), of.inner_dialect(dialect)
            case ["list" | "vartuple" as kind, item]:
                form = _SequenceForm(
                    patterns.array(part(item).pattern), List if kind == "list" else Tuple, [part(item)]
                )
                form.test = bounds.of_each(part(item).test)
            case ["tuple", *items]:
                parts = list(map(part, items))
                form = _SequenceForm(rf"\[{','.join(each.pattern for each in parts)}\]", Tuple, parts)
                form.test = bounds.of_parts(enumerate(each.test for each in parts))
            case ["dict", "str" | "any" as key, item]:
                guard = r'(?!\{"\$)' if key == "any" else ""  # See `patterns.ANY`.
                form = _DictForm(guard + patterns.members(f"{patterns.STRING}:{part(item).pattern}"), {}, part(item))
                form.test = bounds.of_each(part(item).test)
            case ["typeddict", fields, _]:
                known = {key: part(each) for key, each in fields.items()}
                member = "|".join(_member(key, each) for key, each in known.items()) or "(?!)"
                form = _DictForm(patterns.members(member), known, PartForm(""))
                form.test = bounds.of_parts((key, each.test) for key, each in known.items())
            case _:
                raise _NoForm
        form.dialect = INNER[dialect]
        form.description = node if self._codec is self._current else None
        form.name = f"{self.digest} {form.dialect} {json.dumps(node, separators=(',', ':'))}"
        return form

    def _untyped(self, dialect: Dialect, is_array: bool) -> ContainerForm:
        return self.named(f" {INNER[dialect]} {_ANY_LIST if is_array else _ANY_DICT}")

    def _record(self, of: RecordType, node: Any, dialect: Dialect, depth: int) -> ContainerForm:
        format, inner = of.format, of.inner_dialect(dialect)
        if inner == STRUCT or format.is_root or any(key.startswith("$") for key in (*format.fields, *format.tag)):
            raise _NoForm
        arguments = node[2].get("fields", {}) if len(node) > 2 else {}
        types = [arguments.get(each.name, of.cls.fields[each.name].type) for each in format.fields.values()]
        parts = [self._form(each, inner, depth) for each in types]
        if of.cls.library == "namedtuple":
            if format.tag:
                raise _NoForm
            return _RecordForm(rf"\[{','.join(each.pattern for each in parts)}\]", of, parts, self._current)
        members = [re.escape(json_text.write({key: tag})[1:-1]) for key, tag in format.tag.items()]
        members += map(_member, format.fields, parts)
        final = f"(?:,{re.escape(_FINAL[1:-1])})?" if format.has_validator else ""
        return _RecordForm(rf"\{{{','.join(members)}{final}\}}", of, parts, self._current)

    def _choices(self, node: Any, dialect: Dialect) -> list[str]:
        """Returns the texts of an enum's members, or of a Literal's values, that are written as they are read."""
        of, texts = self._codec.link(node), []
        cls = self._codec.classes[node[1]] if node[0] == "enum" else None
        if isinstance(cls, EnumClass) and len(cls.members) > _MEMBERS_MAX:
            raise _NoForm
        for each in cls.members.values() if isinstance(cls, EnumClass) else node[2]:
            try:
                written = of.write(each if cls else of.read(each, _meter(), JSON, LAX), _meter(), dialect)
                text = json_text.write(written)
                value = of.read(json.loads(text), _meter(), dialect, LAX)
                if (
                    type(value) in (EnumMember, str, int, bool)
                    and json_text.write(of.write(value, _meter(), dialect)) == text
                ):
                    texts.append(text)
            except (Raised, EvaluationError):
                continue
        return texts

    def _reader(self, node: Any, dialect: Dialect) -> Callable[[Document], Value]:
        read, classes = self._codec.link(node).read, self._current.classes

        def value(document: Document) -> Value:
            found = read(document, _meter(), dialect, LAX)
            if type(found) is not EnumMember:
                return found
            cls = classes.get(found.cls.id)
            member = cls.members.get(found.name or "") if isinstance(cls, EnumClass) else None
            return member or Expired("a member of an enum that has changed")

        return value


def _meter() -> Meter:
    """Returns a meter for work that is bounded by other means. Its fixed language version keeps results stable."""
    return Meter(2**62, version.PACKED_VALUES.version)


def _member(key: str, form: PartForm) -> str:
    return f"{re.escape(json_text.write(key))}:{form.pattern}"
