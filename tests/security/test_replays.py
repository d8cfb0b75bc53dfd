"""Old messages of Raft that come again, over whatever connection and in whatever term: no promise is broken by them.

TLS keeps strangers from it. A node that has been slow for long does it by itself.
"""

from collections import Counter, defaultdict

from konik.cluster.network import Frame
from konik.cluster.raft.messages import Message
from tests.sim.raft_cluster import Cluster

SECONDS = 4.0
REPLAYED = 0.2
"""The probability of an old message after each new one."""


class Replaying(Cluster):
    """One in which every cable remembers what was said."""

    def __init__(self, seed: int) -> None:
        super().__init__(seed)
        self._said = defaultdict[tuple[str, str], list[Frame]](list)

    def _deliver(self, to: str, sender: str, frame: Frame) -> None:
        super()._deliver(to, sender, frame)
        if isinstance(frame, Message) and self.is_faulty:
            said = self._said[sender, to]
            said.append(frame)
            if self.world.chance(REPLAYED):
                self.counts["messages replayed"] += 1
                super()._deliver(to, sender, self.world.random.choice(said))


def test_messages_of_earlier_terms_and_connections_break_no_promise() -> None:
    counts = Counter[str]()
    for seed in range(6):
        cluster = Replaying(seed)
        cluster.live(SECONDS)
        counts += cluster.counts
    assert counts["messages replayed"] > 500 and counts["elections"] > 5, counts
