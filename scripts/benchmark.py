"""`make benchmark`: compares this checkout with the last release. See docs/performance.md."""

import json
import subprocess
from dataclasses import asdict, replace
from pathlib import Path
from typing import Annotated

import grpc.aio
import typer
from rich.console import Console
from rich.markdown import Markdown

from konik.bench.cluster import run_measurement
from konik.bench.comparison import servers, tables
from konik.bench.comparison.schedule import LONG_ROUNDS_MAX, SIZES, Part, Settings, compare
from konik.bench.comparison.servers import in_turn
from konik.bench.report import progress
from konik.bench.scaling import benchmark as scaling
from konik.bench.workers import Protocol
from konik.sdk.errors import KonikError, SettingError
from scripts import benchmark_state
from tests.releases import history

ROOT = Path(__file__).parents[1]
PAGE, README = ROOT / "docs" / "performance.md", ROOT / "README.md"
OUTPUT = ROOT / "build" / "benchmark"
PROGRAMS = ROOT / "tests" / "engine"
SHARED_SECTIONS = ("peers", "features")
SCALING = scaling.Settings(
    [1, 2, 4], Protocol.KONIK, in_flight=256, seconds=Settings.seconds, share=0.08, runs=60, kills=0
)


def write_manual(sections: dict[str, str]) -> None:
    for name, text in sections.items():
        page = README if name.endswith("headline") else PAGE
        page.write_text(tables.rewritten(page.read_text(), name, text, is_shared=name in SHARED_SECTIONS))


def compare_partitions(console: Console, rounds: int, seconds: float, write: bool) -> None:
    OUTPUT.mkdir(parents=True, exist_ok=True)
    found = []
    for number in range(rounds):
        settings = replace(SCALING, partitions=list(in_turn(SCALING.partitions, number)), seconds=seconds)
        with progress(console) as shown:
            found.append(run_measurement(scaling.measure(OUTPUT, False, settings, shown)))
        found[-1].show(console)
    sections = tables.partitions_for_manual(found)
    console.print(Markdown(sections["features"]))
    if write:
        write_manual(sections)


def main(
    release: Annotated[str, typer.Option(help="The commit to compare with.")] = history.LAST_RELEASE,
    rounds: Annotated[
        int, typer.Option(min=1, help="Rounds; at most 3, except in steps, feed and limits.")
    ] = Settings.rounds,
    seconds: Annotated[float, typer.Option(min=1, help="Seconds of full load per sample.")] = Settings.seconds,
    part: Annotated[list[Part] | None, typer.Option(help="Run only this part. Repeatable.")] = None,
    littlehorse: Annotated[str, typer.Option(metavar="HOST:PORT,…", help="LittleHorse servers on this machine.")] = "",
    pids: Annotated[str, typer.Option(metavar="PID,…", help="The processes of LittleHorse and Kafka.")] = "",
    warm_up_minutes: Annotated[float, typer.Option(min=0.1, help="The longest warm-up of LittleHorse.")] = 20,
    only_littlehorse: Annotated[bool, typer.Option("--only-littlehorse", help="Run only its parts.")] = False,
    partitions: Annotated[bool, typer.Option("--partitions", help="Time 1, 2 and 4 partitions instead.")] = False,
    split: Annotated[str, typer.Option(metavar="SIZE", help="Split a state of this size instead; needs root.")] = "",
    write: Annotated[bool, typer.Option("--write", help="Update docs/performance.md and README.md.")] = False,
) -> None:
    """Measure this checkout and a release in alternating rounds. The exit code is 1 if a target is missed."""
    console = Console()
    try:
        if split:
            raise typer.Exit(benchmark_state.main(["--part", "split", "--size", split]))
        if partitions:
            return compare_partitions(console, min(rounds, LONG_ROUNDS_MAX), seconds, write)
        reference = servers.running(littlehorse, pids)
        if (only_littlehorse or Part.WARM_UP in (part or ())) and reference is None:
            raise SettingError("--only-littlehorse and --part warm-up need --littlehorse and --pids")
        name, python = history.NAMES.get(release, release), str(history.release(release).python)
        settings = Settings(name, python, OUTPUT, PROGRAMS, reference, warm_up_minutes * 60, rounds, seconds)
        settings = replace(settings, parts=part or (SIZES if only_littlehorse else settings.parts))
        with progress(console) as shown:
            results = run_measurement(compare(settings, shown))
        (OUTPUT / "results.json").write_text(json.dumps(asdict(results), indent=2) + "\n")
        console.print(Markdown(tables.for_terminal(results, settings)))
        console.print(f"Results of each round: {OUTPUT / 'results.json'}")
        if write:
            write_manual(tables.for_manual(results, settings))
    except (KonikError, history.NotInHistoryError, grpc.aio.AioRpcError, OSError, subprocess.SubprocessError) as error:
        typer.echo(f"benchmark: {error}", err=True)
        raise typer.Exit(2) from None
    if missed := tables.missed(results):
        typer.echo(f"Missed targets: {'; '.join(missed)}", err=True)
        raise typer.Exit(1)


if __name__ == "__main__":
    typer.run(main)
