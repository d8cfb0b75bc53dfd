"""Starts and completes the step of a task: its NodeRun, and a TaskRun with its arguments."""

from collections.abc import Sequence

from google.protobuf.timestamp_pb2 import Timestamp

from konik.api.pb.enums_pb2 import COMPLETED
from konik.api.pb.expressions_pb2 import PermitRequest
from konik.api.pb.node_run_pb2 import NodeRun
from konik.api.pb.permits_pb2 import Permit
from konik.api.pb.task_run_pb2 import TaskRun
from konik.api.pb.values_pb2 import VariableValue
from konik.api.pb.wf_run_pb2 import ThreadRun, WfRun
from konik.api.pb.wf_spec_pb2 import Node
from konik.statemachine.context import Context
from konik.statemachine.indexing.call_lists import DEFAULT_QUEUE
from konik.statemachine.plan.compiled import NodePlan, Plan, fresh_task_run
from konik.statemachine.runs import wf_runs
from konik.statemachine.runs.permits import requests
from konik.statemachine.runs.tasks import revisions
from konik.statemachine.runs.variables import Scope
from konik.statemachine.runs.wf_runs import Run
from konik.statemachine.storage import counts, keys
from konik.statemachine.storage.encoding import timestamp
from konik.statemachine.storage.tables import NODE_RUNS, node_run_part
from konik.statemachine.straight import guards
from konik.statemachine.straight.calls import FirstAttempt
from konik.statemachine.straight.guards import Declined
from konik.statemachine.straight.links import linked
from konik.statemachine.straight.routes import CallRoute
from konik.statemachine.values.conform import conform


class TaskStep:
    """The templates of a TASK node."""

    def __init__(self, context: Context, plan: Plan, step: NodePlan, node: Node, omitted: Sequence[int] = ()) -> None:
        """For a job, `node` has the options of its start, and `omitted` the positions of the arguments left out."""
        call, spec = node.task, plan.spec.id
        if not guards.TASK_NODE.fits(node.SerializeToString()) or call.queue.masked:
            raise Declined("option of the call")
        signatures = revisions.signatures(context, call.task_def_id.name)
        if signatures is None:
            raise Declined("deleted definition")
        revision = call.task_def_revision if signatures.has_several else revisions.FIRST
        if revision not in range(revisions.FIRST, max(len(signatures.task_def.revisions), revisions.FIRST) + 1):
            raise Declined("signature")  # The arguments' types select the revision.
        inputs = signatures.of(revision).inputs
        if len(inputs) != len(call.variables):
            raise Declined("signature")

        task_run = fresh_task_run(call, spec)
        task_run.task_def_id.CopyFrom(signatures.id)
        task_run.task_def_revision = revision if revision > revisions.FIRST else 0
        for position, ((name, _, is_masked), given) in enumerate(zip(inputs, call.variables, strict=True)):
            task_run.input_variables.add(
                var_name=name, masked=is_masked or given.masked, is_default=position in omitted
            )
        if plan.semantics.follows_masks:
            task_run.masked = signatures.first.is_result_masked or any(each.masked for each in task_run.input_variables)

        self.arguments = call.variables[:]
        self.are_programs = all(guards.PROGRAM.fits(each.SerializeToString()) for each in self.arguments)
        self._permits, self._queue = call.permits[:], call.queue if call.HasField("queue") else None
        self.has_route = bool(self._permits) or self._queue is not None
        self.node_run = step.fresh.SerializeToString()
        self._task_run, self._types = task_run.SerializeToString(), [declared for _, declared, _ in inputs]
        self._count = counts.node_runs(context.tenant, spec.name, spec.major_version, spec.revision)
        self._is_declared = plan.semantics.has_incarnations and plan.declares(call)
        self._called = spec.SerializeToString(), signatures.id.name, task_run.task_def_revision
        self._default_route = linked(context, CallRoute, *self._called, 0, "")

    def evaluate_route(
        self, run: Run, thread: ThreadRun, own: Sequence[PermitRequest] = ()
    ) -> tuple[list[Permit], str]:
        """Returns the last arguments of `start`, for a step with `has_route`. The default queue has no name.

        A job's `own` requests replace the first ones of the template, which lack their values.
        """
        scope, permits = Scope(run, thread), []
        if wanted := [*own, *self._permits[len(own) :]]:
            requests.require_limits(run, wanted, scope)
            permits = requests.permits(run, wanted, scope)
        queue = "" if self._queue is None else requests.text(self._queue, scope, "the queue")
        return permits, "" if queue == DEFAULT_QUEUE else queue

    def start(
        self,
        context: Context,
        prefix: bytes,
        wf_run: WfRun,
        node_run: NodeRun,
        arguments: Sequence[VariableValue],
        permits: Sequence[Permit] = (),
        queue: str = "",
    ) -> None:
        """Schedules the call of a `new` NodeRun, and stores that."""
        task_run, step, route = TaskRun.FromString(self._task_run), node_run.id, self._default_route
        id, source, inputs, run = task_run.id, task_run.source, task_run.input_variables, wf_run.id
        thread, position = step.thread_run_number, step.position
        id.wf_run_id.CopyFrom(run)
        guid = wf_runs.guid(wf_run, thread, position)
        if wf_runs.has_guid_suffix(wf_run.machine_version, self._is_declared):
            guid += wf_runs.guid_suffix(wf_run, prefix)
        id.task_guid = guid
        source.task_node.node_run_id.CopyFrom(step)
        if trace_parent := wf_run.trace_parent:
            source.trace_parent = trace_parent
        if headers := wf_run.headers:
            source.headers.extend(headers)
        for number, value in enumerate(arguments):
            inputs[number].value.CopyFrom(conform(value, self._types[number], context))
        if permits or queue:
            task_run.permits.extend(permits)
            task_run.queue, route = queue, linked(context, CallRoute, *self._called, len(permits), queue)
        FirstAttempt.of(context, route, task_run, prefix, keys.wf_run_text(run), guid, context.now_ms).schedule()
        node_run.task.task_run_id.CopyFrom(id)
        context.store(NODE_RUNS, prefix + node_run_part(thread, position), node_run)
        counts.add(context, self._count, 1)


def of_node(context: Context, plan: Plan, thread_spec: str, name: str) -> TaskStep:
    step = plan.threads[thread_spec].nodes[name]
    return TaskStep(context, plan, step, step.node)


def new(context: Context, template: bytes, wf_run: WfRun, thread: int, position: int) -> NodeRun:
    """Returns a NodeRun that begins now. It is not stored."""
    node_run = NodeRun.FromString(template)
    id = node_run.id
    id.wf_run_id.CopyFrom(wf_run.id)
    id.thread_run_number, id.position = thread, position
    node_run.arrival_time.CopyFrom(timestamp(context.now_ms))
    return node_run


def waiting(context: Context, key: bytes) -> NodeRun:
    """Returns the NodeRun of a task's step."""
    raw = context.txn.get(key)
    assert raw is not None, "a thread has no NodeRun"
    if not guards.TASK_STEP.fits(raw):
        raise Declined("state of the step")
    return NodeRun.FromString(raw)


def complete(context: Context, key: bytes, node_run: NodeRun, end_time: Timestamp) -> None:
    node_run.status = COMPLETED
    node_run.end_time.CopyFrom(end_time)
    context.store(NODE_RUNS, key, node_run)
