"""Blocks inside a running attempt: `with crm:` in the body of a task.

The worker numbers an attempt's blocks. The attempt records which numbers it has seen, so a request may be repeated, or
arrive after its release.

If the call has a permit of the same key, one block at a time *borrows* it. The first borrower's cost is already paid.
Later ones ask the key only for their cost, and never wait for `concurrent`. Other blocks wait like any call, and become
the borrower in their turn. An attempt therefore never waits for itself, and its own permit covers it to its end.

A strict rate must count the first borrower when it starts. That block asks for its cost, and the key refunds the call.
"""

from collections.abc import Iterable

from konik.api.pb.internal_pb2 import PermitUpdate
from konik.api.pb.limits_pb2 import Claim, LimitKey
from konik.api.pb.permits_pb2 import LimitId, Permit
from konik.statemachine import limits
from konik.statemachine.context import Context
from konik.statemachine.rejection import failed_precondition
from konik.statemachine.runs import wf_runs
from konik.statemachine.runs.permits import claims, limit_keys, protocol
from konik.statemachine.runs.tasks import block_claims, closures, task_runs
from konik.statemachine.runs.tasks.task_runs import Task
from konik.statemachine.values import work

_TOO_MANY = f"an attempt can use and await {limits.BLOCKS_PER_ATTEMPT_MAX:,} permits at once; use a semaphore"


def record_number(task: Task, block: int) -> bool:
    """Records that a request has named the block, and returns whether it is the first one."""
    blocks = task.attempt.blocks
    task.save()
    if block in blocks.unseen:
        blocks.unseen.remove(block)
        return True
    if block <= blocks.last:
        return False
    if len(blocks.unseen) + block - blocks.last > limits.BLOCKS_PER_ATTEMPT_MAX:
        raise failed_precondition(_TOO_MANY)
    blocks.unseen.extend(range(blocks.last + 1, block))
    blocks.last = block
    return True


def outer_limits(task: Task, wanted: LimitId, within: Iterable[int]) -> list[str]:
    """Returns the other limits whose `concurrent` stays occupied while the block waits for that of its own limit.

    `within` are the blocks around it. Raises FAILED_PRECONDITION if the limit could wait for itself.
    """
    context, name = task.context, wanted.name
    if not _counts_holders(context, name):
        return []
    around = [*closures.of_blocks(task, past_handlers=True), *_permits(task, within)]
    if any(each.limit == wanted for each in around):
        raise failed_precondition(
            f"a block around this one, in the task or in its workflow, already uses the limit {name} with this key, "
            "so it could wait for itself forever. Remove one of the two blocks"
        )
    if _own_permit(task, wanted) is not None:
        return []
    owned = [each.limit for each in (*around, *task.task_run.permits)]
    if any(each.name == name and each.key > wanted.key for each in owned):
        raise failed_precondition(
            f"the task already runs under a greater key of the limit {name}, so two tasks could wait for each other "
            "forever. Take the keys in sorted order, or together with limit=[…]"
        )
    return [each for each in sorted({each.name for each in owned} - {name}) if _counts_holders(context, each)]


def occupies_slot(task: Task) -> bool:
    """Returns whether the running attempt counts against the `concurrent` of a limit, for its call or for a block."""
    return any(_counts_holders(task.context, each.limit.name) for each in granted_permits(task))


def granted_permits(task: Task) -> tuple[Permit, ...]:
    """Returns the permits of the running attempt: those of its call, and those of its blocks."""
    return *task.task_run.permits, *_permits(task, task.attempt.blocks.held)


def _counts_holders(context: Context, name: str) -> bool:
    return limit_keys.settings_of(context, LimitKey(id=LimitId(name=name))).HasField("concurrent")


def enter(task: Task, permit: Permit) -> None:
    """Asks for the permit of a new block."""
    blocks = task.attempt.blocks
    if len(blocks.held) + len(blocks.waiting) >= limits.BLOCKS_PER_ATTEMPT_MAX:
        raise failed_precondition(_TOO_MANY)
    blocks.waiting.append(permit.block)
    own = _own_permit(task, permit.limit)
    if own is not None and all(each.limit != permit.limit for each in _permits(task, blocks.borrowing)):
        _borrow(task, permit, own)
    else:
        _ask(task.context, permit)
    if own is None and permit.limit.key:
        _warn_of_shared_limits(task, permit.limit.name)
    _review_stalls(task)


def _warn_of_shared_limits(task: Task, keyed: str) -> None:
    """A deploy does not see the keys inside a task, and a worker does not see the permits around its call."""
    for outer in (each.limit for each in (*task.task_run.permits, *closures.of_blocks(task))):
        if not outer.key and _counts_holders(task.context, outer.name):
            closures.warn(
                task,
                f"{task.task_def} runs under the limit {outer.name} while it waits for a key of {keyed}, so one key's "
                f"backlog can block the other keys. Take {outer.name} in the task, inside the block of {keyed}",
            )


def _review_stalls(task: Task) -> None:
    """Wakes the runs that may hold a permit until the task has finished, so that they check whether they are stuck."""
    run, step = wf_runs.find(task.context, task.task_run.id.wf_run_id), task.node_run_id
    while run is not None:
        if run.plan.has_conditions and run.plan.has_blocks:
            wf_runs.wake_thread(task.context, step)
        step = run.wf_run.parent_trigger.waiting_node_run
        run = wf_runs.awaiting_parent(run)


def _own_permit(task: Task, limit: LimitId) -> int | None:
    """Returns the index of the call's permit for that key."""
    return next((index for index, each in enumerate(task.task_run.permits) if each.limit == limit), None)


def _permits(task: Task, blocks: Iterable[int]) -> Iterable[Permit]:
    for block in blocks:
        task.context.spend(work.PER_OBJECT)
        if (permit := block_claims.find(task.context, task.task_run.id, block)) is not None:
            yield permit


def awaited(task: Task) -> list[Permit]:
    """Returns the permits for which blocks of the attempt need a free slot."""
    return [each for each in _permits(task, task.attempt.blocks.waiting) if not each.is_borrowed]


def _borrow(task: Task, permit: Permit, own: int) -> None:
    blocks, permit.is_borrowed = task.attempt.blocks, True
    blocks.borrowing.append(permit.block)
    if own not in blocks.spent:
        blocks.spent.append(own)
        claim = claims.find(task.context, task.task_run.id) or Claim()
        permit.prepaid_by = next((x.id for x in claim.permits if x.limit == permit.limit and x.is_strict), "")
        if not permit.prepaid_by:
            permit.cost = max(permit.cost - task.task_run.permits[own].cost, 0)
        if not permit.cost:
            _start(task, permit)
            return
    _ask(task.context, permit)


def _ask(context: Context, permit: Permit) -> None:
    permit.id = context.new_id()
    block_claims.save(context, permit)
    context.send(protocol.ACQUIRE, Permit.FromString(permit.SerializeToString()))


def on_grant(context: Context, granted: Permit) -> None:
    """Starts the block, or gives back a permit that no block wants."""
    permit, task = block_claims.find(context, granted.task, granted.block), task_runs.find(context, granted.task)
    if task is None or permit is None or permit.id != granted.id:
        claims.give_back(context, granted)
    elif granted.is_granted and not permit.is_granted:
        permit.is_metered = permit.has_started = granted.is_metered
        if permit.is_borrowed:  # It has only paid its cost. The call's permit is the one that counts as a holder.
            claims.give_back(context, permit)
        elif permit.is_metered:
            context.send(protocol.UPDATE, PermitUpdate(limit=permit.limit, id=permit.id, has_started=True))
        # A dead worker releases nothing, so only one grant can delay its timeout.
        if not task.attempt.blocks.held and wf_runs.find(context, granted.task.wf_run_id) is not None:
            task.record_heartbeat()
        _start(task, permit)


def _start(task: Task, permit: Permit) -> None:
    permit.is_granted = True
    block_claims.save(task.context, permit)
    task.attempt.blocks.waiting.remove(permit.block)
    task.attempt.blocks.held.append(permit.block)
    task.save()


def leave(task: Task, block: int, closes_until_ms: int) -> None:
    """Ends a block, if it is open. With `closes_until_ms`, its key is closed before another waiter can get it."""
    context, blocks = task.context, task.attempt.blocks
    if (permit := block_claims.find(context, task.task_run.id, block)) is None:
        return
    if permit.is_granted:
        closures.on_block_left(task, permit, closes_until_ms)
    block_claims.remove(context, task.task_run, block)
    _review_stalls(task)
    if permit.is_borrowed and (own := _own_permit(task, permit.limit)) is not None:
        following = next((each for each in _permits(task, blocks.waiting) if each.limit == permit.limit), None)
        if following is not None:
            claims.give_back(context, following)
            _borrow(task, following, own)
