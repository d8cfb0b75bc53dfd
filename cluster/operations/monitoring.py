"""The health, readiness and measurements of a node, combined from its replicas."""

import asyncio
from typing import Final, NamedTuple

from konik.api.pb.cluster_pb2 import HealthReport
from konik.cluster.config import Config
from konik.cluster.operations import requests
from konik.cluster.operations.health import kinds, presence
from konik.cluster.operations.health.checker import Checker
from konik.cluster.operations.health.facts import Surveyor
from konik.cluster.operations.replica import READY_SECONDS_MAX
from konik.cluster.operations.requests import ask_held, held_replicas
from konik.cluster.partitions.interface import Partitions
from konik.cluster.replica.metrics import Measurements
from konik.statemachine.rejection import Rejection

ANSWER_SECONDS_MAX: Final = 0.5
"""How long a probe waits for a replica's process. A frozen replica must not fail the liveness probe of its node."""

SCRAPE_SECONDS_MAX: Final = 3.0
"""How long a scrape waits for a replica's process. Prometheus gives up after 10 s by default."""

HEALTH_SECONDS_MAX: Final = 1.0
"""How long a scrape waits for the health check, before it exports the previous result."""

START_POLL_SECONDS: Final = 0.2


class Readiness(NamedTuple):
    """Whether a node should get calls, and why some of its replicas cannot answer them."""

    ready: bool
    reasons: list[str]


class Monitoring:
    """Answers probes and scrapes. It never waits long for another node."""

    def __init__(self, partitions: Partitions, config: Config, health: Checker | None = None) -> None:
        """`health` is the checker of the admin service, if the two share one."""
        self._partitions, self.config = partitions, config
        self._health = health or Checker(Surveyor(partitions, config).survey, config)
        self._has_caught_up = False
        """Whether all of the node's replicas have been ready at once since this process started."""

    @property
    def partition_count(self) -> int:
        return len(self._partitions.routing.partitions)

    async def measurements(self) -> dict[int, Measurements | None]:
        """Returns the measurements of each replica by partition, or None if its process does not answer."""
        answers = await self._ask(requests.MEASUREMENTS, SCRAPE_SECONDS_MAX)
        return {
            number: None if isinstance(answer, Rejection) else Measurements.unpack(answer)
            for number, answer in answers.items()
        }

    async def health(self) -> HealthReport | None:
        """Returns the cluster's problems, or None while the first check for a while is still running."""
        return await self._health.recent(HEALTH_SECONDS_MAX)

    async def troubles(self) -> list[str]:
        """Describes the replicas that cannot write to their disk, or whose process does not answer."""
        return self._problems(await self._ask(requests.TROUBLE, ANSWER_SECONDS_MAX))

    async def readiness(self) -> Readiness:
        """A node becomes ready when all of its replicas have caught up, and stays ready while any of them is current.

        The first condition makes a rolling restart wait before it stops the next node. The second keeps a partition
        without a leader from taking every node out of the load balancer, and with them the healthy partitions.
        A node that is cut off from a partition is not ready, if another node can take all of its calls.
        """
        answers = await self._ask(requests.READINESS, READY_SECONDS_MAX + ANSWER_SECONDS_MAX)
        reasons = self._problems(answers)
        if not self._has_caught_up:
            # Partition 0 may have caught up while it was asked, and with it the table that names the other replicas.
            held = (replica.number for replica in held_replicas(self._partitions, self.config.node))
            reasons += [f"partition {number}: it is new on this node" for number in held if number not in answers]
            self._has_caught_up = not reasons
        is_ready = self._has_caught_up and len(reasons) < len(answers)
        if not is_ready:
            return Readiness(False, reasons)
        unserved = {number for number in self._partitions.routing.partitions if not self._partitions.is_serving(number)}
        reasons += [
            f"partition {number}: no replica with a leader can be reached" for number in sorted(unserved - set(answers))
        ]
        if unserved and (better := await self._better_node(unserved)):
            return Readiness(False, [*reasons, f"this node is cut off from partitions that {better} reaches"])
        return Readiness(True, reasons)

    async def _better_node(self, unserved: set[int]) -> str | None:
        """Returns a node that reaches all partitions that this one does, and one that this one is cut off from.

        The nodes that reach the most partitions have no such node, so the load balancer never loses all of them.
        """
        report, me = await self._health.recent(0), self.config.node
        if report is None:
            return None
        cuts = (each for each in report.problems if each.kind == kinds.GATEWAY_CUT_OFF.name and me in each.nodes)
        if unserved.isdisjoint(each.partition for each in cuts):
            return None
        others = self._health.unserved.items()
        return next(
            (node for node, theirs in others if theirs < unserved and node not in (me, *report.restarting)), None
        )

    async def until_caught_up(self) -> None:
        """Checks the readiness until the node is first ready, so that this does not depend on being probed."""
        while not (await self.readiness()).ready:
            await asyncio.sleep(START_POLL_SECONDS)

    async def run(self, *, is_own_process: bool) -> None:
        """Announces the node when it is ready. A gateway in its own process then keeps showing that it runs."""
        await self.until_caught_up()
        await presence.announce_ready(self._partitions, self.config.node)
        if is_own_process:
            await presence.keep_pulsing(self._partitions, self.config.node)

    async def _ask(self, name: str, seconds: float) -> dict[int, bytes | Rejection]:
        return await ask_held(self._partitions, self.config.node, name, seconds=seconds)

    def _problems(self, answers: dict[int, bytes | Rejection]) -> list[str]:
        """Describes the replicas that have reported a problem or have not answered."""
        problems = []
        for number, answer in answers.items():
            if text := ("its process does not answer" if isinstance(answer, Rejection) else answer.decode()):
                problems.append(text if self.partition_count == 1 else f"partition {number}: {text}")
        return problems
