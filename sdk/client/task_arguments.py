"""Checks the arguments of a standalone task at its start, and resolves the paths by which a search names them."""

from collections.abc import Mapping
from typing import Any, Final

import grpc

from konik.api.pb.enums_pb2 import VariableType
from konik.api.pb.values_pb2 import VariableValue
from konik.sdk.errors import InvalidArgument, ValueConversionError, WorkflowError
from konik.sdk.values import losses, rules, sending
from konik.sdk.values.conversion import from_value, require_readable
from konik.sdk.values.schema import holds_envelope
from konik.sdk.values.typedefs import task_type
lazy from konik.sdk.registration.input_index import stored_path

_CASES: Final = {number: name.lower().replace("time", "utc_time") for name, number in VariableType.items()}
"""The field of a VariableValue for each primitive type."""


class ArgumentType:
    """The type of one parameter of a task."""

    def __init__(self, annotation: Any, subject: str) -> None:
        self._annotation = annotation
        self._subject = subject
        self._holds_envelope = holds_envelope(annotation)
        wire = task_type(annotation)
        self._case = (
            None if wire.is_any else "struct" if wire.HasField("struct_def_id") else _CASES[wire.primitive_type]
        )

    def sent(self, value: object, *, is_default: bool) -> VariableValue:
        """Converts an argument. Raises ValueConversionError if the worker could not read it.

        The cluster itself refuses a value of another VariableType.
        """
        if is_default:  # Python does not check a default, and the function fills in its own.
            return losses.sent(value, self._annotation, self._subject)
        value = sending.as_instance(value, self._annotation)
        message = losses.sent(value, self._annotation, self._subject)
        if isinstance(value, VariableValue) or (
            type(value) is self._annotation and self._annotation in losses.JSON_SCALARS
        ):
            return message
        try:
            if self._holds_envelope:
                require_readable(value, self._annotation)
                rules.require(value, self._annotation)
            elif self._case is None or message.WhichOneof("value") in (None, self._case):
                from_value(message, self._annotation)
        except ValueConversionError as error:
            raise ValueConversionError(f"{self._subject}: {error}") from None
        if claim := sending.claim_for(value, self._annotation):
            message.claim = claim
        return message


def with_stored_paths(task: str, types: Mapping[str, Any], where: Mapping[str, object]) -> dict[str, object]:
    """Replaces the names of fields with their keys in JSON, which the cluster knows. Raises InvalidArgument."""
    known = {name: Any if task_type(each).is_any else each for name, each in types.items()}
    try:
        return {stored_path(task, known, path): value for path, value in where.items()}
    except WorkflowError as error:
        raise InvalidArgument("SearchWfRun", grpc.StatusCode.INVALID_ARGUMENT, str(error)) from None
