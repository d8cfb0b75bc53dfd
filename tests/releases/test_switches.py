"""Runs that a release started, in versions that its compiler made, switch at their next round."""

import subprocess
import sys

import pytest

from tests.releases import finishing, stored
from tests.releases.api import SECONDS_MAX
from tests.releases.history import SINCE_0_2
from tests.releases.test_data import corrected
from tests.releases.test_migration import RECORDING

EDITS = {
    "functions.py": ("        result = book(result)\n", "        result = book(result)\n        is_revised = True\n"),
    "workflows.py": ("        answer = pack(answer)\n", "        answer = pack(answer)\n        is_revised = True\n"),
}


@pytest.mark.thorough
@pytest.mark.parametrize("commit", SINCE_0_2)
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
