"""The runbook full-disk cures a cluster whose runs have filled its disks, after another file has taken the rest."""

import random
import re
import shutil
import signal
from base64 import b64encode
from collections.abc import Iterator
from contextlib import ExitStack, suppress
from itertools import count
from pathlib import Path

import grpc
import pytest
from littlehorse.model import DeleteWfRunRequest, LHStatus, RunWfRequest, WfRunId
from littlehorse.workflow import WorkflowThread

from tests.operations.machines import Machines, blocks
from tests.operations.runbooks import PARTITIONED, addresses, configure
from tests.polling import eventually
from tests.processes.health import health, until_problems
from tests.processes.published_client import PublishedClient, value
from tests.processes.small_disks import NotPermitted, SmallDisk

pytestmark = pytest.mark.slow

NAMES = ("konik-1", "konik-2", "konik-3")
SERVER = "--server konik-1.example.org:2023"
PAYLOAD_BYTES = 50_000
RUNS_MAX = 3_000
"""Their inputs alone are larger than a disk."""


@pytest.fixture
def disks(tmp_path: Path) -> Iterator[list[SmallDisk]]:
    with ExitStack() as mounted:
        try:
            yield [mounted.enter_context(SmallDisk(tmp_path / "var" / name)) for name in NAMES]
        except NotPermitted as refusal:
            pytest.skip(str(refusal))


def orders(wf: WorkflowThread) -> None:
    wf.declare_str("payload")


def packs(wf: WorkflowThread) -> None:
    wf.execute("pack")


async def pack() -> None:
    pass


def refusal_of_start(client: PublishedClient, id: str) -> grpc.RpcError | None:
    payload = b64encode(random.Random(id).randbytes(PAYLOAD_BYTES)).decode()  # hard to compress
    try:
        client.stub.RunWf(RunWfRequest(wf_spec_name="orders", id=id, variables={"payload": value(payload)}), timeout=30)
    except grpc.RpcError as refusal:
        assert refusal.code() is grpc.StatusCode.RESOURCE_EXHAUSTED, refusal
        return refusal
    return None


def test_full_disk(tmp_path: Path, disks: list[SmallDisk]) -> None:
    delete, compact, backup, _ = blocks("full-disk")
    with Machines(tmp_path) as machines:
        machines.start()
        with PublishedClient(machines.nodes["konik-1"].client) as client:
            client.deploy("orders", orders)
            client.put_task_def("pack")
            client.deploy("packs", packs)
            waiting = client.run("packs")

            refusal = next(filter(None, (refusal_of_start(client, f"order-{number}") for number in range(RUNS_MAX))))
            assert "nearly full" in refusal.details() and "full-disk" in refusal.details()
            for name, disk in zip(NAMES, disks, strict=True):
                # The file would also take the ballast, if the node released that while the file grows.
                machines.nodes[name].signal(signal.SIGSTOP)
                disk.fill()
                machines.nodes[name].signal(signal.SIGCONT)
            for node in machines.running:
                eventually(lambda node=node: node.logged("releasing the ballast"), "it uses its ballast")
            assert "disk-full" in machines.type(f"! konik health {SERVER}")

            assert client.stub.GetWfRun(WfRunId(id="order-0")).status == LHStatus.COMPLETED
            client.stub.DeleteWfRun(DeleteWfRunRequest(id=WfRunId(id="order-0")), timeout=30)
            client.work(pack, "pack")
            assert client.ended(waiting).status == LHStatus.COMPLETED
            assert refusal_of_start(client, "refused") is not None

            assert "deleted " in machines.follow(delete.replace(" 30d", " 0s"))
            before = [shutil.disk_usage(disk.place).free for disk in disks]
            printed = machines.follow(compact)
            assert [line.partition(": from ")[0] for line in sorted(printed.splitlines())] == [
                f"partition 0 on {name}" for name in NAMES
            ]
            assert all(shutil.disk_usage(disk.place).free > free for disk, free in zip(disks, before, strict=True))
            numbers = count()
            eventually(lambda: refusal_of_start(client, f"new-{next(numbers)}") is None, "runs start again")
            machines.follow(backup)

        for disk in disks:
            disk.make_room()
        eventually(lambda: "disk-full" not in machines.type(f"konik health {SERVER} || true"), "it is healthy")
        for node in machines.running:
            node.kill()
        machines.start()
        for node in machines.running:
            with PublishedClient(node.client) as client:
                assert client.stub.GetWfRun(waiting.id).status == LHStatus.COMPLETED


def test_a_disk_whose_runs_must_stay_is_enlarged_until_a_backup_fits(tmp_path: Path, disks: list[SmallDisk]) -> None:
    _, _, backup, _ = blocks("full-disk")
    chance, disk = random.Random(0), disks[0]
    with Machines(tmp_path, NAMES[:1]) as machines:
        machines.start()
        with PublishedClient(machines.nodes["konik-1"].client) as client:
            client.deploy("orders", orders)
            with pytest.raises(grpc.RpcError, match="nearly full"):
                for _ in range(RUNS_MAX):
                    variables = {"payload": value(b64encode(chance.randbytes(150_000)).decode())}  # hard to compress
                    client.stub.RunWf(RunWfRequest(wf_spec_name="orders", variables=variables), timeout=30)
            refusal = " ".join(machines.type(f"! {backup.strip()} 2>&1").split())
            [needed_mib] = re.findall(r"needs up to (\d+) MiB .* full-disk", refusal)
            disk.enlarge((int(needed_mib) << 20) - shutil.disk_usage(disk.place).free)
            machines.follow(backup)
            numbers = count()
            eventually(lambda: refusal_of_start(client, f"new-{next(numbers)}") is None, "runs start again")


def test_full_disks_that_cost_a_majority_are_named_first(tmp_path: Path, disks: list[SmallDisk]) -> None:
    with Machines(tmp_path) as machines:
        configure(machines, lambda text: f"disk_reserve_bytes = 0\n{PARTITIONED}{text}")
        machines.start()
        until_problems(addresses(machines))
        with PublishedClient(machines.nodes["konik-3"].client) as client:
            client.deploy("orders", orders)
            for disk in disks[:2]:
                disk.fill()
            request = RunWfRequest(wf_spec_name="orders", variables={"payload": value("x" * PAYLOAD_BYTES)})

            def during_outage() -> list | None:
                with suppress(grpc.RpcError):
                    for _ in range(RUNS_MAX):
                        client.stub.RunWf(request, timeout=3)
                problems = list(health(addresses(machines)).problems)
                return problems if any(each.kind == "partition-unavailable" for each in problems) else None

            problems = eventually(during_outage, "a partition is unavailable", 120)
        assert [(each.kind, *each.nodes) for each in problems[:2]] == [("disk-full", name) for name in NAMES[:2]]
        assert {each.runbook for each in problems if each.kind == "partition-unavailable"} == {"full-disk"}
        for disk in disks[:2]:
            disk.make_room()
        until_problems(addresses(machines))
