"""The rules that keep a partition's data while its replicas are founded, moved and deleted, one broken in each."""

from tests.mutants.mutant import Mutant

COMMANDS = "engine/partitions/test_placements.py::"
DIRECTORIES = "unit/api/supervisor/test_directories.py::"
MOVES = "unit/cluster/partitions/test_moves.py::"
DEAD = "unit/cluster/partitions/test_dead_nodes.py::"
LIVENESS = "unit/cluster/partitions/test_liveness.py::"
REMOVED = "unit/cluster/maintenance/test_removed_members.py::"
SIMULATED = "sim/partitions/test_replicas.py::"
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
    Mutant(
        "replicas follow the number in the table",
        "konik.cluster.partitions.placement.planner",
        "placements, replicas_of(table),",
        "placements, REPLICAS_DEFAULT,",
        SIMULATED + "test_with_five_replicas_no_pair_of_lost_nodes_loses_a_call",
    ),
    Mutant(
        "a replica of a dead node is replaced",
        "konik.cluster.partitions.placement.planner",
        "if len(live) < self._wanted and",
        "if len(staying) < self._wanted and",
        SIMULATED + "test_a_dead_nodes_replicas_are_replaced_so_that_a_second_failure_is_survived",
    ),
    Mutant(
        "a replica of a dead node is kept until a spare node has taken over",
        "konik.cluster.partitions.placement.planner",
        "if len(staying) > self._wanted or (",
        "if dead or len(staying) > self._wanted or (",
        SIMULATED + "test_a_dead_nodes_replicas_are_replaced_so_that_a_second_failure_is_survived",
    ),
    Mutant(
        "a lower number drops the replicas of dead nodes first",
        "konik.cluster.partitions.placement.planner",
        "draining or dead or self._best_removal",
        "draining or self._best_removal",
        DEAD + "test_the_number_is_raised_and_lowered_without_a_rebalance",
    ),
    Mutant(
        "a replica of a partition without a majority does not move",
        "konik.cluster.partitions.placement.planner",
        " if number not in stranded]",
        "]",
        DEAD + "test_a_partition_without_a_majority_holds_up_no_other",
    ),
    Mutant(
        "a dead node is one whose silence was not interrupted",
        "konik.cluster.partitions.placement.liveness",
        "self._silent_s = {name:",
        "self._silent_s |= {name:",
        LIVENESS + "test_silences_do_not_add_up",
    ),
    Mutant(
        "a dead node is one that was silent while a majority answered",
        "konik.cluster.partitions.placement.liveness",
        "< quorum.needed(len(voters)):",
        "< 0:",
        LIVENESS + "test_a_leader_that_hears_no_majority_declares_nobody_dead",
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
