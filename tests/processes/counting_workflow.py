"""A builder workflow that counts to three, with its worker."""

import asyncio

from konik.api.pb.ids_pb2 import WfRunId
from konik.api.pb.wf_run_pb2 import WfRun
from konik.sdk import Client, LHStatus, ThreadBuilder, Worker, Workflow, task

SECONDS_MAX = 60.0


@task
async def add_one(number: int) -> int:
    """Counts on."""
    return number + 1


def count_to_three(wf: ThreadBuilder) -> None:
    number = wf.declare_int("number", 0)
    for _ in range(3):
        number.assign(wf.execute("add-one", number))


async def deploy(client: Client) -> Worker:
    """Registers task and workflow; the worker is ready to run."""
    worker = Worker(client, [add_one])
    await worker.register()
    await Workflow("count-to-three", count_to_three).register(client)
    return worker


async def ended(client: Client, run: WfRunId) -> WfRun:
    async with asyncio.timeout(SECONDS_MAX):
        while (found := await client.get_wf_run(run)).status == LHStatus.RUNNING:
            await asyncio.sleep(0.02)
        return found
