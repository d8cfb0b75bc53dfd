"""Encrypts values with named keys. Messages never contain a key or a value.

Each value has its own AES-256-GCM key, which HKDF-SHA256 derives from the user's key and a random salt. The number of
values that one user's key can seal is therefore not limited by the size of GCM's nonce.
"""

import base64
import hmac
import os
import re
import threading
from collections.abc import Generator, Mapping
from contextlib import contextmanager
from contextvars import ContextVar
from dataclasses import dataclass
from typing import Final, Self

lazy from cryptography.exceptions import InvalidTag
lazy from cryptography.hazmat.primitives.ciphers.aead import AESGCM
lazy from cryptography.hazmat.primitives.hashes import SHA256
lazy from cryptography.hazmat.primitives.kdf.hkdf import HKDF

from konik.sdk.errors import SettingError, ValueAccessError

KEYS: Final = "KONIK_SEALING_KEYS"
KEY_BYTES: Final = 32
KEY_NAME: Final = r"[A-Za-z0-9._-]{1,64}"

_SALT_BYTES: Final = 32
_NONCE: Final = bytes(12)
"""A derived key encrypts one value only."""

_FORMAT: Final = f"Write NAME:KEY, where KEY is the output of `openssl rand -base64 {KEY_BYTES}`"


@dataclass
class _Scope:
    stray_use: object
    """The value of `_stray_use` at its start."""
    has_use: bool = False
    is_open: bool = True


_scope: Final = ContextVar[_Scope | None]("secret_scope", default=None)
"""Asyncio tasks and `to_thread` copy the variable, so they share the scope."""
_stray_use = object()
"""Stands for the latest use of a key that belongs to no open scope."""


@contextmanager
def watching_secrets() -> Generator[None]:
    """Sets the scope of `has_secret`."""
    token = _scope.set(scope := _Scope(_stray_use))
    try:
        yield
    finally:
        scope.is_open = False
        _scope.reset(token)


def note_secret() -> None:
    """Records that the running code has a sealed value in plain text. Each use of a key does.

    A pool's thread, or a background job that has outlived its scope, may work for any scope, so its use counts for all
    that are open. The main thread is in no pool: outside a scope, it runs the application or the test.
    """
    global _stray_use
    scope = _scope.get()
    if scope is not None:
        scope.has_use = True
    if not (scope.is_open if scope else threading.current_thread() is threading.main_thread()):
        _stray_use = object()


def has_secret() -> bool:
    """Whether the code inside `watching_secrets` may have had a sealed value in plain text."""
    scope = _scope.get()
    return scope is not None and (scope.has_use or scope.stray_use is not _stray_use)


class Key:
    """One of the user's keys."""

    def __init__(self, name: str, secret: bytes) -> None:
        self.name, self._secret = name, secret

    def seal(self, data: bytes, label: str) -> bytes:
        """Returns the salt and the ciphertext. `label` is authenticated, but not included."""
        salt = os.urandom(_SALT_BYTES)
        return salt + self._cipher(salt).encrypt(_NONCE, data, label.encode())

    def open(self, sealed: bytes, label: str) -> bytes:
        """Raises ValueAccessError unless this key has sealed these bytes with this label."""
        try:
            return self._cipher(sealed[:_SALT_BYTES]).decrypt(_NONCE, memoryview(sealed)[_SALT_BYTES:], label.encode())
        except InvalidTag:
            raise ValueAccessError(
                f"a sealed value cannot be decrypted with the key {self.name!r}: the value was changed, or it was "
                f"sealed with another key of that name. Compare {KEYS} with that of the process that wrote it"
            ) from None

    def digest(self, purpose: str, data: bytes) -> bytes:
        """A digest with which only the holders of the key can test a guess. It differs for each `purpose`."""
        return hmac.digest(self._derived(b"", f"digest {purpose}"), data, "sha256")

    def _cipher(self, salt: bytes) -> AESGCM:
        return AESGCM(self._derived(salt, "cipher"))

    def _derived(self, salt: bytes, purpose: str) -> bytes:
        return HKDF(SHA256(), KEY_BYTES, salt, f"konik {purpose}".encode()).derive(self._secret)


class Keyring:
    """The keys of a process. The first one seals, and each one opens the values that name it."""

    def __init__(self, secrets: Mapping[str, bytes]) -> None:
        """Raises SettingError for a name or a key that is not valid."""
        for number, (name, secret) in enumerate(secrets.items(), 1):
            if not re.fullmatch(KEY_NAME, name):
                raise SettingError(f"the name of sealing key {number} must be 1 to 64 letters, digits, '.', '_' or '-'")
            if type(secret) is not bytes or len(secret) != KEY_BYTES:
                raise SettingError(f"sealing key {number} must be {KEY_BYTES} random bytes")
        self._keys = {name: Key(name, secret) for name, secret in secrets.items()}

    @classmethod
    def parse(cls, text: str) -> Self:
        """Reads `NAME:BASE64,NAME:BASE64`. Raises SettingError."""
        secrets: dict[str, bytes] = {}
        for number, entry in enumerate(filter(str.strip, text.split(",")), 1):
            name, _, encoded = entry.strip().partition(":")
            try:
                secret = base64.b64decode(encoded, validate=True)
            except ValueError:
                secret = b""
            if len(secret) != KEY_BYTES:
                raise SettingError(f"key {number} in {KEYS} is not valid. {_FORMAT}")
            if secrets.setdefault(name, secret) is not secret:
                raise SettingError(f"key {number} in {KEYS} has the name of an earlier one. Give each its own")
        return cls(secrets)

    @property
    def is_empty(self) -> bool:
        return not self._keys

    @property
    def current(self) -> Key:
        """The key for new values. Raises ValueAccessError if there is none."""
        if not self._keys:
            raise ValueAccessError(f"a Sealed value needs a key. Set {KEYS}, or call configure_values(keys=…)")
        note_secret()
        return next(iter(self._keys.values()))

    def named(self, name: str) -> Key:
        """Raises ValueAccessError if there is no such key."""
        if name not in self._keys:
            known = ", ".join(map(repr, self._keys)) or "none"
            raise ValueAccessError(
                f"a value was sealed with the key {name!r}, and this process has {known}. Add that key to {KEYS}"
            )
        note_secret()
        return self._keys[name]
