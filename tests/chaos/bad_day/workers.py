"""`konik worker` processes that write to a ledger."""

import os
import signal
import subprocess
import sys
from collections.abc import Sequence
from contextlib import closing, suppress
from http.client import HTTPConnection
from pathlib import Path

import psutil

from tests.chaos.bad_day.ledger import PATH_VARIABLE, WORKER_VARIABLE, Ledger
from tests.polling import eventually
from tests.ports import free_ports
from tests.processes.fork_server import ForkedProcess

ROOT = Path(__file__).parents[3]
KONIK = (str(Path(sys.executable).with_name("konik")),)
START_SECONDS_MAX = 90.0


class WorkerProcess:
    """A context manager that kills the worker and its descendants at its end. Its log is beside the ledger."""

    def __init__(
        self, name: str, ledger: Ledger, arguments: Sequence[str], konik: Sequence[str] = KONIK, host: str = "127.0.0.1"
    ) -> None:
        self.name, self.log = name, ledger.path.with_name(f"{name}.log")
        self.ledger = Ledger(ledger.path, worker=name)
        self._host, [self._port] = host, free_ports(1)
        command = [*konik, "worker", *arguments, "--id", name, "--port", str(self._port)]
        variables = os.environ | {PATH_VARIABLE: str(ledger.path), WORKER_VARIABLE: name}
        with self.log.open("wb") as log:
            self._process = ForkedProcess(
                command, cwd=ROOT, env=variables, stdin=subprocess.DEVNULL, stdout=log, stderr=log
            )
        self._parent = psutil.Process(self._process.pid)
        self._descendants = set[psutil.Process]()

    def __enter__(self) -> "WorkerProcess":
        return self

    def __exit__(self, *_: object) -> None:
        self.signal_all(signal.SIGKILL)
        self._process.wait()

    @property
    def is_running(self) -> bool:
        return self._process.poll() is None

    def wait_until_ready(self) -> None:
        """Also returns if the worker exits, since a function can crash it at once."""
        expected = f"{self.name} is ready"
        eventually(lambda: not self.is_running or self._is_ready(), expected, START_SECONDS_MAX, self.log.read_text)

    def _is_ready(self) -> bool:
        with suppress(OSError), closing(HTTPConnection(self._host, self._port, timeout=5)) as connection:
            connection.request("GET", "/ready")
            return connection.getresponse().status == 200
        return False

    def signal(self, number: int) -> None:
        """Signals only the parent."""
        with suppress(psutil.NoSuchProcess):
            self._descendants.update(self._parent.children(recursive=True))
            self._parent.send_signal(number)

    def signal_all(self, number: int) -> None:
        self.signal(number)
        for descendant in self._descendants:
            with suppress(psutil.NoSuchProcess):
                descendant.send_signal(number)
