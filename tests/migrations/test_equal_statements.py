"""An edit of one of two equal statements is neither an added step nor a removed one."""

import pytest

from tests.migrations import scripts
from tests.migrations.cluster import KEY, MOVE
from tests.migrations.comparison import Case, replayed
from tests.migrations.written_cases import moved, version

QUEUED = "total = slow.options(queue='gpu')(1)"


@pytest.mark.parametrize("order", [list, reversed])
@pytest.mark.parametrize(
    ("statement", "edited"),
    [
        (QUEUED, QUEUED.replace("1", "2")),
        (QUEUED, QUEUED.replace("slow", "compute")),
        ("paid.wait(key)", "paid.wait('other')"),
        ("paid.wait(key)", "own.wait(key)"),
    ],
)
def test_an_open_step_is_replaced(statement, edited, order):
    moved((version(f"{each}\n{statement}", "") for each in order([statement, edited])), (60, MOVE), (120, "serve"))


@pytest.mark.parametrize("numbers", [(1, 2), (2, 1)])
def test_a_past_call_has_other_arguments(numbers):
    bodies = (f"total = compute({each})\npaid.wait(key)\nnote(str(total))\ntotal = compute(1)" for each in numbers)
    comparison = replayed(Case(tuple(version(each, "") for each in bodies), ((60, MOVE),)), [KEY], scripts.close)
    assert [violation for _, violation in comparison.failures] == []
    assert comparison.counts["moved with consent"] == 1
    assert [each.task for each in comparison.cluster.calls] == ["compute", "note", "compute"]
