"""Finds the Python project that a source file belongs to.

A project has one name in its checkout and in its wheel. In doubt a file has no project, because a wrong one would get
correct code refused.
"""

import re
import site
from functools import cache
from pathlib import Path
lazy import tomllib
lazy from importlib import metadata


@cache
def project_of(file: Path) -> str:
    """Returns the project's normalised name (PEP 503), or an empty string."""
    try:
        name = _written_name(file.resolve())
    except OSError, ValueError, KeyError:  # A folder or a file on the way is unreadable, invalid or incomplete.
        return ""
    return re.sub(r"[-_.]+", "-", name).lower()


def _written_name(file: Path) -> str:
    installations = {Path(folder).resolve() for folder in site.getsitepackages()}
    for folder in file.parents:
        # An installed library is not part of the project whose folder holds the environment.
        if (installed := _distribution_of(file, folder)) or folder in installations:
            return installed
        if (folder / "pyproject.toml").is_file():
            return _declared_name(folder / "pyproject.toml")
        if _is_unnamed_root(folder):
            break
    return ""


def _distribution_of(file: Path, folder: Path) -> str:
    """Returns the name of the distribution that has installed the file into this folder, or an empty string."""
    row = f"\n{file.relative_to(folder).as_posix()},"
    for distribution in metadata.distributions(path=[str(folder)]):
        # `distribution.files` would look up every installed file on the disk.
        if row in f"\n{distribution.read_text('RECORD')}":
            return distribution.name
    return ""


def _declared_name(pyproject: Path) -> str:
    match tomllib.loads(pyproject.read_text(encoding="utf-8-sig")):
        case {"project": {"name": str(name)}} | {"tool": {"poetry": {"name": str(name)}}}:
            return name
        case _:
            return ""


def _is_unnamed_root(folder: Path) -> bool:
    """Whether a repository or a project without a `pyproject.toml` starts here, so one above it is not its own."""
    has_setup_script = (folder / "setup.py").is_file() and not (folder / "__init__.py").is_file()
    return has_setup_script or (folder / ".git").exists()
