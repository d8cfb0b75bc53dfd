"""Creates and deletes the data directories of a node's replicas, as the routing table demands.

Both happen by a rename, so a directory that is named after a partition is always complete.
"""

import shutil
from pathlib import Path
from typing import Final

import structlog

from konik.api.pb.recovery_pb2 import PartitionRecovery
from konik.cluster.audit import retired
from konik.cluster.config import Config, ConfigurationError
from konik.cluster.data_directory import AUDIT_DIRECTORY, BootstrapMode, make_data_directory
from konik.cluster.files import sync_directory
from konik.cluster.partitions import layout
from konik.cluster.partitions.split.directory import is_pending
from konik.cluster.recovery import superseded
from konik.statemachine.topology.routing import Routing, holders

SCRATCH: Final = ".scratch"
"""The suffix of a directory that is being created or deleted."""

log = structlog.get_logger()


def placed(config: Config, routing: Routing) -> set[int]:
    """Returns the partitions other than 0 that the table places on this node."""
    return {number for number, each in enumerate(routing.table.placements) if config.node in holders(each)}


def forking(config: Config, routing: Routing) -> set[int]:
    """Returns the partitions whose directory a split is building. Call it before `layout.stored_partitions`."""
    candidates = {len(routing.partitions), *placed(config, routing)} - set(layout.stored_partitions(config))
    return {number for number in candidates if is_pending(config, number)}


def missing(config: Config, routing: Routing) -> set[int]:
    """Returns the partitions that need a new, empty directory on this node."""
    absent = placed(config, routing) - set(layout.stored_partitions(config))
    return absent and absent - forking(config, routing) - set(layout.stored_partitions(config))


def surplus(config: Config, routing: Routing) -> set[int]:
    """Returns the partitions that have moved away. One that the table does not list yet has just been split off."""
    return set(layout.stored_partitions(config)).intersection(routing.partitions) - placed(config, routing)


def create(config: Config, number: int, routing: Routing) -> BootstrapMode:
    """Creates an empty replica, which joins the partition unless that is still being founded.

    `routing` must be current. With an older table, a node that has lost its disk could found the partition again.

    Raises:
        ConfigurationError: the partition has no other replica to join.
        OSError: the directory cannot be written.
    """
    settings = layout.partition_config(config, number, routing)
    mode = BootstrapMode.TOGETHER if routing.table.placements[number].founding else BootstrapMode.JOINING
    if mode is BootstrapMode.JOINING and len(settings.members) == 1:
        raise ConfigurationError(f"{settings.data_dir} is missing, and was the only replica: restore a backup")
    scratch = _empty_scratch(settings.data_dir)
    scratch.parent.mkdir(mode=0o700, exist_ok=True)
    sync_directory(config.data_dir)
    make_data_directory(settings.model_copy(update={"data_dir": scratch}), mode)
    scratch.rename(settings.data_dir)
    sync_directory(scratch.parent)
    return mode


def give_up(config: Config, number: int, latest: PartitionRecovery) -> None:
    """Deletes a stopped replica that has moved away, or sets it aside if the `latest` recovery has superseded it."""
    directory = layout.data_directory(config, number)
    if not directory.exists():
        return  # Its own process has set it aside.
    if superseded.may_predate(directory, config.cluster_bytes, latest):
        superseded.set_aside(directory)
    else:
        delete(config, number)
        log.info("deleted a replica that has moved to another node", partition=number)


def delete(config: Config, number: int) -> None:
    """Deletes a replica that has stopped, except for its audit records, which no other node may have."""
    directory = layout.data_directory(config, number)
    if (directory / AUDIT_DIRECTORY).exists():
        retired.retire(directory / AUDIT_DIRECTORY, directory.parent, number, config.audit_bytes)
    scratch = directory.rename(_empty_scratch(directory))
    sync_directory(scratch.parent)
    shutil.rmtree(scratch)


def delete_leftovers(config: Config) -> None:
    """Deletes what an interrupted `create` or `delete` has left."""
    for scratch in (config.data_dir / layout.PARTITIONS_DIRECTORY).glob(f"*{SCRATCH}"):
        shutil.rmtree(scratch)


def _empty_scratch(directory: Path) -> Path:
    """Returns the scratch path of a directory, at which nothing exists."""
    scratch = directory.with_suffix(SCRATCH)
    if scratch.exists():
        shutil.rmtree(scratch)
    return scratch
