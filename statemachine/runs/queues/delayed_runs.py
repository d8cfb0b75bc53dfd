"""Lists a delayed run as a call, although it has no TaskRun yet, and changes the queue that a delayed job will use."""

from konik.api.pb.calls_pb2 import OpenCall
from konik.api.pb.ids_pb2 import TaskRunId
from konik.api.pb.standalone_pb2 import TaskOptions
from konik.api.pb.variable_pb2 import Variable
from konik.api.pb.wf_run_pb2 import WfRun
from konik.statemachine import version
from konik.statemachine.context import Reader
from konik.statemachine.indexing import call_lists
from konik.statemachine.limits.names import TASK_OPTIONS
from konik.statemachine.plan.standalone import call_of, options_in, with_options
from konik.statemachine.runs.wf_runs import TERMINAL, Run
from konik.statemachine.storage import keys
from konik.statemachine.storage.encoding import milliseconds
from konik.statemachine.storage.tables import VARIABLES, variable_part, wf_spec_key


def add(run: Run) -> None:
    """Does nothing unless the run waits for its start. `Run.unlist_delay` removes the entry."""
    context, wf_run = run.context, run.wf_run
    if wf_run.is_delayed and wf_run.status not in TERMINAL and version.CALL_STATES.is_active(context.txn):
        call = describe(context, wf_run)
        group = call_lists.group(context.tenant, call.task, call.queue, call.wf_spec_name, call.state, 0, False, False)
        pointer = call_lists.pointer_key(context.tenant, call.id)
        call_lists.put(context, pointer, group, call.id, milliseconds(call.since))


def describe(reader: Reader, wf_run: WfRun) -> OpenCall:
    plan, name = reader.plan(wf_spec_key(reader.tenant, wf_run.wf_spec_id)), wf_run.wf_spec_id.name
    call = OpenCall(
        id=TaskRunId(wf_run_id=wf_run.id), wf_spec_name=name, state=OpenCall.DELAYED, since=wf_run.start_time
    )
    if plan is not None and plan.is_task:
        node = with_options(call_of(plan.spec), _options(reader, wf_run))
        call.task, call.queue = node.task_def_id.name, node.queue.literal_value.str or call_lists.DEFAULT_QUEUE
    return call


def move(run: Run, queue: str) -> None:
    """Changes the options of the job's start."""
    context, wf_run = run.context, run.wf_run
    options = _options(context, wf_run)
    options.task.queue.literal_value.str = queue
    options.fields[:] = sorted({*options.fields, "queue"})
    variable = Variable(wf_spec_id=wf_run.wf_spec_id, created_at=wf_run.start_time)
    variable.id.wf_run_id.CopyFrom(wf_run.id)
    variable.id.name, variable.value.bytes = TASK_OPTIONS, options.SerializeToString(deterministic=True)
    context.save(VARIABLES, _options_key(context, wf_run), variable)
    add(run)


def _options(reader: Reader, wf_run: WfRun) -> TaskOptions:
    return options_in((reader.load(VARIABLES, _options_key(reader, wf_run)) or Variable()).value.bytes)


def _options_key(reader: Reader, wf_run: WfRun) -> bytes:
    return keys.wf_run(reader.tenant, wf_run.id) + variable_part(0, TASK_OPTIONS)
