"""Detects a child process that hangs.

As for a node's liveness probe, a process lives while its event loop runs, even without a leader or with a full disk.
The loop shows that with heartbeats. Their absence proves nothing, because the process may be opening a large state, or
waiting for a core or the disk. A check therefore counts against a process only if the kernel reports it as idle too.

Checks are counted instead of seconds, so that a pause of the supervisor or of the machine does not count.
"""

import asyncio
import socket
from contextlib import suppress
from pathlib import Path
from typing import Final, NamedTuple

HEARTBEAT_SECONDS: Final = 1.0

CHECK_SECONDS: Final = 2.0
"""A process is checked whenever it has sent no heartbeat for this long."""

IDLE_CHECKS_MAX: Final = 30
"""With `CHECK_SECONDS` this makes 60 s, which is also how long the chart's liveness probe waits for a node."""

_IDLE_TICKS_MAX: Final = {"S": 10, "T": 0}
"""The states of an idle thread, and the CPU time that its process may use between two checks, in ticks of 10 ms.

Sleeping threads (S) that wait for a deadlocked GIL keep waking up. A stopped process (T) that gets any CPU time is only
being throttled. A thread that waits for a core (R), the disk (D) or a debugger (t) is never idle.
"""


class Activity(NamedTuple):
    """What the kernel reports about the threads of a process."""

    states: str
    """One letter for each thread."""
    cpu_ticks: int


async def send_heartbeats(supervisor: socket.socket) -> None:
    """Runs in the child's event loop until it is cancelled."""
    while True:
        with suppress(OSError):  # The buffer is full because the supervisor is paused, or the supervisor has died.
            supervisor.send(b".", socket.MSG_DONTWAIT)
        await asyncio.sleep(HEARTBEAT_SECONDS)


async def hangs(child: socket.socket, pid: int) -> bool:
    """Reads the child's heartbeats. Returns True as soon as it hangs, and False when it has closed its socket."""
    loop, watchdog = asyncio.get_running_loop(), Watchdog()
    while not watchdog.has_expired:
        try:
            async with asyncio.timeout(CHECK_SECONDS):
                if not await loop.sock_recv(child, 4096):
                    return False
            watchdog = Watchdog()
        except TimeoutError:
            watchdog.on_check(activity_of(pid))
    return True


class Watchdog:
    """Counts the checks that have found a process idle since its last heartbeat."""

    def __init__(self) -> None:
        self._idle_checks = 0
        self._cpu_ticks = 0

    @property
    def has_expired(self) -> bool:
        return self._idle_checks >= IDLE_CHECKS_MAX

    def on_check(self, activity: Activity | None) -> None:
        """Activity does not reset the count, because a check can meet a thread that has only woken up for the GIL."""
        if activity is not None:
            used, self._cpu_ticks = activity.cpu_ticks - self._cpu_ticks, activity.cpu_ticks
            if all(state in _IDLE_TICKS_MAX and used <= _IDLE_TICKS_MAX[state] for state in activity.states):
                self._idle_checks += 1


def activity_of(pid: int) -> Activity | None:
    """Returns None if a thread has just exited, or if the system has no /proc."""
    try:
        stats = [(thread / "stat").read_bytes() for thread in Path(f"/proc/{pid}/task").iterdir()]
    except OSError:
        return None
    threads = [stat.rpartition(b")")[2].split() for stat in stats]  # The fields from the third on; see proc(5).
    states = b"".join(fields[0] for fields in threads).decode()
    return Activity(states, sum(int(fields[11]) + int(fields[12]) for fields in threads))
