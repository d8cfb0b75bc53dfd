"""Concurrent branches change the same counter, list or dict."""

import pytest

from konik.sdk import workflow
from konik.testing import Cluster
from tests.workflows.branches.library import flow_of, require_refusal, require_version_3, same_as_python

LOOP = """
    done, squares, seen = 0, {}, []
    for n in parallel([1, 2, 3], limit=2):
        squares[n] = double(n)
        seen.append(n)
        done += 1
    return [done, sorted(squares.values()), sorted(seen)]
"""

CASES = {
    "a parallel loop": (LOOP, [3, [2, 4, 6], [1, 2, 3]]),
    "a parallel block": (
        """
        found = {}
        with parallel():
            found["a"] = double(1)
            found["b"] = double(2)
        return sorted(found.values())
        """,
        [2, 4],
    ),
    "updates happen in the order of the waits": (
        """
        log, done = [], 0
        async def work(seconds):
            nonlocal done
            log.append(f"start {seconds}")
            await asyncio.sleep(seconds)
            done += 1
            log.append(f"{seconds} is number {done}")
        await asyncio.gather(*(work(n) for n in (2, 1)))
        return log
        """,
        ["start 2", "start 1", "1 is number 1", "2 is number 2"],
    ),
    "a read before a wait loses the update": (
        """
        total = 0
        async def add(n):
            nonlocal total
            total = total + await after(n, n)
        await asyncio.gather(add(1), add(2))
        return total
        """,
        2,
    ),
    "a value is formatted before the wait": (
        """
        log = []
        async def describe():
            return f"{log} {await after(2, log)}"
        async def add():
            await asyncio.sleep(1)
            log.append(1)
        return (await asyncio.gather(describe(), add()))[0]
        """,
        "[] [1]",
    ),
    "sleeping for no time yields": (
        """
        log = []
        async def work(name):
            for n in range(2):
                log.append(f"{name}{n}")
                await asyncio.sleep(0)
        await asyncio.gather(work("a"), work("b"))
        return log
        """,
        ["a0", "b0", "a1", "b1"],
    ),
    "an object that is passed on": (
        """
        box = Box([])
        await asyncio.gather(box.fill(2), box.fill(1))
        return box.items
        """,
        [1, 2],
    ),
}


@pytest.mark.parametrize("name", CASES)
def test_shared_updates_give_the_result_of_python(name):
    body, expected = CASES[name]
    assert same_as_python(body) == expected


WAITING = """
    done = []
    def collect():
        for key in parallel("abc"):
            done.append(paid.wait(key))
    first(collect, lambda: wait_until(lambda: len(done) == 2))
    return done
"""


def test_a_branch_waits_for_the_updates_of_others_also_after_a_migration():
    flow = flow_of(WAITING)
    cluster, paid = Cluster(flow), flow.function.__globals__["paid"]
    run = cluster.start(flow)
    cluster.send(paid, "c", "first")
    cluster.deploy(workflow(name="flow")(flow_of(WAITING.replace("return done", "return done + ['new']")).function))
    assert run.migrate().moved == 1
    cluster.send(paid, "a", "second")
    assert run.result == ["first", "second", "new"]


GATHERED = "seen = []\nasync def add(n):\n  seen.append(n)\n"
REFUSED = [
    ("total = 0\nfor n in parallel([1]):\n  total += double(n)", "total", "Assign the step's result to a name first"),
    ("sums = {}\nfor n in parallel([1]):\n  sums[0] += double(n)", "sums[0]", "reads 'sums' before its step"),
    ("last = 0\nfor n in parallel([1]):\n  last = double(n)", "last", "Collect the results with"),
    ("ns = []\nwith parallel():\n  ns.append(double(1))\n  double(len(ns))", "ns", "would depend on timing"),
    (GATHERED + "await asyncio.gather(add(1), add(len(seen)))", "seen", "would read it before they start"),
    (GATHERED + "await asyncio.gather(*(add(n) for n in [1] if seen))", "seen", "would read it before they start"),
]


@pytest.mark.parametrize(("body", "marked", "message"), REFUSED)
def test_an_update_that_would_be_lost_or_missed_is_refused(body, marked, message):
    require_refusal(body, marked, message)


def test_shared_updates_need_language_version_3():
    require_version_3(LOOP, "changing a variable from concurrent branches")
