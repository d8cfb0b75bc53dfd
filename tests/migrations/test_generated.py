"""A run that moves without consent ends like a run that began on the new code. See `comparison.py` for the rules."""

import pytest

from konik.statemachine.programs.language import LANGUAGES
from tests.campaigns import FIRST_SEED, IS_SAMPLE, sized
from tests.migrations import campaigns

FAILURES_SHOWN_MAX = 3
FEATURES = (
    *("that must move", "with a task in flight", "with branches or handlers", "with a live child", "paused"),
    *(
        "rescued",
        "after a failure",
        "held",
        "restarted",
        "with an assigned variable",
        "aborted",
        *(f"from version {each}" for each in LANGUAGES[:-1]),
        "for the second time",
    ),
)


def checked(*arguments):
    found = campaigns.run(*arguments)
    print(found)
    if found.failures:
        shown = found.kinds()[:FAILURES_SHOWN_MAX]
        pytest.fail("\n\n".join(each.shrunk().described() for each in shown), pytrace=False)
    return found.counts


def test_a_sample_of_runs_moves_rightly():
    counts = checked([3])
    assert counts["cases"] > counts["moved"] > counts["moved that must move"] > 0


@pytest.mark.thorough
def test_many_runs_move_rightly(capsys):
    """A sample is a stretch of the whole campaign's seeds. It is too short to have every feature."""
    first, cases = sized((FIRST_SEED % 100, 1_500), (0, 20_000))
    with capsys.disabled():
        counts = checked(range(*campaigns.SEEDS)[first:], 2, cases)
    assert counts["cases"] >= cases and counts["moved"]
    if not IS_SAMPLE:
        assert [it for it in (*campaigns.VERDICTS, *(f"moved {name}" for name in FEATURES)) if not counts[it]] == []
