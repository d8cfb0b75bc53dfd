"""Gives real workers a bad day, and checks the ledger that their functions write.

Twenty tasks have uneven backlogs. Workers are killed, frozen, cut off and replaced, and the leader dies. The seed
decides the load and the faults, but not how they interleave. The exit code is 1 if a check fails, and 2 if this
machine does not permit the faults.
"""

import argparse
import asyncio
import secrets
import signal
import sys
import tempfile
from pathlib import Path

from tests.chaos.bad_day.checks import CHECKS, violations
from tests.chaos.bad_day.day import MODES, Day, Plan
from tests.chaos.bad_day.history import History
from tests.chaos.bad_day.ledger import Ledger
from tests.chaos.command_line import NOT_PERMITTED
from tests.processes.small_disks import NotPermitted

PRINTED_MAX = 8


def main() -> int:
    parser = argparse.ArgumentParser(prog=f"python -m {__package__}", description=__doc__)
    parser.add_argument("--minutes", type=float, default=10.0)
    parser.add_argument("--mode", choices=MODES, default="processes")
    parser.add_argument("--partitions", type=int, default=1)
    parser.add_argument("--seed", type=int, default=secrets.randbelow(1 << 32))
    parser.add_argument("--nginx", action="store_true", help="connect the workers through deploy/nginx/grpc.conf")
    parser.add_argument("--ledger", type=Path, help="only check the ledger of an earlier day")
    given = parser.parse_args()
    if given.ledger:
        return _report(History(Ledger(given.ledger).read()))
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    directory = Path(tempfile.mkdtemp(prefix="konik-bad-day-"))
    print(f"seed {given.seed}; the ledger and the logs will be in {directory}", flush=True)
    plan = Plan(60 * given.minutes, given.mode, given.seed, given.partitions, given.nginx)
    try:
        with Day(plan, directory) as day:
            history = asyncio.run(day.run())
    except NotPermitted as refusal:
        print(f"not permitted on this machine: {refusal}", file=sys.stderr)
        return NOT_PERMITTED
    return _report(history)


def _report(history: History) -> int:
    print(history)
    found = violations(history)
    for number, check in enumerate(CHECKS, 1):
        print(f"{number}. {check.__doc__} Violations: {len(found.get(number, []))}")
        for violation in found.get(number, [])[:PRINTED_MAX]:
            print(f"    {violation}")
    return 1 if found else 0


if __name__ == "__main__":
    sys.exit(main())
