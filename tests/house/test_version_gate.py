"""Every change of behaviour is a row of one table, and no code compares version numbers by itself."""

import ast
import re
from pathlib import Path

from konik.statemachine import version

ROOT = Path(__file__).parents[2]
SOURCES = {
    path.relative_to(ROOT).as_posix(): path.read_text(encoding="utf-8")
    for package in ("statemachine", "cluster", "api", "server")
    for path in (ROOT / package).rglob("*.py")
}
CHANGES = {name: value for name, value in vars(version).items() if isinstance(value, version.Change)}


def test_every_change_is_asked_for_and_has_a_known_version():
    for name, change in CHANGES.items():
        assert version.FIRST < change.version <= version.KNOWN, name
        assert any(f"version.{name}" in text for text in SOURCES.values()), f"no code asks for {name}"


def test_changes_are_declared_only_in_the_table():
    assert [name for name, text in SOURCES.items() if re.search(r"\bChange\(\d", text)] == [
        "statemachine/version/__init__.py"
    ]


def test_no_code_compares_the_active_version_with_a_constant():
    comparison = re.compile(r"(version\.active\([^)]*\)|\b_?(machine_|active_)version) *[<>=!]=? *(\d|[\w.]*[A-Z]{4})")
    assert [name for name, text in SOURCES.items() if comparison.search(text)] == []


LEGACY = "\n# Legacy: the behaviour and the data of earlier versions.\n"
GATE = re.compile(r"(not )?version\.[A-Z_]+\.is_(active|in)\([\w.]+\)")
GATED = {name: text for name, text in SOURCES.items() if name.startswith("statemachine/") and GATE.search(text)}


def statements(block):
    """Yields the nested statements. It enters no expression, because these are most of a syntax tree."""
    for field in ("body", "orelse", "finalbody", "handlers", "cases"):
        for statement in getattr(block, field, ()):
            yield statement
            yield from statements(statement)


def misplaced(text):
    """Yields the lines at which earlier behaviour stands in the main path."""
    lines, legacy_line = text.splitlines(), text.partition(LEGACY)[0].count("\n") + 1
    for node in statements(ast.parse(text)):
        if isinstance(node, ast.FunctionDef) and node.name.startswith("_legacy_") and node.lineno < legacy_line:
            yield node.lineno
        if isinstance(node, ast.If) and (gate := GATE.fullmatch(ast.unparse(node.test))):
            earlier = lines[node.lineno : node.end_lineno] if gate[1] else []
            if node.orelse or len([line for line in earlier if not re.fullmatch(r" +return( \w+)?", line)]) > 1:
                yield node.lineno


def test_earlier_behaviour_is_one_line_or_a_call_into_the_legacy_section():
    assert [f"{name}:{line}" for name, text in GATED.items() for line in misplaced(text)] == []


def test_misplaced_earlier_behaviour_is_found():
    assert list(misplaced("if version.A.is_active(txn):\n    new()\nelse:\n    old()\n")) == [1]
    assert list(misplaced("if not version.A.is_in(number):\n    old()\n    older()\n")) == [1]
    assert list(misplaced(f"def _legacy_a(): ...\n\n{LEGACY}\n\ndef _legacy_b(): ...\n")) == [1]
