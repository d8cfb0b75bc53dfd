"""Reads a value that the cluster may have masked. Its asterisks never pass for the value."""

from typing import Any, Final

from konik.api.pb.values_pb2 import VariableValue
from konik.sdk.errors import ValueConversionError
from konik.sdk.values import schema
from konik.sdk.values.conversion import from_value
from konik.sdk.values.envelopes import envelopes_in, untyped_content

MASK: Final = VariableValue(str="*****")


def read(value: VariableValue, declared: Any, subject: str, advice: str, is_masked: bool = False) -> Any:
    """Like `from_value`, but a reader without a type also gets the content of `Stored` and `Sealed` parts.

    `is_masked` is set if the cluster says so, which it does not for an event.
    """
    if (value == MASK and (is_masked or schema.is_masked(declared))) or _has_masked_field(value):
        raise ValueConversionError(f"{subject} is masked, so clients cannot read it. {advice}")
    if value.omitted_bytes:
        raise ValueConversionError(
            f"{subject} has {value.omitted_bytes:,} bytes, which is too large for a change. Read it whole with "
            "`client.run(workflow, id).result()`, or with the API's GetTaskRun or GetVariable"
        )
    if declared in (object, Any) and any(envelopes_in(value)):
        return untyped_content(value)
    return from_value(value, declared)


def _has_masked_field(value: VariableValue) -> bool:
    fields = value.struct.struct.fields.values()
    parts = [*(each.value for each in fields), *(each.value for each in value.map.entries), *value.array.items]
    return any(each.masked for each in fields) or any(map(_has_masked_field, parts))
