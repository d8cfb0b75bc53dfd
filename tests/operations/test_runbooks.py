"""Each runbook does what it says, typed as it stands in the document."""

import asyncio
import json
import shutil
from collections.abc import Iterator
from pathlib import Path

import pytest
from littlehorse.model import LHStatus, RunWfRequest

from konik.api.pb.cluster_pb2 import NodeStatus
from konik.sdk import SyncClient, task
from konik.sdk.client.environment import from_environment
from konik.server.pki import ca
from tests.chaos.network import Network
from tests.chaos.privileges import permitted_or_skipped
from tests.operations.machines import Machines, blocks
from tests.operations.runbooks import KEPT, PARTITIONS_SECONDS_MAX, nothing_is_lost
from tests.polling import eventually
from tests.processes import defective_server
from tests.processes.fork_server import KONIK, run_forked
from tests.processes.health import health
from tests.processes.partitioned import children_of, wait_for_exit
from tests.processes.published_client import PublishedClient
from tests.processes.server_processes import SERVER

PARTITIONED = "partitions = 3\nmin_election_timeout_s = 1.5\nmax_election_timeout_s = 3.0\n"
"""Twelve processes may share two cores with other tests, so elections wait longer."""


@pytest.fixture
def machines(tmp_path: Path) -> Iterator[Machines]:
    """A cluster that holds something."""
    with Machines(tmp_path) as machines:
        machines.start()
        with PublishedClient(machines.nodes["konik-3"].client) as client:
            client.deploy(KEPT, lambda wf: None)
        yield machines


def test_the_runbooks_need_no_other_client() -> None:
    assert "littlehorse" not in (Path(__file__).parents[2] / "docs" / "operations" / "runbooks.md").read_text()


@pytest.mark.slow
def test_lost_disk(machines: Machines) -> None:
    [block] = blocks("lost-disk")
    machines.follow(block)
    machines.whole(3)
    nothing_is_lost(machines)


@pytest.mark.slow
def test_lost_node(machines: Machines) -> None:
    machines.nodes.pop("konik-2").kill()
    machines.init("konik-1", "konik-3", "konik-4")
    start, *look, remove = blocks("lost-node")[0].splitlines(keepends=True)[1:]
    machines.follow(f"# on konik-4\n{start}")
    machines.whole(4)
    assert "konik-4" in machines.follow("".join(look))
    machines.follow(remove)
    machines.whole(3)
    nothing_is_lost(machines)


@pytest.fixture
def network() -> Iterator[Network]:
    yield from permitted_or_skipped(lambda: Network(("konik-1", "konik-2", "konik-3")))


@pytest.mark.slow
def test_unreachable_majority(tmp_path: Path, network: Network) -> None:
    with Machines(tmp_path, network=network) as machines:
        machines.start()
        network.unplug("konik-3")
        command = (*KONIK, "health", "--output", "json", "--server", machines.nodes["konik-3"].client)
        inside = run_forked((*network.command("konik-3"), *command))
        outage = json.loads(inside.stdout)["problems"][0]
        assert outage["message"].startswith("konik-3 cannot tell whether the cluster is serving")
        [block] = blocks(outage["runbook"])
        assert "leader konik-" in machines.follow(block)
        network.plug("konik-3")
        machines.whole(3)


@pytest.mark.slow
def test_lost_majority(machines: Machines) -> None:
    for name in ("konik-1", "konik-2"):
        machines.nodes[name].kill()
    survivor, others = blocks("lost-majority")
    assert "Nothing was changed" in machines.follow(survivor)
    machines.whole(1)
    machines.follow(others)
    machines.whole(3)
    nothing_is_lost(machines)


def partitions_are_whole(machines: Machines, replicas: int) -> None:
    def look() -> bool:
        statuses = [node.status() or NodeStatus() for node in machines.running]
        found = [each.replica for status in statuses for each in status.partitions]
        votes = [sum(member.votes for member in each.members) for each in found if each.leader]
        return votes == [replicas] * 3 * len(statuses)

    eventually(look, f"each partition has {replicas} voters", PARTITIONS_SECONDS_MAX, machines.logs)


@pytest.mark.fuzz
def test_lost_replica_and_lost_majority_with_three_partitions(tmp_path: Path) -> None:
    with Machines(tmp_path) as machines:
        for node in machines.nodes.values():
            node.configuration.write_text(PARTITIONED + node.configuration.read_text())
        machines.follow("# on konik-1, konik-2 and konik-3\nsystemctl start konik")
        partitions_are_whole(machines, 3)
        third = machines.nodes["konik-3"]
        with PublishedClient(third.client) as client:
            client.deploy(KEPT, lambda wf: None)

        before = children_of(third)
        machines.follow(*blocks("lost-replica"))
        wait_for_exit([before[2]])
        eventually(lambda: (third.data / "partitions" / "2").exists(), "the node creates an empty replica")
        partitions_are_whole(machines, 3)
        assert before[0].is_running() and before[1].is_running()

        for name in ("konik-1", "konik-2"):
            children = children_of(machines.nodes[name]).values()
            machines.nodes[name].kill()
            wait_for_exit(children)
        survivor, others = blocks("lost-majority")
        assert "partition 2, from konik-3" in machines.follow(survivor)
        partitions_are_whole(machines, 1)
        machines.follow(others)
        partitions_are_whole(machines, 3)
        nothing_is_lost(machines)


@pytest.mark.slow
def test_full_disk_is_replaced_by_a_larger_one(machines: Machines, tmp_path: Path) -> None:
    (tmp_path / "larger").mkdir()
    machines.follow(blocks("full-disk")[-1])
    machines.whole(3)
    assert (tmp_path / "larger" / "data").is_dir()
    nothing_is_lost(machines)


@pytest.mark.slow
def test_moved_cluster(machines: Machines) -> None:
    stop, start = blocks("moved-cluster")[0].split("# on konik-2, the new machine\n")
    machines.follow(stop)
    node, old = machines.nodes["konik-2"], machines.host("konik-2")
    new = old.removesuffix(".2") + ".22"
    shutil.rmtree(node.data)
    node.configuration.write_text(node.configuration.read_text().replace(old, new))
    node.client = node.client.replace(old, new)
    machines.follow(f"# on konik-2\n{start}")
    machines.whole(3)
    addresses = {member.node: member.address for member in machines.nodes["konik-1"].figures.members}
    assert addresses["konik-2"].startswith(new)
    nothing_is_lost(machines)


@pytest.mark.slow
def test_expired_certificate(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    with Machines(tmp_path) as machines:
        files = tmp_path / "cluster"
        with monkeypatch.context() as patch:
            patch.setattr(ca, "CERTIFICATE_YEARS", 0)
            patch.setattr(ca, "CLOCK_SKEW", ca.YEAR)
            for name in machines.nodes:
                made = ca.issue_for_node(files / "certificates", name, [machines.host(name)])
                shutil.rmtree(files / name / "tls")
                made.rename(files / name / "tls")
        for name in machines.nodes:
            machines.follow(f"# on {name}\nsystemctl start konik")
        node = machines.nodes["konik-2"]
        eventually(lambda: node.logged("certificate has expired"), "they do not hear each other", why_not=node.tail)
        [block] = blocks("expired-certificate")
        machines.follow(block)
        machines.whole(3)


@pytest.mark.slow
def test_stuck_worker(machines: Machines) -> None:
    node = machines.nodes["konik-1"]
    with PublishedClient(node.client) as client:
        client.work(hangs, "charge-card")
        client.deploy("pays", lambda wf: wf.execute("charge-card", retries=1, timeout_seconds=30))
        run = client.run("pays")
        client.arrived(run, 1)

        def told() -> bool:
            said = machines.follow(blocks("stuck-worker")[0])
            return "latest_heartbeat" in said and run.id.id in said and "task_worker_id: " in said

        eventually(told, "the commands say who has the task")
    with PublishedClient(node.client) as restarted:
        restarted.work(charges, "charge-card")
        assert restarted.ended(run, 90).status == LHStatus.COMPLETED


@task
def send_mail() -> None:
    pass


@pytest.mark.slow
def test_queue_backlog(machines: Machines) -> None:
    show, move = blocks("queue-backlog")
    with SyncClient(machines.nodes["konik-1"].client) as client:
        client.start(send_mail.options(queue="mial"))
        assert "no worker" in machines.follow(show)
        machines.follow(move)
        assert [(each.name, each.queued) for each in client.queues(send_mail)] == [("mail", 1)]


async def hangs() -> None:
    await asyncio.sleep(3600)


async def charges() -> None:
    pass


@pytest.mark.slow
def test_poisoned_command(tmp_path: Path) -> None:
    with Machines(tmp_path) as machines:
        for node in machines.nodes.values():
            node.command = defective_server.COMMAND
            node.configuration.write_text("checkpoint_seconds = 0.1\n" + node.configuration.read_text())
        machines.start()
        node = machines.nodes["konik-1"]
        block, rescue = blocks("poisoned-command")
        with PublishedClient(node.client) as client:
            client.deploy("sleeps", lambda wf: wf.sleep(seconds=1))
            order = client.stub.RunWf(RunWfRequest(wf_spec_name="sleeps", id="order-1093"))
            assert client.ended(order).status == LHStatus.ERROR
            said = machines.follow(block)
            assert "planted: order-1093 comes to a SLEEP node" in said and "RunWf" in said
            before = {name: each.figures.checkpoints for name, each in machines.nodes.items()}

            def is_history() -> bool:
                client.put_task_def("any")  # a checkpoint follows a command
                return all(each.figures.checkpoints > before[name] + 1 for name, each in machines.nodes.items())

            eventually(is_history, "no node applies the failed step again")
            for name, each in machines.nodes.items():  # an upgrade
                each.command = SERVER
                machines.follow(f"# on {name}\nsystemctl stop konik\nsystemctl start konik")
                machines.whole(3)
            machines.follow(rescue)
            assert client.ended(order).status == LHStatus.COMPLETED


@pytest.mark.slow
def test_backup(machines: Machines, tmp_path: Path) -> None:
    [block] = blocks("backup")
    assert machines.follow(block).count("konik-") >= 3
    assert (tmp_path / "konik.backup").stat().st_size > 0


@pytest.mark.slow
def test_new_authority(machines: Machines, tmp_path: Path) -> None:
    def connected(directory: Path) -> SyncClient:
        options = from_environment({"KONIK_CERTIFICATES": str(directory), "LHC_API_HOST": machines.host("konik-1")})
        return SyncClient(**options)

    forgotten = ca.issue_for_client(tmp_path / "cluster" / "certificates", "billing")
    with connected(forgotten) as billing:
        billing.subscriptions()
        for block, name in zip(blocks("new-authority"), ("konik-2", "konik-3", "konik-2"), strict=True):
            machines.follow(block)
            machines.follow(f"# on {name}\nsystemctl stop konik\nsystemctl start konik")
            machines.whole(3)
            with connected(tmp_path / "cluster" / "operator") as operator:
                operator.subscriptions()

        def untrusted() -> list[str]:
            billing.subscriptions()
            problems = health([machines.nodes["konik-1"].client]).problems
            return [each.subject for each in problems if each.kind == "caller-untrusted"]

        assert eventually(untrusted, "health names the forgotten caller", 60) == ["billing"]
