"""A call that is given the wrong kind of object says what it takes."""

import asyncio
import functools
import inspect

import pytest

from konik.sdk import Event, WorkflowError, task, workflow
from konik.testing import Cluster

paid = Event("paid", int)


@task
def charge() -> None: ...


@workflow
def buy() -> None:
    paid.wait("key")


def undecorated() -> None: ...


def call(method, *args):
    if inspect.iscoroutine(answer := method(*args)):
        asyncio.run(answer)


@pytest.fixture(params=[lambda cluster: cluster, Cluster.client, Cluster.sync_client], ids=["kit", "async", "sync"])
def client(request):
    return request.param(Cluster(buy))


@pytest.mark.parametrize("wrong", ["buy", undecorated])
def test_only_a_decorated_function_is_started_read_or_deployed(client, wrong):
    for method, *rest in ((client.start,), (client.runs,), (client.run, "id"), (client.deploy,)):
        with pytest.raises(WorkflowError, match="is not a @workflow function"):
            call(method, wrong, *rest)


def test_a_task_is_not_deployed(client):
    with pytest.raises(WorkflowError, match="is not a @workflow function"):
        call(client.deploy, charge)


def test_only_an_event_is_sent(client):
    for method, *args in ((client.send, "paid", "key", 1), (client.interrupt, paid, "id", 1)):
        with pytest.raises(WorkflowError, match="is not an Event"):
            call(method, *args)


def test_only_an_event_is_sent_with_a_start():
    with pytest.raises(WorkflowError, match="'paid' is not an Event"):
        buy.options(id="id").with_event("paid", 1)


def test_only_an_incident_is_resolved(client):
    repair = functools.partial(client.repair_incident, migrate=True)
    for method in (client.incident_runs, client.rescue_incident, client.abort_incident, client.fail_incident, repair):
        with pytest.raises(WorkflowError, match="'a3d644' is not an Incident"):
            call(method, "a3d644")
