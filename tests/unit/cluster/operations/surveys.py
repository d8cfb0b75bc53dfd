"""Surveys of a healthy cluster, for tests to damage."""

from konik.api.pb.cluster_pb2 import FOLLOWER, LEADER, Member, NodeStatus
from konik.api.pb.health_pb2 import NodeFacts
from konik.cluster.operations.health import rules
from konik.cluster.operations.health.facts import Survey
from konik.statemachine.topology import routing

DAY_MS = 86_400_000
NOW_MS = 20_000 * DAY_MS


class Sketch:
    """Five nodes `a` to `e`. Partition 1 is on a, b and c, and partition 2 on c, d and e. The first holder leads."""

    def __init__(self, nodes="abcde", placements=("abc", "cde")):
        self.nodes, self.table = nodes, routing.even([[], *map(list, placements)])
        self.facts = {node: NodeFacts() for node in nodes}
        self.offsets = dict.fromkeys(nodes, 0)
        for number, holders in enumerate((nodes, *placements)):
            members = [Member(node=node, votes=True, connected=True) for node in holders]
            for node in holders:
                replica = self.facts[node].replicas[number]
                replica.is_current = True
                role = LEADER if node == holders[0] else FOLLOWER
                replica.status.CopyFrom(NodeStatus(node=node, role=role, leader=holders[0], members=members))
                replica.status.MergeFrom(NodeStatus(commit_index=9, applied_index=9, uptime_s=9_000, version="1"))
                replica.status.MergeFrom(NodeStatus(disk_bytes=100, disk_free_bytes=50, last_backup_ms=NOW_MS))

    def status(self, node, number=0):
        return self.facts[node].replicas[number].status

    def replicas(self, number):
        return [each.replicas[number] for each in self.facts.values() if number in each.replicas]

    def listings(self, node, numbers=range(3), by=None):
        """Returns the entries in which replicas list the node as a member."""
        statuses = [each.status for number in numbers for each in self.replicas(number)]
        chosen = (status for status in statuses if by in (None, status.node))
        return [member for status in chosen for member in status.members if member.node == node]

    def kill(self, *nodes):
        for node in nodes:
            del self.facts[node], self.offsets[node]
            for member in self.listings(node):
                member.connected = False

    def lose_leader(self, number):
        for replica in self.replicas(number):
            replica.is_current, replica.status.leader, replica.status.role = False, "", FOLLOWER
        for facts in self.facts.values():
            facts.unserved.append(number)

    def survey(self):
        return Survey("a", tuple(self.nodes), self.table, self.facts, NOW_MS, self.offsets)

    def problems(self):
        """Returns the problems by their kind, partition and nodes."""
        return {
            " ".join([each.kind, *([str(each.partition)] if each.HasField("partition") else []), *each.nodes]): each
            for each in rules.problems(self.survey(), 0.3)
        }
