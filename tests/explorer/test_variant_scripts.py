"""Scripts in which the constructs of `variants.py` meet repairs, holds and partitions."""

import pytest

from tests.explorer import scripts

SCRIPTS = {
    "rewind-after-an-abort-that-a-timeout-has-overtaken": (
        "[Repairable(), Wait('queued', has_timeout=True)], "
        "[Start(), Pause(), Send('queued'), Time(), Abort(), Rewind(0, False)]"
    ),
    "timeout-after-a-swallowed-abort": "[Swallow([Wait('b')]), Wait(has_timeout=True)], [Start(), Abort(), Time()]",
    "step-that-ends-during-a-held-handler": (
        "[OnInterrupt('waits_and_raises'), Pooled([Wait('queued')])], "
        "[Start(), Interrupt('waits_and_raises'), Send('queued'), Send('reply')], Holding"
    ),
    "rewound-child": (
        "[Repairable(), NamedChild([Task()]), Wait()], [Start(), Succeed(0), Rewind(0, False), Succeed(0), Send('a')]"
    ),
    "reused-id": "[ReusedId([Task()]), Wait()], [Start(), Succeed(0), Send('a')]",
    "id-of-a-running-orphan": "[ReusedId([Task()])], [Start(), DeleteAndStart()]",
    "migrated-and-rewound-reused-id": (
        "[Repairable(), ReusedId([Task()]), Wait()], [Start(), Succeed(0), Migrate(), Rewind(0, False), Succeed(0)]"
    ),
    "rewind-in-a-child": "[Repairable(), NamedChild([Wait()])], [Start(), Rewind(0, False), Send('a')]",
    "replaced-parent": "[NamedChild([Task()]), Wait()], [Start(), Succeed(0), Replace(), Succeed(0), Send('a')]",
    "rescued-group": (
        "[Tasks([Task(), Count()], [Count(), Wait()])], [Start(), Fail(0), Rescue(), Succeed(0), Send('a')]"
    ),
    "migrated-group": (
        "[Repairable(), Tasks([Task(), Count(), Emit()], [Wait(), Count()])], "
        "[Start(), Succeed(0), Migrate(), Send('a')]"
    ),
    "migrated-and-rescued-list": (
        "[Repairable(), StoredCalls([Task(), Count()], [Wait()])], "
        "[Start(), Migrate(), Fail(0), Rescue(), Succeed(0), Send('a')]"
    ),
    "rescued-holder-of-a-slot": (
        "[Repairable(), Bounded([Task()], [Wait()])], [Start(), Fail(0), Rescue(), Succeed(0), Migrate(), Send('a')]"
    ),
    "paused-and-migrated-tasks": (
        "[Repairable(), CreatedTasks([Task(), Undo()], [Wait()])], "
        "[Start(), Pause(), Succeed(0), Migrate(), Resume(), Abort(), Succeed(0)]"
    ),
    "caught-exception-of-a-task": "[Catch([CreatedTasks([Undo(), Task()], [Count()])])], [Start(), Fail(0)]",
    "assignment-beside-a-waiter-for-a-slot": (
        "[OnInterrupt('blocks'), Repairable(), Bounded([Wait()], [Emit()])], [Start(), Set('is_released')]"
    ),
    "migrated-race": "[Repairable(), FirstOfItems([Wait()], [Sleep()])], [Start(), Migrate(), Send('a')]",
    "aborted-send": (
        "[Wait('own'), Emit(), Task()], [Start(), Disconnect(), Send('own'), Abort(), Reconnect()], TwoPartitions"
    ),
    "migrated-send": (
        "[Repairable(), Wait('own'), Emit()], [Start(), Disconnect(), Send('own'), Migrate(), Reconnect()], "
        "TwoPartitions"
    ),
    "rewound-send": (
        "[Repairable(), Wait('own'), Emit()], [Start(), Disconnect(), Send('own'), Rewind(0, False), Reconnect(), "
        "Send('own')], TwoPartitions"
    ),
}


@pytest.mark.slow
@pytest.mark.parametrize("name", SCRIPTS)
def test_the_laws_hold_in_a_script(name):
    scripts.play(f"Script({SCRIPTS[name]})")
