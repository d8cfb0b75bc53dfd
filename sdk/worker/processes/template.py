"""The template process: preloads the application if it may, forks the children, and reports how each has ended.

It runs no task, so it is always able to kill the children when the worker's socket closes.
"""

import atexit
import gc
import os
import select
import signal
import socket
import sys
import threading
from contextlib import suppress

from konik.sdk.worker.processes import child, stop_signals, system
from konik.sdk.worker.processes.log_handlers import log_descriptors
from konik.sdk.worker.processes.messages import encoded, received

assert sys.platform != "win32"

PARENT_CHECK_S = 1.0
"""A process that the worker has forked can keep the socket open after the worker's death."""


def main() -> None:
    """Gets the worker's socket as its standard input."""
    stop_signals.ignore()
    system.die_with_parent()  # Nothing watches the socket during the import.
    worker, served = child.adopted(os.dup(0)), None
    with open(os.devnull) as nothing:
        os.dup2(nothing.fileno(), 0)
    settings, preloads = next(received(worker), None) or sys.exit()
    if os.getppid() == 1:  # The worker cannot tell orphans from its program's own subprocesses.
        system.adopt_orphans()
    settings.rotating_logs.install()
    if preloads:
        descriptors, threads = system.open_descriptors(), system.thread_count()
        try:
            served = settings.application.load()
            settings.signatures.compare(served.tasks)
        except BaseException as error:
            return worker.sendall(encoded("failed", child.explanation(error)))
        if obstacle := _obstacle_to_forks(descriptors, threads):
            return worker.sendall(encoded("unforkable", obstacle))
    stop_signals.ignore()  # The application may have set handlers.
    system.die_with_parent(False)
    child.flush_output()
    gc.freeze()  # A child's collections would otherwise write to every shared page.
    with worker:
        given = _fork_on_request(worker)
    if given is not None:
        if preloads:  # The import's exit handlers may remove what other children use, such as a temporary folder.
            atexit._clear()  # pyright: ignore[reportPrivateUsage]
            atexit.register(os._exit, 0)
        child.main(settings, served, *given)


def _obstacle_to_forks(descriptors: set[int], threads: int) -> str | None:
    """A child would lack the import's threads, and would share its connections and positions in files."""
    gc.collect()
    if (channels := sys.modules.get("konik.sdk.transport.pool")) and channels._PROCESS.has_used_grpc:
        return "uses a client"
    if threading.active_count() > 1:
        return f"starts the thread {threading.enumerate()[-1].name}"
    if system.open_descriptors() - descriptors - log_descriptors():
        return "leaves a connection or a file open"
    if system.thread_count() > threads and _threads_after_fork() > threads:
        return "starts a native thread"
    return None


def _threads_after_fork() -> int:
    """A library that supports forks, such as NumPy's OpenBLAS, stops its threads before each one."""
    with suppress(OSError):
        if (pid := os.fork()) == 0:
            os._exit(0)
        os.kill(pid, signal.SIGKILL)  # It may hang in a library's fork handler.
        os.waitpid(pid, 0)
    return system.thread_count()


def _fork_on_request(worker: socket.socket) -> list[int] | None:
    """Returns a new child's descriptors in that child, and None in the template when the worker has ended."""
    children, worker_pid = set[int](), os.getppid()
    woken, waking = socket.socketpair()
    waking.setblocking(False)
    signal.set_wakeup_fd(waking.fileno(), warn_on_full_buffer=False)
    previous = signal.signal(signal.SIGCHLD, lambda number, frame: None)
    with woken, waking, suppress(ConnectionError):
        worker.sendall(encoded("loaded"))
        while os.getppid() == worker_pid:
            readable, _, _ = select.select([worker, woken], [], [], PARENT_CHECK_S)
            if woken in readable:
                woken.recv(4096)
                _reap(children, worker)
            if worker not in readable:
                continue
            request, given, _, _ = socket.recv_fds(worker, 1, 3)
            if not request:
                break
            try:
                pid = os.fork()
            except OSError as error:
                answer = encoded("not forked", str(error))
            else:
                with suppress(OSError):  # Both do this, so that neither acts before the child has its own group.
                    os.setpgid(pid, pid)
                if pid == 0:
                    signal.set_wakeup_fd(-1)
                    signal.signal(signal.SIGCHLD, previous)
                    return given
                children.add(pid)
                answer = encoded("forked", pid)
            for each in given:
                os.close(each)
            worker.sendall(answer)
    signal.set_wakeup_fd(-1)
    for pid in children:
        system.kill_tree(pid)
    for pid in children:
        os.waitpid(pid, 0)
    return None


def _reap(children: set[int], worker: socket.socket) -> None:
    for pid, code in system.reap():
        if pid in children:
            children.remove(pid)
            system.kill_tree(pid)
            worker.sendall(encoded("exited", pid, code))
