"""A task's default that is not a literal stays in the worker."""

import textwrap
from datetime import timedelta

import pytest

from konik.sdk.registration.standalone import public_default
from konik.testing import Cluster
from tests.workflows.python import both_outcomes, module_of

SECRET = "hunter2-of-production"

MODULE = """
from typing import Any
from konik.sdk import task, undo, workflow

KEY = {secret!r}

@task
def charge(euros: int, key: str = KEY, note: str = "plain", *, pin: str = KEY.upper()) -> list[Any]:
    return [euros, key == KEY, note, pin == KEY.upper()]

@task
def declared(region: str = KEY[:3]) -> None: ...

@workflow
def flow() -> Any:
{body}
"""


def source_of(body):
    return MODULE.format(secret=SECRET, body=textwrap.indent(body, "    "))


def task_nodes(module):
    nodes = module.flow.compile().thread_specs["entrypoint"].nodes.values()
    return [node.task for node in nodes if node.HasField("task")]


@pytest.mark.parametrize(
    ("body", "omitted"),
    [
        ("return charge(5)", [1, 3]),
        ("return charge(5, note='other')", [1, 3]),
        ("return charge(5, 'given')", [3]),
        ("undo(charge, 5)\nraise KeyError", [1, 3]),
    ],
)
def test_the_worker_fills_in_a_default_that_is_no_literal(body, omitted):
    (found, calls), (expected, _) = both_outcomes(source_of(body))
    assert found == expected and SECRET.upper() in calls
    module = module_of(source_of(body))
    assert SECRET not in str(module.flow.compile()).lower()
    assert [list(each.omitted) for each in task_nodes(module)] == [omitted]


def test_a_declared_task_gets_its_default_from_the_call():
    (call,) = task_nodes(module_of(source_of("declared()")))
    assert not call.omitted and SECRET[:3] in call.variables[0].program


def test_a_job_has_only_the_literal_defaults():
    module = module_of(source_of("pass"))
    defaults = [public_default(each) for each in module.charge.parameters[1:]]
    assert [each.str for each in defaults] == ["", "plain", ""]
    assert Cluster(module.charge).sync_client().start(module.charge, 5).result() == [5, True, "plain", True]


def test_a_run_that_was_passed_the_default_moves_to_a_call_that_omits_it():
    source = source_of("charge(5)\nsleep(timedelta(days=1))\nreturn 'old'")
    source = f"from datetime import timedelta\nfrom konik.sdk import sleep\n{source}"
    old = module_of(source.replace("key: str = KEY", f"key: str = {SECRET!r}"))
    new = module_of(source.replace("'old'", "'new'"))
    cluster = Cluster(old.flow)
    run = cluster.start(old.flow)
    cluster.deploy(new.flow, migrate=True)
    cluster.skip(timedelta(days=1))
    assert run.result == "new"
