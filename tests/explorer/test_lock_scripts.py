"""Histories of locks that a random search rarely reaches."""

import pytest

from tests.explorer.scripts import parse
from tests.samples import sample

SCRIPTS = [
    "[Pooled([Locked([Undo(), Task()])])], [Start(), Fail(0), Abort()], Holding",
    "[LockedHandler('compensates'), Wait('own')], [StopWorker(), Start(), Interrupt('compensates'), Abort(), "
    "Interrupt('compensates')]",
    "[Beside('calls'), Locked([Task()])], [Start(), Interrupt('calls'), Fail(1)]",
    "[Beside('calls'), LockedRoom([Wait()])], [Close(), Start(), Interrupt('calls'), Open(), Fail(0), Rescue()], "
    "TwoPartitions",
    "[Finally([Locked([Child([Undo(), Task()])])], [Task()])], [Start(), Fail(0), Abort(), Fail(0), Close(), Rescue(), "
    "Pause(), Open()], Holding",
    "[Switchable(), LockedRoom([Undo()]), Until()], [Start(), Close(), Rewind(0, True)], TwoPartitions",
    "[Locked([Task(), Undo()])], [Start(), Abort(), Succeed(0)]",
    "[Locked([Undo(), Task()]), Task()], [Start(), Abort(), Succeed(0)]",
    "[LockedHandler('waits_and_raises'), Wait()], [Start(), Interrupt('waits_and_raises'), "
    "Interrupt('waits_and_raises'), Send('reply')], Holding",
    "[LockedRoom([Finally([Child([Undo(), Task()])], [Task()])])], [Start(), Abort(), Fail(0), Fail(0), Fail(0), "
    "Rescue()]",
    *(
        f"[Beside('calls'), {body}], [Close(), Start(), Interrupt('calls'), Abort(), Open()]"
        for body in ("Locked([Wait()])", "Undo(), Locked([Wait()])", "LockedRoom([Wait()])")
    ),
    "[Beside('calls'), Pooled([Locked([Undo(), Task()])])], [Start(), Interrupt('calls'), Fail(1)]",
    "[LockedHandler('blocks'), OnInterrupt('compensates'), Task()], [Interrupt('blocks'), Start()]",
]


@pytest.mark.parametrize("text", sample(SCRIPTS, every=6))
def test_the_laws_hold(text):
    script = parse(f"Script({text})")
    assert not script.replay()[1], script.described()
