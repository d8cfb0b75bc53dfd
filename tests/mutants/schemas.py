"""The check of an answer and the rescue after an unread output, one rule broken in each mutant."""

from tests.mutants.mutant import Mutant

LIVE = "konik.statemachine.engines.python.live"
CHECKS, RESCUES = "workflows/schemas/test_checks.py::", "workflows/schemas/test_unread_outputs.py::"
OPENAPI = "workflows/schemas/test_openapi.py::"

MUTANTS = (
    Mutant(
        "a generated Go field can be nil if it allows None",
        "konik.sdk.cli.record_schemas",
        'if _NULL not in fields[key].get("anyOf", ())',
        "if True",
        "unit/sdk/cli/test_record_schemas.py::test_a_field_has_one_type_or_any",
    ),
    Mutant(
        "an answer is checked with its saved fields",
        f"{LIVE}.steps.answers",
        "{*form.results, *sent}",
        "{*sent}",
        CHECKS + "test_a_draft_can_be_wrong_until_the_answer_includes_it",
    ),
    Mutant(
        "an amount in an answer keeps its digits",
        f"{LIVE}.sessions.checks",
        "if not is_kept_by_float(each)",
        "if False",
        CHECKS + "test_a_json_number_is_an_amount_only_if_it_keeps_its_digits",
    ),
    Mutant(
        "a refused answer shows no masked key",
        f"{LIVE}.sessions.checks",
        "programs.has_masks",
        "False",
        CHECKS + "test_a_refusal_has_no_masked_value_or_key",
    ),
    Mutant(
        "a rescue repeats no step whose result or answer was read",
        f"{LIVE}.repairs.unread_outputs",
        "return step if is_unread else None",
        "return step",
        RESCUES + "test_code_that_has_run_after_the_step_still_prevents_a_rescue",
    ),
    Mutant(
        "the OpenAPI document has only what the caller may use",
        "konik.statemachine.queries.schema_lists",
        "reader.allows((ACL_WORKFLOW, READ), wf_spec)",
        "True",
        OPENAPI + "test_a_caller_sees_only_what_it_may_use",
    ),
    Mutant(
        "a class around a namesake is not shared",
        "konik.api.programs.components",
        "ambiguous += users[name]",
        "pass",
        OPENAPI + "test_namesakes_and_the_classes_around_them_get_the_names_of_their_workflows",
    ),
)
