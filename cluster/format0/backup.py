"""Migrates the state of a backup from format 0. A backup is one checkpoint, so every node gets the same result."""

import os
import shutil
from contextlib import closing
from pathlib import Path

from konik.cluster.format0.state import convert_state
from konik.cluster.format0.target import MigrationTarget
from konik.cluster.store.image import MAP_BYTES, Image
from konik.cluster.store.snapshot import DATA_FILE
from konik.cluster.store.startup import is_format_0_state


def migrate_restored_state(directory: Path) -> None:
    """Replaces the verified state in `directory` if it is of format 0. The caller syncs the directory."""
    migrated = directory / "migrated"
    with closing(Image(directory, MAP_BYTES)) as source:
        checkpoint = source.checkpoint()
        if checkpoint is None or not is_format_0_state(source):
            return
        with closing(MigrationTarget(migrated, checkpoint)) as target:
            convert_state(source, target)
            target.flush()
    os.replace(migrated / DATA_FILE, directory / DATA_FILE)
    shutil.rmtree(migrated)
