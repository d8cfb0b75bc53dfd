"""Reports what a move changes about an open step, apart from its arguments, its timers and the options of a task."""

from collections.abc import Iterator, Sequence
from contextlib import suppress
from typing import Final

from konik.api.pb.repairs_pb2 import Finding
from konik.api.pb.wf_spec_pb2 import Node
from konik.api.programs.steps import fields
from konik.api.programs.steps.kinds import Kind
from konik.statemachine import version
from konik.statemachine.engines.python.kernel import requests
from konik.statemachine.moves.analysis import misreadings
from konik.statemachine.moves.retrace.tracing import findings
from konik.statemachine.moves.retrace.tracing.history import PastStep
from konik.statemachine.moves.retrace.tracing.tracer import Tracer
from konik.statemachine.plan.labels import label
from konik.statemachine.runs.failures import NodeFailed
from konik.statemachine.runs.wf_runs import TERMINAL

_OF_CODE: Final = frozenset(
    "child_wf_run_id child_wf_run_source_node condition gives_way thread_spec_name user_task_def_version".split()
)
"""The options that only refer to the version's code, or whose effects are compared elsewhere."""

_FIELDS: Final = "other fields"
_PERMITS: Final = "other permits"
_TEXTS: Final = {
    "due": "another due time",
    "hidden": _FIELDS,
    "fixed": _FIELDS,
    "secret_fields": _FIELDS,
    "readable_parts": _FIELDS,
}


def compare(record: PastStep, tracers: Sequence[Tracer], old: Node, new: Node) -> Iterator[Finding]:
    """Takes the run's own and the new tracer, which have just reached the step, and their whole requests."""
    if record.node_run.status in TERMINAL or not version.REPORTED_OPTIONS.is_active(record.run.context.txn):
        return
    step = tracers[1].node(tracers[1].cursors[record.thread.number])
    for text in dict.fromkeys(_changes(record, tracers, old, new)):
        subject = f"the open step {label(step.node).name}".rstrip()
        yield findings.change(f"{subject} gets {text}", findings.place_of(step))


def _changes(record: PastStep, tracers: Sequence[Tracer], old: Node, new: Node) -> Iterator[str]:
    """An option that a later release adds is reported without a row here."""
    number = record.thread.number
    if [each.permits for each in old.blocks] != [each.permits for each in new.blocks]:
        yield _PERMITS
    match record.plan.kind:
        case Kind.TASK:
            pass
        case Kind.ACQUIRE:
            if old.acquire.permits != new.acquire.permits and not tracers[1].cursors[number].replaces:
                yield _PERMITS
        case Kind.START_MULTIPLE_THREADS:
            if old.start_multiple_threads.group.limit != new.start_multiple_threads.group.limit:
                yield "another limit"
        case Kind.EXIT:
            if number == 0 and _result(tracers[0]) != _result(tracers[1]):
                yield "another result"
        case kind:
            options = {each.path for each in fields.with_role(kind, fields.OPTION)} - _OF_CODE
            yield from (_TEXTS.get(each, "other options") for each in requests.changes(old, new) if each in options)
            if kind == Kind.USER_TASK and _form(tracers[0], number) != _form(tracers[1], number):
                yield _FIELDS


def _result(tracer: Tracer) -> list[object]:
    """Thread 0 waits at its EXIT for running handlers."""
    with suppress(NodeFailed):
        return [requests.value(each, tracer.evaluator(0)) for each in requests.given(tracer.node(tracer.cursors[0]))]
    return []


def _form(tracer: Tracer, thread: int) -> list[object]:
    """Returns the fields of the form's classes, with their labels and constraints. A dry run has no UserTaskDef."""
    cursor, programs = tracer.cursors[thread], tracer.plan.programs
    ids = sorted(misreadings.classes_in(tracer.plan, [programs.form_type(cursor.thread_spec, cursor.node)]))
    classes = [programs.document["classes"][id] for id in ids]
    return [[(each.get("fields"), each.get("members")) for each in classes], list(map(programs.notes.records.get, ids))]
