"""What the documents tell readers to type does what they say."""

import asyncio
import inspect
import os
import re
import shlex
import subprocess
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from functools import cache
from pathlib import Path

import pytest
from typer.main import get_command
from typer.testing import CliRunner

from konik.bench.cluster import DEV_PORT_OFFSETS
from konik.sdk import Client, ThreadBuilder, Workflow
from konik.sdk.cli.main import app
from konik.server.cli.dev import dev
from tests.ports import free_ports
from tests.processes.documents import DOCUMENTED_PORTS, blocks
from tests.processes.server_processes import STOP_SECONDS_MAX
from tests.unit.sdk.cli.command_tree import commands as commands_of

ROOT = Path(__file__).parents[2]
FOLDERS = ". docs docs/guides docs/operations docs/reference deploy deploy/helm/konik examples/workflows tests"
# The changelog names removed commands.
DOCUMENTS = sorted(
    str(page.relative_to(ROOT))
    for folder in FOLDERS.split()
    for page in (ROOT / folder).glob("*.md")
    if not page.read_text().startswith("<!-- `make docs` writes") and page.name != "CHANGELOG.md"
)
COMMAND = re.compile(r"`((?:make|konik) [^`]+)`")

ENVIRONMENT = os.environ | {"PATH": f"{Path(sys.executable).parent}:{os.environ['PATH']}"}
COMMANDS = {path[:length] for path, _ in commands_of(get_command(app)) for length in (1, 2)}
"""The words that call a command, or a group of them."""


def commands(document: str) -> list[str]:
    """Whatever the document says can be typed, in its text and in its examples."""
    scripts = [block.replace("\\\n", " ") for block in blocks(document, "sh")]
    lines = [line.split("#")[0].strip() for script in scripts for line in script.splitlines()]
    return [line for line in [*lines, *COMMAND.findall((ROOT / document).read_text())] if line]


@cache
def help_of(*words: str) -> str:
    return CliRunner().invoke(app, [*words, "--help"], env={"COLUMNS": "200"}).output


@contextmanager
def running(command: str, directory: Path) -> Iterator[str]:
    """The line that begins with `ready`, of a `konik dev` that runs until the block ends, and ends well."""
    process = subprocess.Popen(
        shlex.split(command),
        cwd=directory,
        env=ENVIRONMENT,
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        text=True,
    )
    assert process.stdout is not None
    said = []
    try:
        for line in process.stdout:
            said.append(line)
            if line.startswith("ready"):
                break
        else:
            pytest.fail(f"{command} ended without a word of being ready:\n{''.join(said)}")
        yield line
    finally:
        process.terminate()
        process.communicate(timeout=STOP_SECONDS_MAX)
    assert process.returncode == 0


def greet(wf: ThreadBuilder) -> None:
    wf.declare_str("name")


async def define(ports: list[int]) -> None:
    async with Client([f"localhost:{port}" for port in ports]) as client:
        await Workflow("greet", greet).register(client)


def test_the_readme_s_sample_prints_what_the_readme_says(tmp_path: Path) -> None:
    [sample] = blocks("README.md", "python")
    (tmp_path / "shop.py").write_text(sample)
    [command] = (command for command in commands("README.md") if command.startswith("python shop.py"))
    ran = subprocess.run(shlex.split(command), cwd=tmp_path, env=ENVIRONMENT, capture_output=True, text=True)
    assert (ran.returncode, ran.stderr) == (0, "")
    assert ran.stdout.splitlines() == re.findall(r"^print\(.*\)  # (.+)$", sample, re.MULTILINE) != []


def test_konik_dev_without_options_is_one_node_at_the_port_that_clients_expect() -> None:
    defaults = {name: parameter.default for name, parameter in inspect.signature(dev).parameters.items()}
    derived = {"peer_port": None, "http_port": None, "public_port": None}
    single = {"nodes": 1, "partitions": 1}
    assert defaults == {**single, "port": DOCUMENTED_PORTS[0], "data_dir": None, "tls": False, **derived}


@pytest.mark.slow
def test_the_data_of_a_cluster_without_a_directory_goes_with_it(tmp_path: Path) -> None:
    (port,) = free_ports(1, DEV_PORT_OFFSETS)
    with running(f"konik dev --port {port}", tmp_path) as ready:
        place = Path(ready.split(" in ")[-1].strip())
        assert place.is_dir()
        asyncio.run(define([port]))
    assert not place.exists() and list(tmp_path.iterdir()) == []


@pytest.mark.parametrize("document", DOCUMENTS)
def test_there_is_every_make_target_and_konik_command_that_a_document_names(document: str) -> None:
    targets = set(re.findall(r"^([a-z-]+):.*##", (ROOT / "Makefile").read_text(), re.MULTILINE))
    for command in commands(document):
        if command.split()[0] not in ("make", "konik"):
            continue  # Other commands may have quotes that span lines.
        name, *words = shlex.split(command)
        if name == "make":
            assert words[0] in targets, command
        elif name == "konik":
            plain = [word for word in words if not word.startswith("--")]
            path = max(
                (plain[:length] for length in range(3) if not length or tuple(plain[:length]) in COMMANDS), key=len
            )
            assert path or words[0].startswith("-"), f"{command}: there is no such command"
            for place, flag in enumerate(words):
                if flag.startswith("--"):
                    told_to = path if not path or path[-1] in words[:place] else path[:-1]
                    assert flag in help_of(*told_to), f"{command}: {flag} is not in the help"


def test_the_gate_runs_the_commands_that_the_readme_begins_with() -> None:
    gate = (ROOT / ".ci" / "run").read_text().splitlines()
    first = [command for command in commands("README.md") if command.startswith("make")][:2]
    assert first == ["make quickstart", "make test"]
    assert set(first) <= set(gate)
