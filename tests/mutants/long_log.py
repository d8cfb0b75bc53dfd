"""The rules of the log's tail and of stalled writes, outside Raft's core."""

from tests.mutants.mutant import Mutant

DRIVER = "unit/cluster/consensus/test_driver.py::"
SEGMENTS = "unit/cluster/journal/test_segments.py::"
SIMULATED = "sim/test_long_log.py::"

MUTANTS = (
    Mutant(
        "long log: a failed fetch leads to a snapshot",
        "konik.cluster.consensus.driver",
        "self.core.tail_starts_at(min(base, end))",
        "pass",
        SIMULATED + "test_a_follower_gets_a_snapshot_if_the_tail_is_damaged",
    ),
    Mutant(
        "long log: pinned segments outlast the retention",
        "konik.cluster.consensus.driver",
        "core.pinned, moved)",
        "None, moved)",
        SIMULATED + "test_one_snapshot_is_enough_although_it_takes_longer_than_the_log_is_kept",
    ),
    Mutant(
        "long log: few entries wait in memory",
        "konik.cluster.consensus.driver",
        "        self._moving_bytes += size\n",
        "",
        DRIVER + "test_a_stalled_tail_neither_stops_writes_nor_fills_the_memory",
    ),
    Mutant(
        "long log: a pin does not fill the disk",
        "konik.cluster.journal.segments",
        "self.size <= retention.pinned_size",
        "True",
        SEGMENTS + "test_the_oldest_segments_give_way",
    ),
    Mutant(
        "long log: another log's entries are not served",
        "konik.cluster.journal.segments",
        "self._owner + base",
        "base",
        SEGMENTS + "test_the_files_of_another_log_are_deleted",
    ),
    Mutant(
        "long log: a leader with a full log hands over",
        "konik.cluster.maintenance.fitness",
        "if is_me and self._driver.core.is_log_full:",
        "if False:",
        SIMULATED + "test_a_leader_whose_log_is_full_hands_over",
    ),
    Mutant(
        "long log: a follower with a full log is no successor",
        "konik.cluster.maintenance.apply_lag",
        "if not self._is_log_full():",
        "if True:",
        SIMULATED + "test_if_all_logs_are_full_the_leader_stays_and_reports_it",
    ),
    Mutant(
        "long log: a leader that stops applying hands over",
        "konik.cluster.maintenance.fitness",
        " and self._stalls.reason is None",
        "",
        SIMULATED + "test_a_leader_that_stops_applying_hands_over",
    ),
)
