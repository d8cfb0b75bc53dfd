"""Limits are exact: no grant beyond a limit, no permit without its work, and no waiter beside a free permit.

Law 13: a lock has one holder from the start of its block to the end, and its compensations run under it.
"""

from tests.explorer import library
from tests.explorer.constructs import Block, LimitedTask, Locked, OnInterrupt, Undo
from tests.explorer.laws.rules import rule
from tests.explorer.ledger import LEAVES, MAIN, OK, STEPS

OF_TASKS = ("slot", "toll")


def _attempts(ledger):
    return [each for each in ledger.open_attempts if each.task == library.limited.name]


def _inside(limit, steps):
    """Returns the blocks of that limit around the steps."""
    blocks = (block for each in steps if each.site is not None for block in each.site.inside(Block))
    return {each for each in blocks if limit in each.construct.limits}


def _working(ledger):
    """The rescue of a handler reopens a finished step only to read its result. The next step needs the permits."""
    return [each for each in ledger.open_steps if each.kind in LEAVES and not (each.was_rescued and each.awaits_turn)]


def _protected(ledger):
    """The locked blocks in which a step is open or held."""
    return _inside("lock", [*_working(ledger), *(each for each in ledger.held_steps if each.kind == "task")])


def _locked_undos(ledger):
    return [each for each in ledger.program.find(Undo) if each.inside(Locked)]


def _compensating(ledger):
    """The locked blocks whose compensations the worker has. The attempt of a stopped run no longer counts."""
    marks = () if ledger.is_terminated else ledger.marked("registered")
    calls = {each.call for each in ledger.open_attempts}
    return {block for each in marks if each.call in calls for block in each.site.inside(Locked)}


def _failed_before_handlers(ledger):
    """The body's last step, if it has failed and its blocks last until the handlers that it aborts have stopped."""
    is_stopping = any(each.is_aborted for each in ledger.open_handlers)
    last = [each for each in ledger.steps if each.thread == MAIN][-1:]
    return [each for each in last if is_stopping and each.outcome not in (None, OK)]


def _has_left_a_lock_inside(limit, ledger):
    """Whether a thread has gone from a lock inside a block of that limit straight to its compensations."""
    steps = sorted((*ledger.steps, *ledger.repairs.abandoned_steps), key=lambda each: each.position)
    compensating = {each.thread for each in steps if each.kind == "compensation" and each.outcome is None}
    last = {each.thread: each.site for each in steps if each.thread in compensating and each.site is not None}
    locks = (each for site in last.values() for each in (site, *site.inside(Locked)) if each.is_a(Locked))
    return any(limit in outer.construct.limits for each in locks for outer in each.inside(Block))


@rule
def no_grant_beyond_the_limit(t):
    """The attempt of a deleted run no longer counts."""
    after = t.after
    running = [each.call for each in _attempts(after) if each.call.startswith(f"{after.scope}/")]
    if len(running) > 1:
        yield f"{running} run at once"
    if len(blocks := _protected(after) | _compensating(after)) > 1:
        yield f"the run is inside {sorted(map(str, blocks))} at once"


@rule
def work_has_its_permit(t):
    """Once a handler is held, a step that is over keeps only its lock."""
    # Code that has failed has no site, so its thread must do.
    held = (each for each in t.after.steps if each.was_held and t.after.handlers)
    has_held_handler = any(each.is_in_handler or (each.site is None and each.thread[1]) for each in held)
    for limit in t.after.program.limits:
        steps = [each for each in _working(t.after) if limit == "lock" or not (has_held_handler and each.awaits_turn)]
        if len(_inside(limit, steps)) > t.cluster.limit(limit).key.holders:
            yield f"a step is open inside a block that does not hold {limit}"


def _was_left(block, steps):
    """Whether the first failure among the steps came after the block's end, as an abort does after its last task."""
    failed = [each for each in steps if each.outcome != OK][:1]
    return any(each.kind == "exit" or (each.site is not None and each.site not in block.within) for each in failed)


@rule
def lock_has_one_holder_throughout_its_block(t):
    """A failure leads to the block's compensations without a gap, unless clean-up comes between or a handler waits."""
    before, after = t.before, t.after
    if not t.is_same_run or before.repairs.rewinds != after.repairs.rewinds or before.repairs.is_rewinding:
        return
    blocks = _protected(after)
    if not after.marked("finally") and not after.handlers and {each.thread[1] for each in after.steps} == {0}:
        blocks |= {each for each in _compensating(after) if not _was_left(each, t.ended_steps)}
    # A handler whose code has raised at the end of the block is held, and has not finished.
    is_another_call = before.handlers != after.handlers or any(
        each.was_held and each.kind not in STEPS and each.thread[1] for each in t.ended_steps
    )
    for block in _protected(before) & blocks:
        if before.lock_holders != after.lock_holders and not (is_another_call and block.inside(OnInterrupt)):
            yield f"{block} has released its lock before its end"


@rule
def compensation_has_its_lock(t):
    if _compensating(t.after) and not t.after.lock_holders:
        yield "a compensation runs without the lock under which it was registered"


@rule
def held_run_keeps_only_what_a_lock_needs(t):
    after = t.after
    is_working = any(each.kind in (*LEAVES, "compensation") for each in after.open_steps)
    if after.held_steps and not (
        is_working or after.is_held or after.open_handlers or after.orphans or after.is_closed
    ):
        for limit in {"pool", "room"}.intersection(after.program.limits):
            if t.cluster.limit(limit).holders and not after.lock_holders:
                yield f"held failures stop all branches, and the run keeps {limit}"


@rule
def no_permit_without_its_work(t):
    """A child of a deleted run is not in the ledger's steps."""
    after = t.after
    if not after.is_connected or after.orphans:
        return
    is_entering = any(each.site.construct.pauses for each in after.open_handlers)  # Its turn can come meanwhile.
    # A pause delays what an operator has decided about a held step.
    held = [each for each in after.steps if each.was_held] if after.is_paused else after.held_steps
    held += _failed_before_handlers(after)
    steps = [*after.open_steps, *held, *(after.repairs.abandoned_steps if after.is_paused else ())]
    is_in_code = any(each.kind not in STEPS for each in held)  # Code that has failed can keep its last step's lock.
    is_compensating = any(each.task == library.compensate.name for each in after.open_attempts) or any(
        each.kind == "compensation" and each.outcome is None for each in (*steps, *after.repairs.abandoned_steps)
    )
    keys = {limit: t.cluster.limit(limit).key for limit in after.program.limits}
    for limit, key in keys.items():
        if limit in OF_TASKS:
            is_used = _attempts(after) or (after.is_live and not after.has_worker)
        else:
            is_used = _inside(limit, steps) or is_entering or is_in_code or after.repairs.is_rewinding
            if is_compensating and _locked_undos(after):
                # A compensation takes over the lock together with the permits outside it.
                is_used = is_used or limit == "lock" or (after.lock_holders and _has_left_a_lock_inside(limit, after))
        # A claim can have its first permits while it waits for the next one.
        if key.holders and not is_used and not any(each.waiters for each in keys.values() if each is not key):
            yield f"{limit} is held for nothing"
        is_retried = limit == "lock" and any(
            each.kind == "compensation" and each.outcome != OK
            for each in (*after.steps, *after.repairs.abandoned_steps)
        )
        if key.waiters and not is_retried and all(each.outcome is not None for each in after.runs):
            yield f"all runs have ended, and {limit} has a waiter"


@rule
def no_waiter_beside_a_free_permit(t):
    after = t.after
    if not after.is_connected or after.is_closed:
        return
    keys = {limit: t.cluster.limit(limit).key for limit in after.program.limits}
    free = {limit for limit, key in keys.items() if key.holders < getattr(library, limit).concurrent}
    free -= {"slot"} if after.closures_ms() else set()
    for limit in free:
        if keys[limit].waiters:
            yield f"{limit} is free, and has a waiter"
    for step in after.free_steps:
        if step.kind == "acquire" and free.issuperset(step.site.construct.limits):
            yield f"{step.site} waits for free limits"
        elif step.kind == "task" and step.site.is_a(LimitedTask) and "slot" in free:
            yield f"slot is free, and {step.site} waits for it"
