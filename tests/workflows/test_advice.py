"""For common mistakes, the compiler names the cause and the form that works."""

import re
import textwrap
import warnings

import pytest

from konik.sdk import WorkflowError, WorkflowSyntaxError
from tests.workflows.python import module_of

HEAD = """
import asyncio, functools, logging, statistics
from collections import defaultdict
from concurrent.futures import ThreadPoolExecutor
from datetime import timedelta
from pydantic import BaseModel, computed_field
from konik.sdk import Event, first, parallel, sleep, task, wait_until, workflow

stop, named, DAY = Event("stop"), Event("named", str), timedelta(days=1)

class Line(BaseModel):
    count: int

    @computed_field
    @property
    def twice(self) -> int:
        return self.count * 2

@task
def double(n: int) -> int: ...

@task
def untyped(n): ...

@workflow
async def flow(n: int) -> None:
"""


def warnings_of(body):
    with warnings.catch_warnings(record=True) as caught:
        warnings.simplefilter("always")
        module_of(HEAD + textwrap.indent(body, "    ")).flow.compile()
    return [str(each.message) for each in caught]


RACE = "first(lambda: sleep(DAY), lambda: stop.wait(n){})"
GROUPS = "groups = defaultdict(list)\n"


@pytest.mark.parametrize(
    ("wrong", "advice", "right"),
    [
        (f"if {RACE.format('')}: return", "or True", f"if {RACE.format(' or True')}: return"),
        (f"stopped = {RACE.format('')}", "or True", RACE.format("")),
        ("while not stop.wait(n, DAY): double(n)", "TimeoutError", "while not named.wait(n, DAY): double(n)"),
        ("if wait_until(lambda: n, DAY): return", "TimeoutError", "wait_until(lambda: n, DAY)"),
    ],
)
def test_a_warning_goes_away_with_its_advice(wrong, advice, right):
    (warning,) = warnings_of(wrong)
    assert advice in warning
    assert warnings_of(right) == []


@pytest.mark.parametrize(
    ("wrong", "advice", "right"),
    [
        (GROUPS + "logging.info('%s', groups)", "dict(…)", GROUPS + "logging.info('%s', dict(groups))"),
        (GROUPS + "text = f'{groups}'", "dict(…)", GROUPS + "text = f'{groups[n]}'"),
        ("Line(count=n).model_dump()", "computed_field", "double(Line(count=n).twice)"),
        (
            "with ThreadPoolExecutor() as pool: pool.submit(double, n)",
            "parallel(items",
            "[double(item) for item in parallel([n], limit=10)]",
        ),
        ("await asyncio.to_thread(double, n)", "Call the function as a @task", "double(n)"),
        ("statistics.mean([n, 2])", "sum(values) / len(values)", "sum([n, 2]) / len([n, 2])"),
    ],
)
def test_a_refusal_goes_away_with_its_advice(wrong, advice, right):
    with pytest.raises(WorkflowSyntaxError, match=re.escape(advice)):
        warnings_of(wrong)
    assert warnings_of(right) == []


@pytest.mark.parametrize(
    ("wrong", "advice"),
    [
        ("await asyncio.gather(*[double(each) for each in range(n)])", r"`async def`.*parallel\(items\)"),
        ("await asyncio.gather(double(1), double(2))", r"`async def`.*parallel\(items\)"),
        ("await double(n)", "Call it without `await`"),
        ("double(untyped(n).amount)", "annotate"),
        ("line: Line = untyped(n)\ndouble(line.twice)", "annotate"),
    ],
)
def test_a_refusal_fits_the_code(wrong, advice):
    with pytest.raises(WorkflowSyntaxError, match=advice):
        warnings_of(wrong)


def test_a_decorated_workflow_is_refused_at_its_decorators():
    source = HEAD.replace("@workflow", "def safe(f):\n    return functools.wraps(f)(lambda n: f(n))\n@workflow\n@safe")
    with pytest.raises(WorkflowError, match="has a decorator") as refusal:
        module_of(source + "    pass").flow.compile()
    assert refusal.value.text.strip() == "@safe"
