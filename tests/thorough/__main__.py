"""Runs the slow checks as named parts, and prints one table.

A part that has passed on this commit is skipped, if the working tree is clean. The parts' output is in .thorough/.
"""

import argparse
import sys
import time
from pathlib import Path

from tests.thorough.parts import THOROUGH, soak
from tests.thorough.runner import Runner, duration

ROOT = Path(__file__).parents[2]
INTERRUPTED = 130


def main() -> int:
    parser = argparse.ArgumentParser(prog="python -m tests.thorough", description=__doc__)
    parser.add_argument("names", nargs="*", metavar="PART", help="the parts to run; by default all")
    parser.add_argument("--again", action="store_true", help="also run the parts that have passed on this commit")
    parser.add_argument("--soak", type=int, metavar="SECONDS", help="run the soak's parts instead, each for this long")
    parser.add_argument("--list", action="store_true", help="list the parts")
    arguments = parser.parse_args()
    parts = THOROUGH if arguments.soak is None else soak(arguments.soak)
    names = [part.name for part in parts]
    if unknown := [name for name in arguments.names if name not in names]:
        parser.error(f"there is no part {unknown[0]!r}; the parts are {', '.join(names)}")
    if arguments.list:
        print(*(f"{part.name:16} {part.about}" for part in parts), sep="\n")
        return 0
    runner, started = Runner(ROOT, parts, skips_passed=not arguments.again and arguments.soak is None), time.monotonic()
    try:
        return 0 if runner.run([part for part in parts if part.name in (arguments.names or names)]) else 1
    except KeyboardInterrupt:
        return INTERRUPTED
    finally:
        print(f"\n{runner.table()}\n\nThis run took {duration(time.monotonic() - started)}; some parts overlap.")


if __name__ == "__main__":
    sys.exit(main())
