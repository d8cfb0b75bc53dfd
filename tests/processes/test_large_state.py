"""The benchmark of a large state, at a small size."""

import subprocess
import sys
import tempfile
from pathlib import Path

import pytest

from konik.statemachine.storage import keys, tables
from konik.statemachine.storage.encoding import milliseconds
from konik.testing.engine import MemoryView
from scripts.benchmark.loads.large_state import History
from tests.engine import invariants

ROOT = Path(__file__).parents[2]


def test_cloned_runs_make_a_valid_state():
    history, view = History(), MemoryView()
    view.restore({key: value for _ in range(3) for key, value in history.next_round()} | history.rest())
    invariants.check_all(view)
    ends = {run.id.id: milliseconds(run.end_time) for _, run in invariants.objects(view, tables.WF_RUNS)}
    timers = [tables.TIMERS.parse(raw) for _, raw in view.scan(keys.TIMER, keys.after(keys.TIMER))]
    assert (len(set(ends.values())), len(timers)) == (33, 30)
    assert all(ends[each.wf_run_retention.id] == each.subject_created_ms for each in timers)


@pytest.mark.fuzz(minutes=3)
def test_every_target_is_measured():
    options = "--size 5MB --seconds 2 --absence 3 --timeout 90 --unlimited"
    parts = "--only backup replacement continuous absence split"
    with tempfile.TemporaryDirectory(dir="/var/tmp") as on_disk:
        command = [
            sys.executable,
            "-m",
            "scripts.benchmark",
            "state",
            *f"{options} {parts} --directory {on_disk}".split(),
        ]
        result = subprocess.run(command, cwd=ROOT, capture_output=True, text=True, check=False)
    assert "FAILED" not in result.stdout and result.stdout.count("≤") == 11, result.stdout + result.stderr
