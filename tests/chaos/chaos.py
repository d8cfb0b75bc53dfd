"""Injects faults into real nodes with real clients, and reports their effects.

usage: python -m tests.chaos.chaos --minutes 5 [--seed N] [--faults PATTERN]
       [--nodes N] [--partitions N] [--splits N] [--logs DIRECTORY] [--write]

Each kind of fault occurs once before any is repeated, and the seed decides their order and details. With --minutes 0,
each occurs exactly once. A last round has the planned operations: a rolling restart, moves and a split. The exit code
is 1 after the first round with a violation, and 2 if this machine does not permit the faults.
"""

import re
import secrets
import sys
import time
from collections.abc import Iterator, Sequence
from functools import partial
from itertools import islice
from math import inf
from random import Random

from tests.chaos import report
from tests.chaos.command_line import arguments, run_on_machines
from tests.chaos.faults import FAULTS, Fault, permitted
from tests.chaos.machines import FREQUENT_CHECKPOINTS, NODES, NODES_MAX, Machines
from tests.chaos.operations import planned
from tests.chaos.rounds import Round, Rounds

PRINTED_CHARACTERS_MAX = 2_000
"""The number of characters that are printed of each violation."""


def main() -> int:
    parser = arguments(__doc__)
    parser.add_argument("--minutes", type=float, default=5.0)
    parser.add_argument("--seed", type=int, default=secrets.randbelow(1 << 32))
    parser.add_argument("--faults", default="", help="only the kinds whose name matches this regular expression")
    parser.add_argument("--nodes", type=int, default=len(NODES), choices=range(len(NODES), NODES_MAX + 1))
    parser.add_argument("--partitions", type=int, default=1, help="the initial number of partitions")
    parser.add_argument("--splits", type=int, default=0, help="how many of the first faults occur during a split")
    given = parser.parse_args()
    is_partitioned = given.partitions > 1 or given.splits > 0
    if given.write and (is_partitioned or given.nodes != len(NODES)):
        parser.error("the table in the docs is that of one partition on three nodes")
    kinds = [kind for kind in permitted() if re.search(given.faults, kind.name)]
    print(f"seed {given.seed}; {len(kinds)} kinds of faults", flush=True)
    for kind in FAULTS:
        if not kind.is_permitted():
            print(f"left out, not permitted on this machine: {kind.name}", flush=True)
    scenario = partial(_run_rounds, kinds=kinds, seed=given.seed, seconds=60.0 * given.minutes, splits=given.splits)
    rounds = run_on_machines(
        given.logs,
        scenario,
        FREQUENT_CHECKPOINTS | {"partitions": given.partitions} if is_partitioned else FREQUENT_CHECKPOINTS,
        given.nodes,
    )
    acknowledged = sum(round.acknowledged for round in rounds)
    summary = f"{len(rounds)} rounds in {given.minutes:g} minutes from seed {given.seed}; {acknowledged} commands"
    table = [f"{summary} were acknowledged.", "", *report.fault_table(rounds, [k.name for k in FAULTS])]
    print("\n".join(table))
    if given.write:
        report.write("make chaos", [report.fault_summary(rounds)])
    return 1 if any(round.violations for round in rounds) else 0


async def _run_rounds(
    machines: Machines, kinds: Sequence[type[Fault]], seed: int, seconds: float, splits: int
) -> list[Round]:
    results, until = list[Round](), time.monotonic() + seconds
    turns = _shuffled_forever(kinds, Random(seed))
    if not seconds:
        turns, until = islice(turns, len(kinds)), inf
    # An audit drives every partition to a new state checksum, so it covers as many faults as there are partitions.
    faults = machines.partitions
    async with Rounds(machines, seed) as rounds:
        while time.monotonic() < until and (drawn := list(islice(turns, faults))):
            results.append(await rounds.round(*drawn, splits=splits - faults * len(results)))
            _print_last(results)
            if results[-1].violations:
                return results
        results.append(await rounds.round(*planned(machines)))
        _print_last(results)
    return results


def _print_last(results: Sequence[Round]) -> None:
    print(f"{time.strftime('%H:%M:%S')} #{len(results)} {results[-1]}", flush=True)
    for violation in results[-1].violations:
        print(f"    {violation[:PRINTED_CHARACTERS_MAX]}", flush=True)


def _shuffled_forever(kinds: Sequence[type[Fault]], rng: Random) -> Iterator[type[Fault]]:
    while True:
        yield from rng.sample(kinds, len(kinds))


if __name__ == "__main__":
    sys.exit(main())
