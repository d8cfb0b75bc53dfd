"""Warns a client that gets asterisks in place of a value. It is no error, because the caller may not use that value."""

from typing import Any

from konik.api.pb.values_pb2 import VariableValue
from konik.sdk.logs import logger
from konik.sdk.values import schema
from konik.sdk.values.conversion import from_value

log = logger(__name__)


def read(value: VariableValue, declared: Any, subject: str, is_masked: bool = False) -> Any:
    """Like `from_value`. `is_masked` is set if the cluster says so, which it does not for an event."""
    result = from_value(value, declared)
    if (value.str == "*****" and (is_masked or schema.is_masked(declared))) or has_masked_field(value):
        log.warning("%s has asterisks in place of a masked value. Only tasks and workflows can read that", subject)
    return result


def has_masked_field(value: VariableValue) -> bool:
    fields = value.struct.struct.fields.values()
    parts = [*(each.value for each in fields), *(each.value for each in value.map.entries), *value.array.items]
    return any(each.masked for each in fields) or any(map(has_masked_field, parts))
