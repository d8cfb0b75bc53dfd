"""Histories in which calls meet rescues, pauses and reused ids. Most are beyond the bounds of the quick search."""

import pytest

from tests.explorer import scripts
from tests.explorer.ledger import OK
from tests.samples import sample

SCRIPTS = {
    "rescue": "[Task()], [Start(), Fail(0), Rescue()]",
    "rescue-of-checkpoints": "[RetriedTask()], [Start(), Fail(0), Time(), Fail(0), Rescue(), Fail(0), Time()]",
    "rescue-of-a-sibling": "[Parallel([Task()], [Task()])], [Start(), Fail(0), Fail(0), Rescue()]",
    "rescue-of-a-child": "[Child([Task()])], [Start(), Fail(0), Rescue()]",
    "supplied-before-an-abort": "[Task()], [Start(), Fail(0), Pause(), SupplyHeld(), Abort()], Losing",
    "late-report": "[Task()], [Start(), TimeOut(), Rescue(), ReportLate()]",
    "deleted": "[Task()], [Start(), DeleteAndStart()]",
    "replaced-form": "[Form()], [Start(), Replace(), Time()]",
    "checkpoints": "[RetriedTask()], [Start(), Fail(0), Time(), Succeed(0)]",
    "paused-retry": "[RetriedTask()], [Start(), Fail(0), Pause(), Time()]",
    "paused-timeout": "[RetriedTask()], [Start(), Pause(), TimeOut(), Time(), ReportLate()]",
    "paused-queue": "[Task()], [StopWorker(), Start(), Pause(), StartWorker()]",
    "paused-branches": "[Parallel([Task()], [Child([Task()])])], [StopWorker(), Start(), Pause(), StartWorker()]",
    "paused-reminder": "[Form()], [Start(), Pause(), Time()]",
    "terminated-reminder": "[Form()], [StopWorker(), Start(), Time(), Terminate(), StartWorker()]",
    "interrupted-rescue": (
        "[OnInterrupt('raises'), Locked([Task()])], [Start(), Fail(0), Interrupt('raises'), Rescue()], TwoPartitions"
    ),
    "rescue-after-a-cancelled-rescue": (
        "[Parallel([Locked([Task()])], [Wait(has_timeout=True)])],"
        " [Start(), Fail(0), Close(), Rescue(), Time(), Rescue(), Time(), Rescue(), Open()]"
    ),
    "rescue-before-a-failed-handler": (
        "[OnInterrupt('calls'), LockedRoom([Parallel([Task()], [Task()])])],"
        " [Start(), Fail(1), Interrupt('calls'), Succeed(1), Fail(0), Rescue(), Rescue()]"
    ),
}


@pytest.mark.parametrize("name", sample(SCRIPTS, every=3))
def test_the_laws_hold_in_a_script(name):
    scripts.play(f"Script({SCRIPTS[name]})")


def test_a_second_rescue_repeats_the_call_that_a_failed_handler_has_cancelled():
    history, _ = scripts.parse(f"Script({SCRIPTS['rescue-before-a-failed-handler']})").replay()
    end = history[-1].node.ledger
    first, second = end.attempts_of("run1/6")
    assert (second.key, second.has_succeeded, end.outcome) == (first.key, True, OK)
