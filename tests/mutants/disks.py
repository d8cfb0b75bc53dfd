"""Mutants of the rules for full disks."""

from tests.mutants.mutant import Mutant

ALARMS = "konik.cluster.maintenance.disk_alarms"
ALARM_TESTS = "unit/cluster/maintenance/test_disk_alarms.py::test_"

MUTANTS = (
    Mutant(
        "disks: a full minority refuses nothing",
        ALARMS,
        "len(running) - len(full) < quorum.needed(len(view.voters())) <= len(running)",
        "full",
        ALARM_TESTS + "who_must_be_full",
    ),
    Mutant(
        "disks: deletions are accepted on full disks",
        ALARMS,
        " or method not in ADDS_DATA",
        "",
        ALARM_TESTS + "deletions_and_acknowledgements_are_accepted",
    ),
    Mutant(
        "disks: the alarm of a silent peer ends",
        ALARMS,
        "self._clock.monotonic() + ALARM_SECONDS",
        "inf",
        ALARM_TESTS + "an_alarm_ends_when_it_is_withdrawn_or_not_repeated",
    ),
    Mutant(
        "disks: half of the reserve must really be free",
        "konik.cluster.replica.reserve",
        "min(reusable, reserve // 2)",
        "reusable",
        "unit/cluster/replica/test_reserve.py"
        "::test_deleted_runs_end_the_alarm_without_a_compaction_unless_the_log_lacks_space",
    ),
)
