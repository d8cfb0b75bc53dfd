"""Constructs VariableValues and names their kinds, so that other modules need not handle the oneof."""

from collections.abc import Hashable, Iterable, Iterator
from typing import Final, Literal

from google.protobuf.internal.enum_type_wrapper import EnumTypeWrapper

from konik.api.pb.enums_pb2 import (
    BOOL,
    BYTES,
    DOUBLE,
    INT,
    JSON_ARR,
    JSON_OBJ,
    STR,
    TIMESTAMP,
    WF_RUN_ID,
    VariableType,
)
from konik.api.pb.ids_pb2 import WfRunId
from konik.api.pb.values_pb2 import VariableValue
from konik.statemachine.limits import VALUE_BYTES_MAX, VALUE_DEPTH_MAX, WF_RUN_ID_ANCESTORS_MAX
from konik.statemachine.storage.encoding import canonical
from konik.statemachine.values.errors import EvaluationError, ValueTooLarge

NULL: Final = VariableValue()

KIND_OF_CASE: Final[dict[str, VariableType]] = {
    "json_obj": JSON_OBJ,
    "json_arr": JSON_ARR,
    "double": DOUBLE,
    "bool": BOOL,
    "str": STR,
    "int": INT,
    "bytes": BYTES,
    "wf_run_id": WF_RUN_ID,
    "utc_timestamp": TIMESTAMP,
}
"""Field of VariableValue to primitive type. `struct`, `array` and `map` are not primitives and are absent."""


def kind(value: VariableValue) -> VariableType | None:
    """The primitive type of a value; None for NULL and for values that are not primitive."""
    case = value.WhichOneof("value")
    return None if case is None else KIND_OF_CASE.get(case)


def is_null(value: VariableValue) -> bool:
    return value.WhichOneof("value") is None


def kind_name(value: VariableValue) -> str:
    """The kind as error messages write it: `INT`, `STRUCT`, or `VALUE_NOT_SET` for NULL."""
    case = value.WhichOneof("value")
    if case is None:
        return "VALUE_NOT_SET"
    known = KIND_OF_CASE.get(case)
    return case.upper() if known is None else VariableType.Name(known)


def enum_name(enum: EnumTypeWrapper, number: int) -> str:
    """The name of an enum's number; the number itself if a newer client has sent one that is unknown here."""
    return enum.Name(number) if number in enum.values() else str(int(number))


def of_int(number: int) -> VariableValue:
    value = VariableValue()
    value.int = number
    return value


def of_double(number: float) -> VariableValue:
    value = VariableValue()
    value.double = number
    return value


def of_bool(truth: bool) -> VariableValue:
    value = VariableValue()
    value.bool = truth
    return value


def of_str(text: str) -> VariableValue:
    value = VariableValue()
    value.str = text
    return value


def of_bytes(content: bytes) -> VariableValue:
    value = VariableValue()
    value.bytes = content
    return value


def of_json_obj(text: str) -> VariableValue:
    value = VariableValue()
    value.json_obj = text
    return value


def of_json_arr(text: str) -> VariableValue:
    value = VariableValue()
    value.json_arr = text
    return value


def of_wf_run_id(wf_run_id: WfRunId) -> VariableValue:
    value = VariableValue()
    value.wf_run_id.CopyFrom(wf_run_id)
    return value


def parts(value: VariableValue) -> Iterator[VariableValue]:
    """Yields the direct children of a struct, an array or a map. Fields are sorted by name."""
    for name in sorted(value.struct.struct.fields):
        yield value.struct.struct.fields[name].value
    yield from value.array.items
    for entry in value.map.entries:
        yield entry.key
        yield entry.value


def require_depth(value: VariableValue, depth: int = VALUE_DEPTH_MAX) -> None:
    """Raises EvaluationError if more than `depth` structs, arrays and maps are inside one another."""
    if value.WhichOneof("value") in ("struct", "array", "map"):
        if depth == 0:
            raise EvaluationError(f"structs, arrays and maps are nested more than {VALUE_DEPTH_MAX} deep")
        for part in parts(value):
            require_depth(part, depth - 1)


def bounded(text: str, bytes_max: int = VALUE_BYTES_MAX) -> str:
    """Returns the string. Raises ValueTooLarge if it is too large to be stored."""
    if 4 * len(text) > bytes_max and len(text.encode("utf-8")) > bytes_max:
        raise ValueTooLarge(bytes_max)
    return text


def together(values: Iterable[VariableValue]) -> list[VariableValue]:
    """Collects the parts of one value. Raises EvaluationError as soon as their total size is too large."""
    taken, size = [], 0
    for value in values:
        taken.append(value)
        size += value.ByteSize()
        if size > VALUE_BYTES_MAX:
            raise EvaluationError(f"The result has more than {VALUE_BYTES_MAX} bytes")
    return taken


def require_size(value: VariableValue, what: str) -> None:
    """Raises EvaluationError, naming the value as `what`, if it is too large to be stored."""
    size = value.ByteSize()
    if size > VALUE_BYTES_MAX:
        raise EvaluationError(f"{what} has {size} bytes; {VALUE_BYTES_MAX} at most")


MASK: Final = VariableValue(str="*****")


def parse_wf_run_id(text: str) -> WfRunId | None:
    """Parses an id without validating its parts. Returns None if it has too many ancestors."""
    parts = text.split("_", WF_RUN_ID_ANCESTORS_MAX + 1)
    if len(parts) > WF_RUN_ID_ANCESTORS_MAX + 1:
        return None
    wf_run_id = WfRunId()
    at = wf_run_id
    for part in reversed(parts[1:]):
        at.id = part
        at = at.parent_wf_run_id
    at.id = parts[0]
    return wf_run_id


def ancestors(wf_run_id: WfRunId) -> int:
    """Counts the id's ancestors."""
    count = 0
    while wf_run_id.HasField("parent_wf_run_id"):
        wf_run_id = wf_run_id.parent_wf_run_id
        count += 1
    return count


def with_tags_of(original: VariableValue, made: VariableValue) -> VariableValue:
    """Gives a new value the tags of the one that it was made from, which must have the same parts."""
    if original.tags and made is not NULL:
        made.tags = original.tags
    if original.unset and made is not NULL:
        made.unset = original.unset
    if original.claim and made is not NULL:
        made.claim = original.claim
    return made


def has_asterisks(value: VariableValue) -> bool:
    """Returns False, without parsing the value, if no part of it can be the mask."""
    return MASK.str.encode() in value.SerializeToString()


def without_tags(value: VariableValue) -> VariableValue:
    """Returns a copy for comparisons, which ignore tags."""
    return _without(value, "tags", "unset", "claim")


def without_unset(value: VariableValue) -> VariableValue:
    """Returns the value as a sender before version 5 would have written it."""
    is_nested = value.WhichOneof("value") in ("struct", "array", "map")
    return _without(value, "unset", "claim") if is_nested or value.unset or value.claim else value


def _without(value: VariableValue, *fields: Literal["tags", "unset", "claim"]) -> VariableValue:
    pending = [copy := VariableValue()]
    copy.CopyFrom(value)
    for part in pending:
        for field in fields:
            part.ClearField(field)
        pending += parts(part)
    return copy


def identity(value: VariableValue) -> Hashable:
    """Returns a key that is equal for two values exactly if they are equal. The order of a map is ignored.

    Structs are equal if their StructDefs have the same name and all their fields are equal. The version is ignored.
    """
    match value.WhichOneof("value"):
        case "struct":
            fields = value.struct.struct.fields
            content = frozenset((name, identity(fields[name].value)) for name in fields)
            return "struct", value.struct.struct_def_id.name, content
        case "array":
            return "array", tuple(identity(item) for item in value.array.items)
        case "map":
            return "map", frozenset((identity(entry.key), identity(entry.value)) for entry in value.map.entries)
        case "utc_timestamp":
            return "utc_timestamp", value.utc_timestamp.seconds, value.utc_timestamp.nanos
        case _:
            return canonical(without_tags(value) if value.tags or value.unset else value)
