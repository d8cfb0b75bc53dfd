"""An operator tries a rolling upgrade from a release before the last one."""

import json
import urllib.error
import urllib.request
from contextlib import closing

import pytest

from tests.polling import eventually
from tests.processes.callers import GO
from tests.processes.fork_server import run_konik
from tests.processes.health import until_problems
from tests.processes.server_processes import SERVER
from tests.releases.api import Api
from tests.releases.clusters import SECONDS_MAX, WORKFLOW, deploy, old_cluster, start, versions
from tests.releases.history import RELEASE_0_7, RELEASES
from tests.samples import fuzzed

WAYS = "Either stop all nodes and start them with the new release, or first upgrade all nodes to 0.8.0"


def readiness(http):
    with pytest.raises(urllib.error.HTTPError, match="503") as refused:
        urllib.request.build_opener(urllib.request.ProxyHandler({})).open(f"http://{http}/readyz")
    with refused.value as response:
        return response.read().decode()


@pytest.mark.slow
@pytest.mark.parametrize("partitions", [1, *fuzzed(2)])
def test_nodes_of_0_7_are_refused_with_the_ways_to_upgrade_and_lose_nothing(partitions, tmp_path):
    version = RELEASES.index(RELEASE_0_7)
    with old_cluster(RELEASE_0_7, tmp_path, partitions) as cluster:
        start(cluster, "--bootstrap")
        deploy(cluster)
        first, upgraded, third = cluster.nodes  # It dials one of the others, and the other one dials it.
        upgraded.terminate()
        upgraded.start(command=SERVER)
        for old in (first, third):
            message = f"{old.name} runs a release before 0.8.0"
            eventually(lambda text=message: upgraded.logged_since_start(text), "the refusal is logged", SECONDS_MAX)
        lines = [json.loads(line) for line in upgraded.log.read_text().splitlines() if WAYS in line]
        assert {(line["level"], line["peer"]) for line in lines} == {("warning", "node-1"), ("warning", "node-3")}

        outages = [f"partition-unavailable {number}" for number in range(partitions)]
        report = until_problems(cluster.addresses, "release-too-old node-1", "release-too-old node-3", *outages)
        assert {problem.runbook for problem in report.problems} == {"upgrade"}
        assert WAYS in readiness(cluster.http[upgraded.name])
        for command in ("status", "health"):
            shown = run_konik(command, "--server", upgraded.client)
            assert shown.returncode and WAYS in " ".join((shown.stdout + shown.stderr).split()), shown

        committed = upgraded.figures.commit_index
        with closing(Api(first.client)) as api:
            api.run(WORKFLOW, "meanwhile")
        assert (upgraded.figures.leader, upgraded.figures.commit_index) == ("", committed)

        cluster.kill()  # The full stop. A hold keeps the way back open.
        for node in cluster.nodes:
            node.start(command=("env", f"KONIK_MAX_MACHINE_VERSION={version}", *SERVER))
        cluster.whole(SECONDS_MAX)
        until_problems(cluster.addresses)
        with closing(Api(upgraded.client)) as api:
            api.send("meanwhile", GO, "now")
        assert versions(cluster) == {version}

        cluster.kill()
        start(cluster)
        with closing(Api(upgraded.client)) as api:
            assert api.call("GetWfRun", id="meanwhile")["status"] == "COMPLETED"
