"""Workflows of other tests that together use most kinds of steps and edges."""

from tests.workflows.test_ending_and_timing import limits, order
from tests.workflows.test_semantics import at_last, matched, sorted_out
from tests.workflows.test_side_by_side import deliver
from tests.workflows.test_waiting import insists

WORKFLOWS = at_last, matched, sorted_out, insists, deliver, order, limits
