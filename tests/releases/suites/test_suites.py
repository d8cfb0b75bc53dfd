"""The docs' samples and the public-API tests of the last two releases pass with this checkout's package.

A failure here is a program that an upgrade would break. `differences.toml` lists the ones that are intended.
"""

import json
import os
import subprocess
import sys
import tomllib
from collections.abc import Sequence
from pathlib import Path
from typing import NamedTuple

import pytest

from tests.releases.history import NAMES, RELEASES, SINCE_0_6, release
from tests.samples import fuzzed

HERE = Path(__file__).parent
COMMITS = RELEASES[-2:]
DIFFERENCES = tomllib.loads((HERE / "differences.toml").read_text())


class Suite(NamedTuple):
    paths: tuple[str, ...]
    """Folders and files in a release's tests/. An earlier release has only some of them."""
    passes_min: int
    also_slow: Sequence[str] = ()
    """The releases whose slow tests run too. From 0.6.0 on, most tests are marked as slow."""
    options: tuple[str, ...] = ()


SUITES = {
    "workflows": Suite(("workflows", "unit/testing/test_kit.py", "unit/testing/test_troubles.py"), 1_000, SINCE_0_6),
    "agents": Suite(("integrations/agents",), 50, COMMITS),
    "outbox": Suite(("integrations/outbox",), 30, SINCE_0_6),
    "projects": Suite(
        ("processes/test_readme.py", "processes/test_tutorial.py", "integrations/test_django_project.py"),
        3,
        COMMITS,
        ("-k", "readme_s_sample or test_tutorial or guides_commands"),
    ),
}
"""The samples of the guides are in workflows/test_document.py, and those that need real processes in "projects"."""

IGNORED = (
    # They reach the internals through other modules, or read the release's own source.
    "test_goldens.py test_language_versions.py test_listed_operations.py test_parts.py test_slices.py test_typing.py "
    # Generators, large inputs and the chat's web server take minutes.
    "test_any_source.py test_random_* test_generated_language.py differential test_freed_memory.py test_histories.py "
    "test_large_values.py test_long_histories.py test_task_permit_laws.py test_chat_example.py "
    # So do the outbox's database servers and partitions.
    "outbox/test_postgres.py outbox/test_partitions.py"
).split()


def run(folder, arguments, file):
    """Runs pytest in the folder with this checkout's `konik`. Returns each test's error, or None if it has passed."""
    command = [sys.executable, "-m", "pytest", "-q", "--tb=short", "--continue-on-collection-errors"]
    plugins = ["-p", "public_tests", "-p", "no:cacheprovider"]
    environment = os.environ | {"PYTHONPATH": str(HERE), "KONIK_OUTCOMES": str(file)}
    done = subprocess.run([*command, *plugins, *arguments], cwd=folder, env=environment, capture_output=True, text=True)
    assert done.returncode in (pytest.ExitCode.OK, pytest.ExitCode.TESTS_FAILED), done.stdout + done.stderr
    assert file.exists(), done.stdout + done.stderr
    return {test.removeprefix("tests/"): error for test, error in map(json.loads, file.read_text().splitlines())}


def surprises(outcomes, listed):
    """Yields each failure that is not listed, and each entry whose tests do not all fail."""

    def covers(entry, test):
        return test.startswith(entry) if "[" in entry else test.partition("[")[0] == entry

    for test, error in outcomes.items():
        if error is not None and not any(covers(entry, test) for entry in listed):
            yield f"{test} fails:\n{error}"
    for entry in listed:
        errors = [error for test, error in outcomes.items() if covers(entry, test)]
        if not errors or None in errors:
            yield f"{entry} is listed in differences.toml, but passes or does not run. Remove it, or name its cases."


def listed(commit, paths=("",)):
    return [test for each in DIFFERENCES.get(NAMES[commit], ()) for test in each["tests"] if test.startswith(paths)]


@pytest.mark.slow
@pytest.mark.parametrize("name", SUITES)
@pytest.mark.parametrize(
    ("commit", "cases"), [(COMMITS[-1], "first"), *fuzzed(*((each, "all") for each in COMMITS))], ids=NAMES.get
)
def test_the_tests_of_a_release_pass_except_for_the_listed_differences(commit, cases, name, tmp_path):
    source, suite = release(commit).source, SUITES[name]
    paths = [f"tests/{path}" for path in suite.paths if (source / "tests" / path).exists()]
    ignored = [f"--ignore-glob=*/{each}" for each in IGNORED]
    if cases == "first":
        ignored += ["--first-cases", *(f"--all-cases-of=tests/{test.partition('[')[0]}" for test in listed(commit))]
    markers = ["-m", "not fuzz" if commit in SINCE_0_6 else "not soak"] if commit in suite.also_slow else []
    outcomes = run(source, [*paths, *markers, *suite.options, *ignored], tmp_path / "outcomes")
    if found := list(surprises(outcomes, listed(commit, suite.paths))):
        pytest.fail("\n\n".join([f"In {source}/tests:", *found]), pytrace=False)
    assert list(outcomes.values()).count(None) >= suite.passes_min


def test_every_difference_has_a_reason_and_belongs_to_a_suite_of_the_last_two_releases():
    assert DIFFERENCES.keys() <= {NAMES[commit] for commit in COMMITS}
    assert all(each["reason"] for entries in DIFFERENCES.values() for each in entries)
    for commit in COMMITS:
        assert listed(commit) == listed(commit, tuple(path for suite in SUITES.values() for path in suite.paths))


def test_an_unlisted_failure_and_a_difference_that_no_longer_occurs_are_both_reported():
    outcomes = {
        "good": None,
        "new": "error",
        "known[1]": "error",
        "fixed": None,
        "partly[1]": "error",
        "partly[2]": None,
    }
    found = surprises(outcomes, ["known", "fixed", "partly", "partly[1", "absent"])
    assert [each.split()[0] for each in found] == ["new", "fixed", "partly", "absent"]


OLD_TESTS = """
import pytest
from konik.sdk.moved import helper

@pytest.fixture
def state():
    return helper()

def test_private(state): ...

def test_wording():
    with pytest.raises(ValueError, match="earlier words"):
        raise ValueError("later words")

def test_class():
    with pytest.raises(ValueError):
        raise TypeError
"""


@pytest.mark.slow
def test_private_names_and_wording_may_change_but_public_names_and_classes_may_not(tmp_path, monkeypatch):
    monkeypatch.setenv("PYTEST_DISABLE_PLUGIN_AUTOLOAD", "1")
    (tmp_path / "tests").mkdir()
    (tmp_path / "tests" / "test_a.py").write_text(OLD_TESTS)
    (tmp_path / "tests" / "test_b.py").write_text("from konik.sdk import removed")
    outcomes = run(tmp_path, ["--import-mode=importlib"], tmp_path / "outcomes")
    has_passed = {test: error is None for test, error in outcomes.items()}
    assert has_passed == {"test_a.py::test_wording": True, "test_a.py::test_class": False, "test_b.py": False}
