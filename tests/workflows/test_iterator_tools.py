"""The functions of `itertools` give CPython's items and exceptions, at the same points, also across steps."""

import textwrap

import pytest

from konik.sdk import WorkflowSyntaxError
from konik.testing import Cluster
from tests.workflows.python import module_of, same_as_python

PROGRAM = """
import operator
from itertools import *

from konik.sdk import task, workflow

@task
def echo(value: str) -> str:
    return value

def area(width, height):
    return width * height

@workflow
def flow(xs: list[int], n: int):
"""

STORABLE = [
    "chain(xs, 'ab', [], xs)",
    "chain(xs, n)",
    "chain.from_iterable([xs, xs[:n]])",
    "chain(*[xs, xs])",
    "islice(xs, n)",
    "islice(xs, 1, None, n)",
    "islice(chain(xs, repeat(0)), n, 7, 2)",
    "batched(xs, n)",
    "batched(xs, n, strict=True)",
    "pairwise(xs)",
    "zip_longest(xs, range(n), 'a', fillvalue=n)",
    "zip(*tee(xs, n))",
    "product(xs[:2], repeat=n)",
    "product(xs, range(n))",
    "combinations(xs, n)",
    "combinations_with_replacement(xs, n)",
    "permutations(xs, n)",
    "permutations(xs[:n])",
]
RUNNING_CODE = [
    "accumulate(xs)",
    "accumulate(xs, operator.mul, initial=n)",
    "accumulate(xs, func=max)",
    "compress(xs, (x > n for x in xs))",
    "dropwhile(lambda x: x > n, xs)",
    "takewhile(lambda x: x > n, xs)",
    "filterfalse(lambda x: x % n, xs)",
    "starmap(area, pairwise(xs))",
    "starmap(lambda a, b: a // b, zip(xs, repeat(n)))",
    "((key, list(group)) for key, group in groupby(xs, lambda x: x > n))",
    "((key, next(group)) for key, group in groupby(xs))",
    "((key, list(group)) for key, group in list(groupby(xs)))",
]
ARGUMENTS = [([], 1), ([3, 3, 1, 4], 2), ([3, 1, 2], 3), ([5], 0), ([1, 2], -1)]


def flow_of(body):
    return module_of(PROGRAM + textwrap.indent(body, "    ")).flow


@pytest.mark.parametrize("tool", STORABLE)
def test_a_loop_with_steps_gets_the_items_of_python(tool):
    flow = flow_of(f"for item in {tool}:\n    echo(repr(item))")
    for arguments in ARGUMENTS:
        same_as_python(flow, *arguments)


@pytest.mark.parametrize("tool", RUNNING_CODE)
def test_a_tool_that_runs_code_gives_the_items_of_python(tool):
    flow = flow_of(f"return repr(list({tool}))")
    for arguments in ARGUMENTS[:3]:
        same_as_python(flow, *arguments)


@pytest.mark.parametrize(
    "body",
    [
        "rest = iter(xs)\nwhile batch := list(islice(rest, n)):\n    echo(repr(batch))",
        "rest = iter(xs)\nreturn next(islice(rest, 1, None)), list(islice(rest, 0, 1, 5)), list(rest)",
        "for batch in batched(xs, n):\n    if len(xs) < 7:\n        xs.append(len(echo(repr(batch))))",
        "one, other = tee(xs)\nnext(other)\necho('')\nreturn list(tee(other)[1]), list(zip(one, other))",
        "for key, group in groupby(sorted(xs), key=lambda x: x > n):\n    echo(repr(key))\n    echo(repr(list(group)))",
        "return [echo(f'{at} {key} {sum(group)}') for at, (key, group) in enumerate(groupby(xs))]",
        "return next(pair for pair in combinations(range(50_000), n) if pair[1] > 5)",
    ],
)
def test_a_source_is_read_when_python_reads_it(body):
    same_as_python(flow_of(body), [3, 3, 1, 4], 2)


@pytest.mark.parametrize(
    ("body", "advice"),
    [
        ("for key, group in groupby(xs):\n    xs.append(len(echo('')))", r"list\(group\)"),
        ("groups = groupby(xs)", r"list\(group\)"),
        ("for x in takewhile(bool, xs):\n    echo('')", r"Wrap it in list\(\)"),
        ("for x in batched(map(str, xs), 2):\n    echo('')", r"Wrap it in list\(\)"),
        ("return list(starmap(max, [xs]))", "Write a comprehension"),
        ("return chain(xs, xs)", "cannot send an iterator"),
        ("return next(cycle(xs))", "with a counter"),
    ],
)
def test_it_is_refused_with_advice(body, advice):
    with pytest.raises(WorkflowSyntaxError, match=advice):
        flow_of(body).compile()


@pytest.mark.slow
def test_50_000_items_fit_the_fuel():
    flow = flow_of(
        "total = sum(len(echo(str(sum(batch)))) for batch in batched(chain(xs, xs), n))\n"
        "for key, group in groupby(xs, key=lambda x: x // n):\n    total += len(echo(str(sum(group))))\n"
        "return total + sum(b - a for a, b in pairwise(accumulate(xs)))"
    )
    numbers = list(range(50_000))
    assert Cluster(flow).start(flow, numbers, 5_000).result == flow(numbers, 5_000)
