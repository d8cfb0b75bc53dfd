"""The checksums of stored records.

Each stored value or block has a checksum, because LMDB does not detect a flipped bit. The checksum also covers the key,
which detects a value stored under the wrong key.
"""

from crc32c import crc32c

from konik.cluster.store.errors import damaged_at

Record = tuple[bytes, bytes]
"""A key, and its sealed value or block."""

SEAL_BYTES = 4

RESIDUE = 0x48674BC7
"""The CRC32C of any bytes followed by their own CRC32C. So a record can be checked without taking it apart."""


def seal(key: bytes, value: bytes) -> bytes:
    """The record to be stored under `key` for `value`."""
    return value + crc32c(value, crc32c(key)).to_bytes(SEAL_BYTES, "little")


def unseal(key: bytes, record: bytes) -> bytes:
    """The value in a stored record. Raises CorruptState if it is damaged, or belongs under another key."""
    if crc32c(record, crc32c(key)) != RESIDUE or len(record) < SEAL_BYTES:
        raise damaged_at(key, "wrong checksum")
    return record[:-SEAL_BYTES]
