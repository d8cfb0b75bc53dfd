"""`str` and `repr` of every value."""

from datetime import date, datetime, time, timedelta, timezone
from decimal import Decimal
from types import NoneType
from typing import Final

from konik.api.programs.class_names import bare
from konik.statemachine import version
from konik.statemachine.programs.errors import Error, raised, type_error, unsupported
from konik.statemachine.programs.objects import Value, loaded
from konik.statemachine.programs.operations.exception_arguments import known_arguments
from konik.statemachine.programs.operations.sorting import sort
from konik.statemachine.programs.runtime import Runtime
from konik.statemachine.programs.strings import unicode
from konik.statemachine.programs.values import paths
from konik.statemachine.programs.values.classes import EnumMember, UserClass
from konik.statemachine.programs.values.kinds import (
    Deque,
    List,
    Record,
    Sequence,
    Tuple,
    Uuid,
    Zone,
    require_open,
    type_name,
)
from konik.statemachine.programs.values.mappings import AnySet, Counter, Dict, DictView, FrozenDict, FrozenSet

_HOST_TEXT: Final = frozenset((NoneType, bool, int, float, range, Decimal, date, datetime, time, timedelta, timezone))
_LEVEL_FRAMES: Final = 6


def charged(runtime: Runtime, text: str) -> str:
    """Charges a new string. Its length must be bounded by a small multiple of what was already charged."""
    runtime.spend_text(len(text))
    return text


def to_str(runtime: Runtime, value: Value) -> str:
    kind = type(value)
    if kind is str:
        text: str = value
        return text
    runtime.spend(8)
    if kind in _HOST_TEXT or kind is Uuid:
        return charged(runtime, str(value))
    if kind is Zone:
        return str(value.key)
    if paths.is_path(value):
        return charged(runtime, paths.text_of(runtime, value))
    if (own := _own_text(runtime, value, "__str__")) is not None:
        return own
    if kind is EnumMember:
        return to_str(runtime, value.value) if value.cls.plain_str else charged(runtime, _member_str(runtime, value))
    if kind is Error:
        return _error_str(runtime, value)
    if kind is Record and value.cls.library == "pydantic":
        return charged(runtime, " ".join(_fields(runtime, value, (value,))))
    return to_repr(runtime, value)


def to_ascii(runtime: Runtime, value: Value) -> str:
    return charged(runtime, to_repr(runtime, value).encode("ascii", "backslashreplace").decode())


def to_repr(runtime: Runtime, value: Value, enclosing: tuple[Value, ...] = ()) -> str:
    """`enclosing` holds the containers that are being printed, so that a cycle prints as `...`."""
    runtime.spend(8)
    kind = type(value)
    if kind is str or kind is bytes:
        runtime.spend(len(value) // 8)
        return charged(runtime, unicode.string_repr(runtime, value) if kind is str else repr(value))
    if kind in (datetime, time, timezone):
        zone = value if kind is timezone else value.tzinfo
        if zone is not None and not (zone.key if type(zone) is Zone else zone.tzname(None)).isascii():
            raise unsupported("printing a time zone whose name is not ASCII")
    if kind in _HOST_TEXT or kind is Zone:
        return charged(runtime, repr(value))
    if kind is Uuid:
        return charged(runtime, f"UUID('{value}')")
    if (own := _own_text(runtime, value, "__repr__")) is not None:
        return own
    runtime.spend(4 + len(enclosing))
    if kind is not EnumMember and any(value is each for each in enclosing):
        return _CYCLES.get(kind, "...")
    runtime.enter(_LEVEL_FRAMES)
    text = _compound_repr(runtime, value, (*enclosing, value))
    runtime.leave(_LEVEL_FRAMES)
    return charged(runtime, text)


_CYCLES: Final[dict[type, str]] = {List: "[...]", Deque: "[...]", Tuple: "(...)", Dict: "{...}"}


def _compound_repr(runtime: Runtime, value: Value, enclosing: tuple[Value, ...]) -> str:
    def listed(items: list[Value]) -> str:
        return ", ".join([to_repr(runtime, item, enclosing) for item in items])

    if type(value) is Deque:
        return f"deque([{listed(value.all())}]{'' if value.maxlen is None else f', maxlen={value.maxlen}'})"
    if isinstance(value, Sequence):
        inside = listed(value.all())
        return f"[{inside}]" if type(value) is List else f"({inside},)" if len(value) == 1 else f"({inside})"
    if isinstance(value, AnySet):
        inside = "{" + listed(value.keys(runtime)) + "}" if len(value) else ""
        return f"{value.python_name}({inside})" if type(value) is FrozenSet or not inside else inside
    if isinstance(value, Dict) and type(value) in (Dict, Counter, FrozenDict):
        pairs = value.pairs(runtime)
        if type(value) is Counter:
            pairs = sort(runtime, pairs, [count for _, count in pairs], reverse=True)
        inside = ", ".join([f"{to_repr(runtime, k, enclosing)}: {to_repr(runtime, v, enclosing)}" for k, v in pairs])
        if type(value) is Dict:
            return f"{{{inside}}}"
        return f"{value.python_name}({{{inside}}})" if pairs else f"{value.python_name}()"
    if type(value) is DictView:
        pairs = value.table.pairs(runtime)
        if value.part == "items":
            return f"dict_items([{listed([Tuple(runtime, list(pair)) for pair in pairs])}])"
        return f"dict_{value.part}([{listed([pair[value.part == 'values'] for pair in pairs])}])"
    if type(value) is Record:
        return f"{value.cls.name}({', '.join(_fields(runtime, value, enclosing))})"
    if type(value) is EnumMember:
        name = member_name(runtime, value)
        return f"<{value.cls.name}{'' if name is None else '.' + name}: {to_repr(runtime, value.value)}>"
    if type(value) is Error:
        is_emptied = value.failure and "BaseExceptionGroup" in value.classes
        if is_emptied and not runtime.is_logging and version.UNPRINTED_GROUPS.is_in(runtime.language):
            raise raised(
                "Unsupported", "repr() of an ExceptionGroup needs its exceptions, which a run lacks. Use str()"
            )
        if (arguments := known_arguments(runtime, value)) is not None:
            return f"{class_name(runtime, value.classes[0])}({listed(arguments)})"
        text = _error_str(runtime, value)  # For a key, a container or several arguments, this is their repr.
        return class_name(runtime, value.classes[0]) + (text if text.startswith("(") else f"({text})")
    if paths.is_path(value):
        return f"{value.name.removeprefix(paths.PREFIX)}({to_repr(runtime, paths.text_of(runtime, value))})"
    require_open(value)
    raise unsupported(f"printing a {type_name(value)} object")


def class_name(runtime: Runtime, name: str) -> str:
    """Returns `__name__` of an exception class, whose name in the module may be a path."""
    return bare(name) if version.CLASS_ORIGINS.is_in(runtime.language) else name


def _fields(runtime: Runtime, record: Record, enclosing: tuple[Value, ...]) -> list[str]:
    runtime.spend(len(record.fields))
    record.refuse_extra()
    shown = [name for name, field in record.cls.fields.items() if field.repr]
    runtime.spend(sum(map(len, shown)) // 8)
    return [f"{name}={to_repr(runtime, record.get(name), enclosing)}" for name in shown]


def class_of(runtime: Runtime, value: Value) -> UserClass | None:
    """Returns the class of the table that has the value's methods and properties."""
    if isinstance(value, (Record, EnumMember)):
        return value.cls
    return runtime.definitions.exception_class(value)[0] if type(value) is Error else None


def _own_text(runtime: Runtime, value: Value, method: str) -> str | None:
    """Calls the `__str__` or `__repr__` of the value's class, if it has one."""
    cls = class_of(runtime, value)
    # An exception that came as a `Failure` already has its final text, which `__str__` must not format again.
    if cls is None or (method == "__str__" and type(value) is Error and value.failure):
        return None
    cls.refuse(method)
    if method not in cls.methods:
        return None
    text = runtime.call(cls.methods[method], [value], {})
    if type(text) is not str:
        raise type_error(f"{method} returned non-string (type {type_name(text)})")
    return text


def member_name(runtime: Runtime, member: EnumMember) -> str | None:
    if member.name is not None or not member.value:
        return member.name
    runtime.spend(20 + 2 * len(member.cls.members))
    flags = [each for each in member.cls.canonical() if each.value & member.value]
    if sum(each.value for each in flags) != member.value:
        raise unsupported("the name of a combination of flags that have no names")
    return charged(runtime, "|".join([str(each.name) for each in flags]))


def _member_str(runtime: Runtime, member: EnumMember) -> str:
    name = member_name(runtime, member)
    return f"{member.cls.name}({member.value})" if name is None else f"{member.cls.name}.{name}"


def _error_str(runtime: Runtime, error: Error) -> str:
    runtime.spend(len(error.arguments))
    arguments = [loaded(argument) for argument in error.arguments]
    if not arguments:
        return ""
    if len(arguments) > 1:
        return to_repr(runtime, Tuple(runtime, arguments))
    runtime.enter()
    # A KeyError prints the repr of its key. The text of one that came as a `Failure` is that repr already.
    text = (to_repr if "KeyError" in error.classes and not error.failure else to_str)(runtime, arguments[0])
    runtime.leave()
    return text
