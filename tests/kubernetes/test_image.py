"""The image, built and run as deploy/README.md says it, as restricted as the chart runs it.

BASE names what it is built on, PODMAN_FLAGS has more flags for its building, and PODMAN_RUN_FLAGS for its running.
"""

import json
import os
import subprocess
import urllib.request
from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.polling import eventually
from tests.ports import free_ports
from tests.processes.documents import documented

ROOT = Path(__file__).parents[2]
IMAGE = "localhost/konik-test:1"
BYTES_MAX = 350_000_000
HEALTHY_SECONDS_MAX = 20.0
RESTRICTED = ("--read-only", "--cap-drop=all", "--security-opt=no-new-privileges", "--tmpfs=/tmp", "--network=host")

pytestmark = [
    pytest.mark.slow,
    pytest.mark.skipif("BASE" not in os.environ, reason="BASE names no image to build on"),
]


def podman(*arguments: str) -> str:
    done = subprocess.run(["podman", *arguments], cwd=ROOT, capture_output=True, text=True)
    assert done.returncode == 0, done.stderr[-2_000:]
    return done.stdout.strip()


@pytest.fixture(scope="module")
def image() -> Iterator[str]:
    flags = os.environ.get("PODMAN_FLAGS", "").split()
    base = f"BASE={os.environ['BASE']}"
    podman("build", "-q", *flags, "--build-arg", base, "-f", "deploy/Containerfile", "-t", IMAGE, ".")
    yield IMAGE
    podman("rmi", IMAGE)


def test_it_is_small_and_nobody_in_it_is_root(image: str) -> None:
    [found] = json.loads(podman("inspect", image))
    assert found["Size"] < BYTES_MAX and found["Config"]["User"].isdigit() and found["Config"]["User"] != "0"


def test_it_starts_from_variables_alone_is_healthy_soon_and_ends_well(image: str, tmp_path: Path) -> None:
    client, peer, http = map(str, free_ports(3))
    variables = documented({":2023": f":{client}", ":2011": f":{peer}", ":1822": f":{http}"})
    flags = [*RESTRICTED, *os.environ.get("PODMAN_RUN_FLAGS", "").split()]
    given = [word for name, value in variables.items() for word in ("--env", f"{name}={value}")]
    container = podman("run", "--detach", *flags, *given, image, "--bootstrap")
    try:

        def healthy() -> bool:
            try:
                return urllib.request.urlopen(f"http://127.0.0.1:{http}/healthz", timeout=1).status == 200
            except OSError:
                return False

        eventually(healthy, "it is healthy", HEALTHY_SECONDS_MAX, lambda: podman("logs", container))
        podman("stop", "--time", "30", container)
        assert json.loads(podman("inspect", container))[0]["State"]["ExitCode"] == 0, "it had to be killed"
    finally:
        podman("rm", "--force", "--volumes", container)
