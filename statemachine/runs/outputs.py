"""The result of a run. One that does not fit into the WfRun is stored beside it, so that no listing has to read it.

The WfRun then has only its size, in `VariableValue.omitted_bytes`. A job's result stays in its TaskRun.
"""

from konik.api.pb.internal_pb2 import KeptValue
from konik.api.pb.values_pb2 import VariableValue
from konik.api.pb.wf_run_pb2 import ThreadRun, WfRun
from konik.statemachine import limits
from konik.statemachine.context import Reader
from konik.statemachine.limits.names import is_task_name
from konik.statemachine.rejection import Rejection
from konik.statemachine.runs.wf_runs import Run
from konik.statemachine.storage import keys
from konik.statemachine.storage.tables import KEPT_VALUES, RESULT_PART, TASK_RUNS


def store(run: Run, thread: ThreadRun, output: VariableValue) -> None:
    """Gives a thread of the Python engine its output. Raises Rejection if that is too large."""
    size = output.ByteSize()
    try:
        run.require_capacity(size + limits.THREAD_MARGIN_BYTES * (thread.number != 0))
    except Rejection:
        if thread.number or not run.plan.has_large_values:
            raise
        if not run.plan.is_task:
            run.context.create(KEPT_VALUES, run.prefix + RESULT_PART, KeptValue(value=output))
        output = VariableValue(omitted_bytes=size)
    thread.output.CopyFrom(output)


def whole(reader: Reader, wf_run: WfRun) -> VariableValue:
    """Returns the output of thread 0, unmasked."""
    output = wf_run.thread_runs[0].output
    if not output.omitted_bytes:
        return output
    prefix = keys.wf_run(reader.tenant, wf_run.id)
    if not is_task_name(wf_run.wf_spec_id.name):
        kept = reader.load(KEPT_VALUES, prefix + RESULT_PART)
        return output if kept is None else kept.value
    call = reader.first(prefix + keys.PART_TASK_RUN, keys.after(prefix + keys.PART_TASK_RUN))
    assert call is not None, "a job has a result and no call"
    return reader.load_existing(TASK_RUNS, call[0]).attempts[-1].output


def include(reader: Reader, wf_run: WfRun) -> None:
    """Puts the whole result into a WfRun that a query has loaded."""
    if wf_run.thread_runs and (output := wf_run.thread_runs[0].output).omitted_bytes:
        output.CopyFrom(whole(reader, wf_run))
