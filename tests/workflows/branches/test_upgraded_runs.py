"""A run that a release has compiled migrates to the current compiler's output, wherever it waits."""

from datetime import timedelta

import pytest

from konik.testing import Cluster
from tests.releases.history import RELEASE_0_5, RELEASE_0_7
from tests.releases.live_runs import left_by, upgraded
from tests.workflows.branches.library import flow_of, source_of
from tests.workflows.python import module_of

pytestmark = [pytest.mark.slow, pytest.mark.filterwarnings("ignore:flow")]

HELPER = "box = Box([])\nasync def work(n):\n  await asyncio.sleep(n)\n  return await fetch(str(n))\n"
TASK = "await work(1); task = asyncio.create_task(work(2)); found = [await work(1), await task]"
FAILING = "task = asyncio.create_task(after(1, KeyError())); found = await work(2)"
CALLS = "calls = [work(n) for n in (1, 2)]\n"
STORED = "call = work(1)\nfound = await call\n"
SHAPES = {
    "if": f"if run_id():\n  {TASK}",
    "try": f"try:\n  {TASK}\nexcept KeyError:\n  found = 0",
    "loop": f"for _ in 'a':\n  {TASK}",
    "timeout": f"async with asyncio.timeout(60):\n  {TASK}",
    "caught failure": f"{FAILING}\ntry:\n  await task\nexcept KeyError:\n  await work(1)",
    "dropped failure": f"{FAILING}\nif not found:\n  await task",
    "dropped in a loop": f"for _ in 'a':\n  {FAILING}\n  if not found:\n    await task",
    "dropped in a gather": f"for _ in 'a':\n  {FAILING}\n  await asyncio.gather(*[task][1:])",
    "raised failure": f"async def part():\n  {FAILING}; await task\n"
    "try:\n  await part()\nexcept KeyError:\n  found = 0",
    "tasks": "tasks = [asyncio.create_task(work(n)) for n in (1, 2)]\nfound = await asyncio.gather(*tasks)",
    "as_completed": f"{CALLS}found = []\nfor each in asyncio.as_completed(calls):\n  found.append(await each)",
    "list": f"{CALLS}await work(1)\nfound = await asyncio.gather(*calls)",
    "list twice": f"{CALLS}await asyncio.gather(*calls)\n{CALLS}found = await asyncio.gather(*calls)",
    "list of tasks": "calls = [fetch(x) for x in 'ab']\nfound = await asyncio.gather(*calls)",
    "list of children": "calls = [shout(x) for x in 'ab']\nfound = await asyncio.gather(*calls)",
    "list of methods": "calls = [box.fill(n) for n in (1, 2)]\nfound = await asyncio.gather(*calls)",
    "list and call": f"{CALLS}found = await asyncio.gather(work(3), *calls)",
    "list with errors": "calls = [after(1, x) for x in (1, KeyError())]\n"
    "found = len(await asyncio.gather(*calls, return_exceptions=True))",
    "list with a timeout": f"{CALLS}found = await asyncio.wait_for(asyncio.gather(*calls), 9)",
    "appended": "calls = []\nfor n in (1, 2):\n  calls.append(work(n))\nfound = await asyncio.gather(*calls)",
    "semaphore": "slots = asyncio.Semaphore(1)\nasync def one(n):\n  async with slots:\n    return await work(n)\n"
    "found = await asyncio.gather(*(one(n) for n in (1, 2)))",
    "method": f"{STORED}await box.fill(1)\nawait asyncio.wait_for(box.fill(1), 9)",
    "methods": f"{STORED}await asyncio.gather(box.fill(1), work(2), box.fill(2))",
    "starred methods": f"{STORED}await asyncio.gather(*(box.fill(n) for n in (1, 2)))",
    "method as a task": "task = asyncio.create_task(box.fill(2))\nawait box.fill(1)\nfound = await task",
    "table": STORED + "table = {1: work, 2: after}\nawait asyncio.gather(*(table[n](n) for n in (1, 2)))",
    "plain methods": "found = await asyncio.gather(box.fill(1), work(2))",
    "task group": "async with asyncio.TaskGroup() as group:\n  task = group.create_task(work(2))\n"
    "  group.create_task(box.fill(1))\nfound = task.result()",
}


AT_EVERY_SECOND = """
def before_upgrade(cluster):
    cluster.deploy(flow)
    runs = [cluster.start(flow)]
    while runs[0].status == "RUNNING":
        cluster.skip(timedelta(seconds=1))
        runs.append(cluster.start(flow))
    return runs[0].result, [run.id.id for run in runs[1:]]
"""


@pytest.mark.parametrize("commit", [RELEASE_0_5, RELEASE_0_7])
@pytest.mark.parametrize(
    "shape", [x if x in ("try", "list") else pytest.param(x, marks=pytest.mark.fuzz) for x in SHAPES]
)
def test_runs_of_a_release_migrate_to_the_same_source(shape, commit):
    source = source_of(f"{HELPER}{SHAPES[shape]}\nawait work(1)\nreturn [found, box.items]")
    state, (result, ids) = left_by(commit, source + AT_EVERY_SECOND)
    cluster = upgraded(state, (flow := module_of(source).flow).tasks)
    report = cluster.deploy(flow, migrate=True)
    assert (report.moved, report.stayed) == (len(ids), 0), str(report)
    cluster.skip(timedelta(minutes=1))
    assert [cluster.run(flow, id).result for id in ids] == [result] * len(ids)


FAILURES = {
    "code": "raise KeyError",
    "logging code": "import logging; logging.info('a'); raise KeyError",
    "step": "await fetch.options(retries=0)('a')",
    "branch": "await asyncio.gather(fetch.options(retries=0)('a'), after(1))",
    "child": "await shout('a')",
}


WITH_A_FAILED_TASK = """
async def unreachable(text: str) -> str:
    raise ConnectionError

def before_upgrade(cluster):
    cluster.deploy(flow)
    cluster.replace(fetch, unreachable)
    twin = cluster.start(flow)
    cluster.skip(timedelta(days=2))
    cluster.start(flow.options(id="run"))
    cluster.skip(timedelta(hours=1))
    return twin.read().failure.classes[:]
"""


@pytest.mark.parametrize("options", ["(hold_failures=timedelta(days=1))", pytest.param("", marks=pytest.mark.fuzz)])
@pytest.mark.parametrize("failure", FAILURES)
def test_a_task_that_has_failed_in_release_5_raises_at_its_await_after_a_migration(failure, options):
    body = f"async def part():\n  await after(1); {FAILURES[failure]}\ntask = asyncio.create_task(part())\n"
    source = source_of(f"{body}await after(7200)\nawait task", options=options) + WITH_A_FAILED_TASK
    state, classes = left_by(RELEASE_0_5, source)
    cluster = upgraded(state, (flow := module_of(source).flow).tasks)
    report = cluster.deploy(flow, migrate=True)
    assert (report.moved, report.stayed) == (1, 0), str(report)
    cluster.skip(timedelta(days=2))
    assert cluster.run(flow, "run").read().failure.classes == classes


def test_a_run_migrates_to_code_that_adds_a_finally_around_its_task():
    (cluster := Cluster(retries=False)).deploy(flow := flow_of(body := HELPER + SHAPES["try"]))
    cluster.start(flow)
    assert cluster.deploy(flow_of(f"{body}\nfinally:\n  double(1)"), migrate=True).moved == 1
