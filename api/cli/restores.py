"""The work of `konik restore`. The SDK reads a continuous backup's files, and the cluster's code replays them."""

import shutil
from collections.abc import Generator
from contextlib import contextmanager, suppress
from datetime import UTC, datetime
from pathlib import Path
from typing import Final

from konik.api.inputs.times import is_relative, parse_time
from konik.cluster.config import Config
from konik.cluster.recovery.backup_file import BackupRefused
from konik.cluster.recovery.replay import ReplayFailed
from konik.cluster.recovery.restore import restore_data_directory
from konik.sdk.admin.backup_locations import place
from konik.sdk.admin.continuous_backup.catalogue import (
    CUTS_APART_MS_MAX,
    NAMES,
    Catalogue,
    NotRestorable,
    base_name,
    milliseconds,
    shown,
)
from konik.sdk.admin.continuous_backup.retrieval import only_until, retrieve
from konik.sdk.cli.commands.backup import Transfers
from konik.sdk.cli.errors import UsageError
from konik.sdk.transport.buckets import local_path

DOWNLOADS_DIRECTORY: Final = "downloads.restored"


def restore_node(config: Config, source: str, to: str | None, *, paused: bool) -> str:
    """Creates the node's data directory, and returns the report for the operator."""
    path = Path(source) if Path(source).is_file() else local_path(source)
    with Transfers("the backup") as transfers:
        if path is None or path.is_dir():
            origin, same = _from_continuous_backup(config, source, to, paused, transfers)
        elif to is not None and path.exists():
            raise UsageError(f"--to needs the destination of `konik backup --follow`, and {source} is a single backup")
        else:
            origin, same = _from_file(config, path, paused, transfers), "from this same file"
    return (
        f"{config.data_dir}: node {config.node} of cluster {config.cluster_id}, made from {origin}. When every node is "
        f"restored {same}{' and with --paused' if paused else ''}, start them with `konik server`, without --bootstrap"
    ) + (". No timer fires and no task starts until `konik resume --cluster`" if paused else "")


def _from_file(config: Config, path: Path, paused: bool, transfers: Transfers) -> str:
    taken = restore_data_directory(config, path, paused=paused, phases=transfers.phase)
    if taken.partitions:
        return f"cluster {taken.cluster_id} with {len(taken.partitions)} partitions"
    return f"cluster {taken.cluster_id} at entry {taken.index} of term {taken.term}"


def _from_continuous_backup(
    config: Config, source: str, to: str | None, paused: bool, transfers: Transfers
) -> tuple[str, str]:
    """Returns what was restored, and how the other nodes get the same."""
    kept = place(source)
    catalogue = Catalogue.of(kept.names(NAMES))
    if not catalogue.bases:
        raise NotRestorable(
            f"{source} has no base of a continuous backup. For a single backup, name its file; `konik backups fetch` "
            "gets one from a bucket"
        )
    until_ms = catalogue.end_ms if to is None else _time(to, config, catalogue)
    with _downloads(config) as directory:
        chain, segments = retrieve(kept, catalogue, until_ms, directory, transfers.phase("reading segments", False))
        if until_ms - chain.end_ms > CUTS_APART_MS_MAX:
            transfers.note(f"the backup was not running at {shown(until_ms)}; restoring {shown(chain.end_ms)} instead")
        base = kept.local(base_name(chain.base_ms), directory, transfers.phase("downloading the base"))
        try:
            taken = restore_data_directory(config, base, segments=segments, paused=paused, phases=transfers.phase)
        except ReplayFailed as failure:
            good_ms = chain._replace(segments=chain.segments[: failure.position]).end_ms
            raise only_until(good_ms, f"{chain.segments[failure.position].name} is unusable: {failure}") from None
        except BackupRefused as refusal:
            if (earlier := catalogue.chain(chain.base_ms - 1)) is None:
                raise
            raise only_until(earlier.end_ms, f"{refusal}. Without that file, the previous base is used") from None
    return f"cluster {taken.cluster_id} as of {shown(chain.end_ms)}", f"with --to {shown(chain.end_ms)}"


def _time(text: str, config: Config, catalogue: Catalogue) -> int:
    try:
        time_ms = milliseconds(parse_time(text, is_end=True))
    except ValueError as error:
        raise UsageError(f"--to: {error}") from None
    # The backup's own times are valid even if this machine's clock is behind.
    if time_ms > max(milliseconds(now := datetime.now(UTC)), catalogue.end_ms):
        raise UsageError(
            f"--to {text} is in the future: it means {shown(time_ms)}, and it is now {shown(milliseconds(now))}. A "
            f"time without a zone is read in this machine's zone, {now.astimezone():%Z (%z)}, and a date means the "
            "end of that day. Give the time with its zone, or leave out --to for the latest cut"
        )
    if len(config.members) > 1 and is_relative(text) and time_ms < catalogue.end_ms:
        raise UsageError(f"{text!r} would be another time on each node; use --to {shown(time_ms)} on all of them")
    return time_ms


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
