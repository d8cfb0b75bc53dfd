"""The laws of a run hold across a restart."""

import pytest

from tests.explorer.clusters import TwoPartitions
from tests.explorer.restarts import Restarting
from tests.explorer.test_explorer import require_no_violation


def test_the_laws_hold_across_a_restart_in_a_sample():
    require_no_violation([Restarting(1, 2, stride=13), Restarting(2, 1, stride=101)])


@pytest.mark.thorough
@pytest.mark.parametrize(
    "part",
    [Restarting(2, 2, stride=31), Restarting(1, 2, TwoPartitions, stride=7)],
    ids=lambda part: part.name,
)
def test_the_laws_hold_across_a_restart(part):
    require_no_violation([part])
