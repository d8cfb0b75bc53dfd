"""The problems of nodes, links, partitions and replicas. Each is a pure function of a survey."""

from collections.abc import Iterable, Iterator, Sequence
from typing import Final, NamedTuple

from konik.api.pb.cluster_pb2 import LEADER, NodeStatus, Problem
from konik.api.pb.splits_pb2 import Split
from konik.cluster.operations.health import kinds
from konik.cluster.operations.health.facts import Survey
from konik.cluster.operations.health.kinds import ProblemKind
from konik.cluster.peers.admission import too_old
from konik.statemachine.topology.routing import DEFINITIONS, dead_nodes, replicas_of

FORK_SECONDS_MAX: Final = 30
"""How long the new partition of a split may take to start."""

JOIN_SECONDS_MAX: Final = 600
"""How long a node that is added to the cluster may take to get its vote."""

VOTERS_MIN: Final = 3
"""With fewer voters the cluster survives no failure, so a node without a vote is a problem at once."""


class _Fault(NamedTuple):
    """Why a replica does not count towards its partition's majority."""

    kind: ProblemKind
    text: str


_OF_ONE_REPLICA: Final = (kinds.REPLICA_DOWN, kinds.REPLICA_WITHOUT_VOTE, kinds.REPLICA_BEHIND)
"""The other faults are reported once for a node or a link, instead of once for each partition."""

_CURABLE: Final = (kinds.RELEASE_TOO_OLD, kinds.CERTIFICATE_EXPIRES, kinds.DISK_FULL, kinds.REPLICA_DOWN)
"""The faults that are no sign of lost data, in the order in which to cure them."""


def problems(survey: Survey) -> Iterator[Problem]:
    running, restarting = _running(survey), survey.restarting
    for node in sorted(survey.too_old):
        yield kinds.RELEASE_TOO_OLD(too_old(node), node)
    for node in sorted(set(survey.members) - restarting - survey.rejoining - survey.too_old):
        if node not in running:
            yield kinds.NODE_DOWN(f"{node} does not answer", node)
        elif node in survey.facts and survey.facts[node].presence.gateway_is_silent:
            yield kinds.NODE_DOWN(f"the gateway of {node} hangs, although its replicas run", node)
    for node in sorted(dead_nodes(survey.table).difference(survey.members)):
        message = f"{node} is dead and no longer votes; replace it, or remove it with `konik member remove {node}`"
        yield kinds.NODE_DOWN(message, node, runbook=kinds.LOST_NODE_RUNBOOK)
    cuts = {_pair(survey.node, node): [DEFINITIONS] for node in running - survey.facts.keys() | survey.relayed}
    for number in range(len(survey.table.placements)):
        if not _is_forking(survey, number):
            partition = _Partition(survey, number, running)
            yield from partition.problems(restarting)
            for pair in partition.cuts():
                cuts.setdefault(pair, []).append(number)
    for pair, numbers in sorted(cuts.items()):
        if restarting.isdisjoint(pair):
            where = f" for {_partitions(sorted(set(numbers)))}" if len(survey.table.placements) > 1 else ""
            yield kinds.LINK_DOWN(f"{pair[0]} and {pair[1]} have no connection{where}", *pair)


def _running(survey: Survey) -> set[str]:
    """Returns the members that have answered, or that a replica is in contact with."""
    running = set(survey.facts)
    for facts in survey.facts.values():
        for replica in facts.replicas.values():
            running.update(each.node for each in replica.status.members if each.saturated_bits_per_s)
            if replica.is_current:
                running.add(replica.status.leader)
                if replica.status.role == LEADER:
                    running.update(each.node for each in replica.status.members if each.connected and not each.silent)
    return running & set(survey.members)


def _is_forking(survey: Survey, number: int) -> bool:
    """Whether a split has just created the partition."""
    splits = (each.status.split for each in survey.replicas(DEFINITIONS).values() if each.status.HasField("split"))
    is_new = any(each.new_partition == number and each.phase in (Split.STARTING, Split.CLEANING) for each in splits)
    return is_new and 0 < max(_uptimes(survey, number), default=0) < FORK_SECONDS_MAX


def _uptimes(survey: Survey, number: int) -> list[float]:
    return [each.status.uptime_s for each in survey.replicas(number).values()]


class _Partition:
    """One partition in a survey."""

    def __init__(self, survey: Survey, number: int, running: set[str]) -> None:
        self._survey, self._number, self._running = survey, number, running
        self._replicas = survey.replicas(number)
        statuses = (each.status for each in self._replicas.values())
        latest = max(statuses, key=lambda each: (each.commit_index, each.role == LEADER), default=NodeStatus())
        self._voters = _voters(latest)
        self._holders = [node for node in survey.holders(number) if not self._is_newcomer(node)]
        self._name = f"partition {number}" if len(survey.table.placements) > 1 else "the cluster"
        self._is_slowed = any(each.status.role == LEADER for each in self._replicas.values()) and any(
            member.saturated_bits_per_s for each in self._replicas.values() for member in each.status.members
        )
        """Whether a thin link delays the check of `is_current`, which then says nothing about the replicas."""
        self._is_available = (
            self._is_slowed
            or any(each.is_current for each in self._replicas.values())
            or any(number not in facts.unserved and self._holders_are_out_of_sight() for facts in survey.facts.values())
        )
        self._leaders = {each.status.leader for each in self._replicas.values() if each.is_current}
        self._faults = {node: fault for node in self._holders if (fault := self._fault(node)) is not None}

    def _holders_are_out_of_sight(self) -> bool:
        """Whether a replica may serve that the survey has missed. Only then does a gateway's word count."""
        return any(node not in self._survey.facts for node in self._holders)

    def _is_newcomer(self, node: str) -> bool:
        """Whether the node is being added to the cluster, which has enough voters without it."""
        if self._number != DEFINITIONS or node in self._voters or len(self._voters) < VOTERS_MIN:
            return False
        return node not in self._replicas or self._replicas[node].status.uptime_s < JOIN_SECONDS_MAX

    def _has_expired(self, node: str) -> bool:
        facts = self._survey.facts.get(node)
        return facts is not None and 0 < facts.certificate_expires_ms <= self._survey.time_ms

    def _fault(self, node: str) -> _Fault | None:
        if node in self._survey.rejoining:
            return _Fault(kinds.REPLICA_WITHOUT_VOTE, f"{node} has lost its data, and waits to be admitted again")
        if node not in self._running:
            if node in self._survey.too_old:
                return _Fault(kinds.RELEASE_TOO_OLD, f"the release of {node} is too old")
            if self._has_expired(me := self._survey.node):
                return _Fault(kinds.CERTIFICATE_EXPIRES, f"{node} does not answer {me}, whose certificate has expired")
            return _Fault(kinds.NODE_DOWN, f"{node} does not answer")
        if node not in self._survey.facts:
            return None
        if (replica := self._replicas.get(node)) is None:
            return _Fault(kinds.REPLICA_DOWN, f"the process of the replica on {node} does not answer")
        status = replica.status
        if node not in self._voters or node not in _voters(status):
            state = "is catching up" if status.applied_index else "is empty"
            return _Fault(kinds.REPLICA_WITHOUT_VOTE, f"the replica on {node} {state} and has no vote")
        if replica.disk_trouble and not replica.is_current:
            return _Fault(kinds.DISK_FULL, f"the disk of {node} is full")
        if replica.is_current or self._is_slowed or not self._is_available:
            return None
        if any(each.node in self._leaders and not each.connected for each in status.members):
            return _Fault(kinds.LINK_DOWN, f"{node} has no connection to the leader")
        return _Fault(kinds.REPLICA_BEHIND, f"the replica on {node} does not keep up with the leader")

    def problems(self, restarting: set[str]) -> Iterator[Problem]:
        number, name = self._number, self._name
        unplanned = {node: fault for node, fault in self._faults.items() if node not in restarting}
        for node, fault in unplanned.items():
            if fault.kind in _OF_ONE_REPLICA:
                prefix = f"{name}: " if len(self._survey.table.placements) > 1 else ""
                yield fault.kind(f"{prefix}{fault.text}", node, partition=number)
        causes = "; ".join(fault.text for fault in self._faults.values())
        if not self._is_available:
            yield self._unavailable(causes)
            return
        if unplanned:
            count = f"{len(self._holders) - len(self._faults)} of {len(self._holders)}"
            yield kinds.UNDER_REPLICATED(f"{name} has {count} working replicas: {causes}", partition=number)
        else:
            yield from self._missing_replicas()
        for node, facts in self._survey.facts.items():
            if number in facts.unserved and node not in restarting:
                message = f"{node} cannot route calls to {name}, which other nodes can"
                yield kinds.GATEWAY_CUT_OFF(message, node, partition=number)

    def _missing_replicas(self) -> Iterator[Problem]:
        """Reports a placement that has too few nodes, unless it is only growing beyond `VOTERS_MIN`.

        A recovery takes dead nodes out of the placement. A node that is being removed gives up its replicas before it
        leaves, and stays a member if the command is interrupted.
        """
        survey, held = self._survey, len(self._holders)
        wanted = min(replicas_of(survey.table), len(survey.members))
        if self._number == DEFINITIONS or held >= wanted:
            return
        message = f"{self._name} has {held} of {wanted} replicas"
        leaving = [node for node in survey.table.draining if node in survey.members and node not in self._holders]
        if leaving:
            node = leaving[0]
            message += (
                f", and the removal of {node} is unfinished; "
                f"finish it with `konik member remove {node}`, or cancel it with `konik member add {node}`"
            )
        if leaving or held < VOTERS_MIN or dead_nodes(survey.table):
            yield kinds.UNDER_REPLICATED(message, partition=self._number)

    def _unavailable(self, causes: str) -> Problem:
        if not self._is_majority_without(self._faults):
            runbook = self._cure()
        else:
            cut = {node for pair in self.cuts() for node in pair}
            reason = "its replicas cannot connect to each other" if cut else "its replicas have not elected one"
            causes = f"{reason}; {causes}" if causes else reason
            of_cut = kinds.CERTIFICATE_EXPIRES if any(map(self._has_expired, cut)) else kinds.LINK_DOWN
            runbook = (of_cut if cut else kinds.REPLICA_BEHIND).runbook
        if runbook == kinds.RELEASE_TOO_OLD.runbook:  # The old nodes may have a majority of their own.
            finding = f"{self._name} has no working leader and serves no calls on the upgraded nodes"
        elif self._may_serve_elsewhere():
            finding = (
                f"{self._survey.node} cannot tell whether {self._name} is serving. It reaches no majority, "
                "which may be down, or running behind a network failure"
            )
        else:
            finding = f"{self._name} has no working leader and serves no calls"
        return kinds.PARTITION_UNAVAILABLE(f"{finding}: {causes}", partition=self._number, runbook=runbook)

    def _may_serve_elsewhere(self) -> bool:
        """Whether the voters that have not answered are a majority. A dead node looks like one that is cut off."""
        return self._is_majority_without(self._survey.facts.keys() | self._survey.rejoining)

    def _cure(self) -> str:
        """Returns the runbook that restores a majority. A recovery loses commands, so it is the last resort."""
        survey = self._survey
        causes = {node: self._cause(node) for node in self._faults if node not in survey.restarting}
        if self._is_majority_without(node for node, kind in causes.items() if kind not in _CURABLE):
            return next((kind for kind in _CURABLE if kind in causes.values()), kinds.NODE_DOWN).runbook
        if self._may_serve_elsewhere():
            return kinds.PARTITION_UNAVAILABLE.runbook
        return kinds.PARTITION_RUNBOOK if len(survey.table.placements) > 1 else kinds.RECOVERY_RUNBOOK

    def _cause(self, node: str) -> ProblemKind:
        """A process that cannot start on a full disk cannot report it either, but the node's other replicas do."""
        kind = self._faults[node].kind
        if kind is kinds.REPLICA_DOWN and any(each.disk_trouble for each in self._survey.facts[node].replicas.values()):
            return kinds.DISK_FULL
        return kind

    def _is_majority_without(self, nodes: Iterable[str]) -> bool:
        voters = self._voters or set(self._holders)
        return 2 * len(voters.difference(nodes)) > len(voters)

    def cuts(self) -> set[tuple[str, str]]:
        """Returns the pairs of running nodes that need a connection for this partition, and have none."""
        refused = {node for node, fault in self._faults.items() if fault.kind is kinds.REPLICA_WITHOUT_VOTE}
        sound = self._replicas.keys() & set(self._holders) - refused
        between_replicas = {
            _pair(node, member.node)
            for node in sound
            for member in self._replicas[node].status.members
            if member.node in sound and not member.connected
        }
        from_gateways = {
            _pair(node, link.node)
            for node, facts in self._survey.facts.items()
            for link in facts.broken_links
            if link.partition == self._number and link.node in self._replicas
        }
        return between_replicas | from_gateways


def _voters(status: NodeStatus) -> set[str]:
    return {member.node for member in status.members if member.votes}


def _pair(one: str, other: str) -> tuple[str, str]:
    return min(one, other), max(one, other)


def _partitions(numbers: Sequence[int]) -> str:
    return f"partition{'s' if len(numbers) > 1 else ''} {', '.join(map(str, numbers))}"
