"""Converts a value that this process sends to a run, with the claim that spares the node a question to a worker."""

import json
from contextlib import suppress
from typing import Any

from konik.api.pb.values_pb2 import VariableValue
from konik.sdk.errors import ValueConversionError
from konik.sdk.values import losses, rules
from konik.sdk.values.narrowing import is_dict
from konik.sdk.values.records import is_record
from konik.sdk.values.schema import holds_envelope
lazy from konik.api.programs.notes import Asking
lazy from konik.sdk.values import building


def sent(value: object, declared: Any, subject: str) -> VariableValue:
    """Converts a value for a run, which then needs no worker to validate it. Raises ValueConversionError."""
    value = as_instance(value, declared)
    is_valid = rules.is_as_built(value, declared, subject)
    message = losses.sent(value, declared, subject)
    if claim := rules.VALIDATED if is_valid else claim_for(value, declared):
        message.claim = claim
    return message


def as_instance(value: object, declared: Any) -> object:
    """Returns the record that its class builds from a dict, in spellings that the cluster may not know.

    The dict stays if the class refuses it, or if its validators would change the record again. Only a sender that may
    deploy can send such a record.
    """
    if (text := _raw_json(value, declared)) is None:
        return value
    with suppress(ValueConversionError):
        built = building.built(text, declared)
        if not rules.needing_python(declared) or rules.is_as_built(built, declared, "the value"):
            return built
    return value


def claim_for(value: object, declared: Any) -> str:
    """Like `rules.claim_of`. The cluster cannot even check the type of a dict whose class reads it as it was sent."""
    if isinstance(value, VariableValue):
        return ""
    is_unread = _raw_json(value, declared) is not None and rules.asking_of(declared) is Asking.ALWAYS
    return "" if is_unread else rules.claim_of(declared)


def _raw_json(value: object, declared: Any) -> str | None:
    """Returns the text of a dict that has only JSON, and stands for a record whose class has a say."""
    if is_dict(value) and is_record(declared) and rules.asking_of(declared) and not holds_envelope(declared):
        with suppress(TypeError, ValueError):
            return json.dumps(value, allow_nan=False)
    return None
