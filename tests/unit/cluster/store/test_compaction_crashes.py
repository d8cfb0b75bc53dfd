"""A process that is killed before any step of a compaction leaves the state of its last checkpoint, and no copy."""

import signal
import sys
from itertools import count

import pytest

from konik.cluster.store.compaction import compacting_directory
from tests.processes.fork_server import FIRST_NODE, fork_server, run_forked

PROGRAM = """
import os, signal, sys
from pathlib import Path
from konik.cluster.store import compaction
from konik.cluster.store.image import Image
from tests.unit.cluster.store.conftest import Bench

bench, steps_left = Bench(Path(sys.argv[1])), int(sys.argv[2])
store = bench.store()
store.write({b"t%04d" % number: b"x" * 1000 for number in range(1000)})
bench.checkpoint(store, 1)
store.write({b"t%04d" % number: None for number in range(300, 1000)})
bench.checkpoint(store, 2)

def count_steps(owner, name):
    real = getattr(owner, name)
    def step(*arguments):
        global steps_left
        if (steps_left := steps_left - 1) < 0:
            print(name, flush=True)
            os.kill(os.getpid(), signal.SIGKILL)
        return real(*arguments)
    setattr(owner, name, step)

compaction.SLICE_RECORDS_MAX = 100
count_steps(compaction.Compaction, "_repeat")
count_steps(os, "replace")
count_steps(compaction, "sync_directory")
count_steps(Image, "reopen")
count_steps(Image, "write")
count_steps(compaction, "remove_unfinished")
running = compaction.Compaction(store, bench.thread, sys.exit)
while running.phase is not compaction.Phase.COPYING or not running.keys_read:
    bench.turn()
store.put(b"t0000", b"changed")
bench.checkpoint(store, 3)
assert running.phase is compaction.Phase.DONE
"""


@pytest.mark.slow
def test_a_kill_before_each_step(bench):
    killed_before = set()
    for steps in count():
        command = [sys.executable, "-c", PROGRAM, str(bench.directory / str(steps)), str(steps)]
        done = run_forked(command, server=fork_server(FIRST_NODE))
        assert done.returncode in (0, -signal.SIGKILL), done.stderr
        store = bench.store(f"{steps}/state.lmdb")
        expected = {b"t%04d" % number: b"x" * 1000 for number in range(300)}
        if done.returncode == 0 or "write" in killed_before:
            expected[b"t0000"] = b"changed"
        assert dict(store.scan(b"t", b"u")) == expected and store.recount() == store.checkpoint.hash
        assert not compacting_directory(store.image.path).exists()
        if done.returncode == 0:
            break
        killed_before.add(done.stdout.strip())
    assert killed_before == {"_repeat", "replace", "sync_directory", "reopen", "write", "remove_unfinished"}
