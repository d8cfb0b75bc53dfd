"""The parts of `make thorough` and of `make soak`."""

import sys
from enum import Enum
from pathlib import PurePosixPath
from typing import NamedTuple

PYTEST = (sys.executable, "-m", "pytest", "-q", "-rfEs", "--durations=10")
BY_TEST = ("-n", "2", "--dist", "worksteal")
BY_FILE = ("-n", "2", "--dist", "loadfile")
"""For tests whose file shares a cluster between them."""


class Lane(Enum):
    """The parts of a lane run one after the other."""

    ALONE = "runs before the other lanes, because it needs both cores or measures time"
    WAITING = "waits for real processes and timers, and so leaves CPU time unused"
    COMPUTING = "uses that CPU time, at a low priority, so that it cannot cause a timeout"


class Part(NamedTuple):
    name: str
    about: str
    lane: Lane
    command: tuple[str, ...]
    paths: tuple[str, ...] = ()
    """The tests that `command` is given. A path of another part below one of them is left to that part."""


def _make(*arguments: str) -> tuple[str, ...]:
    return ("make", "--no-print-directory", *arguments)


def _thorough(*options: str) -> tuple[str, ...]:
    return (*PYTEST, "-m", "thorough and not soak and not alone", *options)


THOROUGH = (
    Part("gate", "`make test`", Lane.ALONE, _make("test")),
    Part("mutants", "`make mutants`", Lane.ALONE, _make("mutants")),
    Part("chaos", "each kind of fault once", Lane.ALONE, _thorough(), ("tests/chaos",)),
    Part(
        "alone",
        "the tests that need the machine to themselves",
        Lane.ALONE,
        (*PYTEST, "-m", "alone", "tests/processes", "tests/console"),
    ),
    Part(
        "processes",
        "real nodes",
        Lane.WAITING,
        _thorough(*BY_FILE),
        ("tests/processes", "tests/explorer/test_real_cluster.py"),
    ),
    Part("clients", "`make partitioned`", Lane.WAITING, _make("partitioned")),
    Part("releases", "upgrades from each release", Lane.WAITING, _thorough(*BY_FILE), ("tests/releases",)),
    Part(
        "operations",
        "the runbooks, the alerts and the chart",
        Lane.WAITING,
        _thorough(*BY_FILE),
        ("tests/operations", "tests/kubernetes"),
    ),
    # Playwright's event loop conflicts with asyncio tests, so the console needs its own pytest process.
    Part("console", "the console in a browser", Lane.WAITING, _thorough(), ("tests/console",)),
    Part("dependencies", "`make dependencies`", Lane.WAITING, _make("dependencies")),
    Part(
        "integrations",
        "frameworks, PostgreSQL, Kafka and S3",
        Lane.WAITING,
        _thorough("-rs", *BY_FILE),
        ("tests/integrations",),
    ),
    Part("other", "the slow tests that no other part has", Lane.WAITING, _thorough(*BY_FILE), ("tests",)),
    Part("explorer", "the laws of a run in every small history", Lane.COMPUTING, _thorough(), ("tests/explorer",)),
    Part("migrations", "20,000 migrations of random workflows", Lane.COMPUTING, _thorough(), ("tests/migrations",)),
    Part(
        "partitions",
        "100 seeds of the simulation of partitions",
        Lane.COMPUTING,
        _thorough(*BY_TEST),
        ("tests/sim/partitions", "tests/sim/tickets"),
    ),
    Part("simulation", "the seeds of the other simulations", Lane.COMPUTING, _thorough(*BY_TEST), ("tests/sim",)),
    Part(
        "engine",
        "random workflows, costs and Python versions",
        Lane.COMPUTING,
        _thorough(*BY_TEST),
        ("tests/engine", "tests/limits", "tests/workflows", "tests/unit/statemachine"),
    ),
)


def soak(seconds: int) -> tuple[Part, ...]:
    """Returns the parts that are too long for `make thorough`. Those without an end of their own run for `seconds`."""

    def seeds(module: str) -> tuple[str, ...]:
        return (sys.executable, "-m", module, "1000", "1000000", str(seconds))

    return (
        Part("soak-tests", "the tests that are marked `soak`", Lane.ALONE, (*PYTEST, "-m", "soak"), ("tests",)),
        Part("soak-console", "those in a browser", Lane.ALONE, (*PYTEST, "-m", "soak"), ("tests/console",)),
        Part("soak-chaos", "`make chaos`", Lane.ALONE, _make("chaos", f"MINUTES={seconds / 60:g}")),
        Part("soak-raft", "more seeds of the Raft simulation", Lane.COMPUTING, seeds("tests.sim.run_raft")),
        Part("soak-nodes", "more seeds of whole nodes", Lane.COMPUTING, seeds("tests.sim.run_nodes")),
        Part("soak-partitions", "more seeds of partitions", Lane.COMPUTING, seeds("tests.sim.partitions")),
    )


def command_line(part: Part, parts: tuple[Part, ...]) -> tuple[str, ...]:
    """Returns the part's command with its paths, and without the tests that belong to others of `parts`."""
    others = (path for other in parts if other is not part for path in other.paths)
    ignored = (path for path in others if any(PurePosixPath(path).is_relative_to(own) for own in part.paths))
    return (*part.command, *part.paths, *(f"--ignore={path}" for path in ignored))
