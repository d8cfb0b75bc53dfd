"""`make benchmark`: runs parts of the catalogue. It exits with 1 if a target is missed, and with 2 after an error."""

import argparse
import inspect
import subprocess
import sys
from collections.abc import Callable, Mapping
from itertools import starmap
from pathlib import Path
from typing import Any

import grpc.aio
from rich.console import Console

from konik.api.inputs.quantities import parse_bytes, parse_seconds
from konik.bench.cluster import run_measurement
from konik.bench.report import progress
from konik.bench.state.parts import NAMES
from konik.sdk.errors import KonikError
from scripts.benchmark.catalogue import DEFAULT, PARTS, PROGRAMS, Part
from scripts.benchmark.session import ROOT, Session
from tests import programs
from tests.releases.history import NotInHistoryError


def positive(parse: Callable[[str], float]) -> Callable[[str], float]:
    def positive_number(text: str) -> float:
        if not (number := parse(text)) > 0:
            raise ValueError
        return number

    return positive_number


NUMBER = {"type": positive(int), "metavar": "N"}
TIME = {"type": positive(parse_seconds), "metavar": "TIME"}
OPTIONS: dict[str, dict[str, Any]] = {
    "rounds": {**NUMBER, "help": "the samples of each subject"},
    "seconds": {**TIME, "help": "the nominal length of a sample"},
    "count": {**NUMBER, "help": "the size of the load: its runs, orders, forms, starts or kills"},
    "against": {"metavar": "COMMIT", "help": "the version to compare with"},
    "littlehorse": {"metavar": "HOST:PORT,…", "help": "LittleHorse servers on this machine, as the baseline"},
    "pids": {"metavar": "PID,…", "help": "the processes of LittleHorse and Kafka"},
    "warm_up": {**TIME, "help": "the longest warm-up of LittleHorse"},
    "nodes": {**NUMBER, "help": "the nodes of the cluster"},
    "partitions": {**NUMBER, "help": "the partitions of the cluster"},
    "callers": {**NUMBER, "help": "the concurrent connections, which each make --count starts"},
    "lines": {**NUMBER, "help": "the lines of each order"},
    "copied": {**NUMBER, "help": "the multiple of the orders that is backed up and split"},
    "large": {**NUMBER, "help": "the multiple of the orders in the large state"},
    "size": {"type": parse_bytes, "nargs": "+", "help": "the sizes of the states, such as 500MB"},
    "only": {"choices": NAMES, "nargs": "*", "help": "what is measured on each state; without a name it is only built"},
    "absence": {**TIME, "help": "how long a follower is away"},
    "sweep": {**TIME, "help": "how long a split is measured after both partitions serve"},
    "timeout": {**TIME, "help": "a measurement on a state fails after this, and reports what it has"},
    "unlimited": {"action": "store_true", "help": "do not limit memory and reads, which needs root"},
}
"""A part gets the options that it has as parameters. Its signature has their defaults."""


def defaults_of(part: Part) -> dict[str, Any]:
    _, *parameters = inspect.signature(part).parameters.values()
    return {parameter.name: parameter.default for parameter in parameters}


def spelled(option: str, value: object = None) -> str:
    """Returns an option as it is typed."""
    values = value if isinstance(value, tuple) else [value]
    return " ".join([f"--{option.replace('_', '-')}", *map(str, filter(None, values))])


def listing(with_options: bool = False) -> str:
    lines = ["parts (without PART, those with * run):"]
    for name, part in PARTS.items():
        lines.append(f"{'*' if name in DEFAULT else ' '} {name:<13} {inspect.getdoc(part).splitlines()[0]}")
        if with_options and (defaults := defaults_of(part)):
            lines.append(f"{'':<18}{', '.join(starmap(spelled, defaults.items()))}")
    return "\n".join(lines)


def parse(arguments: list[str]) -> argparse.Namespace:
    """Returns `parts` in the catalogue's order, `directory`, `write`, and the `options` that were given."""
    parser = argparse.ArgumentParser(
        usage='make benchmark [PART="NAME …"] [OPTIONS="…"] [WRITE=--write]',
        prog="benchmark",
        epilog=listing(with_options=True),
        formatter_class=argparse.RawDescriptionHelpFormatter,
    )
    parser.add_argument("parts", nargs="*", help=argparse.SUPPRESS)
    parser.add_argument("--write", action="store_true", help="update the tables in docs/performance.md and README.md")
    parser.add_argument("--directory", type=Path, default=ROOT / "build" / "benchmark", help="for data and results")
    for option, description in OPTIONS.items():
        parser.add_argument(spelled(option), default=argparse.SUPPRESS, **description)
    parsed = parser.parse_args(arguments)
    parsed.options = {option: value for option, value in vars(parsed).items() if option in OPTIONS}
    if unknown := [name for name in parsed.parts if name not in PARTS]:
        parser.exit(2, f"benchmark: there is no part {unknown[0]!r}. Choose from these {listing()}\n")
    wanted = parsed.parts or [*DEFAULT, *(["warm-up"] if "littlehorse" in parsed.options else [])]
    parsed.parts = [name for name in PARTS if name in wanted]
    for option in parsed.options:
        if not any(option in defaults_of(PARTS[name]) for name in parsed.parts):
            users = [name for name, part in PARTS.items() if option in defaults_of(part)]
            parser.error(f"{spelled(option)} applies only to these parts: {', '.join(users)}")
    return parsed


def run(session: Session, name: str, options: Mapping[str, Any]) -> None:
    part = PARTS[name]
    session.part = name
    with progress(session.console) as session.progress:
        run_measurement(part(session, **{option: options[option] for option in options.keys() & defaults_of(part)}))


def main(arguments: list[str]) -> int:
    parsed = parse(arguments)
    code = 0
    try:
        for program in programs.install([program for name in parsed.parts for program in PROGRAMS.get(name, ())]):
            programs.require(program)
        session = Session(parsed.directory, Console(), parsed.write)
        session.console.print(session.conditions)
        for name in parsed.parts:
            run(session, name, parsed.options)
        session.console.print(f"Results of each round: {session.results_file}")
        if session.missed:
            print(f"Missed targets: {'; '.join(session.missed)}", file=sys.stderr)
            code = 1
    except* (
        KonikError,
        NotInHistoryError,
        programs.MissingProgram,
        grpc.aio.AioRpcError,
        OSError,
        subprocess.SubprocessError,
    ) as errors:
        for error in errors.exceptions:
            print(
                f"benchmark: {str(error) or repr(error)}", *getattr(error, "__notes__", ()), sep="\n", file=sys.stderr
            )
        code = 2
    return code


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
