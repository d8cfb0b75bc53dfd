"""Which of LittleHorse's workers may poll after the loss of the node that got their heartbeats."""

import pytest
import pytest_asyncio

from konik.api.pb.task_requests_pb2 import PollTaskRequest, ReportTaskRun
from konik.cluster.partitions.heartbeats import Heartbeats
from konik.cluster.tickets.standby import Standby
from tests.unit.cluster.hand_clock import HandClock

pytestmark = pytest.mark.asyncio

REPORT = ReportTaskRun(task_run_id={"task_guid": "call"})


class Node:
    """Node b of three, whose workers send their heartbeats to a."""

    def __init__(self):
        self.clock, self.live, self.heartbeats, self.on_backlog = HandClock(), "abc", {}, None
        self.standby = Standby(self, self.read, self.clock)

    async def read(self, names):
        ages = {id: (node, self.clock.now - at) for id, (node, at) in self.heartbeats.items()}
        return Heartbeats(self.live, [ages[id] if id in ages and ages[id][1] < 90 else None for *_, id in names])

    def watch(self, queue, on_backlog):
        self.on_backlog = on_backlog
        return lambda: setattr(self, "on_backlog", None)

    def join(self, id="w", node="a", is_java=False):
        if node:
            self.heartbeats[id] = node, self.clock.now
        return self.standby.join("default", PollTaskRequest(client_id=id), tuple, has_one_address=is_java)

    def deliver(self, worker):
        self.standby.on_delivery(worker, REPORT.task_run_id.SerializeToString(), 0)

    def report(self, tenant="default"):
        self.standby.on_report(tenant, REPORT.SerializeToString())

    async def wait(self, seconds):
        self.clock.now += seconds
        await self.standby.check()

    async def lose_a(self):
        for self.live in "abc", "bc", "bc":
            await self.wait(0.5)


@pytest_asyncio.fixture
async def node():
    yield (node := Node())
    node.standby.close()


async def test_it_polls_only_while_calls_wait_at_some_partition(node):
    worker = node.join()
    await node.lose_a()
    node.on_backlog(1, 3)
    await node.wait(0.1)
    assert not worker.may_poll
    await node.wait(0.5)
    node.on_backlog(0, 0)
    assert worker.may_poll
    node.on_backlog(1, 0)
    assert not worker.may_poll


async def test_other_workers_are_never_held_back(node):
    workers = node.join("reports"), node.join("elsewhere", "c"), node.join("raw", None)
    node.deliver(workers[0])
    node.report()
    await node.lose_a()
    await node.wait(1_000)
    assert all(each.may_poll for each in workers) and node.on_backlog is None


async def test_a_silent_worker_is_cut_off_until_its_long_task_ends(node):
    worker = node.join()
    await node.lose_a()
    node.on_backlog(0, 1)
    node.deliver(worker)
    await node.wait(118)
    assert worker.may_poll
    await node.wait(1)
    node.report("another tenant")
    assert not worker.may_poll
    node.report()
    node.on_backlog(0, 0)
    assert worker.may_poll


async def test_an_idle_worker_gets_one_trial_unless_it_is_the_java_client(node):
    python, java = node.join(), node.join("java", is_java=True)
    await node.lose_a()
    await node.wait(1_000)
    node.on_backlog(0, 5)
    await node.wait(29)
    assert not python.may_poll
    await node.wait(1)
    assert python.may_poll and not java.may_poll
    node.deliver(python)
    assert not python.may_poll


@pytest.mark.parametrize("end", ["a balancer moves its heartbeats", "the node returns"])
async def test_standby_ends(node, end):
    worker = node.join(is_java=True)
    await node.lose_a()
    await node.wait(200)
    if end == "the node returns":
        node.live = "abc"
    else:
        node.heartbeats["w"] = "c", node.clock.now
    await node.wait(0.5)
    assert worker.may_poll and not worker.is_cut_off and node.on_backlog is None


@pytest.mark.parametrize(("absent_s", "may_poll"), [(200, False), (400, True)])
async def test_a_worker_without_streams_is_remembered_for_a_while(node, absent_s, may_poll):
    worker = node.join()
    await node.lose_a()
    node.standby.leave(worker, tuple)
    await node.wait(absent_s)
    assert node.join(node=None).may_poll == may_poll
