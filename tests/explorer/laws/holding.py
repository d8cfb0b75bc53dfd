"""Law 4: holding changes only timing. After a pause or a handler, each wait ends as the times of its arrivals decide.
A paused run starts no attempt and sends no reminder."""

from itertools import pairwise

from tests.explorer import stimuli
from tests.explorer.constructs import Child, Deadline, First, Group, OnRequest, Undo
from tests.explorer.exchanges import Collect, Poll, Yield
from tests.explorer.laws.rules import history_rule, rule
from tests.explorer.ledger import CANCELLATIONS, LEAVES, OK
from tests.explorer.stimuli import Answer, Fail, Interrupt, Pause, Report, Resume, Send, Tick, Time


def _stays_paused(t):
    return t.before.is_paused and t.after.is_paused


def _is_overdue(site, ledger):
    """By law 5, the deadline of a child ends its pause, although its parent stays paused."""
    deadlines = [each for each in site.inside(Deadline) if ledger.marked("begins", each)]
    return any(ledger.limit_ms(each) <= ledger.now_ms for each in deadlines)


def _is_retried_by_a_finished_child(attempt, site, ledger):
    """A child that has ended is not paused with its parent, and an operator can retry its failed compensation."""
    has_ended = any(each.site in site.inside(Child)[:1] and each.outcome is not None for each in ledger.runs)
    return site.is_a(Undo) and attempt.number > 0 and has_ended


@rule
def paused_run_starts_no_attempt(t):
    own = {t.after.scope, *(each.scope for each in t.after.handlers)}
    for attempt in t.new_attempts if _stays_paused(t) else ():
        scope, _, number = attempt.call.partition("/")
        if scope not in own:
            continue
        site = t.after.program.sites[int(number)]
        if not _is_overdue(site, t.after) and not _is_retried_by_a_finished_child(attempt, site, t.after):
            yield f"attempt {attempt.number} of {attempt.task}({attempt.call}) has started during a pause"


@rule
def paused_run_runs_no_code(t):
    for mark in t.new_marks if _stays_paused(t) else ():
        if not _is_overdue(mark.site, t.after):
            yield f"{mark.site} has run during a pause"


@history_rule
def hold_changes_only_timing(space, history):
    """Compares a hold that has just ended with its twin: the same arrivals, in the same order, without the hold.

    The comparison ends where the twin starts a new step, because the held run starts that step later.
    """
    ledgers = [edge.node.ledger for edge in history]
    if len(history) < 3 or ledgers[-1].is_held or not ledgers[-2].is_held:
        return
    start = max(index for index, each in enumerate(ledgers[:-1]) if not each.is_held)
    held = ledgers[-1]
    if any(not each.site.construct.pauses for each in held.handlers):
        return  # It holds nothing, and may change what the body does.
    if any(each.outcome != OK and not each.site.is_a(OnRequest) for each in held.handlers):
        return  # Its exception changes more than timing.
    if any(each.outcome and each.outcome.exception in CANCELLATIONS for each in held.handlers):
        return  # The run's deadline has stopped the handler of a request, so later steps no longer start.
    if not held.is_connected or not all(isinstance(each.stimulus, _OF_A_HOLD) for each in history[start + 1 :]):
        return
    twin = _twin(space, history[start:])
    if twin is None or _is_tie_of_partitions(history[start:], twin):
        return
    held = _after_retries_of_losers(space, history[-1].node, twin)
    seen = {(each.site, each.word, each.value) for each in held.marks}
    late = _late_sites(ledgers[start], held, twin)
    for mark in (each for each in twin.marks if not any(_follows(each, site) for site in late)):
        if (mark.site, mark.word, mark.value) not in seen and not mark.value.startswith(CANCELLATIONS):
            yield f"without the hold, {mark.site} {mark.word} {mark.value}".rstrip()
    outcomes = {each.id: each.outcome for each in held.steps}
    for step in twin.steps:
        was_open = any(each.id == step.id for each in ledgers[start].open_steps)
        if was_open and step.kind == "external_event" and step.outcome not in (None, OK) and outcomes[step.id] == OK:
            yield f"without the hold, {step.site} takes no event"


def _after_retries_of_losers(space, held, twin):
    """Tasks are retried during a handler, and a cancellation waits for the attempt. Fails those that the twin lacks."""
    cancelled = {e.site.number for e in twin.steps if e.site and e.outcome and e.outcome.exception in CANCELLATIONS}
    calls, known = {f"{twin.scope}/{each}" for each in cancelled}, {(e.call, e.number) for e in twin.attempts}
    for attempt in held.ledger.open_attempts:
        if attempt.call in calls and attempt.number > 0 and (attempt.call, attempt.number) not in known:
            held = space.after(held, Fail(held.ledger.open_attempts.index(attempt))).node
    return held.ledger


def _late_sites(before, held, twin):
    """The steps that the twin has entered or passed in time, and that the held run has reached after their deadline."""
    # A batch returns to its queue if the step after it would be late.
    known = {each.id for each in before.steps if each.site is None or not each.site.is_a(Collect)}
    ended = [each for each in held.steps if each.id not in known and each.site is not None and each.outcome is not None]
    entered = {each.site for each in twin.steps if each.kind not in LEAVES or each.outcome is not None}
    entered |= {each.site for each in twin.marks if each.word in ("published", "spawned")}  # They never wait.
    return entered & {each.site for each in ended if each.outcome.exception == "DeadlineReached"}


def _follows(mark, site):
    """Whether the mark is inside the site's statement, after it, or belongs to a block around it."""
    return mark.site.within[-1].number >= site.number


_OF_A_HOLD = Pause | Resume | Interrupt | Send | Report | Answer | Time | Tick


def _twin(space, history):
    """Returns the twin's last comparable ledger, or None if one arrival ends two waits in an open order."""
    twin = history[0].node
    known = {each.id for each in twin.ledger.steps}
    for index, (earlier, edge) in enumerate(pairwise(history), 1):
        while (stimulus := _counterpart(earlier.node.ledger, edge, twin.ledger)) is not None:
            if _is_tie(stimulus, twin.ledger):
                return None
            previous, twin = twin, space.after(twin, stimulus).node
            if new := [e for e in twin.ledger.steps if e.id not in known and e.kind in (*LEAVES, "compensation")]:
                if _polls_too_early(new, history[index + 1 :]) or _is_overtaken(new, history[index:], twin.ledger):
                    return previous.ledger
                # If a deadline has ended the hold, it cancels even a step that the twin has passed at once.
                is_overdue = isinstance(history[-1].stimulus, Time) and any(each.outcome for each in new)
                return None if is_overdue else twin.ledger
            if _is_too_late_to_hold(twin.ledger, history[-1].node.ledger):
                return twin.ledger
            if not isinstance(stimulus, Time):
                break
    return twin.ledger


def _polls_too_early(steps, later):
    """Whether the twin's new steps poll for an event that is sent later in the hold, and which the held run finds."""
    sent = {each.stimulus.event for each in later if isinstance(each.stimulus, Send)}
    races = {
        race for each in steps if each.kind == "sleep" and each.site.is_a(Yield) for race in each.site.inside(First)
    }
    waits = (e.site for e in steps if e.kind == "external_event" and e.site.construct.event in sent and e.outcome != OK)
    return any(each.is_a(Poll) or races.intersection(each.inside(First)) for each in waits)


def _is_overtaken(steps, rest, twin):
    """Whether a new step of the twin has ended by a timer of no time, and a rival's outcome arrives later in the hold.

    The held run sets that timer after the hold, so the rival comes first.
    """
    timers = [e.site for e in steps if e.site and (e.site.is_a(Yield) or (e.site.is_a(Poll) and e.outcome != OK))]
    *during, held = (edge.node.ledger for edge in rest)
    waiting = {each.id for each in rest[0].node.ledger.open_steps if each.site and not each.awaits_turn}
    rivals = {e.site for ledger in during for e in ledger.steps if e.id in waiting and (e.awaits_turn or e.outcome)}
    return bool(_races(timers, twin, held) & _races(rivals, twin, held))


def _races(sites, *ledgers):
    """The groups around the sites in which the order matters: each `first`, and those that have cancelled a step."""
    ended = (each for ledger in ledgers for each in ledger.steps if each.site and each.outcome)
    stopped = {group for each in ended if each.outcome.exception == "Aborted" for group in each.site.inside(Group)}
    return {group for site in sites for group in site.inside(Group) if group.is_a(First) or group in stopped}


def _is_tie_of_partitions(history, twin):
    """Whether two rivals have ended in one millisecond and in two partitions, whose logs have no common order."""
    at_key, at_run = set(), set()
    for earlier, edge in pairwise(history):
        ledger, known = edge.node.ledger, {each.id for each in earlier.node.ledger.steps if each.awaits_turn}
        ended = (each.site for each in ledger.steps if each.awaits_turn and each.site and each.id not in known)
        is_remote = ledger.partitions > 1 and isinstance(edge.stimulus, Send) and edge.stimulus.event != "own"
        races = _races(ended, twin, history[-1].node.ledger)
        (at_key if is_remote else at_run).update((race, ledger.now_ms) for race in races)
    return bool(at_key & at_run)


def _is_too_late_to_hold(twin, held):
    """Whether the twin holds an error that the held run has met after its deadline, when law 5 lets nothing hold it."""
    unheld = {each.id for each in held.steps if not each.was_held}
    threads = {each.thread for each in twin.held_steps if each.id in unheld}
    return any(each.thread in threads and each.site and _is_overdue(each.site, held) for each in held.steps)


def _is_tie(stimulus, ledger):
    if isinstance(stimulus, Send):
        return len(ledger.waiting_for(stimulus.event)) > 1
    return isinstance(stimulus, Time) and ledger.is_next_timer_tied()


def _counterpart(before, edge, twin):
    """The stimulus of the twin that stands for an edge of the held history, or None."""
    stimulus = edge.stimulus
    if isinstance(stimulus, Time):
        due_ms = twin.next_timer_ms()
        return stimulus if due_ms is not None and due_ms <= edge.node.ledger.now_ms else None
    if isinstance(stimulus, Send):
        is_acknowledged = edge.node.ledger.sent != before.sent
        return stimulus if is_acknowledged and stimulus in stimuli.choices(twin) else None
    if isinstance(stimulus, Report | Answer):
        return next((each for each in stimulus.choices(twin) if each.subject(twin) == stimulus.subject(before)), None)
    return None
