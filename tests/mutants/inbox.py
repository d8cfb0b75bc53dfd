"""The rules of an inbox, one broken in each mutant."""

from tests.mutants.mutant import Mutant

QUERIES = "konik.statemachine.queries.forms"
TESTS = "workflows/test_inbox.py::"

MUTANTS = (
    Mutant(
        "the list of answers has only readable forms",
        "konik.statemachine.queries.answers",
        " if reader.allows(_READ, name)]",
        "]",
        "workflows/test_answers.py::test_a_caller_gets_only_the_forms_that_it_may_read",
    ),
    Mutant(
        "a viewer gets no masked draft",
        "konik.statemachine.queries.form_masks",
        'if x.HasField("saved")',
        "if False",
        "workflows/test_form_masks.py::test_a_caller_that_only_views_a_form_gets_no_masked_value",
    ),
    Mutant(
        "VIEW admits no poll",
        "konik.statemachine.execution.calls",
        "        if registered.kind is Kind.QUERY:\n            alternatives",
        "        if registered.kind is not Kind.COMMAND:\n            alternatives",
        "security/test_people.py::test_a_viewer_is_admitted_to_each_query_that_reads_and_to_no_command_or_stream",
    ),
    Mutant(
        "a person lists only their own groups",
        QUERIES,
        "is_own = is_member and ",
        "is_own = ",
        TESTS + "test_a_person_cannot_read_the_forms_of_others",
    ),
    Mutant(
        "a person reads no foreign form",
        QUERIES,
        "    people.require_visible(reader, task)\n",
        "",
        TESTS + "test_a_person_cannot_read_the_forms_of_others",
    ),
    Mutant(
        "a filter by name does not widen an ACL",
        QUERIES,
        " if each.name in (None, request.name)]",
        "]",
        TESTS + "test_acls_for_single_names_limit_the_rows_and_the_count",
    ),
    Mutant(
        "an inbox does not read an incomplete index",
        QUERIES,
        "index_backfill.is_complete(reader, indexes.RANKED_FORMS)",
        "not reader.inactive_indexes(USER_TASK_RUNS)",
        TESTS + "test_earlier_forms_are_listed_at_every_moment_of_an_upgrade",
    ),
    Mutant(
        "a split divides the index of an inbox",
        "konik.statemachine.splits.belonging",
        "    indexes.RANKED_FORMS: _in_wf_run(ids.UserTaskRunId),\n",
        "",
        "engine/partitions/test_inbox.py::test_each_form_is_listed_and_counted_once",
    ),
    Mutant(
        "an unknown key beside a sealed field is not sent",
        "konik.sdk.client.form_values",
        "of is None or ",
        "of is not None and ",
        TESTS + "test_a_dict_sends_no_plain_data_for_a_sealed_part",
    ),
)
