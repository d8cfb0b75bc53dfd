"""A worker of 0.8.0 never takes the mark of an omitted default for the argument."""

import pytest

from konik.api.pb.ids_pb2 import TaskDefId
from konik.api.pb.run_requests_pb2 import RunWfRequest
from konik.api.pb.task_def_pb2 import TaskDef
from konik.sdk.language.attempts import run_blocking
from konik.sdk.registration.workflows import register_workflows
from konik.testing import Cluster
from konik.testing.client import EngineClient
from tests.releases.history import SINCE_0_8
from tests.releases.live_runs import left_by, upgraded
from tests.workflows.python import module_of

pytestmark = pytest.mark.slow

PROGRAM = """
from konik.api.pb.task_def_pb2 import TaskDef
from konik.api.pb.task_requests_pb2 import ScheduledTask
from konik.sdk import task, workflow
from konik.sdk.language import attempts
from konik.sdk.registration.signatures import Signature
from konik.sdk.registration.tasks import revision_of

KEY = "of the worker"

@task
def charge(key: str = KEY) -> str:
    return key

@workflow
def buy() -> str:
    return charge()

def before_upgrade(cluster):
    cluster.deploy(buy)

def serve(stored, scheduled):
    report = attempts.run_blocking(attempts.run(charge, ScheduledTask.FromString(scheduled)))
    return revision_of(TaskDef.FromString(stored), Signature.of(charge)), report.output.str
"""


def offered(cluster, revision):
    """Starts a run, and returns the call that a worker with this revision gets, or None."""
    before = len(cluster.engine.deliveries)
    cluster.engine.offer("charge", revision=revision)
    cluster.engine.call("RunWf", RunWfRequest(wf_spec_name="buy"))
    cluster.engine.settle()
    return cluster.engine.delivered(before)


def served_by_0_8(cluster, scheduled):
    """Returns the revision that the release's worker finds for its task, and its result for the call."""
    stored = cluster.engine.get("GetTaskDef", TaskDefId(name="charge"), TaskDef)
    arguments = stored.SerializeToString(), scheduled.SerializeToString()
    return left_by(SINCE_0_8[0], f"{PROGRAM}\ndef before_upgrade(cluster): return serve(*{arguments!r})")[1]


def deployed(cluster):
    """Unlike `Cluster.deploy`, it starts no worker."""
    run_blocking(register_workflows(EngineClient(cluster.engine), [module_of(PROGRAM).buy.compiled], is_deploy=True))
    return cluster


def test_a_worker_whose_release_has_registered_the_task_gets_no_such_call():
    cluster = deployed(upgraded(left_by(SINCE_0_8[0], PROGRAM)[0], []))
    scheduled = offered(cluster, revision=2)
    assert scheduled.variables[0].is_default and served_by_0_8(cluster, scheduled)[0] == 1
    assert offered(cluster, revision=1) is None


def test_one_that_joins_a_task_of_new_code_fills_in_its_default():
    cluster = deployed(Cluster())
    assert served_by_0_8(cluster, offered(cluster, revision=1)) == (1, "of the worker")
