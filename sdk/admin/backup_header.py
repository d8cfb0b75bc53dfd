"""Reads which cluster a backup belongs to. `konik.cluster.recovery.backup_file` defines the format."""

import hashlib
from struct import Struct
from typing import Final

from konik.api.pb.cluster_pb2 import BackupDescription
from konik.sdk.admin.backup import CHECKSUM_BYTES

_PREFIX: Final = Struct(">12xI")  # The description's size follows the magic and the format.
HEADER_BYTES_MAX: Final = _PREFIX.size + (64 << 10) + CHECKSUM_BYTES


def description_of(start: bytes) -> BackupDescription | None:
    """Returns the description from the first bytes of a file, or None if they have no intact header."""
    if len(start) < _PREFIX.size:
        return None
    end = _PREFIX.size + _PREFIX.unpack_from(start)[0]
    if start[end : end + CHECKSUM_BYTES] != hashlib.blake2b(start[:end], digest_size=CHECKSUM_BYTES).digest():
        return None
    return BackupDescription.FromString(start[_PREFIX.size : end])
