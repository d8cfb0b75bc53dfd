"""A class of the server is called as no other one is: its rooms import each other."""

import re
from collections import defaultdict
from collections.abc import Iterator
from pathlib import Path

ROOT = Path(__file__).parents[2]
SERVER = ("api", "server", "statemachine", "cluster")
CLASS = re.compile(r"^class (\w+)(?:\[.*?\])?(?:\(([^)]*)\))?", re.MULTILINE)


def classes() -> Iterator[tuple[str, str]]:
    """Name and file of each. A Protocol may be called as what fills it."""
    for room in SERVER:
        for file in (ROOT / room).rglob("*.py"):
            for name, bases in CLASS.findall(file.read_text()):
                if "Protocol" not in bases.split(", "):
                    yield name, str(file.relative_to(ROOT))


def test_each_class_of_the_server_has_a_name_of_its_own() -> None:
    files = defaultdict[str, list[str]](list)
    for name, file in classes():
        files[name].append(file)
    assert files["Replica"] == ["cluster/replica/replica.py"]
    assert {name: found for name, found in files.items() if len(found) > 1} == {}
