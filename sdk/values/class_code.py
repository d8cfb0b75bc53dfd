"""Finds the code and the settings with which a class builds its instances, and which the cluster cannot run."""

import builtins
import dataclasses
import inspect
import uuid
from annotationlib import Format
from collections.abc import Iterator
from functools import partial
from pathlib import PurePath
from typing import Any, Final

from konik.sdk.lazy_imports import globals_of
from konik.sdk.values import schema
from konik.sdk.values.narrowing import class_of, is_subclass
from konik.sdk.values.own_members import is_by_user, own_members
from konik.sdk.values.records import Field, hints_of, is_record, library_of, record_of, validating_settings
from konik.sdk.values.registry import converter_of

_HOOKS: Final = (
    *("__post_init__", "__attrs_post_init__", "__attrs_pre_init__", "model_post_init", "__init__", "__new__"),
    *("__get_pydantic_core_schema__", "model_validate", "model_validate_json"),
)
_LAX_SETTINGS: Final = {"strict": False, "val_json_bytes": "utf8", "val_temporal_unit": "infer", "str_max_length": None}
"""The only values that the cluster follows, of the settings that `validating_settings` does not name."""

_FACTORY_MODULES: Final = ("datetime", "decimal", "uuid", "zoneinfo")
_FACTORY_BUILT_INS: Final = (str, int, float, bool, bytes, list, tuple, set, frozenset, dict, hex)
"""The names of a function include its attributes, so `hex` stands for that of a UUID."""
_UUIDS_OF_THE_HOST: Final = frozenset({"uuid1", "uuid6", "uuid7", "uuid8", "getnode"})


def of_record(kind: Any) -> Iterator[tuple[str, str]]:
    """Yields each such part of a record class after its field's name. That is empty or `*` for the whole class."""
    yield from (("", name) for name in _hooks(kind))
    yield from (("", setting) for setting in settings_of(kind))
    yield from ((x.name, "its validator") for x in getattr(kind, "__attrs_attrs__", ()) if x.validator or x.converter)
    if (found := getattr(kind, "__pydantic_decorators__", None)) is not None:
        every = found.validators | found.field_validators | found.root_validators | found.model_validators
        for name, each in every.items():
            yield from ((field, f"the validator {name}") for field in getattr(each.info, "fields", [""]))
    for field in record_of(kind).fields.values():
        yield from ((field.name, part) for part in _of_field(kind, field))


def _hooks(kind: Any) -> Iterator[str]:
    members = dict(own_members(kind))
    yield from (name for name in _HOOKS if name in members)
    if "__call__" in dict(own_members(type(kind))):
        yield "its metaclass"
    if library_of(kind) in ("dataclasses", "attrs") and "__setattr__" in members:  # Their constructors assign.
        yield "__setattr__"
    if library_of(kind) == "dataclasses" and any(class_of(x) is dataclasses.InitVar for x in hints_of(kind).values()):
        yield "an InitVar"
    if library_of(kind) == "pydantic":
        if kind.__private_attributes__:
            yield "private attributes"
        if kind.__pydantic_custom_init__:
            yield "__init__"
        if _declares_extra_type(kind):
            yield "the type of its extra fields"


def _declares_extra_type(model: Any) -> bool:
    owners = filter(is_by_user, model.__mro__)
    return any("__pydantic_extra__" in inspect.get_annotations(owner, format=Format.STRING) for owner in owners)


def settings_of(kind: Any) -> Iterator[str]:
    """Names the settings of pydantic that the cluster does not follow. A dataclass or a TypedDict can have them too."""
    options = kind.model_config if library_of(kind) == "pydantic" else getattr(kind, "__pydantic_config__", {})
    yield from validating_settings(options)
    yield from (f"the setting {name}" for name, lax in _LAX_SETTINGS.items() if options.get(name, lax) != lax)


def _of_field(kind: Any, field: Field) -> Iterator[str]:
    if any(path[1:] for path in field.aliases):
        yield "an AliasPath"
    if getattr(getattr(kind, "__pydantic_fields__", {}).get(field.name), "validate_default", False):
        yield "validate_default"
    if field.factory is not None and not schema.has_constant_default(field) and not _is_run_by_programs(field.factory):
        yield "its default factory"
    member = inspect.getattr_static(kind, field.name, None)
    if library_of(kind) == "dataclasses" and hasattr(member, "__set__") and not inspect.ismemberdescriptor(member):
        yield "its descriptor"


def _is_run_by_programs(factory: Any) -> bool:
    """Recognises the usual factories of ids and timestamps, such as `uuid4` and `lambda: datetime.now(UTC)`."""
    if isinstance(factory, partial):
        return _is_run_by_programs(factory.func)
    if is_record(factory):  # It is also the field's type, which is judged by itself.
        return True
    if not inspect.isfunction(factory) or factory.__module__ == uuid.__name__:
        return _is_standard(factory)
    code = factory.__code__
    if code.co_argcount or code.co_freevars or not _UUIDS_OF_THE_HOST.isdisjoint(code.co_names):
        return False
    outside = vars(builtins) | globals_of(factory, code.co_names)
    return all(_is_standard(outside[name]) for name in code.co_names if name in outside)


def _is_standard(used: Any) -> bool:
    """Whether it is a constant or a class of the language, or comes from one of the `_FACTORY_MODULES`."""
    if any(used is kind or type(used) is kind for kind in _FACTORY_BUILT_INS):
        return True
    owner = getattr(used, "__self__", used)  # A method such as `date.today` names only its class.
    module = owner.__name__ if inspect.ismodule(owner) else getattr(owner, "__module__", type(owner).__module__)
    return module in _FACTORY_MODULES and getattr(used, "__name__", "") not in _UUIDS_OF_THE_HOST


def takes_any_scalar(kind: Any) -> bool:
    """Whether a class that programs cannot open takes every value of the built-in class that it travels as."""
    if not any(is_subclass(kind, base) for base in (str, int, float, bytes, bytearray, PurePath)):
        return False
    if converter_of(kind) is not None:
        return False
    return kind.__module__.startswith("pathlib") or dict(own_members(kind)).keys().isdisjoint(_HOOKS)
