"""Mutants of the rules of the change feed."""

from tests.mutants.mutant import Mutant

FEED = "konik.statemachine.feed"
QUERIES = "konik.statemachine.queries.changes"
READER = "konik.sdk.client.feed_reader"
QUEUES = "engine/test_feed_queues.py::test_"
SPLITS = "engine/partitions/test_feed.py::test_"
SIMULATION = (
    "sim/partitions/test_partitions.py::test_every_change_arrives_in_the_order_of_its_run_while_partitions_split"
)

MUTANTS = (
    Mutant(
        "feed: a half of a split hides the other half's changes",
        QUERIES,
        "row.slots != len(own)",
        "False",
        SIMULATION,
    ),
    Mutant(
        "feed: the slots that have moved keep their position",
        READER,
        "self._positions[answered] = self._positions[rest] = self._positions.pop(asked)",
        "self._positions[answered], self._positions[rest] = self._positions.pop(asked), 2**40",
        SIMULATION,
    ),
    Mutant(
        "feed: an acknowledgement covers no later change of its batch",
        READER,
        "number == self._yielded and not self._is_within_batch",
        "True",
        SPLITS + "an_ack_covers_no_change_that_was_yielded_after_it",
    ),
    Mutant(
        "feed: an acknowledgement reaches both halves of a split",
        "konik.sdk.client.feed_acks",
        "served.end_slot",
        "slots.end",
        SPLITS + "an_ack_from_before_a_split_reaches_both_halves_and_no_later_change",
    ),
    Mutant(
        "feed: a split wakes the readers",
        "konik.statemachine.splits.fork",
        "queues.wake_readers(context)",
        "pass",
        SPLITS + "a_split_wakes_a_waiting_reader_and_tells_it_of_the_new_range",
    ),
    Mutant(
        "feed: dropped changes leave a gap",
        QUERIES,
        "after < state.dropped",
        "False",
        QUEUES + "a_slow_reader_gets_a_gap_and_then_the_latest_changes",
    ),
    Mutant(
        "feed: a restored partition repeats no position",
        f"{FEED}.queues",
        "max(state.last, meta.term(self._txn) << _TERM_SHIFT)",
        "state.last",
        QUEUES + "a_cursor_from_before_a_restore_hides_no_later_change",
    ),
    Mutant(
        "feed: the checkpoint of a masked task is masked",
        f"{FEED}.recording",
        "task_run is not None and not task_run.masked",
        "True",
        "workflows/test_changes.py::test_masked_values_stay_masked_after_their_run_is_gone",
    ),
    Mutant(
        "feed: a limited call's change keeps its place on the straight path",
        "konik.statemachine.straight.calls",
        "self._to_write()  # Its change",
        "pass  # Its change",
        "straight/test_cases.py::test_both_paths_agree[limited-neighbours-change_feed-unstarted]",
    ),
    Mutant(
        "limits: a call that is granted at once leaves a reading in the count of waiters",
        "konik.statemachine.straight.calls",
        "context.txn.get(count) is not None",
        "False",
        "straight/test_cases.py::test_both_paths_agree[keyed-calls-waiter_at_another_key-running]",
    ),
)
