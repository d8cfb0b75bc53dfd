"""The oracle tells equal commands apart, and knows which calls a consent repeats."""

import pytest

from tests.migrations import laws, scripts
from tests.migrations.cluster import KEY, MOVE
from tests.migrations.comparison import Case, replayed
from tests.migrations.written_cases import version


def test_the_twin_gets_a_rewind_whose_repetition_was_refused():
    versions = tuple(version(f"slow(1)\ncompute({each})", "") for each in (1, 2))
    script = (60, "rewind", "slow"), (60, "rewind", "slow"), (90, MOVE)
    comparison = replayed(Case(versions, script), [KEY], scripts.close)
    assert [violation for _, violation in comparison.failures] == []
    assert [status == "OK" for _, status in comparison.cluster.answers] == [True, False]
    assert comparison.counts["moved"] == 1
    assert not any(each.startswith("have no twin") for each in comparison.counts)


def moved_after_cleanup(old, new, cleanup):
    versions = tuple(version(f"try:\n    {each}\nfinally:\n    {cleanup}", "") for each in (old, new))
    comparison = replayed(Case(versions, ((60, "crash"), (90, "report"), (120, MOVE))), [KEY], scripts.close)
    assert comparison.counts["moved with consent"] == 1
    return [violation.rule for _, violation in comparison.failures]


@pytest.mark.parametrize(
    ("old", "new", "cleanup"),
    [
        ("slow(1)", "pass", "note(key)"),
        ("key = key[9]", "pass", "note(key)"),
        ("slow(1)", "note(key * slow(1))", "slow(2)"),
    ],
)
def test_a_cleanup_runs_again_with_its_consent(old, new, cleanup):
    assert moved_after_cleanup(old, new, cleanup) == []


@pytest.mark.parametrize(("new", "cleanup"), [("pass", "note(key)"), ("slow(3)", "slow(2)")])
def test_the_consent_for_a_cleanup_covers_no_other_call(new, cleanup, monkeypatch):
    check = laws.at_the_move
    monkeypatch.setattr(laws, "at_the_move", lambda *given: check(*given[:-1], ["cleanup:slow"]))
    assert moved_after_cleanup("slow(1)", new, cleanup) == ["law 12: a seen call keeps its key"]
