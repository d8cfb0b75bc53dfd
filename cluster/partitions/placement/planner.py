"""Chooses the nodes that hold each partition, and the node that should lead it.

Every choice is a function of the routing table alone. A new leader therefore continues where the last one stopped, and
the plan that an operator is shown is the one that runs. Partition 0 is on every node and is never moved.
"""

from collections import Counter
from collections.abc import Collection, Iterator, Mapping, Sequence
from typing import NamedTuple

from konik.api.pb.routing_pb2 import Placement, RoutingTable
from konik.cluster.raft import quorum
from konik.statemachine.topology.routing import REPLICAS_DEFAULT, dead_nodes, holders, replicas_of


class Move(NamedTuple):
    """Moves one replica. Without `leaving` it only adds one, and without `joining` it only removes one."""

    partition: int
    leaving: str
    joining: str


def first_placements(zones: Mapping[str, str], partitions: int, replicas: int = REPLICAS_DEFAULT) -> list[list[str]]:
    """Returns the nodes of each partition of a new cluster. `zones` has every node, with "" for an unknown zone."""
    spread = _Spread(zones, [[] for _ in range(partitions)], replicas)
    for _ in spread.moves(rebalance=True):
        pass
    return [sorted(nodes) for nodes in spread.placements]


def in_progress(table: RoutingTable) -> list[Move]:
    """Returns the moves that have started."""
    placements = enumerate(table.placements)
    return [Move(number, each.leaving, each.joining) for number, each in placements if each.leaving or each.joining]


def stranded(table: RoutingTable) -> set[int]:
    """Returns the partitions that have no majority without their dead nodes. No move of theirs can finish."""
    dead = dead_nodes(table)
    return {
        number
        for number, each in enumerate(table.placements)
        if each.nodes and len(set(each.nodes) - dead) < quorum.needed(len(each.nodes))
    }


def plan(table: RoutingTable, *, rebalance: bool) -> Iterator[Move]:
    """Yields the moves that follow those in progress, in order.

    They empty the draining nodes, give each partition its number of replicas, and replace those on dead nodes. With
    `rebalance`, further moves put the replicas in different zones and even out the nodes.
    """
    zones = {node.name: node.zone for node in table.nodes if node.name not in table.draining}
    placements = [_after_move(each) for each in table.placements]
    spread = _Spread(zones, placements, replicas_of(table), dead_nodes(table), stranded(table))
    spread.load_max = {node.name: node.replicas_max - 1 for node in table.nodes if node.replicas_max}
    return spread.moves(rebalance=rebalance)


def preferred_leaders(table: RoutingTable) -> list[str]:
    """Returns the node that should lead each partition, so that no node leads more partitions than it must."""
    everywhere = [node.name for node in table.nodes]
    unfit = dead_nodes(table).union(table.draining)
    candidates = [
        [name for name in nodes if name not in unfit] or nodes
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
    """The replicas of all partitions while moves are planned."""

    def __init__(
        self,
        zones: Mapping[str, str],
        placements: Sequence[list[str]],
        replicas: int,
        dead: Collection[str] = (),
        stranded: Collection[int] = (),
    ) -> None:
        """Only the nodes in `zones` may keep replicas, and only those that are not `dead` may get one."""
        self._wanted, self._dead = min(replicas, len(zones)), dead
        self._movable = [number for number in range(1, len(placements)) if number not in stranded]
        self._zones = {name: zone or (name,) for name, zone in zones.items()}
        """A node with an unknown zone counts as a zone of its own."""
        self.placements = placements
        self._load = Counter(name for nodes in placements for name in nodes)
        self.load_max: Mapping[str, int] = {}
        """How many replicas fit into a node's memory beside that of partition 0, if it has a limit."""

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
        """A dead node keeps its replica until a spare node can take it, because the node may return with its data."""
        for number in self._movable:
            nodes = self.placements[number]
            staying = [name for name in nodes if name in self._zones]
            live = [name for name in staying if name not in self._dead]
            draining = min(set(nodes) - set(staying), key=lambda name: (name not in self._dead, name), default="")
            dead = min(set(staying) - set(live), default="")
            # Enough replicas stay, so one can leave without a replacement.
            if len(staying) > self._wanted or (draining and len(staying) == self._wanted):
                return Move(number, draining or dead or self._best_removal(staying), "")
            leaving = draining if len(staying) < self._wanted else dead
            if len(live) < self._wanted and (spares := self._lightest_first(staying)):
                return Move(number, leaving, self._best_addition(live, spares))
            # No spare node exists, but a dead node that is being removed will not return, so its replica is given up.
            if draining in self._dead:
                return Move(number, draining, "")
        return None

    def _lightest_first(self, without: Collection[str] = ()) -> list[str]:
        """Returns the nodes that may get a replica."""
        full = {name for name, most in self.load_max.items() if self._load[name] >= most}
        return sorted(self._zones.keys() - without - {*self._dead} - full, key=lambda name: (self._load[name], name))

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
        for number in self._movable:
            nodes = self.placements[number]
            if not (candidates := [name for name in lightest_first if name not in nodes]):
                continue
            zones = self._zone_count(nodes)
            for leaving in sorted(nodes):
                staying = set(nodes) - {leaving}
                joining = self._best_addition(staying, candidates)
                gain = self._zone_count([*staying, joining]) - zones, self._load[leaving] - self._load[joining]
                if gain > best_gain:
                    best, best_gain = Move(number, leaving, joining), gain
        return best

    def _zone_count(self, nodes: Collection[str]) -> int:
        return len({self._zones[name] for name in nodes})
