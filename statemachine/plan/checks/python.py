"""The rules of registration for a WfSpec that has a module.

Programs replace conditions, mutations and failure handlers, and thread groups replace the other ways to start threads.
The runtime in `statemachine/engines/python/` relies on every rule here.
"""

from collections.abc import Container, Iterator
from contextlib import contextmanager
from typing import Final

from google.protobuf.message import Message

from konik.api.pb.expressions_pb2 import VariableAssignment
from konik.api.pb.values_pb2 import VariableValue
from konik.api.pb.wf_spec_pb2 import INHERITED_VAR, InputIndex, Node, ThreadSpec, WfSpec
from konik.api.programs.steps.kinds import Kind, kind_of
from konik.api.programs.steps.traits import TRAITS
from konik.statemachine import limits, version
from konik.statemachine.plan.checks.threads import check_each_event_has_one_use, check_references, require_thread
from konik.statemachine.plan.definitions import Definitions
from konik.statemachine.plan.nodes import RULES
from konik.statemachine.plan.nodes.permits import check_blocks
from konik.statemachine.plan.places import within
from konik.statemachine.plan.programs import Programs
from konik.statemachine.plan.scope import ThreadScope, scopes
from konik.statemachine.programs.errors import InvalidProgram
from konik.statemachine.rejection import invalid
from konik.statemachine.values import readable_parts
from konik.statemachine.values.walk import walk

_ASSIGNMENT_FIELDS: Final = frozenset(("program", "literal_value", "masked"))


def check_python(spec: WfSpec, definitions: Definitions, active: int) -> None:
    """Raises INVALID_ARGUMENT, naming the place."""
    if (kept := spec.retention_policy.steps_kept) and kept < limits.STEPS_KEPT_MIN:
        raise invalid(f"steps_kept must be 0, or at least {limits.STEPS_KEPT_MIN}, but is {kept}")
    if (held := spec.retention_policy.seconds_holding_failures) < 0:
        raise invalid(f"seconds_holding_failures must not be negative, but is {held}")
    programs = Programs(spec, active)
    with _linking("The module"):
        programs.statements("")
    for scope in scopes(spec, definitions, RULES):
        with within(f"ThreadSpec {scope.name} invalid"):
            _check_names(scope.thread)
            _check_interrupts(scope)
            if scope.thread.HasField("deadline"):
                if scope.name != spec.entrypoint_thread_name:
                    raise invalid("Only the entrypoint thread can have a deadline")
                _check_assignments(Node(deadline=scope.thread.deadline), programs)
            if scope.thread.HasField("awaited"):
                _check_assignments(Node(shielded_if=scope.thread.awaited), programs)
            if sum(node.HasField("entrypoint") for node in scope.thread.nodes.values()) != 1:
                raise invalid("A thread needs exactly one ENTRYPOINT node")
            for name, node in sorted(scope.thread.nodes.items()):
                with within(f"Node {name} invalid"):
                    _check_node(name, node, scope, programs)
    _check_nesting(spec)
    check_each_event_has_one_use(spec)


def check_use_of_definitions(spec: WfSpec, definitions: Definitions) -> None:
    """Repeats the rules of `check_python` that read other definitions. Only they can fail for a stored version."""
    for scope in scopes(spec, definitions, RULES):
        _check_interrupts(scope)
        for node in scope.thread.nodes.values():
            _check_by_kind(node, scope)


@contextmanager
def _linking(what: str) -> Iterator[None]:
    try:
        yield
    except InvalidProgram as error:
        raise invalid(f"{what} is invalid: {error}") from error


def _check_names(thread: ThreadSpec) -> None:
    seen = set()
    for name in (*(each.var_def.name for each in thread.variable_defs), *thread.temporaries):
        _check_length(name, "A variable's name")
        if name in seen:
            raise invalid(f"The name {name} is declared twice")
        seen.add(name)
    for variable in thread.variable_defs:
        if variable.access_level == INHERITED_VAR:
            raise invalid(f"Variable {variable.var_def.name} is INHERITED, which a WfSpec with a module cannot use")


def _check_length(text: str, what: str, bytes_max: int = limits.PROGRAM_NAME_BYTES_MAX) -> None:
    if len(text.encode()) > bytes_max:
        raise invalid(f"{what} is longer than {bytes_max} bytes: {text[:40]}…")


def _check_interrupts(scope: ThreadScope) -> None:
    for interrupt in scope.thread.interrupt_defs:
        if scope.name != scope.spec.entrypoint_thread_name:
            raise invalid("Only the entrypoint thread can have interrupts")
        check_references(interrupt, scope)


def _check_node(name: str, node: Node, scope: ThreadScope, programs: Programs) -> None:
    kind = kind_of(node)
    if TRAITS[kind].is_builder_only:
        raise invalid(f"A WfSpec with a module cannot use {kind.upper()}; use a thread group")
    if node.failure_handlers:
        raise invalid("A WfSpec with a module cannot use failure handlers; use failure edges")
    if node.compensates and kind != Kind.TASK:
        raise invalid("Only a TASK node can compensate")
    if not TRAITS[kind].is_step and (node.HasField("timeout") or node.HasField("deadline")):
        raise invalid("Only a step can have a timeout or a deadline")
    for place in node.places:
        _check_length(place, "A place", limits.PLACE_BYTES_MAX)
    check_blocks(node)
    _check_current_version(node, scope, programs)
    _check_language(node, programs.module.definitions.language)
    _check_edges(name, node, scope.thread)
    _check_assignments(node, programs)
    if kind == Kind.NOP:
        _check_program(node, programs)
    _check_by_kind(node, scope)


def _check_by_kind(node: Node, scope: ThreadScope) -> None:
    kind = kind_of(node)
    if kind == Kind.START_MULTIPLE_THREADS:
        _check_group(node, scope.spec)
    elif kind != Kind.NOP:
        _check_step(node, scope)


def _check_current_version(node: Node, scope: ThreadScope, programs: Programs) -> None:
    restarts = node.exit.HasField("restart")
    if not restarts and not node.run_child_wf.prefers_current:
        return
    if not version.RESTARTS.is_in(programs.module.definitions.language):
        raise invalid(f"restart and prefers_current need language version {version.RESTARTS.version}")
    if restarts and (scope.name != scope.spec.entrypoint_thread_name or node.exit.HasField("return_content")):
        raise invalid("Only the entrypoint thread can restart, at an EXIT node without return_content")
    if unknown := sorted(node.exit.restart.inputs.keys() - programs.module.definitions.inputs):
        raise invalid(f"The restart passes {unknown[0]}, which is not an input")


def _check_language(node: Node, language: int) -> None:
    group = node.start_multiple_threads.group
    if (group.counts or group.is_task_group) and not version.COMPUTED_GROUPS.is_in(language):
        raise invalid(f"counts and is_task_group need language version {version.COMPUTED_GROUPS.version}")
    if node.HasField("send_event") and not version.SENT_EVENTS.is_in(language):
        raise invalid(f"SEND_EVENT needs language version {version.SENT_EVENTS.version}")


def _check_edges(name: str, node: Node, thread: ThreadSpec) -> None:
    wanted = 0 if node.HasField("exit") else 1
    if not node.HasField("nop") and len(node.outgoing_edges) != wanted:
        raise invalid(f"The node needs {wanted} outgoing edges, but has {len(node.outgoing_edges)}")
    awaits_child = node.HasField("run_child_wf") and not node.run_child_wf.detached
    for edge in node.outgoing_edges:
        with within(f"Edge with sink node {edge.sink_node_name} invalid"):
            sink = _sink(edge.sink_node_name, thread)
            if edge.WhichOneof("edge_condition") or edge.variable_mutations:
                raise invalid("A WfSpec with a module cannot use conditions or mutations; use a program")
            if sink.HasField("entrypoint"):
                raise invalid("No edge may lead to the ENTRYPOINT node")
            waits = sink.HasField("wait_for_child_wf")
            # The engine treats the start and the wait as one step, so neither may appear without the other.
            if waits != awaits_child or (waits and sink.wait_for_child_wf.child_wf_run_source_node != name):
                raise invalid("A WAIT_FOR_CHILD_WF node must directly follow each RUN_CHILD_WF that is not detached")
    for failure_edge in node.failure_edges:
        with within(f"Failure edge with sink node {failure_edge.sink_node_name} invalid"):
            if not _sink(failure_edge.sink_node_name, thread).HasField("nop"):
                raise invalid("A failure edge must lead to a program node")
            _check_length(failure_edge.only_if, "only_if")


def _sink(name: str, thread: ThreadSpec) -> Node:
    if name not in thread.nodes:
        raise invalid("There is no such node in this thread")
    return thread.nodes[name]


def _check_assignments(node: Node, programs: Programs) -> None:
    for place, part in walk(node, ""):
        if not isinstance(part, VariableAssignment) or place == "wait_for_child_wf.child_wf_run_id":
            continue
        if part.WhichOneof("source") is None or any(
            each.name not in _ASSIGNMENT_FIELDS for each, _ in part.ListFields()
        ):
            raise invalid(f"{place} must be a program or a literal value, without a path or a cast")
        if part.HasField("program"):
            with _linking(f"The program of {place}"):
                programs.expression(part.program)


def _check_program(node: Node, programs: Programs) -> None:
    with _linking("The program"):
        program = programs.statements(node.nop.program)
    if max(program.exits, default=-1) >= len(node.outgoing_edges):
        raise invalid(f"The program leaves by edge {max(program.exits)}, which the node does not have")
    if program.place_count > len(node.places):
        raise invalid(f"The program selects place {program.place_count - 1}, which the node does not have")


def _check_group(node: Node, spec: WfSpec) -> None:
    start = node.start_multiple_threads
    if not start.HasField("group") or start.HasField("iterable") or start.variables:
        raise invalid("In a WfSpec with a module, START_MULTIPLE_THREADS takes a group and no iterable or variables")
    if bool(start.group.branches) == start.group.HasField("count"):
        raise invalid("A thread group needs either branches or a count")
    if len(start.group.counts) not in (0, len(start.group.branches)):
        raise invalid("A thread group with counts needs one for each of its branches")
    if start.group.starts_all and (start.group.first or start.group.HasField("limit")):
        raise invalid("a group with starts_all can have neither first nor a limit")
    if start.group.finishes_all and (start.group.is_task_group or not start.group.starts_all):
        raise invalid("A group with finishes_all needs starts_all, and cannot be a task group")
    if start.group.is_task_group and (start.group.first or start.group.HasField("limit")):
        raise invalid("A task group starts all its threads and waits for them, so it has neither first nor a limit")
    for name in (start.thread_spec_name, *start.group.branches):
        require_thread(name, spec)


def _check_step(node: Node, scope: ThreadScope) -> None:
    if node.exit.HasField("failure_def"):
        raise invalid("A WfSpec with a module cannot use failure_def; raise the failure in a program")
    if node.external_event.HasField("timeout_seconds"):
        raise invalid("A WfSpec with a module cannot use timeout_seconds; use the node's timeout")
    if node.HasField("wait_for_condition") and not node.wait_for_condition.HasField("condition"):
        raise invalid("A WAIT_FOR_CONDITION node needs a condition")
    scope.rules(node).check(node, scope)


def _check_nesting(spec: WfSpec) -> None:
    """Refuses threads that start themselves, directly or not, and threads that are nested too deeply."""
    starts = {name: _started_by(thread) for name, thread in spec.thread_specs.items()}
    level = {spec.entrypoint_thread_name}
    for _ in range(limits.THREAD_DEPTH_MAX):
        level = set().union(*(starts[name] for name in level))
    if level:
        raise invalid(
            f"ThreadSpec {min(level)} is recursive or nested more than {limits.THREAD_DEPTH_MAX} threads deep"
        )


def _started_by(thread: ThreadSpec) -> set[str]:
    started = {interrupt.handler_spec_name for interrupt in thread.interrupt_defs}
    for node in thread.nodes.values():
        if node.HasField("start_multiple_threads"):
            start = node.start_multiple_threads
            started.update(start.group.branches or (start.thread_spec_name,))
    return started


def check_input_index(spec: WfSpec, index: InputIndex) -> None:
    """Raises INVALID_ARGUMENT for an index that is too large, or names an unknown or masked input."""
    if len(index.fields) > limits.INPUTS_INDEXED_MAX or len(index.unindexed) > limits.INPUTS_UNINDEXED_MAX:
        raise invalid(
            f"input_index may list {limits.INPUTS_INDEXED_MAX} fields and {limits.INPUTS_UNINDEXED_MAX} unindexed paths"
        )
    paths = [field.path for field in index.fields]
    if any(len(path.encode()) > limits.INPUT_PATH_BYTES_MAX for path in (*paths, *index.unindexed)):
        raise invalid(f"a path in input_index is longer than {limits.INPUT_PATH_BYTES_MAX} bytes")
    declared = {each.var_def.name: each for each in spec.thread_specs[spec.entrypoint_thread_name].variable_defs}
    for field in index.fields:
        name, *inside = field.path.split(".")
        if paths.count(field.path) > 1:
            raise invalid(f"input_index lists {field.path} twice")
        if name not in declared:
            raise invalid(f"input_index lists {field.path}, but the entrypoint thread has no variable {name}")
        if declared[name].var_def.type_def.masked and not readable_parts.covers(declared[name].readable, field.keys):
            raise invalid(f"input_index lists {field.path}, but {name} is masked, and a search would reveal its value")
        if len(field.keys) != len(inside):
            raise invalid(f"input_index needs one key for each field in the path {field.path}")


FIRST_EXTENSION_NUMBER: Final = 1000


def refuse_extensions(message: Message, allowed: Container[str] = ()) -> None:
    """Raises INVALID_ARGUMENT if an extension field is set anywhere in the message, except in a value.

    `allowed` has the paths of further exceptions.
    """
    for place, part in walk(message, ""):
        if isinstance(part, VariableValue):
            continue
        for field, _ in part.ListFields():
            if field.number >= FIRST_EXTENSION_NUMBER:
                name = f"{place}.{field.name}" if place else field.name
                if name not in allowed:
                    raise invalid(f"{name} can only be used in a WfSpec that has a module")
