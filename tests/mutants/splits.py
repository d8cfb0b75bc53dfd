"""The rules of a split, one broken in each mutant."""

from tests.mutants.mutant import Mutant

PURE = "konik.statemachine.splits."
STORE = "konik.cluster.partitions.split."
SPLITS = "engine/partitions/test_splits.py::"
STORIES = "engine/partitions/test_split_stories.py::test_a_split_divides_a_random_state"
FORKER = "unit/cluster/partitions/test_forker.py::"

MUTANTS = (
    Mutant(
        "a foreign timer does not fire",
        PURE + "belonging",
        "return slots.of_key(key[_TIMER_OWNER:])",
        "return None",
        SPLITS + "test_a_timer_fires_only_in_the_half_that_has_its_run",
    ),
    Mutant(
        "a foreign attempt is not assigned",
        PURE + "belonging",
        "    keys.TASK_QUEUE,\n",
        "",
        SPLITS + "test_each_half_assigns_and_counts_only_its_own_tasks",
    ),
    Mutant(
        "a foreign index entry is hidden and swept",
        PURE + "belonging",
        "home = _INDEXES.get(letter(key))",
        "home = None",
        STORIES,
    ),
    Mutant(
        "the child hides the parent's metric windows",
        PURE + "belonging",
        "start_ms < self._first_window_ms",
        "False",
        SPLITS + "test_only_the_parent_has_the_metrics_from_before_the_fork",
    ),
    Mutant(
        "the child starts without the parent's current minute",
        PURE + "fork",
        " keys.METRIC_COUNT,",
        "",
        SPLITS + "test_only_the_parent_has_the_metrics_from_before_the_fork",
    ),
    Mutant(
        "the child starts without the parent's assignments",
        PURE + "fork",
        " keys.ASSIGNED,",
        "",
        SPLITS + "test_a_task_that_a_worker_has_is_not_repeated",
    ),
    Mutant(
        "the child keeps the results of request ids",
        PURE + "fork",
        " keys.ASSIGNED,",
        " keys.ASSIGNED, keys.CLIENT_RESULT,",
        SPLITS + "test_a_repeated_request_gets_its_first_result_from_the_child",
    ),
    Mutant(
        "a deferred batch of a bulk job runs in the parent only",
        PURE + "fork",
        "    child |= dict.fromkeys(_addressed_to_parent(state))\n",
        "",
        SPLITS + "test_a_deferred_batch_of_a_bulk_job_runs_once",
    ),
    Mutant(
        "the parent tells the child of an attempt that no worker got",
        "konik.statemachine.runs.tasks.queue",
        "            moved.append(assigned)\n",
        "",
        SPLITS + "test_the_child_repeats_a_task_that_the_parent_never_delivered",
    ),
    Mutant(
        "the census finds the slot of each run",
        PURE + "census",
        "wf_run, moves = key[:part],",
        "wf_run, moves = key[:1],",
        STORIES,
    ),
    Mutant(
        "the first key of a range is not a foreign one",
        PURE + "hiding",
        "self._is_foreign(*found)",
        "False",
        SPLITS + "test_a_timer_fires_only_in_the_half_that_has_its_run",
    ),
    Mutant(
        "the census follows changes before its cursor",
        PURE + "census",
        "if key < split.cursor:",
        "if False:",
        STORIES,
    ),
    Mutant(
        "the census counts a change after its cursor only when it gets there",
        PURE + "census",
        "if key < split.cursor:",
        "if True:",
        STORIES,
    ),
    Mutant(
        "a new key ends a gap of foreign keys",
        PURE + "hiding",
        "if value is not None and key[0] in self._gaps.tables:",
        "if False:",
        SPLITS + "test_a_task_is_found_after_a_row_of_foreign_ones",
    ),
    Mutant(
        "a rollback deletes the tally",
        PURE + "phases",
        "    census.take(context.txn)\n",
        "",
        SPLITS + "test_a_split_rolls_back_if_a_replica_is_silent_or_fails",
    ),
    Mutant(
        "the fork waits for every founder",
        PURE + "phases",
        "elif all(_is_ready(",
        "elif any(_is_ready(",
        SPLITS + "test_the_parent_forks_only_when_every_replica_is_ready_in_this_term",
    ),
    Mutant(
        "a founder's report counts only in its term",
        PURE + "phases",
        " and founder.term == meta.term(context.txn)",
        "",
        SPLITS + "test_the_parent_forks_only_when_every_replica_is_ready_in_this_term",
    ),
    Mutant(
        "the parent sweeps only once the child serves",
        PURE + "phases",
        " and request.child_serves",
        "",
        SPLITS + "test_the_parent_keeps_the_childs_data_until_the_child_has_answered",
    ),
    Mutant(
        "a split's recorded phase never goes back",
        PURE + "plans",
        " or reported.phase < before",
        "",
        SPLITS + "test_a_late_report_does_not_take_a_split_back",
    ),
    Mutant(
        "no checkpoint passes a fork that is not written",
        STORE + "forker",
        "if pending is not None and checkpoint.index >= pending.entry:",
        "if False:",
        FORKER + "test_no_checkpoint_passes_a_fork_that_is_not_written",
    ),
    Mutant(
        "a fork copies the state again if the copy is not current",
        STORE + "forker",
        "directory.copy(self._store.image)",
        "pass",
        FORKER + "test_a_fork_does_not_use_a_copy_that_has_missed_a_checkpoint",
    ),
    Mutant(
        "a replica is ready only once it has reached the child's processes",
        STORE + "forker",
        "if not missing:",
        "if True:",
        FORKER + "test_a_split_rolls_back_if_a_process_of_the_child_cannot_be_reached",
    ),
    Mutant(
        "a founder without the state does not campaign",
        STORE + "directory",
        "founders.including(me._replace(votes=False))",
        "founders",
        FORKER + "test_a_founder_that_missed_the_fork_starts_empty_and_cannot_campaign",
    ),
)
