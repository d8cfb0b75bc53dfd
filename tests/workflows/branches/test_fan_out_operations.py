"""Aborts, compensations, masks, repairs and deploys, for each way to write a fan-out with asyncio."""

import textwrap
from datetime import timedelta
from functools import cache

import pytest

from konik.sdk import workflow
from konik.sdk.cli.outline import outline
from konik.sdk.drawing import drawing
from konik.testing import Cluster
from tests.workflows.branches.library import flow_of

pytestmark = pytest.mark.slow

FORMS = {
    "list": "calls = []\nfor n in (1, 2, 3):\n  calls.append(book(n))\nfound = await asyncio.gather(*calls)",
    "semaphore": (
        "slots = asyncio.Semaphore(2)\nasync def bounded(n):\n  async with slots:\n    return await book(n)\n"
        "found = await asyncio.gather(*(bounded(n) for n in (1, 2, 3)))"
    ),
    "tasks": (
        "calls = [asyncio.create_task(book(n)) for n in (2, 3)]\nfound = [await book(1), *await asyncio.gather(*calls)]"
    ),
}
BOOK = "async def book(n):\n  undo(double, n)\n  return await fetch(paid.wait(n))\n"


@cache
def fanning_out(form, book, **options):
    return workflow(**options)(flow_of(f"{book}{FORMS[form]}\nreturn found").function)


def started(form, book=BOOK, **options):
    flow = fanning_out(form, book, **options)
    cluster = Cluster(flow, retries=False)
    return cluster, cluster.start(flow), flow.function.__globals__


def pay(cluster, event, *keys):
    for key in keys:
        cluster.send(event, str(key), f"p{key}")


@pytest.mark.parametrize(("form", "stop"), [(x, y) for y in ("abort", "deadline") for x in FORMS])
def test_stopping_runs_each_compensation_once(form, stop):
    cluster, run, names = started(form, deadline=timedelta(hours=1))
    pay(cluster, names["paid"], 2)
    cluster.calls.clear()
    cluster.abort(run) if stop == "abort" else cluster.skip(timedelta(hours=1))
    assert sorted(cluster.calls) == [("double", n) for n in (1, 2, 3)]
    assert run.read().failure.classes[0] == ("Aborted" if stop == "abort" else "NotInTime")


@pytest.mark.parametrize("form", FORMS)
def test_a_pause_changes_only_timing(form):
    cluster, run, names = started(form)
    cluster.pause(run)
    pay(cluster, names["paid"], 3, 2, 1)
    cluster.resume(run)
    assert run.result == run.variables()["found"] == ["P1", "P2", "P3"]


@pytest.mark.parametrize("form", FORMS)
def test_a_run_migrates_in_the_middle(form):
    cluster, run, names = started(form)
    for key in (2, 1):
        new = flow_of(f"{BOOK}{FORMS[form]}\nreturn [*found, double({key})]")
        cluster.deploy(new, migrate=True)
        pay(cluster, names["paid"], key)
    pay(cluster, names["paid"], 3)
    assert (run.result, len(cluster.calls)) == (["P1", "P2", "P3", 2], 4)
    assert outline(new.compile()) and drawing(new.compile())


@pytest.mark.parametrize("hold", [None, timedelta(days=1)])
@pytest.mark.parametrize("form", FORMS)
def test_a_failed_call_can_be_rescued(form, hold):
    book = "async def book(n):\n  return await fetch.options(retries=0)(paid.wait(n))\n"
    cluster, run, names = started(form, book, hold_failures=hold)

    async def fails(text: str) -> str:
        raise ConnectionError

    cluster.replace(names["fetch"], fails)
    pay(cluster, names["paid"], 2)
    cluster.replace(names["fetch"], names["fetch"].function)
    early = [1] if form == "tasks" else []  # Only then is the failed task awaited.
    pay(cluster, names["paid"], *early)
    assert [each.step for each in cluster.incidents()] == ["fetch"]
    run.rescue()
    pay(cluster, names["paid"], *{1, 3}.difference(early))
    assert run.result == ["P1", "P2", "P3"]


@pytest.mark.parametrize("form", ["tasks", "semaphore"])
def test_a_rewind_compensates_and_repeats_the_fan_out(form):
    cluster, run, names = started(form, f"double(0)\n{BOOK}")
    run.rewind(to=names["double"], compensate=True)
    assert sorted(n for _, n in cluster.calls) == [0, 0, 1, 2, *([3] if form == "tasks" else [])]
    pay(cluster, names["paid"], 1, 2, 3)
    assert run.result == ["P1", "P2", "P3"]


@pytest.mark.parametrize("form", ["tasks", "semaphore"])
@pytest.mark.filterwarnings("ignore:.*can still be running")
def test_a_loop_of_fan_outs_switches_versions(form):
    fan_out = textwrap.indent(FORMS[form], "    ")
    book = "async def book(n):\n  await fetch(%r)"
    loop = f"{book}\ntry:\n  while queued.wait(0):\n{fan_out}\nexcept KeyError:\n  double(0)"
    cluster = Cluster(flow := flow_of(loop % "old"), retries=False)
    cluster.start(flow)
    queued = flow.function.__globals__["queued"]
    pay(cluster, queued, 0)
    cluster.deploy(flow_of(loop % "new"), from_now_on=True)
    pay(cluster, queued, 0, 0)
    assert cluster.calls[-3:] == [("fetch", "new")] * 3


@pytest.mark.parametrize("start", ["", "asyncio.create_task"])
@pytest.mark.parametrize("call", ["fetch(card)", "reads()", "raises()", "stores(box)"])
def test_masks_follow_arguments_results_exceptions_and_changes(start, call):
    body = f"""
        async def reads():
            return card
        async def raises():
            raise ValueError(card)
        async def stores(given):
            given.append(card)
        box, calls = [], [{start}(fetch(name))]
        calls.append({start}({call}))
        found = str(await asyncio.gather(*calls, return_exceptions=True))
        """
    flow = flow_of(body, "card: Secret, name: str")
    run = Cluster(flow, retries=False).start(flow, "4242-4242", "ada")
    assert run.status == "COMPLETED" and "4242-4242" not in str(run.variables())
    nodes = [node for each in flow.compile().thread_specs.values() for node in each.nodes.values()]
    masks = sorted(node.task.variables[0].masked for node in nodes if node.HasField("task"))
    assert masks == ([False, True] if call == "fetch(card)" else [False])


def test_a_switch_does_not_turn_a_collected_call_into_another():
    loop = """
        calls = []
        while len(calls) < 3:
            text = queued.wait(0)
            calls.append(%s)
        return await asyncio.gather(*calls)
        """
    cluster = Cluster(flow := flow_of(loop % "fetch(text)"), retries=False)
    run, queued = cluster.start(flow), flow.function.__globals__["queued"]
    pay(cluster, queued, 0)
    report = cluster.deploy(flow_of(loop % "after(0, text)"), from_now_on=True, dry_run=True)
    assert report.stayed == 1, report
    cluster.deploy(flow_of(loop % "fetch(text + '!')"), from_now_on=True)
    pay(cluster, queued, 0, 0)
    assert run.result == ["P0", "P0!", "P0!"]
