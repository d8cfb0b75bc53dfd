"""The classes of `pathlib` with which a run computes. It can only pass on their subclasses and Windows paths."""

from pathlib import Path, PosixPath, PurePath, PurePosixPath

PATHS = (Path, PosixPath, PurePath, PurePosixPath)
