"""What import-linter cannot see of the two pure rooms: the few modules that the protocol may import at all, and the
names that neither may call."""

import ast
import re
from collections.abc import Iterator
from pathlib import Path

import pytest

ROOT = Path(__file__).parents[2]
PROTOCOL = sorted((ROOT / "cluster" / "raft").rglob("*.py"))
PURE = sorted((ROOT / "statemachine").rglob("*.py")) + PROTOCOL

PROTOCOL_IMPORTS = {
    "konik.cluster.raft",
    "collections",
    "dataclasses",
    "enum",
    "itertools",
    "math",
    "typing",
    "bisect",
    "json",
}

CLOCKS = {"now", "utcnow", "today"}
"""Of datetime and date."""

IMPURE_BUILTINS = {"open", "print", "input", "hash", "id"}
"""`hash` differs from process to process, and so does `id`."""

SUSPECT = re.compile(rf"\b({'|'.join(CLOCKS | IMPURE_BUILTINS)})[\s)]*\(")
"""Only a module with such text is parsed, because parsing all of them takes seconds."""


def imports(tree: ast.AST) -> Iterator[str]:
    for node in ast.walk(tree):
        if isinstance(node, ast.Import):
            yield from (alias.name for alias in node.names)
        elif isinstance(node, ast.ImportFrom):
            yield node.module or ""


def calls(tree: ast.AST) -> Iterator[str]:
    for node in ast.walk(tree):
        if isinstance(node, ast.Call) and isinstance(node.func, ast.Name):
            yield node.func.id
        elif isinstance(node, ast.Call) and isinstance(node.func, ast.Attribute):
            yield f".{node.func.attr}"


@pytest.mark.parametrize("path", PROTOCOL, ids=lambda path: path.name)
def test_the_protocol_imports_itself_and_plain_data_only(path: Path) -> None:
    found = set(imports(ast.parse(path.read_text())))
    allowed = PROTOCOL_IMPORTS
    assert {name for name in found if not any(name == it or name.startswith(f"{it}.") for it in allowed)} == set()


def impure_calls(source: str) -> set[str]:
    found = set(calls(ast.parse(source))) if SUSPECT.search(source) else set()
    return found & (IMPURE_BUILTINS | {f".{name}" for name in CLOCKS})


def test_nothing_pure_asks_the_clock_or_the_process() -> None:
    assert PURE
    assert {path: found for path in PURE if (found := impure_calls(path.read_text()))} == {}


def test_the_test_itself_sees_what_it_looks_for() -> None:
    assert set(imports(ast.parse("import os.path\nfrom time import sleep"))) == {"os.path", "time"}
    assert impure_calls("datetime.now()") == {".now"}
    assert impure_calls("hash('a')") == {"hash"}
