"""Machines with a network of their own, from their first start until all are started again, while both clients call.

    make machines

The events of `make kubernetes` with one partition, on nodes that `konik init` and the systemd unit set up. Needs root.
Exit code 1 if something is lost, or a client sees an error whose server was up; 2 if this machine does not permit it.
"""

import argparse
import os
import shutil
import sys
import tempfile
import time
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from tests.chaos.network import Network
from tests.operations.clients import PROGRAM, Clients
from tests.operations.event_table import Table
from tests.operations.machines import Machines
from tests.processes.server_processes import START_SECONDS_MAX
from tests.processes.small_disks import NotPermitted

FIRST, LATER = ("konik-1", "konik-2", "konik-3"), ("konik-4", "konik-5")
AROUND_SECONDS = 0.5


class Fleet:
    """The machines, and what happens to them. The docstring of each event names it."""

    def __init__(self, machines: Machines) -> None:
        self.machines = machines
        self._gone: list[tuple[str, float, float]] = []

    def was_gone(self, server: str, since: float, until: float) -> bool:
        """As `WasGone`."""
        return any(server == gone and since <= end and until >= begin for gone, begin, end in self._gone)

    @contextmanager
    def away(self, name: str, votes: int = 3) -> Iterator[None]:
        """Until all are there again, clients of that node's own do not count."""
        began = time.time() - AROUND_SECONDS
        yield
        self.machines.whole(votes)
        assert (node := self.machines.nodes[name]).is_running, node.tail()
        self._gone.append((self.address(name), began, time.time() + AROUND_SECONDS))

    def address(self, name: str) -> str:
        return f"{self.machines.host(name)}:2023"

    def leader(self) -> str:
        return self.machines.running[0].figures.leader

    def do(self, name: str, *verbs: str) -> None:
        self.machines.follow(f"# on {name}\n" + "\n".join(f"systemctl {verb} konik" for verb in verbs))

    def kill_the_leader(self) -> None:
        """the leader killed, and started again"""
        with self.away(name := self.leader()):
            self.machines.nodes[name].kill()
            self.do(name, "start")

    def stop_the_leader(self) -> None:
        """the leader stopped for work on its machine, and started again"""
        with self.away(name := self.leader()):
            self.do(name, "stop", "start")

    def restart_all(self) -> None:
        """every node restarted, one after the other"""
        for name in FIRST:
            with self.away(name):
                self.do(name, "stop", "start")

    def grow(self) -> None:
        """from three nodes to five"""
        self.machines.init(*FIRST, *LATER)
        for name in LATER:
            self.do(name, "start")
        self.machines.whole(5)

    def lose_a_disk(self) -> None:
        """a disk lost with its machine"""
        with self.away("konik-1", votes=5):
            self.machines.nodes["konik-1"].kill()
            shutil.rmtree(self.machines.nodes["konik-1"].data)
            self.do("konik-1", "start")

    def shrink(self) -> None:
        """from five nodes to three"""
        for name in reversed(LATER):
            self.machines.follow(f"konik member remove {name} --server konik-1.example.org:2023")
            assert self.machines.nodes[name].ended(START_SECONDS_MAX) == 0
            del self.machines.nodes[name]
        self.machines.whole(3)

    def stop_and_start_all(self) -> None:
        for verb in ("stop", "start"):
            for name in self.machines.nodes:
                self.do(name, verb)
        self.machines.whole(3)


def travel(machines: Machines) -> tuple[list[str], bool]:
    """Goes all the way; the table of it, and whether all was well."""
    fleet, table = Fleet(machines), Table()
    table.without_calls("first start", machines.start)
    own = machines.directory / "cluster" / "operator"
    files = {"CA_CERT": own / "ca.pem", "CLIENT_CERT": own / "certificate.pem", "CLIENT_KEY": own / "key.pem"}
    environment = os.environ | {f"LHC_{key}": str(file) for key, file in files.items()} | {"LHC_API_PROTOCOL": "TLS"}
    clients = Clients([sys.executable, str(PROGRAM), *map(fleet.address, FIRST)], environment)
    work = fleet.kill_the_leader, fleet.stop_the_leader, fleet.restart_all
    for event in (*work, fleet.grow, fleet.lose_a_disk, fleet.shrink):
        table.under_calls(event, clients, fleet.was_gone)
    clients.ask("stop")
    table.without_calls("all stopped, and started again", fleet.stop_and_start_all)
    return table.rows, table.end(clients)


def on_new_machines() -> tuple[list[str], bool]:
    """As `travel`. Raises NotPermitted if this process cannot create network namespaces."""
    with (
        tempfile.TemporaryDirectory(prefix="konik-machines-") as directory,
        Network([*FIRST, *LATER]) as network,
        Machines(Path(directory), FIRST, network, is_closed=True) as machines,
    ):
        return travel(machines)


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.parse_args()
    try:
        rows, is_well = on_new_machines()
    except NotPermitted as refusal:
        print(refusal, file=sys.stderr)
        return 2
    print(*rows, sep="\n")
    return 0 if is_well else 1


if __name__ == "__main__":
    sys.exit(main())
