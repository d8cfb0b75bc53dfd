"""Compares random workflows with plain Python: `python -m tests.workflows.generated --count 100000`."""

import argparse
import logging
import os
import sys
from multiprocessing import Pool

from rich.progress import track

from tests.workflows.generated import branches, comparison, operations

KINDS = {
    "workflows": comparison.difference,
    "operations": operations.difference,
    "arguments": branches.argument_difference,
    "aliases": branches.alias_difference,
}


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--kind", choices=KINDS, default="workflows")
    parser.add_argument("--first", type=int, default=1)
    parser.add_argument("--count", type=int, default=1000)
    parser.add_argument("--processes", type=int, default=os.cpu_count())
    arguments = parser.parse_args()
    seeds = range(arguments.first, arguments.first + arguments.count)
    with Pool(arguments.processes, logging.disable, maxtasksperchild=100) as pool:  # tasks fail on purpose
        results = track(pool.imap(KINDS[arguments.kind], seeds, 10), "comparing", len(seeds))
        differences = [print(found, flush=True) for found in results if found]
    print(f"{len(seeds) - len(differences)} of {len(seeds)} workflows do what Python does")
    sys.exit(bool(differences))


if __name__ == "__main__":
    main()
