"""The runbook lost-partition, on five nodes that really have the problem, while the other partition is under load."""

import asyncio
import json
import re
import threading
import urllib.request
from collections.abc import Iterator
from contextlib import ExitStack
from itertools import count
from pathlib import Path

import grpc
import pytest
from google.protobuf.empty_pb2 import Empty
from littlehorse.model import RunWfRequest, WfRunId

from konik.api.pb import ids_pb2
from konik.sdk import Client, FailedPrecondition
from konik.sdk.admin.recovery import plan_recovery, start_recovery
from konik.server.auth.callers import RUN_ID
from konik.statemachine.topology import routing, slots
from tests.operations.machines import Machines, blocks
from tests.polling import eventually
from tests.processes.partitioned import children_of, wait_for_exit
from tests.processes.published_client import PublishedClient
from tests.processes.server_processes import START_SECONDS_MAX

# The TLS handshakes of five joining nodes time out if other tests take the CPU.
pytestmark = [pytest.mark.slow, pytest.mark.alone]

NAMES = [f"konik-{number}" for number in range(1, 6)]
SETTINGS = "partitions = 2\nmin_election_timeout_s = 1.5\nmax_election_timeout_s = 3.0\n"
TABLE = routing.Routing(routing.even([[], []]))
SECONDS_MAX = 120.0
WORKFLOW = "kept"


def partition_of(id: str) -> int:
    return TABLE.owner(slots.of_wf_run("default", ids_pb2.WfRunId(id=id)))


def ids_in(partition: int, prefix: str) -> Iterator[str]:
    return (id for number in count() if partition_of(id := f"{prefix}-{number}") == partition)


def voters(machines: Machines, partition: int) -> set[str]:
    """Returns the partition's voters as its leader sees them, or nothing if it has none."""
    for status in filter(None, (node.status() for node in machines.running)):
        for each in status.partitions:
            if each.partition == partition and each.replica.node and each.replica.leader == each.replica.node:
                return {member.node for member in each.replica.members if member.votes}
    return set()


def wait_for_voters(machines: Machines, partition: int, names: list[str]) -> None:
    what = f"the voters of partition {partition} are {names}"
    eventually(lambda: voters(machines, partition) == set(names), what, SECONDS_MAX, machines.logs)


def wait_for_no_leader(machines: Machines, partition: int) -> None:
    def look() -> bool:
        statuses = [node.status() for node in machines.running]
        return all(status is not None and not status.partitions[partition].replica.leader for status in statuses)

    eventually(look, f"partition {partition} has no leader", SECONDS_MAX, machines.logs)


def are_dead(machines: Machines, *names: str) -> bool:
    lines = [line for node in machines.running for line in node.log.read_text().splitlines() if "is dead" in line]
    return all(any(f"peer={name}" in line for line in lines) for name in names)


def kill(machines: Machines, *names: str) -> None:
    children = [child for name in names for child in children_of(machines.nodes[name]).values()]
    for name in names:
        machines.nodes[name].kill()
    wait_for_exit(children)


def start_runs(machines: Machines, partition: int, prefix: str) -> list[str]:
    """Starts runs in the partition, and waits until its replica on konik-1 has them."""
    ids = ids_in(partition, prefix)
    with PublishedClient(machines.nodes["konik-1"].client) as client:
        return [client.run(WORKFLOW, next(ids)).id.id for _ in range(5)]


def find_all(machines: Machines, ids: list[str]) -> None:
    with PublishedClient(machines.nodes["konik-1"].client) as client:
        assert [client.stub.GetWfRun(WfRunId(id=id), timeout=30).id.id for id in ids] == ids


class Load:
    """Starts runs in one partition without retries, until the block ends. No start may fail or be lost."""

    def __init__(self, machines: Machines, partition: int, node: str) -> None:
        self._machines, self._ids, self._address = machines, ids_in(partition, "load"), machines.nodes[node].client
        self._started: list[str] = []
        self._errors: list[grpc.RpcError] = []
        self._stop, self._thread = threading.Event(), threading.Thread(target=self._run)

    def _run(self) -> None:
        with PublishedClient(self._address) as client:
            while not self._stop.wait(0.1):
                try:
                    request = RunWfRequest(wf_spec_name=WORKFLOW, id=next(self._ids))
                    self._started.append(client.stub.RunWf(request, timeout=30).id.id)
                except grpc.RpcError as error:
                    self._errors.append(error)

    def __enter__(self) -> None:
        self._thread.start()

    def __exit__(self, failure: type[BaseException] | None, *_: object) -> None:
        self._stop.set()
        self._thread.join()
        if failure is None:
            assert self._started and not self._errors
            find_all(self._machines, self._started)


@pytest.fixture
def machines(tmp_path: Path, request: pytest.FixtureRequest) -> Iterator[Machines]:
    """Partition 1 is on the first three nodes. A parameter adds settings."""
    with Machines(tmp_path, NAMES) as machines:
        for node in machines.nodes.values():
            node.configuration.write_text(SETTINGS + getattr(request, "param", "") + node.configuration.read_text())
        machines.follow(f"# on {', '.join(NAMES)}\nsystemctl start konik")
        wait_for_voters(machines, 0, NAMES)
        wait_for_voters(machines, 1, NAMES[:3])
        with PublishedClient(machines.nodes["konik-1"].client) as client:
            client.deploy(WORKFLOW, lambda wf: None)
        try:
            yield machines
        finally:
            kill(machines, *(node.name for node in machines.running))


def refusal(machines: Machines, line: str) -> str:
    with pytest.raises(AssertionError) as failed:
        machines.follow(line)
    return " ".join(str(failed.value).split())


@pytest.mark.sampled(1)
@pytest.mark.parametrize("machines", ["", "replace_after_s = 30\n"], ids=["silent", "dead"], indirect=True)
def test_two_machines_of_a_partition_are_lost(machines: Machines) -> None:
    recover, remove = blocks("lost-partition")
    assert "nothing to recover" in refusal(machines, recover)
    kept = start_runs(machines, 1, "kept")
    kill(machines, "konik-2", "konik-3")
    wait_for_no_leader(machines, 1)
    wait_for_voters(machines, 0, NAMES)
    if "replace_after_s = 30" in machines.nodes["konik-1"].configuration.read_text():
        eventually(lambda: are_dead(machines, "konik-2", "konik-3"), "the nodes count as dead", SECONDS_MAX)
    healthy = [child for node in machines.running for child in children_of(node).values()]
    with Load(machines, 0, "konik-4"):
        starts_without_an_id_avoid_partition_1(machines)
        asyncio.run(an_outdated_plan_is_refused(machines))
        said = machines.follow(recover)
        assert "konik-2: does not answer" in said and "can lose acknowledged commands" in said
        assert "Nothing was changed" in said and "partition 1 serves again, and konik-1 leads it" in said
        kept += start_runs(machines, 1, "later")
        machines.follow(remove)
        wait_for_voters(machines, 1, ["konik-1", "konik-4", "konik-5"])
    assert all(child.is_running() for child in healthy)
    find_all(machines, kept)


def starts_without_an_id_avoid_partition_1(machines: Machines) -> None:
    """Half of these starts would go to partition 1, if nothing steered them."""
    node, starts = machines.nodes["konik-5"], range(12)

    async def by_konik() -> list[str]:
        async with Client(node.client) as client:
            return [(await client.run_wf(WORKFLOW)).id.id for _ in starts]

    def by_http() -> str:
        address = f"http://{re.findall(r'(?m)^http = .(.*).$', node.configuration.read_text())[0]}"
        body, headers = json.dumps({"wfSpecName": WORKFLOW}).encode(), {"Content-Type": "application/json"}
        request = urllib.request.Request(f"{address}/littlehorse.LittleHorse/RunWf", body, headers)
        with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(request, timeout=30) as response:
            return json.load(response)["id"]["id"]

    def has_noticed(client: PublishedClient) -> bool:
        """A gateway offers a run id once it knows of the failure, which takes a heartbeat longer than for a replica."""
        _, call = client.stub.GetServerVersion.with_call(Empty(), timeout=30)
        offered = dict(call.trailing_metadata()).get(RUN_ID)
        return offered is not None and partition_of(offered) == 0

    with PublishedClient(node.client) as client:
        eventually(lambda: has_noticed(client), "the gateway notices the failure", SECONDS_MAX, machines.logs)
        ids = [client.run(WORKFLOW).id.id for _ in starts]
    ids += asyncio.run(by_konik()) + [by_http() for _ in starts]
    assert len(set(ids)) == 3 * len(starts) and set(map(partition_of, ids)) == {0}


async def an_outdated_plan_is_refused(machines: Machines) -> None:
    async with Client(machines.nodes["konik-1"].client) as client:
        plan = await plan_recovery(client, 1)
        plan.fingerprint ^= 1
        with pytest.raises(FailedPrecondition, match="have changed"):
            await start_recovery(client, 1, plan)


@pytest.mark.fuzz
def test_old_replicas_return_and_later_lose_their_data(machines: Machines) -> None:
    recover, _ = blocks("lost-partition")
    kept = start_runs(machines, 1, "kept")
    kill(machines, "konik-2", "konik-3")
    wait_for_no_leader(machines, 1)
    wait_for_voters(machines, 0, NAMES)
    machines.follow(recover)
    kept += start_runs(machines, 1, "later")

    # The two old replicas are a majority of the old members, and nobody can tell them of the recovery.
    kill(machines, "konik-1", "konik-4", "konik-5")
    machines.follow("# on konik-2 and konik-3\nsystemctl start konik")
    returned = [machines.nodes[name] for name in ("konik-2", "konik-3")]
    for node in returned:
        eventually(lambda node=node: node.logged("this replica waits until partition 0"), "it is fenced", SECONDS_MAX)
    assert not voters(machines, 1)
    machines.follow("# on konik-1, konik-4 and konik-5\nsystemctl start konik")
    wait_for_voters(machines, 1, NAMES[:3])
    assert all(len(list(node.data.glob("partitions/1.superseded-*"))) == 1 for node in returned)
    find_all(machines, kept)

    for node in returned:
        children_of(node)[1].suspend()
    for node in returned:
        (node.data / "partitions" / "1").rename(node.data / "damaged")
        children_of(node)[1].kill()
    wait_for_no_leader(machines, 1)
    with PublishedClient(returned[0].client) as client, pytest.raises(grpc.RpcError, match="`konik health` says"):
        client.stub.GetWfRun(WfRunId(id=kept[0]), timeout=60)
    assert "konik-2: empty" in machines.follow(recover)
    wait_for_voters(machines, 1, NAMES[:3])
    find_all(machines, kept)


@pytest.mark.fuzz
@pytest.mark.parametrize("machines", ["replace_after_s = 10\n"], ids=["dead"], indirect=True)
def test_a_node_that_was_replaced_after_a_recovery_keeps_its_old_replica(machines: Machines) -> None:
    recover, _ = blocks("lost-partition")
    start_runs(machines, 1, "kept")
    kill(machines, "konik-2", "konik-3")
    wait_for_no_leader(machines, 1)
    wait_for_voters(machines, 0, NAMES)
    machines.follow(recover)
    wait_for_voters(machines, 1, ["konik-1", "konik-4", "konik-5"])

    # While the partition does not serve, the old replicas do not set themselves aside, so their supervisors decide.
    directories = [machines.nodes[name].data / "partitions" for name in ("konik-2", "konik-3")]
    with ExitStack() as frozen:
        for replica in [children_of(node)[1] for node in machines.running]:
            replica.suspend()
            frozen.callback(replica.resume)
        machines.follow("# on konik-2 and konik-3\nsystemctl start konik")
        eventually(lambda: not any((each / "1").exists() for each in directories), "the replicas leave", SECONDS_MAX)
    assert [len(list(each.glob("1.superseded-*/log.lmdb"))) for each in directories] == [1, 1]


def test_partition_0_is_recovered_while_partition_1_serves(machines: Machines) -> None:
    recover, remove = blocks("lost-partition")
    kept = start_runs(machines, 0, "kept")
    kill(machines, *NAMES[2:])
    wait_for_no_leader(machines, 0)
    wait_for_voters(machines, 1, NAMES[:3])
    assert "recover it first" in refusal(machines, recover)
    with Load(machines, 1, "konik-2"):
        assert "partition 0 serves again" in machines.follow(recover.replace("recover 1", "recover 0"))
        wait_for_voters(machines, 0, NAMES[:2])
        with PublishedClient(machines.nodes["konik-2"].client) as client:
            client.deploy("new", lambda wf: None)
            client.run("new", next(ids_in(1, "new")))

        machines.follow("# on konik-3\nsystemctl start konik")
        first = machines.nodes["konik-1"]
        eventually(
            lambda: first.logged("konik-3 is from before the partition was recovered"), "it is refused", SECONDS_MAX
        )
        assert voters(machines, 0) == set(NAMES[:2])
        machines.follow(*blocks("lost-disk"))
        wait_for_voters(machines, 0, NAMES[:3])
        machines.follow(remove.replace("konik-2", "konik-4").replace("konik-3", "konik-5"))
    find_all(machines, kept)


@pytest.mark.fuzz
def test_a_majority_that_is_removed_after_a_recovery_of_partition_0_stops_when_it_returns(machines: Machines) -> None:
    recover, _ = blocks("lost-partition")
    kept, lost = start_runs(machines, 1, "kept"), NAMES[2:]
    kill(machines, *lost)
    wait_for_no_leader(machines, 0)
    machines.follow(recover.replace("recover 1", "recover 0"))
    wait_for_voters(machines, 0, NAMES[:2])
    health = "konik health --server konik-1.example.org:2023"
    left_to_do = refusal(machines, health)
    assert all(f"`konik member remove {name}`" in left_to_do for name in lost), left_to_do
    said = [machines.follow(f"konik member remove {name} --yes --server konik-1.example.org:2023") for name in lost]
    assert "No problems" in machines.follow(health)

    machines.follow(f"# on {', '.join(lost)}\nsystemctl start konik")
    for node in map(machines.nodes.get, lost):
        assert node.ended(START_SECONDS_MAX) == 0 and node.logged("this node was removed from the cluster")
    assert list(machines.nodes["konik-3"].data.glob("partitions/1*/log.lmdb"))
    assert said == [f"{name} is no longer a member\n" for name in lost]

    machines.follow(*blocks("removed-node"))
    wait_for_voters(machines, 0, NAMES[:3])
    wait_for_voters(machines, 1, NAMES[:3])
    find_all(machines, kept)
