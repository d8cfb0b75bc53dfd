"""Compares the instructions and bytes of a start with those of a release.

A caller with a certificate starts loans and jobs on one node, which runs under valgrind. No worker runs. The loan has
the inputs and the first step of `examples/loans/`.
"""

import argparse
import asyncio
import io
import sys
from dataclasses import dataclass
from decimal import Decimal
from pathlib import Path
from tempfile import NamedTemporaryFile

import lmdb
from rich.console import Console
from rich.table import Table
from zstandard import ZstdDecompressor

from konik.bench.cluster import Cluster, run_measurement, started
from konik.bench.scenarios import instructions
from konik.sdk import task, workflow
from konik.sdk.admin.backup import write_backup
from tests.releases import history

RATIO_MAX = 1.1
CALLERS = 8


@dataclass
class Application:
    customer: str
    amount: Decimal
    yearly_income: Decimal
    purpose: str
    documents: str
    adviser: str


@task
def draft_review(application: Application) -> str:
    return application.purpose


@task
def remind(customer: str) -> None:
    pass


@workflow
def loan(application: Application) -> str:
    title = f"Review: {application.customer}, {application.amount}"
    return title + draft_review(application)


async def start(cluster: Cluster, kind: str, count: int) -> None:
    async def call(first: int) -> None:
        for number in range(first, count, CALLERS):
            customer, link = f"Ada Okafor {number}", f"https://example.com/{number}"
            given = Application(customer, Decimal(12_000), Decimal(58_000), "A van", link, "sam")
            await (cluster.client.start(loan, given) if kind == "loan" else cluster.client.start(remind, customer))

    await asyncio.gather(*map(call, range(CALLERS)))


async def sizes(cluster: Cluster) -> tuple[int, int]:
    """Returns the bytes of the log and of the state's records. The free space in their pages varies too much."""
    description = await write_backup(cluster.client, backup := io.BytesIO())
    (node,) = (await cluster.figures()).values()
    snapshot = backup.getvalue()[-description.size :]
    with NamedTemporaryFile() as file:
        Path(file.name).write_bytes(ZstdDecompressor().decompressobj().decompress(snapshot))
        with lmdb.open(file.name, subdir=False, readonly=True, lock=False) as state, state.begin() as read:
            return node.log_bytes, sum(len(key) + len(value) for key, value in read.cursor())


async def measure(python: str, directory: Path, starts: int) -> dict[str, float]:
    found = dict[str, float]()
    with instructions.counting() as counts:
        async with started(1, directory, True, counts.command, instructions.START_MAX_S, python) as cluster:
            pids = [each.pid for each in (await cluster.figures()).values()]
            await cluster.client.deploy(loan)
            for kind in ("loan", "job"):
                print(f"{python}: bytes of a {kind}", file=sys.stderr)
                await start(cluster, kind, CALLERS)
                before = await sizes(cluster)
                await start(cluster, kind, starts)
                for name, earlier, later in zip(("log", "state"), before, await sizes(cluster), strict=True):
                    found[f"{kind}, bytes of {name}"] = (later - earlier) / starts
            await counts.start(pids)
            for kind in ("loan", "job"):
                print(f"{python}: instructions of a {kind}", file=sys.stderr)
                await start(cluster, kind, CALLERS)
                found[f"{kind}, instructions"] = (
                    await counts.millions(pids, start(cluster, kind, starts)) * 1e6 / starts
                )
    return found


def main(arguments: list[str]) -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--release", default=history.LAST_RELEASE, help="the commit to compare with")
    parser.add_argument("--starts", type=int, default=320)
    parser.add_argument("--directory", type=Path, default=Path("build/start"), help="holds the data of the node")
    options = parser.parse_args(arguments)
    pythons = str(history.release(options.release).python), sys.executable
    old, new = (run_measurement(measure(each, options.directory, options.starts)) for each in pythons)
    table = Table("one start", "release", "checkout", f"ratio, at most {RATIO_MAX:g}")
    for name in sorted(old):
        table.add_row(name, f"{old[name]:,.0f}", f"{new[name]:,.0f}", f"{new[name] / old[name]:.3f}")
    Console().print(table)
    return int(any(new[name] > RATIO_MAX * old[name] for name in old))


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
