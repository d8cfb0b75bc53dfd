"""The last record of a state's file. It identifies the state, and says which keys are stored in blocks."""

from dataclasses import dataclass, field
from typing import Final

import msgpack

from konik.cluster import data_formats
from konik.cluster.store.errors import UnknownStateFormat

HEAD: Final = b"\xff"
"""The key of the checkpoint record. It sorts after all keys of the state."""

PLAIN_FORMAT: Final = 1
PACKED_FORMAT: Final = 2
"""The formats of the record, without and with a `Layout`. Releases without blocks refuse the second.

`data_formats` versions the keys and values.
"""

MEMBERS: Final = "members"
"""The key in a checkpoint's `meta` that holds the membership at its index."""

_DATA_FORMAT: Final = "format"
"""The key in the stored `meta` that names the data format. Release 0.1.0 (format 1) ignores it."""


@dataclass(frozen=True, slots=True)
class Checkpoint:
    """Identifies the state in an image. Both are written in one transaction."""

    cluster: bytes
    node: str
    index: int
    """The index of the last applied entry, or 0. A restart applies all later entries again, so the log must hold them.
    Never decreases within one image."""
    term: int
    """The term of that entry. A restart uses it to check that the stored log matches this state."""
    hash: int
    """The state checksum; see `state_checksum`."""
    meta: dict[str, bytes]
    """Other data that must change atomically with the state, such as the membership at `index`."""


@dataclass(slots=True)
class Layout:
    """Says which records of a file are blocks. Replicas with the same state may have different layouts."""

    frontiers: list[bytes] = field(default_factory=lambda: [b""] * 256)
    """For each table, by its byte: the records before this key are blocks, and all others hold one plain value.

    It is empty for a table that stays plain, and the next table's byte for one that is packed completely. Otherwise it
    is the table's first plain key, so it never retains a deleted one.
    """
    inner_keys: int = 0
    """How many keys are in a block without being its last. Every other key has a record."""

    @property
    def has_blocks(self) -> bool:
        """Whether packing has started."""
        return any(self.frontiers)

    @property
    def next_to_pack(self) -> bytes | None:
        """The first plain key that belongs in a block, or None."""
        return next((key for table, key in enumerate(self.frontiers) if key and key[0] == table), None)


def encode(checkpoint: Checkpoint, layout: Layout) -> bytes:
    meta = checkpoint.meta | {_DATA_FORMAT: data_formats.NAMED}
    total = checkpoint.hash.to_bytes(16, "big")
    fields = checkpoint.cluster, checkpoint.node, checkpoint.index, checkpoint.term, total, meta
    encoded: bytes = msgpack.packb(
        (PACKED_FORMAT, *fields, layout.frontiers, layout.inner_keys) if layout.has_blocks else (PLAIN_FORMAT, *fields)
    )
    return encoded


def decode(encoded: bytes) -> tuple[Checkpoint, Layout]:
    """Raises UnknownStateFormat."""
    format, *fields = msgpack.unpackb(encoded)
    if format not in (PLAIN_FORMAT, PACKED_FORMAT):
        raise UnknownStateFormat(data_formats.describe_unknown("the state", format))
    cluster, node, index, term, total, meta, *layout = fields
    if (named := meta.pop(_DATA_FORMAT, data_formats.NAMED)) != data_formats.NAMED:
        raise UnknownStateFormat(data_formats.describe_unknown("the state", named))
    return Checkpoint(cluster, node, index, term, int.from_bytes(total, "big"), meta), Layout(*layout)


def names_data_format(encoded: bytes) -> bool:
    """Returns whether the record names its data format. Neither release of 0.1.0 wrote it."""
    _, _, _, _, _, _, meta, *_ = msgpack.unpackb(encoded)
    return _DATA_FORMAT in meta
