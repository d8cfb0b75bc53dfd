"""Measures backups, snapshots and splits of a state that is larger than memory.

Three nodes each get 768 MiB and 3,000 reads a second, under 50 tasks a second. They share this machine's cores and
disk, which needs free space for eight times the state. The states are kept for reuse.
"""

import asyncio
import logging
import tempfile
from collections.abc import Iterator, Sequence
from contextlib import closing, nullcontext
from dataclasses import replace
from pathlib import Path

from rich.filesize import decimal

from konik.bench.comparison.tables import COUNT, Row
from konik.bench.state.limits import Limits
from konik.bench.state.nodes import Nodes
from konik.bench.state.parts import NAMES, Parts
from scripts.benchmark.session import Session
lazy from scripts.benchmark.loads import large_state

SCALING_MAX = 1.2
"""A larger state may take this much more time for each byte, and this much more private memory in all."""


async def state(
    session: Session,
    size: Sequence[int] = (500 * 10**6, 5 * 10**9),
    only: Sequence[str] = NAMES,
    seconds: float = 60,
    absence: float = 1200,
    sweep: float = 120,
    timeout: float = 7200,
    unlimited: bool = False,
) -> None:
    """Backups, snapshots and splits of a state that is larger than memory. It needs root.

    A baseline of 60 seconds includes a checkpoint.
    """
    logging.getLogger("konik").setLevel(logging.ERROR)  # The worker warns of each node that is stopped on purpose.
    directory = session.directory / "states"
    directory.mkdir(exist_ok=True)
    smallest = dict[str, tuple[int, Row]]()

    async def measure(size: int, built: Path, limits: Limits | None) -> None:
        """Reports each measurement when it has finished. After a failure, the next one gets new nodes."""
        heads = ("Without limits" if unlimited else "Metric", decimal(size), "Baseline")
        remaining = [name for name in NAMES if name in only]
        while remaining:
            logs = Path(tempfile.mkdtemp(prefix="logs-", dir=directory))
            with tempfile.TemporaryDirectory(prefix="nodes-", dir=directory) as data:
                nodes = Nodes(Path(data), logs, limits)
                session.log(f"copying the state to the nodes, whose logs are in {logs}")
                for node in nodes.names:
                    large_state.install(built, nodes.configure(node))
                try:
                    while remaining:
                        session.log(name := remaining.pop(0))
                        parts = Parts(nodes, built / large_state.DATA, seconds, absence, sweep)
                        await asyncio.wait_for(getattr(parts, name)(), timeout)
                        session.report(heads, [*parts.rows, *against_smallest(smallest, size, parts.rows)])
                except* Exception as errors:
                    session.log(f"{name} FAILED: {'; '.join(map(repr, errors.exceptions))}")
                    session.report(heads, [*parts.rows, Row(f"{name}: failures", COUNT, [1], at_most=0)])

    with nullcontext() if unlimited else closing(Limits(directory)) as limits:
        states = {state_bytes: _built(session, directory, state_bytes) for state_bytes in sorted(size)}
        for state_bytes, built in states.items():
            await measure(state_bytes, built, limits)


def against_smallest(smallest: dict[str, tuple[int, Row]], size: int, rows: Sequence[Row]) -> Iterator[Row]:
    """Compares an operation's time and memory with those of the first size, which it notes in `smallest`."""
    for row in rows:
        base_size, base = smallest.setdefault(row.name, (size, row))
        growth = {"time": size / base_size, "private memory": 1}.get(row.name.partition(": ")[2])
        if growth and base_size < size:
            name = f"{row.name} against {decimal(base_size)}"
            yield replace(row, name=name, baseline=base.values, at_most=SCALING_MAX * growth)


def _built(session: Session, directory: Path, size: int) -> Path:
    if not (built := directory / f"state-{size}").exists():
        bar = session.progress.add_task(f"building a state of {decimal(size)}", total=size, now="")
        large_state.build(built, size, lambda done: session.progress.update(bar, completed=done))
        session.progress.remove_task(bar)
    return built
