"""How much `make test`, `make thorough` and `make soak` explore."""

from tests.explorer.campaigns import Exhaustive, Repaired, Sampled
from tests.explorer.clusters import SmallBatches, TwoPartitions
from tests.explorer.failure_holds import Holding
from tests.explorer.permits import Limited
from tests.explorer.variants import Varied

GATE = (
    Exhaustive(size=1, depth=3),
    Exhaustive(size=2, depth=2, stride=11),
    Sampled(range(20)),
    Sampled(range(30, 40), TwoPartitions),
    Sampled(range(40, 50), SmallBatches),
    Sampled(range(50, 60), Holding),
    Repaired(Sampled(range(50, 53))),
    Limited(Sampled(range(60, 66))),
    Varied(Sampled(range(70, 72))),
)

THOROUGH = (
    Exhaustive(size=1, depth=4),
    Exhaustive(size=2, depth=3),
    Exhaustive(size=3, depth=3, only_basic=True),
    Exhaustive(size=1, depth=4, cluster=TwoPartitions),
    Sampled(range(100, 200)),
    Sampled(range(200, 250), TwoPartitions),
    Sampled(range(250, 300), SmallBatches),
    Sampled(range(300, 360), Holding),
    Repaired(Exhaustive(size=1, depth=3)),
    Repaired(Exhaustive(size=2, depth=2, only_basic=True)),
    Repaired(Sampled(range(400, 480))),
    Repaired(Sampled(range(480, 500), TwoPartitions)),
    Repaired(Sampled(range(500, 520), SmallBatches)),
    Limited(Exhaustive(size=1, depth=4)),
    Limited(Sampled(range(600, 700))),
    Limited(Sampled(range(700, 750), TwoPartitions)),
    Limited(Sampled(range(750, 770), SmallBatches)),
    Limited(Sampled(range(770, 800), Holding)),
    Repaired(Limited(Sampled(range(800, 850)))),
    Varied(Sampled(range(40))),
    Varied(Sampled(range(40, 60), TwoPartitions)),
    Varied(Sampled(range(60, 80), SmallBatches)),
    Varied(Sampled(range(80, 100), Holding)),
    Repaired(Varied(Sampled(range(100, 120)))),
    Limited(Varied(Sampled(range(120, 135)))),
)

SOAK = (
    Exhaustive(size=1, depth=5),
    Exhaustive(size=2, depth=4),
    Exhaustive(size=3, depth=3),
    Exhaustive(size=2, depth=3, cluster=TwoPartitions),
    Exhaustive(size=2, depth=3, cluster=SmallBatches),
    Sampled(range(1_000, 4_000)),
    Sampled(range(4_000, 5_000), TwoPartitions),
    Sampled(range(5_000, 6_000), SmallBatches),
    Repaired(Exhaustive(size=2, depth=3)),
    Repaired(Sampled(range(10_000, 11_000))),
    Varied(Sampled(range(12_000, 13_000))),
)
