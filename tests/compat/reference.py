"""Records what LittleHorse answers in the scenarios, and writes docs/reference/compatibility.md.

usage: python -m tests.compat.reference [--server HOST:PORT] [feature or scenario ...]

Where LittleHorse 1.2.1 is no model, Konik's own answers are recorded. Without a server only that is done. Read the diff
before you commit it.
"""

import argparse
import sys
import tempfile
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from tests.compat.asking import Server
from tests.compat.catalogue import Scenario, scenarios
from tests.compat.runner import recorded, run_scenario, write_records
from tests.processes.server_processes import Cluster

LAG_SECONDS = 0.25
"""LittleHorse's own definitions may take 200 ms to be seen."""

AT_ONCE = 3
"""A server for people to look at is not flooded."""


def record(chosen: list[Scenario], server: Server) -> int:
    """Writes the scenarios' records, and returns how many scenarios have failed."""
    with ThreadPoolExecutor(AT_ONCE) as pool:
        futures = {scenario: pool.submit(run_scenario, scenario, server) for scenario in chosen}
    failed = 0
    texts = {}
    for scenario, future in futures.items():
        if error := future.exception():
            failed += 1
            print(f"{scenario.name}: {error!r}", file=sys.stderr)
        else:
            texts[scenario.name] = future.result().text
    for feature in {scenario.feature for scenario in chosen}:
        write_records(feature, scenarios(), recorded(feature) | texts)
    return failed


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__.partition("\n")[0])
    parser.add_argument("--server", help="the address of a LittleHorse server")
    parser.add_argument("chosen", nargs="*", help="features or scenarios; by default all")
    given = parser.parse_args()
    chosen = [one for one in scenarios() if not given.chosen or {one.name, one.feature} & set(given.chosen)]
    failed = 0
    if given.server:
        known = [scenario for scenario in chosen if not scenario.own]
        failed += record(known, Server(given.server, LAG_SECONDS))
    if own := [scenario for scenario in chosen if scenario.own]:
        with tempfile.TemporaryDirectory() as directory, Cluster(Path(directory), size=1) as konik:
            failed += record(own, Server(konik.bootstrap().addresses[0]))
    return 1 if failed else 0


if __name__ == "__main__":
    sys.exit(main())
