"""Code and switches that a release has deployed behave as they did there, although a later release has other rules."""

from functools import cache, partial

import pytest

from tests.releases.history import RELEASE_0_4, RELEASE_0_5
from tests.releases.live_runs import left_by, upgraded
from tests.workflows.python import module_of

pytestmark = [pytest.mark.slow, pytest.mark.filterwarnings("ignore")]


PROGRAM = """
import asyncio, logging
from dataclasses import dataclass
from typing import Annotated
from konik.sdk import Event, TaskFailed, Var, spawn, task, workflow
from konik.sdk.registration.workflows import register_served
from konik.testing import Cluster
from konik.sdk.language.attempts import run_blocking

month = Event("month", str, queue=10)

@task
async def fee(n: int) -> int:
    await asyncio.sleep(0)
    return n * 100

@task
def bill(price: int) -> None:
    pass

@workflow
def item() -> None:
    pass

@workflow
def batch(row: dict, is_spawned: bool = False) -> str:
    try:
        if is_spawned:
            spawn(item.options(id=row["id"]))
        else:
            item.options(id=row["id"])()
    except TaskFailed:
        return "failed"
    except Exception:
        return "skipped"
    return "done"

@workflow
def masking(id: Annotated[str, Var(masked=True)]) -> str:
    outcome = batch({"id": id})
    for word in ("failed", "skipped"):
        if outcome == word:
            return word
    return "done"

@dataclass
class Box:
    cents: int = 0

async def add(box: Box, n: int) -> None:
    box.cents += await fee(n)

@workflow
async def fees() -> int:
    box = Box()
    await asyncio.gather(*(add(each, n) for each, n in [(box, 1), (box, 2), (box, 3)]))
    logging.info("charged", extra={"cents": box.cents})
    return box.cents

@workflow(name="plan")
def before() -> int:
    price, total = 19, 0
    while True:
        bill(price)
        total += price
        if month.wait("ada") == "stop":
            return total

@workflow(name="plan")
def after() -> int:
    price, total = 24, 0
    closing = 100
    while True:
        bill(price)
        total += price
        if month.wait("bob") == "stop":
            return total + closing

def outcomes(cluster):
    cluster.start(item.options(id="top_taken"))
    runs = [cluster.start(batch, {"id": id}, x) for id in ("a b", "a", "", 7, "x" * 201) for x in (False, True)]
    runs += [cluster.start(batch.options(id="top"), {"id": "taken"}), cluster.start(masking, "a"), cluster.start(fees)]
    return [x.result if x.status == "COMPLETED" else x.status for x in runs], runs[-1].logs[-1]

def before_upgrade(cluster):
    cluster.deploy(masking, fees, before)
    cluster.start(before.options(id="ada"))
    cluster.sync_client().deploy(after, from_now_on=True, accept=["skip:month"])
    return outcomes(Cluster(masking, fees, retries=True))
"""


@pytest.fixture(scope="module")
def deployed_by():
    """Returns the program, an upgraded cluster with a worker for its tasks, and its outcomes before the upgrade."""
    program, left = module_of(PROGRAM), cache(partial(left_by, source=PROGRAM))

    def deployed_by(commit):
        state, outcomes = left(commit)
        cluster = upgraded(state, [program.fee, program.bill])
        return program, cluster, outcomes

    return deployed_by


@pytest.mark.parametrize(("commit", "invalid"), [(RELEASE_0_4, "failed"), (RELEASE_0_5, "ERROR")])
def test_code_keeps_its_handling_of_child_ids_its_sums_and_its_log_lines(commit, invalid, deployed_by):
    program, cluster, outcomes = deployed_by(commit)
    assert program.outcomes(cluster) == outcomes and outcomes[0][0] == invalid


STEPS = {
    "migrate": lambda client, flow: client.migrate("plan", from_now_on=True),
    "deploy": lambda client, flow: client.deploy(flow),
}


@pytest.mark.parametrize("steps", ["", "migrate migrate", "deploy"])
@pytest.mark.parametrize(("commit", "total"), [(RELEASE_0_4, 19 + 24 + 100), (RELEASE_0_5, 19 + 19)])
def test_a_pending_switch_keeps_its_verdict_and_its_consents(commit, total, steps, deployed_by):
    program, cluster, _ = deployed_by(commit)
    for step in steps.split():
        report = STEPS[step](cluster.sync_client(), program.after)
        assert step == "deploy" or ("keeps the old code" in str(report)) == (commit == RELEASE_0_5)
    for key, word in (("ada", "next"), ("ada", "stop"), ("bob", "stop")):
        cluster.send(program.month, key, word)
    assert cluster.run(program.after, "ada").result == total
