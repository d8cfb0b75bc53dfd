"""The compiler translates a workflow once, and for an earlier release only if a registration needs that."""

import decimal

import pytest

from konik.sdk.compiler import compiled
from konik.sdk.compiler.target import CURRENT
from konik.statemachine import version
from konik.testing import Cluster
from konik.testing.client import finish
from tests.samples import fuzzed
from tests.workflows.branches import library
from tests.workflows.branches.library import flow_of, same_as_python
from tests.workflows.test_language_versions import activate, cluster_of_version

STORED = "calls = [fetch(x) for x in 'ab']\nreturn await asyncio.gather(*calls)"


@pytest.fixture
def releases(monkeypatch):
    """The target of each translation."""
    found, translate = [], compiled._translate_once

    def counted(source, deadline, omissions, module, *others):
        found.append(module.target.release)
        return translate(source, deadline, omissions, module, *others)

    monkeypatch.setattr(compiled, "_translate_once", counted)
    return found


@pytest.mark.parametrize(
    "body",
    [
        STORED,
        "async with asyncio.Semaphore(2):\n  return await fetch('a')",
        "seen = []\nfor n in parallel([1, 2]):\n  seen.append(double(n))\nreturn [seen, double(3)]",
        "import calendar\nreturn calendar.isleap(double(1))",
    ],
)
def test_a_workflow_is_translated_once(body, releases):
    flow_of(body).compile()
    assert releases == [CURRENT.release]


def test_a_disproved_assumption_costs_a_second_translation(releases):
    body = """
        seen = []
        async def add(n):
            text = f"{seen} {await after(n, n)}"
            seen.append(n)
            return text
        return await asyncio.gather(add(1), add(2))
    """
    assert same_as_python(body) == ["[] 1", "[] 2"]
    assert releases == [CURRENT.release] * 2


def test_versions_of_this_release_need_no_earlier_form(releases):
    client = Cluster().sync_client()
    for number in (1, 2, 1):
        client.register(flow_of(f"return {number}"))
    assert releases == [CURRENT.release] * 3


@pytest.mark.parametrize("release", [5, *fuzzed(2, 3, 4)])
def test_the_output_of_an_earlier_release_changes_only_by_a_deploy(release, caplog):
    cluster, flow = cluster_of_version(release), flow_of(STORED)
    earlier = finish(flow.register(cluster.client()))
    activate(cluster, version.KNOWN)
    assert finish(flow.register(cluster.client())).id == earlier.id
    assert "stays as an earlier release has compiled it" in caplog.text
    cluster.deploy(flow)
    assert finish(flow.register(cluster.client())).fingerprint != earlier.fingerprint


def test_an_earlier_form_has_the_decimal_context_of_the_first_compilation():
    with decimal.localcontext(prec=5):
        current = flow_of("import decimal\nreturn str(decimal.Decimal(1) / 3)").compiled
    assert current.as_of(5).request == current.request


def test_what_only_an_earlier_target_accepts_gets_a_warning():
    with pytest.warns(UserWarning, match="nothing awaits this call"):
        assert flow_of("calls = [fetch(x) for x in 'ab']\nreturn await fetch('c')").compiled.target.release == 5


DEFINITIONS = """
@dataclass
class Shop:
    name: str

    async def get(self, text: str) -> str:
        return await fetch(self.name + text)

    def later(self, text: str):
        return fetch(self.name + text)

async def twice(text):
    return await fetch(text * 2)

def deferred(text):
    return fetch(text)

SHOP, ASYNC, PLAIN = Shop("m"), {"a": fetch, "b": twice}, {"a": deferred}
"""
ASYNC_CALLS = ["shop.get(x)", "ASYNC[x](x)", "SHOP.get(x)", "[shop][0].get(x)"]
FORMS = [
    "return await {}",
    "return await asyncio.gather(*({} for x in 'aa'))",
    *fuzzed(
        "return await asyncio.gather({}, fetch('z'))",
        "return await asyncio.wait_for({}, 5)",
        "async with asyncio.TaskGroup() as group:\n  made = group.create_task({})\nreturn made.result()",
        "return await asyncio.create_task({})",
    ),
]


@pytest.mark.slow
@pytest.mark.filterwarnings("error::UserWarning")
@pytest.mark.parametrize("form", FORMS)
@pytest.mark.parametrize("before", ["", *fuzzed("call = fetch('q')\nawait call\n")])
@pytest.mark.parametrize("call", [*ASYNC_CALLS, "[shop][0].later(x)", "PLAIN[x](x)", *fuzzed("SHOP.later(x)")])
def test_a_function_that_a_run_chooses_can_be_awaited(call, before, form, monkeypatch):
    monkeypatch.setattr(library, "HEAD", library.HEAD + DEFINITIONS)
    body = f"shop, x = Shop('s'), 'a'\n{before}{form.format(call)}"
    assert "Error" not in str(same_as_python(body))
    if call in ASYNC_CALLS and not before and "asyncio.create_task" not in form:
        current = flow_of(body).compiled
        assert current.request == current.as_of(5).request
