"""The rules that keep a partition's data while its replicas are founded, moved and deleted, one broken in each."""

from tests.mutants.mutant import Mutant

DIRECTORIES = "unit/server/supervisor/test_directories.py::"
MOVES = "unit/cluster/partitions/test_moves.py::"
REMOVED = "unit/cluster/maintenance/test_removed_members.py::"
STEPS = MOVES + "test_a_replica_serves_until_its_successor_votes_and_is_kept_until_it_has_left_the_group"

MUTANTS = (
    Mutant(
        "a node that has lost its disk never founds a partition again",
        "konik.server.supervisor.directories",
        "if routing.table.placements[number].founding else",
        "if True else",
        DIRECTORIES + "test_a_replica_founds_its_partition_only_while_the_table_says_so",
    ),
    Mutant(
        "a partition that the table does not list yet is not deleted",
        "konik.server.supervisor.directories",
        ".intersection(routing.partitions)",
        "",
        DIRECTORIES + "test_a_partition_that_has_just_split_off_is_kept",
    ),
    Mutant(
        "a dead draining replica leaves before a live one that the majority needs",
        "konik.cluster.partitions.placement.duties",
        "moves.unblocked(placement, candidates,",
        "moves.unblocked(placement, (),",
        "sim/partitions/test_removals.py::test_a_dead_node_can_be_removed_while_the_removal_of_a_live_one_waits_for_it",
    ),
    Mutant(
        "a replica is replaced only by one that votes",
        "konik.cluster.partitions.placement.moves",
        "placement.joining in committed.voters",
        "placement.joining in committed.names",
        STEPS,
    ),
    Mutant(
        "a replica is kept until it has left its Raft group",
        "konik.cluster.partitions.placement.moves",
        " and placement.leaving not in committed.names",
        "",
        STEPS,
    ),
    Mutant(
        "the replica of a cancelled move leaves its Raft group before it is deleted",
        "konik.cluster.partitions.placement.moves",
        "Placement(nodes=before.nodes, leaving=before.joining)",
        "Placement(nodes=before.nodes)",
        MOVES + "test_a_move_to_a_node_that_is_being_removed_is_reversed",
    ),
    Mutant(
        "a removed node is told so only after its removal is committed",
        "konik.cluster.maintenance.members",
        "self._is_retired(hello) and self.is_settled()",
        "self._is_retired(hello)",
        REMOVED + "test_a_node_is_told_only_once_its_removal_is_committed",
    ),
    Mutant(
        "a removed node is one that the state records, not one that the membership lacks",
        "konik.cluster.maintenance.members",
        "self._is_retired(hello) and self.is_settled()",
        "self.is_settled()",
        REMOVED + "test_a_lagging_replica_tells_no_node_that_it_has_not_heard_of",
    ),
)
