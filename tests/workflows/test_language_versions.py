"""Deploys, restarts, rollbacks and migrations across an upgrade that activates a language version."""

import copy
import decimal
from dataclasses import dataclass
from datetime import timedelta

import pytest

from konik.api.pb.metadata_requests_pb2 import GetLatestWfSpecRequest, MigrateWfSpecRequest
from konik.api.pb.wf_spec_pb2 import WfSpec
from konik.sdk import InvalidArgument, WorkflowError, sleep, task, workflow
from konik.sdk.language.attempts import run_blocking
from konik.sdk.registration.workflows import fingerprints
from konik.sdk.resources import machine_version
from konik.sdk.resources.machine_version import LANGUAGE, language_of, with_language
from konik.sdk.workflow_function import with_children
from konik.statemachine import version
from konik.statemachine.programs.language import FIRST
from konik.statemachine.storage import keys
from konik.statemachine.storage.tables import task_def_key
from konik.testing import Cluster
from konik.testing.client import EngineClient
from tests.workflows import goldens
from tests.workflows.python import module_of, outcome_of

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


@workflow
def calls_it() -> list[str]:
    read()
    return without_repeats(["b", "a", "b"])


def activate(cluster, number):
    cluster.engine.view.put(version.KEY, keys.number(number))
    cluster.engine.machine.replaced()


def cluster_of_version(number):
    cluster = Cluster()
    activate(cluster, number)
    machine_version._ACTIVE.clear()  # Its client has seen the newest version, and expects that versions only rise.
    return cluster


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
    cluster.deploy(reads)
    activate(cluster, 3)
    return cluster


def restart(cluster):
    return run_blocking(reads.register(EngineClient(cluster.engine))).id.revision


def test_a_stored_version_keeps_its_results_after_the_upgrade_and_a_restart(upgraded, caplog):
    assert restart(upgraded) == 0
    assert "reads 0.0 keeps language version 2. `konik deploy` moves" in caplog.text
    assert (current(upgraded), outcome(upgraded)) == ((0, 2), IN_2)


def test_a_deploy_of_unchanged_code_moves_new_runs_to_the_newest_language_version_once(upgraded):
    live = upgraded.start(reads)
    upgraded.deploy(reads)
    upgraded.deploy(reads)
    assert (current(upgraded), restart(upgraded)) == ((1, 3), 1)
    assert (outcome(upgraded), outcome(upgraded, live)) == (IN_3, IN_2)


@pytest.mark.parametrize("earlier", range(FIRST, LANGUAGE))
def test_an_older_cluster_gets_its_own_language_version_until_a_deploy_after_its_upgrade(earlier):
    cluster = cluster_of_version(earlier)
    cluster.deploy(reads)
    activate(cluster, version.KNOWN)
    assert (restart(cluster), current(cluster)) == (0, (0, earlier))
    cluster.deploy(reads)
    assert current(cluster) == (1, LANGUAGE)


def test_a_rollback_restores_the_language_version_and_a_restart_keeps_it(upgraded):
    upgraded.deploy(reads)
    upgraded.rollback(reads)
    assert (restart(upgraded), current(upgraded), outcome(upgraded)) == (2, (2, 2), IN_2)
    upgraded.rollback(reads, "0.1")
    assert (current(upgraded), outcome(upgraded)) == ((3, 3), IN_3)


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


def test_a_workflow_that_needs_a_later_language_version_is_refused_before_anything_is_registered():
    cluster = cluster_of_version(2)
    reason = r"dict.fromkeys\(\) in the workflow without-repeats needs Konik 0.3.0 or later on every node"
    with pytest.raises(WorkflowError, match=reason):
        cluster.deploy(calls_it)
    with pytest.raises(WorkflowError, match=reason):
        run_blocking(calls_it.register(EngineClient(cluster.engine, clock=cluster._client.clock)))
    assert not cluster.engine.view.get(task_def_key("default", "read"))
    activate(cluster, 3)
    cluster.deploy(calls_it)
    assert cluster.engine.view.get(task_def_key("default", "read"))
    assert cluster.start(calls_it).result == ["b", "a"]


CORRECTED = {
    "namesake": (
        "class TimeoutError(Exception): ...",
        "try: raise TimeoutError\n  except TimeoutError: return 'right'",
    ),
    "identity": ("A, B = [], []", "chosen = A if n else B\n  return 'wrong' if chosen is A else 'right'"),
    "decimal": ("decimal.getcontext().prec = 9", "return 'right' if decimal.Decimal(n) + 1 == 1 else ''"),
    "default": ("class M(pydantic.BaseModel):\n  price: float = 0\nFREE = M()", "return [FREE] and 'right'"),
    "reset": (
        "@dataclass\nclass Job:\n  n: int\n  tries: int = field(init=False, default=0)",
        "return replace(Job(n), n=1).tries or 'right'",
    ),
}


@pytest.mark.parametrize("name", CORRECTED)
def test_a_workflow_that_an_older_cluster_has_run_does_not_need_its_corrections(name, caplog):
    definitions, body = CORRECTED[name]
    imports = "import decimal, pydantic\nfrom dataclasses import *\nfrom konik.sdk import workflow"
    with decimal.localcontext():
        flow = module_of(f"{imports}\n{definitions}\n@workflow\ndef flow(n: int) -> str:\n  {body}\n").flow
        assert flow.compiled.needs
    cluster = cluster_of_version(2)
    run_blocking(flow.register(EngineClient(cluster.engine)))
    assert "the workflow flow can differ from Python, because the cluster is too old for" in caplog.text
    cluster.deploy(flow)
    assert cluster.start(flow, 0).result == "right"
    activate(cluster, 3)
    assert run_blocking(flow.register(EngineClient(cluster.engine))).id.revision == 0
    run_blocking(cluster.client().deploy(flow))
    stored = run_blocking(flow.register(EngineClient(cluster.engine)))
    assert (stored.id.revision, language_of(stored.module), cluster.start(flow, 0).result) == (1, 3, "right")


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


FINGERPRINTS = {
    "at-last": "b66f82fe7d31401f64d508b4c5fade8b",
    "matched": "8e45889b11eecd4ed8fa230120bb6a3b",
    "sorted-out": "3fb60e864ab37f5e3b67252c5fc35149",
    "insists": "35acf1c67b03c0445425f46cb170eb60",
    "deliver": "064d374a555456b41ef6721619245cc8",
    "order": "6748f25453a4263c695f440dd3f67038",
    "limits": "c8e8d952c006d6d8cf2c34375ab13121",
}


def test_unchanged_code_has_the_fingerprint_that_0_2_0_gave_it():
    """Otherwise a worker that restarts with a new SDK would revert a deploy or a rollback."""
    flows = goldens.workflows().values()
    found = {flow.name: fingerprints([each.compiled for each in with_children(flow)])[flow.name] for flow in flows}
    assert found == FINGERPRINTS
