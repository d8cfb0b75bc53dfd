"""A cluster of release 0.2.0 is upgraded one node at a time, while both SDKs deploy workflows to it."""

import subprocess
import sys

import pytest

from konik.sdk import InvalidArgument, SyncClient, WorkflowError, workflow
from konik.sdk.registration.specs import latest_version
from konik.sdk.resources.machine_version import LANGUAGE, language_of
from konik.statemachine.version import KNOWN
from tests.polling import eventually
from tests.processes.callers import assert_states_agree
from tests.processes.server_processes import SERVER
from tests.releases.history import release
from tests.releases.test_upgrade import SECONDS_MAX, WORKFLOW, assert_no_errors, deploy, old_cluster, start
from tests.workflows import shop

RELEASE = "298013d8"

UNCHANGED = """
from dataclasses import dataclass

from konik.sdk import workflow


@dataclass
class Note:
    text: str


@workflow
def shows(note: Note) -> str:
    try:
        return str(note.text)
    except TypeError:
        return "refused"
"""


@workflow
def summary(names: list[str], digest: str) -> tuple[list[str], int]:
    return list(dict.fromkeys(names)), len(bytes.fromhex(digest))


@workflow
def doubles(number: int) -> int:
    return 2 * number


@pytest.mark.slow
def test_a_language_version_is_refused_until_the_last_node_is_upgraded(tmp_path):
    program = shop.release(UNCHANGED, tmp_path)
    old, new = (release(RELEASE).konik,), (sys.executable, "-m", "konik.sdk.cli")

    def konik(sdk, *arguments):
        command = [*sdk, *arguments, "--yes", "--server", ",".join(cluster.addresses)]
        done = subprocess.run(command, capture_output=True, text=True, cwd=tmp_path, timeout=SECONDS_MAX)
        assert done.returncode == 0, done.stdout + done.stderr
        return done.stdout

    def shown():
        with SyncClient(cluster.addresses) as client:
            client.register(program.shows)
            run = client.start(program.shows, program.Note(None))
            return current(client, "shows").id.revision, run.result(timeout=SECONDS_MAX)

    with old_cluster(RELEASE, tmp_path / "nodes") as cluster:
        start(cluster, "--bootstrap")
        deploy(cluster)
        assert "shows 0.0 is registered" in konik(old, "deploy", program.__file__)
        for node in cluster.nodes[:2]:
            upgrade(cluster, node)

        assert konik(new, "deploy", program.__file__) == "shows is unchanged\n"
        assert shown() == (0, "refused")
        for node in cluster.nodes[1:]:  # One has the new release, and one the old.
            with SyncClient(node.client) as client:
                with pytest.raises(
                    WorkflowError, match=r"\(\) in the workflow summary needs Konik 0.3.0 or later on every"
                ):
                    client.register(summary)
                with pytest.raises(InvalidArgument, match=r"language version \(needs Konik 0.3.0\)"):
                    client.wait_for(client.client.put_wf_spec(summary.compile()))
                client.register(doubles)
                assert language_of(current(client, "doubles").module) == 2
                assert client.start(doubles, 2).result(timeout=SECONDS_MAX) == 4
        assert_states_agree(cluster, WORKFLOW)

        upgrade(cluster, cluster.nodes[2])
        eventually(lambda: {each.machine_version for each in cluster.statuses()} == {KNOWN}, "the version rises")
        with SyncClient(cluster.addresses) as client:
            client.register(summary)
            spec = current(client, "summary")
            assert (spec.id.revision, language_of(spec.module)) == (0, LANGUAGE)
            assert client.start(summary, ["b", "a", "b"], "beef").result(timeout=SECONDS_MAX) == (["b", "a"], 2)
        assert shown() == (0, "refused")
        assert f"Its language version changes from 2 to {LANGUAGE}" in konik(new, "deploy", program.__file__)
        assert shown() == (1, "None")
        konik(new, "rollback", "shows")
        assert shown() == (2, "refused")
        assert_states_agree(cluster, WORKFLOW)
        assert_no_errors(cluster)


def current(client, name):
    return client.wait_for(latest_version(client.client, name))


def upgrade(cluster, node):
    node.terminate()
    node.start(command=SERVER)
    cluster.whole(SECONDS_MAX)
