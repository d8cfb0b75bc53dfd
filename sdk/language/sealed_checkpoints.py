"""Seals the checkpoints of a task that has a `Sealed` input or result.

The label is sealed too. It has the user's key, or a hash against which the cluster could test guesses of the arguments.
Each envelope names its key, so a rotation between two attempts changes nothing.
"""

import json
from typing import Any, Final

from konik.api.pb.values_pb2 import VariableValue
from konik.sdk.values.codec.enclosure import content_of, enclose, marking_of_envelope
from konik.sdk.values.codec.messages import document_of, message_of
from konik.sdk.values.markers import Marking

Label = dict[str, Any]

_LABEL: Final = "sealed"
"""The key, in the label that the cluster holds, of the envelope with the real one."""
_IS_WRAPPED: Final = "wrapped"
"""The key, in the real label, that says whether the value is in an envelope that its annotation does not declare."""


def sealed(shown_name: str, label: Label, value: VariableValue) -> tuple[Label, VariableValue]:
    """Returns the label and the value for the cluster. Raises ValueAccessError without a key."""
    is_wrapped = not (value.HasField("json_obj") and Marking.SEALED in marking_of_envelope(document_of(value)))
    if is_wrapped:
        value = message_of(enclose(Marking.SEALED, value.SerializeToString), is_in_struct=False)
    envelope = enclose(Marking.SEALED, lambda: json.dumps(label | {_IS_WRAPPED: is_wrapped}))
    return {"name": shown_name, _LABEL: envelope}, value


def opened(label: Label, value: VariableValue) -> tuple[Label, VariableValue]:
    """The reverse of `sealed`. It returns any other checkpoint unchanged. Raises ValueAccessError."""
    if marking_of_envelope(label.get(_LABEL)) is not Marking.SEALED:
        return label, value
    label = json.loads(content_of(label[_LABEL]))
    return label, VariableValue.FromString(content_of(document_of(value))) if label[_IS_WRAPPED] else value
