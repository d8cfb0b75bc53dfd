"""Explores workflows, and prints one shrunk script for each kind of violation. Exits with 1 if there is any.

python -m tests.explorer                     what `make fuzz` explores; --bounds selects another table of bounds.py
python -m tests.explorer --size 2 --depth 4  every workflow of one size
python -m tests.explorer --seeds 100 200     larger workflows, by seed
python -m tests.explorer --replay "Script([Wait()], [Start(), Pause(), Send('a'), Abort()])"
"""

import argparse
import sys

from tests.explorer import (
    bounds,
    bulk_jobs,
    campaigns,
    clusters,
    delays,
    exchanges,
    failure_holds,
    permits,
    requesters,
    scripts,
    switches,
    variants,
    webhooks,
)

CLUSTERS = {each.__name__: each for each in (clusters.OnePartition, clusters.TwoPartitions, clusters.SmallBatches)}
CLUSTERS |= {each.__name__: each for each in (failure_holds.Holding, delays.Delaying, delays.DelayingInTwoPartitions)}
CLUSTERS["Losing"] = failure_holds.Losing
CLUSTERS["InBulk"] = bulk_jobs.InBulk
CLUSTERS["Requested"] = requesters.Requested
CLUSTERS |= {each.__name__: each for each in (clusters.Erasing, clusters.ErasingInTwoPartitions)}
CLUSTERS |= {each.__name__: each for each in (clusters.WithOutages, clusters.WithOutagesInTwoPartitions)}
CLUSTERS["ByWebhook"] = webhooks.ByWebhook


def _arguments():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    chosen = parser.add_mutually_exclusive_group()
    chosen.add_argument("--bounds", choices=("quick", "slow", "fresh", "large"), default="fresh")
    chosen.add_argument("--size", type=int, help="the number of constructs")
    chosen.add_argument("--seeds", type=int, nargs=2, metavar=("FIRST", "END"))
    chosen.add_argument("--replay", metavar="SCRIPT")
    parser.add_argument("--depth", type=int, default=3, help="with --size: the number of stimuli")
    parser.add_argument("--stride", type=int, default=1, help="with --size: explore only one workflow in n")
    parser.add_argument("--basic", action="store_true", help="with --size: only basic constructs and stimuli")
    parser.add_argument("--cluster", choices=CLUSTERS, default="OnePartition", help="with --size or --seeds")
    parser.add_argument("--repairs", action="store_true", help="with --size or --seeds: also migrate, set and rewind")
    parser.add_argument("--switches", action="store_true", help="in place of --repairs: also deploy from now on")
    parser.add_argument("--limits", action="store_true", help="with --size or --seeds: add locks and limited tasks")
    parser.add_argument("--variants", action="store_true", help="with --size or --seeds: add those of variants.py")
    parser.add_argument("--exchanges", action="store_true", help="with --size or --seeds: add those of exchanges.py")
    parser.add_argument("--rule", default="", help="print only the violations of rules whose names contain this")
    parser.add_argument("--processes", type=int, default=2)
    return parser.parse_args()


def _parts(given):
    if given.size:
        return [campaigns.Exhaustive(given.size, given.depth, CLUSTERS[given.cluster], given.stride, given.basic)]
    if given.seeds:
        return [campaigns.Sampled(range(*given.seeds), CLUSTERS[given.cluster])]
    return getattr(bounds, given.bounds.upper())


def main():
    given = _arguments()
    if given.replay:
        script = scripts.parse(given.replay)
        print(script.described())
        return bool(script.replay()[1])
    parts = [variants.Varied(each) if given.variants else each for each in _parts(given)]
    parts = [exchanges.Exchanging(each) if given.exchanges else each for each in parts]
    parts = [permits.Limited(each) if given.limits else each for each in parts]
    parts = [campaigns.Repaired(each) if given.repairs else each for each in parts]
    parts = [switches.Switched(each) if given.switches else each for each in parts]
    found = campaigns.run(parts, given.processes).of_rules(lambda rule: given.rule in rule)
    for rule, script in found.kinds():
        print(f"\n{rule}\n{script.described()}", flush=True)
    return bool(found.failures)


if __name__ == "__main__":
    sys.exit(main())
