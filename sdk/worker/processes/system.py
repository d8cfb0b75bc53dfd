"""What the processes need from the operating system."""

import os
import signal
import sys
from collections import defaultdict
from collections.abc import Iterator
from contextlib import suppress
lazy import resource

assert sys.platform != "win32"

INTERRUPT = signal.SIGUSR1
"""Makes a child raise an exception in its task."""

_PR_SET_PDEATHSIG, _PR_SET_CHILD_SUBREAPER = 1, 36


def kill_tree(pid: int) -> None:
    """Kills the leader of a process group, with that group and its other descendants."""
    kill_descendants(pid)
    with suppress(OSError):
        os.killpg(pid, signal.SIGKILL)


def kill_descendants(pid: int) -> None:
    """Kills the other processes of this leader's group, and all that they or it have started. It needs /proc."""
    below = defaultdict[int, set[int]](set)
    for name in filter(str.isdigit, os.listdir("/proc") if os.path.isdir("/proc") else ()):
        with suppress(OSError, ValueError), open(f"/proc/{name}/stat", "rb", buffering=0) as file:
            _, parent, group, _ = file.read().rpartition(b")")[2].split(maxsplit=3)
            below[int(parent)].add(int(name))
            below[int(group)].add(int(name))
    found = [pid]
    for each in found:
        found += below.pop(each, set()).difference(found)
    for each in found[1:]:
        with suppress(OSError):
            os.kill(each, signal.SIGKILL)


def die_with_parent(is_enabled: bool = True) -> None:
    """Has Linux kill this process when its parent ends."""
    _prctl(_PR_SET_PDEATHSIG, signal.SIGKILL if is_enabled else 0)


def adopt_orphans() -> None:
    """Has Linux give this process its orphaned descendants, which PID 1 would otherwise get."""
    _prctl(_PR_SET_CHILD_SUBREAPER, 1)


def _prctl(option: int, value: int) -> None:
    if sys.platform == "linux":
        with suppress(ImportError):  # Python can be built without it.
            import ctypes

            ctypes.CDLL(None).prctl(option, ctypes.c_ulong(value))


def reap() -> Iterator[tuple[int, int]]:
    """Yields the id and the exit code of every child that has ended, whichever code has started it."""
    with suppress(ChildProcessError):
        while (ended := os.waitpid(-1, os.WNOHANG))[0]:
            yield ended[0], os.waitstatus_to_exitcode(ended[1])


def thread_count() -> int:
    """The threads of this process, including those of native libraries. It is 1 on a system without /proc."""
    return len(os.listdir("/proc/self/task")) if os.path.isdir("/proc/self/task") else 1


def resident_bytes() -> int:
    """The resident memory of this process, or its peak on a system without /proc."""
    try:
        with open("/proc/self/statm", "rb", buffering=0) as file:
            return int(file.read().split()[1]) * os.sysconf("SC_PAGE_SIZE")
    except OSError:
        return resource.getrusage(resource.RUSAGE_SELF).ru_maxrss * (1 if sys.platform == "darwin" else 1024)


def open_descriptors() -> set[int]:
    # The listing includes its own descriptor, which is closed by now.
    return {int(name) for name in os.listdir("/dev/fd") if os.path.exists(f"/dev/fd/{name}")}


def exit_text(code: int) -> str:
    """Describes an exit code of `subprocess`, to follow "the process"."""
    if code >= 0:
        return f"exited with code {code}"
    name = next((each.name for each in signal.Signals if each == -code), f"signal {-code}")
    return f"was killed by {name}" + (", perhaps for lack of memory" if -code == signal.SIGKILL else "")
