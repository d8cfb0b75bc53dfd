"""The commands that have a straight path, composed of its parts."""

from collections.abc import Callable
from typing import Any, Final, NamedTuple

from konik.api.pb.enums_pb2 import TASK_RUNNING, TASK_SUCCESS
from konik.api.pb.internal_pb2 import OfferTickets
from konik.api.pb.run_requests_pb2 import IF_EXISTS_FAIL, IF_EXISTS_USE, RunWfRequest
from konik.api.pb.task_requests_pb2 import ReportTaskRun
from konik.api.pb.wf_run_pb2 import WfRun
from konik.statemachine import limits
from konik.statemachine.commands import cluster_nodes, wf_runs
from konik.statemachine.context import Context
from konik.statemachine.engines.littlehorse import advance
from konik.statemachine.execution.transactions import EntryProgress
from konik.statemachine.plan.compiled import PYTHON
from konik.statemachine.registry import StoredAnswer
from konik.statemachine.runs.wf_runs import Run
from konik.statemachine.storage import keys
from konik.statemachine.storage.tables import WF_RUNS
from konik.statemachine.straight import calls, guards, permits, runs, sequences, starts, workflows
from konik.statemachine.straight.guards import Declined, Shape


def _run_wf(progress: EntryProgress, context: Context, request: RunWfRequest) -> bytes | StoredAnswer:
    if request.if_exists not in (IF_EXISTS_FAIL, IF_EXISTS_USE):
        raise Declined("request")
    wf_runs.check_request(request)
    start = starts.of(context, request)
    plan = start.plan
    if plan.string_inputs and wf_runs.converted_inputs(context, plan, request):
        raise Declined("converted input")
    prefix, wf_run = start.store(context, request)
    if not plan.is_task:
        _account(progress, context, 1)
        (workflows.wake if plan.semantics is PYTHON else advance.advance)(Run(context, prefix, wf_run, plan))
    _deliver_permits(progress, context)
    if request.answer_with_id:
        return WfRun(id=wf_run.id).SerializeToString()
    raw = wf_run.SerializeToString(deterministic=True)
    # A run of that shape has nothing to mask.
    is_final = not context.sent and guards.RUNNING_JOB.fits(raw)
    return raw if is_final else StoredAnswer(WF_RUNS, prefix + keys.PART_WF_RUN)


def _report_task(progress: EntryProgress, context: Context, request: ReportTaskRun) -> bytes:
    if request.status != TASK_SUCCESS:
        raise Declined("request")
    call = calls.load(context, request.task_run_id)
    if call.task_run.status != TASK_RUNNING:
        raise Declined("state of the call")
    plan, key = call.route.plan, call.prefix + keys.PART_WF_RUN
    raw = context.txn.get(key) or b""
    wf_run = WfRun.FromString(raw)
    if not (guards.RUNNING_JOB if plan.is_task else guards.RUNNING_WORKFLOW).fits(raw) or not wf_run.thread_runs:
        raise Declined("state of the run")
    assert wf_run.wf_spec_id == plan.spec.id, "a run that was not migrated has a call of another version"
    output = call.succeed(request)
    releases = permits.deliver_releases(context) if context.sent else 0
    _account(progress, context, releases + 1)
    if plan.is_task:
        runs.end_job(call, wf_run, output)
        return b""
    context.expose(WF_RUNS, key, wf_run, raw, wf_run.status)
    run = Run(context, call.prefix, wf_run, plan)
    if plan.semantics is not PYTHON:
        sequences.on_success(run, call)
    elif wf_run.greatest_threadrun_number:
        workflows.on_success(run, call.task_run.source.task_node.node_run_id.thread_run_number, output)
    else:
        workflows.on_success(run, 0, output)
    _deliver_permits(progress, context)
    return b""


def _offer_tickets(progress: EntryProgress, context: Context, request: OfferTickets) -> bytes:
    cluster_nodes.submit_tickets(context, request, calls.take)
    return b""


def _deliver_permits(progress: EntryProgress, context: Context) -> None:
    if context.sent and (delivered := permits.deliver_first(context, progress.messages_left)):
        _account(progress, context, delivered)


def _account(progress: EntryProgress, context: Context, messages: int) -> None:
    """Accounts for the transactions in which the general path delivers messages, such as the one that moves the run."""
    progress.work += context.work
    if progress.messages_left < messages or progress.work > limits.WORK_PER_PHASE_MAX:
        raise Declined("full entry")
    progress.messages_left -= messages
    progress.transactions += messages
    context.work = 0


class Handler(NamedTuple):
    request: Shape
    run: Callable[[EntryProgress, Context, Any], bytes | StoredAnswer]


HANDLERS: Final = {
    "RunWf": Handler(guards.START, _run_wf),
    "ReportTask": Handler(guards.REPORT, _report_task),
    "konik.OfferTickets": Handler(guards.TICKETS, _offer_tickets),
}
