"""Compares the CPU time of rarely used paths with that of their common counterparts, on one node.

It fails if an unchanged deploy writes to the log.
"""

import asyncio
import os
import sys
import time
from collections.abc import Awaitable
from dataclasses import dataclass
from pathlib import Path
from tempfile import TemporaryDirectory

import psutil
from aiohttp import ClientSession

from konik.bench.cluster import Cluster, free_ports, output_of, started
from konik.bench.comparison.tables import Figures, Row
from konik.bench.machine import cpu_s, cpu_stopwatch
from konik.bench.state.nodes import KONIK
from konik.sdk import ask, workflow
from konik.sdk.errors import KonikError
from scripts.benchmark.session import Session

WORKFLOWS = 50
FORMS = 1_000
PAGE = 100

WORKFLOW = """
@dataclass
class Input_NAME:
    amount: int

@task
def task_NAME(amount: int) -> int:
    return amount

@workflow
def workflow_NAME(given: Input_NAME) -> int:
    amount = given.amount
STEPS    return amount
""".replace("STEPS", "".join(f"    if amount > {step}:\n        amount = task_NAME(amount)\n" for step in range(5)))

WORKER = """
import asyncio, sys
from konik.sdk import Client, Worker

async def register():
    async with Client(sys.argv[1]) as client:
        await Worker(client, [task for flow in FLOWS for task in flow.tasks]).register()
        for flow in FLOWS:
            await flow.register(client)

if __name__ == "__main__":
    asyncio.run(register())
"""

ROWS = {
    "deploy": (f"deploy {WORKFLOWS} unchanged workflows; new ones (node)", "{:.0f} ms", 0.34),
    "worker": (f"register a worker of {WORKFLOWS} unchanged workflows; new ones (node)", "{:.0f} ms", 0.34),
    "forms": (f"client.forms of {FORMS:,}; the inbox's pages (node and caller)", "{:.0f} ms", 2.0),
    "/console.js": ("console.js with gzip; without", "{:.0f} kB", 0.5),
    "/openapi.json": ("openapi.json with gzip; without", "{:.0f} kB", 0.5),
    "document": ("openapi.json again; after a deploy (node)", "{:.0f} ms", None),
    "dev": ("konik dev until it is ready, with its node; that node", "{:.0f} ms", 1.4),
}
"""The name, the format and the target of each row."""

Pair = tuple[float, float]


@dataclass
class Review:
    is_approved: bool


@workflow
def application(number: int) -> bool:
    return ask(Review, group="clerks", title=f"Loan {number}").is_approved


def write_program(path: Path) -> Path:
    """The names of its workflows have the file's name, so they are new."""
    names = [f"{path.stem}_{number}" for number in range(WORKFLOWS)]
    parts = ["from dataclasses import dataclass\nfrom konik.sdk import task, workflow\n"]
    parts += (WORKFLOW.replace("NAME", name) for name in names)
    parts += [f"FLOWS = [{', '.join(f'workflow_{name}' for name in names)}]", WORKER]
    path.write_text("".join(parts))
    return path


async def cpu_ms(action: Awaitable[object], *pids: int) -> float:
    used_ms = cpu_stopwatch(*pids)
    await action
    return used_ms()


async def registration(cluster: Cluster, *command: str | Path) -> Pair:
    """Runs the command twice. Returns the node's CPU time of the second run, and of the first, without its idle use."""
    (node,) = await cluster.pids()
    idle_ms_per_s = await cpu_ms(asyncio.sleep(1), node)

    async def run() -> float:
        started_s = time.monotonic()
        return await cpu_ms(output_of(*command), node) - idle_ms_per_s * (time.monotonic() - started_s)

    new_ms = await run()
    (before,) = (await cluster.figures()).values()
    unchanged_ms = await run()
    (after,) = (await cluster.figures()).values()
    # The leader appends entries of its own now and then.
    if (entries := after.commit_index - before.commit_index) > WORKFLOWS // 10:
        raise KonikError(f"registering unchanged workflows has written {entries} log entries")
    return unchanged_ms, new_ms


async def forms(cluster: Cluster, node: int) -> Pair:
    async def read_inbox() -> None:
        page = await cluster.client.inbox(groups=["clerks"], limit=PAGE)
        while page.next:
            page = await cluster.client.inbox(groups=["clerks"], limit=PAGE, after=page.next)

    pids = node, os.getpid()
    return await cpu_ms(cluster.client.forms(group="clerks"), *pids), await cpu_ms(read_inbox(), *pids)


async def sent_kb(http: ClientSession, path: str, encoding: str) -> float:
    async with http.get(path, headers={"accept-encoding": encoding}, raise_for_status=True) as response:
        return len(await response.read()) / 1000


async def dev() -> Pair:
    command = (*KONIK, "dev", "--port", str(free_ports(1)))
    process = await asyncio.create_subprocess_exec(*command, stdout=asyncio.subprocess.PIPE)
    try:
        assert process.stdout is not None and (await process.stdout.readline()).startswith(b"ready")
        node_ms = cpu_s(psutil.Process(process.pid).children()[0].pid) * 1000
        return cpu_s(process.pid) * 1000 + node_ms, node_ms
    finally:
        process.terminate()
        await process.communicate()


async def pairs(folder: Path) -> dict[str, Pair]:
    found = {"dev": await dev()}
    async with started(1, folder) as cluster:
        (node,) = await cluster.pids()
        server = cluster.client.servers.addresses[0]
        deploy = (*KONIK, "deploy", write_program(folder / "deployed.py"), "--yes", "--server", server)
        found["deploy"] = await registration(cluster, *deploy)
        found["worker"] = await registration(cluster, sys.executable, write_program(folder / "served.py"), server)
        async with ClientSession(cluster.urls[0], auto_decompress=False) as http:
            first_ms = await cpu_ms(sent_kb(http, "/openapi.json", "gzip"), node)
            found["document"] = await cpu_ms(sent_kb(http, "/openapi.json", "gzip"), node), first_ms
            for path in ("/console.js", "/openapi.json"):
                found[path] = await sent_kb(http, path, "gzip"), await sent_kb(http, path, "identity")
        await cluster.client.deploy(application)
        await cluster.client.start_many(application, [(number,) for number in range(FORMS)])
        while len(await cluster.client.forms(group="clerks")) < FORMS:  # A form can open after its start has returned.
            await asyncio.sleep(0.1)
        found["forms"] = await forms(cluster, node)
    return found


async def corners(session: Session, rounds: int = 5) -> None:
    """Unchanged deploys, lists of forms, HTTP compression and the start of `konik dev`, against their counterparts."""

    async def sample(base: Path) -> Figures:
        figures = {}
        with TemporaryDirectory(prefix="corners-", dir=base) as folder:
            for key, (value, counterpart) in (await pairs(Path(folder))).items():
                figures |= {key: value, f"{key} counterpart": counterpart}
        return figures

    def by_round(figure: str) -> list[float]:
        return [figures[figure] for figures in samples]

    # A path and its counterpart have a fixed order, such as a new deploy and its repetition, so they are one subject.
    (samples,) = (await session.alternate({"a new node": session.directory}, rounds, sample)).values()
    rows = [
        Row(name, format, by_round(key), by_round(f"{key} counterpart"), at_most)
        for key, (name, format, at_most) in ROWS.items()
    ]
    session.report(("Metric", "Path", "Counterpart"), rows)
