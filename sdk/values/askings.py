"""Decides which values of a type the cluster can judge by itself, and which need the verdict of their class."""

import typing
from collections.abc import Iterator
from typing import Any, Final

from konik.api.programs.notes import Asking
from konik.sdk.errors import TaskSignatureError
from konik.sdk.values.annotations import resolved
from konik.sdk.values.codec.secrecy import declares_sealed
from konik.sdk.values.markers import marking_in
from konik.sdk.values.records import hints_of, is_record, library_of, record_of, validating_settings

_READING_FIRST: Final = frozenset(
    {"BeforeValidator", "PlainValidator", "WrapValidator", "SkipValidation", "Json", "Discriminator"}
)
"""pydantic's metadata that sees a value before its type does."""


def chosen(annotation: Any, *, has_code: bool) -> Asking | None:
    """Implements `rules.asking_of`."""
    try:
        parts = list(_parts(annotation, []))
    except NameError, RecursionError, TaskSignatureError:  # The compiler refuses such a type where it matters.
        return None
    # Plain text in place of a `Sealed` part must not reach the log, so the cluster's check comes first.
    if not declares_sealed(annotation) and any(_reads_as_sent(part, has_code) for part in parts):
        return Asking.ALWAYS
    if has_code:
        return Asking.IF_FITTING
    is_owned = any(is_record(part) and library_of(part) in ("pydantic", "msgspec") for part in parts)
    return Asking.IN_DOUBT if is_owned else None


def reads_other_keys(annotation: Any) -> bool:
    """Returns whether the type can keep or read members that none of its fields names."""
    parts = _parts(annotation, [])
    return any(_has_early_code(part) or (is_record(part) and _settings(part).get("extra") == "allow") for part in parts)


def _parts(annotation: Any, seen: list[Any]) -> Iterator[Any]:
    """Yields the classes and the metadata in a type, and in the fields of its records. An envelope stays closed."""
    if any(annotation is known for known in seen):
        return
    seen.append(annotation)
    annotation = resolved(annotation)
    if marking_in(getattr(annotation, "__metadata__", ())):
        return
    yield (kind := typing.get_origin(annotation) or annotation)
    inner = list(typing.get_args(annotation))
    if is_record(kind):
        inner += (field.type for field in record_of(kind).fields.values())
    elif typing.is_typeddict(kind):
        inner += hints_of(kind).values()
    for part in inner:
        yield from _parts(part, seen)


def _reads_as_sent(part: Any, has_code: bool) -> bool:
    """Returns whether the part can accept JSON that does not fit the described type, other than by a conversion."""
    if _has_early_code(part):
        return True
    if not is_record(part):
        return False
    fields = record_of(part).fields.values()
    # A program may be unable to compute such a default, and the cluster would then call its field missing.
    if has_code and any(field.factory not in (None, list, dict, set) for field in fields):
        return True
    if not hasattr(part, "__pydantic_fields__"):
        return False
    if library_of(part) != "pydantic":  # A pydantic dataclass is described like a plain one.
        return True
    by_alias = _settings(part).get("validate_by_alias", True)
    read_at = {name: (by_alias and info.validation_alias) or name for name, info in part.__pydantic_fields__.items()}
    return any(validating_settings(_settings(part))) or any(read_at[field.name] != field.written for field in fields)


def _has_early_code(part: Any) -> bool:
    """Returns whether code of the user sees the JSON before pydantic has converted it."""
    if not is_record(part):
        is_of_library = _module_of(part).startswith(("pydantic.", "pydantic_core.", "konik."))
        is_custom = hasattr(part, "__get_pydantic_core_schema__") and not is_of_library
        return is_custom or type(part).__name__ in _READING_FIRST
    if (decorators := getattr(part, "__pydantic_decorators__", None)) is None:
        return False
    groups = decorators.validators, decorators.field_validators, decorators.root_validators, decorators.model_validators
    return (
        getattr(part, "__pydantic_custom_init__", False)
        or any(validator.info.mode != "after" for group in groups for validator in group.values())
        or any(not isinstance(info.discriminator, str | None) for info in part.__pydantic_fields__.values())
    )


def _settings(kind: Any) -> Any:
    return getattr(kind, "model_config", None) or getattr(kind, "__pydantic_config__", {})


def _module_of(part: Any) -> str:
    return str((part if isinstance(part, type) else type(part)).__module__)
