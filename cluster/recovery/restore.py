"""Creates the data directory of one node of a new cluster from a backup.

Every node of the new cluster is restored to the same cut. Their states are then equal, and their logs start with the
same single entry: the last one that the backup has applied.

The log is created last, in one synced transaction. No node starts on a directory without a log, so an interrupted
restore can simply be repeated.

A backup of several partitions has a snapshot of each. Every node computes the same placement from the configured
members, and restores the partitions that it holds. The log of partition 0 is created after all of them.
"""

import os
import secrets
import shutil
from collections.abc import Callable, Sequence
from contextlib import ExitStack, closing
from pathlib import Path
from typing import NamedTuple

from xxhash import xxh3_64_digest

from konik.api.pb.cluster_pb2 import BackupDescription
from konik.api.pb.routing_pb2 import Placement, RoutingTable
from konik.cluster.config import Config, ConfigurationError
from konik.cluster.data_directory import (
    LOG_DIRECTORY,
    RESTORED_DIRECTORY,
    STATE_DIRECTORY,
    founders,
    note_restored_from,
    refuse_an_audit_trail,
)
from konik.cluster.files import sync_directory
from konik.cluster.journal.identity import DirectoryRefused, Identity, WrongDirectory
from konik.cluster.journal.journal import bootstrap
from konik.cluster.partitions import layout
from konik.cluster.partitions.placement.planner import first_placements
from konik.cluster.raft.messages import Entry
from konik.cluster.recovery import backup_file
from konik.cluster.recovery.replay import Segment
from konik.cluster.recovery.source import Phases, RestoreSource
from konik.cluster.store.checkpoint_record import MEMBERS, Checkpoint
from konik.cluster.store.image import MAP_BYTES, Image
from konik.cluster.store.state_checksum import MODULUS, pair_hash
from konik.statemachine import meta, version
from konik.statemachine.partitions import backups, restores
from konik.statemachine.partitions.restores import LINEAGE_TERMS
from konik.statemachine.topology import routing
from konik.statemachine.topology.routing import DEFINITIONS, SINGLE, Routing
from konik.statemachine.version.release import THIS

UNFINISHED = ".restored"
"""The suffix of a partition's directory until it is complete. The supervisor ignores such a directory."""

ORIGIN_BYTES = 7
"""A number in the handshake has at most 62 bits."""

NewId = Callable[[int], bytes]


class _Unpacked(NamedTuple):
    """A state that is complete and durable, and only needs to be renamed."""

    checkpoint: Checkpoint
    routing: Routing


def restore_data_directory(
    config: Config,
    path: Path,
    new_id: NewId = secrets.token_bytes,
    *,
    segments: Sequence[Segment] = (),
    paused: bool = False,
    phases: Phases = lambda *_: lambda *_: None,
) -> BackupDescription:
    """Creates the data directory of `config` from the backup file `path` and the segments after it, durably.

    The members are taken from the configuration. Raises BackupRefused, DirectoryRefused, ConfigurationError,
    UnknownVersion and OSError. After BackupRefused nothing has changed.
    """
    with path.open("rb") as file:
        description = backup_file.read_head(file)
        _check(description, config)
        backup_file.verify(file, description, phases("checking the file", True))
        config.data_dir.mkdir(mode=0o700, parents=True, exist_ok=True)
        source = RestoreSource(path, description, segments, phases)

        def place() -> None:
            _place_states(config, source, paused, new_id)
            active = description.machine_version
            if version.CONTINUOUS_BACKUPS.is_in(active) and not version.FOUNDINGS.is_in(active):
                note_restored_from(config, description.cluster_id)
                sync_directory(config.data_dir)

        try:
            _create_log(config, config.data_dir, source.last_entries[DEFINITIONS], new_id, place)
        except WrongDirectory:
            raise WrongDirectory(
                f"{config.data_dir} holds a node already, and a restore creates a new one: name another data_dir, or "
                "move this one away if its data is no longer needed"
            ) from None
    sync_directory(config.data_dir.absolute().parent)
    return description


def _check(description: BackupDescription, config: Config) -> None:
    if description.cluster_id == config.cluster_id:
        raise ConfigurationError(
            f"the backup is of cluster {config.cluster_id!r}, which is also the configured cluster_id. Choose another "
            "cluster_id, the same on all nodes of the new cluster, so that nodes of the old one cannot connect to "
            "them"
        )
    version.check(description.machine_version, THIS.known, "the backup")


def _create_log(config: Config, directory: Path, last: Entry, new_id: NewId, before: Callable[[], None]) -> None:
    identity = Identity(config.cluster_bytes, config.node, new_id(16))
    term = last.term + LINEAGE_TERMS
    bootstrap(str(directory / LOG_DIRECTORY), identity, founders(config), last, term=term, before=before)


def _place_states(config: Config, source: RestoreSource, paused: bool, new_id: NewId) -> None:
    """Builds the state of partition 0 and the directories of the node's other partitions.

    They are renamed into place once all are complete and durable. Nothing is left behind if one is refused.
    """
    refuse_an_audit_trail(config.data_dir)
    with ExitStack() as unfinished:

        def temporary(directory: Path) -> Path:
            shutil.rmtree(directory, ignore_errors=True)
            directory.mkdir(mode=0o700, parents=True)
            unfinished.callback(shutil.rmtree, directory, ignore_errors=True)
            return directory

        state, built = config.data_dir / STATE_DIRECTORY, temporary(config.data_dir / RESTORED_DIRECTORY)
        source.build(DEFINITIONS, built)
        first = _assign(built, config, None, paused)
        renames = [(built, state)] if _is_missing(state, state, first.checkpoint) else []
        held = [n for n, placement in enumerate(first.routing.table.placements) if config.node in placement.nodes]
        if others := set(layout.stored_partitions(config)) - set(held):
            raise _foreign(layout.data_directory(config, min(others)))
        for number in range(DEFINITIONS + 1, len(source.last_entries)):
            if number not in held:
                continue
            own = layout.partition_config(config, number, first.routing)
            built = temporary(own.data_dir.with_suffix(UNFINISHED))
            (built / STATE_DIRECTORY).mkdir(mode=0o700)
            source.build(number, built / STATE_DIRECTORY)
            made = _assign(built / STATE_DIRECTORY, own, first.routing, paused)
            _create_log(own, built, source.last_entries[number], new_id, lambda: None)
            if _is_missing(own.data_dir, own.data_dir / STATE_DIRECTORY, made.checkpoint):
                renames.append((built, own.data_dir))
        for built, final in renames:
            os.rename(built, final)
    if held:
        sync_directory(config.data_dir / layout.PARTITIONS_DIRECTORY)
    sync_directory(config.data_dir)


def _is_missing(final: Path, state: Path, made: Checkpoint) -> bool:
    """Returns False if an interrupted restore has put the same state there. Raises DirectoryRefused for any other."""
    if not final.exists():
        return True
    if not state.exists() or _checkpoint_in(state) != made:
        raise _foreign(final)
    return False


def _foreign(directory: Path) -> DirectoryRefused:
    what = "a state without a log" if directory.name == STATE_DIRECTORY else "a partition without its node"
    return DirectoryRefused(
        f"{directory} is {what}, and is not from an interrupted restore of this file: name another data_dir, or move "
        "this one away if its data is no longer needed"
    )


def _assign(directory: Path, config: Config, placed: Routing | None, paused: bool) -> _Unpacked:
    """Writes the new node's identity to the state, and the new cluster's routing table.

    The members' addresses are removed, so that no worker is sent to the old cluster. The first leader stores the new
    ones.
    """
    with closing(Image(directory, MAP_BYTES)) as image:
        found = image.checkpoint()
        assert found is not None
        placed = placed or _placed(routing.current(image), config)
        changes: dict[bytes, bytes | None] = {
            meta.MEMBERS_KEY: None,
            backups.RESTORABLE_KEY: None,
            restores.PAUSED_KEY: b"" if paused else None,
            restores.ORIGIN_KEY: _origin(found, paused),
        }
        if placed is not SINGLE:
            changes[routing.TABLE_KEY] = placed.table.SerializeToString(deterministic=True)
        total = found.hash
        for key, value in changes.items():
            before = image.get(key)
            total += (0 if value is None else pair_hash(key, value)) - (0 if before is None else pair_hash(key, before))
        members = {MEMBERS: founders(config).pack()}
        made = Checkpoint(config.cluster_bytes, config.node, found.index, found.term, total % MODULUS, members)
        image.reserve_and_write(made, changes)
        return _Unpacked(made, placed)


def _origin(restored: Checkpoint, paused: bool) -> bytes:
    """Identifies the restored state in the handshake. Raft would take differing states for one, and never notice."""
    return xxh3_64_digest(f"{restored.index} {restored.hash} {paused}".encode())[:ORIGIN_BYTES]


def _placed(old: Routing, config: Config) -> Routing:
    """Returns the table with the partitions placed on the configured members. Every member computes the same one.

    A node knows only its own zone, so the zones are those that nodes of the same names had in the old cluster.

    The version rises, so that a split that was being prepared rolls back. Its plan names the old nodes, and the cut may
    hold it in the parent but not in partition 0.
    """
    if old is SINGLE:
        return old
    zones = {node.name: node.zone for node in old.table.nodes}
    zones = {name: zones.get(name, "") for name in sorted(config.members)}
    placements = first_placements(zones, len(old.partitions), routing.replicas_of(old.table))
    return Routing(
        RoutingTable(
            version=old.version + 1,
            ranges=old.table.ranges,
            placements=[Placement(nodes=nodes) for nodes in placements],
            replicas=old.table.replicas,
        )
    )


def _checkpoint_in(state: Path) -> Checkpoint | None:
    with closing(Image(state, MAP_BYTES)) as image:
        return image.checkpoint()
