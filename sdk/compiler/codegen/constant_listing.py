"""Lists the constants that a workflow reads, so that `konik deploy` and the console can compare two versions.

Each line is `PRICE = 1900  # billing.py:21`, with the place of the first read. A record or a long collection has a line
for each of its parts. The value of a masked constant is `*****`.
"""

import ast
import enum
import json
from collections.abc import Hashable, Iterable, Iterator, Mapping, Set
from contextlib import suppress
from datetime import date, datetime, time, timedelta
from decimal import Decimal
from functools import cached_property
from types import MappingProxyType
from typing import Any, Final, cast
from uuid import UUID
from zoneinfo import ZoneInfo

from konik.api.pb.expressions_pb2 import VariableAssignment
from konik.api.pb.limits_pb2 import PutLimitRequest
from konik.api.pb.metadata_requests_pb2 import PutWfSpecRequest
from konik.api.programs import tree, walker
from konik.api.programs.serialization import parse_argument, parse_block, parse_functions
from konik.sdk.compiler.source import Source, bindings_of, body_of, parameters_of
from konik.sdk.compiler.translation.environment import is_cached_getter
from konik.sdk.compiler.translation.translator import Definitions
from konik.sdk.compiler.types import hints_of
from konik.sdk.language.working_days import Calendar
from konik.sdk.lazy_imports import static_attribute
from konik.sdk.registration.specs import nodes_of, programs_of, scalar_fields, task_calls
from konik.sdk.values import schema
from konik.sdk.values.records import is_record, record_of

_MASK: Final = "*****"
_LINE_CHARACTERS_MAX: Final = 200
_PARTS_MAX: Final = 500
"""A larger constant is not listed, nor is one that contains itself."""

_UNKNOWN: Final = object()
_MASKED: Final = object()
"""Stands for the value of a masked field."""
_NUMBERS: Final = (int, float, bool)
_PUBLIC: Final = (Decimal, timedelta, date, time, datetime, ZoneInfo, range, type(None))


def constant_lines(
    sources: Iterable[Source], request: PutWfSpecRequest, used: Definitions, read_parts: Mapping[int, Set[Hashable]]
) -> list[str]:
    """`read_parts` is that of `Module`."""
    listing, places = _Listing(request, used, read_parts), dict[str, str]()
    for source in sources:
        for node, value in sorted(constants_read(source), key=lambda read: read[0].lineno):
            for line in listing.lines(ast.unparse(node), value):
                places.setdefault(line, f"{source.stored_file}:{node.lineno}")
    lines = [f"{line}  # {place}" for line, place in places.items()]
    return sorted([*lines, *(line for limit in used.limits.values() for line in _limit_lines(limit))])


def _limit_lines(limit: PutLimitRequest) -> Iterator[str]:
    name, settings = f"Limit({limit.name!r})", limit.settings
    if settings.HasField("concurrent"):
        yield f"{name}.concurrent = {settings.concurrent}"
    if settings.is_no_lock:
        yield f"{name}.lock = False"
    yield from (f"{name}.rate.{field.name} = {value}" for field, value in settings.rate.ListFields())


def constants_read(source: Source) -> Iterator[tuple[ast.expr, object]]:
    """Yields the longest expressions that name a value, so `RATES["pen"]` does not list the other rates."""
    local = {*bindings_of(body_of(source.tree)), *parameters_of(source.tree)}
    outside = {name: value for name, value in source.outside.items() if name not in local}
    pending: list[ast.AST] = [source.tree]
    while pending:
        node = pending.pop()
        value = _value_of(node, outside)
        if isinstance(node, ast.expr) and value is not _UNKNOWN and not callable(value):
            yield node, value
        else:
            pending += ast.iter_child_nodes(node)


def _value_of(node: ast.AST, outside: Mapping[str, object]) -> object:
    """The value of `LIMIT`, `get_settings().limit` or `LIMITS[REGION]`, or else _UNKNOWN. It calls no property."""
    match node:
        case ast.Name(id=name):
            return outside.get(name, _UNKNOWN)
        case ast.Call(func=function, args=[], keywords=[]):
            getter: Any = _value_of(function, outside)
            return getter() if is_cached_getter(getter) and getter.cache_info().currsize else _UNKNOWN
        case ast.Attribute(value=owner) | ast.Subscript(value=owner):
            found: Any = _value_of(owner, outside)
        case _:
            return _UNKNOWN
    if found is _UNKNOWN or found is _MASKED:
        return found
    if isinstance(node, ast.Attribute):
        if issubclass(type(found), enum.Enum) and node.attr == "value":
            return found.value
        value = _fields(found).get(node.attr, static_attribute(found, node.attr, _UNKNOWN))
        # It returns a property or a method itself, and not the value that it would give.
        return _UNKNOWN if hasattr(type(value), "__get__") else value
    key = node.slice.value if isinstance(node.slice, ast.Constant) else _value_of(node.slice, outside)
    with suppress(LookupError, TypeError):
        return found[key] if type(found) in (dict, frozendict, MappingProxyType, list, tuple) else _UNKNOWN
    return _UNKNOWN


def _fields(value: object) -> dict[str, object]:
    """The fields of a record. It is empty for other values, and for a record whose masks cannot be read."""
    with suppress(Exception):  # An annotation can be any expression, and the workflow may not need this class.
        if is_record(type(value)):
            return {
                name: _MASKED if schema.is_masked(field.type) else getattr(value, name, _UNKNOWN)
                for name, field in record_of(type(value)).fields.items()
            }
    return {}


def _keyed_parts(value: Any) -> Mapping[Any, object]:
    """The items of a dict, a list or a tuple, or the fields of a record."""
    if is_record(kind := type(cast(object, value))):
        return _fields(value)
    return dict(enumerate(value) if kind in (list, tuple) else value)


def _parts(value: Any) -> list[object]:
    """The values directly inside a collection or a record, with the keys of a dict."""
    kind = type(cast(object, value))
    if kind in (dict, frozendict, MappingProxyType):
        return [*value, *value.values()]
    return list(value if kind in (list, tuple, set, frozenset) else _fields(value).values())


def _secrets(request: PutWfSpecRequest, used: Definitions) -> set[str]:
    """The literals that reach masked parameters, those of masked variables, and the strings of masked code."""
    programs = [parse_block(node.nop.program) for node in nodes_of(request) if node.nop.masked]
    found = {each for each in walker.scalars_in(programs) if isinstance(each, str)}
    arguments, masked, assigned = list[VariableAssignment](), list[str](), dict[str, list[tree.Expression]]()
    for each in request.thread_specs[request.entrypoint_thread_name].variable_defs:
        if each.var_def.type_def.masked:
            found.update(str(value) for _, value in each.var_def.default_value.ListFields())
            masked.append(each.var_def.name)
    for node in nodes_of(request):
        for call in task_calls(node):
            pairs = zip(call.variables, used.tasks[call.task_def_id.name].definition().input_vars, strict=False)
            arguments += [given for given, wanted in pairs if wanted.type_def.masked]
        if (child := used.children.get(node.run_child_wf.wf_spec_name)) is not None:
            hints, inputs = hints_of(child.function), node.run_child_wf.inputs
            names = (name for name in inputs if schema.is_masked(hints.get(name, object)))
            arguments += [inputs[name] for name in names]
    if not arguments and not masked:
        return found
    for store in walker.find([parse_block(node.nop.program) for node in nodes_of(request)], tree.Assign):
        if isinstance(store.target, tree.Var | tree.Local):
            assigned.setdefault(store.target.name, []).append(store.value)
    pending = [parse_argument(each.program).value for each in arguments if each.program]
    pending += (code for name in masked for code in assigned.get(name, ()) if type(code) in (str, *_NUMBERS))
    for code in pending:
        found.update(map(str, walker.scalars_in(code)))
        for part in walker.walk(code):
            pending += assigned.pop(part.name, []) if isinstance(part, tree.Var | tree.Local) else []
    return found


class _Listing:
    """Writes the lines of the constants that the readers of a workflow may see."""

    def __init__(self, request: PutWfSpecRequest, used: Definitions, read_parts: Mapping[int, Set[Hashable]]) -> None:
        self._request = request
        self._secrets = _secrets(request, used)
        self._read_parts = read_parts

    @cached_property
    def _visible(self) -> set[str]:
        """The literals and names in the programs and the module, and the values of the steps' options."""
        module = json.loads(self._request.module)
        code = [module | {"functions": parse_functions(module)}, *map(programs_of, nodes_of(self._request))]
        options = (value for _, value in scalar_fields(self._request, frozenset(("program", "module"))))
        return set(map(str, (*walker.scalars_in(code), *options)))

    def lines(self, name: str, value: object) -> Iterator[str]:
        """A number that is read by itself is always listed, since `timedelta(days=TRIAL_DAYS)` may compile it away."""
        if isinstance(value, Calendar):
            yield f"{name} = Calendar({value.timezone!r}, weekend={value.days_off.weekend})"
            for year, days in value.days_off.exceptions.items():
                yield f"{name}[{year}] = {' '.join(f'{day:%m-%d}' for day in days)}"
        with suppress(ValueError):  # Python refuses to print a huge integer.
            if self._is_read_in_part(value):
                yield from self._lines_of_read_parts(name, value)
            elif type(value) in _NUMBERS or self._is_disclosed(value):
                yield from self._lines(name, value)

    def _is_read_in_part(self, value: object) -> bool:
        if (read := self._read_parts.get(id(value))) is None:
            return False
        return any(key not in read or self._is_read_in_part(part) for key, part in _keyed_parts(value).items())

    def _lines_of_read_parts(self, name: str, value: object) -> Iterator[str]:
        parts = _keyed_parts(value)
        if len(read := self._read_parts[id(value)]) <= _PARTS_MAX:
            for key in filter(read.__contains__, parts):
                path = f"{name}.{key}" if is_record(type(value)) else f"{name}[{self._text(key)}]"
                yield from self.lines(path, parts[key])

    def _is_disclosed(self, value: object) -> bool:
        """Whether the programs contain the value. The rest of a setting that is read in part may be a secret."""
        every = [value]
        for each in every:
            every += (parts := _parts(each))
            if len(every) > _PARTS_MAX or not (parts or self._is_disclosed_leaf(each)):
                return False
        return True

    def _is_disclosed_leaf(self, value: object) -> bool:
        if type(value) in (str, UUID, *_NUMBERS):  # It can be a part of a longer string.
            return (text := str(value)) in self._visible or any(text in each for each in self._visible)
        is_empty = type(value) in (dict, list, tuple, set, frozenset)
        return value is _MASKED or is_empty or type(value) in _PUBLIC or issubclass(type(value), enum.Enum)

    def _is_secret(self, text: str) -> bool:
        """The compiler may have joined it with other strings. A short text would be found in those by chance."""
        return text in self._secrets or (len(text) > 3 and any(text in each for each in self._secrets))

    def _lines(self, name: str, value: Any) -> Iterator[str]:
        kind, text = type(cast(object, value)), self._text(value)
        is_long = len(f"{name} = {text}") > _LINE_CHARACTERS_MAX
        if fields := _fields(value):
            parts = [(f"{name}.{field}", part) for field, part in fields.items()]
        elif is_long and kind in (dict, frozendict, MappingProxyType):
            parts = [(f"{name}[{self._text(key)}]", part) for key, part in value.items()]
        elif is_long and kind in (list, tuple):
            parts = [(f"{name}[{index}]", part) for index, part in enumerate(value)]
        else:
            parts = []
            if text != name:  # `Plan.PRO = Plan.PRO` would say nothing.
                yield f"{name} = {text}"
        for part in parts:
            yield from self._lines(*part)

    def _text(self, value: Any) -> str:
        """Like `repr`, but with masks, with sets in order, and without a `__repr__` of the user."""
        kind = type(cast(object, value))
        if value is _MASKED or (kind in (str, int, float, Decimal, UUID) and self._is_secret(str(value))):
            return _MASK
        if isinstance(value, enum.Enum):
            return f"{kind.__name__}.{value.name}"
        if fields := _fields(value):
            return f"{kind.__name__}({', '.join(f'{name}={self._text(part)}' for name, part in fields.items())})"
        if kind in (dict, frozendict, MappingProxyType):
            return f"{{{', '.join(f'{self._text(key)}: {self._text(part)}' for key, part in value.items())}}}"
        if not (items := [self._text(each) for each in _parts(value)]):
            return repr(value)
        if kind is tuple:
            return f"({', '.join(items)}{',' * (len(items) == 1)})"
        return f"[{', '.join(items)}]" if kind is list else f"{{{', '.join(sorted(items))}}}"
