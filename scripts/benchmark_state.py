"""Measures backups, snapshots and splits of a state that is larger than memory, and exits with 1 if a target is missed.

Three nodes each get 768 MiB and 3,000 reads a second, under 50 tasks a second. They share this machine's cores and
disk, which needs free space for eight times the state. The limits need root.
"""

import argparse
import asyncio
import logging
import sys
import tempfile
import time
from contextlib import ExitStack, closing
from pathlib import Path

from rich.console import Console
from rich.filesize import decimal

from konik.api.inputs.quantities import parse_bytes, parse_seconds
from konik.bench import machine
from konik.bench.cluster import run_measurement
from konik.bench.report import progress
from konik.bench.state.limits import Limits
from konik.bench.state.nodes import Nodes
from konik.bench.state.parts import NAMES, Parts
from konik.bench.state.results import Results
from konik.sdk.errors import KonikError
from scripts import large_state


def parse(arguments: list[str]) -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__)
    add = parser.add_argument
    add("--size", type=parse_bytes, nargs="+", default=[5 * 10**8, 5 * 10**9], help="default: 500MB 5GB")
    add("--part", choices=NAMES, nargs="*", default=NAMES, help="default: all; without any, the states are only built")
    add("--directory", type=Path, default=Path("build/states"), help="keeps the states for reuse, and the logs")
    add("--seconds", type=parse_seconds, default="60s", help="the length of each baseline; 60 s include a checkpoint")
    add("--absence", type=parse_seconds, default="20m", help="how long the follower is away")
    add("--sweep", type=parse_seconds, default="2m", help="how long a split is measured after both partitions serve")
    add("--timeout", type=parse_seconds, default="2h", help="a part fails after this, and reports what it has measured")
    add("--unlimited", action="store_true", help="do not limit memory and reads")
    return parser.parse_args(arguments)


def built(directory: Path, size: int) -> Path:
    if not (state := directory / f"state-{size}").exists():
        with progress(Console(stderr=True)) as bar:
            building = bar.add_task(f"building a state of {decimal(size)}", total=size // 10**6, now="")
            large_state.build(state, size, lambda done: bar.update(building, completed=done // 10**6))
    return state


async def measure(options: argparse.Namespace, state: Path, limits: Limits | None, results: Results) -> None:
    """Runs the parts on one size. After a failure, the next part gets new nodes."""
    remaining = [name for name in NAMES if name in options.part]
    while remaining:
        logs = Path(tempfile.mkdtemp(prefix="logs-", dir=state.parent))
        with tempfile.TemporaryDirectory(prefix="nodes-", dir=state.parent) as directory:
            nodes = Nodes(Path(directory), logs, limits)
            announce(f"copying the state to the nodes, whose logs are in {logs}")
            for node in nodes.names:
                large_state.install(state, nodes.configure(node))
            parts = Parts(nodes, state / large_state.DATA, results, options.seconds, options.absence, options.sweep)
            try:
                while remaining:
                    announce(name := remaining.pop(0))
                    await asyncio.wait_for(getattr(parts, name)(), options.timeout)
            except* Exception as errors:
                results.fail(name, "; ".join(map(repr, errors.exceptions)))


def announce(step: str) -> None:
    print(f"{time.strftime('%X')} {step}", file=sys.stderr, flush=True)


def main(arguments: list[str]) -> int:
    options, results = parse(arguments), Results()
    (directory := options.directory.resolve()).mkdir(parents=True, exist_ok=True)
    print(machine.conditions(machine.file_system(directory), *(["no limits"] if options.unlimited else [])))
    with ExitStack() as stack:
        limits = None if options.unlimited else stack.enter_context(closing(Limits(directory)))
        for size, state in [(size, built(directory, size)) for size in sorted(options.size)]:
            results.size = size
            run_measurement(measure(options, state, limits, results))
    return int(results.has_missed)


if __name__ == "__main__":
    logging.getLogger("konik").setLevel(logging.ERROR)  # The worker warns of each node that is stopped on purpose.
    try:
        sys.exit(main(sys.argv[1:]))
    except KonikError as error:
        sys.exit(str(error))
