"""A task that is only declared calls the revision that another program serves, or its deploy is refused."""

from typing import Annotated, Any

import pytest

from konik.api.pb.ids_pb2 import TaskDefId
from konik.api.pb.task_def_pb2 import TaskDef
from konik.sdk import (
    AlreadyExists,
    DeployError,
    RunFailed,
    Var,
    Worker,
    WorkerError,
    WorkflowError,
    from_value,
    task,
    to_value,
    workflow,
)
from konik.sdk.language.attempts import run_blocking
from konik.sdk.registration.tasks import register_task
from konik.testing import Cluster
from tests.samples import sample

Masked = Annotated[str, Var(masked=True)]


def declared(parameter, result):
    @task
    def salute(name: parameter) -> result: ...

    @workflow
    def greet(name: parameter) -> result:
        return salute(name)

    return greet


def implemented(parameter, result):
    @task
    def salute(whom: parameter) -> result:
        """Says hello."""
        return whom

    return salute


def with_foreign_task(served):
    """LittleHorse's SDKs register a task without a fingerprint."""
    cluster = Cluster(retries=False)
    run_blocking(cluster.client().put_task_def(served.definition()))
    return cluster


def with_python_task(served):
    cluster = Cluster()
    run_blocking(register_task(cluster.client(), served))
    return cluster


def revisions(cluster):
    return max(1, len(cluster.engine.get("GetTaskDef", TaskDefId(name="salute"), TaskDef).revisions))


def served_by_first_revision(cluster, workflow, argument, answer):
    """Returns the argument that a worker of the first revision gets, and the run."""
    client = cluster.sync_client()
    client.deploy(workflow)
    id = client.start(workflow, argument).id
    call = cluster.engine.poll("salute")
    cluster.engine.report(call, output=to_value(answer))
    return from_value(call.variables[0].value), cluster.run(workflow, id)


@pytest.mark.parametrize("registered", [with_foreign_task, with_python_task])
@pytest.mark.parametrize(
    ("theirs", "mine", "value", "result"),
    sample(
        [
            ((str, Any), (str, str), "Ada", "Ada"),
            ((dict, Any), (dict[str, int], dict[str, int]), {"a": 1}, {"a": 1}),
            ((str, str), (str, None), "Ada", None),
            ((str, str), (str, Any), "Ada", "Ada"),
            ((float, float), (int, float), 2, 2.0),
            ((int, int), (int, float), 2, 2.0),
            ((Masked, Any), (str, str), "Ada", "Ada"),
            ((str, str), (Masked, str), "Ada", "Ada"),
        ],
        every=3,
    ),
)
def test_a_harmless_difference_adds_no_revision(registered, theirs, mine, value, result):
    cluster = registered(implemented(*theirs))

    given, run = served_by_first_revision(cluster, declared(*mine), value, value)

    assert (given, run.result, revisions(cluster)) == (value, result, 1)


def test_a_result_of_another_type_fails_the_run_if_the_task_has_no_result_type():
    _, run = served_by_first_revision(with_foreign_task(implemented(str, Any)), declared(str, int), "Ada", "Ada")

    assert run.status == "ERROR"


@pytest.mark.parametrize(
    ("theirs", "mine", "reason"),
    [
        ((str, str), (int, str), "is INT in the code, STR in the cluster"),
        ((list, str), (dict, str), "is JSON_OBJ in the code, JSON_ARR in the cluster"),
    ],
)
def test_an_incompatible_difference_from_a_foreign_task_is_refused(theirs, mine, reason):
    cluster = with_foreign_task(implemented(*theirs))
    client, greet = cluster.sync_client(), declared(*mine)

    with pytest.raises(DeployError, match=f"no worker would serve its calls: .*{reason}"):
        client.deploy(greet)
    with pytest.raises(AlreadyExists, match=reason):
        client.register(greet)
    assert revisions(cluster) == 1


@pytest.mark.parametrize(
    ("theirs", "mine", "reason"),
    [
        ((int, str), (float, str), "is DOUBLE in the code, INT in the cluster"),
        ((str, float), (str, int), "the result is INT in the code, DOUBLE in the cluster"),
        ((str, Masked), (str, str), "masked only in the cluster"),
        ((str, Any), (str, Masked), "masked only in the declaration"),
    ],
)
def test_a_difference_that_only_a_python_worker_can_serve_needs_force(theirs, mine, reason, caplog):
    client = with_foreign_task(implemented(*theirs)).sync_client()
    with pytest.raises(AlreadyExists, match=reason):
        client.register(declared(*mine))
    client.deploy(declared(*mine), force=True)

    assert "no worker would serve its calls" in caplog.text and reason in caplog.text


def test_a_declaration_with_a_further_parameter_precedes_its_python_worker_by_force(caplog):
    @task
    def salute(whom: str, title: str = "") -> str: ...

    @task(name="salute")
    def newer(whom: str, title: str = "") -> str:
        return title + whom

    @workflow
    def greet() -> str:
        return salute("Ada")

    with_foreign_task(implemented(str, str)).sync_client().deploy(greet, force=True)
    assert "about to start a Python worker" in caplog.text and "'title' is missing in the cluster" in caplog.text

    cluster = with_python_task(implemented(str, str))
    cluster.sync_client().deploy(greet, force=True)
    assert revisions(cluster) == 2

    run_blocking(register_task(cluster.client(), newer))
    assert revisions(cluster) == 2


def test_a_revision_that_an_earlier_release_gave_a_declaration_is_not_called():
    cluster, greet = with_foreign_task(implemented(str, Any)), declared(str, str)
    assert run_blocking(register_task(cluster.client(), *greet.tasks)) == 2

    assert served_by_first_revision(cluster, greet, "Ada", "Hello")[1].result == "Hello"


def test_a_worker_takes_no_calls_of_a_declared_task():
    @task
    def served() -> None:
        pass

    client, (salute,) = Cluster().client(), declared(str, None).tasks
    assert list(Worker(client, [served, salute]).polled()) == ["served"]
    with pytest.raises(WorkerError, match="only declared: salute"):
        Worker(client, [salute])


@pytest.mark.parametrize("result", [str, Masked])
def test_a_local_run_raises_if_the_result_cannot_be_none(result):
    with pytest.raises(WorkflowError, match="salute is only declared, so a local run cannot get its result"):
        declared(str, result)("Ada")


@pytest.mark.parametrize("result", [str | None, None])
def test_a_local_run_accepts_none_if_the_result_allows_it(result):
    assert declared(str, result)("Ada") is None


def test_a_local_run_expects_no_result_without_an_annotation(recwarn):
    @task
    def notify(): ...

    @workflow
    def greet() -> None:
        notify()

    greet()
    assert not recwarn


def test_the_kit_invents_no_result_for_a_declared_task():
    @task
    def profile(user: str) -> dict: ...

    @workflow
    def load() -> dict:
        return profile("ada")

    with pytest.raises(RunFailed, match="profile is only declared, so a cluster would wait for its worker"):
        _ = Cluster(load).start(load).result
