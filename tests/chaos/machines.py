"""Machines for fault injection. Each has a network namespace, a disk, a settable clock and a server.

The nodes share an object store, and each has an HTTP listener with files.
"""

import os
import shutil
import ssl
import tempfile
from collections.abc import Mapping
from contextlib import ExitStack
from pathlib import Path
from typing import cast

from tests.chaos import disks
from tests.chaos.disks import Disk
from tests.chaos.network import Network
from tests.chaos.stepped_server import ClockStep, command
from tests.mock_s3 import LOCATION, MockS3
from tests.ports import PORTS
from tests.processes.authority import Authority
from tests.processes.partitioned import PartitionedCluster
from tests.processes.server_processes import Cluster, Node

NODES = ("node-1", "node-2", "node-3")
NODES_MAX = 5
"""A `Network` has addresses for this many."""
DIRECTORY = "konik-chaos-"
WEB_PORT = PORTS[-1]
FREQUENT_CHECKPOINTS = {"checkpoint_commands": 1_000, "log_tail_entries": 100}
"""Settings with which faults hit checkpoints, and a node that was down needs a snapshot."""


class Machines:
    """A context manager that removes everything at its end, but copies the logs to `keep`. Raises NotPermitted."""

    def __init__(
        self, keep: Path | None = None, settings: Mapping[str, object] = FREQUENT_CHECKPOINTS, size: int = len(NODES)
    ) -> None:
        """`settings` are added to each node's configuration."""
        self._names = [f"node-{number}" for number in range(1, size + 1)]
        self.network = Network(self._names)
        self._keep, self._settings = keep, settings
        self.has_partitions = "partitions" in settings
        """Whether the nodes may have child processes."""
        self.partitions = cast(int, settings.get("partitions", 1))
        """How many partitions the cluster starts with."""
        self.web = {node: f"https://{host}:{WEB_PORT}" for node, host in self.network.hosts.items()}
        """The URL of each node's HTTP listener."""
        self._stack = ExitStack()

    def __enter__(self) -> "Machines":
        with ExitStack() as stack:
            directory = Path(tempfile.mkdtemp(prefix=f"{DIRECTORY}{os.getpid()}-"))
            stack.callback(shutil.rmtree, directory)
            stack.enter_context(self.network)
            remove_leftovers()  # Only now, because the network has killed the processes that used them.
            self.disks = {node: stack.enter_context(Disk(directory / node)) for node in self._names}
            self.clocks = {node: ClockStep(directory / f"{node}.clock") for node in self._names}
            stack.callback(self._keep_logs, directory)
            self.object_store = stack.enter_context(MockS3(self.network.clients))
            env = ("env", *(f"{name}={value}" for name, value in self.object_store.variables.items()))
            self._authority = Authority(directory / "authority")
            self.web_tls = ssl.create_default_context(cafile=self._authority.root)
            kind = PartitionedCluster if self.has_partitions else Cluster
            self.cluster = kind(
                directory,
                len(self._names),
                tables=self._tables,
                hosts=self.network.hosts,
                general_node=self._names[-1],  # The state checksums then compare the two paths.
                allow_anonymous=True,
                listen=f"0.0.0.0:{PORTS[0]}",  # Operators call over loopback.
                command=lambda node: (*self.network.command(node), *env, *command(directory / f"{node}.clock")),
                **self._settings,
            )
            stack.enter_context(self.cluster)
            self.cluster.bootstrap()
            self._stack = stack.pop_all()
        return self

    def __exit__(self, *_: object) -> None:
        self._stack.close()

    def _tables(self, node: str) -> str:
        certificate, key = self._authority.issue(f"{node}-web", self.network.hosts[node])
        return (
            f'{self._authority.table(node)}[listeners.web]\nlisten = "0.0.0.0:{WEB_PORT}"\nprotocol = "http"\n'
            f'certificate = "{certificate}"\nkey = "{key}"\nfiles = "{LOCATION}"\n'
        )

    def _keep_logs(self, directory: Path) -> None:
        if self._keep is not None:
            self._keep.mkdir(parents=True, exist_ok=True)
            for log in directory.glob("*.log"):
                shutil.copy(log, self._keep)

    def others(self, *nodes: Node) -> list[Node]:
        return [node for node in self.cluster.nodes if node not in nodes]


def remove_leftovers() -> None:
    """Removes the disks and directories of killed processes. `Network` removes their networks."""
    base = Path(tempfile.gettempdir())
    disks.remove_leftovers(rf"{base}/{DIRECTORY}(\d+)-")
    for directory in base.glob(f"{DIRECTORY}*"):
        if not Path(f"/proc/{directory.name.removeprefix(DIRECTORY).partition('-')[0]}").exists():
            shutil.rmtree(directory, ignore_errors=True)
