"""Starts Konik's processes by forking a process that has already imported their code.

The imports take more CPU time than most tests with real nodes do. After the fork, a process runs the real command line
and exits as any Python process does, but the variables that Python reads at its start have no effect. Each node number
has its own fork server, so that the nodes of a cluster still have different hash seeds. A forked node asks its fork
server for the processes of its partitions too. They are therefore its siblings, and only `children_of` finds them.

Run as a module, this is the fork server. A request is one byte with file descriptors: a socket that already holds the
question as JSON and gets the answer, and the streams of a new process. A node that is frozen or killed while it asks
thus cannot block the server.
"""

import ctypes
import gc
import json
import os
import runpy
import select
import signal
import socket
import subprocess
import sys
import threading
import time
from collections.abc import Mapping, Sequence
from contextlib import suppress
from importlib import import_module
from pathlib import Path
from tempfile import TemporaryFile
from types import SimpleNamespace
from typing import Any

ROOT = Path(__file__).parents[2]
POLL_SECONDS = 0.02
QUESTION_BYTES_MAX = 200_000
KONIK = (sys.executable, "-m", "konik.sdk.cli")
IN_NAMESPACE = ("ip", "netns", "exec")

_servers: dict[str, tuple[socket.socket, subprocess.Popen[bytes]]] = {}
_servers_lock = threading.Lock()


def fork_server(name: str) -> socket.socket:
    """Returns the socket of a fork server, which starts at its first use and exits with the process of the tests."""
    with _servers_lock:
        if name not in _servers:
            ours, theirs = socket.socketpair()
            with theirs:
                ends, pipe = (theirs.fileno(), ours.fileno()), subprocess.PIPE
                command = (sys.executable, "-m", __name__, *map(str, ends))
                _servers[name] = ours, subprocess.Popen(command, cwd=ROOT, stdin=pipe, stdout=pipe, pass_fds=ends)
        return _servers[name][0]


def run_konik(
    *arguments: object, env: Mapping[str, str] | None = None, cwd: Path | None = None, timeout: float | None = None
) -> subprocess.CompletedProcess[str]:
    """Runs `konik` in a forked process without input, and captures its output."""
    command = [*KONIK, *map(str, arguments)]
    with open(os.devnull) as nothing, TemporaryFile("w+") as output, TemporaryFile("w+") as errors:
        streams = nothing.fileno(), output.fileno(), errors.fileno()
        process = ForkedProcess(fork_server("commands"), command, streams, env, cwd)
        try:
            code = process.wait(timeout)
        finally:
            process.kill()
        output.seek(0)
        errors.seek(0)
        return subprocess.CompletedProcess(command, code, output.read(), errors.read())


class ForkedProcess:
    """A process with the methods of `subprocess.Popen` that the tests and the supervisor need."""

    def __init__(
        self,
        server: socket.socket,
        command: Sequence[str],
        streams: Sequence[int],
        env: Mapping[str, str] | None = None,
        cwd: Path | None = None,
    ) -> None:
        """`command` runs a Python module or script, optionally after `ip netns exec NAME`."""
        self._server, self._command, self._lock = server, command, threading.Lock()
        self._code: int | None = None
        directory, environment = str(cwd or Path.cwd()), dict(os.environ if env is None else env)
        self.pid: int = self._ask("start", os.getpid(), command, directory, environment, streams=streams)

    def poll(self) -> int | None:
        with self._lock:
            if self._code is None:
                self._code = self._ask("poll", self.pid)
            return self._code

    def wait(self, timeout: float | None = None) -> int:
        started = time.monotonic()
        while (code := self.poll()) is None:
            if timeout is not None and time.monotonic() - started > timeout:
                raise subprocess.TimeoutExpired(self._command, timeout)
            time.sleep(POLL_SECONDS)
        return code

    def send_signal(self, number: int) -> None:
        """Only `poll` reaps the process, so until then its id cannot belong to another."""
        with self._lock:
            if self._code is None:
                os.kill(self.pid, number)

    def kill(self) -> None:
        self.send_signal(signal.SIGKILL)

    def children(self) -> list[tuple[int, list[str]]]:
        """Returns the id and the command of each process that this one has asked for, and has not reaped."""
        return self._ask("children", self.pid) if self.poll() is None else []

    def _ask(self, *question: object, streams: Sequence[int] = ()) -> Any:
        ours, theirs = socket.socketpair()
        with ours:
            with theirs:
                ours.setsockopt(socket.SOL_SOCKET, socket.SO_SNDBUF, QUESTION_BYTES_MAX)
                _send(ours, question)
                socket.send_fds(self._server, [b"?"], [theirs.fileno(), *streams])
            return _receive(ours)


def _send(connection: socket.socket, message: object) -> None:
    connection.sendall(json.dumps(message).encode() + b"\n")


def _receive(connection: socket.socket) -> Any:
    with connection.makefile("rb") as lines:
        line = lines.readline()
    assert line, "the fork server has exited"
    return json.loads(line)


def _serve(requests: socket.socket) -> list[str]:
    """Returns its command in a forked process, which then has its own streams, directory and environment."""
    started: dict[int, tuple[int, list[str]]] = {}
    while sys.stdin not in select.select([sys.stdin, requests], [], [])[0]:
        _, (descriptor, *streams), _, _ = socket.recv_fds(requests, 1, 4)
        with socket.socket(fileno=descriptor) as caller, suppress(ConnectionError):
            match _receive(caller):
                case "poll", pid:
                    exited, status = os.waitpid(pid, os.WNOHANG)
                    if exited:
                        del started[pid]
                    _send(caller, os.waitstatus_to_exitcode(status) if exited else None)
                case "children", pid:
                    _send(caller, [(child, command) for child, (parent, command) in started.items() if parent == pid])
                case "start", parent, command, directory, environment:
                    _import_for(command)
                    pid = os.fork()
                    for number, stream in enumerate(streams):
                        if pid == 0:
                            os.dup2(stream, number)
                        os.close(stream)
                    if pid == 0:
                        os.chdir(directory)
                        os.environ.clear()
                        os.environ.update(environment)
                        return command
                    started[pid] = parent, command
                    _send(caller, pid)
    sys.exit()


def _import_for(command: list[str]) -> None:
    """Imports the command's code, and keeps it from the garbage collector, which would copy every shared page."""
    from konik.sdk.cli.catalogue import load

    gc.disable()
    import_module("konik.sdk.cli.main")
    if command[1:3] != list(KONIK[1:]) or not load(command[3]):
        for module in ("cli.commands", "cli.dev", "cli.init", "supervisor.child", "supervisor.replica"):
            import_module(f"konik.server.{module}")
    gc.freeze()
    gc.enable()


def _run(command: list[str], server: socket.socket) -> None:
    """Does in this process what the command would do in a new one."""
    prefix = command[:4] if tuple(command[:3]) == IN_NAMESPACE else []
    if prefix:
        with open(f"/run/netns/{prefix[-1]}") as namespace:
            if ctypes.CDLL(None, use_errno=True).setns(namespace.fileno(), 0):
                raise OSError(ctypes.get_errno(), f"cannot enter {namespace.name}")

    def start_child(arguments: list[str], stdin: int, env: dict[str, str]) -> ForkedProcess:
        return ForkedProcess(server, [*prefix, *arguments], (stdin, sys.stdout.fileno(), sys.stderr.fileno()), env)

    if supervision := sys.modules.get("konik.server.supervisor.child"):
        supervision.subprocess = SimpleNamespace(Popen=start_child)
    match command[len(prefix) + 1 :]:
        case ("-m", *arguments) | ("-P", "-m", *arguments):
            run = runpy.run_module
        case arguments:
            run = runpy.run_path
    sys.argv[:] = arguments
    run(arguments[0], run_name="__main__")


if __name__ == "__main__":
    server_end, client_end = (socket.socket(fileno=int(each)) for each in sys.argv[1:])
    with server_end:
        forked_command = _serve(server_end)
    _run(forked_command, client_end)
