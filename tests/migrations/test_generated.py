"""A run that moves without consent ends like a run that began on the new code. See `comparison.py` for the rules."""

import pytest

from konik.statemachine.programs.language import LANGUAGES
from tests.fuzzing import FIRST_SEED
from tests.migrations import campaigns, edits, programs
from tests.samples import fuzzed

STATES = (
    *("must move", "call not granted", "call queued", "call running", "call between retries", "block not granted"),
    *("open form", "branches or handlers", "live child", "restarted", "paused", "failed", "held", "second move"),
    *(f"after {each}" for each in ("assign", "rescue", "rewind", "abort")),
    *(f"from version {each}" for each in LANGUAGES[:-1]),
)
CASES_MAX = 20_000
"""Fewer cases do not have every state."""


@pytest.mark.slow
@pytest.mark.parametrize("cases", [20, *fuzzed(1_000), pytest.param(CASES_MAX, marks=pytest.mark.fuzz(minutes=30))])
def test_many_runs_move_rightly(cases):
    print(found := campaigns.run(range(FIRST_SEED, FIRST_SEED + cases), 1, cases))
    found.require_no_failure()
    moved = {label for label, _, moves in found.shares if moves}
    assert [each for each in (STATES if cases == CASES_MAX else ["any"]) if f"state: {each}" not in moved] == []


RARE = {
    "packed value with a cell": 367746,
    "strict rate before an upgrade": 367774,
    "many temporaries in many blocks": 368209,
    "error of a branch that has lost": 368146,
    "retry in another queue": 368355,
    "twin that ends before a set": 368377,
    "two calls that get one limit": 368496,
    "rewind of a running task before finally": 100651100,
    "condition that has waited since version 4": 754940109,
}
LATER_OPTIONS = "guest title show initial exclude distinct notify escalate due comments"
LATER_EDITS = ("reassign(", "stage(", "Request(by_starter)", *(f"ask({each})" for each in LATER_OPTIONS.split()))
"""The seeds of `RARE` draw their cases only without these, and without sign-offs and votes."""


@pytest.mark.slow
@pytest.mark.parametrize("name", RARE)
def test_a_rare_case_moves_rightly(name, monkeypatch):
    monkeypatch.setattr(edits, "KINDS", {k: each for k, each in edits.KINDS.items() if not k.startswith(LATER_EDITS)})
    monkeypatch.setitem(programs.SIMPLE, programs.Author.sign_off, 0)
    monkeypatch.setitem(programs.SIMPLE, programs.Author.votes, 0)
    campaigns.check_seed(RARE[name]).require_no_failure()
