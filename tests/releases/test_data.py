"""Data that a release stored opens, gives that release's answers, and its waiting runs finish as they did there."""

from contextlib import closing
from itertools import product

import lmdb
import msgpack
import pytest

from konik.cluster.config import load
from konik.cluster.data_directory import LOG_DIRECTORY, STATE_DIRECTORY
from konik.cluster.recovery.base import unpack_state
from konik.cluster.store.image import MAP_BYTES, Image
from konik.sdk import SyncClient
from konik.sdk.admin.continuous_backup.catalogue import Catalogue
from konik.sdk.admin.encryption import PrivateKeys
from konik.server.cli.restores import verify_backups
from tests.processes.partitioned import PartitionedCluster
from tests.releases import finishing, nodes, stored
from tests.releases.applications import launcher
from tests.releases.history import FORMAT_0, LAST_RELEASE, RELEASES, SINCE_0_2, SINCE_0_3, SINCE_0_5, SINCE_0_8
from tests.releases.record_data import PARTITIONED
from tests.releases.recording import waiting
from tests.releases.sources import (
    CONTINUOUS,
    SOURCES,
    assert_same_answers,
    cluster_id,
    corrected,
    prepare,
    time_of_answers,
)
from tests.samples import fuzzed


def assert_inbox_has_the_open_forms(api, commit):
    with SyncClient(api.address) as client:
        listed = client.inbox(limit=1_000).forms
        assert listed or commit not in SINCE_0_2
        assert sorted(each.id for each in listed) == sorted(each.id for each in client.forms())
        assert all(client.form(each.id).schema["properties"] for each in listed)
        assert all(each.workflow and each.answered >= each.created for each in client.answers(limit=1_000).forms)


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
    with PartitionedCluster(tmp_path, size=1, partitions=1, cluster_id=cluster_id(source), has_public=True) as cluster:
        launcher.provide_secrets(cluster)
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


@pytest.mark.parametrize("commit", SINCE_0_8)
def test_no_checkpoint_covers_the_log_entries_of_the_last_application(commit, tmp_path):
    """The checkpoint is that of the backup, and `applications/tail.py` began after it."""
    stored.unpack_directory(commit, data := tmp_path / "data")
    with closing(Image(data / STATE_DIRECTORY, MAP_BYTES)) as image:
        assert image.checkpoint().index == unpack_state(stored.unpack_backup(commit, tmp_path), 0, tmp_path).index
    with lmdb.open(str(data / LOG_DIRECTORY), readonly=True) as log, log.begin() as records:
        logged = b"".join(record for _, record in records.cursor())
    for method in ("RunWf", "DeliverWebhook", "SaveGuestForm", "EraseWfRun"):
        assert msgpack.packb(method) + msgpack.packb("tail") in logged, method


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
