"""The digests of `hashlib`, and the UUIDs that are made from them."""

from collections.abc import Callable
from dataclasses import dataclass
from typing import Any
from uuid import UUID

from konik.sdk.compiler.library import operations

FIXED_SIZES = {
    "md5": 16,
    "sha1": 20,
    "sha224": 28,
    "sha256": 32,
    "sha384": 48,
    "sha512": 64,
    "sha3_224": 28,
    "sha3_256": 32,
    "sha3_384": 48,
    "sha3_512": 64,
}
LARGEST_SIZES = {"blake2b": 64, "blake2s": 32}
_SIZES = FIXED_SIZES | LARGEST_SIZES


@dataclass(eq=False)
class Hash:
    """A run cannot store the state of a hash function, so this keeps the data until the digest is asked for."""

    name: str
    digest_size: int
    _parts: list[bytes]

    def update(self, data: Any, /) -> None:
        if isinstance(data, str):
            raise TypeError("Strings must be encoded before hashing")
        if not isinstance(data, bytes):
            raise TypeError("object supporting the buffer API required")
        self._parts.append(data)

    def digest(self) -> bytes:
        return operations.digest(self.name, self.digest_size, self._parts)

    def hexdigest(self) -> str:
        return self.digest().hex()

    def copy(self) -> Hash:
        return Hash(self.name, self.digest_size, list(self._parts))


def _started(name: str, size: int, data: Any) -> Hash:
    state = Hash(name, size, [])
    state.update(data)
    return state


def with_fixed_size(name: str, size: int) -> Callable[..., Hash]:
    def construct(data: Any = b"", *, usedforsecurity: Any = True) -> Hash:
        return _started(name, size, data)

    return construct


def with_chosen_size(name: str, largest: int) -> Callable[..., Hash]:
    def construct(data: Any = b"", *, digest_size: Any = largest, usedforsecurity: Any = True) -> Hash:
        if not 1 <= digest_size <= largest:
            raise ValueError(f"digest_size for {name} must be between 1 and {largest} bytes, got {digest_size}")
        return _started(name, digest_size, data)

    return construct


def new(name: Any, data: Any = b"", *, usedforsecurity: Any = True) -> Hash:
    algorithm = name.lower().replace("sha3-", "sha3_").replace("sha-", "sha")
    if algorithm not in _SIZES:
        raise ValueError(f"unsupported hash type {name}")
    return _started(algorithm, _SIZES[algorithm], data)


def _named_uuid(algorithm: str, version: int, namespace: Any, name: Any) -> UUID:
    data = name.encode() if isinstance(name, str) else name
    digits = operations.digest(algorithm, 0, [bytes.fromhex(namespace.hex) + data])[:16].hex()
    version_and_variant = (version << 28 | 0x8000) << 48
    return UUID(int=int(digits, 16) & ~(0xF000_C000 << 48) | version_and_variant)


def uuid3(namespace: Any, name: Any) -> UUID:
    return _named_uuid("md5", 3, namespace, name)


def uuid5(namespace: Any, name: Any) -> UUID:
    return _named_uuid("sha1", 5, namespace, name)
