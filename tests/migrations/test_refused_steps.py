"""A deadline has kept a step from starting, and the new code has another kind of step there."""

import pytest

from tests.migrations import scripts
from tests.migrations.cluster import KEY, MOVE
from tests.migrations.comparison import Case, Version, replayed
from tests.migrations.written_cases import DEFINED, guarded, version
from tests.samples import sample

LATE = """\
with timeout(timedelta(minutes=2)):
    own.wait(key)
    {}"""
SCRIPT = (30, "pause"), (60, "interrupt", "own", "first"), (180, "resume"), (180, MOVE)


@pytest.mark.parametrize(
    "new", sample(["paid.wait(key)", "child(key)", "for each in parallel(range(2)): slow(1)"], every=3)
)
@pytest.mark.parametrize(
    ("clause", "options"),
    [("", ""), ("", "hold_failures=timedelta(hours=1)"), ("except TimeoutError: paid.wait(key)", "")],
)
def test_a_step_that_has_not_started_can_become_one_of_another_kind(new, clause, options):
    sources = (version(guarded(LATE.format(each), clause), options).source for each in ("note(key)", new))
    versions = tuple(Version(each.replace("@workflow", DEFINED)) for each in sources)
    comparison = replayed(Case(versions, SCRIPT), [KEY], scripts.close)
    assert [violation for _, violation in comparison.failures] == []
    assert comparison.counts["moved"] == 1
