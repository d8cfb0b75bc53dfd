"""Fetches and verifies the segments that lead to a time, before a restore spends any time on the base."""

import threading
from collections.abc import Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Final

from konik.sdk.admin.backup import OnProgress, no_progress
from konik.sdk.admin.backup_locations import NotStored, Place
from konik.sdk.admin.continuous_backup.catalogue import CUTS_APART_MS_MAX, Catalogue, Chain, NotRestorable, Span, shown
from konik.sdk.admin.continuous_backup.segment_file import SegmentFile
from konik.sdk.admin.encryption import Damaged, PrivateKeys, is_encrypted

CONCURRENT_DOWNLOADS: Final = 16
NO_KEYS: Final = PrivateKeys()


def plain_file(path: Path, directory: Path, keys: PrivateKeys, progress: OnProgress = no_progress) -> Path:
    """Returns the path of the plain content. An encrypted file is decrypted into `directory`, over its download."""
    if not is_encrypted(path):
        return path
    keys.decrypt(path, unfinished := directory / f"{path.name}.part", progress)
    return unfinished.replace(directory / path.name)


def retrieve(
    place: Place,
    catalogue: Catalogue,
    until_ms: int,
    directory: Path,
    progress: OnProgress = no_progress,
    keys: PrivateKeys = NO_KEYS,
) -> tuple[Chain, list[SegmentFile]]:
    """Returns the chain to the last cut up to a time, and the files of its segments. `progress` counts those.

    The catalogue must have a base. Raises NotRestorable instead of returning an earlier cut, MissingKey and
    NotStored.
    """
    wanted = catalogue.chain(until_ms)
    if wanted is None:
        raise NotRestorable(f"the earliest time that can be restored is {shown(catalogue.bases[0])}")
    files = _intact_files(place, directory, wanted.segments, progress, keys)
    chain = Catalogue([wanted.base_ms], list(files)).chain(until_ms)
    assert chain is not None
    if chain.end_ms < wanted.end_ms:
        damaged = next(each for each in wanted.segments if each not in files and each.end_ms > chain.end_ms)
        raise only_until(chain.end_ms, f"{damaged.name} is damaged")
    if chain.end_ms < until_ms and (gap := catalogue.gap_after(chain.end_ms)) is not None:
        raise only_until(chain.end_ms, _missing(catalogue, gap))
    return chain, [files[each] for each in chain.segments]


def missing_parts(catalogue: Catalogue) -> Iterator[str]:
    """Says why times between the first and the last file cannot be restored."""
    if catalogue.segments:
        start_ms, end_ms = catalogue.segments[0].end_ms, min(catalogue.bases, default=catalogue.end_ms)
        # Every log starts shortly before its first base.
        if not catalogue.bases or end_ms - start_ms > CUTS_APART_MS_MAX:
            yield (
                f"the log from {shown(start_ms)} to {shown(end_ms)} cannot be restored: its base-TIME.backup is "
                "missing, or was not finished"
            )
    for period in catalogue.periods():
        if (gap := catalogue.gap_after(period.end_ms)) is not None:
            yield f"{_missing(catalogue, gap)}. The latest good time before that is {shown(period.end_ms)}"


def _missing(catalogue: Catalogue, gap: Span) -> str:
    if Span(gap.end_ms, gap.end_ms) in catalogue.segments:
        return f"the backup has no log from {shown(gap.start_ms)} to {shown(gap.end_ms)}, when it started again"
    # A gap may start or end at a base, which lies within a segment.
    start_ms = max((each.end_ms for each in catalogue.segments if each.end_ms <= gap.start_ms), default=gap.start_ms)
    end_ms = min((each.start_ms for each in catalogue.segments if each.start_ms >= gap.end_ms), default=gap.end_ms)
    return f"{Span(start_ms, end_ms).name} is missing, or several segments between those times are"


def only_until(good_ms: int, reason: str) -> NotRestorable:
    return NotRestorable(f"{reason}. To restore the latest good time before that, add --to {shown(good_ms)}")


def _intact_files(
    place: Place, directory: Path, spans: Sequence[Span], progress: OnProgress, keys: PrivateKeys
) -> dict[Span, SegmentFile]:
    is_stopping = threading.Event()

    def on_progress(done: int, total: int) -> None:
        if is_stopping.is_set():  # Otherwise Ctrl-C would wait for the end of an outage.
            raise NotStored("the download was stopped")

    def fetch(span: Span) -> SegmentFile | None:
        try:
            file = SegmentFile(plain_file(place.local(span.name, directory, on_progress), directory, keys))
        except Damaged:
            return None
        return file if file.is_intact(span.end_ms) else None

    files, pool = dict[Span, SegmentFile](), ThreadPoolExecutor(CONCURRENT_DOWNLOADS)
    try:
        for position, file in enumerate(pool.map(fetch, spans)):
            if file is not None:
                files[spans[position]] = file
            progress(position + 1, len(spans))
    finally:
        is_stopping.set()
        pool.shutdown(cancel_futures=True)
    return files
