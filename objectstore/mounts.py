"""Keeps a node from writing files to its own disk while the mount of its object store is missing.

A mount point without its mount looks like a new store. A node therefore leaves a marker in a directory that is in use,
and records that in its data directory. From then on it refuses the directory whenever the marker is missing.
"""

from collections.abc import Callable
from contextlib import suppress
from hashlib import sha256
from io import BytesIO
from pathlib import Path
from typing import Final, override

from konik.objectstore.errors import ValueAccessError
from konik.objectstore.stores import Directory
from konik.objectstore.watchdog import Progress

MARKER: Final = ".konik-store"
"""No tenant's folder has a dot in its name."""
RECORDS_FOLDER: Final = "object-stores"

_MISSING: Final = (
    f"this node has used it, and now it lacks the file {MARKER}. Mount it again. If it is a new store that replaces "
    "the earlier one, run `konik objects accept` with it as KONIK_OBJECTS"
)


def accept(directory: Directory) -> None:
    """Lets all nodes use the directory in place of their earlier one. Raises ValueAccessError."""
    directory.put(MARKER, b"")


class MountedDirectory(Directory):
    """A node's object store in a directory."""

    def __init__(self, root: Path, data_dir: Path) -> None:
        super().__init__(root)
        self._records = Directory(data_dir / RECORDS_FOLDER)
        self._record = sha256(bytes(root)).hexdigest()
        self._is_recorded = False

    def check(self) -> bool:
        """Returns whether the node has recorded the directory. Raises ValueAccessError if it is missing."""
        self._request(lambda _: None)
        return self._is_recorded

    @override
    def _request[T](self, work: Callable[[Progress], T]) -> T:
        def in_mount(progress: Progress) -> T:
            self._is_recorded = self._is_recorded or self._records.has(self._record)
            if self._is_recorded and not (self._root / MARKER).exists():
                raise FileNotFoundError(_MISSING)
            result = work(progress)
            if not self._is_recorded:
                self._record_if_used(progress)
            return result

        return super()._request(in_mount)

    def _record_if_used(self, progress: Progress) -> None:
        """An empty directory may be the mount point itself. A node that may not write to it still serves its files."""
        with suppress(OSError, ValueAccessError):
            if not any(self._root.iterdir()):
                return
            if not (self._root / MARKER).exists():
                self._write(MARKER, BytesIO(), progress)
            self._records.put(self._record, bytes(self._root))
            self._is_recorded = True
