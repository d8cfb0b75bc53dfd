"""Mutants of the rules that keep the object of a `Stored` value for as long as a run can read it."""

from tests.mutants.mutant import Mutant

COLLECTOR = "konik.sdk.client.collector"
OWNERSHIP = "workflows/envelopes/test_ownership.py::test_"
HISTORIES = "workflows/envelopes/test_histories.py::test_an_object_is_removed_only_after_everything_that_refers_to_it"

MUTANTS = (
    Mutant(
        "objects: another owner's envelope is copied",
        "konik.sdk.values.codec.enclosure",
        "or name.lasts_for(owner):",
        "or True:",
        HISTORIES + "[2]",
    ),
    Mutant(
        "objects: what a workflow sends is held for its receiver",
        COLLECTOR,
        "self._records.note_hold(owner, hour_s, holder)",
        "pass",
        OWNERSHIP + "an_untyped_envelope_outlasts_the_run_that_it_comes_from[by_workflows_send-make]",
    ),
    Mutant(
        "objects: only a cluster that uses the location removes anything",
        COLLECTOR,
        "elif not self._claim.is_confirmed or name",
        "elif name",
        OWNERSHIP + "the_wrong_cluster_removes_nothing_and_does_not_lock_out_the_right_one",
    ),
    Mutant(
        "objects: a caller cannot hand over another owner's envelope",
        "konik.statemachine.runs.ownership",
        "return bool(foreign) and",
        "return False and",
        OWNERSHIP + "the_cluster_refuses_an_object_of_another_owner",
    ),
)
