"""The safeguards that keep a call from being stranded or repeated, after a broken stream and after an outage."""

from tests.mutants.mutant import Mutant

ENGINE = "engine/workers/test_reconciliation.py::"
WORKER = "unit/sdk/worker/test_disowned.py::"
OUTAGES = "unit/cluster/maintenance/test_outage_watch.py::"
ASKED = ENGINE + "test_the_worker_is_asked_on_another_stream_when_one_may_have_lost_attempts"

_BROKEN_STREAMS = (
    Mutant(
        "a worker is asked when one of its connections ends",
        "konik.statemachine.runs.tasks.presence",
        "reconcile(context, Reconciliation(record.tenant, record.worker))",
        "pass",
        ASKED,
    ),
    Mutant(
        "a worker is asked when it connects",
        "konik.statemachine.runs.tasks.presence",
        "reconcile(context, Reconciliation(context.tenant, worker))",
        "pass",
        ASKED,
    ),
    Mutant(
        "a worker is asked only if every member can apply its answer",
        "konik.statemachine.runs.tasks.presence",
        "if version.DISOWNED_ATTEMPTS.is_active(context.txn):",
        "if True:",
        ENGINE + "test_nobody_is_asked_while_a_member_could_not_apply_the_answer",
    ),
    Mutant(
        "a worker cannot disown the attempt of another",
        "konik.statemachine.runs.tasks.supervision",
        "return task.attempt.worker == worker or",
        "return task.attempt.worker in (worker, b'') or",
        ENGINE + "test_an_attempt_that_has_gone_to_another_worker_under_its_number_is_not_taken_from_it",
    ),
    Mutant(
        "a question does not overtake an attempt on a working stream",
        "konik.cluster.callers.reconciler",
        " and milliseconds(task_run.attempts[-1].start_time) <= changed_ms",
        "",
        ENGINE + "test_an_attempt_on_a_working_stream_has_time_to_arrive",
    ),
    Mutant(
        "a connection that changes while a question is pending gets its own",
        "konik.cluster.callers.reconciler",
        "if self._changed_ms[worker] > changed_ms:",
        "if False:",
        ENGINE + "test_an_attempt_on_a_working_stream_has_time_to_arrive",
    ),
    Mutant(
        "only a written attempt can be lost on a stream",
        "konik.server.grpc.streams",
        "                self.polls.give_back(delivery)\n",
        "                self.polls.give_back(delivery)\n            self.on_writing(deliveries)\n",
        "unit/server/grpc/test_work_stream.py::test_an_attempt_that_was_given_back_unwritten_is_not_handed_back_again",
    ),
    Mutant(
        "a disowned attempt never starts",
        "konik.sdk.worker.disowned",
        "if not self._names or name_of(scheduled) not in self._names:",
        "if True:",
        WORKER + "test_an_attempt_that_arrives_after_it_was_disowned_is_handed_back_and_its_replacement_runs",
    ),
    Mutant(
        "a worker does not disown an attempt that it has",
        "konik.sdk.worker.runner",
        "[*self.held(), *self.reporter.unreported]",
        "[*self.reporter.unreported]",
        WORKER + "test_a_running_attempt_is_not_disowned",
    ),
    Mutant(
        "a worker does not disown an attempt that it could not report",
        "konik.sdk.worker.runner",
        "[*self.held(), *self.reporter.unreported]",
        "self.held()",
        WORKER + "test_an_attempt_whose_report_was_given_up_is_not_disowned",
    ),
)

_OUTAGES = (
    Mutant(
        "no lease ends within a period after an outage",
        "konik.statemachine.runs.tasks.leases",
        "else meta.outage_end_ms(context.txn)",
        "else 0",
        "workflows/json_routes/test_workers.py::test_a_lease_lasts_for_a_full_period_after_a_short_outage",
    ),
    Mutant(
        "a pause of the leader is an outage",
        "konik.cluster.maintenance.outage_watch",
        "now - self._checked_at >= OUTAGE_SECONDS or ",
        "",
        OUTAGES + "test_an_idle_leader_writes_nothing_for_an_outage_until_its_next_entry",
    ),
    Mutant(
        "a stall of writes is an outage",
        "konik.cluster.maintenance.outage_watch",
        " or self._stalls.seconds >= OUTAGE_SECONDS",
        "",
        OUTAGES + "test_a_stall_of_writes_is_an_outage_until_it_ends",
    ),
    Mutant(
        "an outage is recorded only if every member can read the entry",
        "konik.cluster.callers.proposer",
        " and version.RECORDED_OUTAGES.is_in(entry.version)",
        "",
        OUTAGES + "test_nothing_is_recorded_while_a_member_could_not_read_it",
    ),
)

MUTANTS = (*_BROKEN_STREAMS, *_OUTAGES)
