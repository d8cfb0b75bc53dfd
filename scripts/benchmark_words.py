"""`make benchmark-words`: compares the disk and the instructions of runs with a commit that has no index of words."""

import asyncio
import sys
import tempfile
from asyncio.subprocess import PIPE
from collections.abc import Sequence
from pathlib import Path
from typing import Annotated

import typer

from konik.bench.cluster import output_of, own_packages_only
from konik.bench.scenarios.instructions import counting
from scripts.benchmark import OUTPUT
from tests.releases import history

SAMPLES = Path(__file__).with_name("disk") / "word_samples.py"
WITHOUT_WORDS = "bbb76efc9"

STORED_RUNS = {"jobs": 4_000, "claims": 2_000, "orders": 1_000}
COUNTED_RUNS = 20
"""They share a checkpoint, and are so few that most entries rewrite a block of their own, as in a large state."""

SEARCHES = "okafor", "street okafor", "okafor street", "street", "street ada", "ada street"
"""One claim has Okafor, a sixteenth of them Ada, and a quarter Street."""


async def instructions(python: str | Path, directory: Path, steps: Sequence[str]) -> list[float]:
    """Returns the millions of instructions of each step."""
    with counting() as counts:
        command = *counts.command, "--quiet", python, SAMPLES, "serve", directory
        process = await asyncio.create_subprocess_exec(*command, stdin=PIPE, stdout=PIPE, env=own_packages_only())

        async def take(step: str | None) -> None:
            assert process.stdin is not None and process.stdout is not None
            if step is not None:
                process.stdin.write(f"{step}\n".encode())
            assert await process.stdout.readline() not in (b"", b"0\n") or step is None, f"{step!r} has failed"

        await take(None)
        await counts.start([process.pid])
        millions = [await counts.millions([process.pid], take(step)) for step in steps]
        await process.communicate(b"")
    return millions


async def measure(python: str | Path, load: str, searches: Sequence[str] = ()) -> tuple[float, float]:
    """Returns the bytes and the millions of instructions per run, and prints those of the searches."""
    with tempfile.TemporaryDirectory(prefix="words-", dir=OUTPUT) as directory:
        size = float(await output_of(python, SAMPLES, "fill", load, directory, STORED_RUNS[load], COUNTED_RUNS))
        of_runs, *of_searches = await instructions(python, Path(directory), ["", *searches])
    for text, millions in zip(searches, of_searches, strict=True):
        print(f"{load}: finding {text!r}: {millions:,.0f} million instructions", flush=True)
    return size, of_runs / COUNTED_RUNS


async def compare(old_python: Path) -> None:
    for load in STORED_RUNS:
        new = await measure(sys.executable, load, SEARCHES if load == "claims" else ())
        old = await measure(old_python, load)
        for name, value, base in zip(("bytes", "million instructions"), new, old, strict=True):
            print(f"{load}: {name} per run: {value:,.2f} against {base:,.2f} ({value / base:.3f})", flush=True)


def main(against: Annotated[str, typer.Option(help="The commit to compare with.")] = WITHOUT_WORDS) -> None:
    """Measure the state machine and the store of this checkout and of a commit. It needs valgrind."""
    OUTPUT.mkdir(parents=True, exist_ok=True)
    asyncio.run(compare(history.release(against).python))


if __name__ == "__main__":
    typer.run(main)
