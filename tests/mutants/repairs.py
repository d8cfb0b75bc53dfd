"""The rules of `set`, `rescue` and `rewind`, one broken in each mutant."""

from tests.mutants.mutant import Mutant

ENGINE = "konik.statemachine.engines.python."
TESTS = "workflows/retracing/"

MUTANTS = (
    Mutant(
        "a retry in a branch gets a value that was set",
        ENGINE + "live.repairs.continuations",
        "if not changed or not version",
        "if thread.number or not changed or not version",
        TESTS + "test_assignments.py::test_a_retry_in_a_branch_uses_the_value",
    ),
    Mutant(
        "a retry does not repeat the side effects of its arguments",
        ENGINE + "live.repairs.recomputation",
        "not advances and before ==",
        "True or before ==",
        TESTS + "test_assignments.py::test_a_value_is_refused_if_the_retry_could_not_use_it",
    ),
    Mutant(
        "a retry keeps the iterator of its comprehension",
        "konik.statemachine.plan.dataflow",
        'self.search.calls(point.statement, "iter")',
        "False",
        TESTS + "test_assignments.py::test_a_comprehension_finishes_its_old_sequence",
    ),
    Mutant(
        "a retry is computed again only from the values that its step depends on",
        ENGINE + "live.repairs.recomputation",
        "names & flow.sources(step)",
        "names",
        TESTS + "test_assignments.py::test_an_unrelated_value_does_not_make_a_retry_a_new_call",
    ),
    Mutant(
        "held code does not change a value again that was set",
        "konik.statemachine.programs.probe",
        "self.changes[name] += weight",
        "pass",
        TESTS + "test_assignments.py::test_held_code_does_not_change_a_list_again_that_was_set",
    ),
    Mutant(
        "held code does not continue without a value that was set",
        ENGINE + "retrace.tracing.tracer",
        "if self.session.deferred:",
        "if False:",
        TESTS
        + "test_assignments.py::test_a_long_list_can_be_set_unless_held_code_has_changed_it_too_late_to_see_where",
    ),
    Mutant(
        "a value that was set keeps its type",
        ENGINE + "retrace.tracing.readers",
        "types[0] != types[1]",
        "False",
        TESTS + "test_assignments.py::test_held_code_does_not_get_a_value_without_its_type",
    ),
    Mutant(
        "a value that is set too late is reported",
        ENGINE + "retrace.assignments",
        "unread | passed_on",
        "unread",
        TESTS + "test_assignments.py::test_a_value_that_comes_too_late_is_reported",
    ),
    Mutant(
        "new code must read a value that was set",
        ENGINE + "retrace.tracing.readers",
        "(number == 0 and not is_read)",
        "False",
        TESTS + "test_assignments.py::test_a_run_stays_if_the_new_code_would_not_read_the_value",
    ),
    Mutant(
        "new code must hold no copy from before a value was set",
        ENGINE + "retrace.tracing.readers",
        "copies > had[1]",
        "False",
        TESTS + "test_assignments.py::test_a_run_stays_if_the_new_code_would_not_read_the_value",
    ),
    Mutant(
        "an unchecked move must read a value that was set",
        ENGINE + "retrace.migration.moves",
        "readers.after_handover(run, plan)",
        "()",
        TESTS + "test_assignments.py::test_an_unchecked_run_stays_if_the_new_code_would_not_read_the_value",
    ),
    Mutant(
        "a value that was set follows its renamed variable",
        ENGINE + "live.repairs.recomputation",
        "recording.name_in(plan, run, name)",
        "name",
        TESTS + "test_assignments.py::test_a_value_follows_its_renamed_variable_and_no_other",
    ),
    Mutant(
        "a rewind names a received event",
        ENGINE + "retrace.steps.losses",
        'node_run.external_event.HasField("external_event_id")',
        "False",
        TESTS + "test_rewinds.py::test_a_rewind_discards_a_received_event_only_with_a_consent",
    ),
    Mutant(
        "a rewind names an answered form",
        ENGINE + "retrace.steps.losses",
        ".status == DONE",
        ".status is None",
        TESTS + "test_rewinds.py::test_a_rewind_names_an_answer_that_the_paused_run_has_not_read_yet",
    ),
    Mutant(
        "a rewind names a running child",
        ENGINE + "retrace.steps.losses",
        "child.wf_run.status not in TERMINAL",
        "False",
        TESTS + "test_rewinds.py::test_a_rewind_duplicates_a_running_child_only_with_a_consent",
    ),
    Mutant(
        "a rewind names a value that it overwrites",
        ENGINE + "retrace.rewinds",
        "_add(self.progress.changed_by_body, self._changed())",
        "self._changed()",
        TESTS + "test_rewinds.py::test_a_rewind_overwrites_what_an_operator_or_a_handler_has_set_only_with_a_consent",
    ),
    Mutant(
        "each step of a finally block needs its consent",
        ENGINE + "retrace.failures.cleanups",
        "+= since(step, step.position + 1)",
        "+= since(step, step.position + 1)[:1]",
        TESTS + "test_cleanups.py::test_a_rescue_needs_a_consent_for_each_step_and_repeats_the_same_call",
    ),
    Mutant(
        "a rescue after a finally block repeats the same call",
        ENGINE + "retrace.failures.cleanups",
        "continuation.repeats = True",
        "pass",
        TESTS + "test_cleanups.py::test_a_rescue_needs_a_consent_for_each_step_and_repeats_the_same_call",
    ),
    Mutant(
        "a new call after a finally block needs the consent to repeat it",
        ENGINE + "retrace.failures.cleanups",
        "turn.findings[-1] = findings.again(step.plan)",
        "pass",
        TESTS + "test_cleanups.py::test_a_call_with_corrected_arguments_needs_its_own_consent",
    ),
    Mutant(
        "law 12: a value without an effect keeps the call",
        ENGINE + "live.repairs.continuations",
        "if changed and not is_same_call:",
        "if changed:",
        TESTS + "test_assignments.py::test_a_retry_is_a_new_call_only_if_the_value_itself_changes_its_arguments",
    ),
    Mutant(
        "a rewind restarts a computed sleep",
        ENGINE + "retrace.rewinds",
        "_add(main.cut.changed, [CLOCK])",
        "pass",
        TESTS + "test_rewinds.py::test_a_sleep_of_a_computed_length_starts_again",
    ),
    Mutant(
        "a rewind names the events of a grandchild",
        ENGINE + "retrace.steps.losses",
        "in _steps_of_child(start):",
        "in _steps_of_child(start) if start is step else ():",
        TESTS + "test_rewinds.py::test_a_rewind_names_what_an_abandoned_child_has_received_and_spawned",
    ),
)
