"""Law 6: exceptions are raised in the `try` where the workflow stands, or recorded. None vanishes.

The text of each exception names the call that has raised it.
"""

from tests.explorer.constructs import Catch, Child, First, OnInterrupt, OnRequest, Reraise
from tests.explorer.laws.rules import has_swallowed_cancellation, rule, uncancelled
from tests.explorer.ledger import MAIN, OK
from tests.explorer.stimuli import Rescue


def _raised(ledger):
    return {each.outcome for each in (*ledger.steps, *ledger.repairs.abandoned_steps) if each.thread == MAIN}


def _failed(handlers):
    """Those that have ended with an exception of their own."""
    return [each for each in handlers if each.outcome is not None and "/" in each.outcome.text]


def _unraised(ledger, handlers):
    """Those interrupt handlers whose exceptions the body has yet to raise. An abort takes their place."""
    passed_on = [each for each in _failed(handlers) if not each.site.is_a(OnRequest) and not each.is_aborted]
    return [each for each in passed_on if each.outcome not in _raised(ledger) and not ledger.aborts]


@rule
def exception_of_handler_is_raised(t):
    """If the run fails with another exception first, the handler's thread is the record."""
    after = t.after
    for handler in _unraised(after, after.handlers):
        if after.outcome == OK:
            yield f"the run has completed without the exception of {handler.scope}"
        elif not after.is_held and not has_swallowed_cancellation(after):
            for step in uncancelled([each for each in after.free_steps if not each.is_in_handler], t.cluster):
                yield f"{step.site} continues without the exception of {handler.scope}"


@rule
def exception_of_handler_is_raised_where_the_body_waits(t):
    """An event that came after the interrupt must not carry the body out of its `try`.

    A concurrent handler holds nothing, so an event that came before its failure is received.
    """
    pausing = [each for each in t.after.handlers if each.site.construct.pauses]
    failed = {each.scope for each in _unraised(t.before, pausing)} if t.is_same_run else set()
    waiting = {each.site for each in t.before.open_steps if not each.is_cleanup and not each.is_in_handler}
    for mark in t.new_marks:
        if mark.word == "received" and mark.site in waiting and not mark.site.inside(Child):
            sent = next(each for each in t.after.sent if each.content == mark.value)
            for scope in sent.after & failed:
                yield f"{mark.site} has received {mark.value} instead of raising the exception of {scope}"


@rule
def handler_is_aborted_only_with_its_run(t):
    """Its exception is then not raised, so the body must have a failure of its own."""
    after = t.after
    known = {each.scope for each in t.before.handlers if each.is_aborted}
    for handler in (each for each in after.handlers if each.is_aborted and each.scope not in known):
        has_failed = any(each.thread == MAIN and each.outcome not in (None, OK) for each in after.steps)
        if not (has_failed or after.aborts or t.before.is_overdue_at(after.now_ms)):
            yield f"the handler of {handler.scope} was aborted, although the run continues"


@rule
def exception_of_aborted_handler_stays_recorded(t):
    """Only a rescue resumes that handler. A rewind continues the run without it."""
    for handler in _failed(t.before.handlers) if t.is_same_run and not isinstance(t.stimulus, Rescue) else ():
        if handler.is_aborted and handler not in t.after.handlers:
            yield f"the exception of {handler.scope} is no longer recorded"
        elif handler.is_aborted and handler.outcome in _raised(t.after) - _raised(t.before):
            yield f"the exception of {handler.scope} was raised, although its handler was aborted"


@rule
def exception_of_request_goes_to_its_caller(t):
    raised = {each.outcome for each in t.after.steps if each.thread == MAIN} - {None}
    for handler in t.after.handlers:
        if handler.site.is_a(OnRequest) and handler.outcome in raised and "/" in handler.outcome.text:
            yield f"the exception of {handler.scope} was raised in the workflow"


def _origins(ledger):
    """The sites of the body that have raised an exception of their own, by its text."""
    steps = [each for each in ledger.steps if each.kind == "task" and each.outcome and each.outcome.text == each.call]
    found = {each.call: each.site for each in (*steps, *ledger.marked("raises"))}
    return {call: site for call, site in found.items() if not site.inside(OnInterrupt)}


@rule
def exception_does_not_vanish(t):
    """The failure of a branch that has lost is recorded in its thread, and a rescued call has not failed."""
    after = t.after
    if after.outcome == OK and not after.marked("caught"):
        returned = {each.call for each in after.marked("returned")}
        for call, site in _origins(after).items():
            if call not in returned and not site.inside(First):
                yield f"the run has completed, and nothing has caught the exception of {call}"


@rule
def exception_does_not_pass_its_except(t):
    site = None if t.after.outcome is None else _origins(t.after).get(t.after.outcome.text)
    for outer, branch in site.path if site else ():
        if outer.is_a(Catch) and branch == 0 and not (outer.is_a(Reraise) and t.after.marked("caught", outer)):
            yield f"the exception of {site} has passed {outer}"
