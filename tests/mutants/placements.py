"""The rules that keep a partition's data while its replicas are founded, moved and deleted, one broken in each."""

from tests.mutants.mutant import Mutant

COMMANDS = "engine/partitions/test_placements.py::"
DIRECTORIES = "unit/api/supervisor/test_directories.py::"
MOVES = "unit/cluster/partitions/test_moves.py::"
STEPS = MOVES + "test_a_replica_serves_until_its_successor_votes_and_is_kept_until_it_has_left_the_group"

MUTANTS = (
    Mutant(
        "a node that has lost its disk never founds a partition again",
        "konik.api.supervisor.directories",
        "if routing.table.placements[number].founding else",
        "if True else",
        DIRECTORIES + "test_a_replica_founds_its_partition_only_while_the_table_says_so",
    ),
    Mutant(
        "a partition that the table does not list yet is not deleted",
        "konik.api.supervisor.directories",
        ".intersection(routing.partitions)",
        "",
        DIRECTORIES + "test_a_partition_that_has_just_split_off_is_kept",
    ),
    Mutant(
        "a dead draining replica leaves before a live one that the majority needs",
        "konik.cluster.partitions.placement.duties",
        "moves.unblocked(placement, table.draining,",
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
        "a placement replaces only the one that its sender has seen",
        "konik.statemachine.commands.partitions",
        "if table.placements[number] != before:",
        "if False:",
        COMMANDS + "test_a_late_command_of_a_former_leader_changes_nothing",
    ),
    Mutant(
        "no placement changes during a split",
        "konik.statemachine.commands.partitions",
        "if plans.in_progress(context.txn):",
        "if False:",
        COMMANDS + "test_the_table_stays_as_it_is_during_a_split",
    ),
)
