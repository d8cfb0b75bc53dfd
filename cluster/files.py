"""File system helpers: detect a full disk, sync or remove a directory, advise the page cache, count written bytes."""

import errno
import os
import shutil
from pathlib import Path
from typing import Final, Literal

_OUT_OF_SPACE: Final = frozenset((errno.ENOSPC, errno.EDQUOT, errno.ENOMEM))
"""The errors that mean a lack of disk space, of quota, or of address space for a larger map."""


def is_out_of_space(error: BaseException, path: str | Path, needed: int) -> bool:
    """Whether `error`, from LMDB or the system, means that the disk of `path` is full.

    LMDB reports a short write on a full disk as an I/O error, as it does for a broken disk. Such an error counts as a
    full disk if fewer than `needed` bytes are free.
    """
    code = getattr(error, "code", getattr(error, "errno", None))
    if code == errno.EIO:
        return shutil.disk_usage(path).free < needed
    return code in _OUT_OF_SPACE


def sync_directory(path: str | Path) -> None:
    """Sync a directory, so that files that were created or renamed in it are still there after a crash."""
    descriptor = os.open(path, os.O_RDONLY | os.O_DIRECTORY)
    try:
        os.fsync(descriptor)
    finally:
        os.close(descriptor)


def remove_directories(*directories: Path) -> None:
    """Delete those that exist. Unlike `ignore_errors`, it reports a failure."""
    for directory in directories:
        if directory.exists():
            shutil.rmtree(directory)


def advise_cache(
    descriptor: int, advice: Literal["SEQUENTIAL", "RANDOM", "WILLNEED", "DONTNEED"], offset: int = 0, size: int = 0
) -> None:
    """Tell the page cache how a range of a file will be used, by default all of it. Does nothing on macOS."""
    if hasattr(os, "posix_fadvise"):
        os.posix_fadvise(descriptor, offset, size, getattr(os, f"POSIX_FADV_{advice}"))


def written_bytes() -> int:
    """How many bytes the calling thread has written to any file. Always 0 on systems without /proc."""
    try:
        counts = Path("/proc/thread-self/io").read_text().split()
    except OSError:
        return 0
    return int(counts[counts.index("wchar:") + 1])
