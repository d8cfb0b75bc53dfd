"""Measures how long a split makes callers wait, on one node with RUNS stored WfRuns.

usage: python -m tests.chaos.split_pause [RUNS ...]

Two callers start one WfRun after the other: one in the slots that move, and one in those that stay. The table has the
longest call of each, from the start of the split until both partitions serve.
"""

import asyncio
import sys
import tempfile
import time
from collections.abc import Iterator
from itertools import count
from pathlib import Path

from konik.api.pb.ids_pb2 import WfRunId
from konik.api.pb.splits_pb2 import Split
from konik.cluster.data_directory import STATE_DIRECTORY
from konik.sdk import Client
from konik.sdk.admin.partitions import follow_split, start_split
from konik.statemachine.storage import counts, keys
from konik.statemachine.topology import slots
from tests.engine.workshop import Cluster as Engine
from tests.processes import many_runs
from tests.processes.callers import GO, waits_for_go
from tests.processes.partitioned import PartitionedCluster
from tests.processes.published_client import PublishedClient

WORKFLOW = "waits-for-go"
SIZES = (20_000, 200_000)
CALL_PAUSE_SECONDS = 0.02
AFTER_SECONDS = 2.0


def stored_runs(runs: int) -> Iterator[Iterator[many_runs.Pair]]:
    """Yields portions of waiting WfRuns, and last the count of their NodeRuns."""
    engine, model = Engine(), "stored-0000000"
    engine.put_event_def(GO, "STR")
    engine.put_workflow(lambda thread: thread.wait_for_event(GO), WORKFLOW)
    engine.start(model, WORKFLOW)
    pairs = many_runs.of_run(engine, model)
    for numbers in many_runs.portions(runs):
        yield many_runs.copies(pairs, lambda number: {model.encode(): b"stored-%07d" % number}, numbers)
    counted = engine.view.scan(keys.COUNT, keys.after(keys.COUNT))
    yield ((key, keys.long(counts.of_row(raw) * runs)) for key, raw in counted)


async def longest_call(client: Client, moves: bool, over: asyncio.Event) -> float:
    ids = (f"probe-{number}" for number in count())
    longest = 0.0
    for id in ids:
        if over.is_set():
            break
        if (slots.of_wf_run("default", WfRunId(id=id)) >= slots.COUNT // 2) == moves:
            started = time.monotonic()
            await client.run_wf(WORKFLOW, id=id)
            longest = max(longest, time.monotonic() - started)
            await asyncio.sleep(CALL_PAUSE_SECONDS)
    return longest


async def split(address: str) -> tuple[float, float, float]:
    """Returns the seconds until both partitions serve, and the longest call for slots that move and that stay."""
    over = asyncio.Event()
    async with Client(address) as client:
        await client.run_wf(WORKFLOW, id="first")
        callers = asyncio.gather(longest_call(client, True, over), longest_call(client, False, over))
        started = time.monotonic()
        async for found in follow_split(client, await start_split(client, 0)):
            if found.phase == Split.CLEANING:
                break
        took = time.monotonic() - started
        await asyncio.sleep(AFTER_SECONDS)
        over.set()
        return took, *await callers


def measure(runs: int, directory: Path) -> str:
    with PartitionedCluster(directory, size=1, partitions=1) as cluster:
        (node,) = cluster.bootstrap().nodes
        with PublishedClient(node.client) as client:
            client.deploy(WORKFLOW, waits_for_go)
        node.terminate()
        state = node.data / STATE_DIRECTORY
        many_runs.write(state, directory / "scratch", stored_runs(runs))
        size = sum(file.stat().st_size for file in state.iterdir())
        cluster.start()
        took, moving, staying = asyncio.run(split(node.client))
    return f"| {runs:,} | {size >> 20} MiB | {took:.1f} s | {moving:.2f} s | {staying:.2f} s |"


def main() -> None:
    print("| runs | state | until both partitions serve | longest call, slots that move | slots that stay |")
    print("|---|---|---|---|---|")
    for runs in map(int, sys.argv[1:] or SIZES):
        with tempfile.TemporaryDirectory() as directory:
            print(measure(runs, Path(directory)), flush=True)


if __name__ == "__main__":
    main()
