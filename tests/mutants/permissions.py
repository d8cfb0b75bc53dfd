"""Mutants of the rules for what a caller may read and do."""

from tests.mutants.mutant import Mutant

PEOPLE_TESTS = "security/test_people.py::"
MATRIX = PEOPLE_TESTS + "test_each_caller_may_do_what_the_matrix_says"
FALLBACK = PEOPLE_TESTS + "test_with_groups_nobody_falls_back_to_anonymous_or_to_a_group_of_their_name"
INBOX_TESTS = "workflows/test_inbox.py::"
OPTION_TESTS = "workflows/test_form_options.py::"
GUEST_TESTS = "workflows/guests/test_"
BULK_TESTS = "workflows/test_bulk_control.py::"

PEOPLE, COMMANDS = "konik.statemachine.runs.people", "konik.statemachine.commands.user_tasks"
ACCESS = "konik.statemachine.security.access"
QUERIES = "konik.statemachine.queries.forms"
REQUESTERS, OWN_RUNS = "konik.statemachine.runs.requesters", "requesters/test_own_runs.py::"
OWN_COMMANDS, OWN_QUERIES = "konik.statemachine.commands.requesters", "konik.statemachine.queries.requesters"

MUTANTS = (
    Mutant(
        "requesters: a namesake with another credential is another person",
        REQUESTERS,
        "(wf_run.started_by, wf_run.requester_credential) == (reader.principal, reader.identity.credential)",
        "wf_run.started_by == reader.principal",
        OWN_RUNS + "test_anothers_run_looks_like_a_missing_one",
    ),
    Mutant(
        "requesters: an id is bound to its caller",
        OWN_COMMANDS,
        "requesters.require_own_id(context, request.wf_spec_name, request.id)",
        "pass",
        OWN_RUNS + "test_she_can_use_no_id_but_her_own_and_learns_nothing_from_trying",
    ),
    Mutant(
        "requesters: only an offered request is sent",
        REQUESTERS,
        "handler.replies and handler.by_starter",
        "handler.replies",
        OWN_RUNS + "test_she_withdraws_where_the_workflow_offers_it",
    ),
    Mutant(
        "requesters: only a form that names them is theirs",
        REQUESTERS,
        "id == wf_run.id and people.is_caller(reader, form.user_id)",
        "id == wf_run.id",
        OWN_RUNS + "test_she_cannot_answer_her_groups_form_or_her_form_in_a_colleagues_run",
    ),
    Mutant(
        "requesters: a file must be their run's",
        OWN_COMMANDS,
        "ownership.require_own_objects(context, request)",
        "pass",
        OWN_RUNS + "test_she_gives_only_inputs_that_fit",
    ),
    Mutant(
        "requesters: an operator's reason stays hidden",
        OWN_QUERIES,
        "shown.failure_name and _is_declared(reader, wf_run, thread)",
        "shown.failure_name",
        OWN_RUNS + "test_an_outcome_has_a_message_only_for_a_declared_business_error",
    ),
    Mutant(
        "an unchanged definition needs its command's permission",
        "konik.statemachine.commands.definitions.unchanged",
        "context.require(method.permission, name_of(context.txn, context.tenant, method, request))",
        "pass",
        "workflows/deploys/test_unchanged.py::test_an_unchanged_definition_still_needs_its_permission",
    ),
    Mutant(
        "people: a person acts only as themselves", PEOPLE, "given and not is_caller(reader, given)", "False", MATRIX
    ),
    Mutant(
        "guests: no login answers a guest's form",
        PEOPLE,
        "if not reader.identity.is_guest:",
        "if False:",
        GUEST_TESTS + "asking.py::test_no_login_acts_as_the_guest_whatever_its_name_and_permissions",
    ),
    Mutant(
        "guests: only a guest has the guests' calls",
        ACCESS,
        "identity.unpack(principal).is_guest != is_guest",
        "False",
        GUEST_TESTS + "routes.py::test_a_guest_has_its_four_rpcs_and_nobody_else_has_them",
    ),
    Mutant(
        "guests: a link needs its signature",
        "konik.statemachine.meta.guest_links",
        "if not compare_digest(",
        "if not content and not compare_digest(",
        GUEST_TESTS + "routes.py::test_a_wrong_link_says_so_and_reaches_no_log",
    ),
    Mutant(
        "guests: a command checks the grant",
        "konik.statemachine.runs.guests",
        " or grant != user_tasks.guest_grant(reader, named, grant.expiry_ms)",
        "",
        GUEST_TESTS + "routes.py::test_the_state_machine_checks_the_grant_again",
    ),
    Mutant(
        "guests: an assignment ends the link",
        "konik.statemachine.runs.user_tasks",
        'task.ClearField("guest")',
        "pass",
        GUEST_TESTS + "asking.py::test_an_assignment_ends_the_link_and_keeps_the_draft",
    ),
    Mutant(
        "guests: a new link needs the permission to reassign",
        COMMANDS,
        "if not (people.has(context, task, REASSIGN) or people.has(context, task, WRITE_METADATA)):",
        "if False:",
        "security/test_guests.py::test_each_caller_may_do_with_a_guests_form_what_the_matrix_says",
    ),
    Mutant(
        "guests: another guest gets no draft",
        COMMANDS,
        "user_tasks.drop_draft(task, unless_by_guest=task.guest)",
        "pass",
        GUEST_TESTS + "reassigning.py::test_a_guest_does_not_get_the_draft_of_the_staff",
    ),
    Mutant(
        "erasure: an operator may not erase",
        "konik.statemachine.commands.erasure.command",
        "(ACL_WORKFLOW, ERASE)",
        "(ACL_WORKFLOW, 1)",
        "workflows/erasure/test_rules.py::test_only_the_role_eraser_may_erase",
    ),
    Mutant("people: a foreign form is closed", PEOPLE, "if not _is_assignee(reader, task)", "if False", MATRIX),
    Mutant("people: a colleague's claim holds", PEOPLE, "not is_caller(reader, task.user_id)", "False", MATRIX),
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
        PEOPLE_TESTS + "test_a_person_needs_no_name_and_the_second_answer_is_told_of_the_first",
    ),
    Mutant("people: with groups, nobody is anonymous", ACCESS, "own.principal.id.id == ANONYMOUS", "False", FALLBACK),
    Mutant("people: no caller's name is a group", ACCESS, "not identity.is_group(name)", "True", FALLBACK),
    Mutant(
        "people: a repetition may have other groups",
        "konik.statemachine.dedup",
        "identity.name_in(command.principal)",
        "command.principal",
        PEOPLE_TESTS + "test_a_repetition_with_other_groups_runs_once_and_the_audit_trail_has_only_the_name",
    ),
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
        "workflows/test_form_masks.py::test_no_other_caller_gets_a_masked_value_of_a_form",
    ),
    Mutant(
        "VIEW admits no poll",
        "konik.statemachine.execution.calls",
        "        if registered.kind is MethodKind.QUERY:\n            alternatives",
        "        if registered.kind is not MethodKind.COMMAND:\n            alternatives",
        "security/test_people.py::test_a_viewer_is_admitted_to_each_query_that_reads_and_to_no_command_or_stream",
    ),
    Mutant(
        "a person lists only their own groups",
        QUERIES,
        "is_own = is_member and ",
        "is_own = ",
        INBOX_TESTS + "test_a_person_cannot_read_the_forms_of_others",
    ),
    Mutant(
        "a person reads no foreign form",
        QUERIES,
        "    people.require_visible(reader, votes.visible_seat(reader, task) if is_foreign_seat else task)\n",
        "",
        INBOX_TESTS + "test_a_person_cannot_read_the_forms_of_others",
    ),
    Mutant(
        "a filter by name does not widen an ACL",
        QUERIES,
        " if each.name in (None, request.name)]",
        "]",
        INBOX_TESTS + "test_acls_for_single_names_limit_the_rows_and_the_count",
    ),
    Mutant(
        "an excluded name is refused in any letter case",
        "konik.api.programs.steps.forms",
        "name.strip().lower()",
        "name.strip()",
        OPTION_TESTS + "test_the_starter_is_excluded_and_the_answer_has_its_user_caller_and_time",
    ),
    Mutant(
        "distinct separates its keys",
        "konik.statemachine.runs.four_eyes",
        "(form.distinct, folded(name))",
        '("", folded(name))',
        OPTION_TESTS + "test_nobody_answers_two_forms_with_one_key_even_while_the_run_is_paused",
    ),
    Mutant(
        "a rewind keeps the earlier answers",
        "konik.statemachine.runs.four_eyes",
        "each.abandoned_from <= position <=",
        "position <=",
        OPTION_TESTS + "test_a_rewind_frees_only_the_answers_that_it_drops",
    ),
    Mutant(
        "a restart frees its signers",
        "konik.statemachine.runs.four_eyes",
        "wf_run.restarts != answer.restarts",
        "False",
        OPTION_TESTS + "test_the_answers_of_a_child_and_those_before_a_restart_do_not_count",
    ),
    Mutant(
        "keep_steps frees no signer",
        "konik.statemachine.runs.four_eyes",
        "if counted_answer(context, form, name) is None:",
        "if True:",
        OPTION_TESTS + "test_an_answer_outlasts_its_dropped_step_only_while_it_counts",
    ),
    *(
        Mutant(
            f"webhooks: {rule}", f"konik.statemachine.{module}", old, new, f"workflows/webhooks/test_access.py::{test}"
        )
        for rule, module, old, new, test in (
            (
                "a deploy needs RUN",
                "commands.definitions.webhook_defs",
                "context.require((ACL_EXTERNAL_EVENT, RUN), event)",
                "pass",
                "test_a_deploy_needs_run_on_the_event_unless_nothing_changes",
            ),
            (
                "only the listener signs",
                "commands.webhooks",
                "request.is_signed and not webhooks",
                "False and not webhooks",
                "test_a_webhook_can_only_deliver_to_itself",
            ),
            (
                "an unsigned delivery needs RUN",
                "commands.webhooks",
                "if not request.is_signed:",
                "if False:",
                "test_each_call_needs_the_permission_of_the_event",
            ),
            (
                "a body needs READ",
                "queries.webhooks",
                "reader.require(_READ, delivery.event)",
                "pass",
                "test_each_call_needs_the_permission_of_the_event",
            ),
            (
                "a mask hides the body",
                "queries.webhooks",
                "MASK.str if delivery.is_masked",
                "MASK.str if False",
                "test_a_masked_field_hides_the_whole_body",
            ),
        )
    ),
    Mutant(
        "listed runs: each workflow needs its permission",
        "konik.statemachine.commands.bulk_control",
        "context.require((ACL_WORKFLOW, needed), selection.wf_spec_name)",
        "pass",
        BULK_TESTS + "test_the_caller_needs_the_permission_for_every_run_or_no_job_starts",
    ),
    Mutant(
        "listed runs: a run belongs to the named workflow",
        "konik.statemachine.runs.bulk_control",
        "wf_run.wf_spec_id.name == order.wf_spec_name and ",
        "",
        BULK_TESTS + "test_a_run_is_not_reached_under_the_name_of_another_workflow",
    ),
    Mutant(
        "a secret ballot hides the values of others",
        "konik.statemachine.runs.form_secrets",
        "    votes.keep_only_values_of(form, person)\n",
        "",
        "workflows/test_votes.py::test_no_voter_reads_anothers_secret_answer_or_draft",
    ),
)
