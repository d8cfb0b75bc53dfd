"""The health, readiness and measurements of a node, combined from its replicas.

A count of backlogs that takes over 0.1 s continues in the next scrape, and `KonikBacklogMetricsOld` watches its age.
Shortly after a split, `konik_changes_waiting` is an estimate.
"""

import asyncio
from collections.abc import Callable
from time import monotonic
from typing import Final, NamedTuple

from konik.api.pb.cluster_pb2 import HealthReport
from konik.cluster.config import Config
from konik.cluster.operations import requests
from konik.cluster.operations.health import presence
from konik.cluster.operations.health.checker import Checker
from konik.cluster.operations.health.facts import Surveyor
from konik.cluster.operations.outages import OWN_REPLICAS, Outages
from konik.cluster.operations.replica import READY_SECONDS_MAX
from konik.cluster.operations.requests import ask_held, held_replicas
from konik.cluster.partitions.interface import Partitions
from konik.cluster.replica.metrics import Measurements
from konik.statemachine.rejection import Rejection
from konik.statemachine.topology.routing import DEFINITIONS

ANSWER_SECONDS_MAX: Final = 0.5
"""How long a probe waits for a replica's process. A frozen replica must not fail the liveness probe of its node."""

SCRAPE_SECONDS_MAX: Final = 3.0
"""How long a scrape waits for a replica's process. Prometheus gives up after 10 s by default."""

HEALTH_SECONDS_MAX: Final = 1.0
"""How long a scrape waits for the health check, before it exports the previous result."""

POLL_SECONDS: Final = 1.0
URGENT_POLL_SECONDS: Final = 0.2
"""The pause between two checks of the readiness: while all is well, and during a start or an outage."""


class Readiness(NamedTuple):
    """Whether a node should get calls, and why some of its replicas cannot answer them."""

    ready: bool
    reasons: list[str]


class Monitoring:
    """Answers probes and scrapes. It never waits long for another node."""

    def __init__(
        self,
        partitions: Partitions,
        config: Config,
        health: Checker | None = None,
        now: Callable[[], float] = monotonic,
    ) -> None:
        """`health` is the checker of the admin service, if the two share one."""
        self._partitions, self.config = partitions, config
        surveyor = Surveyor(partitions, config)
        self._health = health or Checker(surveyor.survey, config)
        self._outages = Outages(config, surveyor.ask_node, now)
        self._caught_up = asyncio.Event()
        """Set when all of the node's replicas have been ready at once since this process started."""
        self._is_stopping = False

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
        """A node becomes ready when all of its replicas have caught up, so that a rolling restart waits for them.

        It stays ready until it can serve nothing, or another node can serve more; see `outages.py`.
        """
        answers = await self._ask(requests.READINESS, READY_SECONDS_MAX + ANSWER_SECONDS_MAX)
        if self._is_stopping:
            return Readiness(False, ["stopping"])
        partitions, reasons = self._partitions, self._problems(answers)
        if not self._caught_up.is_set():
            # Partition 0 may have caught up while it was asked, and with it the table that names the other replicas.
            held = (replica.number for replica in held_replicas(partitions, self.config.node))
            reasons += [f"partition {number}: it is new on this node" for number in held if number not in answers]
            if reasons:
                return Readiness(False, reasons)
            self._caught_up.set()
        unserved = [number for number in partitions.routing.partitions if not partitions.is_serving(number)]
        is_any_current = len(reasons) < len(answers)
        self._outages.observe(unserved if is_any_current else [OWN_REPLICAS, *unserved], partitions.nodes(DEFINITIONS))
        elsewhere = (number for number in unserved if number not in answers)
        reasons += [f"partition {number}: no replica with a leader can be reached" for number in elsewhere]
        if better := self._outages.better_node():
            return Readiness(False, [*reasons, f"this node is cut off or behind, and {better} is not"])
        return Readiness(not self._outages.lasting >= {OWN_REPLICAS, *partitions.routing.partitions}, reasons)

    async def watch(self) -> None:
        """Checks the readiness until it is cancelled, so that the verdict does not depend on how often it is probed."""
        try:
            while True:
                await asyncio.sleep(URGENT_POLL_SECONDS if (await self.readiness()).reasons else POLL_SECONDS)
        finally:
            self._outages.close()

    def on_stop(self) -> None:
        self._is_stopping = True

    async def run(self, *, is_own_process: bool) -> None:
        """Announces the node when it is ready. A gateway in its own process then keeps showing that it runs."""
        await self._caught_up.wait()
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
