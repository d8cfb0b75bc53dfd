"""Measures against hazards outside of the protocol's core, one broken in each: a test of that part must notice.

The hazards are those of pysyncobj's journal, start-up, snapshots, way of applying and wire (`tests/hazards/` shows what
it does), and those of a state that is made again from checkpoint and log.
"""

from tests.mutants.mutant import Mutant

JOURNAL = "unit/cluster/journal/test_journal.py::"
SNAPSHOT = "unit/cluster/store/test_snapshot.py::"
TRAFFIC = "unit/cluster/consensus/test_snapshot_transfer.py::"
APPLIER = "unit/cluster/test_applier.py::"
WIRE = "unit/cluster/peers/test_wire.py::"
DRIVER = "unit/cluster/consensus/test_driver.py::"
NODE = "unit/cluster/replica/test_replica.py::"
REPLAY = "engine/test_replay.py::"
LATER_FIELDS = "engine/test_later_fields.py::"
TRANSPORT = "unit/cluster/peers/test_transport.py::"
FILE = "unit/cluster/recovery/test_backup_file.py::"
BACKUP = "unit/cluster/recovery/test_backup.py::"
RECORDS = "unit/cluster/operations/test_backup_records.py::"
BLOCKS = "unit/cluster/store/test_blocks.py::"
COPIES = "unit/cluster/store/test_copies.py::"
RESTORE = "unit/cluster/recovery/test_restore.py::"
RECOVER = "unit/cluster/recovery/test_recover.py::"
PARTITIONS = "unit/cluster/recovery/test_partitions.py::"

_JOURNAL = (
    Mutant(
        "every commit of the log is synced",
        "konik.cluster.journal.environment",
        "sync=True, metasync=True",
        "sync=False, metasync=False",
        JOURNAL + "test_a_commit_is_on_the_disk_when_it_returns",
    ),
    Mutant(
        "synced is said only of what is",
        "konik.cluster.journal.writer",
        "        reason, pause = None, self._limits.retry_seconds_min\n",
        "        reason, pause = None, self._limits.retry_seconds_min\n"
        "        for each in operations:\n"
        "            self._post(partial(self._synced, getattr(each, 'number', 0)))\n",
        JOURNAL + "test_a_full_disk_is_reported_once_and_loses_nothing",
    ),
    Mutant(
        "what a full disk keeps out stays pending",
        "konik.cluster.journal.writer",
        "while (problem := self._attempt(operations)) is not None:",
        "while (problem := self._attempt(operations)) is not None and not operations.clear():",
        JOURNAL + "test_a_full_disk_is_reported_once_and_loses_nothing",
    ),
    Mutant(
        "any other error of the disk is fatal",
        "konik.cluster.journal.writer",
        "if not is_out_of_space(error, path, FREE_BYTES_MIN):",
        "if False:",
        JOURNAL + "test_any_other_error_of_the_disk_is_fatal_and_nothing_is_called_synced",
    ),
    Mutant(
        "a full map grows",
        "konik.cluster.journal.writer",
        "larger = min(2 * size, self._limits.map_bytes_max)",
        "larger = size",
        JOURNAL + "test_a_full_map_grows_and_nobody_notices",
    ),
    Mutant(
        "the HardState is in the transaction of the entries",
        "konik.cluster.journal.layout",
        "return _write_hard_state(transaction, write.hard_state, Extent(extent.first, write.entries[-1].index, own))",
        "return Extent(extent.first, write.entries[-1].index, own)",
        JOURNAL + "test_what_was_synced_is_found_again",
    ),
    Mutant(
        "entries replace everything behind them",
        "konik.cluster.journal.layout",
        "for stale in range(extent.first if reset else index, extent.last + 1):",
        "for stale in ():",
        JOURNAL + "test_entries_replace_everything_from_the_first_ones_index_on",
    ),
    Mutant(
        "a cut leaves the last entry",
        "konik.cluster.journal.layout",
        "end = min(to, extent.last, extent.first",
        "end = min(to, extent.last + 1, extent.first",
        JOURNAL + "test_a_cut_ahead_of_the_disk_leaves_the_last_entry",
    ),
    Mutant(
        "what a reset replaces is not written before it",
        "konik.cluster.journal.writer",
        "[it for it in operations if not isinstance(it, Write)]",
        "operations",
        JOURNAL + "test_what_a_reset_replaces_is_not_waited_for",
    ),
    Mutant(
        "a full disk gives way to a cut",
        "konik.cluster.journal.writer",
        "            self._free_pages()\n",
        "",
        JOURNAL + "test_a_map_at_its_limit_keeps_what_is_pending_until_a_cut_makes_room",
    ),
    Mutant(
        "an entry has a checksum",
        "konik.cluster.journal.records",
        "if _entry_sum(index, term, stored_previous, content) != stored:",
        "if False:",
        JOURNAL + "test_a_flipped_bit_anywhere_in_an_entry_stops_the_node",
    ),
    Mutant(
        "an entry knows the one before it",
        "konik.cluster.journal.records",
        "if previous_sum not in (None, stored_previous):",
        "if False:",
        JOURNAL + "test_an_entry_that_was_replaced_and_is_there_again_stops_the_node",
    ),
    Mutant(
        "the HardState has a checksum",
        "konik.cluster.journal.records",
        "if record[: _SUM.size] != _SUM.pack(crc32c(content, crc32c(key))):",
        "if False:",
        JOURNAL + "test_a_flipped_bit_in_the_hard_state_stops_the_node",
    ),
    Mutant(
        "a log ends where its HardState says",
        "konik.cluster.journal.layout",
        "if own is None or (entries[-1].index, own) != (last, last_sum):",
        "if own is None or entries[-1].index < hard_state.commit:",
        JOURNAL + "test_a_log_that_lost_its_end_stops_the_node",
    ),
    Mutant(
        "a log ends with what its HardState says",
        "konik.cluster.journal.layout",
        "if own is None or (entries[-1].index, own) != (last, last_sum):",
        "if own is None or entries[-1].index != last:",
        JOURNAL + "test_an_end_or_a_hard_state_that_was_replaced_and_is_there_again_stops_the_node",
    ),
)

_DIRECTORY = (
    Mutant(
        "a log is made once",
        "konik.cluster.journal.journal",
        "if _holds_log(transaction):",
        "if False:",
        JOURNAL + "test_a_log_is_made_once",
    ),
    Mutant(
        "a log belongs to one node of one cluster",
        "konik.cluster.journal.journal",
        "            identities.check(journal.identity, path, cluster, node)\n",
        "",
        JOURNAL + "test_the_log_of_another_cluster_is_refused",
    ),
    Mutant(
        "a state belongs to one node of one cluster",
        "konik.cluster.store.startup",
        "            _check_owner(path, found, cluster_id, node_id)\n",
        "            pass\n",
        "unit/cluster/store/test_startup.py::test_another_clusters_state_is_refused",
    ),
    Mutant(
        "a member with another directory has forgotten its promises",
        "konik.cluster.peers.admission",
        "recorded in (None, hello.directory)",
        "True",
        TRANSPORT + "test_a_member_with_another_directory_than_recorded_is_refused",
    ),
    Mutant(
        "founders are known by their directories to those, too, that never met them",
        "konik.cluster.maintenance.leader_duties",
        "        self._members.name_founders()\n",
        "",
        "sim/test_founders.py::test_a_founder_that_is_bootstrapped_again_does_not_count_for_a_node_that_never_met_it",
    ),
    Mutant(
        "who is founded anew has no later list of this cluster",
        "konik.cluster.peers.admission",
        "is_bootstrapped_again = hello.founder and (member is not None or recorded != hello.directory)",
        "is_bootstrapped_again = False",
        "unit/cluster/peers/test_admission.py::test_who_is_founded_anew_is_not_heard_whatever_list_it_has",
    ),
    Mutant(
        "who has joined is not remembered for a founder",
        "konik.cluster.peers.transport",
        "admission is Admission.MEMBER and hello.founder and",
        "admission is Admission.MEMBER and",
        TRANSPORT + "test_who_has_joined_is_not_remembered_for_the_founder_of_its_name",
    ),
    Mutant(
        "a removed member that is founded anew is not heard either",
        "konik.cluster.peers.admission",
        "hello.founder and (member is not None or recorded != hello.directory)",
        "hello.founder and member is not None",
        "unit/cluster/peers/test_admission.py::test_nor_is_who_was_founded_anew_after_it_had_been_removed",
    ),
    Mutant(
        "a founder is remembered also when the list names it",
        "konik.cluster.peers.transport",
        "                self._remember(self.hellos[name], connection.admission)\n",
        "",
        TRANSPORT + "test_a_founder_that_comes_to_be_a_member_while_it_is_heard_is_remembered",
    ),
)

_START = (
    Mutant(
        "a log without the checkpoint's entry begins anew",
        "konik.cluster.consensus.driver",
        "    if replaced:\n",
        "    if False:\n",
        DRIVER + "test_a_log_without_the_checkpoints_entry_begins_anew_durably",
    ),
    Mutant(
        "what waits for a sync leaves after it",
        "konik.cluster.consensus.driver",
        "while self._held and self._held[0][0] <= self._synced:",
        "while self._held:",
        DRIVER + "test_a_vote_leaves_only_after_its_sync",
    ),
    Mutant(
        "a follower reads what waits before it takes its leader for lost",
        "konik.cluster.consensus.driver",
        "            self._turned = now\n",
        "            self._turned = now\n            self.core.tick(now, self._chance())\n",
        DRIVER + "test_a_follower_reads_what_waits_before_it_takes_its_leader_for_lost",
    ),
    Mutant(
        "a leader reads what waits before it gives up its office",
        "konik.cluster.consensus.driver",
        "            self._turned = now\n",
        "            self._turned = now\n            self.core.tick(now, self._chance())\n",
        DRIVER + "test_a_leader_reads_what_waits_before_it_gives_up_its_office",
    ),
    Mutant(
        "a follower that was held up blames nobody",
        "konik.cluster.consensus.driver",
        "max(0.0, now - self._turned - self._pause_max)",
        "0.0",
        DRIVER + "test_a_follower_that_was_held_up_itself_goes_on_waiting_for_its_leader",
    ),
    Mutant(
        "a leader that was held up blames nobody",
        "konik.cluster.consensus.driver",
        "max(0.0, now - self._turned - self._pause_max)",
        "0.0",
        DRIVER + "test_a_leader_that_was_held_up_itself_goes_on_waiting_for_its_followers",
    ),
    Mutant(
        "silence is not being held up",
        "konik.cluster.consensus.driver",
        "min(self.core.wake_at, self._turned + self._pause_max)",
        "self.core.wake_at",
        DRIVER + "test_a_follower_campaigns_by_the_timer_alone",
    ),
    Mutant(
        "who is asked for a vote knows the time",
        "konik.cluster.consensus.driver",
        "self.core.at(now, max(0.0, now - self._turned - self._pause_max))",
        "pass",
        DRIVER + "test_who_is_asked_for_a_vote_knows_how_long_ago_its_leader_was_heard",
    ),
    Mutant(
        "a leader that cannot write gives up its office",
        "konik.cluster.consensus.driver",
        "if self.trouble is not None and not self.core.is_alone and not self.core.is_transferring:",
        "if False:",
        DRIVER + "test_a_leader_that_cannot_write_resigns_when_nobody_takes_over",
    ),
    Mutant(
        "a leader that cannot write takes no entries",
        "konik.cluster.consensus.driver",
        "            return None\n        self.wake()\n        return self.core.propose(data)",
        "            pass\n        self.wake()\n        return self.core.propose(data)",
        DRIVER + "test_a_single_node_that_cannot_write_keeps_its_office_and_refuses",
    ),
    Mutant(
        "a failed turn is the last one",
        "konik.cluster.consensus.driver",
        "            self.stop()\n            self._fatal(error)\n",
        "            self._fatal(error)\n",
        DRIVER + "test_a_failed_turn_is_the_last",
    ),
    Mutant(
        "the loop does not wait for what is read through",
        "konik.cluster.store.scrubber",
        "self._thread.submit(job)",
        "job.done(job.run())",
        NODE + "test_the_loop_goes_on_while_what_is_stored_is_read_through",
    ),
)

_SNAPSHOTS = (
    Mutant(
        "no copy is made of a damaged state",
        "konik.cluster.store.page_copy",
        "elif crc32c(page[start : end + size]) != RESIDUE:",
        "elif False:",
        SNAPSHOT + "test_no_copy_is_made_of_a_damaged_state",
    ),
    Mutant(
        "a copy has a checksum",
        "konik.cluster.store.snapshot",
        "if self._hash.digest() != self._checksum:",
        "if False:",
        SNAPSHOT + "test_a_copy_that_is_not_what_was_announced_or_not_newer_changes_nothing",
    ),
    Mutant(
        "a copy is of the entry that was announced",
        "konik.cluster.store.snapshot",
        "if (found.index, found.term) != (self._index, self._term):",
        "if False:",
        SNAPSHOT + "test_a_copy_that_is_not_what_was_announced_or_not_newer_changes_nothing",
    ),
    Mutant(
        "a copy is newer than what is here",
        "konik.cluster.store.snapshot",
        "if found.index <= applied:",
        "if False:",
        SNAPSHOT + "test_a_copy_that_is_not_what_was_announced_or_not_newer_changes_nothing",
    ),
    Mutant(
        "a copy is of this cluster",
        "konik.cluster.store.snapshot",
        "if found.cluster != cluster:",
        "if False:",
        SNAPSHOT + "test_a_copy_of_another_cluster_is_refused",
    ),
    Mutant(
        "a copy is on the disk before its name counts",
        "konik.cluster.store.snapshot",
        "        os.fsync(self._file.fileno())\n",
        "",
        SNAPSHOT + "test_a_copy_is_on_the_disk_before_its_name_counts_and_the_name_before_the_answer",
    ),
    Mutant(
        "the name of a copy is on the disk before the answer",
        "konik.cluster.store.snapshot",
        "        sync_directory(self._state)\n",
        "",
        SNAPSHOT + "test_a_copy_is_on_the_disk_before_its_name_counts_and_the_name_before_the_answer",
    ),
    Mutant(
        "what an unfinished copy leaves is removed",
        "konik.cluster.store.startup",
        "    remove_incoming(path)\n",
        "",
        "unit/cluster/store/test_startup.py::test_what_an_unfinished_copy_left_is_removed",
    ),
    Mutant(
        "a copy is sent in a window",
        "konik.cluster.consensus.snapshot_transfer",
        "outgoing.received + WINDOW_BYTES)",
        "outgoing.received + (1 << 60))",
        TRAFFIC + "test_only_a_window_of_chunks_is_ever_unconfirmed",
    ),
    Mutant(
        "a failed install is not acknowledged",
        "konik.cluster.consensus.snapshot_transfer",
        "outgoing.snapshot.index if frame.installed else None",
        "outgoing.snapshot.index",
        TRAFFIC + "test_the_receivers_last_word_ends_a_transfer",
    ),
    Mutant(
        "a copy's number is one of its sender's term",
        "konik.cluster.consensus.snapshot_transfer",
        "outgoing.transfer == frame.transfer:\n            self._forget(peer)",
        "outgoing.transfer[1] == frame.transfer[1]:\n            self._forget(peer)",
        TRAFFIC + "test_a_last_word_to_an_earlier_process_of_the_leaders_node_ends_nothing",
    ),
    Mutant(
        "only news is installed",
        "konik.cluster.consensus.snapshot_transfer",
        "if self._incoming is not None or not self._driver.accepts_snapshot(offer.last_index):",
        "if self._incoming is not None:",
        TRAFFIC + "test_an_offer_of_what_is_no_news_is_refused",
    ),
    Mutant(
        "an install is answered when the log has followed",
        "konik.cluster.consensus.driver",
        "self._after_next_write.append((sender, SnapshotResult(offer.transfer, True)))",
        "self._network.send(sender, SnapshotResult(offer.transfer, True))",
        DRIVER + "test_an_installed_copy_is_answered_only_when_the_log_has_followed",
    ),
)

_APPLYING = (
    Mutant(
        "entries are applied in slices",
        "konik.cluster.applier",
        "            if self._is_slice_over():",
        "            if False:",
        APPLIER + "test_a_long_entry_is_applied_in_slices_and_counts_only_when_it_is_done",
    ),
    Mutant(
        "a task is written before the rest of a small entry is applied",
        "konik.cluster.applier",
        "if self._yields and step.id is not None:",
        "if False:",
        APPLIER + "test_an_idle_replica_yields_once_after_the_result_of_an_urgent_command",
    ),
    Mutant(
        "no entry is left out",
        "konik.cluster.applier",
        "if entry.index != self.applied + 1:",
        "if False:",
        APPLIER + "test_a_gap_in_the_log_stops_the_replica",
    ),
    Mutant(
        "after an error nothing more is applied",
        "konik.cluster.applier",
        "            self._stopped = True\n            self._on_fatal(error)\n",
        "            self._on_fatal(error)\n",
        APPLIER + "test_after_an_error_nothing_more_is_applied_and_the_index_has_not_moved",
    ),
    Mutant(
        "a half applied entry goes with the state that it was applied to",
        "konik.cluster.applier",
        "        self._steps = None\n        self._fiber.abandon()\n",
        "        self._fiber.abandon()\n",
        APPLIER + "test_an_entry_that_is_half_applied_when_the_state_is_replaced_is_never_finished",
    ),
    Mutant(
        "nothing is applied while the state is replaced",
        "konik.cluster.applier",
        "while self._queue and not self.halted and not self._pauses:",
        "while self._queue and not self.halted:",
        APPLIER + "test_nothing_is_applied_while_the_state_is_being_replaced",
    ),
    Mutant(
        "a pause between two entries takes effect before the second",
        "konik.cluster.applier",
        "while self._queue and not self.halted and not self._pauses:",
        "paused = self._pauses\n        while self._queue and not self.halted and not paused:",
        APPLIER + "test_a_pause_after_an_entry_keeps_the_state_at_that_entry",
    ),
    Mutant(
        "what comes behind a defect is told to nobody before the others have been asked",
        "konik.cluster.applier",
        "if self.machine.internal_errors == self._settled_errors:",
        "if True:",
        APPLIER + "test_from_a_defect_on_nobody_hears_of_an_entry_before_it_is_settled",
    ),
    Mutant(
        "an entry in which a defect has shown does not count before that",
        "konik.cluster.applier",
        "if self.machine.internal_errors != self._settled_errors:",
        "if False:",
        APPLIER + "test_from_a_defect_on_nobody_hears_of_an_entry_before_it_is_settled",
    ),
    Mutant(
        "a state that may be wrong is not read",
        "konik.cluster.applier",
        "if index <= self.applied and self.is_sound:",
        "if index <= self.applied:",
        APPLIER + "test_nobody_reads_a_state_that_may_be_wrong",
    ),
    Mutant(
        "a state that is wrong is not kept",
        "konik.cluster.applier",
        "self._steps is None and not self.halted",
        "self._steps is None",
        APPLIER + "test_a_wrong_state_is_neither_built_on_nor_kept_even_if_a_copy_could_not_be_installed",
    ),
    Mutant(
        "the state of a replica that differs from most others is replaced",
        "konik.cluster.maintenance.checksums",
        "if right not in (None, own):",
        "if False:",
        "unit/cluster/maintenance/test_checksums.py::test_a_replica_is_wrong_when_most_have_another_hash",
    ),
    Mutant(
        "no entry is applied by code that does not know it",
        "konik.statemachine.machine",
        '        version.check(entry.version, transactions.release.known, f"entry {index}")\n',
        "",
        "engine/test_version.py::test_an_entry_of_a_later_version_is_not_applied_and_changes_nothing",
    ),
    Mutant(
        "a new method is unknown until its version is in force",
        "konik.statemachine.execution.calls",
        " or (registered.since and not registered.since.is_active(self._transactions.view))",
        "",
        "engine/test_version.py::test_a_method_of_a_later_version_is_unknown_to_all_until_that_version_is_in_force",
    ),
    Mutant(
        "a field that a release does not know reaches neither behaviour nor state",
        "konik.statemachine.version.requests",
        "    message.DiscardUnknownFields()\n",
        "",
        LATER_FIELDS + "test_states_are_equal_and_have_the_field_from_the_entry_on_that_raises_the_version",
    ),
)

_REPLAY = (
    Mutant(
        "ids come from the log, not from what the process has done before",
        "konik.statemachine.machine",
        "progress = EntryProgress(index, entry.time_ms)",
        'progress = self.__dict__["last"] = '
        'EntryProgress(index, entry.time_ms, getattr(self.__dict__.get("last"), "used", 0))',
        REPLAY + "test_a_node_that_stops_after_any_entry_comes_back_as_it_was",
    ),
    Mutant(
        "a checkpoint has all timers",
        "konik.cluster.store.writer",
        "in_blocks.append(key)",
        "key[:1] == b't' or in_blocks.append(key)",
        REPLAY + "test_a_node_that_stops_after_any_entry_comes_back_as_it_was",
    ),
    Mutant(
        "what is deleted is gone from the next checkpoint on",
        "konik.cluster.store.writer",
        "        if value is None:\n            self._delete(key)\n",
        "        if value is None:\n            pass\n",
        REPLAY + "test_a_node_that_stops_after_any_entry_comes_back_as_it_was",
    ),
    Mutant(
        "a checkpoint is of the entry that it names",
        "konik.cluster.store.checkpoint",
        "checkpoint = replace(before, index=index,",
        "checkpoint = replace(before, index=max(before.index, index - 1),",
        REPLAY + "test_a_node_that_stops_now_and_then_comes_back_as_it_was",
    ),
    Mutant(
        "who did what is durable before the checkpoint",
        "konik.cluster.store.checkpoint",
        "        run.first()\n        before = written_bytes()\n"
        "        image.write(run.checkpoint, run.frozen.pairs, self._pause)\n",
        "        before = written_bytes()\n"
        "        image.write(run.checkpoint, run.frozen.pairs, self._pause)\n        run.first()\n",
        "unit/cluster/store/test_checkpoint.py::test_what_must_be_durable_first_is_written_first_and_waited_for",
    ),
    Mutant(
        "who did what is told once though entries are applied again",
        "konik.cluster.audit.archive",
        "if record.entry > self.last]",
        "]",
        "unit/cluster/audit/test_trail.py::test_nothing_is_lost_or_told_twice_whatever_the_process_dies_between",
    ),
)

_WIRE = (
    Mutant(
        "a field has its type and its bounds",
        "konik.cluster.peers.wire",
        "if type(raw) is int and 0 <= raw <= NUMBER_MAX:",
        "if True:",
        WIRE + "test_what_is_no_frame_is_refused",
    ),
    Mutant(
        "a frame has exactly its fields",
        "konik.cluster.peers.wire",
        "        if len(values) != len(fields):\n",
        "        if False:\n",
        WIRE + "test_what_is_no_frame_is_refused",
    ),
    Mutant(
        "a frame has a limit",
        "konik.cluster.peers.wire",
        "        if length > self._bytes_max:\n",
        "        if False:\n",
        WIRE + "test_a_frame_over_the_limit_is_neither_sent_nor_awaited",
    ),
    Mutant(
        "an entry has a limit",
        "konik.cluster.peers.wire",
        "if type(content) is bytes and len(content) <= ENTRY_BYTES_MAX:",
        "if type(content) is bytes:",
        WIRE + "test_an_entry_over_the_limit_is_refused",
    ),
    Mutant(
        "nothing is unpickled",
        "konik.cluster.syncobj",
        "        module.pickle = NoPickle\n",
        "        pass\n",
        "unit/cluster/replica/test_syncobj_adapter.py::test_what_the_library_calls_pickle_raises_in_all_its_modules",
    ),
    Mutant(
        "ways around the core are barred",
        "konik.cluster.syncobj",
        "        setattr(replica, name, disabled(name, instead))\n",
        "        pass\n",
        "unit/cluster/replica/test_syncobj_adapter.py::test_ways_around_consensus_are_barred",
    ),
    Mutant(
        "only the newest connection of a peer is heard",
        "konik.cluster.peers.transport",
        "if self._connections.get(connection.peer) is connection and counts(",
        "if counts(",
        TRANSPORT + "test_a_newer_connection_replaces_the_older_which_is_heard_no_more",
    ),
    Mutant(
        "a stranger is not heard",
        "konik.cluster.peers.transport",
        "        if hello.cluster != ours.cluster:\n",
        "        if False:\n",
        TRANSPORT + "test_a_stranger_is_refused_with_the_reason",
    ),
    Mutant(
        "a member's certificate names it",
        "konik.cluster.peers.transport",
        "if names is not None and peer not in names:",
        "if False:",
        TRANSPORT + "test_a_certificate_that_names_somebody_else_is_refused",
    ),
    Mutant(
        "plain connections stay within the machine",
        "konik.cluster.peers.tls",
        "        if not address.is_loopback:\n",
        "        if False:\n",
        TRANSPORT + "test_plain_tcp_beyond_this_machine_is_refused",
    ),
    Mutant(
        "an answer to a read is for the process that asked",
        "konik.cluster.callers.reads",
        "(nonce, number) != (self._process.nonce, self._in_flight)",
        "number != self._in_flight",
        "unit/cluster/callers/test_reads.py::test_an_answer_to_an_earlier_process_of_the_node_is_nobodys",
    ),
    Mutant(
        "the wait for a larger batch ends without a further command",
        "konik.cluster.callers.proposer",
        "        self._retry_at(until + TIMER_SLACK_SECONDS)\n",
        "",
        "unit/cluster/callers/test_proposer.py::test_the_last_callers_of_a_busy_leader_wait_only_once",
    ),
    Mutant(
        "a refusal of commands is for the process that sent them",
        "konik.cluster.callers.proposer",
        "        if nonce != self._nonce:\n            return\n",
        "",
        "unit/cluster/callers/test_proposer.py::"
        "test_what_was_refused_to_an_earlier_process_of_the_node_says_nothing_about_this_one",
    ),
    Mutant(
        "an answer to a read is for queries that came before the question",
        "konik.cluster.replica.frontend",
        "max(self._current_for, latest)",
        "self._queries",
        "unit/cluster/replica/test_frontend.py::"
        "test_the_leaders_answer_counts_for_all_in_line_who_came_before_the_question_and_for_nobody_else",
    ),
)

_BACKUP = (
    Mutant(
        "a failure of the last encrypted write is raised",
        "konik.sdk.admin.encryption",
        "    sink.check()\n    encrypted.result()",
        "    encrypted.result()",
        "unit/sdk/admin/test_encryption.py::test_a_full_disk_fails_the_writer",
    ),
    Mutant(
        "a damaged encrypted file is noticed without a key",
        "konik.sdk.admin.encryption",
        " or header.crc != crc",
        "",
        "unit/sdk/admin/test_encryption.py::test_damage_is_found_without_a_key",
    ),
    Mutant(
        "a backup that has failed does not count",
        "konik.cluster.operations.administration",
        " and not report.problem:",
        ":",
        BACKUP + "test_a_backup_counts_when_the_client_has_stored_it",
    ),
    Mutant(
        "each destination has its own record",
        "konik.statemachine.partitions.backup_records",
        "(record.destination, record.kind) == (report.destination, report.kind)",
        "record.kind == report.kind",
        RECORDS + "test_one_destination_does_not_hide_another",
    ),
    Mutant(
        "a predecessor's backups do not count",
        "konik.statemachine.commands.cluster_nodes",
        "context.txn.delete(backup_records.KEY)",
        "pass",
        RECORDS + "test_a_successor_inherits_no_records",
    ),
    Mutant(
        "a backup has what was acknowledged anywhere",
        "konik.cluster.recovery.backup",
        "            if not await Frontend(self._replica.services).is_current(HOLD_SECONDS_MAX):\n",
        "            if False:\n",
        BACKUP + "test_it_begins_only_when_the_node_has_what_was_acknowledged_elsewhere",
    ),
    Mutant(
        "a backup begins with a checkpoint",
        "konik.cluster.recovery.backup",
        "            await self._checkpoint()\n",
        "",
        BACKUP + "test_what_was_acknowledged_a_moment_before_is_in_it",
    ),
    Mutant(
        "no checkpoint is of half an entry",
        "konik.cluster.store.log_compaction",
        " and self._applier.is_between_entries",
        "",
        "unit/cluster/store/test_log_compaction.py::test_none_begins_in_the_middle_of_an_entry",
    ),
    Mutant(
        "a backup's description has a checksum",
        "konik.cluster.recovery.backup_file",
        "    if digest != _digest(prefix + packed):\n",
        "    if False:\n",
        FILE + "test_no_byte_of_the_description_can_be_another_one",
    ),
    Mutant(
        "a backup's copy has a checksum",
        "konik.cluster.recovery.backup_file",
        "total.digest() != description.checksum:",
        "False:",
        FILE + "test_a_file_with_any_other_byte_is_refused",
    ),
    Mutant(
        "a backup ends where it says",
        "konik.cluster.recovery.backup_file",
        "if file.read(1):",
        "if False:",
        FILE + "test_a_file_with_something_behind_its_end_is_refused",
    ),
    Mutant(
        "nodes of a restored cluster meet none of the old one",
        "konik.cluster.recovery.restore",
        "    if description.cluster_id == config.cluster_id:\n",
        "    if False:\n",
        RESTORE + "test_a_cluster_with_the_id_of_the_old_one_is_refused",
    ),
    Mutant(
        "a backup is verified before anything is made",
        "konik.cluster.recovery.restore",
        '        backup_file.verify(file, description, phases("checking the file", True))\n',
        "",
        RESTORE + "test_a_damaged_backup_is_refused_and_nothing_is_made",
    ),
    Mutant(
        "a copy verifies every record",
        "konik.cluster.store.page_copy",
        "crc32c(page[start : end + size]) != RESIDUE",
        "False",
        COPIES + "test_a_damaged_value_fails_the_copy",
    ),
    Mutant(
        "a block is verified before it is opened",
        "konik.cluster.store.blocks",
        "unseal(key, record)",
        "record[:-4]",
        BLOCKS + "test_damage_in_a_block_is_found",
    ),
    Mutant(
        "a record is verified before it is packed",
        "konik.cluster.store.writer",
        "pairs[key] = unseal(key, self._cursor.value())",
        "pairs[key] = self._cursor.value()[:-4]",
        "unit/cluster/store/test_packer.py::test_a_damaged_record_is_not_sealed_into_a_block",
    ),
    Mutant(
        "no block is written while an earlier release may need the state",
        "konik.cluster.store.writer",
        "if stored is not None and version.PACKED_STATE.is_active({version.KEY: stored}):",
        "if stored is not None:",
        BLOCKS + "test_a_state_stays_plain_until_its_version_allows_blocks",
    ),
    Mutant(
        "a replaced block is not read from the cache",
        "konik.cluster.store.image",
        "        self.cache.clear()\n",
        "",
        BLOCKS + "test_the_cache_stays_within_its_limit_and_drops_replaced_blocks",
    ),
    Mutant(
        "a frontier retains no deleted key",
        "konik.cluster.store.writer",
        "            if frontier:\n",
        "            if False:\n",
        BLOCKS + "test_deleted_runs_are_neither_in_a_snapshot_nor_in_the_compacted_file",
    ),
    Mutant(
        "a compaction repeats the blocks that checkpoints have rewritten",
        "konik.cluster.store.image",
        "        self.on_written(writer.touched)\n",
        "",
        "unit/cluster/store/test_compaction.py::test_writes_and_checkpoints_continue",
    ),
    Mutant(
        "a copy pins the commit that it reads",
        "konik.cluster.store.reading",
        "self._store.image.pin()",
        "None",
        COPIES + "test_later_checkpoints_are_written_and_do_not_change_the_copy",
    ),
    Mutant(
        "a copy that has lost its pin is discarded",
        "konik.cluster.store.image",
        "pin.is_lost = True",
        "pass",
        COPIES + "test_a_map_that_must_grow_stops_the_copy_and_is_not_taken_for_damage",
    ),
    Mutant(
        "every record of a restored state is read first",
        "konik.cluster.recovery.base",
        "        if image.recount(progress) != found.hash:\n",
        "        if False:\n",
        RESTORE + "test_a_state_that_was_damaged_before_it_was_copied_is_refused",
    ),
    Mutant(
        "a restored state is on the disk before its name counts",
        "konik.cluster.recovery.base",
        "        os.fsync(copy.fileno())\n",
        "",
        RESTORE + "test_the_state_is_on_the_disk_before_its_name_is_and_both_before_the_log_counts",
    ),
    Mutant(
        "a restored log counts when the state is whole",
        "konik.cluster.journal.journal",
        "            before()\n"
        "            transaction.put(IDENTITY, seal(IDENTITY, identities.pack(identity)))\n"
        "            transaction.put(FOUNDERS, seal(FOUNDERS, founders.pack()))\n"
        "            layout.begin(transaction, base, HardState(term, None, base.index))\n",
        "            transaction.put(IDENTITY, seal(IDENTITY, identities.pack(identity)))\n"
        "            transaction.put(FOUNDERS, seal(FOUNDERS, founders.pack()))\n"
        "            layout.begin(transaction, base, HardState(term, None, base.index))\n"
        "        before()\n",
        RESTORE + "test_killed_at_any_step_it_leaves_what_no_node_starts_on_and_what_can_be_restored_into",
    ),
    Mutant(
        "a replay does not compare the state checksum",
        "konik.cluster.recovery.replay",
        "if state.index == cut.index and",
        "if False and",
        "unit/cluster/recovery/test_replay.py::test_a_replay_that_gives_another_state_is_refused",
    ),
    Mutant(
        "a continuous backup continues in another log",
        "konik.cluster.recovery.cuts",
        "if after.entry_digest and",
        "if False and",
        "unit/cluster/recovery/test_replay.py::test_only_the_same_log_continues_a_cut",
    ),
    Mutant(
        "a restored cluster begins in terms that the old one has not come to",
        "konik.cluster.recovery.restore",
        "last.term + LINEAGE_TERMS",
        "last.term",
        RESTORE + "test_all_nodes_begin_with_the_state_of_the_backup_and_a_log_of_its_last_entry",
    ),
    Mutant(
        "a state without a log is nobody's",
        "konik.cluster.recovery.restore",
        " or _checkpoint_in(state) != made:",
        ":",
        RESTORE + "test_a_state_without_a_log_is_nobodys_to_write_over",
    ),
    Mutant(
        "a bootstrap finds no state",
        "konik.cluster.data_directory",
        "        if state.exists():\n",
        "        if False:\n",
        RESTORE + "test_killed_at_any_step_it_leaves_what_no_node_starts_on_and_what_can_be_restored_into",
    ),
)

_RECOVERY = (
    Mutant(
        "a partition's snapshot ends at the cut",
        "konik.cluster.recovery.backup",
        "if self._replica.store.frozen is not None:",
        "if False:",
        PARTITIONS + "test_a_snapshot_ends_at_the_cut_although_an_earlier_checkpoint_delays_it",
    ),
    Mutant(
        "one of several partitions is not a backup",
        "konik.cluster.recovery.backup",
        "len(routing.current(self._replica.store.image).partitions) > 1",
        "False",
        PARTITIONS + "test_no_backup_holds_fewer_partitions_or_mixes_cuts",
    ),
    Mutant(
        "the snapshots of a backup have one routing table",
        "konik.cluster.operations.backups",
        "each.routing_version != routing.version",
        "False",
        PARTITIONS + "test_no_backup_holds_fewer_partitions_or_mixes_cuts",
    ),
    Mutant(
        "a restore needs every partition",
        "konik.cluster.recovery.base",
        "len(table.partitions) != len(snapshots)",
        "False",
        PARTITIONS + "test_the_snapshot_of_partition_0_alone_is_refused",
    ),
    Mutant(
        "recovered partitions get one routing table",
        "konik.cluster.recovery.partitions",
        "replica.take_over(self._table)\n        return",
        "replica.take_over(None)\n        return",
        PARTITIONS + "test_a_recovered_node_has_all_that_its_logs_held_also_after_an_interruption",
    ),
    Mutant(
        "nodes of a recovered cluster meet none of the old one",
        "konik.cluster.recovery.recover",
        "        if self._config.cluster_bytes == self.remains.cluster:\n",
        "        if False:\n",
        RECOVER + "test_a_cluster_with_the_id_of_the_old_one_is_refused",
    ),
    Mutant(
        "every record of what is left is read first",
        "konik.cluster.recovery.recover",
        "        if image.recount() != found.hash:\n",
        "        if False:\n",
        RECOVER + "test_a_damaged_state_is_refused",
    ),
    Mutant(
        "a recovered log counts when the state is marked",
        "konik.cluster.recovery.recover",
        "            self._assign_state(table)\n            self._journal.found(identity, listed, last)\n",
        "            self._journal.found(identity, listed, last)\n            self._assign_state(table)\n",
        RECOVER + "test_a_disk_that_takes_no_more_leaves_what_can_be_recovered_later",
    ),
    Mutant(
        "a recovered cluster begins in a term that nobody has promised anything in",
        "konik.cluster.recovery.recover",
        "max(stored.hard_state.term, self._log[-1].term)",
        "self._log[-1].term",
        RECOVER + "test_the_node_becomes_the_only_member_and_everything_it_had_counts",
    ),
    Mutant(
        "a recovered cluster begins in terms that the old one has not come to",
        "konik.cluster.recovery.recover",
        "self._term + LINEAGE_TERMS",
        "self._term + 1",
        RECOVER + "test_the_node_becomes_the_only_member_and_everything_it_had_counts",
    ),
    Mutant(
        "a recovered node knows nobody of the old cluster",
        "konik.cluster.journal.journal",
        "                transaction.delete(PEER + peer.encode())\n",
        "                pass\n",
        RECOVER + "test_the_node_becomes_the_only_member_and_everything_it_had_counts",
    ),
)

RELEASES = "releases/test_data.py::test_stored_data_gives_the_same_answers_and_its_runs_finish"

_FORMATS = (
    Mutant(
        "a key of the log keeps its name",
        "konik.cluster.journal.records",
        'HARD_STATE = b"term"',
        'HARD_STATE = b"hard-state"',
        RELEASES + "[71a44a8-directory]",
    ),
    Mutant(
        "a key of the state keeps its name",
        "konik.statemachine.meta",
        'b"time"',
        'b"entry-time"',
        RELEASES + "[71a44a8-backup]",
    ),
    Mutant(
        "the parts of a WfRun keep their key bytes",
        "konik.statemachine.storage.keys",
        'PART_VARIABLE = b"\\x02"\nPART_TASK_RUN = b"\\x03"',
        'PART_VARIABLE = b"\\x03"\nPART_TASK_RUN = b"\\x02"',
        RELEASES + "[71a44a8-backup]",
    ),
    Mutant(
        "a backup of format 0 is migrated",
        "konik.cluster.recovery.base",
        "        migrate_restored_state(directory)\n",
        "",
        RELEASES + "[6bd31b8-backup]",
    ),
    Mutant(
        "a peer before the previous release is refused",
        "konik.cluster.peers.transport",
        "if is_too_old(hello):",
        "if False:",
        TRANSPORT + "test_a_peer_before_the_previous_release_is_never_accepted_and_never_heard",
    ),
)

_FAILOVER = (
    Mutant(
        "an advertised address is used only within the cluster",
        "konik.sdk.transport.discovery",
        "if has_answered and self._is_own(address):",
        "if has_answered:",
        "unit/sdk/transport/test_discovery.py::test_another_cluster_gets_neither_the_call_nor_the_token",
    ),
    Mutant(
        "a renewal does not change a client's principal",
        "konik.sdk.transport.credentials",
        "files.require_renewal_of(self._files)",
        "pass",
        "unit/sdk/transport/test_renewals.py::test_rewritten_deleted_or_reused_files_are_no_renewal",
    ),
)

MUTANTS = (
    *_FAILOVER,
    *_JOURNAL,
    *_DIRECTORY,
    *_START,
    *_SNAPSHOTS,
    *_APPLYING,
    *_REPLAY,
    *_WIRE,
    *_BACKUP,
    *_RECOVERY,
    *_FORMATS,
)
