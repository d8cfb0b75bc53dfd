"""However the process behind `konik worker --reload` ends, its worker stops, and gets its grace period."""

import os
import select
import signal
import subprocess
import sys
from contextlib import contextmanager, suppress

import pytest

PROGRAM = """
import asyncio, signal, sys, time
from pathlib import Path
from konik.sdk.cli.reloader import run_reloading
from konik.sdk.worker.signals import SIGNALS

async def graceful():
    loop, stopped = asyncio.get_running_loop(), asyncio.Event()
    with SIGNALS.stopping(lambda: loop.call_soon_threadsafe(stopped.set), 60):
        print("working")
        await stopped.wait()
        print("stopping")
        while not Path("release").exists():
            await asyncio.sleep(0.01)
        await asyncio.sleep(0.5)  # A second signal would arrive meanwhile.
        print("finished")

def work():
    if sys.argv[1] == "graceful":
        asyncio.run(graceful())
    signal.signal(signal.SIGTERM, signal.SIG_IGN)
    print("working")
    time.sleep(120)
    print("outlived")

if __name__ == "__main__":
    signal.signal(signal.SIGHUP, signal.SIG_IGN if sys.argv[2:] else signal.SIG_DFL)
    run_reloading(work, [Path()], 60 if sys.argv[1] == "graceful" else 0.2)
"""


@contextmanager
def supervisor(folder, *arguments):
    """Its output ends only when it and all its children have exited."""
    (folder / "program.py").write_text(PROGRAM)
    command = [sys.executable, "-u", "program.py", *arguments]
    with subprocess.Popen(command, cwd=folder, stdout=subprocess.PIPE, text=True, start_new_session=True) as process:
        try:
            assert process.stdout.readline() == "working\n"
            yield process
        finally:
            with suppress(ProcessLookupError):
                os.killpg(process.pid, signal.SIGKILL)


ENDINGS = [
    *((os.kill, name) for name in ("SIGHUP", "SIGTERM", "SIGINT", "SIGUSR1")),
    *((os.killpg, name) for name in ("SIGTERM", "SIGINT")),
]


@pytest.mark.parametrize(
    ("send", "name"), [(os.kill, "SIGKILL"), *(pytest.param(*each, marks=pytest.mark.slow) for each in ENDINGS)]
)
def test_the_worker_finishes_its_attempts_and_exits(tmp_path, send, name):
    (tmp_path / "release").touch()
    with supervisor(tmp_path, "graceful") as process:
        send(process.pid, signal.Signals[name])
        assert process.communicate(timeout=30)[0].split() == ["stopping", "finished"]


@pytest.mark.slow
def test_killing_the_supervisor_while_it_waits_does_not_cut_the_grace_period_short(tmp_path):
    with supervisor(tmp_path, "graceful") as process:
        process.terminate()
        assert process.stdout.readline() == "stopping\n"
        process.kill()
        (tmp_path / "release").touch()
        assert process.communicate(timeout=30)[0] == "finished\n"


@pytest.mark.slow
@pytest.mark.parametrize("name", ["SIGTERM", "SIGKILL"])
def test_a_worker_that_ignores_sigterm_is_killed(tmp_path, name):
    with supervisor(tmp_path, "stubborn") as process:
        process.send_signal(signal.Signals[name])
        assert process.communicate(timeout=30)[0] == ""


@pytest.mark.slow
def test_under_nohup_it_outlasts_sighup_and_still_restarts(tmp_path):
    (tmp_path / "release").touch()
    with supervisor(tmp_path, "graceful", "nohup") as process:
        os.killpg(process.pid, signal.SIGHUP)
        (tmp_path / "changed.py").touch()
        assert [process.stdout.readline().strip() for _ in range(3)] == ["stopping", "finished", "working"]


@pytest.mark.slow
def test_renaming_a_folder_with_python_files_restarts_the_worker(tmp_path):
    (tmp_path / "release").touch()
    (tmp_path / "shop").mkdir()
    (tmp_path / "shop" / "orders.py").touch()
    with supervisor(tmp_path, "graceful") as process:
        (tmp_path / "shop").rename(tmp_path / "store")
        assert select.select([process.stdout], [], [], 10)[0], "the worker still runs the old code"
        assert [process.stdout.readline().strip() for _ in range(3)] == ["stopping", "finished", "working"]
