"""A class of the server is called as no other one is: its rooms import each other."""

import ast
from collections import defaultdict
from collections.abc import Iterator
from pathlib import Path

ROOT = Path(__file__).parents[2]
SERVER = ("api", "server", "statemachine", "cluster")


def classes() -> Iterator[tuple[str, str]]:
    """Name and file of each. A Protocol may be called as what fills it."""
    for room in SERVER:
        for file in (ROOT / room).rglob("*.py"):
            for node in ast.parse(file.read_text()).body:
                if isinstance(node, ast.ClassDef) and "Protocol" not in map(ast.unparse, node.bases):
                    yield node.name, str(file.relative_to(ROOT))


def test_each_class_of_the_server_has_a_name_of_its_own() -> None:
    files = defaultdict[str, list[str]](list)
    for name, file in classes():
        files[name].append(file)
    assert {name: found for name, found in files.items() if len(found) > 1} == {}
