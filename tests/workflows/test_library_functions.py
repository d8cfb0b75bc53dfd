"""`reduce`, `time.sleep`, the naive UTC clocks, and the functions for paths and strings give CPython's results."""

import itertools
import json
import random
from datetime import UTC, datetime, timedelta

import pytest

from konik.sdk import WorkflowSyntaxError, sleep, workflow
from konik.testing import Cluster
from tests.workflows.python import module_of, same_as_python

PROGRAM = """
import html, operator, os, posixpath, textwrap, time
from datetime import UTC, datetime
from functools import reduce
from pathlib import Path
from konik.sdk import task, workflow

ROOT = Path("/srv")

def longer(a, b):
    return b if len(b) > len(a) else a

def total(numbers):
    return reduce(lambda a, b: a + b, numbers, 0)

@task
def joined(a: str, b: str) -> str:
    return a + b

@workflow
def flow(values: list[str]):
    try:
        return EXPRESSION
    except TypeError as error:
        return str(error)
"""
PATHS = ["".join(letters) for size in range(5) for letters in itertools.product("a./", repeat=size)]


def flow_of(expression):
    return module_of(PROGRAM.replace("EXPRESSION", expression)).flow


@pytest.mark.parametrize(
    "expression",
    [
        "[[*os.path.split(v), os.path.dirname(v), posixpath.basename(v), *os.path.splitext(v)] for v in values]",
        "[[os.path.join(v), os.path.join(v, 'b', ''), os.path.join('b', v, v)] for v in values]",
        "os.path.join(ROOT, values[1])",
        "[os.path.splitext(os.path.join(b'b', v.encode()))[1].decode() for v in values]",
        "os.path.join(values[1], b'b')",
        "os.path.join(values[1], None)",
        "os.path.basename(len(values))",
    ],
)
def test_a_path_function_gives_the_result_of_python(expression):
    same_as_python(flow_of(expression), PATHS)


@pytest.mark.parametrize(
    "expression",
    [
        "reduce(operator.add, values)",
        "reduce(longer, values, 'x')",
        "reduce(max, values, '')",
        "reduce(operator.add, [[v] for v in values], values[:1])",
        "reduce(lambda a, b: [a, b], values, None)",
        "reduce(operator.add, values, initial='x')",
        "reduce(operator.mul, [len(v) for v in values], 1)",
        "reduce(lambda a, b: a * b, map(len, values), 1)",
        "[reduce(lambda a, b: b + a, v, '') for v in values]",
        "total([len(v) for v in values])",
        "reduce(joined, values)",
    ],
)
def test_reduce_gives_the_result_of_python(expression):
    flow = flow_of(expression)
    for values in ([], ["a"], ["a", "bcd", "ef"]):
        same_as_python(flow, values)


def test_escape_and_dedent_give_the_results_of_python():
    generator = random.Random(1)
    pieces = [" ", " ", "\t", "\n", "\n ", "\r", "a", "<'&\">"]
    texts = ["".join(generator.choices(pieces, k=generator.randrange(10))) for _ in range(300)]
    same_as_python(
        flow_of("[[html.escape(v), html.escape(v, quote=False), textwrap.dedent(v)] for v in values]"), texts
    )


@pytest.mark.parametrize(("seconds", "slept"), [("3600", 3600), ("0.25", 0.25), ("0", 0), ("2 ** len(values)", 4)])
def test_time_sleep_is_a_sleep_of_the_run(seconds, slept):
    flow = flow_of(f"[time.time(), time.sleep({seconds}), time.time()]")
    cluster = Cluster(flow)
    run = cluster.start(flow, ["a", "b"])
    cluster.skip(timedelta(hours=1))
    before, result, after = run.result
    assert (result, after - before) == (None, slept)


@pytest.mark.parametrize("seconds", ["-1", "-len(values)"])
def test_time_sleep_raises_for_a_negative_duration(seconds):
    assert same_as_python(flow_of(f"time.sleep({seconds})"), ["a"]).startswith("ValueError")


def test_the_naive_clocks_give_the_time_in_utc():
    flow = flow_of("[str(datetime.utcnow()), str(datetime.utcfromtimestamp(len(values) + 0.5))]")
    cluster = Cluster(flow, now=datetime(2027, 1, 8, 9, tzinfo=UTC))
    now, converted = cluster.start(flow, ["a"]).result
    assert datetime.fromisoformat(now) == cluster.now.replace(tzinfo=None)
    assert converted == "1970-01-01 00:00:01.500000"


@pytest.mark.parametrize(
    ("expression", "problem"),
    [
        ("datetime.utcnow().timestamp()", "no local time zone"),
        ("datetime.utcfromtimestamp(len(values)).astimezone(UTC)", "no local time zone"),
    ],
)
def test_a_call_that_would_fail_in_the_run_is_refused(expression, problem):
    with pytest.raises(WorkflowSyntaxError, match=problem):
        flow_of(expression).compile()


@workflow
def describe_errors(texts: list[str]) -> list[str]:
    found = []
    for text in texts:
        try:
            json.loads(text)
        except json.JSONDecodeError as error:
            sleep(0)
            found.append(f"{error} {error.msg} {error.pos} {error.lineno} {error.colno} {error.doc}")
    return found


def test_the_error_of_json_loads_has_its_attributes():
    assert len(same_as_python(describe_errors, ["", '{\n"a" 1}', "[1] 2", '{"a": "cut', '["a\nb"]'])) == 5
