"""A run chooses a task or a function from a table."""

from datetime import timedelta

import pytest

from konik.testing import Cluster
from tests.workflows.python import outcome_of
from tests.workflows.retracing.library import check, deploy, findings, note, paid, started
from tests.workflows.values import assert_refused, assert_same, flow_of, with_slow

PRELUDE = """
import asyncio
from collections.abc import Callable
from types import MappingProxyType

@task
def ship(n: int) -> int:
    return n + 1

@task
def refund(n: int) -> int:
    return -n

@task
async def fetch(n: int) -> int:
    return 7 * n

@workflow
def audit(n: int) -> int:
    return ship(n) * 10

def half(n):
    return n // 2

def twice(n):
    return ship(ship(n))

async def fetch_again(n):
    return await fetch(await fetch(n))

def dispatch(kind, n):
    return RULES[kind](n)

HANDLERS = {"a": ship, "b": refund.options(retries=1), "c": twice, "d": audit, "e": half, "skip": None}
RULES = MappingProxyType({"a": half, "b": abs, "c": lambda n: n * n})
ASYNC = {"a": fetch, "b": fetch_again}
HOOKS = {"a": [ship, half], "b": [], "c": [refund]}
NAMED = [("ship", ship), ("half", half)]
MANY = {str(n): ship.options(retries=n) for n in range(70)} | {"a": half}
"""
KINDS = [(kind, 6) for kind in ("a", "b", "c", "d", "e", "skip", "other")]

BODIES = {
    "call": "return str(HANDLERS[kind](ship(n)))",
    "name across a step": "handler = HANDLERS[kind]\npause()\nreturn str(handler(n))",
    "in": "if kind not in HANDLERS or not HANDLERS[kind]:\n  return 'no'\nreturn str(HANDLERS[kind](n))",
    "get": "found = HANDLERS.get(kind)\nreturn 'none' if found is None else str(found(n))",
    "default": "return str(RULES.get(kind, ship)(n))",
    "KeyError": "try:\n  return str(RULES[kind](n))\nexcept KeyError as error:\n  return repr(error)",
    "without steps": "return str(sorted([1, -n, 3], key=lambda x: RULES[kind](x)) + [dispatch(kind, n)])",
    "local": "def add(x):\n  return x + n\nown = {'a': add, 'b': lambda x: ship(x)}\nreturn str(own[kind](1))",
    "loops": "for hook in HOOKS[kind]:\n  n = hook(n)\nreturn str([(name, step(n)) for name, step in NAMED])",
    "views": "return str([sorted(RULES), len(RULES), {key: rule(n) for key, rule in RULES.items()}])",
    "comprehension": "return str([HANDLERS[each](n) for each in ('a', kind)])",
    "parallel": "return str([HANDLERS[each](n) for each in parallel(['a', kind], limit=1)])",
    "await": "async\nreturn str([await ASYNC[kind](n), *await asyncio.gather(ASYNC[kind](n))])",
    "two tables": "h: Callable = RULES['a' + kind[:0]]\nif kind > 'a':\n  h = HANDLERS[kind]\nreturn str(h(n))",
    "identity": "return str([RULES[kind] is RULES['a' + kind[:0]], len({RULES[kind], RULES[kind]})])",
}


@pytest.mark.parametrize("name", with_slow(BODIES, 3))
def test_a_table_gives_pythons_result(name):
    assert_same(flow_of(PRELUDE, "kind: str, n: int", BODIES[name]), KINDS)


@pytest.mark.slow
def test_a_table_may_be_larger_than_the_nesting_of_a_program():
    flow = flow_of(PRELUDE, "kind: str, n: int", "return str(MANY[kind](n))")
    assert assert_same(flow, [("0", 4), ("69", 4), ("a", 4)]) == ["5", "5", "2"]


@pytest.mark.parametrize(
    ("body", "marked", "message"),
    [
        ("HANDLERS[kind](n, 2)", "HANDLERS[kind](n, 2)", "too many positional arguments"),
        ("ASYNC[kind](n)", "ASYNC[kind](n)", "is async"),
        ("HANDLERS[kind] = ship", "ship", "a run cannot store"),
        ("HOOKS[kind].clear()", "HOOKS[kind].clear()", "runs share no state"),
        ("sorted([n], key=RULES[kind])", "RULES[kind]", "Write `lambda item: function(item)`"),
        ("step = HANDLERS[kind].options(retries=1)", "HANDLERS[kind].options", "where the collection is defined"),
        ("return HANDLERS[kind].name", "HANDLERS[kind].name", "Use its key"),
        ("RULES[kind].__doc__", "RULES[kind].__doc__", "can only be called"),
        ("[n][0](1)", "[n][0]", "a dict of functions"),
    ],
)
def test_what_a_table_cannot_do_is_refused(body, marked, message):
    assert_refused(flow_of(PRELUDE, "kind: str, n: int", body), marked, message)


def test_printing_a_function_is_unsupported():
    flow = flow_of(PRELUDE, "kind: str", "return str(RULES[kind])")
    assert outcome_of(Cluster(flow, retries=False).start(flow, "a")).startswith("Unsupported: printing a function")


def test_a_run_keeps_its_function_when_it_migrates_to_a_larger_table():
    def old(kind: str) -> str:
        chosen = {"note": note, "check": check}[kind]
        paid.wait("key", timeout=timedelta(days=1))
        return str(chosen("four"))

    def new(kind: str) -> str:
        chosen = {"size": len, "check": check, "note": note}[kind]
        paid.wait("key", timeout=timedelta(days=1))
        return f"{chosen('four')}!"

    cluster, run = started(old, "check")
    assert run.variables()["chosen"] == "check"
    deploy(cluster, new)
    assert findings(run.migrate()) == []
    cluster.send(paid, "key", 1)
    assert (run.result, cluster.calls) == ("4!", [("check", "four")])
