"""`register()` recognises the code that an earlier release has registered, and takes an edit of it for new code."""

import pickle
import subprocess
from functools import cache

import pytest

from konik.sdk import WorkflowSyntaxError
from konik.sdk.registration.specs import latest_version
from konik.sdk.workflow_function import with_children
from konik.statemachine import meta, version
from konik.statemachine.storage import keys
from konik.testing import Cluster
from konik.testing.client import finish
from tests.releases import compiling, registering, workflow_corpus
from tests.releases.cases import newest
from tests.releases.history import SINCE_0_2, SINCE_0_3, SINCE_0_4, release
from tests.releases.registering import workflow_of
from tests.samples import fuzzed

pytestmark = [pytest.mark.slow, pytest.mark.filterwarnings("ignore")]


def registered_by(commit, programs, script=registering):
    command = [release(commit).python, "-P", script.__file__]
    return pickle.loads(subprocess.check_output(command, input=pickle.dumps(programs)))


def upgraded(state):
    cluster = Cluster(retries=True)
    engine = cluster.engine
    engine.view.restore(state | {version.KEY: keys.number(version.KNOWN)})
    engine.machine.replaced()
    engine.index = engine.number = 10_000
    engine.begin_term(meta.term(engine.view) + 1)
    return cluster


def is_new(cluster, flow):
    """Registers the workflow, and returns whether that has changed a current version."""

    def current():
        return [finish(latest_version(cluster.client(), each.name)).id for each in with_children(flow)]

    before = current()
    cluster.sync_client().register(flow)
    return current() != before


PROGRAM = """
import asyncio
from dataclasses import dataclass
from konik.sdk import Limit, task, workflow

@dataclass(frozen=True)
class Tariff:
    cents: int
    is_taxed: bool = False

TARIFF, REGIONS, LOW, HIGH = Tariff(40), frozenset({"eu"}), 1, 2

@task(retries=3, limit=Limit("prices", concurrent=5))
async def price(item: int) -> int:
    return item

@workflow
async def fee(tariff: Tariff) -> int:
    return tariff.cents + 7

@workflow
async def quote(item: int, region: str) -> int:
    prices = await asyncio.gather(price(item + LOW), price(item * HIGH))
    return sum(prices) + (await fee(TARIFF) if region in REGIONS else 0)
"""
EDITS = [
    ("sum(prices)", "max(prices)"),
    ("Tariff(40)", "Tariff(2)"),
    ('{"eu"}', '{"eu", "us"}'),
    ("1, 2", "2, 1"),
    ("= False", "= True"),
    ("retries=3", "retries=4"),
    ("concurrent=5", "concurrent=6"),
    ("price(item: int)", "price(item: float)"),
    ("+ 7", "+ 8"),
]


@cache
def state_of_0_3():
    return registered_by(SINCE_0_3[0], {"quote": PROGRAM})["quote"]


def test_code_that_compiles_differently_now_changes_only_by_a_deploy(caplog):
    cluster, flow = upgraded(state_of_0_3()), workflow_of(PROGRAM)
    assert not is_new(cluster, flow)
    assert "quote 0.0 stays as an earlier release has compiled it" in caplog.text
    cluster.deploy(flow)
    assert finish(latest_version(cluster.client(), "quote")).id.revision == 1


def test_such_code_does_not_replace_a_later_version():
    cluster = upgraded(state_of_0_3())
    cluster.deploy(workflow_of(PROGRAM.replace("+ 7", "+ 8").replace("concurrent=5", "concurrent=6")))
    assert not is_new(cluster, workflow_of(PROGRAM))


@pytest.mark.parametrize(("old", "new"), EDITS)
def test_an_edit_of_such_code_is_new_code(old, new):
    cluster = upgraded(state_of_0_3())
    cluster.sync_client().register(workflow_of(PROGRAM.replace(old, new)))
    assert finish(latest_version(cluster.client(), "quote")).id.revision == 1


CORPORA = {
    "applications": lambda: workflow_corpus.written("tests/releases/applications/*.py"),
    "manual": lambda: workflow_corpus.written("docs/**/*.md", "examples/**/*.py"),
    "tests": lambda: workflow_corpus.written("tests/workflows/**/*.py"),
    "generated": lambda: workflow_corpus.generated(range(25)),
}
DIFFERENT = {
    "test_programs_of_0_1.py:stamps": "0.2.0 compiled the result of a default factory in, which looks like a constant",
    "test_shapes.py:takes": "0.3.0 stored the plain default of a sealed field, which is no longer compiled",
    "test_shapes.py:makes_a_dataclass": "it would use such a default, and is refused",
    "test_shapes.py:makes_a_model": "it would use such a default, and is refused",
    "arguments:20": "0.3.0 evaluated gather()'s arguments in the branches, which made their sleep(0) another step",
}


@pytest.mark.parametrize("corpus", ["applications", *fuzzed("manual", "tests", "generated")])
@pytest.mark.parametrize("commit", newest(SINCE_0_2))
def test_every_workflow_that_a_release_has_registered_is_recognised(commit, corpus):
    programs, unknown = CORPORA[corpus](), set()
    states = registered_by(commit, programs)
    assert states
    for name, state in states.items():
        try:
            if is_new(upgraded(state), workflow_of(programs[name])):
                unknown.add(name)
        except WorkflowSyntaxError:
            unknown.add(name)
    assert {each for each in unknown if each.rpartition("/")[2].partition("@")[0] not in DIFFERENT} == set()


@pytest.mark.parametrize("corpus", fuzzed(*CORPORA))
@pytest.mark.parametrize(("target", "commit"), list(enumerate(SINCE_0_4, 4)))
def test_an_earlier_target_gives_the_bytes_of_its_release(target, commit, corpus):
    programs = CORPORA[corpus]()
    released = registered_by(commit, programs, compiling)
    outputs = {name: compiling.output(workflow_of(programs[name]).compiled.as_of(target)) for name in released}
    assert released and [name for name in released if outputs[name] != released[name]] == []
