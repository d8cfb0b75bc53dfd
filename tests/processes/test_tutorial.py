"""docs/tutorial.md, typed as it stands there: what is to go on is started beside, and the leader is really killed."""

import json
import os
import re
import signal
import subprocess
import sys
from collections.abc import Iterator
from contextlib import ExitStack
from pathlib import Path

import pytest

from tests.processes.server_processes import eventually, free_ports
from tests.processes.test_readme import PORT_OFFSETS

PAGE = Path(__file__).parents[2] / "docs" / "tutorial.md"
PROGRAMS = Path(sys.executable).parent
GO_ON = ("konik dev", "python work.py")
"""What has a terminal of its own."""


class Reader:
    """Somebody who does what the page says."""

    def __init__(self, folder: Path, stack: ExitStack) -> None:
        self.folder, self._stack = folder, stack
        self.port = free_ports(3, PORT_OFFSETS)[0]
        self.servers = ",".join(f"localhost:{self.port + number}" for number in range(3))
        self.environment = os.environ | {
            "KONIK_SERVERS": self.servers,
            "PATH": f"{PROGRAMS}:{os.environ['PATH']}",
            "PYTEST_ADDOPTS": "-c /dev/null",
        }
        self.said = ""

    def write(self, name: str, program: str) -> None:
        (self.folder / name).write_text(program.replace("localhost:2023,localhost:2024,localhost:2025", self.servers))

    def type(self, line: str) -> None:
        if line.endswith("/activate"):
            return  # it is already
        if line.startswith(GO_ON):
            self._begin(line)
            return
        done = subprocess.run(
            line.replace("PID", str(self._leader())) if "PID" in line else line,
            shell=True,
            cwd=self.folder,
            env=self.environment,
            capture_output=True,
            text=True,
        )
        assert done.returncode == 0, f"{line}\n{done.stdout}{done.stderr}"
        self.said = done.stdout

    def _begin(self, line: str) -> None:
        if line.startswith("konik dev"):
            line += f" --port {self.port}"
        process = self._stack.enter_context(
            subprocess.Popen(line.split(), cwd=self.folder, env=self.environment, stdout=subprocess.PIPE, text=True)
        )
        self._stack.callback(process.send_signal, signal.SIGINT)
        if line.startswith("konik dev"):
            assert process.stdout is not None
            assert any(said.startswith("ready") for said in process.stdout), "`konik dev` has ended"

    def _leader(self) -> int:
        said = subprocess.run(["konik", "status", "-o", "json"], env=self.environment, capture_output=True, text=True)
        status = json.loads(said.stdout)
        return next(int(each["pid"]) for each in status["members"] if each["node"] == status["leader"])


@pytest.fixture
def reader(tmp_path: Path) -> Iterator[Reader]:
    with ExitStack() as stack:
        yield Reader(tmp_path, stack)


@pytest.mark.thorough
def test_an_order_survives_a_dead_server(reader: Reader) -> None:
    blocks = re.findall(r"(?:^`(\S+)`\n\n)?^```(python|sh)\n(.*?)^```$", PAGE.read_text(), re.MULTILINE | re.DOTALL)
    for name, language, text in blocks:
        if language == "python":
            reader.write(name, text)
            continue
        for line in text.splitlines():
            reader.type(line)
            if line.startswith("pytest"):
                assert "2 passed" in reader.said
            if line == "konik show first" and "RUNNING" not in reader.said:
                break
    eventually(lambda: _is_shipped(reader), "the order is shipped")
    eventually(lambda: _failed_runs(reader) == ["second"], "the aborted order is found by its customer")
    reader.type("konik show second")
    assert "the pen is sold out" in reader.said and "release" in reader.said


def _failed_runs(reader: Reader) -> list[str]:
    reader.type("konik list buy --status failed --where order.customer=Ada -o json")
    return [json.loads(line)["id"]["id"] for line in reader.said.splitlines()]


def _is_shipped(reader: Reader) -> bool:
    reader.type("konik show first")
    return "It has returned a pen for Ada is on its way, 40.5 paid" in reader.said
