"""Seals the text of an error and the log of an attempt, and opens them in a process that has the key.

The text itself reads `*****`, so that workflows, incidents and readers without the key never meet a ciphertext. Its
envelope is among the error's attributes, which the cluster copies to each failure that the error causes.
"""

import json
from contextlib import suppress
from typing import Final

from konik.api.pb.values_pb2 import VariableValue
from konik.sdk.errors import SettingError, ValueAccessError
from konik.sdk.language.error_attributes import ALL_LOST
from konik.sdk.language.retries import RetryAfter
from konik.sdk.values.codec.enclosure import content_of, enclose, marking_of_envelope
from konik.sdk.values.codec.messages import document_of, message_of
from konik.sdk.values.codec.shape import Document
from konik.sdk.values.markers import Marking

HIDDEN_TEXT: Final = "*****"

_KEY: Final = Marking.SEALED.key
_TEXT_BYTES_MAX: Final = 1_300
"""With the longest name of a key, the envelope still fits into the 2,000 bytes of an error's attributes."""


def public_text(error: BaseException) -> str:
    """What everybody may read of an error that has met a sealed value. Konik's own texts name no value."""
    if isinstance(error, RetryAfter):
        return RetryAfter.__str__(error)
    return str(error) if type(error) is ValueAccessError else HIDDEN_TEXT


def attributes_with(text: str) -> str:
    """The attributes of an error whose real ones are hidden. Without a key, the text is lost too."""
    if len(data := text.encode(errors="backslashreplace")) > _TEXT_BYTES_MAX:
        data = data[: _TEXT_BYTES_MAX - len("…".encode())] + "…".encode()
    envelope = _sealed(data.decode(errors="ignore"))
    return ALL_LOST if envelope is None else json.dumps(json.loads(ALL_LOST) | envelope, separators=(",", ":"))


def has_envelope(attributes: str) -> bool:
    return f'"{_KEY}":' in attributes


def opened(shown: str, attributes: str) -> str:
    """Replaces the asterisks at the end of an error's text or message, if this process has the key."""
    if shown.endswith(HIDDEN_TEXT) and has_envelope(attributes):
        with suppress(ValueError, TypeError, KeyError):  # Any worker may have written the attributes.
            if (text := _opened({_KEY: json.loads(attributes)[_KEY]})) is not None:
                start = shown.removesuffix(HIDDEN_TEXT)
                return start + text if text else start.removesuffix(": ")
    return shown


def sealed_log(text: str) -> VariableValue:
    """Without a key, the log is lost."""
    return message_of(_sealed(text) or HIDDEN_TEXT, is_in_struct=False)


def opened_log(log: VariableValue) -> str:
    """The text of an attempt's log. It is empty if the log is sealed, and this process lacks the key."""
    return (_opened(document_of(log)) or "") if log.HasField("json_obj") else log.str


def _sealed(text: str) -> Document:
    with suppress(ValueAccessError, SettingError):
        return enclose(Marking.SEALED, lambda: text)
    return None


def _opened(envelope: Document) -> str | None:
    with suppress(ValueAccessError, SettingError):
        if marking_of_envelope(envelope) is Marking.SEALED and type(text := content_of(envelope)) is str:
            return text
    return None
