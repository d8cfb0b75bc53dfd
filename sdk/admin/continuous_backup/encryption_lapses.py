"""Notices that a destination with encrypted backups gets plain ones, as after a restart without --encrypt-to."""

from collections.abc import Callable, Iterable
from contextlib import suppress
from typing import Final

from konik.sdk.admin.backup_header import HEADER_BYTES_MAX
from konik.sdk.admin.backup_locations import NotStored, Place
from konik.sdk.admin.continuous_backup.catalogue import BASES, Catalogue, base_name
from konik.sdk.admin.encryption import has_encrypted_start

LAPSING: Final = (
    "warning: the destination has encrypted backups, and this one is not encrypted. Add --encrypt-to, and "
    "--require-encryption to refuse this in future"
)


def has_encrypted_base(place: Place) -> bool:
    return _has_encrypted(place, lambda: place.scan(BASES))


def has_encrypted_backup(place: Place) -> bool:
    """Whether any single backup is encrypted."""
    return _has_encrypted(place, place.names)


def _has_encrypted(place: Place, names: Callable[[], Iterable[str]]) -> bool:
    """A location that cannot be read still gets its backup."""
    with suppress(NotStored, OSError):
        return any(_is_encrypted(place, name) for name in sorted(names(), reverse=True))
    return False


def lapse_in(place: Place, catalogue: Catalogue) -> str | None:
    """Returns a warning if the latest file of either kind of backup is plain, although an earlier one is encrypted."""
    continuous = [*map(base_name, catalogue.bases), *(each.name for each in catalogue.segments[-1:])]
    with suppress(NotStored, OSError):
        for *earlier, latest in filter(None, (continuous, place.names())):
            if not _is_encrypted(place, latest) and any(_is_encrypted(place, each) for each in reversed(earlier)):
                return f"warning: {latest} is not encrypted, although earlier backups are"
    return None


def _is_encrypted(place: Place, name: str) -> bool:
    return has_encrypted_start(place.first_bytes(name, HEADER_BYTES_MAX))
