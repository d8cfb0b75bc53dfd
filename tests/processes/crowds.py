"""Checks that a node still works while a crowd calls it, and reads its peak memory."""

from pathlib import Path

from littlehorse.model import LHStatus

from tests.processes.published_client import PublishedClient

GET_WF_RUN = "/littlehorse.LittleHorse/GetWfRun"
MEGABYTE = 1 << 20


def works(address: str, id: str) -> None:
    """A workflow is deployed and run there."""
    with PublishedClient(address) as client:
        client.deploy("nothing", lambda wf: None)
        assert client.ended(client.run("nothing", id)).status == LHStatus.COMPLETED


def memory(pid: int) -> int:
    """The most that the process ever had, in bytes."""
    (line,) = [line for line in Path(f"/proc/{pid}/status").read_text().splitlines() if line.startswith("VmHWM")]
    return int(line.split()[1]) * 1024
