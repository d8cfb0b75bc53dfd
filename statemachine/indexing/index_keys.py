"""The parts of an index entry's key. Each has a bounded length."""

from collections.abc import Callable
from hashlib import sha256
from typing import Final

from konik.statemachine.limits import INDEX_DIGEST_CHARACTERS, INDEX_TEXT_BYTES_MAX
from konik.statemachine.storage import keys


def under(tenant: str, index: bytes, text: str) -> bytes:
    return keys.INDEX + keys.text(tenant) + index + bounded_text(text)


def letter(key: bytes) -> bytes:
    """Returns the byte after the tenant, which identifies the key's index."""
    offset = keys.end_of_text(key, len(keys.INDEX))
    return key[offset : offset + 1]


def bounded_text(text: str, encode: Callable[[str], bytes] = keys.text) -> bytes:
    """Encodes a string with a bounded length. A truncated one gets a digest, so exact matches still work."""
    raw = text.encode()
    if len(raw) > INDEX_TEXT_BYTES_MAX:
        digest = sha256(raw).hexdigest()[:INDEX_DIGEST_CHARACTERS]
        text = raw[: INDEX_TEXT_BYTES_MAX - INDEX_DIGEST_CHARACTERS].decode(errors="ignore") + digest
    return encode(text)


ANY: Final = b"\0"


def optional(value: int | None) -> bytes:
    """Encodes a number, or the wildcard for None."""
    return ANY if value is None else b"\1" + keys.number(value)


def version(major: int | None, revision: int | None) -> bytes:
    """Encodes a version as the last part of a group. Omitting numbers gives the prefix of all matching versions."""
    return b"".join(keys.number(number) for number in (major, revision) if number is not None)
