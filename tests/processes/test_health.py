"""The health check on real nodes: silent in a healthy cluster, and working when partition 0 does not."""

import json
import signal
import time
import urllib.request

import pytest

from tests.polling import eventually
from tests.processes.authority import Authority
from tests.processes.commands import done, konik
from tests.processes.health import health, names, staying_healthy, until_problems
from tests.processes.partitioned import PartitionedCluster, children_of
from tests.processes.server_processes import SERVER, Cluster
from tests.releases.history import release

pytestmark = pytest.mark.slow

DOWN_SECONDS = 6.0
"""Longer than a problem must last, so that an unannounced stop would be reported."""
PATIENT = {"min_election_timeout_s": 0.75, "max_election_timeout_s": 1.5}


def restart(cluster, node, command=SERVER):
    node.terminate()
    time.sleep(DOWN_SECONDS)
    node.start(command=command)
    cluster.whole()
    eventually(lambda: not health(cluster.addresses).restarting, f"{node.name} is ready")


def test_a_split_a_move_and_a_restart_cause_no_problem_and_no_warning(tmp_path):
    tls = Authority(tmp_path / "authority").table
    with PartitionedCluster(tmp_path, size=4, partitions=1, tables=tls, log_format="json", **PATIENT) as cluster:
        server = "--server", cluster.bootstrap().addresses[0]
        until_problems(cluster.addresses)
        before = {node: len(node.log.read_text().splitlines()) for node in cluster.nodes}
        with staying_healthy(cluster.addresses) as reports:
            done("partition", "split", 0, "--yes", *server)
            eventually(lambda: len(cluster.placements()[1]) == 3, "the new partition shrinks to three replicas")
            cluster.whole()
            leaving = next(cluster[name] for name in cluster.placements()[1] if name != "node-1")
            staying = [node for node in cluster.nodes if node is not leaving]
            done("member", "remove", leaving.name, "--yes", *server)
            assert sorted(cluster.placements()[1]) == [node.name for node in staying]
            lines = [json.loads(each) for node in staying for each in node.log.read_text().splitlines()[before[node] :]]
            eventually(lambda: not leaving.is_running, "the removed node stops")
            restart(cluster, staying[-1])
        assert any(report.restarting == [staying[-1].name] for report in reports)
        assert [each for each in lines if each["level"] != "info" or "not a member" in str(each)] == []


def test_a_rolling_upgrade_from_the_last_release_causes_no_problem(tmp_path):
    old = (str(release().konik), "server")
    with PartitionedCluster(tmp_path, partitions=2, command=lambda node: old, **PATIENT) as cluster:
        server = "--server", cluster.bootstrap().addresses[0]
        eventually(lambda: konik("status", *server).returncode == 0, "each partition has a leader")
        assert json.loads(done("status", "-o", "json", *server))["problems"] is not None
        first, *others = cluster.nodes
        with staying_healthy(cluster.addresses) as reports:
            restart(cluster, first)
            assert len(until_problems(cluster.addresses).answered) == 3
            for node in others:
                restart(cluster, node)
        assert {name for report in reports for name in report.restarting} >= {node.name for node in others}


def test_problems_are_named_while_partition_0_is_down_on_every_node(tmp_path):
    with PartitionedCluster(tmp_path, size=2, partitions=2, **PATIENT) as cluster:
        first, second = cluster.bootstrap().nodes
        until_problems(cluster.addresses)
        time.sleep(1)  # The gateways announce themselves when they are ready.

        second.signal(signal.SIGSTOP)
        [problem] = until_problems([first.client], "node-down node-2").problems
        assert "the gateway of node-2 hangs" in problem.message
        second.signal(signal.SIGCONT)

        frozen = [children_of(node)[0] for node in cluster.nodes]
        for child in frozen:
            child.suspend()
        expected = "partition-unavailable 0", "replica-down 0 node-1", "replica-down 0 node-2"
        assert len(until_problems(cluster.addresses, *expected).answered) == 2
        status = konik("status", "--server", first.client)
        assert status.returncode == 1 and "partition 0 does not answer" in status.stderr
        for child in frozen:
            child.resume()
        until_problems(cluster.addresses)


def test_the_commands_and_the_metric_agree_without_a_leader(tmp_path):
    with Cluster(tmp_path) as cluster:
        survivor, *lost = cluster.bootstrap().nodes
        for node in lost:
            node.kill()
        expected = "partition-unavailable 0", "node-down node-2", "node-down node-3"
        report = until_problems([survivor.client], *expected)
        assert report.problems[0].runbook == "unreachable-majority" and names(report) == set(expected)
        for command in ("health", "status"):
            result = konik(command, "-o", "json", "--server", survivor.client)
            assert result.returncode == 1
            assert [each["message"] for each in json.loads(result.stdout)["problems"]] == [
                each.message for each in report.problems
            ]
        with urllib.request.urlopen(f"http://{cluster.http['node-1']}/metrics") as page:
            series = [line for line in page.read().decode().splitlines() if line.startswith("konik_problem{")]
        assert len(series) == 3 and 'kind="partition-unavailable"' in series[0] and 'severity="critical"' in series[0]
