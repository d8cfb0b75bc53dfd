"""Decides whether a step's arguments differ from earlier ones only in what the new code adds by default."""

from collections.abc import Sequence

from konik.api.pb.expressions_pb2 import TaskNode, VariableAssignment
from konik.api.pb.retracing_pb2 import TraceCursor
from konik.api.pb.values_pb2 import VariableValue
from konik.api.pb.wf_spec_pb2 import Node
from konik.api.programs.argument_digests import argument_digest
from konik.api.programs.steps.kinds import Kind
from konik.statemachine import version
from konik.statemachine.engines.python.kernel import requests
from konik.statemachine.moves.retrace.tracing.tracer import Tracer
from konik.statemachine.plan.compiled import NodePlan
from konik.statemachine.programs.session import ProgramFailed, Session
from konik.statemachine.values.text import json_text
from konik.statemachine.values.value import without_unset


def are_same(tracer: Tracer, step: NodePlan, new: Sequence[object], old: Sequence[object]) -> bool:
    """A new optional parameter or a new field is no difference while it has its default."""
    new, old = list(map(_compared, new)), list(map(_compared, old))
    if new == old or not version.WHOLE_REQUESTS.is_active(tracer.run.context.txn):
        return new == old
    if step.kind == Kind.START_MULTIPLE_THREADS:
        return new[:2] == old[:2]  # The limit is an option: no result can depend on the order of the branches.
    given = requests.given(step)
    match old, new:
        case [*had, requests.ChildStart() as before], [*has, requests.ChildStart() as after]:
            return _is_same_child(tracer, given, had, before, has, after)
    if not _adds_only_defaults(step.node, step.node.task, step.node.defaults, len(old), new):
        return False
    if new[len(given) :] != old[len(given) :]:
        return False
    return all(_reads_as(tracer, *each) for each in zip(given, old, new, strict=False))


def without_defaults(old: Sequence[object], before: TaskNode, filled: int, after: TaskNode) -> list[object]:
    """Returns the earlier arguments with NULL for each default that the new call leaves to the worker.

    The compiler has `filled` the last arguments of the earlier call with their defaults.
    """
    defaults = range(len(before.variables) - filled, len(before.variables))
    return [VariableValue() if at in defaults and at in after.omitted else each for at, each in enumerate(old)]


def _compared(argument: object) -> object:
    """A run can move between a language version that has unset fields and one that has none."""
    return without_unset(argument) if isinstance(argument, VariableValue) else argument


def equate_reminders(own: Tracer, new: Tracer, thread: int) -> None:
    """Gives each due reminder that has only gained defaults its old digest. Both tracers have just reached the form."""
    if not version.WHOLE_REQUESTS.is_active(new.run.context.txn):
        return
    old_form, form = (each.node(each.cursors[thread]).node for each in (own, new))
    for before, after in zip(_due_reminders(own, thread), _due_reminders(new, thread), strict=False):
        had, has = old_form.user_task.actions[before.action].task.task, form.user_task.actions[after.action].task.task
        if before.call == after.call or had.task_def_id != has.task_def_id:
            continue
        defaults = form.action_defaults[after.action] if after.action < len(form.action_defaults) else 0
        if 0 <= len(has.variables) - len(had.variables) <= defaults + len(form.default_digests):
            old = [_compared(requests.value(each, own.evaluator(thread))) for each in had.variables]
            filled = old_form.action_defaults[before.action] if before.action < len(old_form.action_defaults) else 0
            old = without_defaults(old, had, filled, has)
            values = [_compared(requests.value(each, new.evaluator(thread))) for each in has.variables]
            is_kept = all(_reads_as(new, *each) for each in zip(has.variables, old, values, strict=False))
            if is_kept and _adds_only_defaults(form, has, defaults, len(old), values):
                after.call = before.call


def _adds_only_defaults(node: Node, call: TaskNode, filled: int, count: int, arguments: Sequence[object]) -> bool:
    """Returns whether each argument after the first `count` is a default. The compiler has `filled` the last ones."""
    for index in range(count, len(arguments) - filled):
        if not node.default_digests or not isinstance(value := arguments[index], VariableValue):
            return False
        if argument_digest(call.task_def_id.name, index, value) not in node.default_digests:
            return False
    return count <= len(arguments)


def _due_reminders(tracer: Tracer, thread: int) -> list[TraceCursor.Alarm]:
    reminders = (each for each in tracer.cursors[thread].alarms if each.kind == each.REMINDER)
    due = (each for each in reminders if each.due_ms <= tracer.run.now_ms)
    return sorted(due, key=lambda each: each.due_ms)


def _is_same_child(
    tracer: Tracer,
    given: list[VariableAssignment],
    old: list[object],
    before: requests.ChildStart,
    new: list[object],
    after: requests.ChildStart,
) -> bool:
    """The child takes its new defaults when it moves, but only for the inputs that it was not passed."""
    # An input that changes between passed and defaulted may get another value in the child.
    if before.defaulted & ({*after.inputs} - after.defaulted) or before.passed & after.defaulted:
        return False
    passed = {name: each for name, each in zip(before.inputs, old, strict=False) if name not in before.defaulted}
    if (before.is_detached, old[len(before.inputs) :]) != (after.is_detached, new[len(after.inputs) :]):
        return False
    return passed.keys() <= {*after.inputs} and all(
        _reads_as(tracer, argument, passed[name], value) if name in passed else name in after.defaulted
        for name, argument, value in zip(after.inputs, given, new, strict=False)
    )


def _reads_as(tracer: Tracer, argument: VariableAssignment, old: object, new: object) -> bool:
    if old == new or not (argument.program and isinstance(old, VariableValue) and isinstance(new, VariableValue)):
        return old == new
    if not _is_part(_document(old), _document(new)):
        return False
    session = Session(tracer.plan.programs.module, tracer.host)  # It is not committed, so a default changes nothing.
    try:
        return _compared(session.reread(tracer.plan.programs.expression(argument.program), old)) == new
    except ProgramFailed:
        return False
    finally:
        tracer.run.context.fuel += session.meter.used


def _document(value: VariableValue) -> object:
    match value.WhichOneof("value"):
        case "json_obj" | "json_arr":
            return json_text.document(value)
        case "struct":
            return {name: _document(field.value) for name, field in value.struct.struct.fields.items()}
        case "array":
            return [_document(each) for each in value.array.items]
    return value


def _is_part(old: object, new: object) -> bool:
    """Returns whether `new` has only gained fields. Decoding is no test: it also drops fields and converts."""
    if isinstance(old, dict) and isinstance(new, dict):
        return all(name in new and _is_part(each, new[name]) for name, each in old.items())
    if isinstance(old, list) and isinstance(new, list):
        return len(old) == len(new) and all(map(_is_part, old, new, strict=True))
    return old == new
