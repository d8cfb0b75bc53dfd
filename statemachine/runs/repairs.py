"""Records an operator's repairs in the history of a `@workflow` run."""

from typing import Final

from konik.api.pb.node_run_pb2 import NodeRun, Repair
from konik.statemachine import limits, version
from konik.statemachine.runs.wf_runs import Run
from konik.statemachine.storage.encoding import set_timestamp

STILL_FAILS: Final = "the new code still fails with"
"""The start of the finding of a move that does not fix the run."""


def record(run: Run, node_run: NodeRun, repair: Repair) -> None:
    """Adds a repair to the NodeRun that it concerns."""
    if version.RETRACEABLE_HISTORY.is_active(run.context.txn):
        set_timestamp(repair.time, run.now_ms)
        node_run.repairs.append(repair)
        del node_run.repairs[: -limits.REPAIRS_LISTED_MAX]
        run.save_node_run(node_run)
        run.wf_run.repairs_made += 1
        run.save()
