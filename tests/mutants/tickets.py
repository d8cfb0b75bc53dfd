"""The rules by which one worker stream serves several partitions, and those for lost workers."""

from tests.mutants.mutant import Mutant

SIMULATION = "sim/tickets/test_tickets.py::test_no_task_is_lost_or_waits_for_an_idle_worker"
UNIT = "unit/cluster/tickets/test_dispatcher.py::"

DISPATCHER = "konik.cluster.tickets.dispatcher"
POOL = "konik.cluster.tickets.pool"
RELAY = "konik.cluster.tickets.relay"
SUPERVISION = "konik.statemachine.runs.tasks.supervision"
SUPERVISED = "engine/workers/test_supervision.py::"

MUTANTS = (
    Mutant(
        "a lost worker keeps its lock until the timeout",
        SUPERVISION,
        " and not _is_under_lock(task)",
        "",
        SUPERVISED + "test_a_last_attempt_and_one_under_a_lock_wait_for_their_timeout",
    ),
    Mutant(
        "a kill reaches child workflows",
        "konik.statemachine.runs.termination",
        ", kill=True",
        "",
        "engine/python/test_cancellation.py::test_a_kill_reaches_every_running_attempt",
    ),
    Mutant(
        "a twin that expires first drops no start",
        "konik.statemachine.runs.twins",
        " and expiry.requested_ms(context, request) <= milliseconds(twin.expires_at)",
        "",
        "workflows/standalone/test_start_options.py"
        "::test_with_match_times_a_start_is_dropped_only_for_a_twin_that_serves_it",
    ),
    Mutant(
        "a late success waits for the running retry",
        SUPERVISION,
        "        attempts.ask_to_stop(task)\n",
        "        attempts.end_postponed(task)\n",
        SUPERVISED + "test_a_late_success_cancels_a_running_retry_and_waits_for_its_end",
    ),
    Mutant(
        "a ticket moves to a partition with waiting tasks",
        POOL,
        "        while self._backlogs and self._tickets:\n",
        "        while False:\n",
        SIMULATION,
    ),
    Mutant(
        "a task for a moved ticket uses up another ticket",
        POOL,
        "            self._recall(demand, next(reversed(demand.tickets)))\n",
        "",
        SIMULATION,
    ),
    Mutant(
        "a ticket that moves is withdrawn at its old partition",
        POOL,
        "            self._carrier.recall(place, demand, ticket)\n",
        "            pass\n",
        SIMULATION,
    ),
    Mutant(
        "a ticket does not wait for the tasks of a partition that cannot assign them",
        POOL,
        "self._backlogs.get(place, 0) if place in self._carrier.serving else 0",
        "self._backlogs.get(place, 0)",
        UNIT + "test_a_ticket_leaves_a_partition_that_does_not_serve",
    ),
    Mutant(
        "partitions with waiting tasks take turns",
        POOL,
        "                self._backlogs[partition] = self._backlogs.pop(partition)\n",
        "",
        UNIT + "test_partitions_with_waiting_tasks_take_turns",
    ),
    Mutant(
        "a gateway returns a task that its worker no longer wants",
        DISPATCHER,
        "        session.on_unwritten(ticket)\n",
        "",
        SIMULATION,
    ),
    Mutant(
        "a poll continues when its unwritten task is dropped with its channel",
        DISPATCHER,
        "            task.demand.pool.add(task.demand)\n",
        "",
        UNIT + "test_an_unwritten_task_of_a_lost_channel_is_dropped_and_its_poll_continues",
    ),
    Mutant(
        "the unconfirmed tasks of a lost gateway are replaced",
        RELAY,
        "        self._polls.abandon(self._unconfirmed.values())\n",
        "",
        SIMULATION,
    ),
    Mutant(
        "a partition without a leader does not keep tickets",
        RELAY,
        "return services.leader is not None and not is_stalled and not self._polls.is_stopping",
        "return True",
        "sim/tickets/test_tickets.py::"
        "test_the_only_worker_leaves_the_waiting_tasks_of_a_partition_that_has_lost_its_leader",
    ),
    Mutant(
        "a partition reports the tasks that start to wait",
        "konik.statemachine.runs.tasks.queue",
        "        context.txn.put(_pointer_key(task), key)\n        context.effects.append(QueueChanged(prefix))\n",
        "        context.txn.put(_pointer_key(task), key)\n",
        SIMULATION,
    ),
)
