"""The faults of a simulated cluster. Each has a number and can be left out, so that a failure can be reduced.

Each fault has its own random number generator, so leaving one out does not change the others. Background faults can
occur at any time, and have a name instead of a number.
"""

from collections.abc import Callable, Container
from functools import partial
from random import Random
from typing import TYPE_CHECKING, NamedTuple

from tests.sim.corruption import BAD_DISKS

if TYPE_CHECKING:
    from tests.sim.node import Node
    from tests.sim.nodes import Nodes

BROKEN_CONNECTIONS, SLOW_SYNCS, DELAYED_FRAMES, SLOW_SNAPSHOTS, _ = BACKGROUND_FAULTS = (
    "broken connections",
    "stalled syncs",
    "delayed frames",
    "slow snapshots",
    BAD_DISKS,
)

Cause = int | str
"""The number of a fault, or the name of a background fault."""


class Fault(NamedTuple):
    number: int
    time: float
    who: str
    what: str

    def __str__(self) -> str:
        return f"{self.time * 1000:12.3f} ms  {self.who:4} {self.what} (fault {self.number})"


class Faults:
    """Injects a fault about every `every` seconds, for as long as the cluster is faulty."""

    def __init__(self, cluster: "Nodes", seed: int, every: float, left_out: Container[Cause]) -> None:
        self._cluster, self._seed, self._every, self._left_out = cluster, seed, every, left_out
        self.number = 0
        """The number of the latest fault."""
        self.happened: list[Fault] = []

    def begin(self) -> None:
        self._cluster.world.after(self._every, self._next)

    def _next(self) -> None:
        cluster = self._cluster
        if not cluster.is_faulty:
            return
        self.number += 1
        rng = Random(f"{self._seed}/{self.number}")
        if self.number not in self._left_out:
            self._inject(rng)
        cluster.world.after(2 * rng.random() * self._every, self._next)

    def _inject(self, rng: Random) -> None:
        cluster, leaders = self._cluster, self._cluster.leaders()
        node = rng.choice(leaders if leaders and rng.random() < 0.4 else cluster.nodes)
        (kind,) = rng.choices(list(FAULTS), list(FAULTS.values()))
        what = kind(cluster, node, rng)
        if what is not None:
            self.happened.append(Fault(self.number, cluster.world.now, node.name, what))
            cluster.world.note(node.name, "fault", self.number, what)


def _crash(cluster: "Nodes", node: "Node", rng: Random) -> str | None:
    if node.services is None:
        return None
    seconds = rng.choice((0.01, 0.3, 2.0, 8.0)) * rng.random()
    cluster.crash(node, seconds)
    return f"crashes for {seconds:.3f} s"


def _crash_all(cluster: "Nodes", node: "Node", rng: Random) -> str | None:
    crashed = [f"{each.name} {_crash(cluster, each, rng)}" for each in cluster.nodes if each.services is not None]
    return f"and all others crash: {', '.join(crashed)}" if crashed else None


def _lose_disk(cluster: "Nodes", node: "Node", rng: Random) -> str | None:
    if not cluster.may_lose_a_disk() or node.disk.is_corrupted or node in cluster.joining:
        return None
    seconds = rng.choice((0.1, 1.0, 3.0)) * rng.random()
    cluster.lose_disk(node, rng.randbytes(16), seconds)
    return f"loses its disk, and comes back with an empty one {seconds:.3f} s later"


def _remove(cluster: "Nodes", node: "Node", rng: Random) -> str | None:
    if not cluster.may_lose_a_disk() or node.disk.is_corrupted or node in cluster.joining:
        return None
    seconds = rng.choice((0.1, 1.0, 3.0)) * rng.random()
    cluster.remove(node, rng.randbytes(16), seconds)
    return f"is removed, and comes back with an empty disk {seconds:.3f} s later"


def _isolate(cluster: "Nodes", node: "Node", rng: Random) -> str:
    others = [name for name in cluster.names if name != node.name]
    crossing = [(node.name, other) for other in others] + [(other, node.name) for other in others]
    seconds = _duration(rng)
    cluster.network.block(crossing, seconds)
    return f"is cut off for {seconds:.3f} s"


def _block_incoming(cluster: "Nodes", node: "Node", rng: Random) -> str:
    seconds = _duration(rng)
    cluster.network.block([(other, node.name) for other in cluster.names if other != node.name], seconds)
    return f"receives nothing for {seconds:.3f} s"


def _disconnect(cluster: "Nodes", node: "Node", rng: Random) -> str:
    other = rng.choice([name for name in cluster.names if name != node.name])
    cluster.network.disconnect(node.name, other)
    return f"loses its connection to {other}"


def _suspend(cluster: "Nodes", node: "Node", rng: Random) -> str | None:
    if not node.is_awake:
        return None
    seconds = _duration(rng)
    node.time.suspend(seconds)
    return f"is suspended for {seconds:.3f} s"


def _fill_disk(cluster: "Nodes", node: "Node", rng: Random) -> str | None:
    if not node.is_awake:
        return None
    seconds = rng.uniform(0.1, 1.5)
    node.journal.fill(seconds)
    return f"has a full disk for {seconds:.3f} s"


def _step_clock(cluster: "Nodes", node: "Node", rng: Random) -> str | None:
    """Steps the wall clock. The step lasts until the node restarts."""
    if node.services is None or not cluster.may_step_a_clock():
        return None
    seconds = rng.choice((-3600.0, -2.0, 0.4, 2.0, 60.0)) * rng.random()
    node.time.step(seconds)
    return f"has a clock that jumps by {seconds:.3f} s"


def _transfer(cluster: "Nodes", node: "Node", rng: Random) -> str | None:
    if not node.is_awake or node.services is None or not node.services.driver.transfer():
        return None
    cluster.counts["transfers"] += 1
    return "transfers its leadership"


def _stop(cluster: "Nodes", node: "Node", rng: Random) -> str | None:
    if not node.is_awake:
        return None
    seconds = rng.choice((0.01, 0.3, 2.0, 8.0)) * rng.random()
    stop(cluster, node, seconds)
    return f"stops gracefully, and restarts {seconds:.3f} s later"


def stop(cluster: "Nodes", node: "Node", seconds: float) -> None:
    """Stops the node gracefully, and restarts it after `seconds`."""
    assert node.services is not None
    node.services.prepare_to_stop()
    node.services.callers.polls.stop()
    cluster.world.after(0.3, partial(_end, cluster, node, node.process.nonce, seconds))


def _end(cluster: "Nodes", node: "Node", nonce: bytes, seconds: float) -> None:
    if node.services is not None and node.process.nonce == nonce:
        cluster.crash(node, seconds)


def _duration(rng: Random) -> float:
    """Draws a duration. Some are long enough for the leader to declare a node lost."""
    return rng.choice((0.1, 0.5, 4.0, 10.0)) * rng.random()


FAULTS: dict[Callable[["Nodes", "Node", Random], str | None], int] = {
    _crash: 4,
    _crash_all: 1,
    _isolate: 6,
    _block_incoming: 1,
    _disconnect: 4,
    _suspend: 3,
    _fill_disk: 1,
    _step_clock: 2,
    _transfer: 4,
    _stop: 2,
    _lose_disk: 2,
    _remove: 1,
}
"""The kinds of faults, with their relative weights."""
