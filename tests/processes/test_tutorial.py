"""Follows docs/tutorial.md line by line, with real nodes and a real worker."""

import json
import os
import re
import signal
import sys
from collections.abc import Iterator
from contextlib import ExitStack
from pathlib import Path

import pytest

from konik.bench.cluster import DEV_PORT_OFFSETS
from tests.polling import eventually
from tests.ports import free_ports
from tests.processes.documents import DOCUMENTED_PORTS
from tests.processes.fork_server import ForkedProcess, command_of, run_forked, run_konik

PAGE = Path(__file__).parents[2] / "docs" / "tutorial.md"
PROGRAMS = Path(sys.executable).parent
READY = {"konik dev": "ready", "konik worker": "working on"}
"""The commands that get a terminal of their own, each with what it prints when it serves."""
INSTALLATION = ("python3 -m venv", "pip install")
ONCE_RESERVED = "konik abort order-3"
"""A reader types this command after the worker has run the first task, and the test must wait for that."""


class Reader:
    """Somebody who does what the page says."""

    def __init__(self, folder: Path, stack: ExitStack) -> None:
        self.folder, self._stack = folder, stack
        self.port = free_ports(3, DEV_PORT_OFFSETS)[0]
        self.environment = os.environ | {
            "KONIK_SERVERS": f"localhost:{self.port}",  # Like the default, this names only the first node.
            "PATH": f"{PROGRAMS}:{os.environ['PATH']}",
            "PYTEST_ADDOPTS": "-c /dev/null",
            "PYTHONUNBUFFERED": "1",
        }
        self.said = ""
        self.logs: dict[str, Path] = {}

    def write(self, name: str, program: str) -> None:
        (self.folder / name).write_text(program)

    def edit(self, name: str, diff: str) -> None:
        old, new = ("".join(line[1:] for line in diff.splitlines(True) if line[0] != sign) for sign in "+-")
        program = (self.folder / name).read_text()
        assert program.count(old) == 1
        self.write(name, program.replace(old, new))

    def type(self, line: str) -> None:
        if line.startswith(INSTALLATION):
            return
        if line.startswith(tuple(READY)):
            self._begin(line)
            return
        if line.startswith("export "):
            self._export(*line.removeprefix("export ").split("="))
            return
        if line.startswith("kill "):
            self.type("konik leader transfer node-1")  # The worst case: the node at the default address dies.
        typed = line.replace("PID", str(self._leader())) if "PID" in line else line
        done = run_forked(command_of(typed), cwd=self.folder, env=self.environment)
        assert done.returncode == 0, f"{line}\n{done.stdout}{done.stderr}"
        self.said = done.stdout

    def _export(self, name: str, value: str) -> None:
        self.environment[name] = re.sub(
            r"(?<=:)\d+", lambda port: str(self.port + DOCUMENTED_PORTS.index(int(port[0]))), value
        )

    def _begin(self, line: str) -> None:
        if line.startswith("konik dev"):
            line += f" --port {self.port}"
        command = " ".join(line.split()[:2])
        log = self.logs[command] = self.folder / f"{command}.log"
        with log.open("w") as output:
            process = ForkedProcess(line.split(), cwd=self.folder, env=self.environment, stdout=output, stderr=output)
        self._stack.enter_context(process)
        self._stack.callback(process.send_signal, signal.SIGINT)
        eventually(lambda: READY[command] in log.read_text(), f"`{command}` serves", 60, log.read_text)

    def _leader(self) -> int:
        said = run_konik("status", "-o", "json", env=self.environment)
        status = json.loads(said.stdout)
        return next(int(each["pid"]) for each in status["members"] if each["node"] == status["leader"])


@pytest.fixture
def reader(tmp_path: Path) -> Iterator[Reader]:
    with ExitStack() as stack:
        yield Reader(tmp_path, stack)


@pytest.mark.slow
def test_the_shop_of_the_tutorial_does_what_the_page_says(reader: Reader) -> None:
    pattern = r"(?:^`(\S+)`\n\n)?^```(python|diff|sh)\n(.*?)^```$"
    said = {}
    for name, language, text in re.findall(pattern, PAGE.read_text(), re.MULTILINE | re.DOTALL):
        if language == "python":
            reader.write(name, text)
        elif language == "diff":
            reader.edit("orders.py", text)
        else:
            for line in text.splitlines():
                if line.startswith(ONCE_RESERVED):
                    eventually(lambda: "card-given" in _output(reader, "konik show order-3"), "the parcel is reserved")
                said[line] = _output(reader, line)

    assert "3 passed" in said["pytest -q test_orders.py"]
    assert said["konik start send-mail to=Ada text=Welcome --wait"].strip() == "told Ada"
    assert "finance" in said["konik show order-1"]
    assert said["python app.py"] == "a parcel for Grace is on its way\n"
    assert said["konik result order-1"].strip() == "a parcel for Ada is on its way"
    printed = reader.logs["konik worker"].read_text()
    assert "to Ada: You have paid 250 EUR." in printed
    assert "to Grace: Welcome" in printed and "How do you like" not in printed

    eventually(lambda: _failed_runs(reader) == ["order-3"], "the aborted order is found by its customer")
    shown = _output(reader, "konik show order-3")
    assert "sold out" in shown and "release" in shown


def _output(reader: Reader, line: str) -> str:
    reader.type(line)
    return reader.said


def _failed_runs(reader: Reader) -> list[str]:
    listed = _output(reader, "konik list buy --status failed --where order.customer=Ada -o json")
    return [json.loads(line)["id"]["id"] for line in listed.splitlines()]
