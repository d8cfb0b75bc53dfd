"""Decides whether objects that one module has stored can be loaded by another, after a migration.

A record is adapted when it is next loaded: it loses removed fields and gets the defaults of new ones. An object whose
class was removed or renamed raises Unsupported when it is used.
"""

import re
from collections.abc import Iterator
from datetime import timedelta
from typing import Any, Final, NamedTuple

from konik.api.programs import tree
from konik.api.programs.serialization import parse_function
from konik.api.programs.walker import find, rewrite
from konik.statemachine import version
from konik.statemachine.programs.meter import Meter
from konik.statemachine.programs.objects import HeapObject, Value
from konik.statemachine.programs.values.classes import Classes, EnumClass, EnumMember, RecordClass
from konik.statemachine.programs.values.kinds import Record, Sequence
from konik.statemachine.programs.values.mappings import Dict, HashTable
from konik.statemachine.version.released.untyped.lists import factory_texts

_CONTAINERS: Final = ("list", "set", "frozenset", "vartuple", "tuple", "dict", "counter")


def incompatibilities(old: Classes, new: Classes) -> Iterator[str]:
    """Describes each change under which a stored object would be misread."""
    for class_id in sorted(old.keys() & new.keys()):
        before, after = old[class_id], new[class_id]
        if type(before) is not type(after):
            yield f"{after.name} has become another kind of class"
        elif isinstance(before, RecordClass) and isinstance(after, RecordClass):
            yield from _field_changes(before, after)
        elif isinstance(before, EnumClass) and isinstance(after, EnumClass):
            yield from _member_changes(before, after)


def _field_changes(before: RecordClass, after: RecordClass) -> Iterator[str]:
    for name, field in after.fields.items():
        if name not in before.fields:
            if "default" not in field.entry and "factory" not in field.entry:
                yield f"the new field {after.name}.{name} has no default"
        elif not includes(field.type, before.fields[name].type):
            yield f"the type of {after.name}.{name} has changed"


def _member_changes(before: EnumClass, after: EnumClass) -> Iterator[str]:
    if (before.mixin, before.flag) != (after.mixin, after.flag):
        yield f"the enum {after.name} has another base class"
    for name, member in before.members.items():
        if name not in after.members or after.members[name].value != member.value:
            yield f"{after.name}.{name} was removed or has another value"


class Doubt(NamedTuple):
    """A field whose value, in a record from outside, may not be what its sender would give to the new class."""

    name: str
    text: str
    keys: frozenset[str]
    """Those by which a document of the class is recognised."""
    only_if: dict[str, Any]
    positions: list[str]
    """The keys of a named tuple, which travels as a list."""
    class_id: str
    is_misread: bool
    """False if the value arrives intact, and may only be an outdated default."""

    def concerns(self, document: object) -> bool:
        if type(document) is list and len(document) <= len(self.positions):
            document = dict(zip(self.positions, document, strict=False))
        if type(document) is not dict:
            return False
        return self.keys <= document.keys() and all(document[key] == value for key, value in self.only_if.items())


def doubts(old: Any, new: Any, active: int = version.KNOWN) -> Iterator[Doubt]:
    """Finds renamed fields and changed defaults in the JSON of two modules. A new class may be a renamed one."""
    # The digests of release 0.4.0 cover comments and layout, so they count only if a module has no others.
    has_syntax = version.FACTORY_SYNTAX.is_in(active) and "factory_syntax" in old and "factory_syntax" in new
    digests = "factory_syntax" if has_syntax else "factories"
    before, after = (
        {
            id: {entry.get("key", entry["name"]): _with_digest(entry, id, each.get(digests)) for entry in cls["fields"]}
            for id, cls in each.get("classes", {}).items()
            if cls["kind"] == "record"
        }
        for each in (old, new)
    )
    for id, fields in before.items():
        heirs = [after[id]] if id in after else [each for other, each in after.items() if other not in before]
        heir, cls = max(heirs, key=lambda each: len(each.keys() & fields.keys()), default={}), old["classes"][id]
        required = frozenset(key for key, entry in fields.items() if not entry.keys() & {"default", "factory"})
        positions = list(fields) if cls["library"] == "namedtuple" else []
        successors = dict(zip(positions, heir, strict=False))
        for key, entry in fields.items():
            name, only_if = f"{cls['name']}.{entry['name']}", {}
            default = _default(entry, old, active)
            if successors.get(key, key) != key:
                text = f", whose position the new code gives to `{successors[key]}`"
            elif key not in heir and (added := [each for each in heir if each not in fields]):
                text = f", which the new field `{added[0]}` would not get"
            elif default is None or _default(heir.get(key, {}), new, active) in (None, default):
                continue
            elif "default" in entry:
                text, only_if = " with the old default", {key: entry["default"]}
            else:
                text = ", which the old default factory may have made"
            is_misread = key not in heir or successors.get(key, key) != key
            yield Doubt(name, f"it has received `{name}`{text}", required | {key}, only_if, positions, id, is_misread)


def _with_digest(field: dict[str, Any], class_id: str, digests: Any) -> dict[str, Any]:
    """A factory that only clients and workers can run has a digest instead of code."""
    return field | {"digest": digests.get(f"{class_id}.{field['name']}") if type(digests) is dict else None}


def misread_members(writer: Classes, reader: Classes) -> Iterator[EnumMember]:
    """Yields the members whose values the reader takes for other members, as after an insertion among `auto()`."""
    added = [each for id, each in sorted(reader.items()) if id not in writer and isinstance(each, EnumClass)]
    for before in (each for _, each in sorted(writer.items()) if isinstance(each, EnumClass)):
        renamed = (each for each in added if not each.members.keys().isdisjoint(before.members))
        if isinstance(after := reader.get(before.id) or next(renamed, None), EnumClass):
            for member in before.by_value.values():
                if (read := after.find(member.value)) is not None and not means_the_same(member, read, reader):
                    yield member


def may_encode(text: str, member: EnumMember) -> bool:
    """A member travels as its value or as the text of that, and a flag also in a combination."""
    is_combination = member.cls.flag and re.fullmatch(r"[0-9]{1,100}", text) and int(text) & member.value
    return text == str(member.value) or bool(is_combination)


def _default(field: dict[str, Any], module: Any, active: int) -> object:
    """Returns the constant, or the code of the factory and of the functions that it calls. None if it has neither."""
    if "default" in field or "factory" not in field:
        return [field["default"]] if "default" in field else field.get("digest")
    if not version.TYPED_ANALYSES.is_in(active):
        return factory_texts(field, module)
    ids, functions = [field["factory"]], []
    for id in ids:
        functions.append(parse_function(module["functions"][id]))
        ids.extend(each.function_id for each in find(functions[-1], tree.FunctionCall) if each.function_id not in ids)
    return rewrite(functions, lambda node: None if isinstance(node, tree.SetPlace) else node)


def includes(wider: Any, narrower: Any) -> bool:
    """Returns whether each value of the type `narrower` is also one of `wider`. Both are type JSON."""
    match wider, narrower:
        case ("any", _) | ("float", "int"):
            return True
        case ["checked", inner, _], _:
            return includes(inner, narrower)
        case _, ["union", *members]:
            return wider == narrower or all(includes(wider, each) for each in members)
        case ["union", *members], _:
            return any(includes(each, narrower) for each in members)
        case _, ["checked", inner, _]:
            return includes(wider, inner)
        case ["literal", base, documents], ["literal", other, some]:
            return base == other and all(each in documents for each in some)
        case _, ["literal", base, _]:
            return includes(wider, base)
        case ["record", class_id, *_], ["record", other, *_]:
            return bool(class_id == other)
        case [str(kind), *parts], [other, *others] if kind in _CONTAINERS:
            return kind == other and len(parts) == len(others) and all(map(includes, parts, others, strict=True))
    return bool(wider == narrower)


def means_the_same(old: Value, new: Value, classes: Classes) -> bool:
    """Compares what two modules have decoded from the same bytes, by names. `classes` are those of the new one.

    The heap stores fields and members by name. On the wire they have keys, positions and values instead.
    """
    pairs: list[tuple[Value, Value]] = []
    if isinstance(old, Record | EnumMember) and isinstance(new, Record | EnumMember):
        if old.cls.id != new.cls.id and old.cls.id in classes:  # Another member of a union has taken it.
            return False
    if isinstance(old, EnumMember) and isinstance(new, EnumMember):
        before, after = _names(old), _names(new)
        # A number that now has an entirely different name may mean something else. A string says what it means.
        is_known = isinstance(old.value, str) or not before or not before.isdisjoint(after)
        return is_known and before & new.cls.members.keys() == after & old.cls.members.keys()
    if isinstance(old, Record) and isinstance(new, Record):
        pairs = [(old.get(name), new.get(name)) for name in old.fields if name in new.fields]
    elif isinstance(old, HeapObject) or isinstance(new, HeapObject):
        pairs = list(zip(_parts(old), _parts(new), strict=False))
    elif type(old) is type(new):
        return bool(old == new) or repr(old) == repr(new)  # NaN is unequal to itself.
    else:
        return {type(old), type(new)}.isdisjoint((timedelta, bytes))  # Their documents say something else as they are.
    return all(means_the_same(*pair, classes) for pair in pairs)


def _names(member: EnumMember) -> set[str]:
    """A member's name and aliases, or the names of the flags that it combines."""
    value, members = member.value, member.cls.members.items()
    return {name for name, each in members if each.value == value or (member.cls.flag and each.value & value)}


def _parts(value: Value) -> list[Value]:
    if isinstance(value, Dict):
        return [part for pair in value.pairs(Meter()) for part in pair]
    return value.keys(Meter()) if isinstance(value, HashTable) else value.all() if isinstance(value, Sequence) else []


def rehashed(old: Classes, new: Classes) -> list[str]:
    """Returns the names of the hashable classes whose instances a stored dict or set would no longer find."""
    return [
        before.name
        for class_id, before in sorted(old.items())
        if isinstance(before, RecordClass)
        and isinstance(after := new.get(class_id), RecordClass)
        and before.frozen
        and _hashed(before) != _hashed(after)
    ]


def _hashed(cls: RecordClass) -> tuple[object, ...]:
    return cls.library == "namedtuple", cls.eq, cls.frozen, [name for name, each in cls.fields.items() if each.compare]
