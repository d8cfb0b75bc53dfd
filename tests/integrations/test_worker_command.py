"""`konik worker` as a real process, with a real node."""

import signal
from urllib.request import ProxyHandler, build_opener

import pytest

from tests.integrations.commands import Project
from tests.ports import free_ports

pytestmark = pytest.mark.slow

SLOW = """
import pathlib, time
from contextlib import contextmanager
from konik.sdk import Interceptor, task, workflow

class Loud(Interceptor):
    @contextmanager
    def around_task(self, context):
        print("before", context.task)
        yield

@task(retries=0, queue="{name}")
def {name}_task() -> str:
    while not pathlib.Path("release").exists():
        time.sleep(0.02)
    return "finished"

@workflow
def {name}() -> str:
    return {name}_task()
"""

RELAYED = """
import sqlalchemy as sa
from konik.sdk import workflow
from konik.sdk.outbox.sqlalchemy import Outbox

engine, metadata = sa.create_engine("sqlite:///shop.db"), sa.MetaData()
outbox = Outbox(engine, metadata)

@workflow
def relayed() -> str:
    return "started"

if __name__ == "__main__":
    metadata.create_all(engine)
    with engine.begin() as connection:
        print(outbox.start(connection, relayed))
"""

FORKING = """
import multiprocessing, signal
from konik.sdk import task, workflow

@task(retries=0)
def total() -> int:
    with multiprocessing.get_context("fork").Pool(2) as pool:
        assert pool.apply(signal.getsignal, [signal.SIGTERM]) == signal.SIG_DFL
        return sum(pool.map(abs, [-1, -2]))

@workflow
def forking() -> int:
    return total() + total()
"""

POOLED = """
import asyncio, multiprocessing, time
from concurrent.futures import ProcessPoolExecutor
from konik.sdk import Client, Worker, from_environment, task

@task(retries=0)
def nap() -> int:
    with ProcessPoolExecutor(2, multiprocessing.get_context("fork")) as pool:
        return len(list(pool.map(time.sleep, [0.02, 0.02])))

async def main():
    async with Client(**from_environment()) as client, Worker(client, [nap]):
        print(sum([await (await client.start(nap)).result() for _ in range(20)]))

asyncio.run(main())
"""


@pytest.fixture
def project(tmp_path, konik_server):
    return Project(tmp_path, konik_server)


@pytest.mark.sampled(1)
@pytest.mark.parametrize("mode", ["", "--reload", "--processes 2"])
@pytest.mark.parametrize("how", ["sigterm", "ctrlc"])
def test_a_worker_takes_its_options_and_finishes_its_attempt_before_it_exits(project, how, mode):
    name, (port,) = how + mode.strip("- 2"), free_ports(1)
    project.write("slow.py", SLOW.format(name=name))
    line = f"konik worker slow --interceptor slow:Loud --queue {name} --port {port} --id ada --grace 1m {mode}"
    with project.running(line) as worker:
        worker.expect(f"working on {name}-task")
        project.run(f"konik start {name} --id {name}")
        worker.expect(f"before {name}-task")
        assert build_opener(ProxyHandler({})).open(f"http://127.0.0.1:{port}/ready").status == 200
        worker.press_ctrl_c() if how == "ctrlc" else worker.process.send_signal(signal.SIGTERM)
        assert "RUNNING" in project.run(f"konik show {name}")
        project.write("release", "")
        assert worker.process.wait(60) == 0 and "Traceback" not in worker.output
    assert project.run(f"konik result {name}") == "finished\n"


def test_a_worker_without_tasks_relays_an_outbox_whose_table_is_created_later(project):
    project.write("shop.py", RELAYED)
    with project.running("konik worker .") as worker:
        worker.expect("no such table: konik_outbox")
        id = project.run("python shop.py").strip()
        worker.expect("The outbox is relayed again")
        worker.process.terminate()
        assert worker.process.wait(60) == 0
    with project.running("konik worker shop --no-register") as worker:
        worker.expect("relaying the outbox")
        assert project.run(f"konik result {id}") == "started\n"


def test_the_process_pools_of_an_embedded_worker_survive(project):
    project.write("pooled.py", POOLED)
    assert project.run("python pooled.py").splitlines()[-1] == "40"


@pytest.mark.parametrize("mode", ["", "--processes 1"])
def test_a_task_that_forks_does_not_disturb_its_worker(project, mode):
    project.write("forking.py", FORKING)
    with project.running(f"konik worker forking {mode}") as worker:
        worker.expect("working on total")
        assert project.run("konik start forking --wait") == "6\n"
        assert "WARNING konik" not in worker.output
