"""Runs `konik` commands against real nodes."""

import subprocess

from typer.testing import CliRunner

from konik.sdk.cli.main import app
from tests.processes.fork_server import run_konik
from tests.processes.partitioned import START_SECONDS_MAX, PartitionedCluster

COMMAND_SECONDS_MAX = 60.0
SPLIT_SECONDS_MAX = 180


def konik(*arguments: object) -> "subprocess.CompletedProcess[str]":
    """Runs the command in a process of its own."""
    return run_konik(*arguments, timeout=COMMAND_SECONDS_MAX)


def done(*arguments: object) -> str:
    """Returns the output of a command that must succeed."""
    ran = konik(*arguments)
    assert ran.returncode == 0, ran.stderr
    return ran.stdout


def refusal(*arguments: object) -> str:
    """Returns the error of a command that must fail."""
    ran = konik(*arguments)
    assert ran.returncode == 1, ran.stdout
    return ran.stderr


def konik_at(cluster: PartitionedCluster, *arguments: str) -> str:
    ran = run_konik(*arguments, "--server", ",".join(cluster.addresses), timeout=2 * START_SECONDS_MAX)
    assert ran.returncode == 0, ran.stdout + ran.stderr
    return ran.stdout


def konik_in_process(cluster, *words, exit_code=0):
    ended = CliRunner().invoke(app, [*words, "--server", cluster.addresses[0]], env={"COLUMNS": "200"})
    assert ended.exit_code == exit_code, ended.output
    return " ".join(ended.output.replace("│", "").split())


def konik_split(address: str, partition: int) -> subprocess.CompletedProcess[str]:
    return run_konik("partition", "split", partition, "-y", "--server", address, timeout=SPLIT_SECONDS_MAX)
