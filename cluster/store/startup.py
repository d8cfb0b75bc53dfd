"""Opens a replica's state. Removes unfinished copies first, and refuses another node's state."""

import shutil
from pathlib import Path
from typing import Final

from konik.cluster.files import sync_directory
from konik.cluster.store.checkpoint_record import Checkpoint
from konik.cluster.store.compaction import remove_unfinished
from konik.cluster.store.errors import ForeignState, StoreError
from konik.cluster.store.image import MAP_BYTES, Image
from konik.cluster.store.snapshot import remove_incoming
from konik.cluster.store.store import Store

# These are the bytes that both releases of 0.1.0 wrote, so they do not follow `statemachine.keys`.
_PRINCIPALS: Final = b"P", b"Q"
_PRINCIPAL_INDEX: Final = b"i\x00\x13", b"i\x00\x14"


def open_store(
    path: Path,
    cluster_id: bytes,
    node_id: str,
    *,
    base: tuple[int, int] = (0, 0),
    map_bytes: int = MAP_BYTES,
    accept_format_0: bool = False,
) -> Store:
    """Open the state in directory `path`. If there is none, make an empty one as of entry `base` (index, term).

    Raises ForeignState if it belongs to another cluster or node, CorruptState or StoreError if it cannot be read.
    """
    remove_incoming(path)
    remove_unfinished(path)
    shutil.rmtree(forking_directory(path), ignore_errors=True)
    path.mkdir(mode=0o700, parents=True, exist_ok=True)
    image = Image(path, map_bytes)
    try:
        found = image.checkpoint()
        if found is None:
            _make(image, Checkpoint(cluster_id, node_id, *base, hash=0, meta={}))
        else:
            _check_owner(path, found, cluster_id, node_id)
            if not accept_format_0 and is_format_0_state(image):
                raise StoreError(
                    f"{path} holds a state of format 0 that was never migrated, probably because 0.1.0 (format 1) "
                    "restored a backup of 0.1.0 (format 0). Restore that backup again with this release"
                )
    except BaseException:
        image.close()
        raise
    return Store(image)


def forking_directory(state: Path) -> Path:
    """The directory in which `state` is copied for a split."""
    return state.with_name(state.name + ".forking")


def is_format_0_state(image: Image) -> bool:
    """Returns whether the state is of format 0.

    Every state has a principal from its first command on, and only format 1 indexes principals. Before the first
    command the two formats are the same.
    """
    return not image.names_format() and image.has_in(*_PRINCIPALS) and not image.has_in(*_PRINCIPAL_INDEX)


def _make(image: Image, checkpoint: Checkpoint) -> None:
    image.write(checkpoint, {})
    image.renew()
    sync_directory(image.path)
    sync_directory(image.path.parent)


def _check_owner(path: Path, found: Checkpoint, cluster_id: bytes, node_id: str) -> None:
    if found.cluster != cluster_id:
        raise ForeignState(f"{path} belongs to cluster {found.cluster.hex()}, this node to {cluster_id.hex()}")
    if found.node != node_id:
        raise ForeignState(f"{path} belongs to node {found.node!r}, this is node {node_id!r}")
