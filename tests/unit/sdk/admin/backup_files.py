"""Writes the files of a continuous backup, and encrypts content as a backup does."""

import io
from contextlib import closing

from konik.api.pb.cluster_pb2 import BackupDescription
from konik.api.pb.continuous_backup_pb2 import Cut, LogEntries, SegmentPart
from konik.sdk.admin.continuous_backup.catalogue import Span, base_name
from konik.sdk.admin.continuous_backup.segment_file import SegmentWriter
from konik.sdk.admin.encryption import encrypting, new_key

(SECRET_A, A), (SECRET_B, B) = new_key(), new_key()
LABEL = BackupDescription(cluster_id="shop").SerializeToString()


def log(*cuts: int) -> list[Span]:
    return [Span(*pair) for pair in zip((cuts[0], *cuts), cuts, strict=False)]


def write(directory, bases: list[int], segments: list[Span]) -> None:
    for each in bases:
        (directory / base_name(each)).touch()
    for each in segments:
        with (directory / each.name).open("wb") as file, closing(SegmentWriter(file)) as writer:
            writer.add(SegmentPart(cut=Cut(time_ms=each.end_ms)))
            writer.add(SegmentPart(entries=LogEntries(terms=[1], data=[b"an entry"])))


def encrypted(content, *recipients, label=LABEL, file=None):
    with encrypting(file := file or io.BytesIO(), label, recipients) as plain:
        for start in range(0, len(content), 10_000):
            plain.write(b"")
            plain.write(content[start : start + 10_000])
    return file.getvalue()
