"""The format of a segment: its `SegmentPart`s, each after its length, compressed with gzip.

gzip ends with the checksum and the length of its content, so damage is detected once a file is read to its end.
An encrypted segment has its cut as its label.
"""

import gzip
import zlib
from collections.abc import Generator, Iterator, Sequence
from contextlib import ExitStack, closing
from dataclasses import dataclass
from pathlib import Path
from typing import BinaryIO, Final

from google.protobuf.message import DecodeError

from konik.api.pb.continuous_backup_pb2 import Cut, LogEntries, SegmentPart
from konik.sdk.admin.encryption import Damaged, encrypting, is_encrypted, label_of

LENGTH_BYTES: Final = 4
PART_BYTES_MAX: Final = 64 << 20
COMPRESSION_LEVEL: Final = 3


class SegmentWriter:
    """Writes a segment into an open file. It is complete after `close`, which leaves the file open."""

    def __init__(self, file: BinaryIO, recipients: Sequence[str] = ()) -> None:
        self._file, self._recipients = file, recipients
        self._output: gzip.GzipFile | None = None
        self._layers = ExitStack()

    def add(self, part: SegmentPart) -> None:
        """The first part is the cut."""
        if self._output is None:
            plain = self._layers.enter_context(encrypting(self._file, part.cut.SerializeToString(), self._recipients))
            self._output = self._layers.enter_context(gzip.GzipFile("", "wb", COMPRESSION_LEVEL, plain, mtime=0))
        raw = part.SerializeToString()
        self._output.write(len(raw).to_bytes(LENGTH_BYTES, "big") + raw)

    def close(self) -> None:
        self._layers.close()


@dataclass(frozen=True, slots=True)
class SegmentFile:
    """A segment on the local disk. Ask `is_intact` before reading it. If it is encrypted, only its cut can be read."""

    path: Path

    def is_intact(self, end_ms: int) -> bool:
        """Whether the file is undamaged, and ends at the cut with that time."""
        try:
            if is_encrypted(self.path):
                return self.cut.time_ms == end_ms
            return [part.cut.time_ms for part in self._parts() if part.HasField("cut")] == [end_ms]
        except gzip.BadGzipFile, zlib.error, EOFError, DecodeError, Damaged:
            return False

    @property
    def cut(self) -> Cut:
        if is_encrypted(self.path):
            return Cut.FromString(label_of(self.path))
        with closing(self._parts()) as parts:
            return next(parts).cut

    def entries(self, partition: int) -> Iterator[LogEntries]:
        return (part.entries for part in self._parts() if part.entries.data and part.entries.partition == partition)

    def _parts(self) -> Generator[SegmentPart]:
        with gzip.open(self.path) as file:
            while length := file.read(LENGTH_BYTES):
                yield SegmentPart.FromString(file.read(min(int.from_bytes(length, "big"), PART_BYTES_MAX)))
