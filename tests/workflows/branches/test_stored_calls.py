"""Calls that are made now and awaited later, compared with asyncio."""

import pytest

from konik.sdk import WorkflowSyntaxError
from konik.testing import Cluster
from tests.workflows.branches.library import flow_of, require_refusal, same_as_python
from tests.workflows.python import outcome_of

pytestmark = pytest.mark.slow

CASES = {
    "appended in a loop, at several places": (
        """
        calls = [fetch("first")]
        for n in (3, 2, 1):
            if n % 2:
                call = after(n, n)
            else:
                call = fetch.options(retries=n)(text=f"t{n}")
            calls.append(call)
        return [len(calls), await asyncio.gather(*calls)]
        """,
        [4, ["FIRST", 3, "T2", 1]],
    ),
    "an empty list is false": (
        "calls = [fetch(x) for x in '']\nif not calls:\n  return 'none'\nreturn await asyncio.gather(*calls)",
        "none",
    ),
    "arguments are evaluated at the call, and the body at the await": (
        """
        items, calls = [], []
        async def look(given, shared):
            return [given, n, len(shared)]
        for n in (1, 2):
            calls += [look(await after(1, n), items)]
            items.append(n)
        try:
            calls.append(look(items[9], items))
        except IndexError:
            n = 7
        return await asyncio.gather(*calls, return_exceptions=True)
        """,
        [[1, 7, 2], [2, 7, 2]],
    ),
    "batches": (
        """
        box, batch = Box([]), []
        for n in (5, 4, 3, 2, 1):
            batch.append(box.fill(n))
            if len(batch) == 2:
                await asyncio.gather(*batch)
                batch = []
        await asyncio.gather(*batch)
        calls: list[Any] = [box.fill(n) for n in (8, 7, 6)]
        for start in (0, 2):
            await asyncio.gather(*calls[start:start + 2])
        return box.items
        """,
        [4, 5, 2, 3, 1, 7, 8, 6],
    ),
    "pairs, dicts, several `for` and mixed arguments": (
        """
        pairs, table, more = [(x, fetch(x)) for x in "ab"], {"c": fetch("c")}, []
        table["d"] = asyncio.wait_for(after(1, "d"), 2)
        more.extend(fetch(x + y) for x in "e" for y in "fg")
        return await asyncio.gather(*(call for _, call in pairs), after(1, 0), *table.values(), *more)
        """,
        ["A", "B", 0, "C", "d", "EF", "EG"],
    ),
    "calls in names run only when they are awaited": (
        """
        box = Box([])
        a, b, c, d = box.fill(4), box.fill(3), box.fill(2), box.fill(1) if not box.items else None
        await a
        await asyncio.wait_for(b, 9)
        await asyncio.gather(c, box.fill(3), d)
        return box.items
        """,
        [4, 3, 1, 2, 3],
    ),
    "helpers take and return them": (
        """
        def add(calls, text):
            calls.append(made(text))
        def made(text):
            return fetch(text)
        async def tagged(call):
            return await call + "!"
        calls = []
        add(calls, "a")
        return [await made("b"), await asyncio.wait_for(asyncio.gather(*[tagged(x) for x in calls]), 5)]
        """,
        ["B", ["A!"]],
    ),
    "children, and functions from a table": (
        """
        calls = []
        table = {1: fetch, 2: shout}
        for n in (1, 2):
            calls += [shout.options(id=f"c{n}")("a"), table[n]("b")]
        return await asyncio.wait_for(asyncio.gather(*calls), 5)
        """,
        ["A!", "B", "A!", "B!"],
    ),
    "lists inside a dict": (
        "groups = {}\nfor x in 'aba':\n  groups.setdefault(x, []).append(fetch(x))\n"
        "return [await asyncio.gather(*each) for each in groups.values()]",
        [["A", "A"], ["B"]],
    ),
    "exceptions are returned": (
        "calls = [after(1, KeyError(1)), after(2, 2)]\n"
        "return [repr(x) for x in await asyncio.gather(*calls, return_exceptions=True)]",
        ["KeyError(1)", "2"],
    ),
    "the earliest exception is raised": (
        "calls = [after(2, KeyError(1)), after(1, ValueError(2))]\nawait asyncio.gather(*calls)",
        "ValueError: 2",
    ),
    "a call runs once": (
        "call = fetch('a')\nawait call\nawait call",
        "RuntimeError: cannot reuse already awaited coroutine",
    ),
    "gather takes only calls": (
        "calls = [after(1), None]\nawait asyncio.gather(*calls, return_exceptions=True)",
        "TypeError: An asyncio.Future, a coroutine or an awaitable is required",
    ),
    "None cannot be awaited": (
        "call = None\nif call:\n  call = after(1)\ntry:\n  await call\nexcept TypeError:\n  return 'caught'",
        "caught",
    ),
    "a TaskGroup takes them": (
        "calls = [fetch('a'), after(1, 2)]\nasync with asyncio.TaskGroup() as group:\n"
        "  tasks = [group.create_task(each) for each in calls]\nreturn [each.result() for each in tasks]",
        ["A", 2],
    ),
}


@pytest.mark.parametrize("name", CASES)
def test_stored_calls_give_the_result_of_asyncio(name):
    body, expected = CASES[name]
    assert same_as_python(body) == expected


REFUSED = [
    ("text = fetch('a')\nawait fetch(text)", "fetch('a')", "nothing awaits this call"),
    ("calls = [double(1)]\nawait asyncio.gather(*calls)", "*calls", "where fetch is an `async def`"),
    ("await put({}, 1)", "put({}, 1)", "put is not async"),
    ("both = asyncio.gather(after(1))\nawait both", "asyncio.gather(after(1))", "starts its calls at once"),
    ("call = after(1)\nfor n in card:\n  await call\n  call = after(2)\nawait call", "after(2)", "in the next round"),
    (
        "def made(n):\n  async def go():\n    await after(n)\n  return go()\nawait made(len(card))",
        "go()",
        "uses 'n', which no longer exists",
    ),
    (
        "calls = []\nfor n in range(2):\n  get = fetch.options(retries=n)\n  calls.append(get('a'))\n"
        "await asyncio.gather(*calls)",
        "get('a')",
        "options of this call can change",
    ),
]


@pytest.mark.parametrize(("body", "marked", "message"), REFUSED)
def test_what_would_differ_from_asyncio_is_refused(body, marked, message):
    require_refusal(body, marked, message)


def test_a_forgotten_await_is_reported_with_other_refusals_and_a_refused_await_is_not_forgotten():
    with pytest.raises(WorkflowSyntaxError) as refusal:
        flow_of("fetch('a')\ntasks = [asyncio.create_task(after(1))]\nawait asyncio.wait(tasks)").compile()
    assert "nothing awaits this call" in str(refusal.value) and "nothing awaits this task" not in str(refusal.value)


def test_a_name_that_is_used_again_adds_no_steps():
    phase = (
        "\n  calls = []\n  for x in 'ab':\n    call = fetch(x)\n    calls.append(call)\n  await asyncio.gather(*calls)"
    )
    threads = flow_of("for n in range(2):" + 2 * phase).compile().thread_specs.values()
    assert sum(node.HasField("task") for each in threads for node in each.nodes.values()) == 2


def test_a_call_cannot_be_gathered_twice():
    flow = flow_of("call = fetch('a')\nawait asyncio.gather(call, call, return_exceptions=True)")
    run = Cluster(flow, retries=False).start(flow)
    assert run.status == "ERROR", outcome_of(run)


def test_a_run_that_returns_a_call_is_held():
    flow = flow_of("call = fetch('a')\nawait call\nreturn [call]")
    assert Cluster(flow, retries=False).start(flow).is_held


def test_gathering_a_list_again_does_not_repeat_its_calls():
    flow = flow_of("calls = [fetch(x) for x in 'ab']\nfor _ in range(2):\n  await asyncio.gather(*calls)")
    cluster = Cluster(flow, retries=False)
    assert outcome_of(cluster.start(flow)) == "RuntimeError: cannot reuse already awaited coroutine"
    assert cluster.calls == [("fetch", "a"), ("fetch", "b")]


@pytest.mark.parametrize("count", [5_000, pytest.param(15_000, marks=pytest.mark.fuzz)])
def test_a_long_list_of_calls_is_checked_to_its_end_without_running_out_of_fuel(count):
    flow = flow_of(f"calls = [fetch('') for _ in range({count})]\ncalls.append(calls[0])\nawait asyncio.gather(*calls)")
    assert "has the same call twice" in outcome_of(Cluster(flow, retries=False).start(flow))
