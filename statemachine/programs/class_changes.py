"""Decides whether objects that one module has stored can be loaded by another, after a migration.

A record is adapted when it is next loaded: it loses removed fields and gets the defaults of new ones. An object whose
class was removed or renamed raises Unsupported when it is used.
"""

from collections.abc import Iterator
from typing import Any, Final

from konik.statemachine.programs.values.classes import Classes, EnumClass, RecordClass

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
            return kind == other and len(parts) == len(others) and all(map(includes, parts, others))
    return bool(wider == narrower)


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
