"""The reference is what the code says, and the site of the documents can be built: every link leads somewhere."""

import ast
import re
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

import pytest

ROOT = Path(__file__).parents[2]


def test_the_reference_is_what_the_code_says() -> None:
    """`make docs` writes it anew."""
    program = "import runpy; pages = runpy.run_path('scripts/reference.py')['PAGES']; print(*(n for n in pages if "
    program += "pages[n]() != open(f'docs/reference/{n}.md').read()))"
    ran = subprocess.run([sys.executable, "-c", program], cwd=ROOT, capture_output=True, text=True)
    assert (ran.stdout, ran.returncode) == ("\n", 0), f"`make docs` writes anew: {ran.stdout}{ran.stderr}"


@pytest.mark.thorough
def test_the_site_can_be_built(tmp_path: Path) -> None:
    build = [sys.executable, "-m", "sphinx", "-q", "-W", "--keep-going", "-c", "docs", ".", str(tmp_path)]
    ran = subprocess.run(build, cwd=ROOT, capture_output=True, text=True)
    assert ran.returncode == 0, ran.stderr
    assert (tmp_path / "docs" / "tutorial.html").exists()


def test_the_messages_of_troubleshooting_are_those_that_people_see() -> None:
    rows = [line for line in (ROOT / "docs" / "troubleshooting.md").read_text().splitlines() if line.startswith("| `")]
    messages = [message for row in rows for message in re.findall("`(.+?)`", row.split(" | ")[0])]
    said = {text for room in ("api", "sdk", "statemachine") for text in texts(ROOT / room)}
    assert len(messages) > 15
    assert [message for message in messages if not any(message in text for text in said)] == []


def texts(room: Path) -> Iterator[str]:
    """What the modules of a room say, and the names of what the API has; what is put into a text is left out."""
    for module in room.rglob("*.py"):
        for node in ast.walk(ast.parse(module.read_text())):
            if isinstance(node, ast.Constant) and isinstance(node.value, str):
                yield node.value
            elif isinstance(node, ast.JoinedStr):
                yield "".join(str(part.value) if isinstance(part, ast.Constant) else "…" for part in node.values)
    yield from (contract.read_text() for contract in room.rglob("*.proto"))
