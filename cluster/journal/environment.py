"""Opens the log's LMDB file, and shrinks it. LMDB keeps a file at the largest size that it has had."""

import os
from pathlib import Path
from typing import Final

import lmdb

from konik.cluster.files import sync_directory

COPY_FILE: Final = "shrinking.mdb"

COPY_BYTES_MAX: Final = 16 << 20
"""A longer log is left as it is, because no entry is written during the copy."""


def shrunk(environment: lmdb.Environment) -> lmdb.Environment:
    """Returns the environment to use from now on. It is the same one if the log is too long, or a copy does not fit.

    Even a copy that saves little space is made, because the free pages have the values of erased runs.

    Both files hold the same records, so a crash at any point loses nothing. After an exception the process must exit.
    """
    path, pages, info = environment.path(), environment.stat(), environment.info()
    occupied = pages["branch_pages"] + pages["leaf_pages"] + pages["overflow_pages"]
    if occupied * pages["psize"] > COPY_BYTES_MAX:
        return environment
    copy = Path(path, COPY_FILE)
    try:
        with open(os.open(copy, os.O_WRONLY | os.O_CREAT | os.O_TRUNC, 0o600), "wb", buffering=0) as file:
            environment.copyfd(file.fileno(), compact=True)
            os.fsync(file.fileno())
    except OSError, lmdb.Error:
        remove_unfinished(path)
        return environment
    os.replace(copy, Path(path, "data.mdb"))
    sync_directory(path)
    environment.close()
    return open_environment(path, info["map_size"])


def open_environment(path: str, map_bytes: int) -> lmdb.Environment:
    """Opens the LMDB environment of a log. Every commit is synced."""
    return lmdb.open(path, map_size=map_bytes, mode=0o600, sync=True, metasync=True, max_dbs=0)


def remove_unfinished(path: str) -> None:
    """Removes the copy that a crash has left in the log's directory."""
    Path(path, COPY_FILE).unlink(missing_ok=True)
