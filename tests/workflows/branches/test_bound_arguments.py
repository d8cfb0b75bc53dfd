"""The arguments of coroutines are evaluated before any of them starts."""

from datetime import timedelta

import pytest

from konik.sdk import workflow
from konik.sdk.compiler import compiled
from konik.sdk.compiler.constructs.steps import bound_calls
from konik.testing import Cluster
from tests.capacities import limit_fuel
from tests.samples import sample
from tests.workflows.branches.library import flow_of, same_as_python
from tests.workflows.generated.branches import module
from tests.workflows.python import module_of, outcome_of


def test_no_call_starts_if_a_later_argument_fails():
    flow = module_of(module(["return str(await asyncio.gather(echo(1), echo(await odd(a))))"])).flow
    cluster = Cluster(flow, retries=False)
    assert (outcome_of(cluster.start(flow, 2)), cluster.calls) == ("ValueError: even", [("odd", 2)])


SEEN = "seen = []\nasync def add(n):\n  seen.append(n)\n"
CASES = [
    (SEEN + "await asyncio.gather(*(add(len(seen)) for n in [1, 2] if not seen))\nreturn seen", [0, 0]),
    (SEEN + "await asyncio.gather(add(1), add(len(seen)))\nreturn seen", [1, 0]),
    ("return await asyncio.wait_for(after(1, await after(9, 'late')), 5)", "late"),
    ("return await asyncio.gather(*(fetch(x * double(1)) for x in map(str, [1, 2])))", ["11", "22"]),
    ("return await asyncio.gather(*(asyncio.gather(*[fetch(x + y) for y in 'c']) for x in 'ab'))", [["AC"], ["BC"]]),
]


@pytest.mark.parametrize(("body", "expected"), sample(CASES, every=5))
def test_arguments_have_pythons_values(body, expected):
    assert same_as_python(body) == expected


LAMBDAS = [
    ("call(lambda: n) for n in [1, 2]", [2, 2]),
    ("call(lambda: n) for n in []", []),
    ("asyncio.gather(*(call(lambda: n + m) for n in range(m))) for m in [0, 1, 2]", [[], [2], [3, 3]]),
]


@pytest.mark.parametrize(("calls", "expected"), sample(LAMBDAS, every=3))
def test_a_lambda_sees_the_last_item_as_in_python(calls, expected):
    with pytest.warns(UserWarning, match="see the last"):
        assert same_as_python(f"async def call(f):\n  return f()\nreturn await asyncio.gather(*({calls}))") == expected


HEAVY = "len('x' * (900_000 + n))"  # Over a fifth of the fuel.
COUNTED = "count = 0\ndef counted():\n  nonlocal count\n  count += 1\n  return count\nleft = list(range(12))\n"
EXPENSIVE = [
    f"after(n, {HEAVY}) for n in range(12)",
    f"after(n, n + 1) for n in map(abs, range(12)) if {HEAVY} % 3",
    f"after(0, left.pop() + {HEAVY}) for n in range(12)",
    f"after(0, counted() + {HEAVY}) for n in range(12)",
    f"asyncio.gather(*(after(m, {HEAVY}) for n in range(6))) for m in range(2)",
]


@pytest.mark.parametrize("calls", sample(EXPENSIVE, every=5))
def test_the_arguments_of_each_item_have_their_own_fuel(monkeypatch, calls):
    limit_fuel(monkeypatch, 1_000_000)
    assert isinstance(same_as_python(f"{COUNTED}return await asyncio.gather(*({calls}))"), list)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("calls", "error"),
    [
        ("fetch(str(1 // (14_999 - n))) for n in range(15_000)", "ZeroDivisionError"),
        (f"fetch(str([{HEAVY} for _ in range(n)])) for n in range(9)", "fuel limit"),
    ],
)
def test_no_call_starts_if_an_argument_fails_after_new_fuel(monkeypatch, calls, error):
    limit_fuel(monkeypatch, 1_000_000)
    cluster = Cluster(flow := flow_of(f"await asyncio.gather(*({calls}))"), retries=False)
    run = cluster.start(flow)
    cluster.skip(timedelta(minutes=1))
    if run.is_held:
        run.fail()
    assert error in outcome_of(run) and not cluster.calls


def compile_as_0_3(patch):
    """That release evaluated all arguments in the branches, and had no guards."""
    patch.setattr(bound_calls.Binder, "call", lambda self, node, function=None: node)
    patch.setattr(bound_calls, "active_parts_of_item", lambda node, to: [])
    patch.setattr(compiled, "add_guards", lambda to: None)


UNCHANGED = [
    "text = 'a'\nreturn await asyncio.gather(fetch(text), asyncio.wait_for(fetch('b'), 5), after(1, text))",
    "return await asyncio.wait_for(asyncio.gather(*(fetch(x) for x in 'ab')), 5)",
    "rows = [{'n': 1}]\nreturn [double(row['n']) for row in parallel(rows)]",
    "found = {}\nfor row in parallel([{'id': 'a', 'n': 1}]):\n  found[row['id']] = double(row['n'])",
    "prices = {'a': 1}\nfor key in parallel(prices):\n  prices[key] = double(prices[key])",
]


@pytest.mark.parametrize("body", sample(UNCHANGED, every=3))
def test_code_that_cannot_go_wrong_keeps_its_programs(body, monkeypatch):
    def programs():
        threads = flow_of(body).compile().thread_specs
        return {(thread, name): node.nop.program for thread in threads for name, node in threads[thread].nodes.items()}

    new = programs()
    compile_as_0_3(monkeypatch)
    assert programs() == new


MOVED = [
    "left = [1, 9]\nreturn await asyncio.gather(*(after(left.pop(), n) for n in [1, 2]))",
    f"return await asyncio.gather(*(after(n, {HEAVY}) for n in range(9)))",
    "return await asyncio.gather(*(after(n * 2, n + 1) for n in [1, 0, 4] if n))",
    "box = Box(['a'])\nreturn await asyncio.gather(fetch(box.items[0]), after(9, len(box.items)), Box([]).fill(8))",
    "return await asyncio.gather(*(after(n, x) for x, n in {'a': 1, 'b': 9}.items()), return_exceptions=True)",
    "n = 4\nreturn await asyncio.wait_for(after(abs(n) * 2, n), n * 9)",
    "def late(n):\n  sleep(timedelta(seconds=n))\n  return n\n"
    "rows = [[1], [9]]\nfor row in parallel(rows):\n  row[0] += late(row[0])\nreturn rows",
]


@pytest.mark.parametrize("body", sample(MOVED, every=5))
def test_a_run_of_the_earlier_programs_moves(body, monkeypatch):
    with monkeypatch.context() as patch:
        compile_as_0_3(patch)
        cluster = Cluster(old := flow_of(body), retries=False)
        run = cluster.start(old)
    cluster.skip(timedelta(seconds=5))
    cluster.deploy(flow_of(body))
    assert run.migrate().moved == 1
    cluster.skip(timedelta(seconds=5))
    assert run.result == same_as_python(body)


@pytest.mark.slow
@pytest.mark.parametrize("argument", [HEAVY, "left.pop()"])
def test_new_fuel_is_no_failure_to_hold_or_to_prevent_a_rescue(argument):
    plain = flow_of(body := f"{COUNTED}return await asyncio.gather(*(fetch(str({argument})) for n in range(9)))")
    for flow in (plain, workflow(hold_failures=timedelta(days=1))(plain.function)):
        cluster, (fetch,) = Cluster(flow, retries=False), flow.tasks
        cluster.replace(fetch, lambda text: 1 / 0)
        run = cluster.start(flow)
        cluster.skip(timedelta(minutes=1))
        cluster.replace(fetch, lambda text: text)
        cluster.sync_client().run(flow, run.id.id).rescue()
        assert run.result == same_as_python(body)
