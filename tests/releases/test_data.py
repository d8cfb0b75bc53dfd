"""Data that a release stored opens, gives that release's answers, and its waiting runs finish as they did there."""

from contextlib import closing
from itertools import product

import pytest

from konik.cluster.config import load
from konik.cluster.recovery.restore import restore_data_directory
from konik.sdk import SyncClient
from konik.sdk.admin.continuous_backup.catalogue import Catalogue
from konik.sdk.admin.encryption import PrivateKeys
from konik.server.cli.restores import restore_node, verify_backups
from tests.processes.partitioned import PartitionedCluster
from tests.releases import finishing, nodes, stored
from tests.releases.api import Api
from tests.releases.applications import launcher
from tests.releases.history import FORMAT_0, LAST_RELEASE, RELEASE_0_2, RELEASES, SINCE_0_2, SINCE_0_3, SINCE_0_5
from tests.releases.record_data import PARTITIONED
from tests.releases.recording import waiting
from tests.samples import fuzzed

SOURCES = ("directory", "backup")
CONTINUOUS = [name for name in (*RELEASES, *PARTITIONED) if name.partition("/")[0] in SINCE_0_5]
"""The recordings that also have the source "continuous"."""


def prepare(config, name, source):
    if source == "directory":
        stored.unpack_directory(name, config.data_dir)
    elif source == "backup":
        restore_data_directory(config, stored.unpack_backup(name, config.data_dir.parent))
    else:
        stored.unpack_directory(name, files := config.data_dir.with_name("continuous"), "continuous.tar.xz")
        restore_node(config, str(files / "destination"), None, paused=False, key_files=list(files.glob("key")))


def time_of_answers(source):
    return finishing.FOLLOWED if source == "continuous" else finishing.RECORDED


def cluster_id(source):
    return "tests" if source == "directory" else "restored"


def assert_same_answers(api, commit, expected):
    stored.assert_same_answers(api, commit, expected["answers"])
    if commit in SINCE_0_3:
        with closing(Api(api.address, "features")) as tenant:
            stored.assert_same_answers(tenant, commit, expected["features"])


def assert_inbox_has_the_open_forms(api, commit):
    with SyncClient(api.address) as client:
        listed = client.inbox(limit=1_000).forms
        assert listed or commit not in SINCE_0_2
        assert sorted(each.id for each in listed) == sorted(each.id for each in client.forms())
        assert all(client.form(each.id).schema["properties"] for each in listed)
        assert all(each.workflow and each.answered >= each.created for each in client.answers(limit=1_000).forms)


def corrected(commit, outcomes):
    """Returns the recorded outcomes with the corrections that the changelog lists. Both arise after the upgrade."""
    if commit != RELEASE_0_2:
        return outcomes
    heap, incident = outcomes["a-heap"], outcomes["a-incident"]
    failed, succeeded = ["TASK_FAILED", None], ["TASK_SUCCESS", {"str": "bill(a-incident)"}]
    # A task that gets a masked input no longer shows it in its result.
    assert heap["tasks"] == {"0-3": ["weigh", ["TASK_SUCCESS", {"str": "weigh(1234)"}]]}
    heap = heap | {"tasks": {"0-3": ["weigh", ["TASK_SUCCESS", {"str": "*****"}]]}}
    # A rescue adds an attempt to the failed TaskRun, so the call keeps its idempotency key.
    assert incident["tasks"] == {"0-1": ["bill", failed], "0-2": ["bill", succeeded]}
    incident = incident | {"tasks": {"0-1": ["bill", failed, succeeded]}}
    return outcomes | {"a-heap": heap, "a-incident": incident}


@pytest.mark.slow
@pytest.mark.parametrize(
    ("commit", "source"),
    [
        *product(RELEASES, ["directory"]),
        *product([FORMAT_0, LAST_RELEASE], ["backup"]),
        *product(SINCE_0_5, ["continuous"]),
        *fuzzed(*product(RELEASES[1:-1], ["backup"])),
    ],
)
def test_stored_data_gives_the_same_answers_and_its_runs_finish(commit, source, tmp_path):
    config, expected = stored.single_node(tmp_path, cluster_id=cluster_id(source)), stored.expected(commit, source)
    prepare(config, commit, source)
    with stored.serving(config, time_of_answers(source)) as api:
        assert_same_answers(api, commit, expected)
        # A collector needs a handover after a restore, and none after an upgrade.
        assert (api.call("ListSubscriptions", {})["restores"] > 0) == (source != "directory")
        assert_runs_are_found_in_any_case(api, has_inputs=commit in SINCE_0_2)
        if commit not in SINCE_0_2:
            assert_counts_match_the_objects(api, expected["answers"])
        assert_inbox_has_the_open_forms(api, commit)
    with stored.serving(config, finishing.LATER) as api:
        assert finishing.finish(api) == corrected(commit, expected["outcomes"])


@pytest.mark.slow
@pytest.mark.parametrize(
    ("name", "source"),
    [
        (PARTITIONED[-1], "directory"),
        *fuzzed(*product(PARTITIONED[:-1], ["directory"]), *product(PARTITIONED, ["backup"])),
        *fuzzed(*((name, "continuous") for name in PARTITIONED if name in CONTINUOUS)),
    ],
)
def test_so_does_the_data_of_two_partitions(name, source, tmp_path):
    commit, expected = name.partition("/")[0], stored.expected(name, source)
    with PartitionedCluster(tmp_path, size=1, partitions=1, cluster_id=cluster_id(source)) as cluster:
        prepare(load(cluster.nodes[0].configuration), name, source)
        with nodes.serving(cluster, time_of_answers(source)) as api:
            assert len(cluster.leaders()) == 2
            assert_same_answers(api, commit, expected)
        with nodes.serving(cluster, finishing.LATER) as api:
            assert finishing.finish(api) == corrected(commit, expected["outcomes"])
            if commit in SINCE_0_3:
                launcher.run(
                    "finish", api.address, stored.unpack_files(name, tmp_path), launcher.recorded(commit, source)
                )


@pytest.mark.slow
@pytest.mark.parametrize("name", [name for name in PARTITIONED if name in CONTINUOUS])
def test_a_continuous_backup_of_two_partitions_replays_to_the_checksums_of_its_release(name, tmp_path):
    """The test above also asks the restored cluster, which takes real processes."""
    stored.unpack_directory(name, tmp_path, "continuous.tar.xz")
    (verified,) = verify_backups(str(tmp_path / "destination"), None, PrivateKeys(list(tmp_path.glob("key"))))
    catalogue = Catalogue.of(file.name for file in tmp_path.glob("destination/*"))
    assert verified.time_ms == catalogue.end_ms > catalogue.bases[-1]


@pytest.mark.parametrize(
    ("name", "source"), [*product([*SINCE_0_2, *PARTITIONED], SOURCES), *product(CONTINUOUS, ["continuous"])]
)
def test_the_recorded_outcomes_are_what_the_workflows_mean(name, source):
    outcomes = stored.expected(name, source)["outcomes"]
    in_transit = name in PARTITIONED and source == "directory"
    wanted = waiting.RESULTS | (waiting.RESULTS_IN_TRANSIT if in_transit else {})

    def result(run):
        return run["threads"][0][2]["str"] if run["status"] == "COMPLETED" else run["status"]

    assert {id: result(outcomes[id]) for id in wanted} == wanted
    assert not [total for total in outcomes["totals"] if total.startswith(("scrapping", "fleeting"))]
    for id, count in (("a-deadline", 1), ("a-aborting", 2), ("a-terminated", 0), ("a-undo-pending", 0)):
        assert [task[0] for task in outcomes[id]["tasks"].values()].count("unpack") == count, id


def assert_runs_are_found_in_any_case(api, has_inputs):
    runs = [x for x in api.results("ListRuns", roots_only=True) if not x["wf_spec_id"]["name"].startswith("task:")]
    by_input = [(run["id"], each["text"][:20]) for run in runs for each in run.get("inputs", ())]
    assert bool(by_input) == has_inputs
    for id, text in [(runs[0]["id"], runs[0]["id"]["id"]), *by_input[:3]]:
        assert id in [each["run"]["id"] for each in api.results("FindRuns", text=text.swapcase())]


def assert_counts_match_the_objects(api, answers):
    """Checks the counts and indexes that format 0 did not have against the objects that the release listed."""

    def listed(wanted):
        return [each for method, _, answer in answers if method == wanted for each in answer.get("results", [])]

    assert int(api.call("CountNodeRun")["value"]) == len(listed("ListNodeRuns"))
    waiting = [each["task_def_id"]["name"] for each in listed("ListTaskRuns") if "status" not in each]
    assert len(set(waiting)) > 1
    for name in set(waiting):
        count = api.call("CountTaskRun", task_def_name=name, status="TASK_SCHEDULED")
        assert int(count["value"]) == waiting.count(name)
    runs = {str(answer["id"]) for method, _, answer in answers if method == "GetWfRun" and answer != "NOT_FOUND"}
    assert {str(each["id"]) for each in api.results("ListRuns")} == runs
    assert api.results("SearchPrincipal", is_admin=True) == [{"id": "anonymous"}]
