"""The phases of a split in the parent's log and in the child's.

    parent   PREPARING ──► STARTING ──► CLEANING ──► DONE
                 └► ROLLED_BACK
    child                               CLEANING ──► DONE

The parent forks once the census is complete and every replica has reported its copy. It keeps the child's data, hidden,
until the child has committed an entry, which proves that a majority of its replicas have that data.

Commands only record facts. The steps run at the end of an entry, where the state is that of one log index.
"""

from konik.api.pb.forks_pb2 import AdvanceSplit, Founder, ReportCopy, SplitState
from konik.api.pb.splits_pb2 import Split
from konik.statemachine import limits, meta
from konik.statemachine.context import Context
from konik.statemachine.rejection import failed_precondition
from konik.statemachine.splits import census, fork, hiding, pace, records
from konik.statemachine.splits.plans import FINISHED
from konik.statemachine.topology import routing


def on_advance(context: Context, request: AdvanceSplit) -> SplitState:
    """Returns this partition's part in the split. Raises FAILED_PRECONDITION if it has none, or a later one."""
    plan, split = request.plan, records.load(context.txn)
    if split is None or split.plan.id < plan.id:
        is_parent = plan.parent == routing.own_number(context.txn) and 0 < plan.child < len(plan.table.placements)
        # A partition takes part in one split at a time, so its previous one must have finished.
        if not is_parent or split is not None and split.phase not in FINISHED:
            raise failed_precondition(f"this partition cannot start split {plan.id}")
        founders = [Founder(node=node, heard_ms=context.now_ms) for node in plan.table.placements[plan.child].nodes]
        split = SplitState(plan=plan, founders=founders, cursor=census.START, due_ms=context.now_ms)
    elif split.plan.id > plan.id:
        raise failed_precondition(f"split {plan.id} has finished")
    elif split.phase == Split.STARTING and request.child_serves:
        split.phase, split.due_ms = Split.CLEANING, context.now_ms
    records.save(context.txn, split)
    return split


def on_report(context: Context, report: ReportCopy) -> None:
    """Records a replica's report. One that arrives after the preparation is ignored."""
    split = records.load(context.txn)
    # Reports travel through the log, so one can belong to an earlier split.
    if split is None or split.plan.id != report.split or split.phase != Split.PREPARING:
        return
    for founder in split.founders:
        if founder.node == report.node:
            founder.directory, founder.error, founder.term = report.directory, report.error, report.term
            founder.heard_ms = split.due_ms = context.now_ms
    records.save(context.txn, split)


def step(context: Context, split: SplitState) -> None:
    """Runs the step that is due. The context's view must be the stored state, with nothing hidden."""
    if split.phase == Split.PREPARING:
        _prepare(context, split)
    else:
        hiding.run_batch(context.txn, split, pace.allowance(context, is_sweep=True))
        if not split.cursor:
            split.phase, split.due_ms = Split.DONE, 0
    records.save(context.txn, split)


def _prepare(context: Context, split: SplitState) -> None:
    if reason := _obstacle(context, split):
        roll_back(context, split, reason)
    elif split.cursor != census.END:
        census.run_batch(context.txn, split, pace.allowance(context, is_sweep=False))
    elif all(_is_ready(context, founder) for founder in split.founders):
        fork.run(context, split)
    else:  # Only a report, or the lack of one, can change anything now.
        split.due_ms = min(founder.heard_ms for founder in split.founders) + limits.SPLIT_SILENT_MS_MAX + 1


def _is_ready(context: Context, founder: Founder) -> bool:
    """A report of an earlier term may be from before a restore, and name a directory that does not exist."""
    return bool(founder.directory) and founder.term == meta.term(context.txn)


def _obstacle(context: Context, split: SplitState) -> str:
    """Returns why the split must be given up, or an empty string."""
    if context.routing.version >= split.plan.table.version:
        return "the routing table has changed"
    for founder in split.founders:
        if founder.error:
            return f"node {founder.node} cannot prepare partition {split.plan.child}: {founder.error}"
        if context.now_ms - founder.heard_ms > limits.SPLIT_SILENT_MS_MAX:
            return f"node {founder.node} has been silent for {limits.SPLIT_SILENT_MS_MAX // 1000} s"
    return ""


def roll_back(context: Context, split: SplitState, reason: str) -> None:
    """Gives up a split that has not forked."""
    assert split.phase == Split.PREPARING, "a split cannot be rolled back after its fork"
    census.take(context.txn)
    split.phase, split.reason, split.cursor, split.due_ms = Split.ROLLED_BACK, reason, b"", 0
    records.save(context.txn, split)


def on_step_failed(context: Context, failed: SplitState, reason: str) -> None:
    """Rolls back after an internal error in the preparation. A batch of the sweep is tried again."""
    split = records.load(context.txn)
    if split is not None and split.phase == Split.PREPARING:
        roll_back(context, split, "its preparation met an internal error")
