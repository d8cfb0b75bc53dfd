"""Migrates runs of random workflows to random edits, and prints the failures. Exits with 1 if there is any.

python -m tests.migrations --cases 20000     what `make thorough ALL=1` checks
python -m tests.migrations --seeds 17 18     one seed
"""

import argparse
import sys

from tests.migrations import campaigns


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--seeds", type=int, nargs=2, metavar=("FIRST", "END"), default=campaigns.SEEDS)
    parser.add_argument("--cases", type=int, help="stop after the seed that reaches this number of cases")
    parser.add_argument("--shrink", type=int, default=1, metavar="COUNT", help="how many failures to shrink and print")
    parser.add_argument("--rule", default="", help="print only the failures whose rule or detail contains this")
    parser.add_argument("--processes", type=int, default=1)
    given = parser.parse_args()
    campaigns.spare_the_collector()
    found = campaigns.run(range(*given.seeds), given.processes, given.cases)
    print(found)
    found.failures = [each for each in found.failures if given.rule in " ".join(each.violation.args)]
    for each in found.kinds()[: given.shrink]:
        print(f"\n{each.shrunk().described()}", flush=True)
    return bool(found.failures)


if __name__ == "__main__":
    sys.exit(main())
