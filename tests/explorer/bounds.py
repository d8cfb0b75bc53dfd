"""How much each command explores: `make test` QUICK, `make test-all` also SLOW, and `make fuzz` FRESH.

LARGE takes hours, and is for `make explore`.
"""

from tests.explorer.bulk_jobs import InBulk
from tests.explorer.campaigns import Exhaustive, Repaired, Sampled
from tests.explorer.clusters import (
    Erasing,
    ErasingInTwoPartitions,
    SmallBatches,
    TwoPartitions,
    WithOutages,
    WithOutagesInTwoPartitions,
)
from tests.explorer.delays import Delaying, DelayingInTwoPartitions
from tests.explorer.exchanges import Exchanging
from tests.explorer.failure_holds import Holding, Losing
from tests.explorer.mixed import Mixed
from tests.explorer.permits import Limited, Locking
from tests.explorer.requesters import Requested
from tests.explorer.restarts import Restarting
from tests.explorer.switches import Switched
from tests.explorer.variants import Varied
from tests.explorer.webhooks import ByWebhook
from tests.fuzzing import FIRST_SEED


def _seeds(start, stop):
    """Counts from this run's first seed."""
    return range(FIRST_SEED + start, FIRST_SEED + stop)


def _share(search, one_in):
    """Takes the share of the search's workflows that this run's seed draws."""
    return search._replace(stride=search.stride * one_in, seed=FIRST_SEED)


QUICK = (
    Exhaustive(size=1, depth=2),
    Exhaustive(size=2, depth=2, stride=120),
    Restarting(size=1, depth=2, stride=30),
    Restarting(size=2, depth=1, stride=240),
    Sampled(range(3), walks=4),
    Sampled(range(30, 32), TwoPartitions, walks=4),
    Sampled(range(40, 42), SmallBatches, walks=4),
    Sampled(range(50, 52), Holding, walks=4),
    Sampled(range(50, 52), Losing, walks=4),
    Sampled(range(110, 112), InBulk, walks=4),
    Sampled(range(350, 352), Requested, walks=3),
    Sampled(range(120, 121), Erasing, walks=3),
    Sampled(range(120, 122), ByWebhook, walks=4),
    Repaired(Sampled(range(50, 52), walks=4)),
    Limited(Sampled(range(60, 62), walks=4)),
    Varied(Sampled(range(70, 72), walks=4)),
    Varied(Sampled(range(76, 77), walks=2)),
    Exchanging(Sampled(range(90, 92), walks=4)),
    Mixed(range(2), Holding, size=4, length=14, walks=3),
    Switched(Sampled(range(80, 82), size=4, walks=3)),
    Repaired(Sampled(range(100, 101), Delaying, size=4, walks=3)),
    Repaired(Sampled(range(130, 132), WithOutages, walks=2)),
)

SLOW = (
    Exhaustive(size=1, depth=3),
    Exhaustive(size=2, depth=2, stride=40),
    Sampled(range(3, 8), walks=4),
    Sampled(range(32, 34), TwoPartitions, walks=4),
    Sampled(range(42, 44), SmallBatches, walks=4),
    Sampled(range(52, 54), Holding, walks=4),
    Limited(Sampled(range(62, 64), walks=4)),
)

FRESH = (
    _share(Exhaustive(size=1, depth=4), one_in=4),
    _share(Exhaustive(size=2, depth=3), one_in=20),
    _share(Exhaustive(size=3, depth=3, only_basic=True), one_in=20),
    _share(Exhaustive(size=1, depth=4, cluster=TwoPartitions), one_in=4),
    _share(Restarting(size=2, depth=2, stride=31), one_in=5),
    _share(Restarting(size=1, depth=2, cluster=TwoPartitions, stride=7), one_in=3),
    Sampled(_seeds(100, 200)),
    Sampled(_seeds(200, 250), TwoPartitions),
    Sampled(_seeds(250, 300), SmallBatches),
    Sampled(_seeds(300, 360), Holding),
    Sampled(_seeds(300, 320), Losing),
    Sampled(_seeds(360, 380), InBulk),
    Sampled(_seeds(3500, 3520), Requested),
    Limited(Sampled(_seeds(380, 382), Erasing)),
    Exchanging(Sampled(_seeds(386, 388), ErasingInTwoPartitions)),
    Repaired(Sampled(_seeds(392, 394), Erasing)),
    Sampled(_seeds(3700, 3720), ByWebhook),
    Repaired(Sampled(_seeds(3720, 3730), ByWebhook)),
    Repaired(_share(Exhaustive(size=1, depth=3), one_in=4)),
    Repaired(_share(Exhaustive(size=2, depth=2, only_basic=True), one_in=5)),
    Repaired(Sampled(_seeds(400, 480))),
    Repaired(Sampled(_seeds(480, 500), TwoPartitions)),
    Repaired(Sampled(_seeds(500, 520), SmallBatches)),
    Limited(_share(Exhaustive(size=1, depth=4), one_in=7)),
    Limited(Sampled(_seeds(600, 700))),
    Limited(Sampled(_seeds(700, 750), TwoPartitions)),
    Limited(Sampled(_seeds(750, 770), SmallBatches)),
    Limited(Sampled(_seeds(770, 800), Holding)),
    Repaired(Limited(Sampled(_seeds(800, 850)))),
    Locking(_seeds(0, 40), length=12, walks=5),
    Locking(_seeds(40, 100), Holding, length=12, walks=5),
    Locking(_seeds(100, 110), TwoPartitions, length=12, walks=5),
    Varied(Sampled(_seeds(0, 40))),
    Varied(Sampled(_seeds(40, 60), TwoPartitions)),
    Varied(Sampled(_seeds(60, 80), SmallBatches)),
    Varied(Sampled(_seeds(80, 100), Holding)),
    Repaired(Varied(Sampled(_seeds(100, 120)))),
    Limited(Varied(Sampled(_seeds(120, 135)))),
    Exchanging(Sampled(_seeds(0, 80))),
    Exchanging(Sampled(_seeds(80, 110), TwoPartitions)),
    Exchanging(Sampled(_seeds(110, 130), SmallBatches)),
    Exchanging(Sampled(_seeds(130, 150), Holding)),
    Repaired(Exchanging(Sampled(_seeds(150, 170)))),
    Mixed(_seeds(0, 100), Holding, size=4, length=14, walks=6),
    Switched(_share(Exhaustive(size=1, depth=2), one_in=2)),
    Switched(Sampled(_seeds(900, 940), walks=6)),
    Switched(Sampled(_seeds(940, 950), TwoPartitions, walks=6)),
    Switched(Limited(Sampled(_seeds(950, 965), Holding, walks=6))),
    _share(Exhaustive(size=1, depth=3, cluster=Delaying), one_in=4),
    Repaired(Sampled(_seeds(0, 30), Delaying)),
    Exchanging(Sampled(_seeds(30, 50), DelayingInTwoPartitions)),
    Repaired(Sampled(_seeds(0, 30), WithOutages)),
    Sampled(_seeds(30, 40), WithOutagesInTwoPartitions),
)

LARGE = (
    Exhaustive(size=1, depth=5),
    Exhaustive(size=2, depth=4),
    Exhaustive(size=3, depth=3),
    Exhaustive(size=2, depth=3, cluster=TwoPartitions),
    Exhaustive(size=2, depth=3, cluster=SmallBatches),
    Sampled(_seeds(1_000, 4_000)),
    Sampled(_seeds(4_000, 5_000), TwoPartitions),
    Sampled(_seeds(5_000, 6_000), SmallBatches),
    Repaired(Exhaustive(size=2, depth=3)),
    Repaired(Sampled(_seeds(10_000, 11_000))),
    Varied(Sampled(_seeds(12_000, 13_000))),
)
