"""The number of replicas changes online, and a dead node's replicas are replaced."""

from collections import Counter
from collections.abc import Iterator
from itertools import combinations
from pathlib import Path

import pytest

from konik.api.pb.ids_pb2 import WfRunId
from konik.api.pb.routing_pb2 import SetReplicas
from konik.api.pb.run_requests_pb2 import RunWfRequest
from konik.api.pb.values_pb2 import VariableValue
from konik.cluster.maintenance.members import BEHIND_ENTRIES_MAX
from konik.cluster.partitions.placement.planner import preferred_leaders
from konik.cluster.partitions.placement.preference import STEADY_SECONDS
from konik.statemachine.entry import Result
from konik.statemachine.rejection import Code
from konik.statemachine.topology import routing
from tests.sim import workload
from tests.sim.partitions.cluster import run
from tests.sim.partitions.group import Replica
from tests.sim.partitions.replicas import Replicating

SECONDS = 8.0
REPLACE_SECONDS = 1.0


@pytest.mark.slow
def test_nothing_is_lost_or_applied_twice_while_replicas_are_added_and_replaced(seed: int, tmp_path: Path) -> None:
    run(seed, SECONDS, tmp_path, kind=Replicating)


@pytest.mark.fuzz
def test_the_simulation_changes_the_count_and_replaces_replicas(tmp_path: Path) -> None:
    counts = Counter[str]()
    for seed in range(100, 102):
        counts += run(seed, SECONDS, tmp_path / str(seed), kind=Replicating).counts
    assert counts["changes of the replica count"] and counts["replacements seen"], counts


class Scripted(Replicating):
    """The cluster without random faults."""

    replace_after_s = REPLACE_SECONDS

    @property
    def placements(self) -> list[list[str]]:
        return [list(each.nodes) for each in self._latest().table.placements[1:]]

    @property
    def dead(self) -> set[str]:
        return routing.dead_nodes(self._latest().table)

    def wait(self, seconds: float) -> None:
        self.world.run(self.world.now + seconds)

    def settle(self) -> None:
        self._until(lambda: self._is_placed(self._latest().table), "the replicas are not in place")

    def set_replicas(self, count: int) -> None:
        def is_set() -> bool:
            self._ask(SetReplicas(replicas=count))
            return self._latest().table.replicas == count

        self._until(is_set, "the number was not set")
        self.settle()

    def kill(self, *names: str) -> None:
        for name in names:
            self.gateways[name].crash()
            for group in self.groups:
                group.node(name).crash()

    def start(self, *names: str) -> None:
        for name in names:
            for group in self.groups:
                group.node(name).start()

    def start_runs(self, prefix: str) -> list[str]:
        """Starts one run in each partition, and returns their ids once each start has succeeded."""
        ids = list({self.home(id): id for id in (f"{prefix}-{number}" for number in range(50))}.values())
        assert len(ids) == len(self.groups)
        inputs = {"n": VariableValue(int=0)}
        requests = [RunWfRequest(wf_spec_name=workload.WAITING, id=id, variables=inputs) for id in ids]
        results: list[Result] = []
        for request in requests:
            self.call("RunWf", request, results.append)
        self._until(lambda: len(results) == len(ids), "a start was not answered")
        assert {result.code for result in results} == {Code.OK}
        return ids

    def require_runs(self, ids: list[str]) -> None:
        results: list[Result] = []
        for id in ids:
            self.read("GetWfRun", WfRunId(id=id), lambda _, result: results.append(result))
        self._until(lambda: len(results) == len(ids), "a read was not answered")
        assert {result.code for result in results} == {Code.OK}


@pytest.fixture
def cluster(tmp_path: Path) -> Iterator[Scripted]:
    cluster = Scripted(1, tmp_path)
    cluster._founds_with_faults = False
    with cluster.running():
        cluster._supervise()
        cluster._found()
        cluster.settle()
        yield cluster


@pytest.mark.slow
def test_with_five_replicas_no_pair_of_lost_nodes_loses_a_call(cluster: Scripted) -> None:
    cluster.set_replicas(5)
    for pair in combinations(cluster.names, 2):
        before = cluster.start_runs(f"before-{''.join(pair)}")
        cluster.kill(*pair)
        cluster.require_runs(before + cluster.start_runs(f"after-{''.join(pair)}"))
        cluster.start(*pair)
        cluster.wait(1.0)
        cluster.settle()


@pytest.mark.slow
def test_a_dead_nodes_replicas_are_replaced_so_that_a_second_failure_is_survived(cluster: Scripted) -> None:
    runs, (first, second, _) = cluster.start_runs("early"), cluster.placements[0]
    cluster.kill(first)

    def is_replaced() -> bool:
        return all(first not in routing.holders(each) for each in cluster._latest().table.placements)

    cluster._until(is_replaced, "the replicas were not replaced")
    assert cluster.dead == {first} and {len(nodes) for nodes in cluster.placements} == {3}
    cluster.kill(second)
    cluster.require_runs(runs + cluster.start_runs("late"))

    cluster.start(first, second)
    cluster.settle()
    assert all(group.node(first) not in group.nodes for group in cluster.groups[1:])


@pytest.mark.slow
def test_a_new_replica_replaces_another_only_when_it_has_applied_the_log(cluster: Scripted, monkeypatch) -> None:
    group, before = cluster.groups[1], cluster.placements[0]
    paused, start = [], Replica._start

    def start_paused(replica: Replica) -> None:
        start(replica)
        if replica in group.nodes:
            replica.services.applier.pause()
            paused.append(replica)

    monkeypatch.setattr(Replica, "_start", start_paused)
    cluster.kill(before[0])
    cluster._until(lambda: bool(paused), "no replica was started")
    cluster.wait(2.0)
    [newcomer], [leader] = paused, group.leaders()
    core = leader.services.driver.core
    assert core.log.last - core.progress[newcomer.name].match < BEHIND_ENTRIES_MAX
    assert newcomer.name not in core.membership.voters and cluster.placements[0] == before

    newcomer.services.applier.resume()
    cluster.wait(2.0)
    assert cluster.placements[0] == sorted([*before[1:], newcomer.name])


@pytest.mark.slow
def test_a_restarted_replica_leads_again_only_when_it_has_applied_the_log(cluster: Scripted) -> None:
    group = cluster.groups[1]
    preferred = group.node(preferred_leaders(cluster._latest().table)[1])
    preferred.crash()
    cluster.start_runs("missed")
    preferred.start()
    preferred.services.applier.pause()
    cluster.wait(STEADY_SECONDS + 1)
    [leader] = group.leaders()
    assert leader is not preferred and leader.services.maintenance.members.is_up_to_date(preferred.name)

    preferred.services.applier.resume()
    cluster.wait(STEADY_SECONDS + 1)
    assert list(group.leaders()) == [preferred]


@pytest.mark.slow
def test_the_preferred_replica_leads_again_only_when_its_clock_is_right(cluster: Scripted) -> None:
    group = cluster.groups[1]
    preferred = group.node(preferred_leaders(cluster._latest().table)[1])
    preferred.crash()
    cluster.start_runs("missed")
    preferred.start()
    preferred.time.step(7_200)
    for _ in range(3 * int(STEADY_SECONDS)):
        cluster.wait(1.0)
        assert preferred not in group.leaders()

    preferred.time.step(-7_200)
    cluster.wait(2 * STEADY_SECONDS)
    assert list(group.leaders()) == [preferred]


@pytest.mark.slow
def test_a_rolling_restart_moves_no_replica(cluster: Scripted) -> None:
    version = cluster._latest().version
    for name in cluster.names * 2:
        cluster.kill(name)
        cluster.wait(REPLACE_SECONDS / 2)
        cluster.start(name)
        cluster.wait(REPLACE_SECONDS)
    assert cluster._latest().version == version


@pytest.mark.slow
def test_a_leader_that_is_cut_off_declares_nobody_dead(cluster: Scripted) -> None:
    [leader], seen = cluster.groups[0].leaders(), set[str]()
    others = [name for name in cluster.names if name != leader.name]
    crossing = [pair for other in others for pair in ((leader.name, other), (other, leader.name))]
    cluster.groups[0].network.block(crossing, 4 * REPLACE_SECONDS)
    for _ in range(80):
        cluster.wait(REPLACE_SECONDS / 10)
        seen |= cluster.dead
    assert seen == {leader.name} and not cluster.dead


@pytest.mark.slow
def test_the_count_is_lowered_at_the_expense_of_dead_nodes(cluster: Scripted) -> None:
    cluster.set_replicas(5)
    cluster.kill("A", "B")
    cluster._until(lambda: cluster.dead == {"A", "B"}, "the nodes were not declared dead")
    assert {len(nodes) for nodes in cluster.placements} == {5}
    cluster._ask(SetReplicas(replicas=3))
    cluster._until(lambda: all(nodes == ["C", "D", "E"] for nodes in cluster.placements), "other replicas were kept")
    cluster.start_runs("late")
