"""Digests and encodings of bytes, for which a loop of the program would be too slow.

The SDK's workflow code (`sdk/compiler/library/`) gives them the signatures and the exceptions of Python's library.
"""

import base64
import hashlib
import re
from collections.abc import Callable
from typing import Any, Final
from urllib.parse import quote_from_bytes

from konik.statemachine import version
from konik.statemachine.programs.errors import type_error, value_error
from konik.statemachine.programs.library.tables import function
from konik.statemachine.programs.meter import SCAN_PER_UNIT
from konik.statemachine.programs.runtime import Runtime
from konik.statemachine.programs.values.iteration import each
from konik.statemachine.programs.values.kinds import List
from konik.statemachine.yielding import sections, yield_after

_FIXED_SIZE: Final = frozenset("md5 sha1 sha224 sha256 sha384 sha512 sha3_224 sha3_256 sha3_384 sha3_512".split())
_CHOSEN_SIZE: Final[dict[str, Callable[..., Any]]] = {"blake2b": hashlib.blake2b, "blake2s": hashlib.blake2s}
_ENCODERS: Final = {32: base64.b32encode, 64: base64.b64encode}
_DECODERS: Final[dict[int, Callable[[bytes], bytes]]] = {32: base64.b32decode, 64: base64.b64decode}
_GROUP_DIGITS: Final = {32: 8, 64: 4}
_OTHERS: Final = {
    32: re.sub(rb"[A-Z2-7]", b"", bytes(range(256))),
    64: re.sub(rb"[A-Za-z0-9+/]", b"", bytes(range(256))),
}
"""The bytes that are no digits."""
_IMPOSSIBLE_ENDS: Final = {32: (1, 3, 6), 64: (1,)}
"""No encoding has this many digits after its last full group."""
_SETUP_COST: Final = 30
_HASHED_PER_UNIT: Final = SCAN_PER_UNIT // 2


@function("konik.digest", since=version.COMMON_LIBRARY)
def _digest(runtime: Runtime, algorithm: str, size: int, parts: List, /) -> bytes:
    """Hashes the concatenation of the parts. Only BLAKE2 reads `size`."""
    runtime.spend(_SETUP_COST)
    if algorithm not in _FIXED_SIZE and algorithm not in _CHOSEN_SIZE:
        raise value_error("unsupported hash type")
    chosen = _CHOSEN_SIZE.get(algorithm)
    state = hashlib.new(algorithm, usedforsecurity=False) if chosen is None else chosen(digest_size=size)
    for part in each(runtime, parts):
        if type(part) is not bytes:
            raise type_error("object supporting the buffer API required")
        runtime.spend(len(part) // _HASHED_PER_UNIT)
        state.update(part)
        yield_after(len(part))
    return state.digest()


@function("konik.to_base", since=version.COMMON_LIBRARY)
def _to_base(runtime: Runtime, base: int, data: bytes, /) -> bytes:
    """Encodes in Base32 or Base64, with padding."""
    if base not in _ENCODERS:
        raise ValueError
    group_bytes = 5 if base == 32 else 3
    runtime.spend(_SETUP_COST)
    runtime.spend_text(-(-len(data) // group_bytes) * _GROUP_DIGITS[base])
    return _ENCODERS[base](data)


@function("konik.from_base", since=version.COMMON_LIBRARY)
def _from_base(runtime: Runtime, base: int, text: bytes, skips_others: bool, /) -> bytes | None:
    """Decodes Base32 or Base64 without padding. None if that is not valid.

    The host gets only well-formed input, because versions of Python differ in what else they tolerate.
    """
    if base not in _DECODERS:
        raise ValueError
    runtime.spend(_SETUP_COST + len(text) // 8)
    runtime.spend_text(len(text))
    others = _OTHERS[base]
    digits = text.translate(None, others)
    last_digits = len(digits) % _GROUP_DIGITS[base]
    if (len(digits) < len(text) and not skips_others) or last_digits in _IMPOSSIBLE_ENDS[base]:
        return None
    yield_after(len(text))
    return _DECODERS[base](digits + b"=" * (-last_digits % _GROUP_DIGITS[base]))


@function("konik.percent_encode", since=version.COMMON_LIBRARY)
def _percent_encode(runtime: Runtime, data: bytes, safe: bytes, /) -> str:
    runtime.spend(_SETUP_COST + len(data) + len(safe))
    kept = bytes(sorted(set(safe)))
    encoded = "".join(quote_from_bytes(part.encode("latin-1"), kept) for part in sections(data.decode("latin-1")))
    runtime.spend_text(len(encoded))
    return encoded
