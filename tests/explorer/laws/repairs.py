"""What migrations, assignments and rewinds must do. All other laws hold across them too.

Law 2 sees the calls before and after a rewind under different names, so it requires a new idempotency key.
"""

from collections import Counter

from konik.api.pb.ids_pb2 import VariableId, WfRunId
from konik.api.pb.variable_pb2 import Variable
from tests.explorer.abandonment import MARKER
from tests.explorer.constructs import Block, Child, Locked, Repairable, Timeout, Until
from tests.explorer.exchanges import Collect
from tests.explorer.laws.rules import rule
from tests.explorer.ledger import LEAVES, MAIN, OK
from tests.explorer.library import compensate
from tests.explorer.repairs import Migrate, Rewind, Set

REPAIRS = Migrate | Rewind | Set


def _changes(t):
    """The fields of the ledger that the stimulus has changed, apart from its own record."""
    return [name for name in t.after._fields if name not in ("repairs", "now_ms") and _differs(t, name)]


def _differs(t, name):
    return getattr(t.before, name) != getattr(t.after, name)


@rule
def equivalent_code_changes_nothing(t):
    """The timers are checked by law 8, because each step keeps its start."""
    if isinstance(t.stimulus, Migrate) and (changes := _changes(t)):
        yield f"the migration has changed {changes}"


@rule
def live_run_moves_to_equivalent_code(t):
    if isinstance(t.stimulus, Migrate) and t.before.is_live and not t.before.repairs.is_rewinding:
        if refusal := t.after.repairs.refusal:
            yield f"the run stays: {refusal}"


@rule
def assignment_touches_nothing_else(t):
    if t.stimulus == Set("setting") and (changes := _changes(t)):
        yield f"the assignment has changed {changes}"


@rule
def variable_of_a_live_run_can_be_set(t):
    if isinstance(t.stimulus, Set) and t.before.is_live and not t.before.repairs.is_rewinding:
        if t.after.repairs.refusal:
            yield f"the assignment is refused: {t.after.repairs.refusal}"


@rule
def assigned_value_outlasts_other_repairs(t):
    if t.after.repairs.setting and t.after.program.find(Repairable):
        id = VariableId(wf_run_id=WfRunId(id=t.cluster.run_id), name="setting")
        if (value := t.cluster.get("GetVariable", id, Variable).value.int) != t.after.repairs.setting:
            yield f"the variable is {value}, and was set to {t.after.repairs.setting}"


@rule
def assignment_ends_the_wait_for_its_condition(t):
    for step in t.after.free_steps if t.after.repairs.is_released else ():
        if step.kind == "wait_for_condition" and step.site.is_a(Until):
            yield f"{step.site} waits, although its flag was set"


@rule
def refused_repair_changes_nothing(t):
    if isinstance(t.stimulus, REPAIRS) and t.after.repairs.refusal and (changes := _changes(t)):
        yield f"it was refused, and has changed {changes}"


def _compensations(ledger):
    """Counts by site the compensations that abandoned steps have registered, and those that they have called."""
    registered = Counter(each.site for each in ledger.repairs.abandoned_marks if each.word == "registered")
    calls = {each.call for each in ledger.attempts if each.task == compensate.name}
    own = (call.rpartition("/")[2] for call in calls if call.startswith(f"{ledger.scope}{MARKER}"))
    return registered, Counter(ledger.program.sites[int(number)] for number in own)


@rule
def rewind_needs_consent_to_compensate(t):
    """The consent is about the compensations that are registered when the rewind is requested.

    A cancelled branch can register more on its way out, in clean-up or after it has caught the cancellation. The rewind
    can no longer be refused then, and law 3 requires those calls.
    """
    if isinstance(t.stimulus, Rewind) and not t.stimulus.compensate and not t.after.repairs.refusal:
        known = Counter([*t.before.marks, *t.before.repairs.abandoned_marks])
        new = Counter(t.after.repairs.abandoned_marks) - known
        late = {str(each.site.number) for each in new if each.word == "registered"}
        for attempt in t.new_attempts:
            if attempt.task == compensate.name and MARKER in attempt.call:
                if attempt.call.rpartition("/")[2] not in late:
                    yield f"the rewind has called the compensation {attempt.call}"


@rule
def abandoned_compensation_is_one_call(t):
    """Those of a completed child workflow are dropped."""
    registered, called = _compensations(t.after)
    for site in called - registered:
        yield f"the rewind has called the compensation of {site}, which must stay pending or has run"
    for site in () if t.after.repairs.is_rewinding or t.after.is_terminated else registered - called:
        if not site.inside(Child):
            yield f"the rewind has forgotten the compensation of {site}"


@rule
def plain_run_can_be_rewound(t):
    """Handlers, aborts, compensations that have started and a time limit that has passed can each prevent it."""
    before = t.before
    if not isinstance(t.stimulus, Rewind) or before.handlers or before.aborts or before.is_terminated:
        return
    if before.repairs.is_rewinding or any(each.kind == "compensation" for each in before.steps):
        return
    if any(before.limit_ms(each) <= t.after.now_ms for each in t.stimulus.step(before).site.inside(Timeout)):
        return
    if (step := t.stimulus.step(before)).site.is_a(Collect) and before.batch_before(step):
        if not t.after.repairs.refusal:
            yield "the run is rewound into a batch, whose earlier events can no longer return to their queue"
        return
    may_owe = before.marked("registered") or any(each.outcome is None for each in before.runs[1:])
    if t.after.repairs.refusal and (t.stimulus.compensate or not may_owe):
        yield f"the rewind is refused: {t.after.repairs.refusal}"


@rule
def rewound_step_starts_again(t):
    if not isinstance(t.stimulus, Rewind) or t.after.repairs.refusal or t.after.repairs.is_rewinding or t.after.is_held:
        return
    step = t.stimulus.step(t.before)
    if step.site.inside(Block) and (t.after.is_closed or not t.after.is_connected):
        return  # It waits for its permit.
    later = [each for each in t.after.steps if each.thread == MAIN and each.position >= step.position]
    if not later or later[0].site != step.site or later[0].position == step.position:
        yield f"the run continues at {[each.site for each in later]} instead of {step.site}"


@rule
def abandoned_step_stops(t):
    """A compensation that an operator retries may run later."""
    repairs = t.after.repairs
    for step in () if repairs.is_rewinding else repairs.abandoned_steps:
        if step.outcome is None and step.kind in LEAVES:
            yield f"{step.site} is abandoned, and still open"


@rule
def rewind_opens_no_wait(t):
    """It would lose the event or the answer without a consent."""
    known = {each.id for each in (*t.before.steps, *t.before.repairs.abandoned_steps)}
    for step in t.after.repairs.abandoned_steps if t.before.repairs.is_rewinding else ():
        is_wait = step.kind in ("external_event", "user_task") and step.outcome in (None, OK)
        if is_wait and step.thread == MAIN and step.id not in known:
            yield f"{step.site} has started during a rewind"


@rule
def rewind_waits_only_for_steps(t):
    """`held_failures.py` says for which holds it may wait."""
    after, repairs = t.after, t.after.repairs
    waits = [
        each
        for each in repairs.abandoned_steps
        if each.held_until_ms is not None or each.outcome is None and each.kind in (*LEAVES, "compensation")
    ]
    # A compensation has no step until it has its lock.
    needs_lock = any(each.word == "registered" and each.site.inside(Locked) for each in repairs.abandoned_marks)
    if needs_lock and (after.is_closed or after.orphans) and t.cluster.limit("lock").key.waiters:
        return
    if repairs.is_rewinding and not waits and not after.is_held and after.is_connected and after.is_live:
        yield "the rewind has not finished, and no step is open"
