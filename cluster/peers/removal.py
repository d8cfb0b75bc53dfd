"""The file with which a node remembers that it was removed from its cluster.

The replica of partition 0 writes it, and the node's main process, which may be another one, stops when it appears. It
holds the cluster's id, so it does not apply to a new cluster that is recovered from the directory.
"""

import asyncio
import os
from typing import Final

from konik.cluster.config import Config
from konik.cluster.files import sync_directory

MARKER: Final = "removed"

POLL_SECONDS: Final = 0.5


def record(config: Config) -> None:
    """Durably records the removal. Raises OSError. If a full disk leaves the file empty, it still counts."""
    with open(config.data_dir / MARKER, "w", encoding="utf-8") as file:
        file.write(config.cluster_id)
        file.flush()
        os.fsync(file.fileno())
    sync_directory(config.data_dir)


def is_removed(config: Config) -> bool:
    try:
        return (config.data_dir / MARKER).read_text("utf-8", errors="replace") in ("", config.cluster_id)
    except OSError:
        return False


async def stop_when_removed(config: Config, stop: asyncio.Event) -> None:
    """Sets `stop` once the node has learnt of its removal."""
    while not is_removed(config):
        await asyncio.sleep(POLL_SECONDS)
    stop.set()


def advice(config: Config) -> str:
    """Says how a removed node becomes a member again."""
    return f"to add it again, move {config.data_dir} away and start it as a new node"
