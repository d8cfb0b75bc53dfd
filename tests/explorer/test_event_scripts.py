"""Scripts for the laws about events, holding and stuck runs."""

import pytest

from tests.explorer import scripts
from tests.explorer.programs import Program
from tests.explorer.search import Space

pytestmark = pytest.mark.slow

SCRIPTS = {
    "held-event": "Script([Wait()], [Start(), Pause(), Send('a'), Terminate()])",
    "aborted-wait": "Script([Wait()], [Start(), Pause(), Send('a'), Abort()])",
    "early-interrupt": "Script([OnInterrupt('returns'), Wait()], [Interrupt('returns'), Start()])",
    "poll-held-until-the-deadline": (
        "Script([OnInterrupt('waits'), Deadline([First([Yield()], [Wait()])])], "
        "[Send('a'), Interrupt('waits'), Start(), Time()])"
    ),
    "loser-retried-during-a-handler": (
        "Script([OnInterrupt('calls'), First([RetriedTask()], [Wait('own')])], "
        "[Start(), Fail(0), Interrupt('calls'), Send('own'), Time(), Succeed(0)])"
    ),
    "interrupt-beyond-the-limit": (
        "Script([OnInterrupt('raises'), LockedHandler('blocks', pauses=False), Wait('b')], "
        "[Start(), Interrupt('blocks'), Interrupt('blocks'), Interrupt('raises'), Send('b')])"
    ),
    "dropped-interrupt": "Script([OnInterrupt('returns'), Wait()], [Start(), Pause(), Interrupt('returns'), Abort()])",
    "repeated-id": "Script([Wait(), Wait()], [Start(), Send('a'), Repeat()])",
    "race": "Script([First([Sleep()], [Wait()])], [Start(), Pause(), Send('a'), Time()])",
    "loser-that-continues": (
        "Script([First([Swallow([Wait()]), Wait('queued')], [Wait('b')])], [Start(), Send('b'), Send('queued')])"
    ),
    "losing-batch": (
        "Script([First([Child([Collect()])], [Child([Wait('queued')])])], [Send('queued'), Send('queued'), Start()])"
    ),
    "small-batches": (
        "Script([First([Sleep()], [Child([Wait()])])], [Start(), Pause(), Send('a'), Time()], SmallBatches)"
    ),
    "late-waiter": (
        "Script([OnRequest('raises'), Wait('queued'), Parallel([Wait()], [Wait()])], [Start(), Pause(), "
        "Interrupt('raises'), Send('a'), Send('queued'), Resume(), Interrupt('raises')], SmallBatches)"
    ),
    "held-at-failed-code": (
        "Script([Beside('calls'), Deadline([Wait('queued')])], [Interrupt('calls'), Start(), Time(), Pause()])"
    ),
    "late-after-an-event": "Script([Wait('own')], [Start(), Send('own')])",
    "late-after-a-timeout": "Script([Wait('own', has_timeout=True)], [Start(), Time()])",
    "late-after-a-lost-race": "Script([First([Sleep()], [Wait('own')])], [Start(), Time()], TwoPartitions)",
    "late-after-an-abort": "Script([Child([Wait('own')])], [Start(), Abort()], SmallBatches)",
    "late-after-a-termination": "Script([Wait('own')], [Start(), Pause(), Terminate()], TwoPartitions)",
    "late-after-a-branch-has-outlasted-its-run": (
        "Script([First([Sleep()], [Wait('own')])], [Start(), Terminate()], SmallBatches)"
    ),
    "stuck": "Script([OnInterrupt('blocks'), Wait()], [Start(), Interrupt('blocks')])",
    "interrupt-during-a-restart": (
        "Script([Beside('waits'), Restart([Task()]), Wait()], "
        "[Start(), Interrupt('waits'), Succeed(0), Interrupt('waits')])"
    ),
    "stuck-at-a-restart": (
        "Script([Beside('blocks'), Beside('releases'), Restart([Task()])], "
        "[Start(), Interrupt('blocks'), Succeed(0), Interrupt('releases')])"
    ),
    "group-after-its-timeout": (
        "Script([Timeout([Sleep(), Parallel([Wait()], [Undo()])])], [Start(), Pause(), Time(), Time(), Resume()])"
    ),
    "poll-after-a-pause": (
        "Script([Sleep(), First([Yield()], [Wait()])], [Start(), Pause(), Time(), Send('a'), Resume()])"
    ),
    "tie-of-partitions": (
        "Script([First([Wait()], [Task()])], [Start(), Pause(), Succeed(0), Send('a'), Resume()], TwoPartitions)"
    ),
    "error-after-the-deadline": (
        "Script([Deadline([First([Task()], [Wait()])])], [Start(), Pause(), Fail(0), Send('a'), Time()], Holding)"
    ),
    "event-before-a-failing-poll": (
        "Script([Parallel([Wait('fresh')], [Sleep(), Poll('fresh')])], "
        "[Start(), Pause(), Time(), Send('fresh'), Resume()])"
    ),
    "event-before-a-poll-for-another": (
        "Script([Parallel([Wait()], [Sleep(), Poll('b')])], [Start(), Pause(), Time(), Send('a'), Resume()])"
    ),
    "result-before-a-sleep-of-no-time": (
        "Script([First([Task()], [Sleep(), Yield()])], [Start(), Pause(), Time(), Succeed(0), Resume()])"
    ),
    "caught-poll-after-a-pause": "Script([Sleep(), Catch([Poll()])], [Start(), Pause(), Time(), Send('a'), Resume()])",
    "tie-of-partitions-with-a-failure": (
        "Script([Parallel([Wait()], [Sleep(), Raise()])], [Start(), Pause(), Time(), Send('a'), Resume()], "
        "TwoPartitions)"
    ),
}


@pytest.mark.parametrize("name", SCRIPTS)
def test_the_laws_hold_in_a_script(name):
    scripts.play(SCRIPTS[name])


@pytest.mark.parametrize(
    ("rival", "arrivals", "winner"),
    [
        ("Task()", "Succeed(0), Tick(), Send('a')", "1"),
        ("Task()", "Send('a'), Tick(), Succeed(0)", "0"),
        ("Sleep()", "Time(), Tick(), Send('a')", "1"),
    ],
)
def test_one_millisecond_decides_a_paused_race_between_two_partitions(rival, arrivals, winner):
    text = f"[First([Wait()], [{rival}])], [Start(), Pause(), {arrivals}, Resume()], TwoPartitions"
    assert marked("won", text) == [winner]


@pytest.mark.parametrize("cluster", ["OnePartition", "TwoPartitions"])
@pytest.mark.parametrize(("failing", "received"), [("Raise()", []), ("Poll('b')", ["a1"])])
def test_a_later_event_in_a_pause_overtakes_only_a_failure_that_needs_another_step(failing, received, cluster):
    stimuli = "Start(), Pause(), Time(), Tick(), Send('a'), Resume()"
    assert marked("received", f"[Parallel([Wait()], [Sleep(), {failing}])], [{stimuli}], {cluster}") == received


@pytest.mark.parametrize("cluster", ["OnePartition", "TwoPartitions"])
@pytest.mark.parametrize("rival", ["Yield()", "Sleep()", "Wait('b')"])
def test_an_early_interrupt_does_not_change_the_winner_of_a_race(rival, cluster):
    workflow = f"OnInterrupt('waits'), Timeout([First([{rival}], [Wait()])])"
    timers = "Time(), " * (1 + (rival == "Sleep()"))
    stimuli = f"Send('a'), Tick(), Send('b'), Interrupt('waits'), Start(), {timers}Send('reply')"
    assert marked("won", f"[{workflow}], [{stimuli}], {cluster}") == ["1"]


def marked(word, text):
    script = scripts.parse(f"Script({text})")
    with script.cluster.lowered_limits():
        space = Space(Program(tuple(script.workflow)), script.cluster)
        history = space.start
        for stimulus in script.stimuli:  # A replay would leave out the tick.
            history, found = space.extended(history, stimulus)
            assert not found
    return [each.value for each in history[-1].node.ledger.marked(word)]
