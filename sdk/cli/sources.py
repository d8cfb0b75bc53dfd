"""Finds the files of a folder that define workflows, tasks or an outbox, and the module names of files.

It only parses. Importing every file would also run the folder's scripts.
"""

import ast
import os
import re
from collections.abc import Iterator
from fnmatch import fnmatch
from pathlib import Path

_SKIPPED_FOLDERS = (".*", "__pycache__", "build", "dist", "node_modules", "site-packages", "test", "tests")
_SKIPPED_FILES = (".*", "test_*.py", "*_test.py", "tests.py", "conftest.py", "__main__.py")
_LIBRARIES = re.compile(rb"konik|django(?:[._]| import )tasks")
_DEFINERS = ("workflow", "task", "Outbox")


def defining_files(folder: Path) -> Iterator[Path]:
    """Yields them in a fixed order, without tests, hidden folders and virtual environments."""
    for parent, folders, names in os.walk(folder):
        is_environment = "pyvenv.cfg" in names or "conda-meta" in folders
        folders[:] = [] if is_environment else sorted(x for x in folders if not _matches(x, _SKIPPED_FOLDERS))
        files = (Path(parent, x) for x in sorted(names) if x.endswith(".py") and not _matches(x, _SKIPPED_FILES))
        yield from (file for file in files if not is_environment and file.is_file() and _defines(file))


def module_of(file: Path, base: Path) -> tuple[Path, str] | None:
    """Returns the folder to import a file from and its dotted name, or None if the file is not part of a package.

    A folder without `__init__.py` counts as a package below `base` if the file has a relative import.
    """
    root = file.parent
    while (root / "__init__.py").is_file() and root.name.isidentifier():
        root = root.parent
    if len(file.relative_to(root).parents) <= (depth := relative_depth(file)) < len(file.parents):
        root = base if base in file.parents[depth:] else file.parents[depth]
    parts = file.relative_to(root).with_suffix("").parts
    if len(parts) == 1 or not all(part.isidentifier() for part in parts):
        return None
    return root, ".".join(parts).removesuffix(".__init__")


def relative_depth(file: Path) -> int:
    """Returns the most leading dots of the file's imports."""
    return max((node.level for node in ast.walk(_parsed(file)) if isinstance(node, ast.ImportFrom)), default=0)


def _matches(name: str, patterns: tuple[str, ...]) -> bool:
    return any(fnmatch(name, pattern) for pattern in patterns)


def _parsed(file: Path) -> ast.Module:
    try:
        return ast.parse(file.read_bytes())
    except (SyntaxError, ValueError):  # Importing the file reports the place.
        return ast.Module([], [])


def _defines(file: Path) -> bool:
    if not _LIBRARIES.search(file.read_bytes()):
        return False
    tree, used = _parsed(file), list[ast.expr]()
    imports = (each for each in ast.walk(tree) if isinstance(each, ast.alias) and each.name in _DEFINERS)
    names = {*_DEFINERS, *(each.asname for each in imports if each.asname)}
    for statement in tree.body:
        if isinstance(statement, ast.FunctionDef | ast.AsyncFunctionDef):
            used += statement.decorator_list
        elif isinstance(statement, ast.Assign | ast.AnnAssign) and isinstance(statement.value, ast.Call):
            used.append(statement.value)
    callees = (ast.unparse(each).partition("(")[0].rpartition(".")[2] for each in used)
    return not tree.body or any(callee in names for callee in callees)  # A syntax error must not hide a workflow.
