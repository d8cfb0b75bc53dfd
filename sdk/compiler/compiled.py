"""Runs the compiler's passes, and assembles their result into the request that registers a workflow."""

import ast
import decimal
import inspect
import json
import traceback
import typing
import warnings
from collections.abc import Callable, Container, Generator, Iterable, Mapping, Sequence, Set
from contextlib import contextmanager, suppress
from dataclasses import dataclass, replace
from datetime import timedelta
from functools import partial
from types import FunctionType, NoneType
from typing import Any

from konik.api.packages import import_modules_of
from konik.api.pb.event_requests_pb2 import PutExternalEventDefRequest, PutWorkflowEventDefRequest
from konik.api.pb.limits_pb2 import PutLimitRequest
from konik.api.pb.metadata_requests_pb2 import PutWfSpecRequest
from konik.api.pb.user_task_requests_pb2 import PutUserTaskDefRequest
from konik.api.pb.wf_spec_pb2 import WorkflowRetentionPolicy
from konik.api.programs import tree
from konik.sdk.compiler import ir
from konik.sdk.compiler.checks import (
    form_marks,
    four_eyes,
    masks,
    module_changes,
    redundant_validations,
    sent_values,
    unsupported_operations,
    untyped_results,
)
from konik.sdk.compiler.checks.identity import Identities
from konik.sdk.compiler.checks.shared_state.write_guards import add_guards
from konik.sdk.compiler.codegen import unread_values
from konik.sdk.compiler.codegen.assembler import Assembler
from konik.sdk.compiler.codegen.constant_listing import constant_lines, constants_read
from konik.sdk.compiler.codegen.factory_digests import factory_digests
from konik.sdk.compiler.codegen.mask_table import mask_table
from konik.sdk.compiler.codegen.notes import with_notes
from konik.sdk.compiler.codegen.restart_digests import restart_digests
from konik.sdk.compiler.constructs.asyncio import awaitables, failed_gathers, semaphores, task_scopes
from konik.sdk.compiler.constructs.common import names
from konik.sdk.compiler.constructs.common.functions import new_scope
from konik.sdk.compiler.constructs.python import members, own_constructors
from konik.sdk.compiler.constructs.steps import arrivals, compensation, deadlines, restarts
from konik.sdk.compiler.constructs.steps.concurrency import exit_step
from konik.sdk.compiler.source import Source, body_of, parameter_at, parameters_of, source_of_workflow, source_texts
from konik.sdk.compiler.translation import zones
from konik.sdk.compiler.translation.children import Traits, compiling, descendants, is_for_parent, refusals_below
from konik.sdk.compiler.translation.libraries import refusing_at_users_line
from konik.sdk.compiler.translation.masking import holds_mask
from konik.sdk.compiler.translation.module import Module, content_type
from konik.sdk.compiler.translation.omissions import Omissions, further_refusals
from konik.sdk.compiler.translation.operands import Known
from konik.sdk.compiler.translation.translator import (
    IMPORT_IT,
    Activation,
    Context,
    Crash,
    NeedsSpecialMethods,
    NeedsVariable,
    Translator,
)
from konik.sdk.compiler.types import is_exception_class
from konik.sdk.errors import TaskSignatureError, WorkflowError, WorkflowSyntaxError
from konik.sdk.language.class_paths import STANDARD
from konik.sdk.language.primitives import Callee, Event, Failure
from konik.sdk.language.tasks import Task
from konik.sdk.language.validation import Validation
from konik.sdk.lazy_imports import once_imported
from konik.sdk.refusals import add_refusals
from konik.sdk.registration.input_index import input_index
from konik.sdk.resources.modules import EXCEPTIONS, LOCALS, MASKS, RESTARTS, with_language
from konik.sdk.source_files import declares_workflow
from konik.sdk.values import schema
from konik.sdk.values.records import ADDED_SUBCLASSES
from konik.sdk.values.typedefs import masks_whole_value, structs_in

ENTRYPOINT = "entrypoint"

# Each construct registers itself with the translator when its module runs.
import_modules_of("konik.sdk.compiler.constructs")


@dataclass(frozen=True)
class Compiled:
    """The request that registers a workflow, and the definitions that must be registered before it."""

    request: PutWfSpecRequest
    structs: list[type]
    tasks: list[Task[Any]]
    events: list[PutExternalEventDefRequest]
    event_objects: list[Event[Any]]
    """They have the webhooks, which may be declared after the compilation."""
    thrown: list[PutWorkflowEventDefRequest]
    forms: list[PutUserTaskDefRequest]
    limits: list[PutLimitRequest]
    children: list[Callee]
    exchanged: Mapping[tuple[str, str], Any]
    """The annotation of each value that it exchanges with clients and workers, by its kind and its name."""
    places: Mapping[str, str]
    """The source line of each step as a traceback writes it, by the name of its node."""
    variables: Mapping[str, Any]
    """The declared or inferred annotation of each variable of the workflow's body, if it is known."""
    traits: Traits
    is_declaration: bool
    """Whether its body is empty, so that it stands for a workflow that another codebase deploys."""
    declared_children: frozenset[str]
    """The names of the children that are declarations."""
    warnings: list[tuple[str, int, str]]
    """Each after its file and line."""
    dropped_logs: list[str]
    """The FILE:LINE of each log call whose line is not stored."""
    redundant_validations: list[str]
    """The FILE:LINE of each `validate` for a value that the workflow has checked on its arrival."""
    function: Callable[..., Any]
    has_default_name: bool = False
    """Whether its name is that of its function, which another project's function may have by chance."""


def compiled(
    name: str,
    function: Callable[..., Any],
    deadline: timedelta | None = None,
    *,
    searchable: Sequence[str] | None = None,
    retention: WorkflowRetentionPolicy | None = None,
    debug_logs: bool = False,
    has_default_name: bool = False,
    warned: Container[tuple[str, int, str]] = (),
) -> Compiled:
    """Compiles a function. Raises WorkflowSyntaxError for code that the cluster cannot run.

    The compiler calls the user's objects, which may raise anything. That and its own bugs also become refusals.
    It does not repeat the warnings in `warned`.
    """
    source, context = source_of_workflow(typing.cast(FunctionType, function)), decimal.getcontext().copy()

    def compile_with(omissions: Omissions) -> Compiled:
        with compiling(function), decimal.localcontext(context), _refusing_crashes(source):
            return compile_source(name, source, deadline, searchable, omissions, debug_logs)

    omissions = Omissions()
    try:
        try:
            result = once_imported(partial(compile_with, omissions))
        except WorkflowSyntaxError:
            if not omissions.has_conversion_steps:
                raise
            # A step cannot stand everywhere. Without these, only a string that a run cannot convert raises Unsupported.
            omissions = Omissions(omits_conversion_steps=True)
            result = once_imported(partial(compile_with, omissions))
    except WorkflowSyntaxError as refusal:
        omissions.omits_conversion_steps = True
        if not is_for_parent():
            add_refusals(refusal, further_refusals(refusal, omissions, partial(compile_with, omissions)))
            add_refusals(refusal, refusals_below(function, omissions.children))
        raise
    if retention is not None:
        result.request.retention_policy.CopyFrom(retention)
    with _refusing_crashes(source):
        for file, line, message in result.warnings:
            if (file, line, message) not in warned:
                warnings.warn_explicit(f"{name}: {message}", UserWarning, file, line)
    return replace(result, has_default_name=has_default_name)


@contextmanager
def _refusing_crashes(source: Source) -> Generator[None]:
    try:
        yield
    except WorkflowError:
        raise
    except Exception as error:
        crash, cause = (error, error.__cause__) if isinstance(error, Crash) else (Crash(source, source.tree), error)
        problem = f"compiling this raised {''.join(traceback.format_exception_only(cause)).strip()}"
        advice = "If none of your objects has raised that, please report it as a bug of the compiler"
        raise crash.source.error(crash.node, f"{problem}. Move the code into a @task. {advice}") from cause


def compile_source(
    name: str,
    source: Source,
    deadline: timedelta | None = None,
    searchable: Sequence[str] | None = None,
    omissions: Omissions | None = None,
    debug_logs: bool = False,
    traced: Sequence[type] = (),
) -> Compiled:
    """Like `compiled`, but it stops at the first refusal, and lets an unexpected exception through."""
    omissions = Omissions() if omissions is None else omissions
    to = _translate(name, source, deadline, omissions, debug_logs, traced)
    inputs = to.inputs
    module_changes.refuse(to)
    unread_values.remove(to)  # Before any digest is computed.
    add_guards(to)
    errors = [*members.visible_failures(to), *filter(is_exception_class, to.module.class_ids)]
    masked_errors = list(filter(holds_mask, errors))

    def fails_masked(step: ir.Step) -> bool:
        task = to.definitions.tasks.get(step.node.task.task_def_id.name)
        if task is not None and masks_whole_value(task.returns):
            return True
        child = to.definitions.children.get(step.node.run_child_wf.wf_spec_name)
        below = descendants([child] if child else [])
        # The code of a declaration's owner is not known.
        return any(x.can_fail_masked or x.is_declaration for x in below)

    to.masking.solve(to.threads, to.module, fails_masked, masked_errors)
    masks.check((value for each in (source, *to.definitions.sources) for _, value in constants_read(each)), to)
    try:
        unsupported_operations.check(to)
    except NeedsSpecialMethods as needed:
        return compile_source(name, source, deadline, searchable, omissions, debug_logs, [*traced, needed.kind])
    sent_values.check(to)
    own_constructors.check_sent(to)
    untyped_results.check(to)
    form_marks.check(to)
    four_eyes.check(to)
    _keep_module_objects(to)
    assembler = Assembler(to)
    request = assembler.request(name)
    request.input_index.CopyFrom(input_index(request, {each.name: each.type for each in inputs}, searchable))
    found = to.definitions
    constants = constant_lines([source, *found.sources], request, found, to.module.read_parts)
    request.sources.extend(source_texts([source, *found.sources], found.declarations, constants))
    # Last, so that the number and the paths disclose no constant.
    module = _with(request.module, {EXCEPTIONS: _exceptions(to), LOCALS: _locals(to)})
    module = zones.with_zones(module, assembler.zones)
    origins = mask_table(to, assembler.programs) if assembler.has_masks or to.masking.declared else None
    module = _with(module, {MASKS: origins, **factory_digests(to.module)})
    exchanged = _exchanged(_annotations(source, omissions), to)
    module = with_notes(name, module, exchanged, to)
    request.module = with_language(_with(module, {RESTARTS: to.restarts and restart_digests(to, request)}))
    is_declaration = declares_workflow(source.function)
    validates = any(type(each) is Validation for each in found.tasks.values())
    return Compiled(
        request,
        structs=structs_in([*found.annotations, *(each for task in found.tasks.values() for each in task.types)]),
        tasks=list(found.tasks.values()),
        events=list(found.events.values()),
        event_objects=found.event_objects,
        thrown=list(found.thrown.values()),
        forms=list(found.forms.values()),
        limits=list(found.limits.values()),
        children=list(found.children.values()),
        exchanged=exchanged,
        places=assembler.places,
        traits=Traits(
            exception_paths=frozenset(to.module.exception_names),
            can_fail_masked=bool(masked_errors) or assembler.has_masks,
            is_declaration=is_declaration,
            can_wait_long=failed_gathers.can_wait_long(to),
            has_lone_key=four_eyes.has_lone_key(to),
        ),
        variables={each.name: each.type for each in to.threads[0].variables if each.type is not None},
        function=source.function,
        is_declaration=is_declaration,
        warnings=sorted(to.warnings),
        dropped_logs=sorted(to.module.dropped_logs),
        redundant_validations=redundant_validations.places(source, found.sources) if validates else [],
        declared_children=frozenset(name for name, each in found.children.items() if declares_workflow(each.function)),
    )


def _exchanged(hints: Mapping[str, Any], to: Translator) -> dict[tuple[str, str], Any]:
    failures = (kind for kind in to.module.class_ids if issubclass(kind, Failure))
    return {
        **{("input", name): hint for name, hint in hints.items() if name != "return"},
        ("result", ""): hints.get("return", Any),
        **{("failure", kind.__name__): content_type(kind) or Any for kind in failures},
        **to.definitions.exchanged,
    }


def _translate(
    name: str,
    source: Source,
    deadline: timedelta | None,
    omissions: Omissions,
    debug_logs: bool,
    traced: Sequence[type],
) -> Translator:
    """Translates the workflow. That is repeated only if later code disproves an assumption that is already in the IR.

    The assumptions are that branches share no objects, that each exception class has a name of its own, that
    none of `ADDED_SUBCLASSES` is used, that a method call knows all plain classes that its object can have, and that
    a name stands for the same function in every run. `traced` is that of `Module`.
    """
    function_variables = set[tuple[object, str]]()

    def translate(
        qualified: Container[str] = (),
        is_shared: bool = False,
        added: Set[type] = frozenset(),
        built: Iterable[type] = (),
    ) -> Translator:
        module = Module(qualified, added, built, function_variables, traced)
        try:
            to = _translate_once(name, source, deadline, omissions, module, is_shared, debug_logs)
        except NeedsVariable as needed:
            function_variables.add(needed.key)
            return translate(qualified, is_shared, added, built)
        used = ADDED_SUBCLASSES & to.module.class_ids.keys()
        must_share = to.assumes_no_sharing and to.has_shared_objects
        if must_share or used - added or to.module.has_missed_candidate():
            return translate(qualified, is_shared or must_share, added | used, to.module.built_classes)
        return to

    to = translate()
    ambiguous = to.module.ambiguous_exceptions()
    return translate(ambiguous) if ambiguous else to


def _keep_module_objects(to: Translator) -> None:
    """Guards the objects of the module against changes, and gives them an identity if the workflow can notice that."""
    identities = Identities(to)
    is_noticed = identities.is_noticed()
    if module_changes.add_guards(identities, to):
        Identities(to).share()
    elif is_noticed:
        identities.share()


def _translate_once(
    name: str,
    source: Source,
    deadline: timedelta | None,
    omissions: Omissions,
    module: Module,
    has_shared_objects: bool,
    debug_logs: bool,
) -> Translator:
    syntax, hints = source.tree, _annotations(source, omissions)
    thread, body = ir.Thread(ENTRYPOINT), ir.Inlined()
    returns = hints.get("return")
    result = None if returns is NoneType else ir.Variable("%result", thread)
    scope = new_scope(source, syntax, None, thread)
    scope.runs_once = True
    context = Context(scope, thread, thread.body, (Activation(syntax, body, result, returns),))
    to = Translator(source.function, context, module, omissions=omissions, has_shared_objects=has_shared_objects)
    to.name = name
    to.has_awaitables = isinstance(syntax, ast.AsyncFunctionDef)
    to.debug_logs = debug_logs
    to.threads.append(thread)
    with refusing_at_users_line(source, to.definitions.sources):
        _translate_workflow(source, deadline, hints, to)
    return to


def _translate_workflow(source: Source, deadline: timedelta | None, hints: Mapping[str, Any], to: Translator) -> None:
    (thread,), (activation,), scope = to.threads, to.context.calls, to.context.scope
    syntax, body, result, returns = source.tree, activation.inlined, activation.result, activation.returns
    assert body is not None
    to.inputs = {scope.variable(name): each for name, each in inspect.signature(source.function).parameters.items()}
    for variable in to.inputs:
        to.check_round_trip(hints[variable.name], parameter_at(syntax, variable.name))
        to.describe(hints[variable.name], parameter_at(syntax, variable.name))  # adds its classes to the module
        names.declare(variable, hints[variable.name], to)
        to.definitions.annotations.append(variable.type)
        to.arrivals.append(variable.type)
        if to.omissions.has(parameter_at(syntax, variable.name), source):
            to.omissions.unknown.add(variable)
    with to.within(place=ir.Place(source.file, syntax.lineno, "")):
        to.announce()
        with deadlines.time_limit(Known(deadline), syntax, to):
            thread.deadline = to.context.deadline
            with to.within(block=body.body):
                for variable in to.inputs:
                    arrivals.check_input(variable, parameter_at(syntax, variable.name), to)
                to.statements(body_of(syntax))
                to.emit(*([tree.Assign(result, None)] if result else []))
            to.emit(body)
    exit = exit_step(to)
    if result is not None:
        to.check_round_trip(returns, getattr(syntax, "returns", syntax))
        described = to.describe(returns, getattr(syntax, "returns", syntax))
        is_masked = returns is not None and masks_whole_value(returns)
        if returns is not None and not is_masked and schema.is_masked(returns):
            to.definitions.annotations.append(returns)  # Its StructDef says which fields are masked.
        code = ir.Sensitivity(result, True) if is_masked else result
        to.argument(exit, exit.node.exit.return_content, code, described, maskable=is_masked)
    exit = restarts.add_exits(thread, exit, {each.name: each for each in to.inputs}, to)
    if to.has_awaitables:
        awaitables.check(to)
        failed_gathers.resolve(to)
        task_scopes.start_tasks(to)
        semaphores.finish(body.body, to)
    compensation.guard(thread, exit, to)
    members.resolve(to)


def _with(module: str, tables: Mapping[str, object]) -> str:
    """Adds the tables that are not empty."""
    return json.dumps(json.loads(module) | {key: table for key, table in tables.items() if table})


def _exceptions(to: Translator) -> Mapping[str, object]:
    """The paths of the exception classes. They are no part of the fingerprint, because a class may move."""
    own = to.module.exception_names
    plain = {path.rpartition(".")[2] for path in own if not path.startswith(STANDARD)}
    children = descendants(to.definitions.children.values()) if plain else ()
    below = {path for each in children for path in each.exception_paths if path not in own}
    others = sorted(path for path in below if path.rpartition(".")[2] in plain)
    return {"paths": {name: path for path, name in own.items()}, "others": others} if own else {}


def _locals(to: Translator) -> dict[str, Any]:
    """The types as which the cluster reads an operator's values. They are no part of the fingerprint.

    A type that names a class outside the module is left out, because adding the class would change the fingerprint.
    """
    types: dict[str, Any] = {}
    for variable in to.threads[0].variables:
        if variable.type is not None and variable not in to.inputs:
            with suppress(TaskSignatureError, KeyError):
                types[variable.name] = schema.describe(variable.type, to.module.class_ids.__getitem__, to.module.added)
    return types


def _annotations(source: Source, omissions: Omissions) -> dict[str, Any]:
    """The annotations of the workflow. Each input needs one, because it arrives encoded."""
    arguments = source.tree.args
    refused: dict[str, Any] = {}
    if (returns := getattr(source.tree, "returns", None)) and omissions.has(returns, source):
        refused["return"] = Any
    for name in parameters_of(source.tree):
        if omissions.has(each := parameter_at(source.tree, name), source):
            refused[name] = Any
        elif each in (arguments.vararg, arguments.kwarg):
            advice = "Name each parameter, or take a list or a dict"
            raise source.error(each, f"a workflow has a fixed list of inputs. {advice}")
        elif each.annotation is None:
            raise source.error(each, f"the parameter {name!r} needs an annotation, such as `{name}: str`")
    if getattr(source.function, "__no_type_check__", False) and inspect.signature(source.function).parameters:
        raise source.error(source.tree, "a workflow needs its annotations to read its inputs. Remove @no_type_check")
    try:
        return typing.get_type_hints(source.function, include_extras=True) | refused
    except Exception as error:  # An annotation can be any expression.
        message = f"an annotation cannot be read: {error}. {IMPORT_IT}"
        raise source.error(arguments if arguments.args else source.tree, message) from None
