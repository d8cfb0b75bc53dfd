"""The rules for groups, persons and backends, one broken in each mutant."""

from tests.mutants.mutant import Mutant

TESTS = "security/test_people.py::"
MATRIX = TESTS + "test_each_caller_may_do_what_the_matrix_says"
FALLBACK = TESTS + "test_with_groups_nobody_falls_back_to_anonymous_or_to_a_group_of_their_name"
PEOPLE, COMMANDS = "konik.statemachine.runs.people", "konik.statemachine.commands.user_tasks"
ACCESS = "konik.statemachine.security.access"

MUTANTS = (
    Mutant(
        "people: no action displaces another",
        "konik.statemachine.runs.run_actions",
        " + context.next_arrival()",
        "",
        "workflows/test_run_history.py::test_no_action_displaces_another_or_enlarges_the_run_and_pages_lose_none",
    ),
    Mutant(
        "people: an action goes with its step",
        "konik.statemachine.engines.python.live.history.pruning",
        "yield from run_actions.drop(run, node_run.id.position)",
        "pass",
        "workflows/test_run_history.py::test_an_action_lasts_as_long_as_its_step",
    ),
    Mutant("people: a person acts only as themselves", PEOPLE, 'given not in ("", reader.principal)', "False", MATRIX),
    Mutant("people: a foreign form is closed", PEOPLE, "if not _is_assignee(reader, task)", "if False", MATRIX),
    Mutant("people: a colleague's claim holds", PEOPLE, "task.user_id != reader.principal", "False", MATRIX),
    Mutant("people: exclude binds a login", PEOPLE, "if reader.identity.is_login", "if False", MATRIX),
    Mutant(
        "people: an event names its caller",
        COMMANDS,
        "event.caller, event.reason = context.principal, reason",
        "pass",
        MATRIX,
    ),
    Mutant(
        "people: the second answer is refused",
        COMMANDS,
        "is_named or is_person",
        "is_named",
        TESTS + "test_a_person_needs_no_name_and_the_second_answer_is_told_of_the_first",
    ),
    Mutant("people: with groups, nobody is anonymous", ACCESS, "own.principal.id.id == ANONYMOUS", "False", FALLBACK),
    Mutant("people: no caller's name is a group", ACCESS, "not identity.is_group(name)", "True", FALLBACK),
    Mutant(
        "people: a repetition may have other groups",
        "konik.statemachine.dedup",
        "identity.name_in(command.principal)",
        "command.principal",
        TESTS + "test_a_repetition_with_other_groups_runs_once_and_the_audit_trail_has_only_the_name",
    ),
)
