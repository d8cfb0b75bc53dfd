"""The rules of bulk jobs and their runner, one broken in each."""

from tests.mutants.mutant import Mutant

JOBS = "workflows/test_bulk_jobs.py::"
BATCHES, QUEUE = "konik.statemachine.timing.batches", "konik.statemachine.runs.jobs.queue"

MUTANTS = (
    Mutant(
        "a bulk job's batch does nothing after the job was cancelled",
        QUEUE,
        "and not (work.place and context.txn.get(work.place))",
        "and not work.place",
        JOBS + "test_a_stopped_migration_moves_no_further_run",
    ),
    Mutant(
        "an urgent bulk job interrupts a migration",
        QUEUE,
        "return lower if _incident(job) in earlier else own",
        "return _OTHERS",
        JOBS + "test_an_action_on_an_incident_interrupts_a_migration",
    ),
    Mutant(
        "the bulk jobs of one incident keep their order",
        QUEUE,
        "return lower if _incident(job) in earlier else own",
        "return own",
        JOBS + "test_a_rescue_waits_for_the_repair_of_its_incident_and_a_deletion_for_both",
    ),
    Mutant(
        "a bulk job tries a failed batch again",
        "konik.statemachine.runs.jobs.progress",
        "if work.failures < limits.BULK_ATTEMPTS_MAX:",
        "if False:",
        JOBS + "test_a_failed_batch_is_tried_again",
    ),
    Mutant(
        "a bulk job pauses for callers",
        BATCHES,
        "return now_ms < busy_ms or ",
        "return ",
        JOBS + "test_a_job_pauses_only_while_callers_send_commands",
    ),
    Mutant(
        "a bulk job runs no batch after a recovery",
        "konik.statemachine.runs.jobs.progress",
        "return is_reviewed and ",
        "return False and ",
        "engine/partitions/test_bulk_migrations.py::test_a_survivor_does_not_run_the_batch_that_has_waited_for_it",
    ),
    Mutant(
        "a completed bulk job fails if a recovery has lost its batches",
        "konik.statemachine.commands.reviews.jobs",
        "if job.status == BULK_JOB_COMPLETED:",
        "if False:",
        "engine/partitions/test_bulk_migrations.py::"
        "test_a_recovery_fails_only_the_completed_jobs_whose_batches_it_has_lost",
    ),
)
