"""Deploys, restarts, rollbacks and migrations across an upgrade that activates a language version."""

import copy
from dataclasses import dataclass
from datetime import timedelta

import pytest

from konik.api.pb.metadata_requests_pb2 import GetLatestWfSpecRequest, MigrateWfSpecRequest
from konik.api.pb.wf_spec_pb2 import WfSpec
from konik.sdk import DeployError, InvalidArgument, WorkflowError, sleep, task, workflow
from konik.sdk.language.attempts import run_blocking
from konik.sdk.resources import machine_version
from konik.sdk.resources.modules import LANGUAGE, language_of
from konik.statemachine import version
from konik.statemachine.storage.tables import task_def_key
from konik.testing import Cluster
from konik.testing.client import EngineClient
from tests.earlier_versions import activate, cluster_of_version, sdk_of_any_version, with_language
from tests.workflows.python import outcome_of

pytestmark = pytest.mark.slow

HOUR = timedelta(hours=1)
IN_2, IN_3 = "TypeError: Note.text: str is expected, not NoneType", "None"


@dataclass
class Note:
    text: str


@task
def read() -> Note:
    return Note(None)


@workflow
def reads() -> str:
    sleep(HOUR)
    return str(read().text)


@workflow
def without_repeats(names: list[str]) -> list[str]:
    return list(dict.fromkeys(names))


def current(cluster):
    spec = cluster.engine.get("GetLatestWfSpec", GetLatestWfSpecRequest(name="reads"), WfSpec)
    return spec.id.revision, language_of(spec.module)


def outcome(cluster, run=None):
    run = run or cluster.start(reads)
    cluster.skip(HOUR)
    return outcome_of(run)


@pytest.fixture
def upgraded():
    """A cluster to which `reads` was deployed before its upgrade."""
    cluster = cluster_of_version(2)
    with sdk_of_any_version("-old"):
        cluster.deploy(reads)
    activate(cluster, version.KNOWN)
    return cluster


def restart(cluster):
    return run_blocking(reads.register(EngineClient(cluster.engine))).id.revision


def test_a_stored_version_keeps_its_results_after_the_upgrade(upgraded):
    assert (current(upgraded), outcome(upgraded)) == ((0, 2), IN_2)


@pytest.mark.parametrize("register", [restart, lambda cluster: cluster.deploy(reads)])
def test_unchanged_code_is_new_code_once_under_a_later_sdk(upgraded, register):
    live = upgraded.start(reads)
    register(upgraded)
    register(upgraded)
    assert (current(upgraded), restart(upgraded)) == ((1, LANGUAGE), 1)
    assert (outcome(upgraded), outcome(upgraded, live)) == (IN_3, IN_2)


@pytest.mark.parametrize(
    ("active", "refusal", "reason"),
    [(LANGUAGE - 1, DeployError, "finish the upgrade"), (6, WorkflowError, "needs Konik 0.8 or later on every node")],
)
def test_a_cluster_below_the_newest_language_version_gets_no_workflow(active, refusal, reason, monkeypatch):
    monkeypatch.setattr(machine_version, "OLDEST", LANGUAGE - 1)  # As in a release that has a new language version.
    cluster = cluster_of_version(active)
    with pytest.raises(refusal, match=reason):
        cluster.deploy(reads)
    with pytest.raises(refusal, match=reason):
        run_blocking(reads.register(EngineClient(cluster.engine, clock=cluster._client.clock)))
    assert not cluster.engine.view.get(task_def_key("default", "read"))


def test_a_rollback_restores_the_language_version_and_a_restart_keeps_it(upgraded):
    upgraded.deploy(reads)
    upgraded.rollback(reads)
    assert (restart(upgraded), current(upgraded), outcome(upgraded)) == (1, (2, 2), IN_2)
    upgraded.rollback(reads, "0.1")
    assert (current(upgraded), outcome(upgraded)) == ((3, LANGUAGE), IN_3)


@pytest.mark.parametrize(("source", "target", "expected"), [(0, 1, IN_3), (1, 2, IN_2)])
def test_a_run_that_migrates_takes_the_language_version_of_its_target(upgraded, source, target, expected):
    runs = [upgraded.start(reads)]
    upgraded.deploy(reads)
    runs.append(upgraded.start(reads))
    upgraded.rollback(reads)
    (step,) = (
        name for name, node in reads.compile().thread_specs["entrypoint"].nodes.items() if node.HasField("sleep")
    )
    request = MigrateWfSpecRequest(
        old_wf_spec={"name": "reads", "revision": source}, migration={"new_revision": target}
    )
    thread = request.migration.thread_spec_migrations["entrypoint"]
    thread.new_thread_spec_name, thread.node_migrations[step].new_node_name = "entrypoint", step
    upgraded.engine.call("MigrateWfSpec", request)
    assert outcome(upgraded, runs[source]) == expected


def test_a_parent_catches_the_exception_of_a_child_with_another_language_version():
    class Refused(Exception): ...

    @workflow
    def child() -> None:
        raise Refused("no")

    @workflow
    def parent() -> str:
        try:
            child()
        except Refused as error:
            return str(error)
        return ""

    for parents, childs in ((2, 3), (3, 2)):
        cluster = Cluster()
        for flow, language in ((child, childs), (parent, parents)):
            request = copy.deepcopy(flow.compile())
            request.module = with_language(request.module, language)
            cluster.engine.call("PutWfSpec", request)
        assert cluster.start(parent).result == "no"


@pytest.mark.parametrize(
    ("active", "reason"), [(2, "needs Konik 0.3.0"), (3, "language version 4, and the cluster runs version 3")]
)
def test_the_cluster_refuses_a_language_version_that_is_not_active(active, reason):
    request = copy.deepcopy(without_repeats.compile())
    request.module = with_language(request.module, active + 1)
    with pytest.raises(InvalidArgument, match=reason):
        run_blocking(EngineClient(cluster_of_version(active).engine).put_wf_spec(request))
