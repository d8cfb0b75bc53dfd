"""Migrates runs of random workflows to random edits, and prints the failures. Exits with 1 if there is any.

python -m tests.migrations --cases 50000 --processes 2                  fresh seeds
python -m tests.migrations --seed 17 --rule TIMER --script case.py      shrinks a failure, and writes it as a program
"""

import argparse
import random
import sys
from pathlib import Path

from tests.migrations import campaigns, edits


def main(run=campaigns.run, kinds=edits.KINDS, usage=__doc__):
    parser = argparse.ArgumentParser(description=usage, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument(
        "--seed", type=int, default=random.randrange(10**6), help="the first seed; by default a fresh one"
    )
    parser.add_argument("--cases", type=int, default=1, help="stop after the seed that reaches this number of cases")
    parser.add_argument("--edit", choices=kinds, metavar="NAME", help="make only this kind of edit")
    parser.add_argument("--rule", help="print a failure of each cause whose rule, details or edits contain this")
    parser.add_argument("--script", type=Path, help="shrink the first of those, and write it to this file")
    parser.add_argument("--processes", type=int, default=1)
    given = parser.parse_args()
    campaigns.prepare_process()
    print(f"first seed: {given.seed}", flush=True)
    found = run(range(given.seed, given.seed + given.cases), given.processes, given.cases, given.edit)
    if given.rule is None:
        print(found)
    found.failures = [it for it in found.failures if (given.rule or "") in " ".join([*it.violation.args, it.edits])]
    shown = [failures[0] for failures in found.causes().values()]
    if given.script and shown:
        shown = [shown[0].shrunk()]
        given.script.write_text(shown[0].script())
    for each in shown if given.script or given.rule is not None else ():
        print(f"\n{each.described()}")
    return bool(found.failures)


if __name__ == "__main__":
    sys.exit(main())
