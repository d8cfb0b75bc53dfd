"""Applies the edits to live runs in the test kit."""

import re
from datetime import timedelta

import pytest

from konik.testing import Cluster
from tests.migrations.cluster import compiled
from tests.samples import sample
from tests.unit.statemachine.moves.rounds.edits import EDITS, Edit

DAY = timedelta(days=1)


def calls_of(first, *later, accept=()):
    """Deploys the second source after 1.5 days, and runs each later one for two days."""
    flows, calls = list(map(compiled, (first, *later))), []
    for each in flows:
        each.function.__globals__["calls"] = calls
    cluster = Cluster(flows[0])
    cluster.start(flows[0], "ada")
    cluster.skip(1.5 * DAY)
    for each in flows[1:]:
        cluster.deploy(each, from_now_on=True, accept=accept)
        cluster.skip(2 * DAY)
    return calls


@pytest.mark.slow
@pytest.mark.parametrize("name", sample([name for name, edit in EDITS.items() if edit.calls is not None], every=6))
def test_a_run_continues_on_the_new_code(name):
    edit = EDITS[name]
    assert calls_of(edit.source(False), edit.source(True), accept=re.findall(r"\w+:\w+", edit.variables)) == edit.calls


def test_a_total_that_has_stopped_growing_survives_a_further_switch():
    rounds = ("total += 1; charge(total)", "charge(total)", "charge(total * 10)")
    texts = (f"total = 0\nwhile True:\n    {each}\n    sleep(DAY)\n" for each in rounds)
    assert calls_of(*(Edit(text).source(True) for text in texts)) == [1, 2, 2, 2, 20, 20]
