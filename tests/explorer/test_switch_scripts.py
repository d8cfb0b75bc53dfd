"""Histories in which a run switches, and meets the other features."""

import pytest

from tests.explorer import scripts
from tests.samples import sample

SCRIPTS = {
    "owed-compensation": "[Switchable(), Task(), Undo(), Wait()], [Start(), Switch(), Succeed(0), Abort()]",
    "queued-event": "[Switchable(), Task(), Wait('queued')], [Start(), Send('queued'), Switch(), Succeed(0)]",
    "time-limit": "[Switchable(), Timeout([Task(), Wait()])], [Start(), Switch(), Succeed(0), Time()]",
    "later-repairs": "[Switchable(), Task(), Wait()], [Start(), Switch(), Succeed(0), Migrate(), Rewind(0, False)]",
    "first-wait": "[Switchable(), First([Wait()], [Sleep()])], [Start(), Switch()]",
    "paused-first-wait": "[Switchable(), Sleep()], [Start(), Pause(), Switch(), Resume()]",
    "offer-to-a-replaced-wait": (
        "[Switchable(), Reraise([Wait('queued')], [Task()]), Task()],"
        " [Start(), Send('queued'), Switch(), Send('queued'), Rewind(0, False), Succeed(0)]"
    ),
}


@pytest.mark.parametrize("name", sample(SCRIPTS, every=3))
def test_the_laws_hold_across_a_switch(name):
    assert scripts.play(f"Script({SCRIPTS[name]})").node.ledger.repairs.switch_position
