"""Law 2: one call has one idempotency key and one set of checkpoints, through retries and rescues. Two calls never
share a key, and a report reaches only the call that it answers."""

from collections import Counter

from konik.api.pb.enums_pb2 import ERROR
from tests.explorer.constructs import Block, Catch, Finally, Form, LimitedTask, Restart, RetriedTask, Task, Undo
from tests.explorer.laws.rules import rule
from tests.explorer.ledger import MAIN
from tests.explorer.library import compensate
from tests.explorer.stimuli import Rescue, checkpointed_result


def _new_calls(t):
    """Leaves out the reminder of a form that a rescue has asked again, which is another call at the same site."""
    forms = Counter(each.call for each in t.after.steps if each.kind == "user_task")
    return [each for each in t.new_attempts if forms[each.call] < 2]


@rule
def call_keeps_its_key(t):
    for new in _new_calls(t):
        for other in t.after.attempts_of(new.call):
            if other.key != new.key:
                yield f"{new.call} has the keys {other.key} and {new.key}"


@rule
def calls_share_no_key(t):
    for new in t.new_attempts:
        for other in t.after.attempts:
            if other.key == new.key and other.call != new.call:
                yield f"{other.call} and {new.call} both have the key {new.key}"


@rule
def only_a_failed_call_is_repeated(t):
    for new in _new_calls(t):
        if sum(each.has_succeeded is not False for each in t.after.attempts_of(new.call)) > 1:
            yield f"{new.call} has a new attempt, although the last one has not failed"


@rule
def checkpointed_part_runs_once(t):
    """An attempt whose run was replaced or deleted cannot store its checkpoints, but it has no successor either."""
    for part, count in Counter(t.after.parts).items():
        if count > 1:
            yield f"{part} has run {count} times"


@rule
def step_returns_its_own_result(t):
    for mark in t.new_marks:
        if mark.word == "returned" and mark.site.is_a(Task | RetriedTask | Form) and mark.call not in t.after.skipped:
            has_result = mark.call in t.after.answered or any(a.has_succeeded for a in t.after.attempts_of(mark.call))
            own = checkpointed_result(mark.call) if mark.site.is_a(RetriedTask) else mark.call
            if mark.value != own or not has_result:
                yield f"{mark.call} has returned {mark.value}"


def _keeps_result(step, ledger):
    """If a handler's failed call ends the run here, and no `undo` is next, the rescue delivers the step's result."""
    following = ledger.program.sites.get(step.site.number + 1)
    is_of_handler = any(each.outcome == step.outcome for each in ledger.handlers)
    is_of_code = any(each.call == step.outcome.text for each in ledger.marked("raises"))
    if step.thread != MAIN or not is_of_handler or is_of_code:
        return False
    is_undo_next = following and following.is_a(Undo) and following.inside(Restart) == step.site.inside(Restart)
    return not step.site.inside(Catch | Finally) and not is_undo_next


@rule
def result_reaches_its_call(t):
    """Even a cancelled task delivers its result, so that the workflow can register its compensation."""
    returned = {each.call for each in t.after.marked("returned")}
    for step in () if t.after.is_terminated else t.ended_steps:
        if step.kind == "task" and step.call not in returned and not _keeps_result(step, t.after):
            if any(each.has_succeeded for each in t.after.attempts_of(step.call)):
                yield f"{step.call} has succeeded, and its step has raised {step.outcome.exception}"


def _is_overtaken(t, call):
    """Whether the rescued run has ended again, with the exception of a handler that it had not raised before."""
    site = t.before.program.sites[int(call.rpartition("/")[2])]
    needs_permit = site.is_a(LimitedTask) or site.inside(Block)
    raised = [each for each in t.before.handlers if each.outcome == t.before.outcome or not needs_permit]
    return any(each.outcome == t.after.outcome for each in t.after.handlers if each not in raised)


@rule
def failed_call_can_be_rescued(t):
    """That holds unless code has reacted to a failure, or the run's time is over.

    A stored interrupt is handled first. Its exception can end the run again while the call still waits for a permit.
    So can that of a handler which has failed earlier, and was not raised yet: law 6 does not let a rescue drop it.
    """
    before = t.before
    if not isinstance(t.stimulus, Rescue) or before.runs[0].status != ERROR or before.aborts:
        return
    call = before.outcome.text
    has_reacted = before.marked("caught") or before.marked("finally") or before.marked("raises")
    has_reacted = has_reacted or any(each.task == compensate.name for each in before.attempts)
    is_late = any(before.limit_ms(each.site) <= t.after.now_ms for each in before.marked("begins"))
    if before.attempts_of(call) and not (has_reacted or is_late or t.after.is_live or _is_overtaken(t, call)):
        yield f"the run has failed at {call}, and a rescue does not repeat that"
