import asyncio
import json
import os
import signal
import sys

import pytest

from konik.cluster import background
from konik.cluster.config import load
from konik.server.supervisor import child, watchdog
from konik.server.supervisor.child import RESTART_SECONDS_MAX, Child, encode_settings, exit_reason, restart_delay

MEMBERS = {"a": {"peer": "[::1]:3000", "client": "localhost:2000"}}

EXITS_WITH_ITS_SETTING = """
import json, os, sys
sys.exit(99 if "KONIK_PARTITIONS" in os.environ else json.loads(sys.stdin.readline())["partitions"])
"""


def test_a_child_gets_the_settings_of_its_supervisor(tmp_path):
    (file := tmp_path / "any.pem").touch()
    listeners = {"web": {"listen": "localhost:2000", "certificate": file, "key": file}}
    config = load(cluster_id="c", node="a", data_dir=tmp_path, members=MEMBERS, listeners=listeners, heartbeat_s="50ms")
    assert dict(load(**json.loads(encode_settings(config)))) == dict(config)


def test_the_restart_delay_doubles_until_a_process_has_run_for_a_while():
    delays = [0.0]
    for _ in range(9):
        delays.append(restart_delay(delays[-1], ran_seconds=1))
    assert delays[1:] == [0.1, 0.2, 0.4, 0.8, 1.6, 3.2, 6.4, 10, 10]
    assert restart_delay(10, ran_seconds=RESTART_SECONDS_MAX + 1) == 0.1


@pytest.mark.asyncio
async def test_a_child_is_restarted_with_the_current_settings_until_it_is_stopped(tmp_path, monkeypatch):
    config, codes = load(cluster_id="c", node="a", data_dir=tmp_path, members=MEMBERS), asyncio.Queue()
    monkeypatch.setattr(child, "RESTART_SECONDS_MIN", 0)
    monkeypatch.setenv("KONIK_PARTITIONS", "7")
    settings = (config.model_copy(update={"partitions": count}) for count in range(1, 1 << 30))
    command = (sys.executable, "-S", "-c", EXITS_WITH_ITS_SETTING)
    running = Child(1, settings.__next__, codes.put_nowait, command)
    assert [await codes.get(), await codes.get()] == [1, 2]
    await running.stop()


async def exit_codes(tmp_path, program, on_exit=lambda code: None):
    """Returns the exit codes of a child's first two processes."""
    config, codes = load(cluster_id="c", node="a", data_dir=tmp_path, members=MEMBERS), asyncio.Queue()
    command = (sys.executable, "-S", "-c", program)
    running = Child(1, lambda: config, lambda code: (codes.put_nowait(code), on_exit(code)), command)
    try:
        async with asyncio.timeout(10):
            return [await codes.get(), await codes.get()]
    finally:
        await running.stop()


@pytest.mark.asyncio
@pytest.mark.skipif(not hasattr(signal, "SIGRTMIN"), reason="needs real-time signals")
async def test_a_child_that_a_signal_without_a_name_has_killed_is_restarted(tmp_path):
    number = signal.SIGRTMIN + 1
    assert await exit_codes(tmp_path, f"import os; os.kill(os.getpid(), {number})") == [-number, -number]
    assert exit_reason(-number) == f"signal {number}" and exit_reason(-9) == "signal SIGKILL"


@pytest.mark.asyncio
async def test_an_error_in_the_supervision_is_reported_and_ends_only_that_process(tmp_path, monkeypatch):
    reported, pids, hangs = [], [], watchdog.hangs
    asyncio.get_running_loop().set_exception_handler(lambda _, context: reported.append(context["exception"]))
    monkeypatch.setattr(background, "RESTART_SECONDS", 0)

    async def fails_once(ours, pid):
        pids.append(pid)
        if len(pids) == 1:
            raise KeyError("a bug")
        os.kill(pid, signal.SIGKILL)
        return await hangs(ours, pid)

    monkeypatch.setattr(watchdog, "hangs", fails_once)
    assert await exit_codes(tmp_path, "import time; time.sleep(60)") == [-9, -9]
    assert [type(error) for error in reported] == [KeyError]
    with pytest.raises(ProcessLookupError):
        os.kill(pids[0], 0)
