"""Chooses the nodes that hold each partition, and the node that should lead it.

Every choice is a function of the routing table alone. A new leader therefore continues where the last one stopped, and
the plan that an operator is shown is the one that runs. Partition 0 is on every node and is never moved.
"""

from collections import Counter
from collections.abc import Collection, Iterator, Mapping, Sequence
from typing import Final, NamedTuple

from konik.api.pb.routing_pb2 import Placement, RoutingTable
from konik.statemachine.topology.routing import holders

REPLICAS: Final = 3


class Move(NamedTuple):
    """Moves one replica. Without `leaving` it only adds one, and without `joining` it only removes one."""

    partition: int
    leaving: str
    joining: str


def first_placements(zones: Mapping[str, str], partitions: int) -> list[list[str]]:
    """Returns the nodes of each partition of a new cluster. `zones` has every node, with "" for an unknown zone."""
    spread = _Spread(zones, [[] for _ in range(partitions)])
    for _ in spread.moves(rebalance=True):
        pass
    return [sorted(nodes) for nodes in spread.placements]


def in_progress(table: RoutingTable) -> list[Move]:
    """Returns the moves that have started."""
    placements = enumerate(table.placements)
    return [Move(number, each.leaving, each.joining) for number, each in placements if each.leaving or each.joining]


def plan(table: RoutingTable, *, rebalance: bool) -> Iterator[Move]:
    """Yields the moves that follow those in progress, in order.

    They empty the draining nodes and give each partition its number of replicas. With `rebalance`, further moves put
    the replicas in different zones and even out the nodes.
    """
    zones = {node.name: node.zone for node in table.nodes if node.name not in table.draining}
    return _Spread(zones, [_after_move(each) for each in table.placements]).moves(rebalance=rebalance)


def preferred_leaders(table: RoutingTable) -> list[str]:
    """Returns the node that should lead each partition, so that no node leads more partitions than it must."""
    everywhere = [node.name for node in table.nodes]
    candidates = [
        [name for name in nodes if name not in table.draining] or nodes
        for nodes in (everywhere, *map(_after_move, table.placements[1:]))
    ]
    led: dict[str, list[int]] = {name: [] for nodes in candidates for name in nodes}

    def assign(number: int, limit: int, tried: set[str]) -> bool:
        """Finds an augmenting path, as in bipartite matching: a full node passes one of its partitions on."""
        for name in sorted(set(candidates[number]) - tried, key=lambda name: (len(led[name]), name)):
            tried.add(name)
            if len(led[name]) >= limit:
                passed_on = next((other for other in led[name] if assign(other, limit, tried)), None)
                if passed_on is None:
                    continue
                led[name].remove(passed_on)
            led[name].append(number)
            return True
        return False

    unassigned, limit = [number for number, nodes in enumerate(candidates) if nodes], 0
    while unassigned:
        limit += 1
        unassigned = [number for number in unassigned if not assign(number, limit, set())]
    leaders = {number: name for name, numbers in led.items() for number in numbers}
    return [leaders.get(number, "") for number in range(len(candidates))]


def _after_move(placement: Placement) -> list[str]:
    return sorted(holders(placement) - {placement.leaving})


class _Spread:
    """The replicas of all partitions while moves are planned. Only the nodes in `zones` may keep or get replicas."""

    def __init__(self, zones: Mapping[str, str], placements: Sequence[list[str]]) -> None:
        self._zones = {name: zone or (name,) for name, zone in zones.items()}
        """A node with an unknown zone counts as a zone of its own."""
        self.placements = placements
        self._load = Counter(name for nodes in placements for name in nodes)

    def moves(self, *, rebalance: bool) -> Iterator[Move]:
        """Applies and yields one move after the other, until none is left."""
        while self._zones and (move := self._required() or (self._improvement() if rebalance else None)):
            if move.leaving:
                self.placements[move.partition].remove(move.leaving)
                self._load[move.leaving] -= 1
            if move.joining:
                self.placements[move.partition].append(move.joining)
                self._load[move.joining] += 1
            yield move

    def _required(self) -> Move | None:
        wanted = min(REPLICAS, len(self._zones))
        for number, nodes in enumerate(self.placements[1:], start=1):
            staying = [name for name in nodes if name in self._zones]
            leaving = min(set(nodes) - set(staying), default="")
            if len(staying) < wanted:
                return Move(number, leaving, self._best_addition(staying, self._lightest_first(staying)))
            if leaving or len(staying) > wanted:
                return Move(number, leaving or self._best_removal(staying), "")
        return None

    def _lightest_first(self, without: Collection[str] = ()) -> list[str]:
        return sorted(self._zones.keys() - without, key=lambda name: (self._load[name], name))

    def _best_addition(self, staying: Collection[str], candidates: Sequence[str]) -> str:
        """Returns the first candidate in another zone than the staying nodes or, failing that, the first one."""
        taken = {self._zones[name] for name in staying}
        return next((name for name in candidates if self._zones[name] not in taken), candidates[0])

    def _best_removal(self, nodes: Sequence[str]) -> str:
        return max(nodes, key=lambda name: (self._zone_count(set(nodes) - {name}), self._load[name], name))

    def _improvement(self) -> Move | None:
        """Returns the move that gains a zone or, failing that, evens out the nodes most.

        Each move raises the number of zones, or keeps it and lowers the sum of the squared loads, so the moves end.
        """
        best, best_gain = None, (0, 1)  # A move between loads that differ by 1 would only swap them.
        lightest_first = self._lightest_first()
        for number, nodes in enumerate(self.placements):
            zones, candidates = self._zone_count(nodes), [name for name in lightest_first if name not in nodes]
            for leaving in sorted(nodes) if candidates else ():
                staying = set(nodes) - {leaving}
                joining = self._best_addition(staying, candidates)
                gain = self._zone_count([*staying, joining]) - zones, self._load[leaving] - self._load[joining]
                if gain > best_gain:
                    best, best_gain = Move(number, leaving, joining), gain
        return best

    def _zone_count(self, nodes: Collection[str]) -> int:
        return len({self._zones[name] for name in nodes})
