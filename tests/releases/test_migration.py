"""Runs that a release started move to new code where their history suffices, and the others stay with the reason.

`tests/migrations/` compares many more such runs with their oracles, on this code with the earlier version active.
"""

import json
import re
import subprocess
import sys

import pytest

from tests.releases import finishing, stored
from tests.releases.api import SECONDS_MAX
from tests.releases.cases import newest
from tests.releases.histories import RECORDING
from tests.releases.history import SINCE_0_2, SINCE_0_8
from tests.releases.sources import corrected

STAYING = {"a-pruned": "dropped old steps"}
"""The runs that stay, each with a part of its reason."""


def deploy_revised(file, directory, address):
    """Deploys the workflows of a recording, each with a new variable. Returns their names."""
    header = r"^@workflow.*\ndef (?!reporting).*\n"
    source = re.sub(header, r"\g<0>    is_revised = True\n", (RECORDING / file).read_text(), flags=re.MULTILINE)
    (directory / file).write_text(source)
    command = [sys.executable, "-m", "konik.sdk.cli", "deploy", file, "--yes", "--server", address]
    done = subprocess.run(command, cwd=directory, capture_output=True, text=True, timeout=SECONDS_MAX)
    assert done.returncode == 0, done.stdout + done.stderr
    return [name.replace("_", "-") for name in re.findall(r"def (\w+).*\n    is_revised", source)]


def migrate(api, name):
    """Returns the verdict of each live run of a workflow, by its id. That of a child names its parent and workflow."""
    target, verdicts = api.call("GetLatestWfSpec", name=name)["id"], {}
    for status in ("RUNNING", "HALTED"):
        for id in api.results("SearchWfRun", wf_spec_name=name, status=status):
            if api.call("GetWfRun", id)["wf_spec_id"] != target:
                request = {"wf_run_id": id, "action": {"migrate": {"wf_spec_id": target}}}
                while not (result := api.call("RepairWfRun", request)).get("is_done"):
                    pass
                label = f"{name} of {id['parent_wf_run_id']['id']}" if "parent_wf_run_id" in id else id["id"]
                verdicts[label] = result["verdict"]
    return verdicts


def drop_class_tags(value):
    """From 0.8.0 on, a run also shows the classes of a variable's parts, and of its keys."""
    tags = [tag for tag in json.loads(value.pop("tags", "[]")) if tag[1] not in ("class", "key", "each")]
    if tags:
        value["tags"] = json.dumps(tags, separators=(",", ":"))


@pytest.mark.slow
@pytest.mark.parametrize("commit", newest(SINCE_0_2))
def test_recorded_runs_move_or_stay_with_their_reason_and_finish_as_before(commit, tmp_path):
    config = stored.single_node(tmp_path, cluster_id="tests")
    stored.unpack_directory(commit, config.data_dir)
    with stored.serving(config, finishing.RECORDED) as api:
        files, address = ("functions.py", "workflows.py"), str(config.me.client)
        names = [name for file in files for name in deploy_revised(file, tmp_path, address)]
        verdicts = {id: verdict for name in names for id, verdict in migrate(api, name).items()}
    moved = {id for id, verdict in verdicts.items() if verdict.get("moves")}
    reasons = {id: verdicts[id]["findings"][0]["text"] for id in verdicts.keys() - moved}
    assert reasons.keys() == STAYING.keys(), reasons
    assert [reasons[id] for id in STAYING if STAYING[id] not in reasons[id]] == []
    assert len(moved) >= 40

    with stored.serving(config, finishing.LATER) as api:
        outcomes = finishing.finish(api)
    with_new_code = {id for id, each in outcomes.items() if each.get("variables", {}).pop("0/is_revised", None)}
    assert with_new_code == moved & outcomes.keys()
    if commit not in SINCE_0_8:
        for id in with_new_code:
            for value in outcomes[id]["variables"].values():
                drop_class_tags(value)
    assert outcomes == corrected(commit, stored.expected(commit, "directory")["outcomes"])
