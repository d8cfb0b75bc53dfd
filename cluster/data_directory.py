"""The layout of a node's data directory, and its creation."""

import os
import secrets
from enum import Enum
from pathlib import Path

from konik.cluster.config import Config, ConfigurationError
from konik.cluster.files import sync_directory
from konik.cluster.journal.identity import DirectoryRefused, Identity
from konik.cluster.journal.journal import bootstrap, is_bootstrapped
from konik.cluster.raft.membership import Member, Membership

LOG_DIRECTORY = "log.lmdb"
STATE_DIRECTORY = "state.lmdb"
RESTORED_DIRECTORY = STATE_DIRECTORY + ".restored"
"""Where a restore builds the state. It is renamed to STATE_DIRECTORY when it is complete."""
AUDIT_DIRECTORY = "audit.lmdb"
RESTORED_FROM_FILE = "restored-from"
"""The `cluster_id` of a restored backup that had no founding. The state cannot hold it before version 6."""


class BootstrapMode(Enum):
    """How a node with an empty data directory becomes part of a cluster."""

    TOGETHER = "together"
    """It founds the cluster together with all members in the configuration."""
    ALONE = "alone"
    """It founds the cluster as its only member, and admits the others later."""
    JOINING = "joining"
    """It joins an existing cluster."""


def make_data_directory(config: Config, mode: BootstrapMode = BootstrapMode.TOGETHER) -> None:
    """Creates the data directory of a node.

    Raises:
        DirectoryRefused: the directory already exists.
        ConfigurationError: the node is joining, but the configuration names no other member.
    """
    if mode is BootstrapMode.JOINING and len(config.members) == 1:
        raise ConfigurationError(f"{config.node} cannot join itself: name the cluster's members in the configuration")
    config.data_dir.mkdir(mode=0o700, parents=True, exist_ok=True)
    identity = Identity(config.cluster_bytes, config.node, secrets.token_bytes(16))
    listed = _initial_membership(config, mode, identity.directory)
    path = str(config.data_dir / LOG_DIRECTORY)
    bootstrap(path, identity, listed, before=lambda: _refuse_existing_state(config.data_dir))
    sync_directory(config.data_dir.absolute().parent)


def note_restored_from(config: Config, cluster_id: str) -> None:
    with (config.data_dir / RESTORED_FROM_FILE).open("wb", buffering=0) as file:
        file.write(cluster_id.encode())
        os.fsync(file.fileno())


def restored_from(config: Config) -> str:
    """Returns what `note_restored_from` has stored, or ""."""
    try:
        return (config.data_dir / RESTORED_FROM_FILE).read_bytes().decode(errors="replace")
    except FileNotFoundError:
        return ""


def founders(config: Config) -> Membership:
    """Returns the members in the configuration, all as voters."""
    members = [
        Member(id, peer=str(member.peer), client=str(member.client)) for id, member in sorted(config.members.items())
    ]
    return Membership(tuple(members))


def _initial_membership(config: Config, mode: BootstrapMode, directory: bytes) -> Membership:
    """Returns the membership with which the log of a new data directory starts."""
    listed = founders(config)
    me = listed.members[listed.names.index(config.node)]
    if mode is BootstrapMode.ALONE:
        return Membership((me,))
    if mode is BootstrapMode.JOINING:
        return listed.including(me._replace(votes=False, directory=directory.hex()))
    return listed


def _refuse_existing_state(data: Path) -> None:
    """Raises DirectoryRefused if a state or an audit trail exists, because a new log would not match them."""
    refuse_an_audit_trail(data)
    for state in (data / STATE_DIRECTORY, data / RESTORED_DIRECTORY):
        if state.exists():
            raise DirectoryRefused(
                f"{state} is a state without a log: if a restore was interrupted, restore the same backup again; "
                "otherwise name another data_dir"
            )


def refuse_an_audit_trail(data: Path) -> None:
    """Raises DirectoryRefused if an audit trail exists, because the new log would reuse its entry indexes."""
    if (data / AUDIT_DIRECTORY).exists():
        raise DirectoryRefused(
            f"{data / AUDIT_DIRECTORY} is the audit trail of a node whose log is gone: move it away, or name another "
            "data_dir"
        )


def has_data_directory(data: Path) -> bool:
    """Whether `make_data_directory` has completed for the directory `data`."""
    return is_bootstrapped(str(data / LOG_DIRECTORY))
