"""Validates a PutWfSpec request and builds its WfSpec. Errors name the faulty part.

First it refuses anything that this version does not understand. Then it fills in the server's defaults. Then it checks
the registration rules, always in the same order, so that every replica reports the same error. Every accepted WfSpec
can be compiled.
"""

from konik.api.pb.metadata_requests_pb2 import PutWfSpecRequest
from konik.api.pb.wf_spec_pb2 import ThreadSpec, WfSpec
from konik.api.programs.steps.kinds import kind_of
from konik.statemachine import limits, version
from konik.statemachine.limits.names import require_name
from konik.statemachine.plan.checks.python import check_input_index, check_python, refuse_extensions
from konik.statemachine.plan.checks.threads import (
    check_each_event_has_one_use,
    check_edges,
    check_exits,
    check_interrupts,
    check_struct_defs,
    check_variables,
    convert_defaults,
)
from konik.statemachine.plan.definitions import Definitions
from konik.statemachine.plan.intake import admitted
from konik.statemachine.plan.nodes import RULES
from konik.statemachine.plan.nodes.child_wf import pin_revision
from konik.statemachine.plan.nodes.threads import check_failure_handlers
from konik.statemachine.plan.places import within
from konik.statemachine.plan.scope import ThreadScope, scopes
from konik.statemachine.rejection import invalid


def normalised(request: PutWfSpecRequest, definitions: Definitions, *, allows_fingerprint: bool = False) -> WfSpec:
    """Returns the WfSpec with the server's defaults, before the registration rules. Raises INVALID_ARGUMENT.

    `allows_fingerprint` says whether a WfSpec without a module may have a fingerprint.
    """
    require_name("WfSpec", request.name)
    what = f"WfSpec {request.name}"
    check_struct_defs(request, definitions)
    spec = _wf_spec(admitted(request, what, definitions))
    if not request.module:
        refuse_extensions(request, ("fingerprint",) if allows_fingerprint else ())
    _require_node_types(spec, what)
    if len(spec.fingerprint.encode()) > limits.FINGERPRINT_BYTES_MAX:
        raise invalid(f"a fingerprint has {limits.FINGERPRINT_BYTES_MAX} bytes at most")
    _normalise_nodes(spec, definitions)
    if spec.entrypoint_thread_name not in spec.thread_specs:
        raise invalid(f"unknown entrypoint thread: {spec.entrypoint_thread_name}")
    convert_defaults(spec, definitions)
    return spec


def check(
    request: PutWfSpecRequest,
    definitions: Definitions,
    *,
    allows_fingerprint: bool = False,
    active: int = version.KNOWN,
) -> WfSpec:
    """Returns the WfSpec to store. `active` is the version of the state machine. Raises INVALID_ARGUMENT.

    The version, frozen variables and creation time are not set yet, because they depend on the previous version.
    """
    spec = normalised(request, definitions, allows_fingerprint=allows_fingerprint)
    parent = _parent(spec, definitions)
    if spec.module:
        with within("PutWfSpecRequest is invalid"):
            check_python(spec, definitions, active)
            check_input_index(spec, spec.input_index)
        return spec
    check_variables(spec, parent)
    with within("PutWfSpecRequest is invalid"):
        for scope in scopes(spec, definitions, RULES):
            with within(f"ThreadSpec {scope.name} invalid"):
                _check_thread(scope)
        check_each_event_has_one_use(spec)
    return spec


def _wf_spec(request: PutWfSpecRequest) -> WfSpec:
    spec = WfSpec(module=request.module, sources=request.sources, fingerprint=request.fingerprint)
    spec.id.name = request.name
    spec.entrypoint_thread_name = request.entrypoint_thread_name
    for name, thread in request.thread_specs.items():
        spec.thread_specs[name].CopyFrom(thread)
    if request.HasField("input_index"):
        spec.input_index.CopyFrom(request.input_index)
    if request.HasField("parent_wf_spec"):
        spec.parent_wf_spec.CopyFrom(request.parent_wf_spec)
    if request.HasField("retention_policy"):
        spec.retention_policy.CopyFrom(request.retention_policy)
    return spec


def _parent(spec: WfSpec, definitions: Definitions) -> WfSpec | None:
    if not spec.HasField("parent_wf_spec"):
        return None
    parent = definitions.wf_spec(spec.parent_wf_spec.wf_spec_name, spec.parent_wf_spec.wf_spec_major_version)
    if parent is None:
        raise invalid(f"Provided spec refers to nonexistent parent wfSpec {spec.parent_wf_spec.wf_spec_name}")
    return parent


def _require_node_types(spec: WfSpec, what: str) -> None:
    for thread_name, thread in sorted(spec.thread_specs.items()):
        for name, node in sorted(thread.nodes.items()):
            if node.WhichOneof("node") is None:
                raise invalid(f"{what}: ThreadSpec {thread_name}: Node {name} has no type")


def _normalise_nodes(spec: WfSpec, definitions: Definitions) -> None:
    for thread in spec.thread_specs.values():
        for node in thread.nodes.values():
            RULES[kind_of(node)].normalise(node, definitions)
            if spec.module and node.HasField("run_child_wf"):
                pin_revision(node.run_child_wf, definitions)


def _check_thread(scope: ThreadScope) -> None:
    _check_one_entrypoint(scope.thread)
    for name, node in sorted(scope.thread.nodes.items()):
        with within(f"Node {name} invalid"):
            scope.rules(node).check(node, scope)
            with within("Invalid output type for the Node"):
                scope.node_output(name)
            check_edges(name, node, scope)
            check_failure_handlers(node.failure_handlers, scope)
    check_interrupts(scope)
    check_exits(scope)


def _check_one_entrypoint(thread: ThreadSpec) -> None:
    entrypoints = [node for node in thread.nodes.values() if node.HasField("entrypoint")]
    if not entrypoints:
        raise invalid("missing ENTRYPOINT node!")
    if len(entrypoints) > 1:
        raise invalid("Multiple ENTRYPOINT nodes!")
