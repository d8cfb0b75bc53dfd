"""Histories in which repairs meet the other features. Most are beyond the bounds of the quick search."""

import pytest

from tests.explorer import scripts
from tests.samples import sample

SCRIPTS = {
    "wait-in-finally": "[Repairable(), Finally([Task()], [Wait()])], [Start(), Rewind(0, False), Succeed(0)]",
    "migrated-attempt": "[Repairable(), RetriedTask()], [Start(), Fail(0), Migrate(), Time(), Migrate(), Succeed(0)]",
    "migrated-race": (
        "[Repairable(), First([Child([Wait()])], [Sleep()])], [Start(), Pause(), Send('a'), Time(), Migrate()]"
    ),
    "released-handler": "[Beside('blocks'), Repairable(), Wait()], [Start(), Interrupt('blocks'), Set('is_released')]",
    "assignment-and-rewind": (
        "[Repairable(), Task(), Wait()], [Start(), Succeed(0), Set('setting'), Rewind(0, False), Migrate()]"
    ),
    "rewind-of-a-rescue": "[Repairable(), Task()], [Start(), Fail(0), Rescue(), Rewind(1, False), Succeed(0)]",
    "rewind-before-an-undo": "[Repairable(), Task(), Undo(), Wait()], [Start(), Rewind(0, False), Succeed(0)]",
    "rewind-of-code-that-never-returns": (
        "[Repairable(), Task(), Undo(), Wait(), Raise()], [Start(), Succeed(0), Rewind(0, True)]"
    ),
    "failed-compensation": (
        "[Repairable(), Undo(), Task(), Undo(), Wait()],"
        " [Start(), Succeed(0), Rewind(0, False), Rewind(0, True), Fail(0), Rescue(), Abort()]"
    ),
    "abort-during-a-rewind": (
        "[Repairable(), Undo(), Task(), Undo(), Wait()], [Start(), Succeed(0), Rewind(0, True), Abort()]"
    ),
    "draft-through-rewinds": (
        "[Repairable(), Task(), Form()], [Start(), Succeed(0), Work(), Rewind(0, False), Migrate(), Succeed(0),"
        " Rewind(1, False)]"
    ),
    "draft-of-the-second-form": (
        "[Repairable(), Form(), Form()], [Start(), Answer(0), Work(), Rewind(0, False), Answer(0)]"
    ),
    "drafts-in-branches": (
        "[Switchable(), Sleep(), Parallel([Form()], [SignOff()])], [Start(), Time(), Work(), Rewind(0, False), Time()]"
    ),
    "draft-in-a-child": "[Repairable(), Child([Form()])], [Start(), Work(), Rewind(0, True)]",
    "draft-in-a-failed-child": (
        "[Repairable(), Child([Deadline([Announced()])])], [Start(), Work(), Time(), Rewind(0, False)]"
    ),
    "draft-before-a-second-form": (
        "[OnInterrupt('calls'), Repairable(), Catch([Form()]), Form()],"
        " [Interrupt('calls'), Start(), Work(), Fail(0), Rewind(0, False)]"
    ),
    "corrected-vote": "[Repairable(), Votes()], [Start(), Work(), Rewind(0, False)]",
    "reminder-of-an-ended-branch": (
        "[Repairable(), First([Wait()], [Form()]), Sleep()], [Start(), Send('a'), Migrate(), Time()]"
    ),
    "handler-that-fails-after-a-rewind": (
        "[OnInterrupt('raises'), Repairable(), Reraise([Task()], [Undo()])],"
        " [Start(), Rewind(0, False), Interrupt('raises'), Succeed(0), Migrate()]"
    ),
    "handler-that-outlasts-the-body": (
        "[Beside('waits'), Repairable(), Wait()], [Start(), Interrupt('waits'), Send('a'), Migrate(), Send('reply')]"
    ),
    "move-during-a-late-compensation": (
        "[Beside('calls'), OnInterrupt('compensates'), Repairable(), Wait('queued', has_timeout=True)], [Start(),"
        " Interrupt('compensates'), Time(), Interrupt('calls'), Succeed(1), Interrupt('compensates'), Succeed(0),"
        " Migrate()]"
    ),
    "rewind-before-a-child": "[Repairable(), Task(), Child([Task()])], [Start(), Rewind(0, True), Succeed(0)]",
    "rewind-of-a-child": "[Repairable(), Child([Undo(), Wait()])], [Start(), Rewind(0, True), Pause(), Succeed(0)]",
    "rewind-of-a-held-branch": (
        "[Repairable(), Task(), Parallel([Undo(), Task()], [Wait()])],"
        " [Start(), Succeed(0), Fail(0), Migrate(), Rewind(0, True), Succeed(0)], Holding"
    ),
    "rewind-after-a-paused-decision": (
        "[Repairable(), Task(), Undo(), Task()],"
        " [Start(), Succeed(0), Fail(0), Pause(), SkipHeld(), Migrate(), Rewind(0, True), Resume()], Holding"
    ),
    "rewind-of-a-held-child": (
        "[Repairable(), Child([Undo(), Task()])], [Start(), Fail(0), Migrate(), Rewind(0, True), Succeed(0)], Holding"
    ),
    "rewind-of-the-last-step-before-a-restart": (
        "[Repairable(), Restart([Task()]), Wait()], [Start(), Set('setting'), Rewind(0, False), Succeed(0), Succeed(0)]"
    ),
    "repairs-after-a-restart": (
        "[Repairable(), Restart([Task()]), Task()],"
        " [Start(), Migrate(), Succeed(0), Fail(0), Set('setting'), Rewind(0, False), Migrate()], Holding"
    ),
    "migration-of-held-code": "[Repairable(), Raise()], [Start(), Migrate()], Holding",
    "migration-of-a-held-timeout": "[Repairable(), Timeout([Wait()])], [Start(), Time(), Migrate()], Holding",
    "rewind-after-an-aborted-handler": (
        "[Beside('raises'), Repairable(), Task()],"
        " [Start(), Interrupt('raises'), Fail(0), LetFail(), Rewind(0, False)], Holding"
    ),
    "compensation-of-a-replaced-child": "[Repairable(), NamedChild([Undo(), Task()])], [Start(), Rewind(0, True)]",
    "clean-up-of-a-replaced-child": (
        "[Repairable(), NamedChild([Finally([Sleep()], [Wait()])])], [Start(), Send('a'), Rewind(0, True), Abort()]"
    ),
    "held-after-a-caught-failure": (
        "[Repairable(), Timeout([Finally([Wait()], [Undo()])])], [Start(), Time(), Migrate(), Rewind(0, True)], Holding"
    ),
    "held-after-catching-from-a-handler": (
        "[OnInterrupt('raises'), Repairable(), Reraise([Task()], [Undo()])],"
        " [Start(), Interrupt('raises'), Succeed(0), Migrate()], Holding"
    ),
    "paused-rewind-of-a-held-child": "[Repairable(), Child([Raise()])], [Start(), Pause(), Rewind(0, True)], Holding",
    "rewind-of-held-clean-up": (
        "[Repairable(), Child([Finally([Undo()], [Child([Raise()])])])], [Start(), Rewind(0, True)], Holding"
    ),
    "handler-that-fails-after-the-body": (
        "[Beside('waits_and_raises'), Repairable(), Task(), Undo()],"
        " [Start(), Interrupt('waits_and_raises'), Succeed(0), Send('reply'), Migrate()]"
    ),
    "paused-rewind-of-a-failed-child": (
        "[Repairable(), Child([Deadline([Wait('own')])])], [Start(), Pause(), Time(), Rewind(0, False), Resume()]"
    ),
    "paused-rewind-of-a-failed-child-in-a-race": (
        "[Repairable(), First([Child([Deadline([Wait('own')])])], [Wait()])],"
        " [Start(), Pause(), Time(), Rewind(0, False), Resume()], Holding"
    ),
    "held-error-of-a-second-handler": (
        "[LockedHandler('raises'), Switchable(), Reraise([Wait()], [Task()])],"
        " [Interrupt('raises'), Interrupt('raises'), Start(), Migrate()], Holding"
    ),
    "undo-after-a-caught-rewind": (
        "[Switchable(), Pooled([Parallel([LockedRoom([Wait('b')])], [Swallow([Locked([Undo()])]), Undo()])])],"
        " [Start(), Rewind(1, False)], Holding"
    ),
    "undo-in-the-clean-up-of-a-rewound-branch": (
        "[Repairable(), Parallel([Finally([Wait()], [Undo()])], [Wait('b')])], [Start(), Rewind(0, False)]"
    ),
}


@pytest.mark.parametrize("name", sample(SCRIPTS, every=8))
def test_the_laws_hold_in_a_script(name):
    scripts.play(f"Script({SCRIPTS[name]})")
