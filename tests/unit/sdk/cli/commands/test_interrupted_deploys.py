"""A migrating deploy that ends early says which workflows it has not migrated."""

import asyncio
import re
import signal

import pytest

from konik.sdk import WorkflowError, workflow
from konik.sdk.resources import jobs
from konik.testing import Cluster
from tests.unit.sdk.cli.runner import konik
from tests.workflows.bulk_jobs import bad, go, good


@workflow(name="parent")
def old_parent(key: str) -> int:
    return bad(key)


@workflow
def parent(key: str) -> int:
    return good(key)


async def press_ctrl_c(client, job):
    yield job
    signal.raise_signal(signal.SIGINT)
    await asyncio.sleep(0)


async def fail(client, job):
    yield job
    raise WorkflowError("the job has stopped")


@pytest.fixture
def cluster(monkeypatch):
    cluster = Cluster(old_parent, retries=False)
    monkeypatch.setattr("konik.sdk.cli.connection.Client", lambda **options: cluster.client())
    before = signal.signal(signal.SIGINT, signal.default_int_handler)  # A background process ignores the signal.
    yield cluster
    signal.signal(signal.SIGINT, before)


@pytest.mark.parametrize(("follow", "code"), [(press_ctrl_c, 130), (fail, 1)])
def test_the_error_has_the_commands_that_finish_the_migration(cluster, follow, code, monkeypatch):
    run = cluster.start(old_parent, "key")
    with monkeypatch.context() as patch:
        patch.setattr(jobs, "follow", follow)
        shown = konik("deploy", f"{__name__}:parent", "--migrate", "--yes", "--accept", "skip:x", code=code).stderr
    commands = re.findall("`konik (migrate .*?)`", shown)
    assert commands == [f"migrate {name} --all --accept skip:x" for name in ("parent", "order")]
    for command in commands:
        konik(*command.split())
    cluster.send(go, "key", "")
    assert run.result == 100


def test_the_exception_of_a_client_names_the_workflows(cluster):
    with pytest.raises(ZeroDivisionError, match="not fully migrated: parent, order"):
        cluster.deploy(parent, migrate=True, on_progress=lambda report: 1 / 0)
