"""Gives the failed compensations of a moved run the new options, because an operator can still retry them."""

from collections.abc import Iterator
from dataclasses import replace

from konik.api.pb.repairs_pb2 import Finding
from konik.api.pb.retracing_pb2 import RetracingProgress
from konik.statemachine import limits, version
from konik.statemachine.engines.python.kernel import requests
from konik.statemachine.engines.python.live.steps import task
from konik.statemachine.moves.retrace import installation
from konik.statemachine.moves.retrace.steps import open_steps
from konik.statemachine.moves.retrace.tracing import findings, history, outcomes
from konik.statemachine.moves.retrace.tracing.history import PastStep, Untraceable
from konik.statemachine.moves.retrace.tracing.tracer import Tracer
from konik.statemachine.plan.compiled import fresh_task_run
from konik.statemachine.plan.labels import label
from konik.statemachine.runs.failures import NodeFailed
from konik.statemachine.runs.wf_runs import Run


def compare(record: PastStep, own: Tracer, new: Tracer, progress: RetracingProgress) -> Iterator[Finding]:
    """Notes the new request in `progress` if its options differ. Both tracers have just reached the step."""
    if not _can_be_retried(record) or not version.WHOLE_REQUESTS.is_active(record.run.context.txn):
        return
    number = record.thread.number
    try:
        old, request = (requests.whole(each.node(each.cursors[number]), each.evaluator(number)) for each in (own, new))
    except NodeFailed as error:
        raise findings.would_fail(error.failure) from None
    if old.blocks != request.blocks:
        raise Untraceable("a failed compensation would have other locks; retry or dismiss it first")
    if not set(requests.changes(old, request)).isdisjoint(open_steps.OPTIONS):
        if len(progress.compensations) >= limits.THREADS_RETRACED_MAX:
            raise Untraceable("it has too many failed compensations; retry or dismiss them first")
        request.task.ClearField("variables")
        progress.compensations.add(thread=number, position=record.position, request=request)
        yield findings.change(f"the failed compensation {label(request).name} gets other options")


def change(run: Run, progress: RetracingProgress) -> None:
    for each in progress.compensations:
        run.context.fuel += limits.FUEL_PER_NODE
        if _can_be_retried(record := history.record(run, run.thread(each.thread), each.position)):
            template = fresh_task_run(each.request.task, run.wf_run.wf_spec_id)
            installation.change_step(record, replace(record.plan, node=each.request, fresh_task=template))


def _can_be_retried(record: PastStep) -> bool:
    is_call = record.plan.node.compensates and outcomes.has_started(record)
    return is_call and task.task_of(record).task_run.is_failed_compensation
