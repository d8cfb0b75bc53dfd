"""Published clients of other languages: each comes in over TLS with a token, and does something real."""

import os
import subprocess
from pathlib import Path

import pytest

from tests import programs
from tests.processes.example_builds import QUICK_JIT, RUN_SECONDS_MAX, installed
from tests.processes.ports import PLAIN, TOKENS, Ports
from tests.processes.published_client import PublishedClient

PROGRAMS = Path(__file__).parent / "other_languages"

pytestmark = pytest.mark.slow


def says(directory: Path, *command: str, **variables: object) -> str:
    """The last line that the program prints."""
    programs.require(command[0])
    environment = os.environ | {name: str(value) for name, value in variables.items()}
    done = subprocess.run(
        command, cwd=directory, env=environment, capture_output=True, text=True, timeout=RUN_SECONDS_MAX
    )
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stdout.splitlines()[-1]


def test_java_registers_runs_and_works(ports: Ports, tmp_path: Path) -> None:
    directory = tmp_path / "java"
    installed(
        PROGRAMS / "java", directory, "mvn", "-q", "-B", "dependency:build-classpath", "-Dmdep.outputFile=classpath"
    )
    host, _, port = ports.addresses[TOKENS].partition(":")
    command = ("java", QUICK_JIT, "-cp", (directory / "classpath").read_text(), "Greeter.java")
    told = says(directory, *command, LHC_API_HOST=host, LHC_API_PORT=port, **ports.settings(TOKENS))
    assert told == "COMPLETED: hello from Java"


def test_javascript_registers_and_runs(ports: Ports, tmp_path: Path) -> None:
    """Its client has neither workers nor client certificates, and takes a token that somebody else has got."""
    directory = tmp_path / "javascript"
    installed(PROGRAMS / "javascript", directory, "npm", "ci", "--ignore-scripts", "--no-audit", "--no-fund")
    with PublishedClient(ports.addresses[PLAIN]) as client:
        client.deploy("nothing", lambda wf: None)
    _, _, port = ports.addresses[TOKENS].partition(":")
    # grpc-js sends the host as the TLS server name, and Node.js refuses an IP address as that name.
    settings = {"HOST": "localhost", "PORT": port, "PROTOCOL": "TLS"}
    lines = [f"LHC_API_{name}={value}" for name, value in settings.items()]
    (directory / "config").write_text("\n".join([*lines, f"LHC_CA_CERT={ports.authority.root}"]))
    token = ports.provider.clients_token()
    assert says(directory, "node", "greeter.js", "config", token) == "COMPLETED: greet-in-javascript"
