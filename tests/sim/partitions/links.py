"""The links between the couriers and the other partitions. They lose, repeat and reorder requests and results."""

from collections.abc import Callable
from typing import TYPE_CHECKING

from konik.cluster.callers.proposer import Done
from konik.statemachine.entry import Result, refused
from konik.statemachine.rejection import Code

if TYPE_CHECKING:
    from tests.sim.partitions.cluster import Partitioned
    from tests.sim.partitions.group import Replica

BAD_LINKS = "links that lose and repeat batches"
"""The name of this background fault."""

_BROKEN = refused(Code.UNAVAILABLE, "the link has broken")


class Links:
    def __init__(self, cluster: "Partitioned", trouble: float) -> None:
        """`trouble` is the probability of each kind of trouble, while the cluster has faults."""
        self._cluster, self._trouble = cluster, trouble

    def send(self, sender: "Replica", partition: int, method: str, request: bytes, done: Done) -> None:
        """See `courier.Send`."""
        cluster, time, is_answered = self._cluster, sender.time, False

        def answer(result: Result) -> None:
            nonlocal is_answered
            if not is_answered:
                is_answered = True
                time.call_soon(lambda: done(result))

        def arrive() -> None:
            if partition < len(cluster.groups):
                cluster.groups[partition].submit_internal(method, request, reply)

        def reply(result: Result) -> None:
            self._travel("receipts", lambda: answer(result))

        cluster.counts["batches"] += 1
        self._travel("batches", arrive)
        if self._occurs("batches repeated"):
            cluster.world.after(cluster.world.between(0, 3.0), arrive)
        if self._occurs("links broken"):
            answer(_BROKEN)

    def _travel(self, what: str, arrive: Callable[[], None]) -> None:
        world = self._cluster.world
        if not self._occurs(f"{what} lost"):
            world.after(world.between(0, 3.0 if self._occurs(f"{what} delayed") else 0.002), arrive)

    def _occurs(self, trouble: str) -> bool:
        occurs = self._cluster.is_faulty and self._cluster.world.chance(self._trouble)
        self._cluster.counts[trouble] += occurs
        return occurs
