"""The programs of `examples/quickstart/` and `examples/littlehorse/`."""

import re
import subprocess
import sys
from pathlib import Path

import psutil
import pytest

pytestmark = pytest.mark.slow

EXAMPLES = Path(__file__).parents[2] / "examples"


def output_of(program):
    ran = subprocess.run([sys.executable, EXAMPLES / program], capture_output=True, text=True, timeout=180)
    assert ran.returncode == 0 and "Traceback" not in ran.stderr, ran.stdout + ran.stderr
    return ran.stdout


def test_the_quickstart_kills_the_leader_and_prints_what_its_readme_shows(tmp_path, monkeypatch):
    def without_nodes(text):
        return re.sub(r"node-\d +\w+ +pid \d+|kill -9 \d+", "", text)

    monkeypatch.setenv("TMPDIR", str(tmp_path))
    output = output_of("quickstart/run.py")
    [shown] = re.findall(r"```text\n(.*?)```", (EXAMPLES / "quickstart" / "README.md").read_text(), re.DOTALL)
    assert without_nodes(output) == without_nodes(shown)
    killed, successor = re.findall(r"leader +pid (\d+)", output)
    assert f"kill -9 {killed}\n" in output and successor != killed
    assert not any(psutil.pid_exists(int(pid)) for pid in re.findall(r"pid (\d+)", output))
    assert list(tmp_path.iterdir()) == []


def test_littlehorses_client_verifies_a_customer(shared_cluster, monkeypatch):
    host, _, port = shared_cluster.addresses[0].rpartition(":")
    monkeypatch.setenv("LHC_API_HOST", host)
    monkeypatch.setenv("LHC_API_PORT", port)
    monkeypatch.setenv("no_proxy", host)
    output = output_of("littlehorse/identity_check.py")
    assert "you are verified" in output and "COMPLETED" in output
