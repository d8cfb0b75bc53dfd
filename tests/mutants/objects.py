"""Mutants of the rules that keep a restored cluster and its original from losing objects."""

from tests.mutants.mutant import Mutant

COLLECTOR = "konik.sdk.client.collector"
HANDOVER = "konik.sdk.client.object_handover"
TEST = "workflows/envelopes/test_restores.py::test_"

MUTANTS = (
    Mutant(
        "objects: a restored cluster needs a handover",
        HANDOVER,
        "if not notes and not listed.restores:",
        "if not notes:",
        TEST + "a_restored_cluster_changes_nothing_in_the_location",
    ),
    Mutant(
        "objects: a handover ends the original's claim",
        HANDOVER,
        "if not notes and not listed.restores:",
        "if not listed.restores:",
        TEST + "after_a_handover_only_the_restored_cluster_collects",
    ),
    Mutant(
        "objects: a handover names a founding",
        HANDOVER,
        "{listed.founding.id}-{listed.restores}",
        "0-{listed.restores}",
        TEST + "a_handover_is_not_inherited_by_a_copy_or_a_namesake",
    ),
    Mutant(
        "objects: a copy does not inherit a handover with the founding",
        HANDOVER,
        "{listed.founding.id}-{listed.restores}",
        "{listed.founding.id}-0",
        TEST + "a_handover_is_not_inherited_by_a_copy_or_a_namesake",
    ),
    Mutant(
        "objects: a node of an earlier release may have been restored",
        HANDOVER,
        'await require_konik(client, "the collector")',
        "pass",
        TEST + "nodes_that_do_not_say_whether_they_were_restored_get_nothing_removed",
    ),
    Mutant(
        "objects: the handover is checked before each removal",
        COLLECTOR,
        "await self._claim.verify()  # Only now",
        "pass  # Only now",
        TEST + "a_handover_stops_a_sweep_that_has_started",
    ),
    Mutant(
        "objects: a handover is a gap in the holds",
        COLLECTOR,
        'self._records.last_s("gap"), self._claim.handover_s)',
        'self._records.last_s("gap"))',
        TEST + "a_restored_run_keeps_a_shared_object_whose_hold_the_original_has_dropped",
    ),
    Mutant(
        "objects: the original's marks count from the handover",
        COLLECTOR,
        "max(mark.hour_s + HOUR_S, self._claim.handover_s)",
        "mark.hour_s + HOUR_S",
        TEST + "the_marks_of_the_original_count_from_the_handover",
    ),
    Mutant(
        "objects: an unused object is first marked",
        COLLECTOR,
        "elif not found[name] and self._keep_unused_s:",
        "elif False:",
        TEST + "an_object_stays_for_15_days_after_it_is_first_found_unused",
    ),
    Mutant(
        "objects: a sweep unmarks an object that is used again",
        COLLECTOR,
        "is_used = mark.name.hour_s >= offered[mark.name.owner]",
        "is_used = False",
        TEST + "an_object_that_is_used_again_starts_over[sweep]",
    ),
    Mutant(
        "objects: a deletion unmarks the run's objects",
        COLLECTOR,
        "self._marks.clear(owner)",
        "pass",
        TEST + "an_object_that_is_used_again_starts_over[feed]",
    ),
)
