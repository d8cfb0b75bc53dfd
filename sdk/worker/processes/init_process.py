"""An init process for `konik worker` as a container's PID 1, which inherits every orphan.

The worker cannot reap them itself: it could not tell them from the subprocesses whose exit status a task waits for.
A user's own program reaps only the orphans of its children, so it needs `docker run --init`.
"""

import os
import signal
import sys

from konik.sdk.worker.processes import system

assert sys.platform != "win32"


def continue_in_child() -> None:
    """Returns in a child. This process reaps orphans, forwards signals, and exits with the child's status."""
    if system.thread_count() > 1:  # A program has embedded the command, and the child would lack its threads.
        return
    signals = signal.valid_signals()
    mask = signal.pthread_sigmask(signal.SIG_BLOCK, signals)
    signal.signal(signal.SIGCHLD, signal.SIG_DFL)  # An inherited SIG_IGN would discard the child's status.
    if (child := os.fork()) == 0:
        os.setsid()  # A terminal's Ctrl-C must arrive only once, because a second one kills the worker.
        signal.pthread_sigmask(signal.SIG_SETMASK, mask)
        return
    while True:
        if (number := signal.sigwait(signals)) != signal.SIGCHLD:
            os.kill(child, number)
        for pid, code in system.reap():
            if pid == child:
                os._exit(code if code >= 0 else 128 - code)
