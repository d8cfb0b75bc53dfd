"""Compares the CPU time of rarely used paths with that of their common counterparts, on one node.

It exits with 1 if a ratio misses its target, or if an unchanged deploy writes to the log.
"""

import argparse
import asyncio
import sys
import time
from collections import defaultdict
from collections.abc import Awaitable, Callable
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from tempfile import TemporaryDirectory

import psutil
from aiohttp import ClientSession
from rich.console import Console
from rich.markdown import Markdown

from konik.bench.cluster import DEV_PORT_OFFSETS, Cluster, free_ports, output_of, run_measurement, started
from konik.bench.comparison import tables
from konik.bench.machine import cpu_s
from konik.cluster.config.address import Address
from konik.sdk import ask, workflow

KONIK = (sys.executable, "-m", "konik.sdk.cli")
DIRECTORY = Path("build/corners")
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


async def cpu_ms(pids: list[int], action: Callable[[], Awaitable[object]]) -> float:
    before = sum(map(cpu_s, pids))
    await action()
    return (sum(map(cpu_s, pids)) - before) * 1000


async def registration(cluster: Cluster, *command: str | Path) -> Pair:
    """Runs the command twice. Returns the node's CPU time of the second run, and of the first, without its idle use."""
    (node,) = (await cluster.figures()).values()
    idle_ms_per_s = await cpu_ms([node.pid], partial(asyncio.sleep, 1))

    async def run() -> float:
        started_s = time.monotonic()
        return await cpu_ms([node.pid], partial(output_of, *command)) - idle_ms_per_s * (time.monotonic() - started_s)

    new_ms = await run()
    (before,) = (await cluster.figures()).values()
    unchanged_ms = await run()
    (after,) = (await cluster.figures()).values()
    # The leader appends entries of its own now and then.
    if (entries := after.commit_index - before.commit_index) > WORKFLOWS // 10:
        raise RuntimeError(f"registering unchanged workflows has written {entries} log entries")
    return unchanged_ms, new_ms


async def forms(cluster: Cluster, node: int) -> Pair:
    async def read_inbox() -> None:
        page = await cluster.client.inbox(groups=["clerks"], limit=PAGE)
        while page.next:
            page = await cluster.client.inbox(groups=["clerks"], limit=PAGE, after=page.next)

    pids = [node, psutil.Process().pid]
    return await cpu_ms(pids, partial(cluster.client.forms, group="clerks")), await cpu_ms(pids, read_inbox)


async def sent_kb(session: ClientSession, path: str, encoding: str) -> float:
    async with session.get(path, headers={"accept-encoding": encoding}, raise_for_status=True) as response:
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


async def one_round(folder: Path) -> dict[str, Pair]:
    found = {"dev": await dev()}
    async with started(1, DIRECTORY) as cluster:
        (node,) = (await cluster.figures()).values()
        server = (await cluster.status()).members[0].address
        deploy = (*KONIK, "deploy", write_program(folder / "deployed.py"), "--yes", "--server", server)
        found["deploy"] = await registration(cluster, *deploy)
        found["worker"] = await registration(cluster, sys.executable, write_program(folder / "served.py"), server)
        url = f"http://127.0.0.1:{Address.parse(server).port + DEV_PORT_OFFSETS[2]}"
        async with ClientSession(url, auto_decompress=False) as session:
            read_document = partial(sent_kb, session, "/openapi.json", "gzip")
            first_ms = await cpu_ms([node.pid], read_document)
            found["document"] = await cpu_ms([node.pid], read_document), first_ms
            for path in ("/console.js", "/openapi.json"):
                found[path] = await sent_kb(session, path, "gzip"), await sent_kb(session, path, "identity")
        await cluster.client.deploy(application)
        await cluster.client.start_many(application, [(number,) for number in range(FORMS)])
        while len(await cluster.client.forms(group="clerks")) < FORMS:  # A form can open after its start has returned.
            await asyncio.sleep(0.1)
        found["forms"] = await forms(cluster, node.pid)
    return found


def main(arguments: list[str]) -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--rounds", type=int, default=5, help="each has a new cluster; default: 5")
    rounds = parser.parse_args(arguments).rounds
    pairs = defaultdict[str, list[Pair]](list)
    for number in range(rounds):
        print(f"round {number + 1} of {rounds}", file=sys.stderr)
        with TemporaryDirectory() as folder:
            for key, pair in run_measurement(one_round(Path(folder))).items():
                pairs[key].append(pair)
    rows = [
        tables.Row(name, format, [value for value, _ in pairs[key]], [base for _, base in pairs[key]], ratio_max)
        for key, (name, format, ratio_max) in ROWS.items()
    ]
    Console().print(Markdown(tables.table(("Path", "Counterpart"), rows)))
    return any(row.is_missed for row in rows)


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
