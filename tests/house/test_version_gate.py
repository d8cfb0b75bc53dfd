"""Every change of behaviour is a row of one table, and no code compares version numbers by itself."""

import re
from pathlib import Path

from konik.statemachine import version

ROOT = Path(__file__).parents[2]
SOURCES = {
    path.relative_to(ROOT).as_posix(): path.read_text(encoding="utf-8")
    for package in ("statemachine", "cluster", "api")
    for path in (ROOT / package).rglob("*.py")
}
CHANGES = {name: value for name, value in vars(version).items() if isinstance(value, version.Change)}


def test_every_change_is_asked_for_and_has_a_known_version():
    for name, change in CHANGES.items():
        assert version.FIRST < change.version <= version.KNOWN, name
        assert any(f"version.{name}" in text for text in SOURCES.values()), f"no code asks for {name}"


def test_changes_are_declared_only_in_the_table():
    assert [name for name, text in SOURCES.items() if re.search(r"\bChange\(\d", text)] == ["statemachine/version.py"]


def test_no_code_compares_the_active_version_with_a_constant():
    comparison = re.compile(r"(version\.active\([^)]*\)|\b_?(machine_|active_)version) *[<>=!]=? *(\d|[\w.]*[A-Z]{4})")
    assert [name for name, text in SOURCES.items() if comparison.search(text)] == []
