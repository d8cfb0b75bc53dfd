"""The rules by which a deploy keeps the meaning of stored values, one broken in each mutant."""

from tests.mutants.mutant import Mutant

RANDOM = "workflows/test_random_deploys.py::test_an_accepted_deploy_keeps_the_meaning_of_every_value"

MUTANTS = (
    Mutant(
        "a deploy keeps the name behind each value of an enum",
        "konik.sdk.registration.compatibility",
        """if any(written.names.get(other) == text for other in found) and read.names.get(name, text) == text:""",
        "if found:",
        RANDOM + "[parameter_type]",
    ),
    Mutant(
        "a deploy keeps the events of new senders readable for live runs",
        "konik.sdk.registration.meanings",
        """case "event":\n                    found = _both_ways(old, new, place)""",
        """case "event":\n                    found = forward(old, new, place)""",
        RANDOM + "[event]",
    ),
    Mutant(
        "a deploy compares a waiting event with the version that it was sent to",
        "konik.sdk.registration.meanings",
        "replaced_at = spec.created_at",
        "return",
        "workflows/test_changed_types.py::test_an_event_that_has_waited_through_two_deploys_keeps_its_meaning",
    ),
    Mutant(
        "a migration keeps the meaning of an input that the run has not read",
        "konik.statemachine.engines.python.live.sessions.inputs",
        "return None if class_changes.means_the_same",
        "return None if True or class_changes.means_the_same",
        "workflows/test_migration.py::test_a_run_stays_if_the_new_version_would_misread_an_input_that_it_has_not_read",
    ),
    Mutant(
        "a migration gives a value the type of its variable",
        "konik.statemachine.programs.variable_types",
        "return definitions.codec.link(described)",
        "return definitions.any_type",
        "workflows/test_migration.py::test_a_given_value_gets_the_type_of_its_new_variable",
    ),
    Mutant(
        "a wait that a handover replaces keeps its start",
        "konik.statemachine.engines.python.live.migration",
        "return at.run.now_ms - milliseconds(at.node_run.arrival_time)",
        "return 0",
        "workflows/test_handover.py::test_a_timer_keeps_its_start_even_if_it_changes",
    ),
)
