"""Code and switches that a release has deployed behave as they did there, although a later release has other rules."""

import pickle
import subprocess
from functools import cache

import pytest

from tests.releases.history import RELEASE_0_4, RELEASE_0_5, release
from tests.releases.test_unchanged_code import upgraded
from tests.workflows.python import module_of

pytestmark = [pytest.mark.slow, pytest.mark.filterwarnings("ignore")]


PROGRAM = """
import asyncio, logging, pickle, sys
from dataclasses import dataclass
from typing import Annotated
from konik.sdk import Event, TaskFailed, Var, spawn, task, workflow
from konik.testing import Cluster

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
    return batch({"id": id})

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

if __name__ == "__main__":
    cluster = Cluster(masking, fees, before, retries=True)
    cluster.start(before.options(id="ada"))
    cluster.sync_client().deploy(after, from_now_on=True, accept=["skip:month"])
    pickle.dump((dict(cluster.engine.view.items()), outcomes(cluster)), sys.stdout.buffer)
"""


@pytest.fixture(scope="module")
def deployed_by(tmp_path_factory):
    """Returns the program, an upgraded cluster in which it has restarted, and its outcomes before the upgrade."""
    file = tmp_path_factory.mktemp("deployed") / "shop.py"
    file.write_text(PROGRAM)
    program, output = module_of(PROGRAM), cache(lambda commit: subprocess.check_output([release(commit).python, file]))

    def deployed_by(commit):
        state, outcomes = pickle.loads(output(commit))
        cluster = upgraded(state)
        for each in (program.masking, program.fees, program.after):
            cluster.sync_client().register(each)
        return program, cluster, outcomes

    return deployed_by


@pytest.mark.parametrize(("commit", "invalid"), [(RELEASE_0_4, "failed"), (RELEASE_0_5, "ERROR")])
def test_code_keeps_its_handling_of_child_ids_its_sums_and_its_log_lines(commit, invalid, deployed_by):
    program, cluster, outcomes = deployed_by(commit)
    assert program.outcomes(cluster) == outcomes and outcomes[0][0] == invalid


STEPS = {
    "migrate": lambda client, flow: client.migrate("plan", from_now_on=True),
    "deploy": lambda client, flow: client.deploy(flow),
    "switch": lambda client, flow: client.deploy(flow, from_now_on=True),
}


@pytest.mark.parametrize("steps", ["", "migrate migrate", "deploy migrate", "switch switch"])
@pytest.mark.parametrize(("commit", "total"), [(RELEASE_0_4, 19 + 24 + 100), (RELEASE_0_5, 19 + 19)])
def test_a_pending_switch_keeps_its_verdict_and_its_consents(commit, total, steps, deployed_by):
    program, cluster, _ = deployed_by(commit)
    for step in steps.split():
        report = STEPS[step](cluster.sync_client(), program.after)
        assert step == "deploy" or ("keeps the old code" in str(report)) == (commit == RELEASE_0_5)
    for key, word in (("ada", "next"), ("ada", "stop"), ("bob", "stop")):
        cluster.send(program.month, key, word)
    assert cluster.run(program.after, "ada").result == total
