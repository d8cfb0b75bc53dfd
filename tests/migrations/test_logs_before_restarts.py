"""A log line before `restart` can affect its arguments only by raising an exception that the workflow catches."""

from math import inf

import pytest

from tests.migrations import scripts
from tests.migrations.cluster import KEY, MOVE
from tests.migrations.comparison import Case, Version, replayed
from tests.migrations.edits import Edit
from tests.migrations.programs import HEADER
from tests.samples import sample

FLOW = """\
@workflow
def flow(key: str, total: int = 0) -> None:
    if total == 0:
        try:
            {inside}
            total = 1
        except IndexError:
            total = 2
        {outside}
        restart(key, total)
    stage = 1
    paid.wait(key)
    note(str(total))
"""


@pytest.mark.parametrize(
    ("inside", "outside", "result"),
    sample(
        [
            ("logging.info('at %s', key[9])", "", "moved with consent"),
            ("logging.info(f'at {key[9]}')", "", "moved with consent"),
            ("logging.info('started')", "", "moved"),
            ("", "logging.info('at %s', key[0])", "moved"),
            ("", "logging.info(f'at {key[0]}')", "moved"),
        ],
        every=2,
    ),
)
def test_a_computed_log_line_needs_a_consent_only_inside_try(inside, outside, result):
    old = Version(HEADER + FLOW.format(inside="", outside=""))
    new = Version(HEADER + FLOW.format(inside=inside, outside=outside), frozenset([Edit(1, "add_logging", inf)]))
    comparison = replayed(Case((old, new), ((60, MOVE),)), [KEY], scripts.close)
    assert [violation for _, violation in comparison.failures] == []
    assert comparison.counts[result] == 1


def test_a_new_optional_parameter_of_a_compensation_needs_no_consent():
    source = FLOW.format(inside="undo(refund, len(key))", outside="")
    old, new = (f"{HEADER}@task\ndef refund(amount: int{it}) -> None: pass\n{source}" for it in ("", ", fee: int = 0"))
    comparison = replayed(Case((Version(old), Version(new)), ((60, MOVE),)), [KEY], scripts.close)
    assert (comparison.failures, comparison.counts["moved"]) == ([], 1)
