"""The classes of `pathlib` with which a run computes. It can only pass on their subclasses and Windows paths."""

from pathlib import Path, PosixPath, PurePath, PurePosixPath

PATHS = (Path, PosixPath, PurePath, PurePosixPath)


def opaque_name(name: str, kind: object) -> str:
    """The name under which programs know a class. They recognise a path by it, so a namesake gets another one."""
    is_namesake = kind not in PATHS and any(name == path.__name__ for path in PATHS)
    return f"custom {name}" if is_namesake else name
