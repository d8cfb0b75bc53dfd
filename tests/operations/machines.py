"""Machines that are set up as deploy/README.md says and do what a runbook says: a process and a loopback address each.

`konik init` writes their configurations and certificates, and the unit's own command line starts them.
"""

import os
import re
import shlex
import sys
from collections.abc import Iterable
from itertools import count
from pathlib import Path

from konik.api.pb.cluster_pb2 import NodeStatus
from konik.server.cli.init import ADMINISTRATOR
from tests.chaos.network import Network
from tests.polling import eventually
from tests.processes.fork_server import command_of, run_forked
from tests.processes.partitioned import children_of, wait_for_exit
from tests.processes.server_processes import SERVER, START_SECONDS_MAX, Node

ROOT = Path(__file__).parents[2]
RUNBOOKS = ROOT / "docs" / "operations" / "runbooks.md"
UNIT = ROOT / "deploy" / "systemd" / "konik.service"
PLAIN = 2025
"""A port on each machine for itself alone."""

PROGRAMS = Path(sys.executable).parent
_networks = count(os.getpid() * 7)


def blocks(section: str, language: str = "sh") -> list[str]:
    """What a section of the runbooks has people type."""
    text = RUNBOOKS.read_text().partition(f"\n## {section}\n")[2].partition("\n## ")[0]
    return re.findall(rf"^```{language}\n(.*?)^```$", text, re.MULTILINE | re.DOTALL)


class Machines:
    """`konik-1` and so on. Use it as a context manager: no process outlives it."""

    def __init__(
        self,
        directory: Path,
        names: Iterable[str] = ("konik-1", "konik-2", "konik-3"),
        network: Network | None = None,
        is_closed: bool = False,
    ) -> None:
        """Without a `network` of their own they share this machine's loopback addresses.

        Unless the cluster `is_closed`, it has no administrator, so that tests can use the plain port.
        """
        self.network = network
        self.is_closed = is_closed
        network = next(_networks) % 60_000 + 256
        self._network = f"127.{network // 250}.{network % 250 + 1}"
        self.directory = directory
        self.nodes: dict[str, Node] = {}
        self.init(*names)

    def __enter__(self) -> "Machines":
        return self

    def __exit__(self, *_: object) -> None:
        children = [child for node in self.running for child in children_of(node).values()]
        for node in self.running:
            node.kill()
        wait_for_exit(children)

    def host(self, name: str) -> str:
        if self.network is not None:
            return self.network.hosts[name]
        return f"{self._network}.{name.rpartition('-')[2]}"

    @property
    def running(self) -> list[Node]:
        return [node for node in self.nodes.values() if node.is_running]

    def init(self, *names: str) -> None:
        """Gives these machines files in which all of them stand."""
        self.type("konik init " + " ".join(f"{name}={self.host(name)}" for name in names))
        for name in names:
            self._set_up(name)

    def _set_up(self, name: str) -> None:
        place, host = self.directory / "cluster" / name, self.host(name)
        file = place / "konik.toml"
        if (new := place / "konik.toml.new").exists():  # `konik init` keeps a file that has been edited.
            new.replace(file)
        text = file.read_text().replace("0.0.0.0", host)
        if not self.is_closed:
            text = text.replace(ADMINISTRATOR, "")
        plain = f'listen = "{host}:{PLAIN}"\nallow_anonymous = true\nlog_format = "journal"\n'
        file.write_text(self._here(name, text).replace("peer_listen =", f"{plain}peer_listen =", 1))
        if name not in self.nodes:
            command = SERVER if self.network is None else (*self.network.command(name), *SERVER)
            self.nodes[name] = Node(name, self.directory, f"{host}:{PLAIN}", command)
            self.nodes[name].configuration = file
            self.nodes[name].data = self.directory / "var" / name / "data"

    def _here(self, name: str, text: str) -> str:
        """The same with the places of this test in the place of those of the document."""
        places = {
            "/etc/konik": self.directory / "cluster" / name,
            "/var/lib/konik": self.directory / "var" / name,
            "/mnt/larger": self.directory / "larger",
            "/var/backups/konik": self.directory / "backups",
        }
        for there, here in places.items():
            text = text.replace(there, str(here))
        return re.sub(r"(konik-\d)\.example\.org", lambda found: self.host(found[1]), text)

    def start(self) -> None:
        for name in self.nodes:
            self._systemctl(name, "start")
        self.whole(len(self.nodes))

    def _systemctl(self, name: str, verb: str) -> None:
        node = self.nodes[name]
        if verb == "stop":
            if node.is_running:
                node.terminate()
            return
        assert verb == "start"
        line = re.findall(r"^ExecStart=\S+ server --config \S+ (.*)$", UNIT.read_text(), re.MULTILINE)
        node.data.parent.mkdir(parents=True, exist_ok=True)
        node.start(*line[0].split())

    def follow(self, block: str) -> str:
        """Does what a block says, each line on the machines that the comment before it names; what was printed."""
        on, printed = ["konik-1"], []
        for line in block.splitlines():
            if line.startswith("# on "):
                on = re.findall(r"konik-\d", line)
            elif line.strip():
                for name in on:
                    printed.append(self.type(line, name))
        return "".join(printed)

    def type(self, line: str, name: str = "konik-1") -> str:
        words = shlex.split(line)
        if words[0] == "systemctl":
            self._systemctl(name, words[1])
            return ""
        if words == ["journalctl", "-u", "konik", "-p", "err"]:
            return "".join(re.findall(r"^<[0-3]>(.*\n)", self.nodes[name].log.read_text(), re.MULTILINE))
        own = {"KONIK_CERTIFICATES": str(self.directory / "cluster" / "operator")}
        if not Path(own["KONIK_CERTIFICATES"]).exists():
            own = {}
        environment = os.environ | own | {"PATH": f"{PROGRAMS}:{os.environ['PATH']}"}
        done = run_forked(command_of(self._here(name, line)), cwd=self.directory, env=environment)
        assert done.returncode == 0, f"{line}: {done.stderr}{done.stdout}"
        return done.stdout

    def whole(self, votes: int) -> None:
        """Waits until all that run follow one leader, and so many members vote."""

        def look() -> bool:
            statuses: list[NodeStatus | None] = [node.status() for node in self.running]
            found = [status for status in statuses if status is not None]
            leaders = {status.leader for status in found}
            voting = {sum(member.votes for member in status.members) for status in found}
            return len(found) == len(statuses) and len(leaders) == 1 and all(leaders) and voting == {votes}

        eventually(look, f"{votes} members vote", 2 * START_SECONDS_MAX, self.logs)

    def logs(self) -> str:
        return "\n".join(node.tail(1_000) for node in self.running)
