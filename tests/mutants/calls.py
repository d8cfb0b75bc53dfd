"""Mutants of the laws about calls and pauses. A script of the explorer notices most of them."""

from tests.mutants.mutant import Mutant

SCRIPT = "explorer/test_calls.py::test_the_laws_hold_in_a_script"

MUTANTS = (
    Mutant(
        "a call keeps its key through a rescue",
        "konik.statemachine.engines.python.live.steps.task",
        "if not version.RESCUED_CALLS.is_active(at.run.context.txn):",
        "if True:",
        SCRIPT + "[rescue]",
    ),
    Mutant(
        "two calls share no key after the id of their run was reused",
        "konik.statemachine.runs.starts",
        "wf_run.incarnation = ids.incarnation(context, origin)",
        "pass",
        SCRIPT + "[deleted]",
    ),
    Mutant(
        "the calls of a declared task share no guid",
        "konik.statemachine.runs.wf_runs",
        "blake2b(prefix, digest_size=8)",
        "blake2b(digest_size=8)",
        "workflows/schemas/test_declared_results.py::test_each_call_has_a_guid_of_its_own",
    ),
    Mutant(
        "no default stands in for a misspelt field of a declared task's result",
        "konik.statemachine.programs.codec.foreign",
        "self.is_misread |= has_default or self._reads(of, None, dialect)",
        "pass",
        "workflows/schemas/test_declared_results.py::test_a_wrong_result_names_its_fields",
    ),
    Mutant(
        "a report reaches only the attempt that it answers",
        "konik.statemachine.commands.tasks",
        "if not task.is_running(request.attempt_number):",
        "if not task.is_running(task.number):",
        SCRIPT + "[late-report]",
    ),
    Mutant(
        "the timer of a form reaches only that form",
        "konik.statemachine.runs.user_tasks",
        "subject.user_task_guid = task.id.user_task_guid",
        "pass",
        SCRIPT + "[replaced-form]",
    ),
    Mutant(
        "concurrent checkpoints keep their own results",
        "konik.sdk.language.checkpoints",
        'found.setdefault(("position", label["position"]), saved)',
        'found.setdefault(("position", number), saved)',
        "workflows/test_concurrent_checkpoints.py::test_only_the_unfinished_one_of_two_gathered_parts_runs_again",
    ),
    Mutant(
        "a paused run starts no retry",
        "konik.statemachine.engines.python.engine",
        "return pause.catch_up(run, thread)",
        "return None",
        SCRIPT + "[paused-retry]",
    ),
    Mutant(
        "a paused run starts no queued attempt",
        "konik.statemachine.engines.python.live.control.pause",
        "pauses.withdraw_queued(run)",
        "pass",
        SCRIPT + "[paused-queue]",
    ),
    Mutant(
        "a paused run sends no reminder",
        "konik.statemachine.runs.user_tasks",
        "may_be_held=True",
        "may_be_held=False",
        SCRIPT + "[paused-reminder]",
    ),
    Mutant(
        "a held attempt starts when its run resumes",
        "konik.statemachine.engines.python.live.control.pause",
        "pauses.release_held(run, thread)",
        "pass",
        SCRIPT + "[paused-retry]",
    ),
)
