"""Histories of batches, polls and callbacks that a random search rarely reaches."""

import pytest

from tests.explorer.scripts import parse, play
from tests.samples import sample

TWO = "Start(), Send('queued'), Send('queued')"
EARLY = "Send('fresh'), Tick(), Start(), Send('fresh')"
SCRIPTS = [
    f"[OnInterrupt('raises'), Catch([Collect(), Task()]), Collect()], [{TWO}, Interrupt('raises'), Time()]",
    f"[OnInterrupt('calls'), Repairable(), Collect(), Task()], [{TWO}, Interrupt('calls'), Fail(0), Migrate(), "
    "Rescue(), Succeed(0), Migrate(), Time()]",
    f"[Repairable(), Parallel([Collect(), Task()], [Task()])], [{TWO}, Fail(0), Rescue(), Migrate(), Time()]",
    f"[Repairable(), Catch([Timeout([Sleep(), Sleep(), Collect(), Task()])]), Collect()], [{TWO}, Time(), Time(), "
    "Time(), Migrate(), Time()]",
    f"[Repairable(), Swallow([Collect(), Task()]), Collect()], [{TWO}, Pause(), Send('queued'), Abort(), Migrate()]",
    f"[Collect(), Task()], [{TWO}, Pause(), Time(), Abort()]",
    "[Deadline([Collect(), Wait()])], [Start(), Send('queued'), Pause(), Time(), Time()]",
    f"[Collect()], [{TWO}, DeleteAndStart(), Time()]",
    f"[Collect()], [{TWO}, Disconnect(), Send('queued'), Replace(), Reconnect()]",
    "[First([Wait('queued')], [Yield()])], [Send('queued'), Start()]",
    "[First([Yield()], [Wait()])], [Send('a'), Disconnect(), Start()]",
    "[Poll()], [Send('a'), Disconnect(), Start(), Pause()]",
    "[CalledBack()], [Start(), Fail(0), CallBackAgain(), Time(), CallBackAgain(), Fail(0), Rescue(), CallBackAgain()]",
    "[Form(), Form()], [Start(), Answer(0), AnswerAgain()]",
    f"[Repairable(), Collect(), Task()], [{TWO}, Rewind(2, False), Abort()]",
    "[Repairable(), Finally([Task()], [CalledBack()])], [Start(), Rewind(0, False), Succeed(0)]",
    f"[Repairable(), Task(), Parallel([Collect()], [Sleep()])], [{TWO}, Succeed(0), Rewind(0, False), Terminate()]",
    f"[Repairable(), Child([Collect()])], [{TWO}, Rewind(0, True), Time()]",
    f"[Repairable(), Collect(), Task()], [{TWO}, Rewind(0, False), Send('queued'), Time()]",
    f"[OnInterrupt('raises'), Repairable(), Catch([Collect(), Task()]), Sleep()], [{TWO}, Interrupt('raises'), "
    "Rewind(0, False), Time()]",
    "[OnInterrupt('blocks'), Repairable(), First([Yield()], [Wait()])], [Interrupt('blocks'), Start(), Send('a'), "
    "Set('is_released')]",
    "[OnInterrupt('blocks'), Repairable(), First([Yield()], [Wait()])], [Interrupt('blocks'), Send('a'), Start(), "
    "Set('is_released')]",
    "[First([Form()], [Sleep()])], [Start(), Pause(), Time(), Time(), Answer(0), Resume()]",
    "[First([Form()], [Form()])], [Start(), Pause(), Answer(0), Answer(0), Resume()]",
    f"[Sleep(), Child([Collect('fresh')])], [{EARLY}, Time(), Repeat(), Time()]",
    f"[Restart([Task()]), Poll('fresh')], [{EARLY}]",
    f"[Collect('fresh')], [{EARLY}, Replace(), Send('fresh'), Time()]",
    f"[Repairable(), Task(), Wait('fresh')], [{EARLY}, Migrate(), Rewind(0, False)]",
    "[Wait('fresh')], [Send('fresh'), Tick(), Start(), Repeat()]",
    "[Repairable(), Child([Wait()])], [Start(), Pause(), Send('a'), Rewind(0, True), DeleteAndStart()]",
    f"[Repairable(), Timeout([Sleep(), Sleep(), Collect()]), Task()], [{TWO}, Time(), Time(), Time(), Migrate()]",
]
CLUSTERS = ("OnePartition", "TwoPartitions", "SmallBatches", "Holding")


@pytest.mark.slow
@pytest.mark.parametrize("text", sample([f"{each}, {cluster}" for each in SCRIPTS for cluster in CLUSTERS], every=22))
def test_the_laws_hold(text):
    script = parse(f"Script({text})")
    assert not script.replay()[1], script.described()


@pytest.mark.slow
@pytest.mark.parametrize(
    ("stimuli", "count"),
    [
        ("Time(), Time()", "0"),
        ("Time(), Answer(0), Time()", "1"),
        ("Pause(), Answer(1), Time(), Migrate(), Time(), Resume()", "1"),
        ("Answer(0), Time(), Rewind(0, False), Time(), Time()", "0"),
    ],
)
def test_the_laws_hold_for_a_vote_that_escalates_and_runs_out(stimuli, count):
    last = play(f"Script([Repairable(), Ballots()], [Start(), {stimuli}], TwoPartitions)")
    assert [mark.value for mark in last.node.ledger.marked("lapsed")] == [count]


@pytest.mark.slow
@pytest.mark.parametrize("cluster", CLUSTERS[:2])
def test_the_laws_hold_for_sign_offs(cluster):
    stimuli = "Start(), Pause(), Time(), Migrate(), Answer(0), Resume(), Rewind(0, False), Answer(0), Answer(0)"
    script = parse(f"Script([Repairable(), SignOff(), Announced()], [{stimuli}], {cluster})")
    assert not script.replay()[1], script.described()


@pytest.mark.slow
@pytest.mark.parametrize(
    "stimuli",
    [
        "Work(), Rewind(0, False), Pause(), Migrate(), Answer(0), AnswerAgain(), Resume(), Answer(0)",
        "Work(), Abort()",
    ],
)
def test_the_laws_hold_for_a_guest(stimuli):
    script = parse(f"Script([Repairable(), Invited(), SignOff()], [Start(), {stimuli}], TwoPartitions)")
    assert not script.replay()[1], script.described()
