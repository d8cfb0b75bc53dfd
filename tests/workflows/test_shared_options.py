"""Calls share options through `**`, and functions import what they need."""

import textwrap

import pytest

from konik.sdk import WorkflowSyntaxError
from tests.workflows.python import module_of, same_as_python

HEAD = """
import asyncio
from datetime import timedelta
from types import MappingProxyType
from konik.sdk import task, workflow

PATIENT = {"retries": 5, "backoff": timedelta(seconds=2)}
POLICIES = {"slow": MappingProxyType(PATIENT)}

class Defaults:
    policy = PATIENT

@task
async def double(n: int) -> int:
    return 2 * n

def half(n):
    from math import floor
    return floor(n / 2)

@workflow
async def flow(n: int) -> object:
"""


def flow_of(body):
    return module_of(HEAD + textwrap.indent(body, "    ")).flow


def calls_in(body):
    threads = flow_of(body).compile().thread_specs.values()
    return [node.task for each in threads for node in each.nodes.values() if node.HasField("task")]


@pytest.mark.parametrize(
    "given",
    [
        "PATIENT",
        "Defaults.policy",
        "POLICIES['slow']",
        "{'retries': 1, **PATIENT}",
        "(PATIENT | {'retries': 5})",
        "dict(PATIENT, retries=5)",
        "local",
    ],
)
def test_unpacked_options_are_those_written_out(given):
    body = (
        "local = dict(retries=5, backoff=timedelta(seconds=2))\n"
        "await asyncio.gather(*(double.options(jitter=0.5, {})(each) for each in [n]))"
    )
    assert calls_in(body.format(f"**{given}")) == calls_in(body.format("retries=5, backoff=timedelta(seconds=2)"))


def test_a_local_policy_can_name_exception_classes():
    options = "retries=2, retry_on=[OSError]"
    shared = calls_in(f"policy = dict({options})\nawait double.options(**policy)(n)")
    assert shared == calls_in(f"await double.options({options})(n)")


def test_a_task_from_a_table_takes_options():
    body = "for step in [double, double.options(jitter=0.5)]:\n n = await step.options(**PATIENT)(n)\nreturn n"
    assert [each.retries for each in calls_in(body)] == [5, 5]
    assert same_as_python(flow_of(body), 1) == 4


def test_a_variable_has_the_values_of_its_assignment():
    assert same_as_python(flow_of("given = {'n': await double(n)}\nn = 0\nreturn await double(**given)"), 1) == 4


@pytest.mark.parametrize(
    "body",
    [
        "given = {'retries': 1}\ngiven['retries'] = 2",
        "given = {'retries': 1}\nalias = given",
        "given = {'retries': 1}\nif n:\n given = {}",
        "given = {'retries': await double(n), **PATIENT}",
    ],
)
def test_a_dict_whose_keywords_are_not_certain_is_refused(body):
    with pytest.raises(WorkflowSyntaxError, match="assigned once"):
        calls_in(f"{body}\nawait double.options(**given)(n)")


def test_an_option_that_is_given_twice_is_refused_as_in_python():
    with pytest.raises(WorkflowSyntaxError, match="'retries' is given twice"):
        calls_in("await double.options(retries=1, **PATIENT)(n)")


def test_a_workflow_and_its_helpers_can_import():
    body = "import json as codec, os.path\nfrom decimal import Decimal\nm: Decimal = Decimal(half(n))\n"
    assert same_as_python(flow_of(body + "return codec.dumps(str(m)) + os.path.sep"), 5) == '"2"/'
