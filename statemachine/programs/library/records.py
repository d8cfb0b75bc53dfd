"""Copying records and other values, and converting records to dicts."""

from collections.abc import Callable
from datetime import date, time
from typing import Final

from konik.statemachine import version
from konik.statemachine.programs.errors import raised, type_error, unsupported, value_error
from konik.statemachine.programs.library.json_text import model_json
from konik.statemachine.programs.library.tables import LIBRARIES, function, method
from konik.statemachine.programs.objects import HeapObject, Value
from konik.statemachine.programs.operations import containers as operations
from konik.statemachine.programs.operations.comparison import contains, truth
from konik.statemachine.programs.runtime import Runtime
from konik.statemachine.programs.values.kinds import (
    Deque,
    List,
    Opaque,
    Record,
    Sequence,
    Tuple,
    mismatch,
    require_open,
    type_name,
)
from konik.statemachine.programs.values.mappings import AnySet, Dict, Set

_POST_INIT: Final = ("__post_init__", "__attrs_post_init__")


def _is_record(value: Value, library: str) -> bool:
    return type(value) is Record and value.cls.library == library


def _require_method(record: Record, library: str, name: str) -> None:
    if record.cls.library != library:
        raise raised("AttributeError", f"'{record.cls.name}' object has no attribute '{name}'")


def _replaced(runtime: Runtime, record: Record, changes: dict[str, Value]) -> Record:
    hook = next((record.cls.methods[name] for name in _POST_INIT if name in record.cls.methods), None)
    record.cls.refuse("__init__", *(_POST_INIT if hook is None else ()))
    runtime.spend(len(changes))
    for name in changes:
        if name not in record.fields:
            raise type_error(f"{record.cls.name}.__init__() got an unexpected keyword argument '{name}'")
    replaced = Record(runtime, record.cls, record.fields | changes, record.extra)
    for name, field in record.cls.fields.items() if version.RESET_FIELDS.is_in(runtime.language) else ():
        if "reset" in field.entry:  # The constructor does not take the field.
            replaced.fields[name] = runtime.call(field.entry["reset"], [], {})
    if hook is not None:
        if record.cls.library == "msgspec":
            raise unsupported("replacing fields of a Struct with __post_init__")  # Its versions differ here.
        runtime.call(hook, [replaced], {})
    return replaced


def _register_replace(name: str, library: str) -> None:
    @function(name)
    def replace(runtime: Runtime, record: Value, /, **changes: Value) -> Record:
        if not _is_record(record, library):
            raise mismatch(f"{name.rpartition('.')[2]}() should be called on {library} instances", record)
        return _replaced(runtime, record, changes)


_register_replace("dataclasses.replace", "dataclass")
_register_replace("attrs.evolve", "attrs")
_register_replace("msgspec.structs.replace", "msgspec")


@method("_replace", Record)
def _replace(runtime: Runtime, self: Record, /, **changes: Value) -> Record:
    _require_method(self, "namedtuple", "_replace")
    if unknown := [name for name in changes if name not in self.fields]:
        raise value_error(f"Got unexpected field names: {unknown!a}")
    return _replaced(runtime, self, changes)


@function("copy.replace", since=version.COMMON_LIBRARY)
def _replace_any(runtime: Runtime, value: Value, /, **changes: Value) -> Value:
    require_open(value)
    if isinstance(value, date | time):
        return LIBRARIES[runtime.language].methods["replace"][type(value)].call(runtime, [value], changes)
    if type(value) is not Record:
        raise type_error(f"replace() does not support {type_name(value).rpartition('.')[2]} objects")
    value.cls.refuse("__replace__")
    if value.cls.library == "pydantic":
        return _model_copy(runtime, value, update=Dict(runtime, changes.items()))
    if value.cls.library == "namedtuple" and (unknown := [name for name in changes if name not in value.fields]):
        raise type_error(f"Got unexpected field names: {unknown!a}")
    return _replaced(runtime, value, changes)


@method("_asdict", Record)
def _named_tuple_dict(runtime: Runtime, self: Record, /) -> Dict:
    _require_method(self, "namedtuple", "_asdict")
    return Dict(runtime, self.all().items())


@function("copy.copy")
def _copy(runtime: Runtime, value: Value, /) -> Value:
    if type(value) is Record:
        value.cls.refuse("__copy__")
        return Record(runtime, value.cls, value.fields.copy(), value.extra, value.unset)
    if isinstance(value, Dict):
        return operations.like(runtime, value, value.pairs(runtime))
    if type(value) is Set:
        return Set(runtime, value.keys(runtime))
    if type(value) is List:
        return List(runtime, value.all().copy())
    if type(value) is Deque:
        return Deque(runtime, value.all().copy(), value.maxlen)
    if isinstance(value, HeapObject) and not isinstance(value, (Tuple, AnySet, Opaque)):
        raise unsupported(f"copying a {type_name(value)} object")
    return value


@function("copy.deepcopy")
def _deepcopy(runtime: Runtime, value: Value, /) -> Value:
    return _copy_deeply(runtime, value, {})


def _copy_deeply(runtime: Runtime, value: Value, copies: dict[HeapObject, Value]) -> Value:
    """`copies` has the objects that were already met, so that the copy shares and cycles as the original does."""
    runtime.spend(4)
    if not isinstance(value, HeapObject) or type(value) is Opaque:
        return value
    if value in copies:
        return copies[value]
    runtime.enter()
    copy: Value
    if isinstance(value, Sequence):
        copy = copies[value] = type(value)(runtime, [None] * len(value))
        if isinstance(value, Deque):
            copy.maxlen = value.maxlen
        copy.items[:] = [_copy_deeply(runtime, item, copies) for item in value.all()]
    elif isinstance(value, Record):
        value.cls.refuse("__deepcopy__")
        copy = copies[value] = Record(runtime, value.cls, dict.fromkeys(value.fields), value.extra, value.unset)
        copy.fields.update({name: _copy_deeply(runtime, item, copies) for name, item in value.all().items()})
    elif isinstance(value, (Dict, AnySet)):
        copy = copies[value] = operations.like(runtime, value, []) if isinstance(value, Dict) else type(value)(runtime)
        for key, item in value.pairs(runtime):
            copy.put(runtime, _copy_deeply(runtime, key, copies), _copy_deeply(runtime, item, copies))
    else:
        raise unsupported(f"copying a {type_name(value)} object")
    runtime.leave()
    return copy


def _converted(runtime: Runtime, value: Value, convert: Callable[[Record], Value], keeps_names: bool = True) -> Value:
    """Copies nested collections, with `convert(record)` in the place of each record that is not a named tuple."""
    runtime.spend(4)
    if not isinstance(value, HeapObject):
        return value
    runtime.enter(8)
    if isinstance(value, Record) and value.cls.library == "namedtuple":
        fields = {name: _converted(runtime, item, convert, keeps_names) for name, item in value.all().items()}
        result: Value = Record(runtime, value.cls, fields) if keeps_names else Tuple(runtime, list(fields.values()))
    elif isinstance(value, Record):
        result = convert(value)
    elif isinstance(value, (List, Tuple)):
        result = type(value)(runtime, [_converted(runtime, item, convert, keeps_names) for item in value.all()])
    elif isinstance(value, Deque) and not keeps_names:
        raise unsupported("model_dump of a deque")
    elif isinstance(value, Dict):
        pairs = [(key, _converted(runtime, item, convert, keeps_names)) for key, item in value.pairs(runtime)]
        result = operations.like(runtime, value, pairs)
    else:
        result = _deepcopy(runtime, value)
    runtime.leave(8)
    return result


def _register_dataclass_conversion(name: str, build: Callable[[Runtime, dict[str, Value]], Value]) -> None:
    @function(f"dataclasses.{name}")
    def conversion(runtime: Runtime, value: Value, /) -> Value:
        def convert(record: Record) -> Value:
            if record.cls.library != "dataclass":
                return _deepcopy(runtime, record)
            return build(runtime, {field: _converted(runtime, item, convert) for field, item in record.all().items()})

        if not _is_record(value, "dataclass"):
            raise mismatch(f"{name}() should be called on dataclass instances", value)
        return convert(value)


_register_dataclass_conversion("asdict", lambda runtime, fields: Dict(runtime, fields.items()))
_register_dataclass_conversion("astuple", lambda runtime, fields: Tuple(runtime, list(fields.values())))


@method("model_copy", Record)
def _model_copy(runtime: Runtime, self: Record, /, *, update: Dict | None = None, deep: Value = False) -> Record:
    _require_method(self, "pydantic", "model_copy")
    copy: Record = _deepcopy(runtime, self) if truth(deep) else _copy(runtime, self)
    for name, value in [] if update is None else update.pairs(runtime):
        if type(name) is not str or len(name) > 200 or name not in copy.fields:
            raise unsupported("model_copy with a name that is not a field")
        copy.set(name, value)
    return copy


@method("model_dump", Record)
def _model_dump(
    runtime: Runtime,
    self: Record,
    /,
    *,
    mode: str = "python",
    include: Value = None,
    exclude: Value = None,
    exclude_none: Value = False,
) -> Value:
    _require_method(self, "pydantic", "model_dump")
    if not all(names is None or isinstance(names, (AnySet, Sequence)) for names in (include, exclude)):
        raise unsupported("model_dump with nested include or exclude")
    if mode != "python" and (mode != "json" or truth(exclude_none)):
        raise unsupported("model_dump with this mode and these options")

    keeps_names = not version.DUMPED_TUPLES.is_in(runtime.language)

    def is_root(record: Record) -> bool:
        return bool(record.cls.entry.get("root")) and version.ROOT_MODEL_DUMP.is_in(runtime.language)

    if is_root(self) and (include is not None or exclude is not None):
        raise unsupported("model_dump of a root model with include or exclude")

    def convert(record: Record) -> Value:
        record.cls.refuse("model_dump")
        record.refuse_extra()
        if record.cls.library not in ("pydantic", "dataclass"):
            raise unsupported(f"model_dump of a model that contains a {record.cls.name}")
        if is_root(record):
            return _converted(runtime, record.get(next(iter(record.fields))), convert, keeps_names)
        kept = [(name, item) for name, item in record.all().items() if item is not None or not truth(exclude_none)]
        return Dict(runtime, [(name, _converted(runtime, item, convert, keeps_names)) for name, item in kept])

    dump = convert(self) if mode == "python" else runtime.definitions.codec.dump_json(self, runtime)
    for name in () if is_root(self) else dump.keys(runtime):
        excluded = exclude is not None and contains(runtime, exclude, name)
        if excluded or (include is not None and not contains(runtime, include, name)):
            dump.remove(runtime, name)
    return dump


@method("model_dump_json", Record)
def _model_dump_json(runtime: Runtime, self: Record, /, *, indent: int | None = None) -> str:
    _require_method(self, "pydantic", "model_dump_json")
    return model_json(runtime, runtime.definitions.codec.dump_json(self, runtime), indent)
