"""A gateway stores the plans of switches while partitions are unavailable, or have different machine versions."""

import pytest

from konik.api.pb.bulk_migration_pb2 import MigrateWfRunsRequest, SwitchRule
from konik.api.pb.internal_pb2 import RaiseVersion
from konik.api.pb.repairs_pb2 import RepairWfRunRequest
from konik.api.pb.run_requests_pb2 import RunWfRequest
from konik.cluster.gateway import planning
from konik.cluster.replica.frontend import Call
from konik.sdk import sleep, workflow
from konik.statemachine import version
from konik.statemachine.entry import refused
from konik.statemachine.rejection import Code
from konik.statemachine.storage import keys
from konik.statemachine.topology import slots
from tests.engine.partitions.bulk_jobs import PAUSE_SECONDS
from tests.engine.partitions.harness import Partitioned
from tests.engine.partitions.merged import Gateway, answer, in_simulated_time
from tests.engine.partitions.purchases import RULE, deploy, revision, start
from tests.engine.partitions.routed import CALLER
from tests.workflows.retracing.library import DAY
from tests.workflows.switches.periods import CROSSINGS

pytestmark = pytest.mark.slow

RUNS = range(8)
FIX = {"wf_spec_id": {"name": "buy", "revision": 2}}


def paying(price):
    @workflow
    def buy(number: int) -> int:
        total = 0
        for _ in range(12):
            total += price
            sleep(DAY)
        return total

    return buy


@workflow(name="buy")
def in_four_parts(number: int) -> int:
    """Only version 5 asks for a consent to this edit."""
    total = 0
    for _ in range(4):
        total += 30
        sleep(DAY)
    return total


def with_versions(*versions):
    cluster = Partitioned(len(versions))
    for partition, number in zip(cluster.partitions, versions, strict=True):
        partition.view.put(version.KEY, keys.number(number))
    cluster.fail_over()
    return cluster


def start_and_deploy(cluster, new, runs=RUNS):
    deploy(cluster, paying(10))
    for number in runs:
        start(cluster, number)
    deploy(cluster, new)


async def store_plans(cluster, method, request, down=()):
    async def no_leader():
        return refused(Code.UNAVAILABLE, "no leader")

    gateway = Gateway(cluster, dict.fromkeys(down, no_leader))
    assert await planning.store_plans(gateway, Call(method, *CALLER), request.SerializeToString(), None) is None


def revisions_after_rule(cluster, runs=RUNS):
    cluster.partitions[0].call("PutSwitchRule", RULE)
    cluster.deliver()
    cluster.wait(DAY.total_seconds())
    assert not any(each.unexpected for each in cluster.partitions)
    return {revision(cluster, number) for number in runs}


@pytest.mark.parametrize(
    ("versions", "new", "expected"), [((4, 5), in_four_parts, 1), ((5, 4), in_four_parts, 0), ((5, 4), paying(12), 1)]
)
@in_simulated_time
@pytest.mark.usefixtures("any_version")
async def test_the_version_of_partition_0_decides_what_a_rule_means(versions, new, expected):
    start_and_deploy(cluster := with_versions(*versions), new)
    await store_plans(cluster, "PutSwitchRule", RULE)
    assert revisions_after_rule(cluster) == {expected}


@in_simulated_time
@pytest.mark.usefixtures("any_version")
async def test_a_rule_works_if_the_version_rises_while_it_is_on_its_way():
    start_and_deploy(cluster := with_versions(4, 4), paying(12))
    await store_plans(cluster, "PutSwitchRule", RULE)
    for partition in cluster.partitions:
        partition.call("konik.RaiseVersion", RaiseVersion(version=5))
    assert revisions_after_rule(cluster) == {1}


@pytest.mark.parametrize("home", [0, 1])
@pytest.mark.usefixtures("any_version")
def test_version_5_checks_the_consents_of_a_rule_without_plans(home):
    cluster, (old, new, consent) = with_versions(5, 5), CROSSINGS["in a child"]
    deploy(cluster, old)
    (partition := cluster.partitions[home]).call("RunWf", RunWfRequest(wf_spec_name="billing", id=cluster.run_id(home)))
    deploy(cluster, new)
    rule = SwitchRule(wf_spec_id={"name": "billing", "revision": 1})
    assert consent in answer(partition, Call("PutSwitchRule", *CALLER), rule.SerializeToString()).message
    assert home or consent in partition.refusal("PutSwitchRule", rule).message


async def switch_and_fix(cluster, partition):
    """Returns the numbers of the runs, which are all in that partition."""
    runs = [each for each in RUNS if cluster.home(f"run-{each}") is cluster.partitions[partition]]
    start_and_deploy(cluster, paying(12), runs)
    await store_plans(cluster, "PutSwitchRule", RULE)
    assert revisions_after_rule(cluster, runs) == {1}
    deploy(cluster, paying(13))
    return runs


@in_simulated_time
async def test_a_bulk_migration_waits_for_an_unavailable_partition_and_moves_its_switched_runs():
    cluster = Partitioned(3)
    home = cluster.routing.owner(slots.of_bulk_jobs("default"))
    runs = await switch_and_fix(cluster, down := min({1, 2} - {home}))
    await store_plans(cluster, "MigrateWfRuns", request := MigrateWfRunsRequest(migrate=FIX), [down])
    cluster.partitions[home].call("MigrateWfRuns", request)
    for _ in range(3 * len(RUNS)):
        cluster.wait(PAUSE_SECONDS)
    assert {revision(cluster, number) for number in runs} == {2}


@in_simulated_time
async def test_a_switched_run_migrates_while_another_partition_is_unavailable():
    number, *_ = await switch_and_fix(cluster := Partitioned(3), 1)
    request = RepairWfRunRequest(wf_run_id={"id": f"run-{number}"}, action={"migrate": FIX})
    await store_plans(cluster, "RepairWfRun", request, [2])
    cluster.partitions[1].call("RepairWfRun", request)
    assert revision(cluster, number) == 2
