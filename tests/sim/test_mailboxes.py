"""No event is lost, delivered twice or overtaken, whatever fails."""

from collections import Counter

import pytest

from konik.statemachine import dedup
from konik.statemachine.commands import events
from tests.samples import fuzzed
from tests.sim.mailboxes import Mailboxes
from tests.sim.nodes import SimulationFailure, run


def test_events_of_starts_and_of_queues_arrive_once_and_in_order(tmp_path):
    assert run(1, 1.5, tmp_path, kind=Mailboxes).mailboxes


@pytest.mark.slow
@pytest.mark.parametrize("seeds", [range(103, 104), *fuzzed(range(100, 106))], ids=str)
def test_events_arrive_once_across_crashes_and_changes_of_leader(seeds, tmp_path):
    counts = Counter()
    for seed in seeds:
        counts += run(seed, 6.0, tmp_path / str(seed), kind=Mailboxes).counts
    assert counts["crashes"] and counts["transfers"]


@pytest.mark.slow
@pytest.mark.parametrize(("module", "safeguard"), [(dedup, "_recall_client"), (events, "repeats_start_event")])
def test_the_simulation_notices_a_missing_safeguard(module, safeguard, tmp_path, monkeypatch):
    monkeypatch.setattr(module, safeguard, lambda *args: None)
    with pytest.raises(SimulationFailure, match="Violation"):
        run(0, 2.0, tmp_path, kind=Mailboxes)
