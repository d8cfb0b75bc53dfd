"""Which outages make a running node unready."""

import asyncio

import pytest
import pytest_asyncio

from konik.cluster.operations import outages
from konik.cluster.operations.health.facts import Surveyor
from konik.cluster.operations.monitoring import Monitoring
from tests.unit.cluster.operations.replicas import FakeNode
from tests.unit.cluster.operations.surveys import Sketch
from tests.unit.sdk.conftest import FakeClock

pytestmark = pytest.mark.asyncio

OTHERS = "bcde"
ALL = ("n1", *OTHERS)


class Probed:
    """Node n1, which holds only partition 0. A node without facts never answers."""

    def __init__(self, tmp_path, monkeypatch):
        self.facts, self.clock, self.asked = Sketch(ALL, ("bcd", "cde")).facts, FakeClock(), set()
        self.node = FakeNode(tmp_path)
        self.node.place(list("bcd"), list("cde"))
        self.node.nodes = lambda number: ALL
        monkeypatch.setattr(Surveyor, "ask_node", self._ask)
        monkeypatch.setattr(outages, "ASK_SECONDS", 0)
        self.monitoring = Monitoring(self.node, self.node.config, now=self.clock.monotonic)

    async def _ask(self, node):
        self.asked.add(node)
        return self.facts[node] if node in self.facts else await asyncio.Event().wait()

    def cut(self, nodes, *numbers):
        for name in nodes:
            self.facts[name].unserved[:] = numbers
        self.node.unserved = set(self.facts["n1"].unserved)

    def lag(self, nodes):
        for name in nodes:
            for replica in self.facts[name].replicas.values():
                replica.is_current = False
        self.node.replicas[0].current = False

    async def is_ready(self, after=outages.LASTING_SECONDS_MIN):
        for seconds in (0, after, 0):
            self.clock.now += seconds
            ready, _ = await self.monitoring.readiness()
        return ready


@pytest_asyncio.fixture
async def n1(tmp_path, monkeypatch):
    probed = Probed(tmp_path, monkeypatch)
    assert await probed.is_ready()
    return probed


@pytest.mark.parametrize(
    ("own", "theirs", "is_ready"), [([1], [], False), ([1], [2], True), ([1, 2], [2], False), ([1], [1], True)]
)
async def test_a_gateway_that_is_cut_off_is_unready_only_if_another_does_better(n1, own, theirs, is_ready):
    n1.cut(["n1"], *own)
    n1.cut(OTHERS, *theirs)
    assert await n1.is_ready() == is_ready
    assert (await n1.monitoring.readiness()).reasons[0] == "partition 1: no replica with a leader can be reached"
    n1.cut(["n1"])
    assert await n1.monitoring.readiness() == (True, [])


async def test_the_verdict_does_not_wait_for_the_nodes_behind_the_cut(n1):
    n1.cut(["n1"], 1)
    del n1.facts["b"], n1.facts["c"], n1.facts["d"]
    assert not await n1.is_ready()
    n1.cut("e", 1)
    assert await n1.is_ready(after=0)


async def test_a_node_does_not_yield_to_one_that_restarts_or_hangs(n1):
    n1.cut(["n1"], 1)
    n1.facts["n1"].presence.restarting.extend("bcd")
    n1.facts["e"].presence.gateway_is_silent = True
    assert await n1.is_ready()


async def test_elections_leave_a_node_ready_and_a_lasting_loss_of_all_leaders_does_not(n1):
    for _ in range(3):
        n1.lag(ALL)
        n1.cut(ALL, 0, 1, 2)
        assert await n1.is_ready(after=1.5)
        n1.node.replicas[0].current = True
        n1.cut(ALL)
        assert await n1.is_ready()
    assert not n1.asked
    n1.lag(ALL)
    n1.cut(ALL, 0, 1, 2)
    assert not await n1.is_ready()


@pytest.mark.parametrize(("slow", "is_ready"), [(ALL, True), ([], True), (["n1"], False)], ids=["all", "gateway", "n1"])
async def test_a_busy_node_is_unready_only_if_the_replicas_of_another_do_better(n1, slow, is_ready):
    n1.lag(slow)
    assert await n1.is_ready() == is_ready


async def test_a_gateway_whose_replicas_are_all_down_is_unready(n1):
    n1.node.replicas[0].is_down, n1.facts["n1"] = True, None
    assert not await n1.is_ready()


async def test_a_node_that_stops_is_unready_at_once(n1):
    n1.monitoring.on_stop()
    assert not await n1.is_ready(after=0)
