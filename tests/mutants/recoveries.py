"""The rules of the recovery of one partition, one broken in each."""

from tests.mutants.mutant import Mutant

SIMULATION = (
    "sim/partitions/test_recoveries.py::test_a_partition_continues_from_its_best_replica_and_no_old_one_leads_again"
)
DECISIONS = "unit/cluster/recovery/test_decisions.py::"
RECORDS = "engine/partitions/test_recovery_records.py::"

MUTANTS = (
    Mutant(
        "a recovery continues from the most complete replica",
        "konik.cluster.recovery.decisions",
        "replica.last_term, replica.last_index, replica.node",
        "-replica.last_term, -replica.last_index, replica.node",
        SIMULATION,
    ),
    Mutant(
        "old replicas that return take no part in Raft",
        "konik.cluster.operations.guard",
        "self._local.is_fenced = is_fenced\n        if is_fenced:",
        "self._local.is_fenced = is_fenced\n        if False:",
        SIMULATION,
    ),
    Mutant(
        "a recovery skips the terms of the lost entries",
        "konik.cluster.recovery.decisions",
        " + LINEAGE_TERMS,",
        " + 1,",
        DECISIONS + "test_a_recovery_passes_every_term_index_and_generation_that_was_used",
    ),
    Mutant(
        "a majority of old replicas cannot vouch for each other",
        "konik.cluster.recovery.decisions",
        "all(map(is_connected, others))",
        "any(map(is_connected, others))",
        DECISIONS + "test_only_all_other_members_can_vouch_for_a_replica",
    ),
    Mutant(
        "replicas of different generations do not connect",
        "konik.cluster.peers.fence",
        "if ours.generation == theirs.generation or",
        "if True or",
        DECISIONS + "test_generations_do_not_connect_unless_one_side_is_empty",
    ),
    Mutant(
        "of two concurrent recoveries, one is recorded",
        "konik.statemachine.commands.recoveries",
        "recovery.generation <= before.generation",
        "recovery.generation < before.generation",
        RECORDS + "test_each_generation_has_one_survivor",
    ),
)
