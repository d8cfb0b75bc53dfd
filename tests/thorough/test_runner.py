"""A part is skipped only if it has passed on exactly this source."""

import subprocess
from pathlib import Path

import pytest

from tests.thorough.parts import Lane, Part
from tests.thorough.runner import RECORDS, Runner


@pytest.fixture
def root(tmp_path: Path) -> Path:
    git(tmp_path, "init")
    (tmp_path / ".gitignore").write_text(f"{RECORDS}\n*.ignored\n")
    commit(tmp_path)
    return tmp_path


def git(root: Path, *arguments: str) -> None:
    author = ("-c", "user.name=Test", "-c", "user.email=test@example.org")
    subprocess.run(["git", *author, *arguments], cwd=root, check=True, capture_output=True)


def commit(root: Path) -> None:
    git(root, "add", "--all")
    git(root, "commit", "--allow-empty", "--no-verify", "--no-gpg-sign", "--message=change")


def part(name: str, script: str = "true", lane: Lane = Lane.ALONE) -> Part:
    return Part(name, "", lane, ("sh", "-c", script))


def results(root: Path, *parts: Part, skips_passed: bool = True) -> list[str]:
    runner = Runner(root, parts, skips_passed=skips_passed)
    has_passed = runner.run(parts)
    found = [outcome.result for outcome in runner.outcomes.values()]
    assert has_passed == ("FAILED" not in found)
    return found


def test_a_second_run_repeats_only_the_parts_that_have_failed(root: Path) -> None:
    parts = part("bad", "echo >> bad.ignored; false"), part("good", "echo >> good.ignored")
    assert results(root, *parts) == ["FAILED", "passed"]
    assert results(root, *parts) == ["FAILED", "passed (earlier)"]
    assert [(root / f"{name}.ignored").read_text() for name in ("bad", "good")] == ["\n\n", "\n"]


def test_a_new_commit_runs_every_part_again(root: Path) -> None:
    results(root, part("a"))
    commit(root)
    assert results(root, part("a")) == ["passed"]


def test_nothing_is_skipped_or_recorded_while_the_tree_has_changes(root: Path) -> None:
    results(root, part("a"))
    (root / "new.py").touch()
    assert results(root, part("a"), part("b")) == ["passed", "passed"]
    (root / "new.py").unlink()
    assert results(root, part("a"), part("b")) == ["passed (earlier)", "passed"]


def test_a_part_is_not_recorded_if_the_tree_changes_while_it_runs(root: Path) -> None:
    results(root, part("a", "touch new.py"))
    (root / "new.py").unlink()
    assert results(root, part("a")) == ["passed"]


def test_a_failure_cancels_an_earlier_pass(root: Path) -> None:
    results(root, part("a"))
    assert results(root, part("a", "false"), skips_passed=False) == ["FAILED"]
    assert results(root, part("a", "false")) == ["FAILED"]


def test_a_part_does_not_inherit_a_smaller_number_of_seeds(root: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("KONIK_SEEDS", "1")
    assert results(root, part("a", 'test -z "$KONIK_SEEDS"')) == ["passed"]


def test_the_waiting_and_the_computing_lane_overlap_after_the_parts_that_run_alone(root: Path) -> None:
    def meets(own: str, other: str) -> str:
        wait = f"for _ in $(seq 600); do test -e {other}.ignored && exit; sleep 0.1; done; false"
        return f"test -e alone.ignored || exit 1; touch {own}.ignored; {wait}"

    waiting, computing = part("w", meets("w", "c"), Lane.WAITING), part("c", meets("c", "w"), Lane.COMPUTING)
    assert results(root, waiting, computing, part("alone", "touch alone.ignored")) == ["passed"] * 3


def test_the_table_has_each_part_and_counts_skipped_tests(root: Path) -> None:
    parts = part("a", "echo 5 passed, 2 skipped, 7 deselected in 1.20s"), part("b", "false")
    runner = Runner(root, parts)
    runner.run(parts)
    rows = [row.split(" | ")[:2] for row in runner.table().splitlines()[2:]]
    assert rows == [["| a", "passed, 2 skipped"], ["| b", "FAILED"]]
