"""The work of `konik restore` and `konik backups verify`. The SDK reads the files, and the cluster replays them."""

import shutil
from collections.abc import Generator, Iterator, Sequence
from contextlib import ExitStack, contextmanager, suppress
from datetime import UTC, datetime
from pathlib import Path
from tempfile import TemporaryDirectory
from time import monotonic
from typing import Final, NamedTuple

import lmdb

from konik.api.inputs.times import is_relative, parse_time
from konik.cluster.config import Config
from konik.cluster.recovery.backup_file import BackupRefused
from konik.cluster.recovery.replay import ReplayFailed
from konik.cluster.recovery.restore import restore_data_directory
from konik.cluster.recovery.trial import try_restore
from konik.cluster.store.errors import StoreError
from konik.objectstore.buckets import local_path
from konik.sdk.admin.backup_locations import Directory, Place, place
from konik.sdk.admin.continuous_backup import owners
from konik.sdk.admin.continuous_backup.catalogue import (
    CUTS_APART_MS_MAX,
    Catalogue,
    NotRestorable,
    base_name,
    milliseconds,
    shown,
)
from konik.sdk.admin.continuous_backup.encryption_lapses import lapse_in
from konik.sdk.admin.continuous_backup.retrieval import missing_parts, only_until, plain_file, retrieve
from konik.sdk.admin.continuous_backup.segment_file import SegmentFile
from konik.sdk.admin.encryption import Damaged, PrivateKeys, is_encrypted
from konik.sdk.cli.backup_verification import Verified
from konik.sdk.cli.commands.backup import Transfers
from konik.sdk.cli.errors import UsageError, as_usage_error
from konik.statemachine.version import UnknownVersion

DOWNLOADS_DIRECTORY: Final = "downloads.restored"


class _Files(NamedTuple):
    """What is replayed, in plain files on the local disk."""

    base: Path
    segments: Sequence[SegmentFile] = ()
    end_ms: int = 0
    """The restored time, if the backup is continuous."""


def restore_node(config: Config, source: str, to: str | None, *, paused: bool, key_files: Sequence[Path] = ()) -> str:
    """Creates the node's data directory, and returns the report for the operator."""
    keys = PrivateKeys(key_files)
    with Transfers("the backup") as transfers:
        if (path := _single_file(source, to)) is None:
            origin, same = _from_continuous_backup(config, source, to, paused, keys, transfers)
        else:
            origin, same = _from_file(config, path, paused, keys, transfers), "from this same file"
    return (
        f"{config.data_dir}: node {config.node} of cluster {config.cluster_id}, made from {origin}. When every node is "
        f"restored {same}{' and with --paused' if paused else ''}, start them with `konik server`, without --bootstrap"
    ) + (". No timer fires and no task starts until `konik resume --cluster`" if paused else "")


def verify_backups(source: str, to: str | None, keys: PrivateKeys) -> Iterator[Verified]:
    """Tries to restore a file, or a location's continuous backup and its latest single one. Yields at least once."""
    with Transfers("the backup") as transfers:
        try:
            if (path := _single_file(source, to)) is not None:
                yield _verify_single(Directory(path.parent), path.name, keys, transfers)
                return
            started, kept = monotonic(), place(source, transfers.note)
            singles = kept.names() if to is None else []
            owner, catalogue, until_ms = _select(kept, to, members=1)
            for line in filter(None, (*missing_parts(catalogue), lapse_in(owner, catalogue))):
                transfers.note(line)
            if catalogue.bases:
                with _scratch() as directory, _chain(owner, catalogue, until_ms, directory, keys, transfers) as files:
                    verified = _verify(files, started, transfers)
                yield verified
            elif catalogue.segments or to is not None:
                raise NotRestorable(f"{source} has no base of a continuous backup")
            elif not singles:
                raise NotRestorable(f"there are no backups in {source}")
            if singles:
                yield _verify_single(kept, singles[-1], keys, transfers)
        except (BackupRefused, StoreError, UnknownVersion, lmdb.Error) as refusal:
            raise NotRestorable(str(refusal)) from None


def _verify_single(kept: Place, name: str, keys: PrivateKeys, transfers: Transfers) -> Verified:
    started = monotonic()
    with _scratch() as directory:
        stored = kept.local(name, directory, transfers.phase("downloading"))
        return _verify(_Files(plain_file(stored, directory, keys, transfers.phase("decrypting"))), started, transfers)


def _verify(files: _Files, started: float, transfers: Transfers) -> Verified:
    with _scratch() as directory:
        taken, runs = try_restore(files.base, files.segments, directory, transfers.phase)
    time_ms = files.end_ms or taken.time_ms
    return Verified(
        files.base.name, len(files.segments), taken.cluster_id, time_ms, runs, monotonic() - started, taken.founding.id
    )


def _single_file(source: str, to: str | None) -> Path | None:
    """Returns None for a directory or a bucket."""
    path = Path(source) if Path(source).is_file() else local_path(source)
    if path is None or path.is_dir():
        return None
    if to is not None and path.exists():
        raise UsageError(f"--to needs the destination of `konik backup --follow`, and {source} is a single backup")
    return path


def _from_file(config: Config, path: Path, paused: bool, keys: PrivateKeys, transfers: Transfers) -> str:
    with ExitStack() as stack:
        if is_encrypted(path):
            path = plain_file(path, stack.enter_context(_downloads(config)), keys, transfers.phase("decrypting"))
        taken = restore_data_directory(config, path, paused=paused, phases=transfers.phase)
    if taken.partitions:
        return f"cluster {taken.cluster_id} with {len(taken.partitions)} partitions"
    return f"cluster {taken.cluster_id} at entry {taken.index} of term {taken.term}"


def _from_continuous_backup(
    config: Config, source: str, to: str | None, paused: bool, keys: PrivateKeys, transfers: Transfers
) -> tuple[str, str]:
    """Returns what was restored, and how the other nodes get the same."""
    kept, catalogue, until_ms = _select(place(source, transfers.note), to, len(config.members))
    if not catalogue.bases:
        raise NotRestorable(
            f"{source} has no base of a continuous backup. For a single backup, name its file; `konik backups fetch` "
            "gets one from a bucket"
        )
    with _downloads(config) as directory, _chain(kept, catalogue, until_ms, directory, keys, transfers) as files:
        taken = restore_data_directory(
            config, files.base, segments=files.segments, paused=paused, phases=transfers.phase
        )
    return f"cluster {taken.cluster_id} as of {shown(files.end_ms)}", f"with --to {shown(files.end_ms)}"


def _select(kept: Place, to: str | None, members: int) -> tuple[Place, Catalogue, int]:
    """Returns the location and the catalogue of the files that `to` needs, and the time that it means."""
    owner, catalogue = owners.select(kept)
    if to is None or not catalogue.bases:
        return owner, catalogue, catalogue.end_ms
    until_ms = _time(to, members, catalogue)
    if until_ms < catalogue.bases[0]:
        owner, catalogue = owners.select(kept, until_ms)
    return owner, catalogue, until_ms


@contextmanager
def _chain(
    kept: Place, catalogue: Catalogue, until_ms: int, directory: Path, keys: PrivateKeys, transfers: Transfers
) -> Generator[_Files]:
    """Yields the files that lead to a time. If the block refuses one, the error names the latest time without it."""
    chain, segments = retrieve(kept, catalogue, until_ms, directory, transfers.phase("reading segments", False), keys)
    if until_ms - chain.end_ms > CUTS_APART_MS_MAX:
        transfers.note(f"the backup was not running at {shown(until_ms)}; restoring {shown(chain.end_ms)} instead")
    base = kept.local(base_name(chain.base_ms), directory, transfers.phase("downloading the base"))
    try:
        yield _Files(plain_file(base, directory, keys, transfers.phase("decrypting the base")), segments, chain.end_ms)
    except ReplayFailed as failure:
        good_ms = chain._replace(segments=chain.segments[: failure.position]).end_ms
        raise only_until(good_ms, f"{chain.segments[failure.position].name} is unusable: {failure}") from None
    except (BackupRefused, Damaged) as refusal:
        if (earlier := catalogue.chain(chain.base_ms - 1)) is None:
            raise
        raise only_until(earlier.end_ms, f"{refusal}. Without that file, the previous base is used") from None


def _time(text: str, members: int, catalogue: Catalogue) -> int:
    with as_usage_error(ValueError, about="--to"):
        time_ms = milliseconds(parse_time(text, is_end=True))
    # The backup's own times are valid even if this machine's clock is behind.
    if time_ms > max(milliseconds(now := datetime.now(UTC)), catalogue.end_ms):
        raise UsageError(
            f"--to {text} is in the future: it means {shown(time_ms)}, and it is now {shown(milliseconds(now))}. A "
            f"time without a zone is read in this machine's zone, {now.astimezone():%Z (%z)}, and a date means the "
            "end of that day. Give the time with its zone, or leave out --to for the latest cut"
        )
    if members > 1 and is_relative(text) and time_ms < catalogue.end_ms:
        raise UsageError(f"{text!r} would be another time on each node; use --to {shown(time_ms)} on all of them")
    return time_ms


@contextmanager
def _scratch() -> Generator[Path]:
    with TemporaryDirectory(prefix="konik-verify-") as directory:
        yield Path(directory)


@contextmanager
def _downloads(config: Config) -> Generator[Path]:
    """Yields a directory on the data's disk. It has a fixed name, so that a killed restore leaves nothing for good."""
    directory, is_new = config.data_dir / DOWNLOADS_DIRECTORY, not config.data_dir.exists()
    config.data_dir.mkdir(mode=0o700, parents=True, exist_ok=True)
    shutil.rmtree(directory, ignore_errors=True)
    directory.mkdir(mode=0o700)
    try:
        yield directory
    finally:
        shutil.rmtree(directory, ignore_errors=True)
        if is_new:
            with suppress(OSError):  # It is empty only if the restore has failed.
                config.data_dir.rmdir()
