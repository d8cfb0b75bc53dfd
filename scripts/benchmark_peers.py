"""`make benchmark-peers`: gives Konik, DBOS and Restate the same orders. See docs/performance.md."""

import os
import subprocess
import tempfile
from pathlib import Path
from typing import Annotated

import typer
from rich.console import Console
from rich.markdown import Markdown

from konik.bench import machine
from konik.bench.cluster import run_measurement
from konik.bench.comparison import tables
from konik.bench.comparison.schedule import alternate
from konik.bench.report import progress
from scripts.benchmark import OUTPUT, write_manual
from scripts.peers import with_dbos, with_konik, with_restate
from scripts.peers.samples import Sample
from tests.programs import require

KONIK = "Konik"
PEERS = {"DBOS": with_dbos.sample, "Restate": with_restate.sample}
SYSTEMS = {KONIK: with_konik.sample, **PEERS}

METRICS = (
    tables.Metric("bytes per order", lambda sample: sample.stored_bytes / sample.load.orders, "{:,.0f}"),
    tables.Metric("bytes per order, compacted", lambda sample: sample.compacted_bytes / sample.load.orders, "{:,.0f}"),
    tables.Metric("server CPU per task", lambda sample: sample.load.server_cpu_ms, "{:.2f} ms"),
    tables.Metric("application CPU per task", lambda sample: sample.load.application_cpu_ms, "{:.2f} ms"),
    tables.Metric("time of one order alone", lambda sample: sample.load.alone_ms, "{:.1f} ms"),
)


def _leave_network() -> None:
    """Moves this process to a network namespace with only loopback, because Restate always checks for new releases."""
    try:
        os.unshare(os.CLONE_NEWNET)
    except PermissionError:
        raise SystemExit("The benchmark could not create its network namespace. Run it as root.") from None
    subprocess.run([require("ip"), "link", "set", "lo", "up"], check=True)


def main(
    rounds: Annotated[int, typer.Option(min=1, help="Samples of each system.")] = 3,
    orders: Annotated[int, typer.Option(min=1, help="Orders per sample. Few orders overstate the bytes.")] = 10_000,
    write: Annotated[bool, typer.Option("--write", help="Update docs/performance.md.")] = False,
) -> None:
    """Compare one Konik node with DBOS on PostgreSQL, and with one Restate node. Each sample starts without data."""
    _leave_network()
    OUTPUT.mkdir(parents=True, exist_ok=True)
    file_system = machine.file_system(OUTPUT)
    console = Console()

    async def sample(name: str) -> Sample:
        with tempfile.TemporaryDirectory(prefix=f"{name}-", dir=OUTPUT) as directory:
            taken = await SYSTEMS[name](Path(directory), orders)
        figures = (f"{metric.name}: {metric.format.format(metric.read(taken))}" for metric in METRICS)
        console.print(f"{name}: {'; '.join(figures)}", highlight=False)
        return taken

    with progress(console) as shown:
        found = run_measurement(alternate("orders", list(SYSTEMS), rounds, sample, shown))
    rows = [tables.compared(found, metric, KONIK, peer, prefix=f"{peer}: ") for peer in PEERS for metric in METRICS]
    console.print(Markdown(tables.table(tables.PEERS, rows)))
    if write:
        write_manual({"peers": tables.section(tables.PEERS, rows, file_system)})


if __name__ == "__main__":
    typer.run(main)
