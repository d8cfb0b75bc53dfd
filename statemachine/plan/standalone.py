"""The WfSpec of a standalone task, and the options of one start.

A task that is started by itself is a run of the WfSpec `task:NAME`, so that searches, schedules, incidents, permissions
and the feed need no second kind of run. No workflow can have that name. The server derives the WfSpec, because a worker
may register tasks but not workflows.

The graph is ENTRYPOINT, TASK, EXIT. It has a module, which selects Python's semantics, but no program: the task's
arguments are the run's Variables, and its result is the run's. A start passes its own options as one more input, which
therefore survives a delay and a schedule like the others.
"""

import json
from collections.abc import Callable
from contextlib import suppress
from copy import deepcopy
from typing import Any, Final

from google.protobuf.field_mask_pb2 import FieldMask
from google.protobuf.message import DecodeError

from konik.api.pb.enums_pb2 import BYTES
from konik.api.pb.expressions_pb2 import TaskNode, VariableAssignment, VariableDef
from konik.api.pb.standalone_pb2 import PutStandaloneTaskRequest, TaskOptions
from konik.api.pb.task_def_pb2 import TaskDef, TaskDefRevision
from konik.api.pb.wf_spec_pb2 import PRIVATE_VAR, InputIndex, WfSpec
from konik.statemachine import limits, version
from konik.statemachine.limits.names import TASK_OPTIONS, TASK_PREFIX
from konik.statemachine.plan.checks.python import check_input_index
from konik.statemachine.plan.intake import admitted
from konik.statemachine.plan.nodes.task import apply_default_timeout, check_limits
from konik.statemachine.plan.task_options import CALL
from konik.statemachine.rejection import invalid
from konik.statemachine.values.errors import InvalidValue
from konik.statemachine.values.ingest import ingest
from konik.statemachine.values.struct_defs import StructDefs
from konik.statemachine.values.walk import walk

_THREAD: Final = "entrypoint"

_LANGUAGE: Final = [["language version (needs Konik 0.3.0)", version.STANDALONE_TASKS.version]]
_MODULE: Final = json.dumps({"functions": {"%language": {"parameters": [], "body": _LANGUAGE}}, "exceptions": {}})


def spec_of(request: PutStandaloneTaskRequest, task_def: TaskDef, struct_defs: StructDefs) -> WfSpec:
    """Returns the WfSpec, without its version and time. Raises INVALID_ARGUMENT."""
    name, signature = task_def.id.name, _signature(request, task_def)
    if len(request.fingerprint.encode()) > limits.FINGERPRINT_BYTES_MAX:
        raise invalid(f"a fingerprint has {limits.FINGERPRINT_BYTES_MAX} bytes at most")
    spec = WfSpec(module=_MODULE, fingerprint=request.fingerprint, entrypoint_thread_name=_THREAD)
    spec.id.name = TASK_PREFIX + name
    spec.retention_policy.seconds_after_wf_termination = request.retention_seconds or limits.STANDALONE_RETENTION_S
    spec.declares_retention = bool(request.retention_seconds)
    if request.types:
        spec.job.types = request.types
    thread = spec.thread_specs[_THREAD]
    entry, step, exit = (thread.nodes[each] for each in ("0-entrypoint-ENTRYPOINT", f"1-{name}-TASK", "2-exit-EXIT"))
    entry.entrypoint.SetInParent()
    entry.outgoing_edges.add(sink_node_name=f"1-{name}-TASK")
    step.task.CopyFrom(admitted(request.task, f"The standalone task {name}", struct_defs))
    step.outgoing_edges.add(sink_node_name="2-exit-EXIT")
    exit.exit.SetInParent()
    _settle(step.task)
    for given, declared in zip(request.inputs, signature.input_vars, strict=True):
        variable = thread.variable_defs.add(required=True, access_level=PRIVATE_VAR)
        variable.var_def.name = given.name
        variable.var_def.type_def.CopyFrom(declared.type_def)
        with suppress(InvalidValue):  # Python does not check a default, and a start that passes a value needs none.
            if given.HasField("default_value"):
                default = ingest(given.default_value, declared.type_def, given.name, struct_defs)
                variable.var_def.default_value.CopyFrom(default)
                variable.required = False
        step.task.variables.add(variable_name=given.name, masked=declared.type_def.masked)
    options = thread.variable_defs.add(access_level=PRIVATE_VAR).var_def
    options.name, options.type_def.primitive_type = TASK_OPTIONS, BYTES
    if request.searchable:
        spec.job.searchable.extend(request.searchable)
        check_input_index(spec, InputIndex(fields=request.searchable))
    return spec


def _signature(request: PutStandaloneTaskRequest, task_def: TaskDef) -> TaskDef | TaskDefRevision:
    name, revision = task_def.id.name, request.task.task_def_revision
    if revision > len(task_def.revisions):
        raise invalid(f"TaskDef {name} has no revision {revision}")
    known: list[TaskDef | TaskDefRevision] = [task_def, *task_def.revisions]
    fitting = [
        each for each in ([known[revision]] if revision else known) if len(each.input_vars) == len(request.inputs)
    ]
    names = {each.name for each in request.inputs} - {"", TASK_OPTIONS}
    if not fitting or len(names) != len(request.inputs) or request.task.variables:
        raise invalid(f"the standalone task {name} needs one distinct name for each input of its TaskDef, and no more")
    return fitting[0]


def call_of(spec: WfSpec) -> TaskNode:
    return spec.thread_specs[_THREAD].nodes[f"1-{spec.id.name.removeprefix(TASK_PREFIX)}-TASK"].task


def inputs_of(spec: WfSpec) -> list[VariableDef]:
    return [each.var_def for each in spec.thread_specs[_THREAD].variable_defs if each.var_def.name != TASK_OPTIONS]


def has_same_options(one: TaskNode, other: TaskNode) -> bool:
    options = (each.name for each in TaskNode.DESCRIPTOR.fields if each.name not in CALL)
    return all(getattr(one, name) == getattr(other, name) for name in options)


def options_in(raw: bytes) -> TaskOptions:
    """Raises INVALID_ARGUMENT."""
    if len(raw) > limits.TASK_OPTIONS_BYTES_MAX:
        raise invalid(f"the options of a start have {limits.TASK_OPTIONS_BYTES_MAX:,} bytes at most")
    try:
        return TaskOptions.FromString(raw)
    except DecodeError:
        raise invalid(f"the variable {TASK_OPTIONS} does not hold TaskOptions") from None


def with_options(
    registered: TaskNode, options: TaskOptions, is_active: Callable[[str], bool] = lambda _: True
) -> TaskNode:
    """Returns the call that a start with these options makes. Raises INVALID_ARGUMENT.

    `is_active` says whether the active version has the field with a full name. The check of a start must pass it,
    because options arrive as bytes, from which the parser of requests cannot drop the fields of later versions.
    """
    given, call = options.task, deepcopy(registered)
    fields = sorted(set(options.fields))
    for field in fields:
        # An option of a later release is refused, because ignoring it would change what the caller has asked for.
        if not _is_option(field, is_active):
            raise invalid(f"a start of a task has no option {field[:100]}")
    if not call.HasField("exponential_backoff") and "exponential_backoff.base_interval_ms" in fields:
        call.exponential_backoff.CopyFrom(given.exponential_backoff)
    given.exponential_backoff.SetInParent()  # The merge would skip the fields of an absent message.
    FieldMask(paths=fields).MergeMessage(given, call, replace_message_field=True, replace_repeated_field=True)
    if "permits" in fields:
        replaced = {each.limit for each in given.permits}
        call.permits.extend(each for each in registered.permits if each.limit not in replaced)
    backoff = call.exponential_backoff
    if backoff.max_delay_ms < backoff.base_interval_ms:  # The start has given only one of them, and that one holds.
        if "exponential_backoff.max_delay_ms" in fields:
            backoff.base_interval_ms = backoff.max_delay_ms
        else:
            backoff.max_delay_ms = backoff.base_interval_ms
    _settle(call)
    return call


def _is_option(path: str, is_active: Callable[[str], bool]) -> bool:
    message: Any = TaskNode.DESCRIPTOR
    for name in path.split("."):
        field = None if message is None else message.fields_by_name.get(name)
        if field is None or not is_active(field.full_name):
            return False
        message = None if field.is_repeated else field.message_type  # A path cannot lead into a list.
    return path.partition(".")[0] not in CALL


def _settle(call: TaskNode) -> None:
    """Fills in the defaults of the options, and checks them."""
    apply_default_timeout(call)
    if not call.exponential_backoff.base_interval_ms:
        call.ClearField("exponential_backoff")
    check_limits(call)
    for place, part in walk(call, ""):
        if isinstance(part, VariableAssignment) and not place.startswith("variables"):
            if [each.name for each, _ in part.ListFields()] != ["literal_value"]:
                raise invalid(f"{place} of a standalone task must be a literal value")
