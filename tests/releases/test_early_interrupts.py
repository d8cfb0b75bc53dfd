"""In 0.4.0, the handler of an interrupt that was sent before the run starts after the first branch of a `first`."""

import gzip
import os
import shutil
import subprocess

import pytest

from tests.releases.differences import assert_same_bytes
from tests.releases.histories import RECORDING
from tests.releases.history import release
from tests.releases.recording import replay
from tests.releases.recording.early_interrupts import assigned, looked_up, seen_key


@pytest.mark.parametrize(("event", "rival"), [(assigned, "task"), (assigned, "wait"), (looked_up, "task")])
def test_a_later_branch_still_sees_the_assignment(event, rival):
    assert seen_key(event, rival) == "new"


def test_a_wait_begins_before_a_handler_that_could_make_it_lose():
    assert seen_key(looked_up, "wait") == "old"


@pytest.mark.slow
def test_version_4_writes_the_bytes_of_the_release(tmp_path):
    python, program = release("a70f04fc").python, shutil.copy(RECORDING / "early_interrupts.py", tmp_path)
    environment = os.environ | {"KONIK_HISTORIES": "inputs", "PYTHONPATH": str(RECORDING)}
    subprocess.run([python, "-m", "pytest", "-p", "entries", program], cwd=tmp_path, env=environment, check=True)
    subprocess.run([python, "-P", replay.__file__, "inputs", "outcomes", "200"], cwd=tmp_path, check=True)
    with gzip.open(tmp_path / "outcomes") as file:
        assert_same_bytes(replay.read(file), 20)
