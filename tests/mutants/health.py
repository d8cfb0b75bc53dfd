"""Mutants of the rules of the health check and of the disk reserve."""

from tests.mutants.mutant import Mutant

REPLICATION = "konik.cluster.operations.health.replication"
ALARMS = "konik.cluster.maintenance.disk_alarms"
RULES = "unit/cluster/operations/test_health_rules.py::test_"
ALARM_TESTS = "unit/cluster/maintenance/test_disk_alarms.py::test_"

MUTANTS = (
    Mutant(
        "health: an empty replica has no vote, whatever the others list",
        REPLICATION,
        " or node not in _voters(status)",
        "",
        RULES + "an_empty_replica_has_no_vote_although_the_others_list_its_predecessor",
    ),
    Mutant(
        "health: a partition with a working majority is not sent to a recovery",
        REPLICATION,
        "2 * len(voters.difference(nodes)) > len(voters)",
        "False",
        RULES + "replicas_that_only_lack_a_connection_are_not_sent_to_a_recovery",
    ),
    Mutant(
        "health: an outage with a curable cause is not sent to a recovery",
        REPLICATION,
        " if kind not in _CURABLE",
        "",
        RULES + "a_curable_cause_comes_first_and_no_recovery_is_advised",
    ),
    Mutant(
        "health: a planned restart does not hide a lost majority",
        REPLICATION,
        "if not self._is_available:",
        "if not self._is_available and restarting.isdisjoint(self._faults):",
        RULES + "a_planned_restart_is_no_problem_unless_it_costs_a_majority",
    ),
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
