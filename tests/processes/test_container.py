"""The container's command line with the variables that the document gives, on this machine: it needs no file."""

import json
import os
import re
import signal
import subprocess
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import pytest

from konik.api.pb.cluster_pb2 import LEADER, NodeStatus
from tests.polling import eventually
from tests.ports import free_ports
from tests.processes.documents import DEPLOY, documented
from tests.processes.server_processes import START_SECONDS_MAX, STOP_SECONDS_MAX, status_of

pytestmark = pytest.mark.slow

KONIK = {"konik": [sys.executable, "-m", "konik.sdk.cli"]}


def instruction(name: str) -> list[str]:
    """What an instruction of the image says, as the list of words that it is."""
    found = re.findall(rf"^{name} (\[.*\])$", (DEPLOY / "Containerfile").read_text(), re.MULTILINE)
    return json.loads(found[-1]) if found else []


@contextmanager
def container(variables: dict[str, str], address: str, *arguments: str) -> Iterator[NodeStatus]:
    """The node in it, once it leads."""
    program, *words = instruction("ENTRYPOINT")
    line = [*KONIK[program], *words, *(arguments or instruction("CMD"))]
    process = subprocess.Popen(line, env={"PATH": os.environ["PATH"], **variables}, stderr=subprocess.PIPE, text=True)
    try:

        def look() -> NodeStatus | None:
            assert process.poll() is None, process.communicate()[1]
            status = status_of(address)
            return status if status is not None and status.role == LEADER else None

        yield eventually(look, "the node leads", START_SECONDS_MAX)
    finally:
        process.send_signal(signal.SIGTERM)
        process.communicate(timeout=STOP_SECONDS_MAX)
    assert process.returncode == 0


def test_the_container_starts_from_variables_alone(tmp_path: Path) -> None:
    client, peer, http = map(str, free_ports(3))
    here = {"/var/lib/konik": str(tmp_path), ":2023": f":{client}", ":2011": f":{peer}", ":1822": f":{http}"}
    variables, address = documented(here), f"localhost:{client}"
    with container(variables, address, "--bootstrap"):
        pass
    with container(variables, address) as status:
        assert [(member.node, member.address) for member in status.members] == [("konik-1", address)]
