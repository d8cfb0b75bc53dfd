"""The compiler translates a workflow once, unless later code disproves an assumption."""

import pytest

from konik.sdk import WorkflowSyntaxError
from konik.sdk.compiler import compiled
from tests.samples import fuzzed
from tests.workflows.branches import library
from tests.workflows.branches.library import flow_of, same_as_python
from tests.workflows.editable_sources import STORED


@pytest.fixture
def translations(monkeypatch):
    """The module of each translation."""
    found, translate = [], compiled._translate_once

    def counted(source, deadline, omissions, module, *others):
        found.append(module)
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
def test_a_workflow_is_translated_once(body, translations):
    flow_of(body).compile()
    assert len(translations) == 1


def test_a_disproved_assumption_costs_a_second_translation(translations):
    body = """
        seen = []
        async def add(n):
            text = f"{seen} {await after(n, n)}"
            seen.append(n)
            return text
        return await asyncio.gather(add(1), add(2))
    """
    assert same_as_python(body) == ["[] 1", "[] 2"]
    assert len(translations) == 2


def test_a_list_of_calls_that_nothing_awaits_is_refused():
    with pytest.raises(WorkflowSyntaxError, match="nothing awaits this call"):
        flow_of("calls = [fetch(x) for x in 'ab']\nreturn await fetch('c')").compile()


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
