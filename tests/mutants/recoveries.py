"""The rules of the recovery of one partition, and of starts that avoid it, one broken in each."""

from tests.mutants.mutant import Mutant

SIMULATION = (
    "sim/partitions/test_recoveries.py::test_a_partition_continues_from_its_best_replica_and_no_old_one_leads_again"
)
LAGGING = "sim/partitions/test_recoveries.py::test_each_run_finishes_or_is_in_an_incident_although_the_survivor_lagged"
DECISIONS = "unit/cluster/recovery/test_decisions.py::"
RECORDS = "engine/partitions/test_recovery_records.py::"
REVIEWS = "engine/partitions/test_reviews.py::"

MUTANTS = (
    Mutant(
        "a recovery starts the review of waits",
        "konik.statemachine.commands.reviews.rounds",
        "if not version.WAIT_REVIEWS.is_active(context.txn):",
        "if True:",
        LAGGING,
    ),
    Mutant(
        "a recovered key offers nothing during the review of waits",
        "konik.statemachine.runs.events.queues",
        "may_offer = not deliveries.is_suspended(context)",
        "may_offer = True",
        REVIEWS + "test_an_event_that_a_deleted_run_has_taken_is_not_delivered_again",
    ),
    Mutant(
        "the review of waits reports a lost event",
        "konik.statemachine.commands.reviews.waits",
        "elif known.taken and (own is None or not own.taken):",
        "elif False:",
        REVIEWS + "test_a_run_that_has_lost_its_event_is_an_incident_until_it_is_rescued",
    ),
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
        "a recovery makes the other partitions review their permits",
        "konik.statemachine.runs.permits.sweeps",
        "if partition != routing.own_number(context.txn):",
        "if False:",
        "engine/partitions/test_limits.py::test_a_request_that_a_recovered_partition_has_lost_is_served",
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
    Mutant(
        "a survivor gets the definitions that it lacks",
        "konik.statemachine.commands.recoveries",
        "context.redefine(routing.TABLE_KEY)",
        "pass",
        RECORDS + "test_a_recovery_makes_the_courier_ask_what_definitions_the_survivor_has",
    ),
    Mutant(
        "a start without an id avoids a partition that does not serve",
        "konik.cluster.gateway.router",
        "if may_choose and",
        "if False and",
        "unit/cluster/gateway/test_starts.py::test_generated_ids_avoid_a_partition_without_a_leader",
    ),
)
