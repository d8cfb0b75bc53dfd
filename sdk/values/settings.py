"""The object store and the keys of this process, from `configure_values` or else from the environment."""

import os
from collections.abc import Mapping
from dataclasses import dataclass
from functools import lru_cache
from typing import Any, Final

from konik.objectstore.stores import ObjectStore, object_store
from konik.sdk.errors import ValueAccessError
from konik.sdk.values.sealing import KEYS, Keyring

OBJECTS: Final = "KONIK_OBJECTS"


@dataclass
class _Configured:
    store: ObjectStore | None = None
    keyring: Keyring | None = None


_configured = _Configured()
_store_at = lru_cache(maxsize=1)(object_store)
_keyring_of = lru_cache(maxsize=1)(Keyring.parse)


def configure_values(*, objects: Any = None, keys: Mapping[str, bytes] | None = None) -> None:
    """Sets where this process keeps `Stored` values, and the keys of its `Sealed` values.

    `objects` is a directory, a URL such as `s3://BUCKET/PREFIX`, or a store of the obstore package. `keys` has keys of
    32 random bytes by name. The first one seals new values, and the others only open old ones. Each call replaces both
    settings. One that is left out is read from `KONIK_OBJECTS` or `KONIK_SEALING_KEYS`.

    Raises SettingError for a location or a key that is not valid.
    """
    _configured.store, _configured.keyring = (
        None if objects is None else object_store(objects),
        None if keys is None else Keyring(keys),
    )


def store() -> ObjectStore:
    """Raises ValueAccessError if there is none, and SettingError if the variable is not valid."""
    if _configured.store is not None:
        return _configured.store
    if not (location := os.environ.get(OBJECTS, "").strip()):
        raise ValueAccessError(
            f"a File or a Stored value needs a directory or a bucket. Set {OBJECTS}, or call "
            "configure_values(objects=…)"
        )
    return _store_at(location)


def keyring() -> Keyring:
    """Raises SettingError if the variable is not valid."""
    return _configured.keyring or _keyring_of(os.environ.get(KEYS, ""))
