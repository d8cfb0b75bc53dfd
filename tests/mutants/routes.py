"""The rules of routes, ids and cluster-wide commands, one broken in each mutant."""

from tests.mutants.mutant import Mutant

ROUTES = "unit/statemachine/topology/test_routes.py::"
COMMANDS = "engine/partitions/test_cluster_wide_commands.py::"

MUTANTS = (
    Mutant(
        "a partition refuses a call for a foreign slot",
        "konik.statemachine.execution.calls",
        "routing.require_slot(view, route.slot)",
        "pass",
        ROUTES + "test_a_partition_refuses_every_call_for_a_slot_of_another",
    ),
    Mutant(
        "the wrong partition's refusal is not stored under the client id",
        "konik.statemachine.dedup",
        " or routing.refused_slot(result) is not None",
        "",
        ROUTES + "test_a_refusal_is_kept_for_the_number_of_the_command_but_not_for_its_client_id",
    ),
    Mutant(
        "a generated id contains the partition",
        "konik.statemachine.context",
        "{partition:02x}",
        "00",
        COMMANDS + "test_partitions_generate_different_ids_at_the_same_index",
    ),
    Mutant(
        "a bulk job visits a partition that split off after its start",
        "konik.statemachine.runs.jobs.progress",
        "    cover(context, job)  #",
        "    #",
        COMMANDS + "test_a_bulk_job_finds_the_runs_that_a_split_moves",
    ),
    Mutant(
        "a migration covers the runs of a partition whose clock is ahead",
        "konik.statemachine.commands.migrations",
        "max(start.work.asked_ms, context.now_ms)",
        "start.work.asked_ms",
        COMMANDS + "test_a_migration_reaches_every_partition_even_one_whose_clock_is_ahead",
    ),
    Mutant(
        "any partition's survey can refuse a deletion",
        "konik.statemachine.partitions.surveys",
        "for answer in answers:",
        "for answer in answers[:1]:",
        COMMANDS + "test_a_run_in_another_partition_keeps_its_definitions",
    ),
    Mutant(
        "a retry is recognised although its survey has found something else",
        "konik.statemachine.partitions.surveys",
        'request.ClearField("totals")',
        "pass",
        COMMANDS + "test_a_repeated_resolution_gets_its_first_job_although_the_incident_has_gone",
    ),
)
