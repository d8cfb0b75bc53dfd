"""pytest fixtures and hooks. pytest discovers them through an entry point. The fixtures need the `testing` extra."""

import socket
import subprocess
import sys
from collections.abc import Callable, Generator, Iterator

import pytest

lazy from konik.sdk import WorkflowFunction
lazy from konik.sdk.workflow_function import recompiling
lazy from konik.testing import Cluster

READY = "ready"
TRIES = 5


@pytest.hookimpl(wrapper=True, trylast=True)
def pytest_runtestloop() -> Generator[None, object, object]:
    """Adds the lines of workflows to the coverage, before pytest-cov saves it. Each worker of xdist adds its own."""
    try:
        return (yield)
    finally:
        if (executed_lines := sys.modules.get("konik.testing.executed_lines")) is not None:  # Else no Cluster has run.
            executed_lines.save()


@pytest.hookimpl(wrapper=True)
def pytest_runtest_protocol(item: pytest.Item) -> Generator[None, object, object]:
    """Keeps from a real node the workflows that a Cluster has compiled, with its test's patches and with probes."""
    if "konik_server" not in getattr(item, "fixturenames", ()):
        return (yield)
    with recompiling():
        return (yield)


@pytest.fixture
def konik_cluster() -> Callable[..., Cluster]:
    """A factory for an in-process `Cluster`: `konik_cluster(buy).start(buy, ORDER)`."""

    def make(*workflows: WorkflowFunction[..., object], retries: bool = True) -> Cluster:
        return Cluster(*workflows, retries=retries)

    return make


@pytest.fixture(scope="session")
def konik_server() -> Iterator[str]:
    """The address of one real node, shared by the whole test session. It needs the `server` extra."""
    trouble = ""
    for _ in range(TRIES):
        port = _free_port()
        command = [sys.executable, "-m", "konik.sdk.cli", "dev", "--port", str(port)]
        with subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True) as node:
            assert node.stdout is not None and node.stderr is not None
            if any(line.startswith(READY) for line in node.stdout):
                yield f"127.0.0.1:{port}"
                node.terminate()
                return
            trouble = node.stderr.read()
    pytest.fail(f"`konik dev` does not start: {trouble}")


def _free_port() -> int:
    """Returns a free port. The node also needs neighbouring ports, which may be taken, so the caller retries."""
    with socket.socket() as probe:
        probe.bind(("127.0.0.1", 0))
        port: int = probe.getsockname()[1]
    return port
