"""Finds the strings in a package's source."""

import ast
from collections.abc import Iterator
from pathlib import Path

ROOT = Path(__file__).parents[2]


def texts(room: Path) -> Iterator[str]:
    """What the modules of a room say, and the names of what the API has; what is put into a text is left out."""
    for module in room.rglob("*.py"):
        for node in ast.walk(ast.parse(module.read_text())):
            if isinstance(node, ast.Constant) and isinstance(node.value, str):
                yield node.value
            elif isinstance(node, ast.JoinedStr):
                yield "".join(str(part.value) if isinstance(part, ast.Constant) else "…" for part in node.values)
    yield from (contract.read_text() for contract in room.rglob("*.proto"))
