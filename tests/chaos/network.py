"""A network with one namespace for each node, each connected to a bridge by a veth pair.

Clients use the bridge's own address. Unplugging a node removes its link from the bridge, so packets vanish without an
error, as after a power failure. A one-way cut is a blackhole rule in the receiver's namespace. A slow link goes
through `slow_link.py`.

All names contain the process id, and the addresses are from the range that RFC 2544 reserves for tests, so several
networks can exist concurrently. Each new network removes those of killed processes.
"""

import json
import os
import re
import signal
import subprocess
import sys
from collections.abc import Sequence
from contextlib import suppress
from pathlib import Path

from tests import programs
from tests.processes.small_disks import NotPermitted

PREFIX = "konik"
NETWORKS = 1 << 14
"""The number of blocks of eight addresses in 198.18.0.0/15."""

RULES_FIRST, RULES_LOCAL = 10, 100
"""The priorities of the routing rules. Blackhole rules must precede the local table."""

SWITCH_MAC = "02:00:00:00:00:01"
"""By default a bridge has the address of one of its links. Unplugging that link would also cut the other nodes off."""

SLOW_LINK = (sys.executable, str(Path(__file__).parent / "slow_link.py"))


class Network:
    """A context manager that removes everything at its end. Raises NotPermitted."""

    def __init__(self, nodes: Sequence[str]) -> None:
        pid = os.getpid()
        base = (198 << 24) + (18 << 16) + 8 * (pid % NETWORKS)
        self.switch = f"{PREFIX}{pid}"
        self.clients = _dotted(base + 6)
        """The address from which clients call."""
        self.hosts = {node: _dotted(base + number) for number, node in enumerate(nodes, 1)}
        self._links = {node: f"{self.switch}-{number}" for number, node in enumerate(nodes, 1)}
        self._slow: dict[str, subprocess.Popen[bytes]] = {}

    def __enter__(self) -> "Network":
        remove_leftovers()
        try:
            self._build()
        except BaseException:
            self.__exit__()
            raise
        return self

    def __exit__(self, *_: object) -> None:
        for node in list(self._slow):
            self.fast(node)
        _remove(self.switch)

    def _build(self) -> None:
        _ip("link", "add", self.switch, "address", SWITCH_MAC, "type", "bridge")
        _ip("address", "add", f"{self.clients}/29", "dev", self.switch)
        _ip("link", "set", self.switch, "up")
        for node, link in self._links.items():
            _ip("netns", "add", link)
            _ip("link", "add", link, "type", "veth", "peer", "name", "eth0", "netns", link)
            _ip("link", "set", link, "master", self.switch, "up")
            _ip("-n", link, "address", "add", f"{self.hosts[node]}/29", "dev", "eth0")
            _ip("-n", link, "link", "set", "eth0", "up")
            _ip("-n", link, "link", "set", "lo", "up")
            _ip("-n", link, "rule", "add", "pref", str(RULES_LOCAL), "lookup", "local")
            _ip("-n", link, "rule", "delete", "pref", "0")

    def command(self, node: str) -> tuple[str, ...]:
        """Returns the prefix that runs a command in the node's namespace, without an extra process."""
        return ("ip", "netns", "exec", self._links[node])

    def unplug(self, node: str) -> None:
        """Cuts the node off from the other nodes and from clients."""
        _ip("link", "set", self._links[node], "nomaster")

    def plug(self, node: str) -> None:
        _ip("link", "set", self._links[node], "master", self.switch)

    def block(self, node: str, source: str) -> None:
        """Drops the packets from `source` to `node`, but not those in the other direction."""
        _ip("-n", self._links[node], *self._rule("add", source))

    def unblock(self, node: str, source: str) -> None:
        """Reverses `block`."""
        _ip("-n", self._links[node], *self._rule("delete", source))

    def block_port(self, node: str, source: str, port: int) -> None:
        """Drops the packets from `source` to one TCP port of `node`, as a firewall does."""
        _ip("-n", self._links[node], *self._rule("add", source, "ipproto", "tcp", "dport", str(port)))

    def unblock_port(self, node: str, source: str, port: int) -> None:
        """Reverses `block_port`."""
        _ip("-n", self._links[node], *self._rule("delete", source, "ipproto", "tcp", "dport", str(port)))

    def cut_port(self, node: str, source: str, port: int) -> None:
        """Like `block_port`, and also drops the packets that the port sends to `source`."""
        self.block_port(node, source, port)
        _ip("-n", self._links[source], *self._rule("add", node, "ipproto", "tcp", "sport", str(port)))

    def uncut_port(self, node: str, source: str, port: int) -> None:
        """Reverses `cut_port`."""
        self.unblock_port(node, source, port)
        _ip("-n", self._links[source], *self._rule("delete", node, "ipproto", "tcp", "sport", str(port)))

    def _rule(self, change: str, source: str, *selectors: str) -> tuple[str, ...]:
        return ("rule", change, "pref", str(RULES_FIRST), "from", self.hosts[source], *selectors, "blackhole")

    def slow(self, node: str, delay_ms: float, jitter_ms: float, loss: float) -> None:
        """Delays or drops each packet from and to the node."""
        outer, inner = f"{self._links[node]}o", f"{self._links[node]}i"
        _ip("link", "add", outer, "type", "veth", "peer", "name", inner)
        _ip("link", "set", inner, "up")
        settings = (str(delay_ms), str(jitter_ms), str(loss))
        command = [*SLOW_LINK, inner, self._links[node], *settings]
        self._slow[node] = relay = subprocess.Popen(command, stdout=subprocess.PIPE)
        assert relay.stdout is not None and relay.stdout.readline(), (
            "the slow link must be ready before the fast one is removed"
        )
        self.unplug(node)
        _ip("link", "set", outer, "master", self.switch, "up")

    def fast(self, node: str) -> None:
        """Reverses `slow`."""
        relay = self._slow.pop(node)
        _ip("link", "delete", f"{self._links[node]}o")
        with relay:
            relay.kill()
        self.plug(node)


def remove_leftovers() -> None:
    """Removes the networks of dead processes."""
    for link in json.loads(_ip("-json", "link", "show", "type", "bridge") or "[]"):
        made_by = re.fullmatch(rf"{PREFIX}(\d+)", link.get("ifname", ""))
        if made_by and not Path(f"/proc/{made_by[1]}").exists():
            _remove(made_by[0])


def _remove(switch: str) -> None:
    """Removes the network of this name, and kills the processes in it.

    Links are deleted first. The kernel would delete them with their namespace, but so late that the next network of
    this name could collide with them.
    """
    for link in json.loads(_ip("-json", "link", "show") or "[]"):
        if re.fullmatch(rf"{switch}(-\d+o?)?", link["ifname"]):
            _ip("link", "delete", link["ifname"])
    for namespace in json.loads(_ip("-json", "netns", "list") or "[]"):
        if namespace["name"].startswith(f"{switch}-"):
            for pid in _ip("netns", "pids", namespace["name"]).split():
                with suppress(ProcessLookupError):
                    os.kill(int(pid), signal.SIGKILL)
            _ip("netns", "delete", namespace["name"])


def _ip(*arguments: str) -> str:
    """Runs `ip`. Raises NotPermitted with its error message."""
    if sys.platform != "linux":
        raise NotPermitted("needs Linux's network namespaces")
    done = subprocess.run([programs.require("ip"), *arguments], capture_output=True, text=True, check=False)
    if done.returncode:
        raise NotPermitted(f"needs network namespaces: `ip {' '.join(arguments)}`: {done.stderr.strip()}")
    return done.stdout


def _dotted(address: int) -> str:
    return ".".join(str(address >> shift & 255) for shift in (24, 16, 8, 0))
