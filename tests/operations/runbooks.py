"""The settings, machines and checks with which the tests follow the runbooks."""

import urllib.error
import urllib.request

from littlehorse.model import GetLatestWfSpecRequest

from tests.chaos import stepped_server
from tests.operations.machines import Machines
from tests.processes.published_client import PublishedClient

PEER_PORT, HTTP_PORT = 2011, 1822
PATIENT = "min_election_timeout_s = 0.75\nmax_election_timeout_s = 1.5\n"
PARTITIONED = f"partitions = 2\n{PATIENT}"
START_SECONDS_MAX = 120.0
KEPT = "kept"
PARTITIONS_SECONDS_MAX = 180.0


def addresses(machines: Machines) -> list[str]:
    return [node.client for node in machines.running]


def configure(machines: Machines, change) -> None:
    for node in machines.nodes.values():
        node.configuration.write_text(change(node.configuration.read_text()))


class Stepped(Machines):
    """Machines with clocks of their own, which `chronyc makestep` sets right."""

    def clock(self, name: str) -> stepped_server.ClockStep:
        return stepped_server.ClockStep(self.directory / f"{name}.clock")

    def type(self, line: str, name: str = "konik-1") -> str:
        if line != "chronyc makestep":
            return super().type(line, name)
        self.clock(name).seconds = 0.0
        return ""


def page(machines: Machines, name: str, path: str) -> tuple[int, str]:
    direct = urllib.request.build_opener(urllib.request.ProxyHandler({}))
    try:
        answer = direct.open(f"http://{machines.host(name)}:{HTTP_PORT}{path}", timeout=10)
    except urllib.error.HTTPError as refusal:
        answer = refusal
    with answer:
        return answer.status, answer.read().decode()


def nothing_is_lost(machines: Machines) -> None:
    for node in machines.running:
        with PublishedClient(node.client) as client:
            assert client.stub.GetLatestWfSpec(GetLatestWfSpecRequest(name=KEPT)).id.name == KEPT
