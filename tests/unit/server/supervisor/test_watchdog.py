import asyncio
import os
import signal
import socket
import sys

import pytest

from konik.cluster.config import load
from konik.server.supervisor import watchdog
from konik.server.supervisor.child import Child
from konik.server.supervisor.watchdog import IDLE_CHECKS_MAX, Activity, Watchdog, activity_of

on_linux = pytest.mark.skipif(sys.platform != "linux", reason="only Linux reports the states of threads")

STOPS = "import os, signal; os.kill(os.getpid(), signal.SIGSTOP)"
DEADLOCKS = "import _thread; lock = _thread.allocate_lock(); lock.acquire(); lock.acquire()"


def expires(activities) -> bool:
    watching = Watchdog()
    for activity in activities:
        watching.on_check(activity)
    return watching.has_expired


@pytest.mark.parametrize(
    ("states", "ticks_per_check", "is_hung"),
    [
        pytest.param("SS", 0, True, id="deadlocked"),
        pytest.param("SS", 3, True, id="waiting for a deadlocked GIL"),
        pytest.param("TT", 0, True, id="stopped"),
        pytest.param("TT", 1, False, id="throttled with signals"),
        pytest.param("SR", 0, False, id="waiting for a core"),
        pytest.param("SD", 0, False, id="waiting for the disk"),
        pytest.param("SS", 50, False, id="working between the checks"),
    ],
)
def test_only_an_idle_process_hangs(states, ticks_per_check, is_hung):
    activities = [Activity(states, check * ticks_per_check) for check in range(3 * IDLE_CHECKS_MAX)]
    assert not expires(activities[: IDLE_CHECKS_MAX - 1])
    assert expires(activities) == is_hung


def test_no_process_hangs_without_a_report_of_the_kernel():
    assert not expires([None] * 3 * IDLE_CHECKS_MAX)


@on_linux
def test_a_process_that_runs_is_not_idle():
    activity = activity_of(os.getpid())
    assert "R" in activity.states and activity.cpu_ticks > 0


@pytest.mark.asyncio
async def test_each_heartbeat_starts_the_count_again(monkeypatch):
    ours, theirs = socket.socketpair()
    checks = []

    def idle_but_alive(pid: int) -> Activity:
        checks.append(pid)
        if len(checks) == 3 * IDLE_CHECKS_MAX:
            theirs.shutdown(socket.SHUT_WR)
        elif len(checks) % 10 == 0:
            theirs.send(b".")
        return Activity("S", 0)

    monkeypatch.setattr(watchdog, "CHECK_SECONDS", 0.001)
    monkeypatch.setattr(watchdog, "activity_of", idle_but_alive)
    with ours, theirs:
        ours.setblocking(False)
        assert not await watchdog.hangs(ours, 1)


@pytest.mark.asyncio
async def test_a_supervisor_that_reads_no_heartbeats_does_not_block_its_child(monkeypatch):
    monkeypatch.setattr(watchdog, "HEARTBEAT_SECONDS", 0)
    ours, theirs = socket.socketpair()
    with ours, theirs:
        theirs.setsockopt(socket.SOL_SOCKET, socket.SO_SNDBUF, 1)
        sending = asyncio.create_task(watchdog.send_heartbeats(theirs))
        for _ in range(100):
            await asyncio.sleep(0)
        assert sending.cancel() and ours.recv(1)


@on_linux
@pytest.mark.asyncio
@pytest.mark.parametrize("program", [STOPS, DEADLOCKS], ids=["stopped", "deadlocked"])
async def test_a_child_that_hangs_is_killed_and_restarted(tmp_path, monkeypatch, program):
    monkeypatch.setattr(watchdog, "CHECK_SECONDS", 0.001)
    members = {"a": {"peer": "127.0.0.1:3000", "client": "127.0.0.1:2000"}}
    config, codes = load(cluster_id="c", node="a", data_dir=tmp_path, members=members), asyncio.Queue()
    running = Child(1, lambda: config, codes.put_nowait, (sys.executable, "-S", "-c", program))
    try:
        async with asyncio.timeout(60):
            assert [await codes.get(), await codes.get()] == [-signal.SIGKILL] * 2
    finally:
        await running.stop()
