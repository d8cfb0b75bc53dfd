"""The functions of `base64` for Base64 and Base32."""

import binascii
from typing import Any

from konik.sdk.compiler.library import operations

_BASE64_DIGITS = b"ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/"


def _encoded(base: int, data: Any, padded: Any) -> bytes:
    if not isinstance(data, bytes):
        raise TypeError(f"a bytes-like object is required, not '{type(data).__name__}'")
    text = operations.to_base(base, data)
    return text if padded else text.rstrip(b"=")


def b64encode(s: Any, *, padded: Any = True) -> bytes:
    return _encoded(64, s, padded)


def urlsafe_b64encode(s: Any, *, padded: Any = True) -> bytes:
    return _encoded(64, s, padded).replace(b"+", b"-").replace(b"/", b"_")


def b32encode(s: Any, *, padded: Any = True) -> bytes:
    return _encoded(32, s, padded)


def _as_bytes(text: Any) -> bytes:
    if isinstance(text, bytes):
        return text
    if not isinstance(text, str):
        raise TypeError(f"argument should be a bytes-like object or ASCII string, not '{type(text).__name__}'")
    if not text.isascii():
        raise ValueError("string argument should contain only ASCII characters")
    return text.encode()


def _strictly_decoded(base: int, text: bytes, padded: Any) -> bytes:
    digits = text.rstrip(b"=")
    data = operations.from_base(base, digits, False)
    if data is None:
        raise binascii.Error(f"Invalid base{base}-encoded string")
    missing = -len(digits) % (4 if base == 64 else 8)
    if len(text) - len(digits) != (missing if padded else 0):
        raise binascii.Error("Incorrect padding")
    return data


def b64decode(s: Any, *, validate: Any = False, padded: Any = True) -> bytes:
    text = _as_bytes(s)
    if validate:
        return _strictly_decoded(64, text, padded)
    data = operations.from_base(64, text, True)
    if data is None:
        raise binascii.Error("Invalid base64-encoded string")
    if padded and text.count(b"=", _end_of_digits(text)) < -len(data) % 3:
        raise binascii.Error("Incorrect padding")
    return data


def _end_of_digits(text: bytes) -> int:
    end = len(text)
    while end and text[end - 1] not in _BASE64_DIGITS:
        end -= 1
    return end


def urlsafe_b64decode(s: Any, *, padded: Any = False) -> bytes:
    return b64decode(_as_bytes(s).replace(b"-", b"+").replace(b"_", b"/"), padded=padded)


def b32decode(s: Any, casefold: Any = False, *, padded: Any = True) -> bytes:
    text = _as_bytes(s)
    return _strictly_decoded(32, text.upper() if casefold else text, padded)
