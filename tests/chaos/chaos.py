"""Disturbs three real nodes with real clients for as long as it is told, and says what that cost.

usage: python -m tests.chaos.chaos --minutes 5 [--seed N] [--faults PATTERN]
       [--partitions N] [--splits N] [--logs DIRECTORY] [--write]

Each kind of fault comes once before any comes again; the seed decides on order and details. It ends, with exit code 1,
at the first round in which anything was lost, happened twice, or is strange otherwise; with 2 if this machine does not
permit it.
"""

import re
import secrets
import sys
import time
from collections.abc import Iterator, Sequence
from functools import partial
from itertools import islice
from random import Random

from tests.chaos import report
from tests.chaos.command_line import arguments, disturb
from tests.chaos.faults import FAULTS, ClockStep, Fault, permitted
from tests.chaos.machines import HASTY, Machines
from tests.chaos.rounds import Round, Rounds

LETTERS_MAX = 2_000
"""Of one finding that are printed."""


def main() -> int:
    parser = arguments(__doc__)
    parser.add_argument("--minutes", type=float, default=5.0)
    parser.add_argument("--seed", type=int, default=secrets.randbelow(1 << 32))
    parser.add_argument("--faults", default="", help="a regular expression: only kinds whose name it is found in")
    parser.add_argument("--partitions", type=int, default=1, help="how many the cluster starts with")
    parser.add_argument("--splits", type=int, default=0, help="how many of the first faults strike during a split")
    given = parser.parse_args()
    is_partitioned = given.partitions > 1 or given.splits > 0
    if is_partitioned and given.write:
        parser.error("the table in the docs is that of one partition")
    kinds = [kind for kind in permitted() if re.search(given.faults, kind.name)]
    if is_partitioned:
        kinds = [kind for kind in kinds if kind is not ClockStep]  # It does not reach the partitions' processes.
    print(f"seed {given.seed}; {len(kinds)} kinds of faults", flush=True)
    for kind in FAULTS:
        if not kind.is_permitted():
            print(f"left out, not permitted on this machine: {kind.name}", flush=True)
    story = partial(_story, kinds=kinds, seed=given.seed, seconds=60.0 * given.minutes, splits=given.splits)
    rounds = disturb(given.logs, story, HASTY | {"partitions": given.partitions} if is_partitioned else HASTY)
    acknowledged = sum(round.acknowledged for round in rounds)
    summary = f"{len(rounds)} rounds in {given.minutes:g} minutes from seed {given.seed}; {acknowledged} commands"
    table = [f"{summary} were acknowledged.", "", *report.disasters(rounds, [k.name for k in FAULTS])]
    print("\n".join(table))
    if given.write:
        report.write("make chaos", table)
    return 1 if any(round.findings for round in rounds) else 0


async def _story(
    machines: Machines, kinds: Sequence[type[Fault]], seed: int, seconds: float, splits: int
) -> list[Round]:
    told, until = list[Round](), time.monotonic() + seconds
    turns = _in_turns(kinds, Random(seed))
    # An audit drives every partition to a new state checksum, so it covers as many faults as there are partitions.
    faults = machines.partitions
    async with Rounds(machines, seed) as rounds:
        while time.monotonic() < until and not (told and told[-1].findings):
            told.append(await rounds.round(*islice(turns, faults), splits=splits - faults * len(told)))
            print(f"{time.strftime('%H:%M:%S')} #{len(told)} {told[-1]}", flush=True)
            for finding in told[-1].findings:
                print(f"    {finding[:LETTERS_MAX]}", flush=True)
    return told


def _in_turns(kinds: Sequence[type[Fault]], chance: Random) -> Iterator[type[Fault]]:
    while True:
        yield from chance.sample(kinds, len(kinds))


if __name__ == "__main__":
    sys.exit(main())
