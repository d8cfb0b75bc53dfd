"""Runs that a release started, in versions that its compiler made, switch at their next round."""

import subprocess
import sys
from contextlib import closing

import pytest

from konik.sdk import SyncClient
from konik.statemachine.version import KNOWN
from tests.polling import eventually
from tests.processes.server_processes import SERVER
from tests.releases import finishing, stored
from tests.releases.api import SECONDS_MAX, Api
from tests.releases.cases import newest
from tests.releases.clusters import assert_no_errors, old_cluster, start, versions
from tests.releases.histories import RECORDING
from tests.releases.history import RELEASE_0_4, SINCE_0_2, release
from tests.releases.recording import subscriptions
from tests.releases.recording.subscriptions import KEYS, RENEWED, costing, renewed
from tests.releases.sources import corrected
from tests.samples import fuzzed

EDITS = {
    "functions.py": ("        result = book(result)\n", "        result = book(result)\n        is_revised = True\n"),
    "workflows.py": ("        answer = pack(answer)\n", "        answer = pack(answer)\n        is_revised = True\n"),
}


@pytest.mark.slow
@pytest.mark.parametrize("commit", newest(SINCE_0_2))
def test_recorded_runs_switch_in_their_loops_and_finish_as_before(commit, tmp_path):
    config = stored.single_node(tmp_path, cluster_id="tests")
    stored.unpack_directory(commit, config.data_dir)
    with stored.serving(config, finishing.RECORDED) as api:
        stored.wait_for_newest_version(api)
        for file, name in (("functions.py", "looping"), ("workflows.py", "pruned")):
            (tmp_path / file).write_text((RECORDING / file).read_text().replace(*EDITS[file]))
            for arguments in (["deploy", file, "--yes"], ["migrate", name, "--all", "--from-now-on"]):
                command = [sys.executable, "-m", "konik.sdk.cli", *arguments, "--server", str(config.me.client)]
                done = subprocess.run(command, cwd=tmp_path, capture_output=True, text=True, timeout=SECONDS_MAX)
                assert done.returncode == 0, done.stdout + done.stderr

    with stored.serving(config, finishing.LATER) as api:
        outcomes = finishing.finish(api)
        revised = {id for id, each in outcomes.items() if each.get("variables", {}).pop("0/is_revised", None)}
        runs = [api.call("GetWfRun", {"id": id}) for id in revised]
        assert {run["wf_spec_id"]["name"] for run in runs if "switch_position" in run} == {"looping", "pruned"}
        for run in runs:
            assert api.call("GetVariablesAtStep", wf_run_id=run["id"], position=run["switch_position"])["variables"]
    expected = corrected(commit, stored.expected(commit, "directory")["outcomes"])
    for each in (side[id] for side in (outcomes, expected) for id in revised):
        each["tasks"] = sorted(map(str, each["tasks"].values()))  # The row of the switch shifts later guids.
    assert outcomes == expected


@pytest.mark.slow
@pytest.mark.parametrize("partitions", [1, *fuzzed(2)])
def test_switches_that_are_pending_from_0_4_keep_their_verdict_and_later_ones_store_a_plan(partitions, tmp_path):
    def renew(price):
        for key in KEYS:
            client.send(renewed, key, True)
            paid[key].append(price)
        eventually(lambda: all(runs[key].variables()["paid"] == paid[key] for key in KEYS), f"they pay {price}")

    def has_followed_stored_plan(key):
        with closing(Api(node.client)) as api:
            return "switched_from" in api.call("GetWfRun", id=key)

    paid = {key: [10, 11] if key in RENEWED else [10] for key in KEYS}
    with old_cluster(RELEASE_0_4, tmp_path, partitions, size=1) as cluster:
        (node,) = cluster.nodes
        start(cluster, "--bootstrap")
        command = [release(RELEASE_0_4).python, subscriptions.__file__, node.client]
        subprocess.run(command, check=True, timeout=SECONDS_MAX)
        cluster.kill()
        node.start(command=SERVER)
        cluster.whole(SECONDS_MAX)
        eventually(lambda: versions(cluster) == {KNOWN}, "the version rises")
        with SyncClient(cluster.addresses) as client:
            runs = {key: client.run(costing(10), key) for key in KEYS}
            renew(12)
            assert not any(map(has_followed_stored_plan, KEYS))
            assert client.deploy(costing(12, bonus=1), migrate=True).moved == len(KEYS)

            client.deploy(costing(14), from_now_on=True)
            renew(14)
            assert all(map(has_followed_stored_plan, KEYS))
            assert client.deploy(costing(14, bonus=2), migrate=True).moved == len(KEYS)
            for key, run in runs.items():
                client.send(renewed, key, False)
                assert run.result(SECONDS_MAX) == [*paid[key], 2]
        assert_no_errors(cluster)
