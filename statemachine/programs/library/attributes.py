"""Attributes, method calls and `isinstance`."""

from collections.abc import Callable
from datetime import date, datetime, time, timedelta, timezone
from decimal import Decimal
from types import NoneType
from typing import Final

from konik.statemachine import version
from konik.statemachine.programs import failures
from konik.statemachine.programs.errors import Error, Raised, raised, unsupported
from konik.statemachine.programs.library.builtins import type_of
from konik.statemachine.programs.library.tables import LIBRARIES, attribute, function, method
from konik.statemachine.programs.objects import Value
from konik.statemachine.programs.operations import exception_attributes
from konik.statemachine.programs.operations.exception_arguments import arguments_of
from konik.statemachine.programs.operations.formatting import Template
from konik.statemachine.programs.operations.text import class_name, class_of, member_name
from konik.statemachine.programs.runtime import Runtime
from konik.statemachine.programs.values import members, paths
from konik.statemachine.programs.values.classes import EnumClass, EnumMember, ExceptionClass, RecordClass, UserClass
from konik.statemachine.programs.values.kinds import (
    BuiltInClass,
    Deque,
    List,
    Record,
    TableFunction,
    Tuple,
    Uuid,
    Zone,
    plain,
    require_open,
    type_name,
)
from konik.statemachine.programs.values.mappings import GAP, Counter, DefaultDict, Dict, FrozenDict, FrozenSet, Set

BoundMethod = Callable[[list[Value], dict[str, Value]], Value]

TYPES: Final[dict[str, tuple[type, ...]]] = {
    **{kind.__name__: (kind,) for kind in (NoneType, bool, int, float, str, bytes, range, object)},
    **{f"datetime.{kind.__name__}": (kind,) for kind in (date, datetime, time, timedelta, timezone)},
    **{kind.python_name: (kind,) for kind in (List, Tuple, Dict, FrozenDict, Set, FrozenSet)},
    "collections.Counter": (Counter,),
    "collections.defaultdict": (DefaultDict,),
    "collections.deque": (Deque,),
    "collections.abc.Mapping": (Dict, FrozenDict),
    "collections.abc.Sequence": (List, Tuple, Deque, str, bytes, range),
    "decimal.Decimal": (Decimal,),
    "enum.Enum": (EnumMember,),
    **dict.fromkeys(("os.PathLike", "pathlib.PurePath"), (paths.AnyPath,)),
    "pathlib.Path": (paths.ConcretePath,),
    "uuid.UUID": (Uuid,),
    "zoneinfo.ZoneInfo": (Zone,),
}
"""The built-in names that `isinstance` accepts."""

TYPES_SINCE: Final = {
    "collections.deque": version.DEQUES,
    "zoneinfo.ZoneInfo": version.ZONE_RULES,
    "frozendict": version.COMMON_LIBRARY,
    **dict.fromkeys(("os.PathLike", "pathlib.Path", "pathlib.PurePath"), version.PATHS),
}


_OF_EVERY_ERROR: Final = frozenset(("args", "__cause__", "__class__"))
_UNLISTED: Final = frozenset(((Decimal, "rotate"), (Uuid, "time")))
"""Python has these members, and the tables have their names only for other classes."""


def is_instance(runtime: Runtime, value: Value, classes: tuple[type, ...], names: frozenset[str]) -> bool:
    """`names` holds the ids of classes, and the bare names of exceptions after "exception:"."""
    if isinstance(value, (Record, EnumMember)):
        runtime.spend(len(value.cls.bases))
        if value.cls.id in names or not names.isdisjoint(value.cls.bases):
            return True
        if type(value) is EnumMember and value.cls.mixin:
            return isinstance(value, classes) or isinstance(value.value, classes)
        if type(value) is Record and value.cls.library == "namedtuple":
            return issubclass(Tuple, classes)
    if type(value) is Error:
        runtime.spend(2 * len(value.classes))
        return object in classes or any(f"exception:{name}" in names for name in value.classes)
    if paths.is_path(value):
        return issubclass(paths.class_of(value), classes)
    if names or classes != (NoneType,):
        require_open(value)
    if type(value) is FrozenDict:
        return FrozenDict in classes or object in classes
    return isinstance(value, classes)


def _no_attribute(runtime: Runtime, value: Value, name: str) -> Raised:
    """Python knows more attributes than the tables do, so AttributeError is not always certain.

    It is for None, a dict, a list, and a built-in class that lacks a name which the tables have for another class.
    """
    require_open(value)
    has_own_class = isinstance(value, (Record, EnumMember, Error, UserClass, BuiltInClass, Zone, TableFunction))
    library = LIBRARIES[runtime.language]
    is_listed = name in library.methods or name in library.attributes
    if (type(value), name) in _UNLISTED and version.UNLISTED_MEMBERS.is_in(runtime.language):
        is_listed = False
    if type(value) in (Dict, List) and name != "fromkeys" and version.MISSING_MEMBERS.is_in(runtime.language):
        is_listed = True  # The tables have all their other members.
    is_unassigned = type(value) is Record and name in value.fields and not value.has(name)
    if not name.startswith("__") and (value is None or is_unassigned or (not has_own_class and is_listed)):
        return raised("AttributeError", f"'{type_name(value)}' object has no attribute '{name}'")
    return unsupported(f"{type_name(value)}.{name}")


def get_attribute(runtime: Runtime, value: Value, name: str) -> Value:
    if type(value) is Record and value.has(name):
        return value.get(name)
    runtime.spend(4)
    members.require_known(value, f".{name}")
    cls = class_of(runtime, value)
    if type(value) is Error and name not in _OF_EVERY_ERROR and version.ERROR_ATTRIBUTES.is_in(runtime.language):
        if (own := exception_attributes.find(runtime, value, name)) is not GAP:
            return own
        if not isinstance(cls, ExceptionClass) or not _has_member_of(runtime, value, cls, name):
            cls = None
    if cls is not None and name in cls.properties:
        return runtime.call(cls.properties[name], [value], {})
    library = LIBRARIES[runtime.language]
    getter = library.attributes.get(name, {}).get(type(value))
    if getter is not None:
        return getter(runtime, value)
    if name == "__class__":
        return type_of(runtime, value)
    if type(value) is EnumClass and name in value.members:
        return value.members[name]
    if (cls is not None and name in cls.methods) or type(plain(runtime, value)) in library.methods.get(name, ()):
        raise unsupported(f"using the method {name} without calling it")
    raise _no_attribute(runtime, value, name)


@function("konik.has_own", since=version.ATTRIBUTE_TESTS)
def _has_own(runtime: Runtime, value: Value, name: str, /) -> bool:
    """The part of `hasattr` that depends on the instance. The compiler tests for the classes that have the name."""
    runtime.spend(8 + len(name) // 8)
    require_open(value)
    members.require_known(value, "hasattr()")
    if type(value) is Error:
        return exception_attributes.has(runtime, value, name)
    if type(value) is Record and value.has(name):
        return True
    if type(value) is Record:
        value.refuse_extra()
    if isinstance(value, (Record, EnumMember)):
        value.cls.refuse("__getattr__", "__getattribute__")
    elif not any(type(value) in classes for classes in TYPES.values()):
        raise unsupported(f"testing for an attribute of a {type_name(value)} object")
    return False


def _has_member_of(runtime: Runtime, error: Error, cls: ExceptionClass, name: str) -> bool:
    """Whether the class's constant or property applies. The instance or a subclass may have another value."""
    if exception_attributes.inherits(runtime, error, name, cls.ancestry):
        return True
    is_exact = cls.ancestry[0] in error.classes[:1]
    if not is_exact and name in cls.properties:
        own = class_name(runtime, error.classes[0])
        message = f"{own}.{name} may differ from {cls.name}.{name}, and the workflow does not know {own}"
        raise raised("Unsupported", f"{message}. Name that class in an `except` clause")
    return is_exact and exception_attributes.are_known(runtime, error)


def set_attribute(runtime: Runtime, target: Value, name: str, value: Value) -> None:
    runtime.spend(4)
    if target is None:
        raise _no_attribute(runtime, target, name)
    if type(target) is not Record or name not in target.fields:
        raise unsupported(f"assigning to {type_name(target)}.{name}")
    cls = target.cls
    cls.refuse("__setattr__")
    if cls.library == "namedtuple":
        raise raised("AttributeError", "can't set attribute")
    if not cls.frozen:
        target.set(name, value)
    elif cls.library == "pydantic":
        raise raised("ValidationError", f"1 validation error for {cls.name}\n{name}\n  Instance is frozen")
    elif cls.library == "msgspec":
        raise raised("AttributeError", f"immutable type: '{cls.name}'")
    else:
        raise raised("FrozenInstanceError", f"cannot assign to field '{name}'")


def find_method(runtime: Runtime, value: Value, name: str) -> BoundMethod:
    """Looks the method up, which Python does before it evaluates the arguments of a call."""
    library = LIBRARIES[runtime.language]
    operations = library.methods.get(name, {})
    receiver = value
    cls = class_of(runtime, value)
    if cls is not None:
        if name in cls.methods:
            return lambda arguments, keywords: runtime.call(cls.methods[name], [value, *arguments], keywords)
        cls.refuse(name)
        if name in cls.properties or (type(value) is Record and name in value.fields):
            raise unsupported(f"calling {cls.name}.{name}")
        if type(value) not in operations:
            receiver = plain(runtime, value)
    if type(receiver) in operations:
        return lambda arguments, keywords: operations[type(receiver)].call(runtime, [receiver, *arguments], keywords)
    if type(value) not in library.attributes.get(name, ()):
        raise _no_attribute(runtime, value, name)

    def not_callable(arguments: list[Value], keywords: dict[str, Value]) -> Value:
        raise raised("TypeError", f"'{type_name(get_attribute(runtime, value, name))}' object is not callable")

    return not_callable


@method("format", str)
def _format(runtime: Runtime, self: str, /, *arguments: Value, **keywords: Value) -> str:
    return Template(runtime, arguments, keywords, get_attribute).fill(self)


attribute("value", EnumMember)(lambda runtime, member: member.value)
attribute("name", EnumMember)(member_name)
attribute("__name__", BuiltInClass)(lambda runtime, cls: class_name(runtime, cls.name))
attribute("__name__", EnumClass, ExceptionClass, RecordClass)(lambda runtime, cls: cls.name)
attribute("args", Error)(lambda runtime, error: Tuple(runtime, arguments_of(runtime, error)))
attribute("__cause__", Error)(failures.cause_of)
attribute("content", Error)(failures.content_of)
attribute("name", Error)(lambda runtime, error: failures.business_failure(runtime, error, "name").failure_name)
attribute("message", Error)(lambda runtime, error: failures.business_failure(runtime, error, "message").message)
