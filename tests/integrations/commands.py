"""Runs command lines in a project's folder, as its developer would."""

import os
import signal
import subprocess
import sys
from collections.abc import Generator
from contextlib import contextmanager, suppress
from pathlib import Path

from tests.polling import eventually
from tests.processes.fork_server import ForkedProcess, command_of, run_forked


class Running:
    """A command in the background, in a process group of its own like a terminal's job."""

    def __init__(self, process: subprocess.Popen[bytes], log: Path) -> None:
        self.process, self._log, self._read = process, log, 0

    @property
    def output(self) -> str:
        return self._log.read_text()

    def expect(self, text: str) -> None:
        """Waits for the text, after the one that was expected last."""
        eventually(lambda: text in self.output[self._read :], f"the command prints {text}", 90, lambda: self.output)
        self._read = self.output.index(text, self._read) + len(text)

    def press_ctrl_c(self) -> None:
        os.killpg(self.process.pid, signal.SIGINT)


class Project:
    def __init__(self, folder: Path, server: str) -> None:
        self.folder = folder
        path = f"{Path(sys.executable).parent}{os.pathsep}{os.environ['PATH']}"
        self.environment = os.environ | {"KONIK_SERVERS": server, "PATH": path, "PYTHONUNBUFFERED": "1"}

    def write(self, name: str, text: str, mode: str = "w") -> None:
        (self.folder / name).parent.mkdir(parents=True, exist_ok=True)
        with (self.folder / name).open(mode) as file:
            file.write(text)

    def run(self, line: str, code: int = 0) -> str:
        done = run_forked(
            command_of(line), cwd=self.folder, env=self.environment, stderr=subprocess.STDOUT, timeout=120
        )
        assert done.returncode == code, done.stdout
        return done.stdout

    @contextmanager
    def running(self, line: str, name: str = "") -> Generator[Running]:
        log = self.folder / f"{name or line.split()[0]}.log"
        options = {"cwd": self.folder, "env": self.environment, "start_new_session": True}
        with log.open("w") as file, ForkedProcess(line.split(), stdout=file, stderr=file, **options) as process:
            try:
                yield Running(process, log)
            finally:
                with suppress(ProcessLookupError):
                    os.killpg(process.pid, signal.SIGKILL)
