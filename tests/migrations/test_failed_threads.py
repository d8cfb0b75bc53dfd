"""The new code has other clauses around the step at which a branch or a handler has failed or was cancelled."""

from itertools import product
from textwrap import indent

import pytest

from tests.migrations.written_cases import HANDLER, counts, guarded
from tests.samples import sample

pytestmark = pytest.mark.slow

BRANCH = "def branch() -> None:"
THREADS = {
    "failed branch": (BRANCH, "flaky(2)", "with parallel():\n    branch()\n    slow(1)"),
    "cancelled branch": (BRANCH, "own.wait(key)", "with parallel():\n    branch()\n    slow(1)\n    flaky(2)"),
    "failed handler": (HANDLER, "flaky(2)", "slow(1)\nown.wait(key)"),
}
"""The head of a thread, its step, and the code of its parent, which raises the failure once `slow` has reported."""
COUNTING = "finally: count += 1"


def code(thread, clause, outer="except Exception:\n    paid.wait(key)\n    note(str(count))"):
    head, step, parent = THREADS[thread]
    return f"count = 0\n{head}\n    nonlocal count\n{indent(guarded(step, clause), '    ')}\n{guarded(parent, outer)}"


@pytest.mark.parametrize("thread", THREADS)
@pytest.mark.parametrize(
    ("old", "new", "moves"),
    [
        ("", COUNTING, False),
        ("", "finally: note(key)", False),
        ("", "except BaseException: count = 5", False),
        (COUNTING, "", False),
        (COUNTING, "finally: note(key)", False),
        (COUNTING, "finally: count += 2", True),
        ("", "except KeyError: count = 5", True),
    ],
)
def test_a_run_stays_if_a_thread_whose_parent_still_waits_would_have_ended_otherwise(thread, old, new, moves):
    assert counts(code(thread, old), code(thread, new))["moved"] == moves


@pytest.mark.parametrize("thread", THREADS)
@pytest.mark.parametrize(("clause", "moves"), [("", True), ("finally: note(key)", False)])
def test_a_failed_run_does_not_continue_without_the_new_cleanup_of_a_thread(thread, clause, moves):
    assert counts(code(thread, "", outer=""), code(thread, clause), (240, "report"))["moved"] == moves


@pytest.mark.parametrize("thread", THREADS)
@pytest.mark.parametrize(("old", "new"), [("", COUNTING), (COUNTING, "")])
def test_a_finally_without_steps_is_recomputed_once_the_parent_has_continued(thread, old, new):
    assert counts(code(thread, old), code(thread, new), (240, "report"))["moved"]


@pytest.mark.parametrize("beside", ["handler", "branch"])
@pytest.mark.parametrize(
    ("step", "result"),
    [
        ("paid.wait(key)", "moved"),
        ("paid.wait(key, timeout=timedelta(minutes=10))", "moved with consent"),
        ("sleep(timedelta(minutes=10))", "moved with consent"),
        ("ask(Approval, group='sales')", "moved with consent"),
        ("child(key)", "moved with consent"),
    ],
)
def test_a_cancelled_step_gets_a_new_timer_or_form_only_with_a_consent(beside, step, result):
    head, rest = (HANDLER, step) if beside == "handler" else (BRANCH, f"with parallel():\n    branch()\n    {step}")
    old, new = (f"{head}\n{indent(guarded('slow(1)', it), '    ')}\n{rest}" for it in ("", "except Exception: pass"))
    assert counts(old, new, (300, "crash"))[result]


ERRORS = {
    "text": ("raise ValueError('red')", "raise ValueError('blue')"),
    "class": ("raise ValueError('red')", "raise RuntimeError('red')"),
    "content": ("raise Declined(1)", "raise Declined(2)"),
    "argument": ("compute(int(key))", "compute(int(key + 'x'))"),
}


@pytest.mark.parametrize(("error", "thread"), sample(product(ERRORS, ["failed handler", "failed branch"]), 8))
@pytest.mark.parametrize("is_raised", [False, True])
def test_a_thread_may_have_failed_with_another_error_only_once_its_parent_has_raised_that(error, thread, is_raised):
    old, new = (code(thread, "").replace("flaky(2)", f"note(key); {each}") for each in ERRORS[error])
    assert counts(old, new, *[(240, "report")] * is_raised)["moved"] == is_raised


GROUP = "with parallel():\n    own.wait(key)\n    note(key)"
REACTIONS = {
    "undo": f"undo(note, key)\n{GROUP}",
    "finally": guarded(GROUP, "finally: note(key)"),
    "except": guarded(GROUP, "except Aborted: note(key)"),
    "none": guarded(GROUP, "except KeyError: note(key)"),
}


@pytest.mark.parametrize(("reaction", "head"), sample(product(REACTIONS, [BRANCH, HANDLER]), 8))
def test_a_new_reaction_to_the_cancellation_of_a_rescued_group_needs_a_consent(reaction, head):
    rest = "flaky(2)\npaid.wait(key)" if head == HANDLER else "with parallel():\n    branch()\n    flaky(2)"
    old, new = (f"{head}\n{indent(each, '    ')}\n{rest}" for each in (GROUP, REACTIONS[reaction]))
    assert counts(old, new, (180, "rescue"))["moved" if reaction == "none" else "moved with consent"]
