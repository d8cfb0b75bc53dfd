"""`konik health` names a problem with its runbook, and the runbook's commands end it."""

import json
import os
import shutil
import signal
import sys
import time
from collections.abc import Iterator
from datetime import timedelta
from pathlib import Path

import grpc
import pytest
from grpc_health.v1.health_pb2 import HealthCheckRequest, HealthCheckResponse
from grpc_health.v1.health_pb2_grpc import HealthStub

from konik.cluster.replica.metrics import LAST_BACKUP
from konik.server.pki import ca
from tests.chaos import stepped_server
from tests.chaos.network import Network
from tests.chaos.privileges import permitted_or_skipped
from tests.operations.machines import Machines, blocks
from tests.operations.runbooks import (
    PARTITIONED,
    PATIENT,
    PEER_PORT,
    START_SECONDS_MAX,
    Stepped,
    addresses,
    configure,
    page,
)
from tests.polling import eventually
from tests.processes.health import until_problems
from tests.processes.partitioned import children_of
from tests.releases.history import release

pytestmark = pytest.mark.slow

NAMES = ("konik-1", "konik-2", "konik-3", "konik-4")
DAY = timedelta(days=1)

IMPATIENT = """
from konik.cluster.operations.health import rules
from konik.sdk.cli.main import main
rules.UPGRADE_PAUSE_SECONDS_MAX = 1
main()
"""
IMPATIENT_SERVER = (sys.executable, "-P", "-c", IMPATIENT, "server")
"""A node for which an upgrade has stalled after a second, instead of an hour.

Without `-P`, a release's interpreter would find the checkout's entry points in the working directory.
"""


def runbooks(machines: Machines, *problems: str) -> dict[str, str]:
    """Waits for exactly these problems, and returns the runbook of each kind."""
    return {each.kind: each.runbook for each in until_problems(addresses(machines), *problems).problems}


def test_unreachable_node(tmp_path: Path) -> None:
    with Machines(tmp_path) as machines:
        machines.start()
        machines.nodes["konik-2"].signal(signal.SIGKILL)
        eventually(lambda: len(machines.running) == 2, "the node has died")
        assert runbooks(machines, "node-down konik-2", "under-replicated 0")["node-down"] == "unreachable-node"
        repair, check = blocks("unreachable-node")
        machines.follow(repair)
        until_problems(addresses(machines))
        assert machines.follow(check) == "No problems.\n"


@pytest.mark.sampled(1)
@pytest.mark.parametrize("is_child", [False, True], ids=["only-process", "child"])
def test_crash_loop(tmp_path: Path, is_child: bool) -> None:
    with Machines(tmp_path) as machines:
        configure(machines, lambda text: (PARTITIONED if is_child else PATIENT) + text)
        machines.start()
        node, (read, restart) = machines.nodes["konik-2"], blocks("crash-loop")
        for _ in range(3):
            eventually(node.status, "it has started", START_SECONDS_MAX)
            eventually(lambda: readiness(machines, node.name) == (200, "OK!\n"), "it runs", START_SECONDS_MAX)
            until_problems(addresses(machines))
            if is_child:
                children_of(node)[1].kill()
            else:
                node.kill()
                machines.type("systemctl start konik", node.name)
        problem = "crash-loop 1 konik-2" if is_child else "crash-loop konik-2"
        assert runbooks(machines, problem) == {"crash-loop": "crash-loop"}
        assert ("signal SIGKILL" in machines.follow(read)) == is_child
        for _ in range(3):
            machines.follow(restart)
            machines.whole(3)
        until_problems(addresses(machines))


def test_missing_vote(tmp_path: Path) -> None:
    with Machines(tmp_path) as machines:
        configure(machines, lambda text: text.replace("admit_nodes = true", "admit_nodes = false"))
        for node in machines.nodes.values():
            node.data.parent.mkdir(parents=True)
            node.bootstrap()
        machines.whole(3)
        machines.nodes["konik-3"].kill()
        machines.follow(*blocks("lost-disk"))
        found = runbooks(machines, "replica-without-vote 0 konik-3", "under-replicated 0")
        assert found["replica-without-vote"] == "missing-vote"
        status = json.loads(machines.type("konik status -o json --server konik-1.example.org:2023"))
        assert [each["role"] for each in status["members"]][2] == "empty"
        machines.follow(*blocks("missing-vote"))
        until_problems(addresses(machines))


def test_wrong_clock(tmp_path: Path) -> None:
    with Stepped(tmp_path) as machines:
        for name, node in machines.nodes.items():
            node.command = stepped_server.command(tmp_path / f"{name}.clock")
        machines.start()
        machines.clock("konik-2").seconds = -30.0
        assert runbooks(machines, "clock-wrong konik-2") == {"clock-wrong": "wrong-clock"}
        machines.follow(*blocks("wrong-clock"))
        until_problems(addresses(machines))


@pytest.fixture
def network() -> Iterator[Network]:
    yield from permitted_or_skipped(lambda: Network(NAMES))


class Firewalled(Machines):
    """Machines whose firewall is a routing rule, which the runbook's `ufw allow` deletes."""

    blocked: tuple[str, int]
    """The node, and the port of other nodes that it cannot reach."""

    def type(self, line: str, name: str = "konik-1") -> str:
        if not line.startswith("ufw allow"):
            return super().type(line, name)
        assert self.network is not None
        if str(self.blocked[1]) in line.split()[2].removesuffix("/tcp").split(","):
            self.network.unblock_port(name, *self.blocked)
        return ""


def is_serving(machines: Machines, name: str) -> bool:
    with grpc.insecure_channel(machines.nodes[name].client, [("grpc.enable_http_proxy", 0)]) as channel:
        return HealthStub(channel).Check(HealthCheckRequest(), timeout=10).status == HealthCheckResponse.SERVING


def readiness(machines: Machines, name: str) -> tuple[int, str]:
    return page(machines, name, "/readyz")


def test_unreachable_link(tmp_path: Path, network: Network) -> None:
    with Firewalled(tmp_path, NAMES, network) as machines:
        configure(machines, lambda text: PARTITIONED + text)
        machines.follow(f"# on {', '.join(NAMES)}\nsystemctl start konik")
        eventually(lambda: all(node.status() for node in machines.running), "all nodes serve", START_SECONDS_MAX)
        until_problems(addresses(machines))
        holders = sorted(machines.nodes["konik-1"].figures.partitions[1].nodes)
        [gateway] = set(NAMES) - set(holders)
        machines.blocked = gateway, PEER_PORT + 10
        for name in holders:
            network.block_port(name, *machines.blocked)

        links = (f"link-down {' '.join(sorted((gateway, name)))}" for name in holders)
        assert set(runbooks(machines, f"gateway-cut-off 1 {gateway}", *links).values()) == {"unreachable-link"}
        eventually(lambda: readiness(machines, gateway)[0] == 503, "the gateway is not ready")
        assert "partition 1: no replica with a leader can be reached" in readiness(machines, gateway)[1]
        assert [readiness(machines, name) for name in holders] == [(200, "OK!\n")] * 3

        _, repair = blocks("unreachable-link")[0].split("\n", 1)
        machines.follow(f"# on {', '.join(holders)}\n{repair}")
        until_problems(addresses(machines))
        assert readiness(machines, gateway) == (200, "OK!\n")


@pytest.mark.sampled(1)
@pytest.mark.parametrize("is_isolated", [False, True], ids=["from-one-partition", "from-all-nodes"])
def test_only_the_node_that_is_cut_off_becomes_unready(tmp_path: Path, network: Network, is_isolated: bool) -> None:
    """No health check runs meanwhile. The isolated node is the leader, so the others hold an election."""
    with Machines(tmp_path, NAMES, network) as machines:
        configure(machines, lambda text: (PATIENT if is_isolated else PARTITIONED) + text)
        machines.follow(f"# on {', '.join(NAMES)}\nsystemctl start konik")
        eventually(lambda: all(node.status() for node in machines.running), "all nodes serve", START_SECONDS_MAX)
        until_problems(addresses(machines))
        eventually(lambda: all(readiness(machines, name)[0] == 200 for name in NAMES), "all nodes are ready")
        if is_isolated:  # A node is ready before it votes, and the others need their votes for the election.
            machines.whole(len(NAMES))
        status = machines.nodes["konik-1"].figures
        [cut] = [status.leader] if is_isolated else set(NAMES) - set(status.partitions[1].nodes)
        others, port = set(NAMES) - {cut}, () if is_isolated else (PEER_PORT + 10,)

        def has_become(is_ready: bool) -> bool:
            assert not {name: answer for name in others if (answer := readiness(machines, name))[0] != 200}
            return (readiness(machines, cut)[0] == 200) == is_ready

        for name in others:
            (network.block if is_isolated else network.block_port)(name, cut, *port)
        started = time.monotonic()
        eventually(lambda: has_become(False), "the node is not ready")
        print(f"unready after {time.monotonic() - started:.1f} s")
        assert is_serving(machines, cut), "a liveness probe over gRPC must not restart the node"
        for name in others:
            (network.unblock if is_isolated else network.unblock_port)(name, cut, *port)
        eventually(lambda: has_become(True), "the node is ready again", START_SECONDS_MAX)


def test_old_backup(tmp_path: Path) -> None:
    with Machines(tmp_path) as machines:
        machines.start()
        [block] = blocks("backup")
        machines.follow(block)
        until_problems(addresses(machines))
        [record] = tmp_path.glob(f"var/*/data/{LAST_BACKUP}")
        then = time.time() - 3 * DAY.total_seconds()
        os.utime(record, (then, then))
        assert runbooks(machines, "backup-old") == {"backup-old": "backup"}
        (tmp_path / "konik.backup").unlink()
        machines.follow(block)
        until_problems(addresses(machines))


def test_certificate_that_expires_soon(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    with Machines(tmp_path) as machines:
        files = tmp_path / "cluster"
        monkeypatch.setattr(ca, "YEAR", 10 * DAY)
        made = ca.issue_for_node(files / "certificates", "konik-2", [machines.host("konik-2")])
        shutil.copytree(made, files / "konik-2" / "tls", dirs_exist_ok=True)
        machines.start()
        assert runbooks(machines, "certificate-expires konik-2") == {"certificate-expires": "expired-certificate"}
        machines.follow(*blocks("expired-certificate"))
        until_problems(addresses(machines))


def test_stalled_upgrade(tmp_path: Path) -> None:
    with Machines(tmp_path) as machines:

        def upgrade(name: str) -> None:
            machines.nodes[name].command = IMPATIENT_SERVER
            machines.follow(f"# on {name}\nsystemctl stop konik\nsystemctl start konik")
            machines.whole(3)

        for node in machines.nodes.values():
            node.command = str(release().python), *IMPATIENT_SERVER[1:]  # The leader answers, whatever its release.
        machines.start()
        upgrade("konik-1")
        upgrade("konik-2")
        assert runbooks(machines, "mixed-versions") == {"mixed-versions": "upgrade"}
        upgrade("konik-3")
        until_problems(addresses(machines))
