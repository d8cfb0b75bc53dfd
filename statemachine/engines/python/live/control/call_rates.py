"""The rate of a `with limit:` block also holds for each task call in the block.

A block that has paid only on entry could let any number of calls start together, such as those that have waited for a
worker. Each call therefore *borrows* a permit of the block's key, which counts against the rate and needs no slot of
`concurrent`. The block's own payment passes to its first call (`limit_keys.py`), so that call does not pay twice.
"""

from collections.abc import Iterator

from konik.api.pb.permits_pb2 import Permit
from konik.api.pb.wf_run_pb2 import CHILD, ThreadRun
from konik.statemachine import version
from konik.statemachine.engines.python.live.control import locks
from konik.statemachine.plan.compiled import NodePlan
from konik.statemachine.runs.node_type import current_node
from konik.statemachine.runs.wf_runs import Run


def borrowed(run: Run, thread: ThreadRun, step: NodePlan) -> list[Permit]:
    """Returns the permits that a call borrows from the blocks of its run that are around it."""
    if not run.plan.has_blocks or not version.RATES_OF_CALLS.is_in(run.plan.programs.module.definitions.language):
        return []
    if step.node.compensates or run.plan.programs.is_validation(step.node):
        return []
    return [_loan_of(held) for held in _of_blocks(run, thread, step) if held.is_metered]


def _of_blocks(run: Run, thread: ThreadRun, step: NodePlan) -> Iterator[Permit]:
    """During a migration, a thread still has the permits of blocks that the new code lacks. Those are left out."""
    names = {request.limit for block in step.node.blocks for request in block.permits}
    if names:
        yield from (permit for permit in locks.claimed(run, thread) if permit.limit.name in names)
    if thread.type == CHILD:
        above = current_node(run, run.thread(thread.parent_thread_id))
        yield from _of_blocks(run, above.thread, above.plan)


def _loan_of(held: Permit) -> Permit:
    return Permit(
        limit=held.limit,
        cost=held.cost,
        priority=held.priority,
        weight=held.weight,
        masked=held.masked,
        is_borrowed=True,
        prepaid_by=held.id,
    )
