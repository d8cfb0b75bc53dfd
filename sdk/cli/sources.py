"""Finds the files of a folder that define workflows, tasks or an outbox, and the module names of files.

It only parses. Importing every file would also run the folder's scripts.
"""

import ast
import os
import re
from collections import defaultdict
from collections.abc import Collection, Iterator
from fnmatch import fnmatch
from functools import cache
from pathlib import Path

from konik.api.inputs.documents import read_text

_SKIPPED_FOLDERS = (".*", "__pycache__", "build", "dist", "node_modules", "site-packages", "test", "tests")
_SKIPPED_FILES = (".*", "test_*.py", "*_test.py", "tests.py", "conftest.py", "__main__.py")
_LIBRARIES = re.compile(rb"konik|django(?:[._]| import )tasks")
_DECORATORS = ("workflow", "task")
_DEFINERS = (*_DECORATORS, "Outbox", "Webhook")


def defining_files(folder: Path) -> Iterator[Path]:
    """Yields them in a fixed order, without tests, hidden folders and virtual environments."""
    files = list(_python_files(folder))
    decorated = _with_shared_decorators(files)
    return (file for file in files if file in decorated or _defines(file))


def _python_files(folder: Path) -> Iterator[Path]:
    for parent, folders, names in os.walk(folder):
        is_environment = "pyvenv.cfg" in names or "conda-meta" in folders
        folders[:] = [] if is_environment else sorted(x for x in folders if not _matches(x, _SKIPPED_FOLDERS))
        files = (Path(parent, x) for x in sorted(names) if x.endswith(".py") and not _matches(x, _SKIPPED_FILES))
        yield from (file for file in files if not is_environment and file.is_file())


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
    except SyntaxError, ValueError:  # Importing the file reports the place.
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
        elif isinstance(statement, ast.Assign | ast.AnnAssign | ast.Expr) and isinstance(statement.value, ast.Call):
            used.append(statement.value)
    callees = (_callee(each).rpartition(".")[2] for each in used)
    return not tree.body or any(callee in names for callee in callees)  # A syntax error must not hide a workflow.


def _words(file: Path) -> list[str]:
    return re.findall(r"\w+", read_text(file, errors="replace"))


def _callee(node: ast.expr) -> str:
    return ast.unparse(node).partition("(")[0]


def _with_shared_decorators(files: list[Path]) -> set[Path]:
    """Follows `workflow` and `task` from file to file, and returns the files that decorate a function with them."""
    found, parsed = set[Path](), cache(_parsed)
    offered, changed = defaultdict[str, set[str]](set), {"konik"}
    while changed:
        # Only a file that names a module can import it, apart from its own packages.
        readers = [x for x in files if not changed.isdisjoint((*x.parts, *_words(x)))]
        changed = set[str]()
        for file in readers:
            module = file.parent.name if file.stem == "__init__" else file.stem
            names = _with_derived(set(_imported(parsed(file), file, offered)), parsed(file))
            if any(_callee(x) in names for each in parsed(file).body for x in getattr(each, "decorator_list", ())):
                found.add(file)
            if added := set(filter(str.isidentifier, names)) - offered[module]:
                offered[module] |= added
                changed.add(module)
    return found


def _imported(tree: ast.Module, file: Path, offered: dict[str, set[str]]) -> Iterator[str]:
    """Yields how the file spells the decorators that it imports. `offered` has them by their module's last name."""

    def of(module: str) -> Collection[str]:
        return _DECORATORS if module.startswith("konik.") else offered.get(module.rpartition(".")[2], ())

    for node in ast.walk(tree):
        if isinstance(node, ast.Import):
            yield from (f"{each.asname or each.name}.{name}" for each in node.names for name in of(each.name))
        elif isinstance(node, ast.ImportFrom):
            module = node.module or file.parents[: node.level][-1].name
            for each in node.names:
                yield from (each.asname or name for name in of(module) if each.name in (name, "*"))
                yield from (f"{each.asname or each.name}.{name}" for name in of(f"{module}.{each.name}"))


def _with_derived(names: set[str], tree: ast.Module) -> set[str]:
    """Adds the file's variables and functions whose code names a decorator, such as `retried = task(retries=5)`."""

    def names_one(*code: ast.AST) -> bool:
        nodes = (node for each in code for node in ast.walk(each))
        return any(isinstance(node, ast.Name | ast.Attribute) and ast.unparse(node) in names for node in nodes)

    for statement in tree.body if names else ():
        match statement:
            case ast.Assign([ast.Name(name)], value) | ast.AnnAssign(ast.Name(name), value=ast.expr() as value):
                names = names | {name} if names_one(value) else names
            case ast.FunctionDef(name, body=body) if names_one(*body):
                names = names | {name}
            case _:
                pass
    return names
