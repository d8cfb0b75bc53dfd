"""What tests use to run clusters, tested itself."""

import subprocess
import sys
from pathlib import Path

import pytest

from konik.api.pb.cluster_pb2 import NodeStatus
from tests.processes.fork_server import command_of, run_forked
from tests.processes.server_processes import Cluster


class NeverIdle(Cluster):
    """Commits another entry whenever it is asked how it is, and has not applied that one yet."""

    last = 0

    def statuses(self) -> list[NodeStatus]:
        self.last += 1
        return [NodeStatus(leader="node-1", commit_index=self.last, applied_index=self.last - 1)]


def test_a_cluster_is_whole_though_callers_go_on(tmp_path: Path) -> None:
    cluster = NeverIdle(tmp_path)
    cluster.whole()
    assert cluster.is_whole()


PROGRAM = """
import os, sys
import library
print(__name__, sys.argv[1:], sys.path[0], os.getcwd(), os.getpgrp() == os.getpid(), library.NAME)
print("warning", file=sys.stderr)
sys.exit(3)
"""


@pytest.mark.parametrize("arguments", [["program.py"], ["-m", "program"], ["-c", PROGRAM], ["-P", "program.py"]])
def test_a_forked_program_behaves_as_in_a_new_interpreter(arguments: list[str], tmp_path: Path) -> None:
    (tmp_path / "program.py").write_text(PROGRAM)
    (tmp_path / "libraries").mkdir()
    (tmp_path / "libraries" / "library.py").write_text("NAME = 'library'")
    command = [sys.executable, *arguments, "word"]
    options = {"cwd": tmp_path, "env": {"PYTHONPATH": "libraries"}, "start_new_session": True}
    new, forked = subprocess.run(command, capture_output=True, text=True, **options), run_forked(command, **options)
    assert (forked.returncode, forked.stdout, forked.stderr) == (3, new.stdout, "warning\n")


def test_only_a_plain_line_runs_without_a_shell() -> None:
    assert command_of("konik start greet 'name=A $b' --wait") == ["konik", "start", "greet", "name=A $b", "--wait"]
    for line in ('konik show "$RUN"', "konik list | wc", "A=1 konik list", "konik deploy *.py", "rm file"):
        assert command_of(line) == ["sh", "-c", line]
