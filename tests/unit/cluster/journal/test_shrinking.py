"""Shrinking the log's file returns the space of the entries that were cut, and keeps all others."""

import os
import signal
import sys

import pytest

from konik.cluster.journal import environment
from tests.processes.fork_server import FIRST_NODE, fork_server, run_forked
from tests.unit.cluster.journal.journals import STATE, WRITTEN, entries, path, running, stored, write_and_shrink

__all__ = ["path"]


KILLED = """
import os, signal, sys
from pathlib import Path
from konik.cluster.journal import environment
from tests.unit.cluster.journal.journals import running, write_and_shrink

with running(Path(sys.argv[1])) as (journal, loop):
    owner = os if hasattr(os, sys.argv[2]) else environment
    setattr(owner, sys.argv[2], lambda *_: os.kill(os.getpid(), signal.SIGKILL))
    write_and_shrink(journal, loop)
"""


def size(path):
    return (path / "data.mdb").stat().st_size


def test_the_log_continues_in_a_smaller_file(path):
    with running(path, cut_entries_max=7) as (journal, loop):
        write_and_shrink(journal, loop)
        assert size(path) < 200_000 and (path / "data.mdb").stat().st_mode & 0o077 == 0
        journal.write(2, STATE, entries(101, 101))
        loop.until_synced(2)
    assert stored(path) == (STATE, [*WRITTEN[90:], *entries(101, 101)]) and loop.errors.empty()


def test_a_copy_that_cannot_be_written_changes_nothing(path, monkeypatch):
    with running(path) as (journal, loop):
        monkeypatch.setattr(os, "fsync", lambda _: os.stat(path / "missing"))
        write_and_shrink(journal, loop)
        assert size(path) > 1_000_000 and not (path / environment.COPY_FILE).exists()
    assert stored(path) == (STATE, list(WRITTEN[90:])) and loop.errors.empty()


@pytest.mark.slow
@pytest.mark.parametrize("step", ["fsync", "replace", "sync_directory", "open_environment"])
def test_a_kill_before_each_step(path, step):
    done = run_forked([sys.executable, "-c", KILLED, path, step], server=fork_server(FIRST_NODE))
    assert done.returncode == -signal.SIGKILL, done.stderr
    assert stored(path) == (STATE, list(WRITTEN[90:])) and not (path / environment.COPY_FILE).exists()
