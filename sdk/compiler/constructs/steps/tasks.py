"""Steps that run code elsewhere: tasks and child workflows."""

import ast
import inspect
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from datetime import timedelta
from types import NoneType
from typing import Any, TypeGuard, cast
from uuid import UUID

from konik.api.pb.expressions_pb2 import TaskNode, VariableAssignment
from konik.api.pb.wf_spec_pb2 import Node
from konik.api.programs import tree
from konik.api.programs.argument_digests import argument_digest
from konik.api.programs.tree import Expression
from konik.sdk.builder.threads import LATEST
from konik.sdk.compiler import ir
from konik.sdk.compiler.constructs.common.arguments import Arguments, arguments_of, bind, for_step
from konik.sdk.compiler.constructs.common.refusals import ONLY_FOR_STARTS
from konik.sdk.compiler.constructs.common.unpacked_arguments import arguments_for
from konik.sdk.compiler.constructs.steps import permits
from konik.sdk.compiler.source import signature_of
from konik.sdk.compiler.translation.operands import NONE, Computed, Known, Operand, is_none, type_of
from konik.sdk.compiler.translation.translator import Translator
from konik.sdk.compiler.types import Annotation, class_of, hints_of, named
from konik.sdk.errors import TaskSignatureError, WorkflowError
from konik.sdk.language import validation
from konik.sdk.language.limits import DEFAULT_QUEUE
from konik.sdk.language.named_limits import named_limits
from konik.sdk.language.primitives import Callee, CurrentVersion
from konik.sdk.language.rehearsal import NOT_IN_AN_ID, InvalidChildId, problem_of_child_id
from konik.sdk.language.retries import CLASS_LISTS, InvalidOption
from konik.sdk.language.tasks import StartOptions, StepOptions, Task, write_options
from konik.sdk.language.validation import Arrival, AutomaticValidation, automatic_task
from konik.sdk.registration.standalone import public_default
from konik.sdk.registration.tasks import is_stub
from konik.sdk.source_files import declares_workflow
from konik.sdk.values import rules, schema
from konik.sdk.values.codec.messages import without_unset
from konik.sdk.values.notes import ambiguity
from konik.sdk.values.records import is_record

_ID_TYPES = "the id of a child workflow is a string or a UUID. Write str(…)"
_NEVER_IDS = ("int", "float", "list", "tuple", "set", "dict")
"""A date or an enum is not among them, because it can be sent as a string."""

_COMPUTABLE = ("retries", "timeout", "queue")
"""The options of a task that may be values of the run."""

_EMPTY = (tree.ListDisplay([]), tree.TupleDisplay([]))


@dataclass(frozen=True)
class Configured:
    """A task with options that are values of the run. None leaves an option as the task has it."""

    task: Task[Any]
    retries: Expression = None
    timeout: Expression = None
    queue: Expression = None
    permits: tuple[ir.Permit, ...] = ()
    """They replace the task's own permits of the same limits."""


@dataclass(frozen=True)
class TaskCall:
    """A task with the code of each of its arguments, in the order of its parameters."""

    configured: Configured
    arguments: list[Expression]
    defaults: int = 0
    """How many of the last arguments the call leaves to their defaults."""
    omitted: Sequence[int] = ()
    """The positions of the arguments that the worker fills in. Their code is None."""


def is_task(value: object) -> TypeGuard[Task[Any] | Configured]:
    """Whether the value is a task, with or without computed options."""
    return isinstance(value, Task | Configured)


def options(task: Task[Any], node: ast.Call, to: Translator) -> Operand:
    given = bind(inspect.signature(task.options), arguments_of(node, to), node, to)
    for name in StartOptions.__annotations__.keys() - StepOptions.__annotations__.keys():
        if not isinstance(value := given.pop(name), Known) or value.value is not None:
            raise to.refuse(node, ONLY_FOR_STARTS)
    for name in CLASS_LISTS:
        if isinstance(classes := given[name], Computed) and ir.built(classes.code) in _EMPTY:
            given = {**given, name: Known(())}  # An empty literal counts as data.
    limit = given.pop("limit")
    # The limits of a step are part of its node, so only their arguments can be computed.
    if not isinstance(limit, Known) and ir.built(limit.code) not in _EMPTY:
        raise to.refuse(node, "the limit must be known at compile time. Write limit=crm(key), and choose with `if`")
    asked = permits.read(limit.value, node, to) if isinstance(limit, Known) and limit.value is not None else ()
    if isinstance(given["queue"], Computed):
        to.check_type(given["queue"], str, node, "queue")
    known: dict[str, Any] = {name: each.value for name, each in given.items() if isinstance(each, Known)}
    if not isinstance(known.get("timeout"), timedelta | None):
        raise to.refuse(node, "a task's timeout is a timedelta. Write timeout=timedelta(seconds=…)")
    if "retries" not in known:
        to.check_type(given["retries"], int, node, "retries")
    for name in given:
        if name not in known and name not in _COMPUTABLE:
            raise to.refuse(
                node,
                f"{name} must be a constant here. Only retries, timeout and queue can be computed. "
                "Choose between calls with `if`",
            )
    with to.refusing(node, InvalidOption):
        task = task.options(**cast(StepOptions, known))
    computed = {
        name: to.code(to.save(each, is_lasting=True), node) for name, each in given.items() if name not in known
    }
    return Known(Configured(task, **computed, permits=asked) if computed or asked else task)


def task_arguments(
    node: ast.Call, to: Translator, is_lasting: bool = False, task: Task[Any] | None = None
) -> Arguments:
    """Translates the arguments of a call that ends in `task_call`. They can be unpacked if the `task` is given."""
    with to.within(task_arguments=(*node.args, *(each.value for each in node.keywords))):
        found = arguments_of(node, to) if task is None else arguments_for(_signature(task, node, to), node, to)
        return for_step(found, to, is_lasting)


def task_call(called: object, arguments: Arguments, node: ast.AST, to: Translator) -> TaskCall:
    """Binds the arguments of a task, and adds the task to the workflow's definitions."""
    assert is_task(called)
    configured = called if isinstance(called, Configured) else Configured(called)
    task = configured.task
    if to.definitions.tasks.setdefault(task.name, task).function is not task.function:
        raise to.refuse(node, f"two tasks are named {task.name}. Give one another name: @task(name='…')")
    bound = bind(_signature(task, node, to), arguments, node, to)
    annotations = _annotations(task)
    given = {*list(annotations)[: len(arguments.positional)], *arguments.keywords}
    omitted = [each.name for each in task.parameters if each.is_filled_by_worker and each.name not in given]
    for name, annotation in annotations.items():
        if name in omitted:
            continue
        operand, subject = bound[name], f"{name!r} of {task.name}"
        # The run has skipped this value's validators, and a worker runs them only for the parameter's own class.
        if isinstance(operand, Computed) and operand.is_unvalidated and class_of(annotation) is not operand.type:
            raise to.refuse(
                node, f"{subject} must be declared as {named(operand.type)}, so that the worker validates it"
            )
        to.check_type(operand, annotation, node, subject)
    named_last = max((place for place, name in enumerate(annotations, 1) if name in arguments.keywords), default=0)
    defaults = len(annotations) - max(len(arguments.positional), named_last)
    codes = [None if name in omitted else to.code(bound[name], node) for name in annotations]
    return TaskCall(configured, codes, defaults, [at for at, name in enumerate(annotations) if name in omitted])


def _signature(task: Task[Any], node: ast.AST, to: Translator) -> inspect.Signature:
    with to.refusing(node, TaskSignatureError):
        task.definition()
    whole = signature_of(task.function)
    return whole.replace(parameters=[whole.parameters[name] for name in _annotations(task)])


def _annotations(task: Task[Any]) -> dict[str, Annotation]:
    """Of the parameters that a workflow passes: all but the TaskContext."""
    return {each.name: each.annotation for each in task.parameters if each.variable is not None}


def fill(step: ir.Step, node: TaskNode, call: TaskCall, at: ast.AST, to: Translator) -> None:
    """Writes a call into the node of a task, a compensation or a reminder."""
    configured, task = call.configured, call.configured.task
    node.task_def_id.name = task.name
    if is_stub(task):
        to.describe(task.returns, at)  # The cluster needs its classes even if no code reads the result.
        for annotation in task.types:
            require_distinct(annotation, at, to)
    with to.refusing(at, InvalidOption):
        write_options(task, node, to.module.exception_name, are_retries_computed=configured.retries is not None)
    to.show(configured.retries, None, at, f"the retries of {task.name}")
    to.show(configured.timeout, None, at, f"the timeout of {task.name}")
    if configured.retries is not None:
        to.argument(step, node.retries_from, configured.retries, to.describe(int | None, at))
    if configured.timeout is not None:
        seconds = _unless_none(configured.timeout, whole_seconds(configured.timeout), node.timeout_seconds)
        to.argument(step, node.timeout_from, seconds, "int")
    if configured.queue is not None:
        node.ClearField("queue")
        to.option(
            step, node.queue, _unless_none(configured.queue, configured.queue, task.queue or DEFAULT_QUEUE), "str"
        )
    asked = asked_permits(configured, at, to)
    permits.require_few(asked, at, to)
    to.request_permits(step, node.permits, asked)
    permits.read(named_limits(task.function), at, to)  # It adds them to the limits that the workflow declares.
    node.omitted.extend(call.omitted)
    for position, (name, annotation) in enumerate(_annotations(task).items()):
        if position in call.omitted:
            node.variables.add().literal_value.SetInParent()
            continue
        to.hide(call.arguments[position], annotation, at, f"{name!r} of {task.name}")
        _pass(step, node.variables.add(), call.arguments[position], annotation, at, to)
    step.node.default_digests.extend(_default_digests(call))


def require_distinct(annotation: Annotation, node: ast.AST, to: Translator) -> None:
    """For a value that a program in another language can send."""
    if (problem := ambiguity(annotation)) is not None:
        raise to.refuse(node, problem)


def _default_digests(call: TaskCall) -> Iterator[int]:
    """Lets a migration recognise a passed default, without storing the value. A worker's default counts as NULL."""
    task = call.configured.task
    parameters = [each for each in task.parameters if not each.is_context]
    for index, parameter in enumerate(parameters[: len(call.arguments) - call.defaults]):
        is_public = not parameter.has_default_beyond_json and not parameter.is_filled_by_worker
        if (is_public or index in call.omitted) and (default := public_default(parameter)) is not None:
            yield argument_digest(task.name, index, without_unset(default))


def asked_permits(configured: Configured, at: ast.AST, to: Translator) -> list[ir.Permit]:
    """Returns the permits of the task and of the call. One of the call replaces the task's for the same limit."""
    replaced = {each.limit for each in configured.permits}
    declared = permits.read(configured.task.permits, at, to)
    return [*(each for each in declared if each.limit not in replaced), *configured.permits]


def _pass(
    step: ir.Step, field: VariableAssignment, code: Expression, annotation: Annotation, at: ast.AST, to: Translator
) -> None:
    """An argument is masked if its parameter is, or if it is computed from masked data."""
    to.argument(step, field, marked(code, annotation), to.describe(annotation, at), maskable=True)


def marked(code: Expression, annotation: Annotation) -> Expression:
    """Marks the code as masked data if the annotation has a mask."""
    return ir.Sensitivity(code, True) if annotation and schema.is_masked(annotation) else code


def whole_seconds(duration: Expression) -> Expression:
    return ir.call("math.ceil", ir.method(duration, "total_seconds"))


def _unless_none(option: Expression, value: Expression, default: int | str) -> Expression:
    return tree.Choose(tree.Compare("is", option, None), default, value)


def output(
    annotation: Annotation,
    node: ast.AST,
    to: Translator,
    given: Sequence[Expression] = (),
    keeps_secrets: bool = False,
    *,
    is_ballot: bool = False,
) -> Operand:
    """The output of the step that was just emitted. It is masked if one of the arguments in `given` is."""
    if annotation is NoneType:
        return NONE
    to.arrivals.append(annotation)
    code = ir.Output(to.describe(annotation, node), list(given), annotation, keeps_secrets, is_ballot)
    return Computed(marked(code, annotation), annotation)


def call_task(called: Task[Any] | Configured, node: ast.Call, to: Translator) -> Operand:
    arguments = task_arguments(node, to, task=called.task if isinstance(called, Configured) else called)
    call = task_call(called, arguments, node, to)
    result, task = task_step(call, node, to), call.configured.task
    return validated(result, task.returns, Arrival.RESULT, task.name, node, to) if is_stub(task) else result


def validate(node: ast.Call, to: Translator) -> Operand:
    arguments = task_arguments(node, to)
    given = bind(inspect.signature(validation.validate), arguments, node, to)["value"]
    if not is_record(kind := class_of(type_of(given))):
        raise to.refuse(node, validation.RECORDS_ONLY)
    return task_step(task_call(validation.task_for(kind), arguments, node, to), node, to)


def validated(value: Operand, annotation: Any, arrival: Arrival, name: str, node: ast.AST, to: Translator) -> Operand:
    """Emits a step that validates the value, if the type has rules that need Python. It raises ValueError."""
    if not rules.needing_python(annotation):
        return value
    code = to.code(to.save(value), node)
    task = validation_task(annotation, arrival, name, to)
    # An event or an answer has arrived in time, so only the workflow's own deadline may discard it.
    deadline = to.context.deadline if arrival is Arrival.RESULT else to.context.deadline and to.threads[0].deadline
    with to.within(deadline=deadline):
        step = to.step(task.name, Node(task=TaskNode()), node)
    fill(step, step.node.task, TaskCall(Configured(task), [code]), node, to)
    return output(annotation, node, to, [marked(code, annotation)])


def validation_task(annotation: Any, arrival: Arrival, name: str, to: Translator) -> AutomaticValidation:
    """Its name has the workflow's, because another workflow can have another class of the same name."""
    task = automatic_task(annotation, to.name, arrival, name)
    known = to.definitions.tasks.setdefault(task.name, task)
    if isinstance(known, AutomaticValidation) and known.annotation == annotation:
        return known
    return validation_task(annotation, arrival, f"{name}-again", to)


def task_step(call: TaskCall, node: ast.AST, to: Translator) -> Operand:
    task = call.configured.task
    step = to.step(task.name, Node(task=TaskNode()), node)
    fill(step, step.node.task, call, node, to)
    step.node.defaults = call.defaults
    given = map(marked, call.arguments, _annotations(task).values(), strict=False)
    return output(hints_of(task.function).get("return"), node, to, list(given), isinstance(task, validation.Validation))


# Child workflows


class _WithId(Callee):
    def __init__(self, workflow: Callee, id: Expression) -> None:
        super().__init__(workflow.name, workflow.function)
        self.workflow, self.id = workflow, id


def child_options(options: Any, node: ast.Call, to: Translator) -> Operand:
    given = arguments_of(node, to)
    version, id = given.keywords.get("version", NONE), given.keywords.get("id", NONE)
    if given.positional or given.keywords.keys() - {"id", "version"} or not isinstance(version, Known):
        raise to.refuse(
            node, "a child workflow has two options: options(id=…, version='current'), with a constant version"
        )
    with to.refusing(node, WorkflowError):
        workflow = options.__self__ if version.value is None else options(version=version.value)
    return Known(workflow if is_none(id) else _WithId(workflow, _child_id(id, node, to)))


def _child_id(id: Operand, node: ast.Call, to: Translator) -> Expression:
    """A UUID stands for its text, and None for a generated id."""
    if isinstance(id, Known):
        if not isinstance(id.value, str | UUID):
            raise to.refuse(node, _ID_TYPES)
        if problem := problem_of_child_id(str(id.value)):
            raise to.refuse(node, problem)
        return str(id.value)
    if class_of(id.type) is not UUID:
        to.check_type(id, str, node, "the id of a child workflow")
    if found := NOT_IN_AN_ID.search(_literal_parts(id.code)):
        advice = "Use ASCII letters, digits and characters of - _ / . : @ + ="
        raise to.refuse(node, f"a child's id cannot contain {found[0]!a}. {advice}")
    given = to.local()
    text = tree.Choose(tree.IsInstance(given, ["uuid.UUID"]), ir.call("str", given), given)
    generated = tree.Attribute(ir.call("uuid.uuid4"), "hex")
    code = tree.Choose(tree.Compare("is", to.let(given, id.code), None), generated, text)
    saved = to.code(to.save(Computed(code, str), is_lasting=True), node)
    # The step itself would raise a TypeError, which `except Exception` takes for a failure of the child.
    if class_of(id.type) not in (str, UUID):
        to.raise_if(tree.IsInstance(saved, _NEVER_IDS), InvalidChildId, _ID_TYPES, node)
    return saved


def _literal_parts(code: Expression | tree.FormatField) -> str:
    """The characters that an f-string or a concatenation has in every run."""
    match code:
        case str():
            return code
        case tree.BinaryOp("+", left, right):
            return _literal_parts(left) + _literal_parts(right)
        case tree.FString(parts):
            return "".join(map(_literal_parts, parts))
        case tree.FormatField(str(constant), None, None):
            return constant
        case _:
            return ""


def call_child(workflow: Callee, node: ast.Call, to: Translator) -> Operand:
    start, undeclared = _start(workflow, arguments_for(signature_of(workflow.function), node, to), node, to)
    wait = Node()
    wait.wait_for_child_wf.child_wf_run_id.node_output.node_name = start.name
    wait.wait_for_child_wf.child_wf_run_source_node = start.name
    to.step(workflow.name, wait, node)
    # A child that declares an input as masked decides itself what it returns. Otherwise its whole run is masked.
    return output(hints_of(workflow.function).get("return"), node, to, undeclared, keeps_secrets=True)


def spawn(node: ast.Call, to: Translator) -> Operand:
    arguments = arguments_of(node, to)
    called = arguments.positional.pop(0) if arguments.positional else NONE
    if not isinstance(called, Known) or not isinstance(called.value, Callee):
        raise to.refuse(node, "spawn() takes a @workflow and its arguments: spawn(audit, order)")
    start, _ = _start(called.value, arguments, node, to)
    start.node.run_child_wf.detached = True
    return Computed(tree.StepOutput("str"), str)


def passed(bound: Mapping[str, Operand], function: Callable[..., Any], arguments: Arguments) -> dict[str, Operand]:
    """Leaves out the parameters that have got their defaults."""
    given = signature_of(function).bind(*arguments.positional, **arguments.keywords).arguments
    return {name: operand for name, operand in bound.items() if name in given}


def _start(workflow: Callee, arguments: Arguments, node: ast.Call, to: Translator) -> tuple[ir.Step, list[Expression]]:
    """Returns the step, and the arguments of the parameters that are not declared as masked."""
    if workflow.function is to.workflow:
        raise to.refuse(
            node, f"{workflow.name} calls itself, and recursion is not supported. Write a loop, or restart()"
        )
    workflow, id = (workflow.workflow, workflow.id) if isinstance(workflow, _WithId) else (workflow, None)
    prefers_current = isinstance(workflow, CurrentVersion)
    if isinstance(workflow, CurrentVersion) and workflow.id is not None:  # The module has chosen it.
        id = _child_id(Known(workflow.id), node, to)
    child = workflow.workflow if isinstance(workflow, CurrentVersion) else workflow
    to.omissions.children.append(child)
    if to.definitions.children.setdefault(workflow.name, child).function is not workflow.function:
        raise to.refuse(node, f"two workflows are named {workflow.name}. Give one another name: @workflow(name='…')")
    hints: Mapping[str, Annotation] = hints_of(workflow.function)
    bound = bind(signature := signature_of(workflow.function), for_step(arguments, to), node, to)
    start, given = Node(), passed(bound, workflow.function, arguments)
    prefers_current |= declares_workflow(workflow.function)  # Its owner decides which code is current.
    if prefers_current:  # The other parameters get the defaults of the version that starts.
        bound, start.run_child_wf.prefers_current = given, True
    else:
        for name in (name for name, each in signature.parameters.items() if each.default is not each.empty):
            (start.run_child_wf.passed if name in given else start.run_child_wf.defaulted).append(name)
    start.run_child_wf.wf_spec_name, start.run_child_wf.major_version = workflow.name, LATEST
    step = to.step(f"run-{workflow.name}", start, node)
    if id is not None:
        _set_id(step, id, to)
    for name, operand in bound.items():
        to.check_type(operand, hints.get(name), node, subject := f"{name!r} of {workflow.name}")
        code = to.code(operand, node)
        if schema.is_masked(hints.get(name, object)):  # The child shows what this type does not mask.
            to.show(code, hints[name], node, subject, "Mask that field, or the whole parameter")
            to.hide(code, hints[name], node, subject)
        _pass(step, start.run_child_wf.inputs[name], code, hints.get(name), node, to)
    return step, [to.code(each, node) for name, each in bound.items() if not schema.is_masked(hints.get(name, object))]


def _set_id(start: ir.Step, id: Expression, to: Translator) -> None:
    if ir.is_literal(id):
        to.option(start, start.node.run_child_wf.child_id, id, "str")
    else:
        shown = "the id of a run is not hidden, and this one is computed from masked data. Write reveal(…) to show it"
        to.argument(start, start.node.run_child_wf.child_id, id, "str", unless_masked=shown)
