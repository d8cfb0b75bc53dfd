"""Makes and opens the envelopes that the cluster holds in place of `Stored` and `Sealed` values.

    {"$stored": "FORM:PATH"}
    {"$sealed": "KEY:FORM:BASE64"}
    {"$stored+sealed": "KEY:FORM:PATH"}

FORM says what the content is: `bytes`, `text` in UTF-8, or `value`, a serialized VariableValue. A path ends in the
SHA-256 of the content. For a sealed value that is an HMAC, which differs for each key and owner.
"""

import base64
import hashlib
import re
from collections.abc import Callable, Iterable
from typing import Final

from google.protobuf.message import DecodeError

from konik.api.pb.values_pb2 import VariableValue
from konik.objectstore import names as object_names
from konik.sdk.errors import SettingError, ValueAccessError, ValueConversionError
from konik.sdk.values import settings, transfers
from konik.sdk.values.codec.messages import document_of, message_of
from konik.sdk.values.codec.shape import Document
from konik.sdk.values.codec.substitution import may_have_envelopes, with_envelopes
from konik.sdk.values.markers import MARKINGS, Marking
from konik.sdk.values.narrowing import is_plain_dict
from konik.sdk.values.sealing import KEY_NAME, Key

CONTENT_BYTES_MAX: Final = 1 << 30
"""A value is held in memory, and neither protobuf nor AES-GCM takes 2 GiB in one piece."""

_PLAIN: Final = re.compile(r"(?P<form>bytes|text|value):(?P<rest>.*)")
_SEALED: Final = re.compile(rf"(?P<key>{KEY_NAME}):{_PLAIN.pattern}")


def marking_of_envelope(document: Document) -> Marking:
    """Returns `PLAIN` for a document that is no envelope."""
    if is_plain_dict(document) and len(document) == 1:
        ((key, text),) = document.items()
        if key in MARKINGS and type(text) is str:
            return MARKINGS[key]
    return Marking.PLAIN


def is_file_envelope(envelope: Document) -> bool:
    name = object_names.parse(envelope[Marking.STORED.key].rpartition(":")[2])
    return name is not None and name.is_file


def enclose(marking: Marking, write: Callable[[], Document], *, is_file: bool = False) -> Document:
    """Returns the envelope for the document of the dialect VARIABLE that `write` makes. Raises ValueAccessError."""
    transfers.require_outside_definition()
    owner = transfers.begin_upload() if Marking.STORED in marking else None
    key = settings.keyring().current if Marking.SEALED in marking else None
    form, data = _serialized(write())
    if len(data) > CONTENT_BYTES_MAX:
        raise ValueConversionError(f"the value has {len(data):,} bytes; the limit is {CONTENT_BYTES_MAX:,}. Split it")
    head = f"{form}:" if key is None else f"{key.name}:{form}:"
    if owner is None:
        assert key is not None, "an envelope has a marker"
        return {marking.key: head + base64.b64encode(key.seal(data, head)).decode()}
    path, store = owner.path_for(_digest(data, key, head + owner.folder), is_file=is_file), settings.store()
    # A sender writes an equal object again. It may be that of an erased run, which the collector tells by its time.
    if not (transfers.is_in_task() and store.has(path)):
        store.put(path, data if key is None else key.seal(data, head + path))
    return {marking.key: head + path}


def content_of(envelope: Document, *, with_tags: bool = False) -> Document:
    """Returns the document in an envelope. Raises ValueAccessError."""
    marking = marking_of_envelope(envelope)
    text: str = envelope[marking.key]
    if (parts := (_SEALED if Marking.SEALED in marking else _PLAIN).fullmatch(text)) is None:
        raise _malformed(marking)
    key = settings.keyring().named(parts["key"]) if Marking.SEALED in marking else None
    try:
        if Marking.STORED in marking:
            data = _download(parts["rest"], key, text)
        else:
            assert key is not None, "an envelope has a marker"
            data = key.open(base64.b64decode(parts["rest"], validate=True), text[: parts.start("rest")])
        return _parsed(parts["form"], data, with_tags)
    except SettingError:
        raise
    except ValueError, DecodeError:
        raise _malformed(marking) from None


def adopted(value: VariableValue, received: Iterable[VariableValue] = ()) -> VariableValue:
    """Copies the objects of other owners, which reach a value as untyped envelopes. Raises ValueAccessError.

    They would be removed with their owner. Those of the values that the new owner has `received` need no copy.
    """
    if not may_have_envelopes(value):
        return value
    known = b"".join(each.SerializeToString() for each in received)
    return with_envelopes(value, lambda marking, text: text if text.encode() in known else _adopted(marking, text))


def _adopted(marking: Marking, text: str) -> str:
    envelope = {marking.key: text}
    if Marking.STORED in marking:
        name = object_names.parse(text.rpartition(":")[2])
        if name is None or (owner := transfers.receiver()) is None or name.lasts_for(owner):
            return text
        return str(enclose(marking, lambda: content_of(envelope, with_tags=True), is_file=name.is_file)[marking.key])
    try:
        content = message_of(content_of(envelope, with_tags=True), is_in_struct=False) if can_nest(text) else None
    except SettingError, ValueAccessError:  # A process without the key can only pass the value on.
        return text
    if content is None or (copy := adopted(content)).SerializeToString() == content.SerializeToString():
        return text
    return str(enclose(marking, lambda: document_of(copy, with_tags=True))[marking.key])


def can_nest(text: str) -> bool:
    """Whether the content of the envelope with this text can have envelopes."""
    return text.split(":")[-2:-1] == ["value"]


def _download(path: str, key: Key | None, label: str) -> bytes:
    """Returns the verified content of an object. Raises ValueError for a path that Konik cannot have made."""
    if (name := object_names.parse(path)) is None:
        raise ValueError(path)
    transfers.begin_download()
    store = settings.store()
    if (data := store.get(path)) is None:
        raise ValueAccessError(
            f"the stored value {path} is not in {store}. Either it was removed, or its writer had another "
            f"{settings.OBJECTS}. A backup contains no objects, so a restore does not bring back a removed one"
        )
    if key is not None:
        return key.open(data, label)
    if hashlib.sha256(data).digest() != name.digest:
        raise ValueAccessError(f"the stored value {path} in {store} was changed or damaged. Restore it from a backup")
    return data


def _digest(data: bytes, key: Key | None, purpose: str) -> bytes:
    return hashlib.sha256(data).digest() if key is None else key.digest(purpose, data)


def _serialized(document: Document) -> tuple[str, bytes]:
    if type(document) is bytes:
        return "bytes", document
    if type(document) is str:
        return "text", document.encode()
    return "value", adopted(message_of(document, is_in_struct=False)).SerializeToString(deterministic=True)


def _parsed(form: str, data: bytes, with_tags: bool) -> Document:
    if form == "value":
        return document_of(VariableValue.FromString(data), with_tags=with_tags)
    return data if form == "bytes" else data.decode()


def _malformed(marking: Marking) -> ValueAccessError:
    return ValueAccessError(f"a {marking.title} value is malformed: it was changed, or Konik has not written it")
