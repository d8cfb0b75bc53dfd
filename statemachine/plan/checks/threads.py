"""Checks the ThreadSpecs of a WfSpec: their variables, edges, interrupts and exits."""

from konik.api.pb.expressions_pb2 import VariableDef
from konik.api.pb.metadata_requests_pb2 import PutWfSpecRequest
from konik.api.pb.wf_spec_pb2 import (
    INHERITED_VAR,
    PRIVATE_VAR,
    Edge,
    InterruptDef,
    Node,
    ThreadSpec,
    WfSpec,
)
from konik.statemachine.limits.names import INPUT
from konik.statemachine.plan.definitions import Definitions
from konik.statemachine.plan.places import within
from konik.statemachine.plan.scope import ThreadScope
from konik.statemachine.rejection import invalid
from konik.statemachine.values.ingest import ingest
from konik.statemachine.values.static import inference
from konik.statemachine.values.static.inference import StaticType
from konik.statemachine.values.struct_defs import name_of, struct_defs_named
from konik.statemachine.values.walk import variables_used


def check_struct_defs(request: PutWfSpecRequest, definitions: Definitions) -> None:
    """Raises INVALID_ARGUMENT, with LittleHorse's message, if a variable's StructDef does not exist."""
    for name in sorted(request.thread_specs):
        for variable in request.thread_specs[name].variable_defs:
            for id in struct_defs_named(variable):
                if definitions.struct_def(id) is None:
                    where = f"Var name {variable.var_def.name} defined in thread {name}"
                    raise invalid(f"{where} refers to non-existent StructDef: {name_of(id)}")


def convert_defaults(spec: WfSpec, definitions: Definitions) -> None:
    """Converts each default value to its declared type. Raises INVALID_ARGUMENT if that is not possible."""
    for name in sorted(spec.thread_specs):
        for variable in spec.thread_specs[name].variable_defs:
            if variable.var_def.HasField("default_value"):
                _convert_default(variable.var_def, name, definitions)


def _convert_default(declared: VariableDef, thread: str, definitions: Definitions) -> None:
    with within(f"Var name {declared.name} defined in thread {thread} has an invalid default value"):
        value = ingest(declared.default_value, declared.type_def, declared.name, definitions)
        declared.default_value.CopyFrom(value)


def check_variables(spec: WfSpec, parent: WfSpec | None) -> None:
    """Raises INVALID_ARGUMENT. `parent` is the WfSpec that this one declares as its parent, if any."""
    owners: dict[str, str] = {}
    of_parent = {} if parent is None else _access_levels(parent)
    for name in sorted(spec.thread_specs):
        for variable in spec.thread_specs[name].variable_defs:
            _check_declared_once(owners, variable.var_def.name, name)
            if variable.access_level == INHERITED_VAR:
                _check_inherited(variable.var_def.name, parent, of_parent)
    for name in sorted(spec.thread_specs):
        _check_declared(spec.thread_specs[name], name, owners)


def _check_declared_once(owners: dict[str, str], variable: str, thread: str) -> None:
    owner = owners.get(variable)
    # Every handler thread can declare its own INPUT, so only that name may repeat across threads.
    if owner == thread or (owner is not None and variable != INPUT):
        raise invalid(f"Var name {variable} defined in thread {thread} is already defined in thread {owner}")
    owners[variable] = thread


def _access_levels(spec: WfSpec) -> dict[str, int]:
    levels: dict[str, int] = {}
    for thread in spec.thread_specs.values():
        for variable in thread.variable_defs:
            levels.setdefault(variable.var_def.name, variable.access_level)
    return levels


def _check_inherited(name: str, parent: WfSpec | None, access_levels: dict[str, int]) -> None:
    if parent is None:
        raise invalid(f"Only child workflows are allowed to access INHERITED variables, and {name} is one")
    if name not in access_levels:
        raise invalid(f"INHERITED variable {name} does not exist in parent WfSpec {parent.id.name}")
    if access_levels[name] == PRIVATE_VAR:
        raise invalid(f"Inherited variable {name} is defined as PRIVATE in parent WfSpec {parent.id.name}")


def _check_declared(thread: ThreadSpec, name: str, declared: dict[str, str]) -> None:
    missing = sorted(variables_used(thread) - declared.keys())
    if missing:
        raise invalid(f"Thread {name} refers to missing var {missing[0]}")


def check_edges(name: str, node: Node, scope: ThreadScope) -> None:
    """Raises INVALID_ARGUMENT. A node without edges, and two edges to the same node, are accepted."""
    for edge in node.outgoing_edges:
        with within(f"Edge with sink node {edge.sink_node_name} invalid"):
            _check_sink(name, edge, scope)
            _check_condition(edge, scope)
            for mutation in edge.variable_mutations:
                inference.check_mutation(mutation, scope, name)


def _check_sink(source: str, edge: Edge, scope: ThreadScope) -> None:
    if edge.sink_node_name == source:
        raise invalid("Self loop not allowed!")
    if edge.sink_node_name not in scope.thread.nodes:
        raise invalid("There is no such node in this thread")
    if scope.thread.nodes[edge.sink_node_name].HasField("entrypoint"):
        raise invalid("No edge may lead to the ENTRYPOINT node")


def _check_condition(edge: Edge, scope: ThreadScope) -> None:
    match edge.WhichOneof("edge_condition"):
        case "condition":
            inference.check_condition(edge.condition, scope)
        case "legacy_condition":
            inference.check_condition(edge.legacy_condition, scope)


def check_interrupts(scope: ThreadScope) -> None:
    """Raises INVALID_ARGUMENT for an interrupt of the thread that could never be handled."""
    for interrupt in scope.thread.interrupt_defs:
        check_references(interrupt, scope)
        handler = interrupt.handler_spec_name
        declared = [variable.var_def.name for variable in scope.spec.thread_specs[handler].variable_defs]
        if declared not in ([], [INPUT]):
            raise invalid(f"The interrupt handler {handler} may declare one variable, {INPUT}, and no other")


def check_references(interrupt: InterruptDef, scope: ThreadScope) -> None:
    name = interrupt.external_event_def_id.name
    if scope.definitions.external_event_def(name) is None:
        raise invalid(f"Refers to missing ExternalEventDef {name}")
    require_thread(interrupt.handler_spec_name, scope.spec)


def require_thread(name: str, spec: WfSpec) -> None:
    if name not in spec.thread_specs:
        raise invalid(f"Refers to missing ThreadSpec: {name}")


def check_each_event_has_one_use(spec: WfSpec) -> None:
    """Raises INVALID_ARGUMENT if an event interrupts two threads, or interrupts one and is waited for as well."""
    owners: dict[str, str] = {}
    for name in sorted(spec.thread_specs):
        for interrupt in spec.thread_specs[name].interrupt_defs:
            event = interrupt.external_event_def_id.name
            if owners.setdefault(event, name) != name:
                raise invalid(f"ExternalEventDef {event} used by multiple threads as interrupt!")
    for name in sorted(spec.thread_specs):
        for node in spec.thread_specs[name].nodes.values():
            event = node.external_event.external_event_def_id.name
            if node.HasField("external_event") and event in owners:
                raise invalid(f"ExternalEventDef {event} used for Node and Interrupt!")


def check_exits(scope: ThreadScope) -> None:
    """Raises INVALID_ARGUMENT if the EXIT nodes disagree. An unknown type agrees with every content."""
    returned = _returned(scope)
    if any(r is inference.VOID for r in returned) and any(r is not inference.VOID for r in returned):
        raise invalid("Detected an EXIT node that returns void and another EXIT node that returns non-void")
    known = [r for r in returned if r is not inference.UNKNOWN]
    if any(r != known[0] for r in known):
        raise invalid("Detected that different EXIT nodes returned different output types!")


def thread_output(scope: ThreadScope) -> StaticType:
    """Returns the type of a thread whose EXIT nodes agree. It is void if the thread only fails or never ends."""
    returned = _returned(scope)
    known = [r for r in returned if r is not inference.UNKNOWN]
    if known:
        return known[0]
    return inference.UNKNOWN if returned else inference.VOID


def _returned(scope: ThreadScope) -> list[StaticType]:
    nodes = scope.thread.nodes
    exits = [
        name for name in sorted(nodes) if nodes[name].HasField("exit") and not nodes[name].exit.HasField("restart")
    ]
    outputs = [scope.node_output(name) for name in exits if not nodes[name].exit.HasField("failure_def")]
    return [output for output in outputs if output is not None]
