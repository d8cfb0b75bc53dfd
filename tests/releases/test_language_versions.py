"""An SDK with a new language version during an upgrade: it serves tasks at once, and deploys only afterwards."""

import subprocess
import sys

import pytest

from konik.sdk import SyncClient
from konik.sdk.registration.specs import latest_version
from konik.sdk.resources.modules import language_of
from konik.statemachine.version import KNOWN
from tests.polling import eventually
from tests.processes.callers import assert_states_agree
from tests.processes.server_processes import SERVER
from tests.releases.clusters import SECONDS_MAX, WORKFLOW, assert_no_errors, deploy, old_cluster, start
from tests.releases.history import LAST_RELEASE, release

WITH_NEWEST_LANGUAGE = f"""
import runpy
from konik.sdk.registration import superseded
from konik.sdk.resources import machine_version, modules
machine_version.LANGUAGE = modules.LANGUAGE = superseded.LANGUAGE = {KNOWN}
runpy.run_module("konik", run_name="__main__")
"""
"""Today's command line as it is in a release that raises the language version. Not every release does."""

PROGRAM = """
from konik.sdk import task, workflow


@task
def double(number: int) -> int:
    return 2 * number


@workflow
def doubles(number: int) -> int:
    return double(number)
"""


@pytest.mark.slow
def test_a_worker_serves_during_an_upgrade_and_registers_after_it(tmp_path):
    """Another worker's workflow is deployed meanwhile, and that deploy stays."""
    other, output = tmp_path / "other_app.py", tmp_path / "output"
    other.write_text(PROGRAM.replace("double", "twice"))
    (tmp_path / "numbers_app.py").write_text(PROGRAM)
    old, new = (release().konik,), (sys.executable, "-c", WITH_NEWEST_LANGUAGE)

    def command(sdk, *arguments):
        return [*sdk, *arguments, "--server", ",".join(cluster.addresses)]

    def konik(*arguments):
        return subprocess.run(command(*arguments), capture_output=True, text=True, cwd=tmp_path, timeout=SECONDS_MAX)

    def result():
        return konik(new, "start", "doubles", "number=21", "--wait").stdout

    def language():
        with SyncClient(cluster.addresses) as client:
            return language_of(client.wait_for(latest_version(client.client, "doubles")).module)

    with old_cluster(LAST_RELEASE, tmp_path / "nodes") as cluster:
        start(cluster, "--bootstrap")
        deploy(cluster)
        konik(old, "deploy", "numbers_app.py", "--yes").check_returncode()
        released = language()
        assert released < KNOWN
        refused = konik(new, "deploy", "numbers_app.py", "--yes")
        assert refused.returncode == 1 and "finish the upgrade" in refused.stderr

        with (
            subprocess.Popen(command(new, "worker", "numbers_app.py"), cwd=tmp_path) as worker,
            output.open("w") as file,
            subprocess.Popen(command(new, "worker", other.name), cwd=tmp_path, stdout=file) as overtaken,
        ):
            try:
                eventually(lambda: "working on" in output.read_text(), "the other worker starts", SECONDS_MAX)
                other.write_text(other.read_text().replace("twice(number)", "twice(number) + 1"))
                konik(old, "deploy", other.name, "--yes").check_returncode()
                for node in cluster.nodes:
                    assert ("42" in result(), language()) == (True, released)
                    node.terminate()
                    node.start(command=SERVER)
                    cluster.whole(SECONDS_MAX)
                eventually(lambda: language() == KNOWN, "the worker registers its workflow")
                assert "42" in result()
                eventually(lambda: "are not registered" in output.read_text(), "the other worker leaves the deploy")
                assert "43" in konik(new, "start", "twices", "number=21", "--wait").stdout
            finally:
                overtaken.terminate()
                worker.terminate()
        assert worker.returncode == 0
        assert konik(new, "deploy", "numbers_app.py", "--yes").stdout == "doubles is unchanged\n"
        assert_states_agree(cluster, WORKFLOW)
        assert_no_errors(cluster)
