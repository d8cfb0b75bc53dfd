"""Mutants of the rules for which replica leads, and for the time that it gives to entries."""

from tests.mutants.mutant import Mutant

FITNESS = "konik.cluster.maintenance.fitness"
CLOCKS = "konik.cluster.maintenance.clock_offsets"
DRIVER = "konik.cluster.consensus.driver"
SERVICES = "konik.cluster.replica.services"
TESTS = "sim/test_fitness.py::test_"

MUTANTS = (
    Mutant(
        "fitness: a lone founder's clock does not set the time",
        "konik.cluster.maintenance.leader_duties",
        " or has_majority() or ",
        " or True or ",
        "unit/cluster/replica/test_services.py"
        "::test_a_founder_dates_no_entry_until_a_majority_has_joined_or_it_gives_up",
    ),
    Mutant(
        "fitness: a wrong clock is unfit",
        FITNESS,
        "abs(error) > (OFF_SECONDS if is_me else SUCCESSOR_OFF_SECONDS)",
        "False",
        TESTS + "a_wrong_clock_does_not_lead_after_the_founding_or_a_restart_of_all",
    ),
    Mutant(
        "fitness: an old backlog is unfit",
        FITNESS,
        " and applier.backlog_seconds <= LAG_SECONDS_MAX",
        "",
        TESTS + "an_unfit_replica_is_not_elected_and_does_not_delay_the_election",
    ),
    Mutant(
        "fitness: a long backlog is unfit",
        FITNESS,
        "applier.backlog <= LAG_ENTRIES_MAX and ",
        "",
        TESTS + "a_long_backlog_counts_as_soon_as_it_arrives",
    ),
    Mutant(
        "fitness: a follower's backlog is a reason to refuse a transfer",
        FITNESS,
        "self._apply_lag.keeps_up(name)",
        "True",
        TESTS + "a_requested_transfer_is_refused_with_the_reason",
    ),
    Mutant(
        "fitness: a slow entry does not depose a leader",
        FITNESS,
        "is_prompt or (self._is_working_leader() and self._stalls.reason is None)",
        "is_prompt",
        TESTS + "a_working_leader_is_not_replaced_for_a_slow_entry",
    ),
    Mutant(
        "fitness: an unfit replica campaigns later",
        DRIVER,
        "if self.core.handicap or now >= self.core.wake_at:",
        "if False:",
        TESTS + "an_unfit_replica_is_not_elected_and_does_not_delay_the_election",
    ),
    Mutant(
        "fitness: an unfit replica declines a transfer",
        DRIVER,
        "isinstance(frame, TimeoutNow)",
        "False",
        TESTS + "an_unfit_replica_declines_the_lead_if_the_leader_has_misjudged_it",
    ),
    Mutant(
        "fitness: a transfer prefers a fit voter",
        "konik.cluster.raft.rules.leadership_transfer",
        "fit or targets",
        "targets",
        TESTS + "a_stopping_leader_hands_over_to_a_fit_replica",
    ),
    Mutant(
        "fitness: a leader knows its followers' backlogs before it stops",
        FITNESS,
        "self._apply_lag.probe(name)",
        "pass",
        TESTS + "a_stopping_leader_hands_over_to_a_fit_replica",
    ),
    Mutant(
        "fitness: an unfit leader hands over",
        FITNESS,
        "now >= self._grace_until or ",
        "",
        TESTS + "a_leader_whose_clock_jumps_keeps_the_time_and_hands_over",
    ),
    Mutant(
        "fitness: a leader outlasts a step of all clocks",
        FITNESS,
        "now >= self._grace_until",
        "True",
        TESTS + "when_all_clocks_are_set_back_the_leader_stays_and_the_offset_shrinks",
    ),
    Mutant(
        "fitness: a leader with a backlog hands over at once",
        FITNESS,
        " or not self._is_working_leader()",
        "",
        TESTS + "a_replica_that_must_lead_with_a_backlog_hands_over_without_applying_it",
    ),
    Mutant(
        "fitness: unfit replicas do not pass the lead around",
        FITNESS,
        " and self.transfer_objection(None) is None",
        "",
        TESTS + "if_all_are_unfit_one_leads_until_another_is_fit",
    ),
    Mutant(
        "fitness: entries get the majority's time",
        SERVICES,
        "clocks.majority_wall",
        "self._clock.wall",
        TESTS + "a_wrong_clock_that_must_lead_uses_the_majoritys_time_and_hands_over",
    ),
    Mutant(
        "fitness: without a majority the earlier clock counts",
        CLOCKS,
        "min(offsets[-needed:], default=0.0)",
        "offsets[len(offsets) // 2]",
        TESTS + "of_two_clocks_the_earlier_counts_until_a_third_decides",
    ),
    Mutant(
        "fitness: a provisional time catches up",
        "konik.cluster.clock",
        "= not is_confirmed()",
        "= False",
        TESTS + "of_two_clocks_the_earlier_counts_until_a_third_decides",
    ),
    Mutant(
        "fitness: clocks are compared on connecting",
        SERVICES,
        "self.maintenance.clock_offsets.on_connected(peer)",
        "pass",
        TESTS + "a_fit_replica_campaigns_at_once_after_its_restart",
    ),
    Mutant(
        "fitness: the preferred leader must be fit",
        "konik.cluster.partitions.placement.preference",
        " and services.maintenance.fitness.is_fit(preferred)",
        "",
        "sim/partitions/test_replicas.py::test_the_preferred_replica_leads_again_only_when_its_clock_is_right",
    ),
)
