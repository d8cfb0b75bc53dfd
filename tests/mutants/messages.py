"""The rules of messages and definitions between partitions, one broken in each."""

from tests.mutants.mutant import Mutant

MESSAGES = "engine/partitions/test_messages.py::"
DEFINITIONS = "engine/partitions/test_definitions.py::"
WORKFLOWS = "engine/partitions/test_workflows.py::"
COURIER = "unit/cluster/test_courier.py::"
SIMULATION = "sim/partitions/test_partitions.py::test_nothing_is_lost_or_applied_twice_between_partitions"

INBOX = "konik.statemachine.partitions.inbox"
LOG = "konik.statemachine.partitions.definitions"
BATCHES = "konik.statemachine.commands.partitions"
COPIES = "konik.statemachine.commands.partitions"
LANES = "konik.cluster.courier"

_MESSAGES = (
    Mutant(
        "a message from another partition takes effect once",
        INBOX,
        "if message.sequence <= int",
        "if message.sequence < int",
        SIMULATION,
    ),
    Mutant(
        "a message stays in the outbox until its receiver has taken it",
        LANES,
        "if receipt.taken and batch.messages:",
        "if batch.messages:",
        SIMULATION,
    ),
    Mutant(
        "a batch without a receipt is sent again",
        "konik.cluster.courier",
        "self._block(receiver, ANSWER_SECONDS_MAX, is_silent=True)",
        "self._block(receiver, 1e6, is_silent=True)",
        COURIER + "test_a_silent_partition_gets_only_empty_batches_until_it_answers",
    ),
    Mutant(
        "a received message does not overtake deferred ones",
        INBOX,
        "if must_wait:",
        "if False:",
        MESSAGES + "test_a_message_does_not_overtake_deferred_ones",
    ),
    Mutant(
        "a receiver refuses a batch with a home that it does not own",
        INBOX,
        "!= batch.receiver for message",
        "is None for message",
        MESSAGES + "test_a_message_follows_its_home_to_a_new_partition",
    ),
    Mutant(
        "a message waits for the definitions that its sender has seen",
        INBOX,
        "own.definitions >= sender.definitions",
        "True",
        MESSAGES + "test_a_message_waits_for_the_definitions_that_its_sender_has_seen",
    ),
    Mutant(
        "a message waits for the routing table that its sender has seen",
        INBOX,
        "own.table_version >= sender.table_version",
        "True",
        MESSAGES + "test_a_receiver_takes_nothing_that_was_addressed_with_a_later_table",
    ),
    Mutant(
        "a watermark belongs to the origin of a message",
        INBOX,
        "keys.WATERMARK + keys.number(message.origin)",
        "keys.WATERMARK",
        SIMULATION,
    ),
    Mutant(
        "a recovered partition repeats no sequence number",
        "konik.statemachine.partitions.spool",
        "max(summary.last + 1, meta.term(txn) << _TERM_SHIFT)",
        "summary.last + 1",
        MESSAGES + "test_a_sender_that_was_recovered_from_an_older_state_repeats_no_number",
    ),
    Mutant(
        "only one half of a split delivers a deferred message",
        "konik.statemachine.execution.deliveries",
        "outbox.foreign_slot(context, sent) is None",
        "True",
        MESSAGES + "test_a_deferred_message_is_delivered_by_one_half_of_a_split",
    ),
    Mutant(
        "a batch does not cross the cut of a backup",
        BATCHES,
        "if backups.admits(context, batch.sender.backup):",
        "if backups.admits(context, batch.sender.backup) or True:",
        MESSAGES + "test_a_message_from_after_a_backup_is_not_taken_before_the_receivers_cut",
    ),
    Mutant(
        "an acknowledgement does not cross the cut of a backup",
        LANES,
        "max(self._backup, progress.backup)",
        "0",
        MESSAGES + "test_a_receipt_from_after_a_backup_deletes_nothing_before_the_senders_cut",
    ),
    Mutant(
        "the courier sends nothing from a state that is in doubt",
        "konik.cluster.courier",
        "if not self._applier.is_sound:",
        "if False:",
        COURIER + "test_nothing_leaves_a_state_that_is_in_doubt",
    ),
    Mutant(
        "a wait times out only after its key's partition has answered",
        "konik.statemachine.runs.events.remote_waits",
        "    if not is_open(context, node_run):\n",
        "    if True:\n",
        WORKFLOWS + "test_an_event_that_is_on_its_way_at_the_timeout_is_not_lost",
    ),
    Mutant(
        "an event from another partition goes only to a wait for its key",
        "konik.statemachine.runs.events.offers",
        " or not accepts(run, node_run, offer)",
        "",
        WORKFLOWS + "test_an_event_on_its_way_does_not_reach_a_later_run_that_waits_for_another_key",
    ),
    Mutant(
        "a correlated event that no wait has taken returns to its key",
        "konik.statemachine.runs.events.queues",
        "    if is_taken:\n",
        "    if True:\n",
        "engine/partitions/test_ended_waits.py::test_an_event_that_returns_goes_before_a_newer_one",
    ),
    Mutant(
        "a queue drops its expired events before it closes a wait",
        "konik.statemachine.runs.events.correlation",
        "if context.txn.get(waiter) is not None and",
        "if False and",
        WORKFLOWS + "test_a_timeout_of_zero_finds_an_event_after_expired_ones",
    ),
)

_DEFINITIONS = (
    Mutant(
        "a change of definitions is answered only when every partition has it",
        "konik.cluster.replica.frontend",
        "done = self._services.callers.barrier.guard(call.method, done)",
        "pass",
        SIMULATION,
    ),
    Mutant(
        "an update stays in the log until the last partition has it",
        LANES,
        "copied = min(",
        "copied = max(",
        DEFINITIONS + "test_an_update_counts_as_copied_only_when_every_partition_has_it",
    ),
    Mutant(
        "a receipt with a later table confirms no update",
        LANES,
        " and progress.table_version <= self.table.version",
        "",
        DEFINITIONS + "test_a_receipt_with_a_later_table_does_not_count_because_a_new_partition_may_lack_the_update",
    ),
    Mutant(
        "an update is applied once",
        LOG,
        "update.sequence > position and ",
        "",
        DEFINITIONS + "test_a_late_update_does_not_bring_a_deleted_definition_back",
    ),
    Mutant(
        "an update is applied only after the one before it",
        LOG,
        " and update.previous in (position, 0)",
        "",
        DEFINITIONS + "test_a_partition_that_has_lost_updates_in_a_recovery_leads_to_a_full_copy",
    ),
    Mutant(
        "a full copy deletes the definitions that partition 0 lacks",
        COPIES,
        "if each.key not in all_keys",
        "if False",
        DEFINITIONS + "test_a_partition_that_has_lost_updates_in_a_recovery_leads_to_a_full_copy",
    ),
    Mutant(
        "a new partition serves nobody before its full copy is complete",
        COPIES,
        "        if update.all_keys:\n",
        "        context.txn.delete(definitions.INCOMPLETE_KEY)\n        if update.all_keys:\n",
        DEFINITIONS + "test_a_new_partition_is_ready_only_after_its_full_copy",
    ),
    Mutant(
        "a partition keeps a deleted WfSpec for its own runs",
        COPIES,
        "wf_specs.retire(context, deleted)",
        "context.remove(table, change.key)",
        DEFINITIONS + "test_each_partition_keeps_a_deleted_wf_spec_while_its_own_runs_need_it",
    ),
)

MUTANTS = (*_MESSAGES, *_DEFINITIONS)
