"""What the commands of this package share: their arguments, the machines, and a directory for logs."""

import argparse
import asyncio
import logging
import signal
import sys
import tempfile
from collections.abc import Callable, Coroutine, Mapping
from pathlib import Path
from typing import Any, TypeVar

from tests.chaos.machines import FREQUENT_CHECKPOINTS, NODES, Machines
from tests.processes.small_disks import NotPermitted

NOT_PERMITTED = 2
"""The exit code if this machine does not permit the faults."""

Result = TypeVar("Result")


def arguments(about: str) -> argparse.ArgumentParser:
    """Returns a parser with the arguments that every command has."""
    parser = argparse.ArgumentParser(description=about, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--logs", type=Path, help="the directory for the logs of nodes and clients")
    parser.add_argument("--write", action="store_true", help="write the results into docs/reliability.md")
    return parser


def run_on_machines(
    logs: Path | None,
    scenario: Callable[[Machines], Coroutine[Any, Any, Result]],
    settings: Mapping[str, object] = FREQUENT_CHECKPOINTS,
    size: int = len(NODES),
) -> Result:
    """Sets up the machines, runs the scenario, and removes them. Exits if this machine does not permit them."""
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    logs = logs or Path(tempfile.mkdtemp(prefix="konik-logs-"))
    logs.mkdir(parents=True, exist_ok=True)
    logging.basicConfig(filename=logs / "clients.log", format="%(asctime)s %(name)s %(levelname)s %(message)s")
    logging.getLogger("asyncio").addFilter(_is_no_spurious_wakeup)
    print(f"logs will be in {logs}", flush=True)
    try:
        with Machines(logs, settings, size) as machines:
            return asyncio.run(scenario(machines))
    except NotPermitted as refusal:
        print(f"not permitted on this machine: {refusal}", file=sys.stderr)
        sys.exit(NOT_PERMITTED)


def _is_no_spurious_wakeup(record: logging.LogRecord) -> bool:
    """The event loops of several threads share grpcio's poller, and each logs an error when another takes its event."""
    return "PollerCompletionQueue._handle_events" not in record.getMessage()
