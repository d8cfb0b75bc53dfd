"""Scripts for the laws of compensation, stopping and exceptions that lie beyond the bounds of `make test`."""

import pytest

from tests.explorer import scripts
from tests.samples import sample

SCRIPTS = {
    "loser": "Script([First([Wait()], [Task(), Undo()])], [Start(), Send('a'), Succeed(0)])",
    "losing child": "Script([First([Wait()], [Child([Task(), Undo()])])], [Start(), Send('a'), Succeed(0)])",
    "failed compensation": "Script([Undo(), Wait()], [Start(), Abort(), Fail(0), Rescue()])",
    "failed run and compensation": "Script([Undo(), Task()], [Start(), Fail(0), Fail(0), Rescue()])",
    "compensation after the last one": (
        "Script([Beside('calls'), OnInterrupt('compensates'), Wait('queued', has_timeout=True)],"
        " [Start(), Interrupt('compensates'), Time(), Interrupt('calls'), Succeed(1), Interrupt('compensates')])"
    ),
    "loser that fails in a pause": (
        "Script([First([Task()], [Task()])], [Start(), Pause(), Succeed(0), Fail(0), Resume()], Holding)"
    ),
    "second abort": "Script([Swallow([Wait()]), Wait()], [Start(), Abort(), Abort()])",
    "second abort of a child": "Script([Child([Swallow([Wait()]), Wait()])], [Start(), Abort(), Abort()])",
    "second abort in a pause": "Script([Task()], [Start(), Abort(), Pause(), Abort(), Succeed(0)])",
    "second abort in finally": "Script([Finally([Wait()], [Form()])], [Start(), Abort(), Pause(), Answer(0), Abort()])",
    "second abort in except": "Script([Reraise([Wait()], [Task()])], [Start(), Abort(), Abort()])",
    "second abort by a bulk job": (
        "Script([Finally([Wait()], [Sleep()])], [Start(), Abort(), Pause(), Abort(), Time()], InBulk)"
    ),
    "timeout and except": "Script([Timeout([Reraise([Wait()], [Task()])])], [Start(), Time()])",
    "deadline and handler": "Script([OnInterrupt('waits'), Deadline([Wait()])], [Start(), Interrupt('waits'), Time()])",
    "reminder": "Script([Form()], [StopWorker(), Start(), Time(), Terminate(), StartWorker()])",
    "two handlers": (
        "Script([OnInterrupt('raises'), Catch([Wait()])], [Start(), Pause(), Interrupt('raises'), Interrupt('raises')])"
    ),
    "two concurrent handlers": (
        "Script([Beside('raises'), Catch([Task()])], [Start(), Interrupt('raises'), Interrupt('raises'), Succeed(0)])"
    ),
    "reminder of a finished child": (
        "Script([Child([Form()]), Task()], [StopWorker(), Start(), Time(), Answer(0), Pause(), StartWorker()])"
    ),
    "rescued handler and result": (
        "Script([OnInterrupt('calls'), Task()],"
        " [Start(), Interrupt('calls'), Succeed(1), Fail(0), Rescue(), Succeed(0)])"
    ),
    "abort reaches a child while a handler's task runs": (
        "Script([OnInterrupt('calls'), Child([Wait()])], [Start(), Interrupt('calls'), Abort(), Send('a')])"
    ),
    "abort reaches the child of a branch while a handler's task runs": (
        "Script([OnInterrupt('calls'), Parallel([Child([Wait()])], [Task()])],"
        " [Start(), Interrupt('calls'), Abort(), Send('a')])"
    ),
    "rescued handler": "Script([OnInterrupt('calls'), Wait()], [Start(), Interrupt('calls'), Fail(0), Rescue()])",
    "deadline before a restart": (
        "Script([OnInterrupt('blocks'), Deadline([Restart([Task()]), Wait()])],"
        " [Start(), Interrupt('blocks'), Succeed(0), Pause(), Time()])"
    ),
}


@pytest.mark.parametrize("name", sample(SCRIPTS, every=3))
def test_the_laws_hold_in_a_script(name):
    scripts.play(SCRIPTS[name])
