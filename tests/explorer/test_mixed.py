"""The laws of a run hold where repairs meet holds and restarts."""

import pytest

from tests.explorer.failure_holds import Holding
from tests.explorer.mixed import Mixed
from tests.explorer.test_explorer import require_no_violation


@pytest.mark.thorough
def test_the_laws_hold_for_repairs_of_runs_that_hold_failures_and_restart():
    require_no_violation([Mixed(range(100), Holding, size=4, length=14, walks=6)])
