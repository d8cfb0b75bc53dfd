"""One call of a `gather` fails while the others have work left."""

from datetime import timedelta

import pytest

from konik.sdk import WorkflowSyntaxError
from konik.testing import Cluster
from tests.earlier_versions import activate, cluster_of_version, sdk_of_any_version
from tests.workflows.branches.library import same_as_python, source_of
from tests.workflows.python import module_of, outcome_of

TASKS = """
down = {"charge a"}

@task(retries=0)
async def act(what: str) -> None:
    if what in down:
        raise ValueError(what)

async def sell(order: str) -> None:
    await act(f"charge {order}")
    await act(f"ship {order}")

async def pause(order: str) -> None:
    await act(f"charge {order}")
    await asyncio.sleep(1)
    await act(f"ship {order}")

async def bill(order: str) -> None:
    await act(f"charge {order}")
    paid.wait(order)
    await act(f"ship {order}")

@workflow
async def billing(order: str) -> None:
    await bill(order)

@workflow
async def selling(order: str) -> None:
    await sell(order)
"""
CATCHES = "try:\n  await asyncio.gather({})\nexcept ValueError:\n  {}"


def started(body):
    module = module_of(source_of(body) + TASKS)
    cluster = Cluster(module.flow)
    return module, cluster, cluster.start(module.flow)


def done(cluster):
    return [what for _, what in cluster.calls]


@pytest.mark.parametrize(
    ("body", "is_shipped"),
    [
        (CATCHES.format("sell('a'), sell('b')", "await act('tell')"), True),
        (CATCHES.format("*(selling(x) for x in 'ab')", "return"), True),
        ("calls = [sell(x) for x in 'ab']\nawait asyncio.gather(*calls)", True),
        (CATCHES.format("pause('a'), pause('b')", "await asyncio.sleep(2)"), True),
        (CATCHES.format("pause('a'), pause('b')", "pass\nawait asyncio.sleep(2)"), True),
        ("try:\n  await asyncio.gather(pause('a'), pause('b'))\nfinally:\n  await asyncio.sleep(2)", True),
        (CATCHES.format("pause('a'), pause('b')", "return\nawait asyncio.sleep(2)"), False),
        ("await asyncio.gather(pause('a'), pause('b'))\nawait asyncio.sleep(2)", False),
        (CATCHES.format("bill('a'), bill('b')", "await act('tell')"), False),
        (CATCHES.format("billing('a'), billing('b')", "await act('tell')"), False),
    ],
)
def test_the_others_finish_unless_the_workflow_would_end_first(body, is_shipped):
    _, cluster, run = started(body)
    cluster.skip(timedelta(minutes=1))
    assert outcome_of(run) in (None, "ValueError: charge a")
    assert ("ship b" in done(cluster)) == is_shipped


def test_the_first_failure_is_raised():
    calls = "after(3, KeyError()), after(1, ValueError()), after(2)"
    assert same_as_python(CATCHES.format(calls, "await after(5)\n  return 'first'")) == "first"


@pytest.mark.parametrize("calls", ["bill('a'), bill('b')", "*(billing(x) for x in 'ab')"])
def test_a_workflow_that_would_wait_beside_a_waiting_call_is_refused(calls):
    with pytest.raises(WorkflowSyntaxError, match="another still waits") as refusal:
        started(CATCHES.format(calls, "paid.wait('c')"))
    assert "gather" in refusal.value.text


def test_tasks_let_such_a_call_continue():
    calls = "asyncio.create_task(bill('a')), asyncio.create_task(bill('b'))"
    module, cluster, run = started(CATCHES.format(calls, "paid.wait('c')"))
    for key in "bc":
        cluster.send(module.paid, key, "")
    assert (run.status, done(cluster)[-1]) == ("COMPLETED", "ship b")


def test_an_abort_stops_the_calls_that_are_left():
    _, cluster, run = started(CATCHES.format("pause('a'), pause('b')", "await act('tell')"))
    run.abort("enough")
    cluster.skip(timedelta(minutes=1))
    assert run.status != "RUNNING" and done(cluster) == ["charge a", "charge b"]


def test_a_rescue_repeats_only_the_calls_that_have_failed():
    module, cluster, run = started("await asyncio.gather(sell('a'), sell('b'), sell('a'))")
    module.down.clear()
    cluster.calls.clear()
    run.rescue()
    assert (run.status, sorted(done(cluster))) == ("COMPLETED", ["charge a", "charge a", "ship a", "ship a"])


def test_a_run_moves_while_the_others_finish():
    body = CATCHES.format("pause('a'), pause('b')", "await act('{}')")
    _, cluster, run = started(body.format("tell"))
    cluster.deploy(module_of(source_of(body.format("write")) + TASKS).flow)
    assert run.migrate().moved
    cluster.skip(timedelta(minutes=1))
    assert done(cluster) == ["charge a", "charge b", "ship b", "write"]


def test_the_failure_outlasts_the_steps_that_a_run_keeps():
    body = "async def many():\n  for _ in range(30):\n    await sell('b')\nawait asyncio.gather(sell('a'), many())"
    flow = module_of(source_of(body, options="(keep_steps=10)") + TASKS).flow
    cluster = Cluster(flow)
    assert outcome_of(cluster.start(flow)) == "ValueError: charge a"
    assert done(cluster).count("ship b") == 30


def test_a_run_of_the_last_release_still_aborts_the_others():
    flow = module_of(source_of(CATCHES.format("pause('a'), pause('b')", "await asyncio.sleep(2)")) + TASKS).flow
    cluster = cluster_of_version(7)
    with sdk_of_any_version():
        cluster.deploy(flow)
    activate(cluster, 8)
    run = cluster.start(flow)
    cluster.skip(timedelta(minutes=1))
    assert run.status == "COMPLETED" and "ship b" not in done(cluster)
