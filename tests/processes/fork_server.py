"""Starts Konik's processes by forking a process that has already imported their code.

The imports take more CPU time than most tests with real nodes do. After the fork, a process runs the real command line
and exits as any Python process does. Of the variables that Python reads at its start, only PYTHONPATH,
PYTHONDONTWRITEBYTECODE and PYTHONUNBUFFERED have an effect. A test of imports or of memory therefore uses `subprocess`.

Each node number has its own fork server, so that the nodes of a cluster still have different hash seeds. A forked node
asks its fork server for the processes of its partitions too. They are therefore its siblings, and only `children_of`
finds them. The fork server of clients and workers imports none of the server's code.

Run as a script, this is the fork server. A request is one byte with file descriptors: a socket that already holds the
question as JSON and gets the answer, and the streams of a new process. A node that is frozen or killed while it asks
thus cannot block the server.
"""

import ctypes
import gc
import json
import os
import re
import runpy
import select
import shlex
import shutil
import socket
import subprocess
import sys
import threading
import time
from collections.abc import Sequence
from contextlib import suppress
from functools import partial
from importlib import import_module
from io import TextIOWrapper
from pathlib import Path
from types import ModuleType, SimpleNamespace
from typing import Any, override

from konik.sdk.cli.catalogue import COMMANDS, load
lazy from konik.sdk.cli.main import other_commands

POLL_SECONDS = 0.02
QUESTION_BYTES_MAX = 200_000
KONIK = (sys.executable, "-m", "konik.sdk.cli")
IN_NAMESPACE = ("ip", "netns", "exec")
PROGRAMS = Path(sys.executable).parent
PLAIN_CALL = re.compile(r"""(konik|python) ([\w ,./:=@+-]|'[^']*'|"[^"$`\\]*")*""")

CLIENTS = "clients"
DJANGO_CLIENTS = "django"
FIRST_NODE = "1"
"""Its fork server also runs the server's other commands, and programs that need the server's code."""

CLIENT_MODULES = ("konik.sdk.cli.commands.worker", "konik.sdk.compiler.compiled", "pydantic.main")
DJANGO_MODULES = ("django.contrib.admin", "django.core.management", "django.views.generic")
"""They import most of Django, and read no settings."""
NODE_MODULES = (
    *(f"konik.server.cli.{name}" for name in ("commands", "dev", "init")),
    *(f"konik.server.supervisor.{name}" for name in ("child", "replica")),
)

_ENVIRONMENT = dict(os.environ)
"""A fork server outlives the test that starts it, and must not keep that test's variables."""

_servers: dict[str, tuple[socket.socket, subprocess.Popen[bytes]]] = {}
_servers_lock = threading.Lock()


def fork_server(name: str) -> socket.socket:
    """Returns the socket of a fork server, which starts at its first use and exits with the process of the tests."""
    with _servers_lock:
        if name not in _servers:
            ours, theirs = socket.socketpair()
            with theirs:
                ends, pipe = (theirs.fileno(), ours.fileno()), subprocess.PIPE
                command = (sys.executable, "-P", __file__, name, *map(str, ends))
                process = subprocess.Popen(command, cwd="/", env=_ENVIRONMENT, stdin=pipe, stdout=pipe, pass_fds=ends)
                _servers[name] = ours, process
        return _servers[name][0]


def command_of(line: str) -> list[str]:
    """Returns the command that runs a shell's line. A plain call of `konik` or Python gets no shell, and is forked."""
    return shlex.split(line) if PLAIN_CALL.fullmatch(line) else ["sh", "-c", line]


def run_forked(
    command: Sequence[object], *, timeout: float | None = None, check: bool = False, **options: Any
) -> subprocess.CompletedProcess[str]:
    """Runs a `ForkedProcess` without input, and captures its output as text."""
    streams = {"stdin": subprocess.DEVNULL, "stdout": subprocess.PIPE, "stderr": subprocess.PIPE}
    with ForkedProcess(command, text=True, **streams | options) as process:
        try:
            output, errors = process.communicate(timeout=timeout)
        finally:
            process.kill()
    assert not (check and process.returncode), f"{process.args} exited with {process.returncode}\n{errors}"
    return subprocess.CompletedProcess(process.args, process.returncode, output, errors)


def run_konik(*arguments: object, **options: Any) -> subprocess.CompletedProcess[str]:
    return run_forked([*KONIK, *arguments], **options)


class ForkedProcess(subprocess.Popen):
    """A `Popen` that forks `konik` and this environment's Python, and starts any other program as usual.

    The command may follow `ip netns exec NAME`. A forked process honours only the options for its streams, `cwd`, `env`
    and `start_new_session`. It is no child of the caller, and its command line in /proc is the fork server's.
    """

    def __init__(self, command: Sequence[object], server: socket.socket | None = None, **options: Any) -> None:
        words = list(map(str, command))
        environment = {name: str(value) for name, value in (options.get("env") or os.environ).items()}
        prefix = words[:4] if tuple(words[:3]) == IN_NAMESPACE else []
        arguments = _python_arguments(words[len(prefix) :], environment.get("PATH"))
        self._lock = threading.Lock()
        self._server = None
        if arguments is not None:
            self._server = server or fork_server(_server_for(arguments, environment))
        directory = str(Path(options.get("cwd") or "").absolute())
        self._order = prefix, arguments, directory, environment, options.get("start_new_session", False)
        super().__init__(words, **options)

    @override
    def _execute_child(self, *arguments: Any) -> None:
        if self._server is None:
            super()._execute_child(*arguments)
            return
        pipes = stdin, _, _, stdout, _, stderr = arguments[10:16]
        streams = [number if given == -1 else given for number, given in enumerate((stdin, stdout, stderr))]
        self.pid = self._ask("start", os.getpid(), *self._order, streams=streams)
        self._close_pipe_fds(*pipes)

    @override
    def poll(self) -> int | None:
        if self._server is None:
            return super().poll()
        with self._lock:
            if self.returncode is None:
                self.returncode = self._ask("poll", self.pid)
            return self.returncode

    @override
    def wait(self, timeout: float | None = None) -> int:
        if self._server is None:
            return super().wait(timeout)
        started = time.monotonic()
        while (code := self.poll()) is None:
            if timeout is not None and time.monotonic() - started > timeout:
                raise subprocess.TimeoutExpired(self.args, timeout)
            time.sleep(POLL_SECONDS)
        return code

    @override
    def send_signal(self, number: int) -> None:
        """Only `poll` reaps the process, so until then its id cannot belong to another."""
        with self._lock:
            if self.returncode is None:
                os.kill(self.pid, number)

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


def _python_arguments(command: list[str], path: str | None) -> list[str] | None:
    """Returns the arguments with which this interpreter would run the command, or None if a fork cannot run it."""
    program, *arguments = command
    found = Path(shutil.which(program, path=path) or program)
    if found == PROGRAMS / "konik":
        return [str(found), *arguments]
    if found.parent != PROGRAMS or not found.name.startswith("python"):
        return None
    first = arguments[arguments[0] == "-P"]
    return arguments if first in ("-m", "-c") or not first.startswith("-") else None


def _server_for(arguments: list[str], environment: dict[str, str]) -> str:
    if _konik_command(arguments) not in (None, *COMMANDS):
        return FIRST_NODE
    return DJANGO_CLIENTS if environment.get("DJANGO_SETTINGS_MODULE") else CLIENTS


def _konik_command(arguments: list[str]) -> str | None:
    """Returns the name of the command, if these arguments of Python run `konik`."""
    match arguments:
        case "-m", "konik" | "konik.sdk.cli", name, *_:
            return name
        case script, name, *_ if script == str(PROGRAMS / "konik"):
            return name
    return None


def _serve(requests: socket.socket, modules: Sequence[str]) -> tuple[list[str], list[str]]:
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
                case "start", parent, prefix, arguments, directory, environment, has_own_session:
                    _import(modules, _konik_command(arguments))
                    pid = os.fork()
                    for number, stream in enumerate(streams):
                        if pid == 0:
                            os.dup2(stream, number)
                        os.close(stream)
                    if pid == 0:
                        if has_own_session:
                            os.setsid()
                        # The child answers, so that its process group exists when the caller signals it.
                        with suppress(ConnectionError):
                            _send(caller, os.getpid())
                        os.chdir(directory)
                        _adopt(environment)
                        return prefix, arguments
                    started[pid] = parent, arguments
    sys.exit()


def _import(modules: Sequence[str], command: str | None) -> None:
    """Imports the code, and keeps it from the garbage collector, which would copy every shared page."""
    gc.disable()
    for module in modules:
        import_module(module)
    other_commands()
    if command is not None:
        load(command)
    gc.freeze()
    gc.enable()


def _adopt(environment: dict[str, str]) -> None:
    def folders() -> list[str]:
        return [os.path.abspath(folder) for folder in os.environ.get("PYTHONPATH", "").split(os.pathsep) if folder]

    inherited = folders()
    os.environ.clear()
    os.environ.update(environment)
    sys.path[:] = folders() + [folder for folder in sys.path if folder not in inherited]
    sys.dont_write_bytecode = bool(environment.get("PYTHONDONTWRITEBYTECODE"))
    sys.stdout = sys.__stdout__ = _reopened(sys.stdout)
    sys.stderr = sys.__stderr__ = _reopened(sys.stderr)


def _reopened(stream: TextIOWrapper) -> TextIOWrapper:
    """A stream remembers its buffering, and whether its former file could seek."""
    is_unbuffered = bool(os.environ.get("PYTHONUNBUFFERED"))
    file = os.fdopen(stream.fileno(), "wb", buffering=0 if is_unbuffered else -1, closefd=False)
    by_line = stream is sys.stderr
    return TextIOWrapper(file, stream.encoding, stream.errors, line_buffering=by_line, write_through=is_unbuffered)


def _run(prefix: list[str], arguments: list[str], server: socket.socket) -> None:
    """Does in this process what the command would do in a new one."""
    if prefix:
        with open(f"/run/netns/{prefix[-1]}") as namespace:
            if ctypes.CDLL(None, use_errno=True).setns(namespace.fileno(), 0):
                raise OSError(ctypes.get_errno(), f"cannot enter {namespace.name}")

    def start_child(command: list[str], **options: Any) -> ForkedProcess:
        return ForkedProcess([*prefix, *command], server, **options)

    if supervision := sys.modules.get("konik.server.supervisor.child"):
        supervision.subprocess = SimpleNamespace(Popen=start_child)
    sys.orig_argv[:] = sys.executable, *arguments
    has_safe_path = arguments[0] == "-P"
    match arguments[has_safe_path:]:
        case "-m", module, *rest:
            folder = os.getcwd()
            run = partial(runpy.run_module, module, run_name="__main__", alter_sys=True)
        case "-c", program, *rest:
            folder = ""
            sys.modules["__main__"] = main = ModuleType("__main__")
            run = partial(exec, program, vars(main))
        case script, *rest:
            folder = str(Path(script).resolve().parent)
            run = partial(runpy.run_path, os.path.abspath(script), run_name="__main__")
    sys.argv[:] = arguments[has_safe_path], *rest
    if not has_safe_path:
        sys.path.insert(0, folder)
    run()


if __name__ == "__main__":
    server_end, client_end = (socket.socket(fileno=int(descriptor)) for descriptor in sys.argv[2:])
    modules = {CLIENTS: CLIENT_MODULES, DJANGO_CLIENTS: CLIENT_MODULES + DJANGO_MODULES}.get(sys.argv[1], NODE_MODULES)
    with server_end:
        forked_command = _serve(server_end, modules)
    _run(*forked_command, client_end)
