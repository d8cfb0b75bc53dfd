"""Constructs that are common in the workflows of other engines give Python's result."""

import json
from contextlib import nullcontext
from decimal import Decimal
from typing import Annotated

import pytest
from pydantic import BaseModel, Field

from konik.sdk import RunFailed, WorkflowSyntaxError, task, workflow
from konik.sdk.compiler.checks import unsupported_operations
from konik.testing import Cluster
from tests.workflows.python import both_outcomes, locally, module_of

LIBRARY = """
import asyncio, re, sys
from collections.abc import Mapping, Sequence
from itertools import repeat
from typing import Annotated
from konik.sdk import Var, parallel, task, wait_until, workflow

@task
def add(a: int, b: int = 10, *, c: int = 100) -> int:
    return a + b + c

@task
async def join(a: int, b: int = 0) -> int:
    return 10 * a + b

@task
def total(numbers: Sequence[int], weights: Mapping[str, int]) -> Sequence[int]:
    return [sum(numbers), *weights.values()]

@workflow
def child(a: int, b: int = 2) -> int:
    return add(a, b)

def helper(a, b=3):
    return a * b

async def each_of(xs):
    return [await join(x) for x in xs]

async def either(x):
    return await join(x) if x else await join(0, 1)

async def loudly(function):
    try:
        return await twice(function)
    except Exception:
        raise

async def safely(function):
    try:
        return await twice(function)
    except Exception:
        return None

async def twice(function):
    return await function() + await function()
"""


def source_of(body, prefix=""):
    lines = "".join(f"    {line}\n" for line in body.split("; "))
    return f"{LIBRARY}\n@workflow\n{prefix}def flow(xs: list[int], row: dict[str, int]):\n{lines}"


@pytest.mark.parametrize(
    "body",
    [
        "return add(*xs), add(*xs[:1]), add(*xs, c=3), add(1, *xs[1:])",
        "return add(**row), add(5, **{k: v for k, v in row.items() if k != 'a'})",
        "return add(*xs, *xs)",
        "return add(*[])",
        "return add(*xs, **row)",
        "return add(**row, **{k + 'x': 1 for k in row})",
        "return add(*(xs[0], add(1)), c=xs.pop())",
        "return add(*xs, c=xs.pop())",
        "return add(7, *xs, c=xs.pop())",
        "return add(*xs, c=add(xs.pop()))",
        "return add(*map(abs, xs), c=xs.pop())",
        "return add(**row, b=row.pop('c'))",
        "return add(**row, b=add(row.pop('c')))",
        "return add.options(retries=1)(*xs), child(*xs), child(**{k: 1 for k in 'a'})",
        "return helper(*xs), [helper(*xs[:n]) for n in (1, 2)]",
        "return [add(a, b) for a, b in zip(xs, repeat(7))], list(repeat(xs, 2)), list(repeat(1, -1))",
        "g = (x * n for x in xs); n = add(1); xs.append(5); return list(g)",
        "g = (add(x) for x in xs if x); xs = []; return sum(g)",
        "g = (x for x in xs for _ in row); for x in g: row = {}; return row",
        "g = (x for x in 1 // xs[5]); return add(1) or list(g)",
        "n = xs[0]; f = lambda m=n: add(m); n = 9; return f(), f(3)",
        "def f(found=[]):;     found.append(add(1));     return found; return f(), f()",
        "n = 1; return sorted(xs, key=lambda x, by=xs.pop(): -x * by), xs",
        "n = xs[0]; wait_until(lambda n=n: n > 0); return n",
        "return total(tuple(xs), row)",
    ],
)
def test_a_construct_gives_the_result_of_python(body):
    (found, _), (expected, _) = both_outcomes(source_of(body), "[1, 2], {'a': 4, 'c': 5}")
    assert json.dumps(found) == json.dumps(expected)


@pytest.mark.filterwarnings("ignore:.*gather")
@pytest.mark.parametrize(
    "body",
    [
        "return await asyncio.gather(*[join(*pair) for pair in [xs, xs[1:]]])",
        "return await asyncio.gather(*(join(**{'a': x, **row}) for x in xs))",
        "call = join(*xs); xs.clear(); return await call",
        "return await join(*xs, b=xs.pop())",
        "call = join(*xs, b=xs.pop()); xs.clear(); return await call",
        "return await asyncio.gather(join(*xs, b=xs.pop()), join(**row, a=row.pop('b')))",
        "calls = (join(a, b) for a, b in zip(xs, repeat(3))); return await asyncio.gather(*calls)",
        "return await asyncio.gather(*(twice(lambda x=x: join(x)) for x in xs))",
        "calls = []; for x in xs:;     calls.append(twice(lambda x=x: join(x))); return await asyncio.gather(*calls)",
    ],
)
def test_an_async_construct_gives_the_result_of_python(body):
    flow = module_of(source_of(body, "async ")).flow
    assert Cluster(flow).start(flow, [1, 2], {"b": 4}).result == locally(flow, [1, 2], {"b": 4})


@pytest.mark.parametrize(
    ("body", "reason"),
    [
        ("g = (x for x in xs); return list(g), list(g)", "a generator cannot be stored"),
        ("g = (x for x in xs); for _ in xs: next(g)", "a generator cannot be stored"),
        ("return add(*(x for x in xs), c=xs.pop())", "a generator cannot be stored"),
        ("print(1, sep=str(xs))", "only constants"),
        ("table = {'a': lambda n=xs[0]: n}; return table[str(xs)]()", "cannot store"),
    ],
)
def test_what_could_differ_is_refused(body, reason):
    with pytest.raises(WorkflowSyntaxError, match=reason):
        Cluster(module_of(source_of(body)).flow)


def test_print_writes_a_line_and_keeps_masks():
    body = "print(); print('a', *xs, row, sep='|', end='', file=sys.stderr)"
    body += "; pin: Annotated[str, Var(masked=True)] = 'p' * len(xs)"
    flow = module_of(source_of(f"{body}; add(1); print(pin * 3)")).flow
    texts = [text for _, text in Cluster(flow).start(flow, [1, 2], {}).logs]
    assert len(texts) == 3 and "ppp" not in texts[2]
    flow = module_of(source_of(body.rpartition("; ")[0])).flow
    assert [text for _, text in Cluster(flow).start(flow, [1, 2], {}).logs] == ["", "a|1|2|{}"]


def test_a_refusal_that_repeats_hides_no_other():
    flow = module_of(source_of("wait_until(lambda: add(1)); return re.match('a', 'b')")).flow
    with pytest.raises(WorkflowSyntaxError, match="(?s)evaluates this condition.*regular expression"):
        Cluster(flow)


def test_a_deep_refusal_names_the_outermost_helper_that_can_be_a_task():
    helpers = """
def matches(text): return re.match('a', text)
def is_valid(text): return bool(matches(text))
def checked(text): return text if is_valid(text) else ''
def process(text): return add(len(checked(text)))
"""
    with pytest.raises(WorkflowSyntaxError, match=r"through checked\(\) at .*making checked a @task") as refusal:
        Cluster(module_of(source_of("return process(str(xs))") + helpers).flow)
    assert "re.match" in refusal.value.text and not refusal.value.others


CLOSED = """
import logging
from collections import deque
from dataclasses import dataclass
from pathlib import Path
from pydantic import BaseModel

BASE = Path("data")

class Upload(BaseModel):
    path: Path = Path("a")
    parts: deque[int] = deque([1])

@dataclass
class Money:
    cents: int
    def __lt__(self, other): return self.cents < other.cents

@task
def upload() -> Upload: return Upload()

@task
def price() -> Money: return Money(1)

@task
def keep(path: Path) -> None: pass
"""


@pytest.mark.parametrize(
    "value",
    [
        *("upload().path.name", "upload().path / 'a'", "f'{upload().path}'", "len(upload().parts)"),
        *("[x for x in upload().parts]", "upload().model_dump_json()", "price() < price()", "max(price(), price())"),
        *("print(upload().path)", "print(upload())", "logging.info('%s', upload().path)", "upload().model_dump()"),
        *("BASE / str(xs)", "{upload().path}", "{upload().path: 1}", "keep(BASE)", "print(BASE)", "str(BASE)"),
        *("keep(upload().path)", "upload().path is None", "price() == price()", "price().cents + 1", "str(price())"),
    ],
)
def test_a_deploy_refuses_exactly_those_operations_that_the_run_cannot_do(value, monkeypatch):
    source = source_of(f"found = {value}") + CLOSED
    with monkeypatch.context() as patch:
        patch.setattr(unsupported_operations, "check", lambda to: None)
        flow = module_of(source).flow
        is_possible = Cluster(flow).start(flow, [], {}).status == "COMPLETED"
    with nullcontext() if is_possible else pytest.raises(WorkflowSyntaxError):
        module_of(source).flow.compile()


class Reading(BaseModel):
    at: Annotated[float, Field(ge=0)]
    price: Annotated[Decimal, Field(gt=0.1)] = Decimal(1)
    tags: Annotated[list[Annotated[str, Field(min_length=1)]], Field(max_length=1)] = []
    rank: Annotated[int | None, Field(lt=3)] = None


@pytest.mark.parametrize(
    "wrong", [{}, {"at": -1.0}, {"price": Decimal("0.1")}, {"tags": [""]}, {"tags": ["a", "b"]}, {"rank": 3}]
)
def test_bounds_are_checked_without_fuel_in_a_value_that_is_passed_on(wrong):
    @task
    def measure(count: int) -> list[Reading]:
        return [Reading(at=1.5, rank=2)] * count + [Reading(at=0).model_copy(update=wrong)]

    @workflow
    def collect(count: int) -> list[Reading]:
        return measure(count)

    if wrong:
        with pytest.raises(RunFailed, match="Input should"):
            _ = Cluster(collect, retries=False).start(collect, 2).result
    else:
        assert len(Cluster(collect, retries=False).start(collect, 9_000).result) == 9_001
