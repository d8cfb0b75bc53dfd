"""Keeps plain backups out of a destination with encrypted ones, as after a restart without --encrypt-to."""

from contextlib import suppress
from typing import Final

from konik.sdk.admin.backup_header import HEADER_BYTES_MAX
from konik.sdk.admin.backup_locations import NotStored, Place
from konik.sdk.admin.continuous_backup import owners
from konik.sdk.admin.continuous_backup.catalogue import NAMES, Catalogue, base_name
from konik.sdk.admin.encryption import has_encrypted_start

ADVICE: Final = "Pass --encrypt-to, or --allow-unencrypted if the backup is meant to be plain"


def require_plain(destination: Place, *, is_continuous: bool) -> None:
    """Raises NotStored if the destination's newest backup is encrypted, or its newest one of the same kind.

    A destination that cannot be read is refused too, because a brief outage must not let a plain backup in.
    """
    try:
        encrypted = [name for place, name in _newest(destination, is_continuous) if _is_encrypted(place, name)]
    except (NotStored, OSError) as error:
        raise NotStored(f"the destination cannot be checked for encrypted backups. {ADVICE}. {error}") from error
    if encrypted:
        raise NotStored(f"the destination's backup {encrypted[0]} is encrypted, and this one would not be. {ADVICE}")


def _newest(destination: Place, is_continuous: bool) -> list[tuple[Place, str]]:
    """Returns the newest file of that kind, and the newest of all."""
    folders = [folder.of(destination) for folder in owners.folders(destination)]
    continuous = [(place, name) for place in folders if (name := max(place.scan(NAMES), key=_time, default=""))]
    single = [(destination, name) for name in destination.names()[-1:]]
    groups = (continuous if is_continuous else single, continuous + single)
    return [max(files, key=lambda file: _time(file[1])) for files in groups if files]


def _time(name: str) -> str:
    """Returns the last time in the name of any backup file, in a form that sorts."""
    return name.rpartition("-")[2].replace(".", "")[: len("20270101T000000000")]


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
