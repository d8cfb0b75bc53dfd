"""A run that moves without consent ends like a run that began on the new code. See `comparison.py` for the rules."""

import pytest

from konik.statemachine.programs.language import LANGUAGES
from tests.campaigns import FIRST_SEED, sized
from tests.migrations import campaigns

STATES = (
    *("must move", "call not granted", "call queued", "call running", "call between retries", "block not granted"),
    *("open form", "branches or handlers", "live child", "restarted", "paused", "failed", "held", "second move"),
    *(f"after {each}" for each in ("assign", "rescue", "rewind", "abort")),
    *(f"from version {each}" for each in LANGUAGES[:-1]),
)


@pytest.mark.thorough
def test_many_runs_move_rightly(capsys):
    """A sample is too short to have every state."""
    cases = sized(1_500, 20_000)
    with capsys.disabled():
        print(found := campaigns.run(range(FIRST_SEED, FIRST_SEED + cases), 2, cases))
    found.require_no_failure()
    moved = {label for label, _, moves in found.shares if moves}
    assert [each for each in sized(["any"], STATES) if f"state: {each}" not in moved] == []


@pytest.mark.thorough
@pytest.mark.parametrize("seed", [367746, 367774], ids=["packed value with a cell", "strict rate before an upgrade"])
def test_the_oracle_judges_a_rare_case_rightly(seed):
    campaigns.check_seed(seed).require_no_failure()
