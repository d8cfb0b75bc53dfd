"""Operating real nodes with several partitions: status, probes, audit, backup, restore and recovery."""

import json
import shutil
import threading
import urllib.request
from collections.abc import Iterator
from contextlib import contextmanager
from datetime import timedelta
from itertools import count

import pytest
from littlehorse.model import (
    CorrelatedEventConfig,
    ExternalEventDefId,
    LHStatus,
    PutCorrelatedEventRequest,
    PutExternalEventDefRequest,
    SearchCorrelatedEventRequest,
)
from littlehorse.workflow import WorkflowThread

from konik.sdk import SyncClient, sleep, workflow
from tests.polling import eventually
from tests.processes.callers import runs
from tests.processes.commands import done
from tests.processes.partitioned import PartitionedCluster, children_of
from tests.processes.published_client import PublishedClient, value

pytestmark = pytest.mark.slow

WORKFLOW, EVENT = "waits-for-payment", ExternalEventDefId(name="paid")
SECONDS_MAX = 120.0


def waits_for_payment(wf: WorkflowThread) -> None:
    wf.wait_for_event(EVENT.name, correlation_id=wf.declare_str("key").required())


def deploy(client: PublishedClient) -> None:
    request = PutExternalEventDefRequest(name=EVENT.name, correlated_event_config=CorrelatedEventConfig())
    client.stub.PutExternalEventDef(request)
    client.deploy(WORKFLOW, waits_for_payment)


def pay(client: PublishedClient, id: str) -> None:
    client.stub.PutCorrelatedEvent(PutCorrelatedEventRequest(key=id, external_event_def_id=EVENT, content=value("ok")))


def paid(client: PublishedClient) -> set[str]:
    request, found = SearchCorrelatedEventRequest(external_event_def_id=EVENT, limit=500), set()
    while True:
        page = client.stub.SearchCorrelatedEvent(request)
        found.update(each.key for each in page.results)
        if not page.HasField("bookmark"):
            return found
        request.bookmark = page.bookmark


@contextmanager
def orders(client: PublishedClient) -> Iterator[list[str]]:
    """Starts runs and pays them, which sends messages between partitions. Yields the ids that were acknowledged."""
    acknowledged, numbers, stop = [], count(), threading.Event()

    def order() -> None:
        while not stop.is_set():
            id = f"order-{next(numbers)}"
            client.run(WORKFLOW, id, key=id)
            pay(client, id)
            acknowledged.append(id)

    threads = [threading.Thread(target=order) for _ in range(8)]
    for thread in threads:
        thread.start()
    try:
        yield acknowledged
    finally:
        stop.set()
        for thread in threads:
            thread.join()


def page(cluster: PartitionedCluster, path: str) -> str:
    with urllib.request.urlopen(f"http://{cluster.http['node-1']}{path}", timeout=SECONDS_MAX) as response:
        return response.read().decode()


def test_a_backup_under_load_is_a_consistent_cut(tmp_path):
    with PartitionedCluster(tmp_path / "old", size=1, checkpoint_commands=100) as old:
        with PublishedClient(old.bootstrap().addresses[0]) as client:
            deploy(client)
            with orders(client) as acknowledged:
                eventually(lambda: len(acknowledged) > 50, "orders arrive", SECONDS_MAX)
                for _ in range(3):
                    before = set(acknowledged)
                    said = done("backups", "take", tmp_path / "backups", "--keep", 1, "--server", old.addresses[0])
    assert "with 3 partitions" in said
    done("backups", "fetch", tmp_path / "backups", tmp_path / "file")

    with PartitionedCluster(tmp_path / "new", size=2, partitions=1, cluster_id="restored") as new:
        for node in new.nodes:
            done("restore", tmp_path / "file", "--config", node.configuration)
        new.start()
        with PublishedClient(new.addresses[1]) as client:
            events = paid(client)
            assert before <= events

            def matched() -> bool:
                """A lost message leaves a paid run waiting. One from after the cut completes an unpaid run."""
                assert runs(client, WORKFLOW, LHStatus.COMPLETED) <= events
                return not runs(client, WORKFLOW, LHStatus.RUNNING) & events

            eventually(matched, "every paid run completes", SECONDS_MAX)
            assert before <= runs(client, WORKFLOW, LHStatus.COMPLETED)


@workflow
def sleeps() -> None:
    sleep(timedelta(days=1))


def test_a_cluster_that_has_split_is_restored_and_splits_again(tmp_path):
    ids = {f"order-{number}" for number in range(20)}
    with PartitionedCluster(tmp_path / "old", size=1, partitions=1) as old:
        with PublishedClient(old.bootstrap().addresses[0]) as client:
            deploy(client)
            for id in ids:
                client.run(WORKFLOW, id, key=id)
        with SyncClient(old.addresses) as own:
            own.deploy(sleeps)
            for id in "abcdef":
                own.start(sleeps.options(id=id)).pause(f"check {id}")
            histories = {id: own.run(sleeps, id).history() for id in "abcdef"}
        assert [(each.kind, each.reason) for each in histories["a"].actions] == [("started", ""), ("paused", "check a")]
        done("partition", "split", 0, "-y", "--server", old.addresses[0])
        assert "with 2 partitions" in done("backup", tmp_path / "file", "--server", old.addresses[0])

    with PartitionedCluster(tmp_path / "new", size=1, partitions=1, cluster_id="restored") as new:
        done("restore", tmp_path / "file", "--config", new.nodes[0].configuration)
        new.start()
        done("partition", "split", 1, "-y", "--server", new.addresses[0])
        with SyncClient(new.addresses) as own:
            assert {id: own.run(sleeps, id).history() for id in histories} == histories
        with PublishedClient(new.addresses[0]) as client:
            for id in ids:
                pay(client, id)
            eventually(lambda: runs(client, WORKFLOW, LHStatus.COMPLETED) == ids, "all runs complete", SECONDS_MAX)


def test_one_survivor_recovers_all_partitions_and_the_other_node_joins_it(tmp_path):
    ids = {f"order-{number}" for number in range(20)}
    with PartitionedCluster(tmp_path, size=2) as cluster:
        survivor, lost = cluster.bootstrap().nodes
        with PublishedClient(survivor.client) as client:
            deploy(client)
            for id in ids:
                client.run(WORKFLOW, id, key=id)
        cluster.kill()
        shutil.rmtree(lost.data)
        cluster.configure(cluster_id="recovered", admit_nodes=True)
        said = done("recover", "--config", survivor.configuration, "--force-new-cluster", "--yes")
        assert "partition 2, from node-1: its log ends" in said
        survivor.start()
        cluster.whole()
        with PublishedClient(survivor.client) as client:
            for id in ids:
                pay(client, id)
            eventually(lambda: runs(client, WORKFLOW, LHStatus.COMPLETED) == ids, "all runs complete", SECONDS_MAX)
        lost.start("--join")
        eventually(lambda: all(len(each) == 2 for each in cluster.placements().values()), "it joins", SECONDS_MAX)
        cluster.whole()


def test_operators_see_every_partition(tmp_path):
    with PartitionedCluster(tmp_path, size=2) as cluster:
        server = ("--server", cluster.bootstrap().addresses[0])
        with PublishedClient(cluster.addresses[0]) as client:
            deploy(client)
            for number in range(20):
                client.run(WORKFLOW, f"order-{number}", key="none")

        shown = json.loads(done("status", "--output", "json", *server))["partitions"]
        assert [sorted(each["role"] for each in partition["replicas"]) for partition in shown] == [
            ["follower", "leader"]
        ] * 3
        assert "3 partitions" in done("status", *server)

        records = [json.loads(line) for line in done("audit", "--output", "json", *server).splitlines()]
        started = [each for each in records if each["method"] == "RunWf"]
        assert len(started) == 20 and {each["partition"] for each in started} == {0, 1, 2}

        other = next(node.name for node in cluster.nodes if node.name != cluster.leaders()[2])
        assert done("leader", "transfer", other, "--partition", 2, *server).startswith(f"{other} leads")

        eventually(lambda: page(cluster, "/readyz") == "OK!\n", "the node is ready", SECONDS_MAX)
        assert 'konik_replica_up{node="node-1",partition="2"} 1.0' in page(cluster, "/metrics")
        assert 'method="RunWf",node="node-1",partition="2",path="straight"' in page(cluster, "/metrics")
        child = children_of(cluster["node-1"])[2]
        child.suspend()
        assert page(cluster, "/healthz").startswith("warning: partition 2:")
        assert page(cluster, "/readyz").startswith("warning: partition 2:")
        assert 'konik_replica_up{node="node-1",partition="2"} 0.0' in page(cluster, "/metrics")

        child.resume()
