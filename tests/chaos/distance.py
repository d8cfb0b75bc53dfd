"""`make distance`: compares three nodes behind delayed, thin links with what the links alone would take."""

import asyncio
import os
import tempfile
import time
from pathlib import Path
from statistics import median

from konik.sdk import Client, Worker, task, workflow
from konik.sdk.admin.leadership import transfer_leadership
from tests.processes.datacenters import NEAREST_ROUND_TRIP_S, measure, started
from tests.processes.server_processes import Cluster

STEPS, BITS_PER_S = 20, 50e6
LOADS = (20, 500_000), (4, 8_000_000)
"""The number of jobs that start together, and the bytes of each."""


@task
def step(number: int) -> int:
    return number + 1


@workflow
def steps() -> None:
    for number in range(STEPS):
        step(number)


async def timed(work) -> float:
    start = time.monotonic()
    await work
    return time.monotonic() - start


async def main(cluster: Cluster) -> None:
    near, middle, _ = cluster.nodes
    links = await asyncio.to_thread(started, cluster, BITS_PER_S)
    term = near.figures.term
    async with Client(near.client) as client, Worker(client, [step]):
        await steps.register(client)
        step_s = median([await timed((await client.start(steps)).result()) for _ in range(5)]) / STEPS
        print(f"a step: {1000 * step_s:.0f} ms, {step_s / NEAREST_ROUND_TRIP_S:.2f} times its round trip")
    for node, role in (near, "the leader"), (middle, "a follower"):
        async with Client(node.client) as client:
            await client.start(measure, "")
            for count, size in LOADS:
                texts = [os.urandom(size // 2).hex() for _ in range(count)]
                took_s = await timed(asyncio.gather(*(client.start(measure, text) for text in texts)))
                ratio = took_s / (8 * count * size / BITS_PER_S)
                print(f"{count} jobs of {size / 1e6:g} MB through {role}: {took_s:.1f} s, {ratio:.2f} times the link's")
    print(f"elections: {near.figures.term - term}")
    links.delay_all(0.35)
    await asyncio.sleep(3)
    async with Client(near.client) as client:
        print(f"a transfer at a round trip of 350 ms: {await timed(transfer_leadership(client, middle.name)):.1f} s")


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as directory, Cluster(Path(directory)) as nodes:
        asyncio.run(main(nodes))
