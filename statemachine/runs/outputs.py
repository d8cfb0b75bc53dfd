"""The node outputs that other nodes refer to. The latest one is stored for each thread and node name."""

from konik.api.pb.values_pb2 import VariableValue
from konik.api.pb.wf_run_pb2 import ThreadRun
from konik.statemachine.runs.wf_runs import Run
from konik.statemachine.storage import keys


def keep(run: Run, thread: ThreadRun, node_name: str, output: VariableValue) -> None:
    """Stores the output of a completed node."""
    run.context.txn.put(_key(run, thread, node_name), output.SerializeToString(deterministic=True))


def recall(run: Run, thread: ThreadRun, node_name: str) -> VariableValue | None:
    """Returns the output of the node's latest completed run, or None."""
    raw = run.context.txn.get(_key(run, thread, node_name))
    if raw is None:
        return None
    output = VariableValue()
    output.ParseFromString(raw)
    return output


def _key(run: Run, thread: ThreadRun, node_name: str) -> bytes:
    return run.prefix + keys.PART_NODE_OUTPUT + keys.number(thread.number) + keys.text(node_name)
