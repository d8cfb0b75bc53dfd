"""Writes a workflow's graph as text: its nodes, their edges, and the code that runs between the steps."""

from collections.abc import Iterator, Mapping

from google.protobuf.message import Message

from konik.api.pb.enums_pb2 import VariableType
from konik.api.pb.expressions_pb2 import (
    LHPath,
    TaskNode,
    VariableAssignment,
    VariableDef,
    VariableMutation,
    VariableMutationType,
)
from konik.api.pb.metadata_requests_pb2 import PutWfSpecRequest
from konik.api.pb.values_pb2 import Comparator, TypeDefinition
from konik.api.pb.wf_spec_pb2 import Edge, FailureHandlerDef, Node, ThreadSpec
from konik.api.programs.serialization import parse_argument, parse_block
from konik.api.programs.steps import fields
from konik.api.programs.steps.fields import ARGUMENT
from konik.api.programs.steps.kinds import Kind, kind_of
from konik.sdk import listing
from konik.sdk.values.conversion import from_value

SIGNS = {
    "LESS_THAN": "<",
    "LESS_THAN_EQ": "<=",
    "GREATER_THAN": ">",
    "GREATER_THAN_EQ": ">=",
    "EQUALS": "==",
    "NOT_EQUALS": "!=",
    "IN": "in",
    "NOT_IN": "not in",
    "ADD": "+",
    "EXTEND": "+",
    "SUBTRACT": "-",
    "MULTIPLY": "*",
    "DIVIDE": "/",
    "AND": "and",
    "OR": "or",
}


def drawing(workflow: PutWfSpecRequest, places: Mapping[str, str] | None = None) -> str:
    """Formats a workflow's threads, nodes and edges. `places` maps the names of nodes to their source lines."""
    threads = sorted(
        workflow.thread_specs.items(), key=lambda item: (item[0] != workflow.entrypoint_thread_name, item[0])
    )
    lines = [line for name, thread in threads for line in _thread(name, thread, places or {})]
    return "\n".join((*lines, *(listing.module_lines(workflow.module) if workflow.module else ()))) + "\n"


def _thread(name: str, thread: ThreadSpec, places: Mapping[str, str]) -> Iterator[str]:
    variables = [each.var_def for each in thread.variable_defs]
    types = (f"{each.name}: {_type(each.type_def)}{_default(each)}" for each in variables)
    yield f"{name}({', '.join(types)})"
    for each in thread.interrupt_defs:
        yield f"  whenever {each.external_event_def_id.name} comes: {each.handler_spec_name}"
    for node_name in _in_order(thread):
        node = thread.nodes[node_name]
        place = places.get(node_name)
        yield f"  {node_name}{_inputs(node)}" + (f"  # {place}" if place else "")
        yield from (f"    {line}" for line in _options(node))
        for failure in node.failure_edges:
            only_if = f" and {failure.only_if}" if failure.only_if else ""
            yield f"    on {' or '.join(failure.classes) or 'any failure'}{only_if} -> {failure.sink_node_name}"
        for handler in node.failure_handlers:
            yield f"    if it fails with {_caught(handler)}: {handler.handler_spec_name}"
        if node.nop.program:
            sinks = [edge.sink_node_name for edge in node.outgoing_edges]
            yield from (f"    {line}" for line in listing.statement_lines(parse_block(node.nop.program), sinks))
        else:
            yield from (f"    {_edge(edge)}" for edge in node.outgoing_edges)


def _in_order(thread: ThreadSpec) -> list[str]:
    """The nodes by their numbers. A program has the number of the step before it."""

    def key(name: str) -> tuple[int, bool, bool, str]:
        number, node = name.partition("-")[0], thread.nodes[name]
        return int(number) if number.isdigit() else 0, node.HasField("exit"), node.HasField("nop"), name

    return sorted(thread.nodes, key=key)


def _options(node: Node) -> Iterator[str]:
    """The settings of a step, apart from its inputs."""
    if node.HasField("task"):
        yield _attempts(node.task)
    for action in node.user_task.actions:
        task = action.task.task
        call = f"{task.task_def_id.name}({', '.join(map(expression, task.variables))}), {_attempts(task)}"
        call = f"{task.task_def_id.name}(assignment), {_attempts(task)}" if action.takes_assignment else call
        what = call if action.HasField("task") else action.WhichOneof("action")
        if action.is_notification:
            yield f"at each assignment: {task.task_def_id.name}, {_attempts(task)}"
        else:
            yield f"after {expression(action.delay_seconds)} s: {what}"
    for each in node.user_task.escalations:
        given = (f"{it}={expression(getattr(each, it))}" for it in ("user_id", "user_group") if each.HasField(it))
        yield f"after {expression(each.delay_seconds)} s: reassign({', '.join(given)})"
    yield from (f"{name} {expression(getattr(node, name))}" for name in ("timeout", "deadline") if node.HasField(name))
    flags = {"shielded": node.shielded, "compensates": node.compensates, "detached": node.run_child_wf.detached}
    flags["current version"] = node.run_child_wf.prefers_current
    flags["task group"] = node.start_multiple_threads.group.is_task_group
    if node.run_child_wf.child_id.WhichOneof("source"):
        yield f"id {expression(node.run_child_wf.child_id)}"
    yield from (name for name, is_set in flags.items() if is_set)


def _attempts(task: TaskNode) -> str:
    retries = expression(task.retries_from) if task.HasField("retries_from") else task.retries
    timeout = expression(task.timeout_from) if task.HasField("timeout_from") else task.timeout_seconds
    return f"retries {retries}" + (f", timeout {timeout} s" if timeout else "")


def _type(of: TypeDefinition) -> str:
    name = of.struct_def_id.name if of.HasField("struct_def_id") else VariableType.Name(of.primitive_type)
    return f"masked {name}" if of.masked else name


def _default(variable: VariableDef) -> str:
    return f" = {from_value(variable.default_value)!r}" if variable.HasField("default_value") else ""


def _inputs(node: Node) -> str:
    match kind_of(node):
        case Kind.TASK:
            return f"({', '.join(map(expression, node.task.variables))})"
        case Kind.EXTERNAL_EVENT:
            event = node.external_event
            within = f", within {expression(event.timeout_seconds)} s" if event.HasField("timeout_seconds") else ""
            return f"({expression(event.correlation_key)}{within})"
        case Kind.SLEEP:
            slept: Message = getattr(node.sleep, str(node.sleep.WhichOneof("sleep_length")))
            return f"({expression(slept)})" if isinstance(slept, VariableAssignment) else ""
        case Kind.ACQUIRE:
            return f"({', '.join(expression(each.key) for each in node.acquire.permits if each.HasField('key'))})"
        case Kind.THROW_EVENT:
            return f"({expression(node.throw_event.content)})"
        case Kind.SEND_EVENT:
            send, recipient = node.send_event, str(node.send_event.WhichOneof("recipient"))
            return f"({recipient}={expression(getattr(send, recipient))}, {expression(send.content)})"
        case Kind.WAIT_FOR_CONDITION:
            return f"({expression(node.wait_for_condition.condition)})"
        case Kind.START_MULTIPLE_THREADS if node.start_multiple_threads.HasField("group"):
            group = node.start_multiple_threads.group
            each = f"{expression(group.count)} times {node.start_multiple_threads.thread_spec_name}"
            limit = f", at most {expression(group.limit)} at once" if group.HasField("limit") else ""
            counted = [f"{expression(n)} times {name}" for n, name in zip(group.counts, group.branches, strict=False)]
            return f"({', '.join(counted or group.branches) or each}{limit})"
        case Kind.RUN_CHILD_WF | Kind.EXIT if not node.HasField("exit") or node.exit.HasField("restart"):
            inputs = sorted((node.exit.restart if node.HasField("exit") else node.run_child_wf).inputs.items())
            return f"({', '.join(f'{name}={expression(given)}' for name, given in inputs)})"
        case Kind.EXIT if node.exit.HasField("return_content"):
            return f"({expression(node.exit.return_content)})"
        case Kind.EXIT if node.exit.HasField("failure_def"):
            failure = node.exit.failure_def
            return (
                f"({failure.failure_name}{f': {expression(failure.content)}' if failure.HasField('content') else ''})"
            )
        case kind:
            named = ((it.path, value) for it in fields.with_role(kind, ARGUMENT) for value in fields.values(node, it))
            given = [f"{name}={expression(value)}" for name, value in named if value.WhichOneof("source")]
            return f"({', '.join(given)})" if given else ""


def _caught(handler: FailureHandlerDef) -> str:
    kind = handler.WhichOneof("failure_to_catch")
    if kind is None:
        return "anything"
    return handler.specific_failure if kind == "specific_failure" else "any " + _kind(handler)


def _kind(handler: FailureHandlerDef) -> str:
    name = FailureHandlerDef.LHFailureType.Name(handler.any_failure_of_type)
    return name.removeprefix("FAILURE_TYPE_").lower()


def _edge(edge: Edge) -> str:
    condition = f"if {expression(edge.condition)} " if edge.HasField("condition") else ""
    changes = "".join(f"; {_mutation(each)}" for each in edge.variable_mutations)
    return f"{condition}-> {edge.sink_node_name}{changes}"


def _mutation(mutation: VariableMutation) -> str:
    name = VariableMutationType.Name(mutation.operation)
    sign = "=" if name == "ASSIGN" else f"{SIGNS.get(name, name)}="
    path = mutation.lhs_json_path.removeprefix("$") + _path(mutation.lhs_lh_path)
    return f"{mutation.lhs_name}{path} {sign} {expression(mutation.rhs_assignment)}"


def expression(of: VariableAssignment) -> str:
    """Formats an assignment as a Python-like expression."""
    match of.WhichOneof("source"):
        case "program":
            shown = listing.expression(parse_argument(of.program))
        case "variable_name":
            shown = of.variable_name
        case "literal_value":
            shown = repr(from_value(of.literal_value))
        case "node_output":
            shown = f"<{of.node_output.node_name}>"
        case "size_of":
            shown = f"len({expression(of.size_of.operand)})"
        case "format_string":
            arguments = ", ".join(map(expression, of.format_string.args))
            shown = f"{expression(of.format_string.format)}.format({arguments})"
        case "expression":
            computed = of.expression
            is_asked = computed.HasField("comparator")
            name = (
                Comparator.Name(computed.comparator) if is_asked else VariableMutationType.Name(computed.mutation_type)
            )
            shown = f"({expression(computed.lhs)} {SIGNS.get(name, name)} {expression(computed.rhs)})"
        case "struct_builder":
            fields = sorted(of.struct_builder.value.fields.items())
            given = ", ".join(f"{name}={expression(each.simple_value)}" for name, each in fields)
            shown = f"{of.struct_builder.struct_def_id.name}({given})"
        case other:
            shown = f"<{other}>"
    cast = f" as {VariableType.Name(of.target_type.primitive_type)}" if of.HasField("target_type") else ""
    return f"{shown}{of.json_path.removeprefix('$')}{_path(of.lh_path)}{cast}"


def _path(path: LHPath) -> str:
    """Formats the selectors of a path, including computed ones."""
    return "".join(
        f".{step.key}"
        if step.HasField("key")
        else f"[{expression(step.dynamic) if step.HasField('dynamic') else step.index}]"
        for step in path.path
    )
