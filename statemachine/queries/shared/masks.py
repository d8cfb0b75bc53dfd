"""Masking: a value that is declared masked leaves the server as five asterisks.

Values are stored unmasked, because tasks and expressions need them. Every answer that may hold one must pass `visible`.
"""

from collections.abc import Callable, Mapping
from functools import cache
from typing import Any, Final

from google.protobuf.descriptor import Descriptor
from google.protobuf.message import Message

from konik.api.pb.enums_pb2 import TASK_TIMEOUT
from konik.api.pb.expressions_pb2 import VariableAssignment
from konik.api.pb.limits_pb2 import LimitKey
from konik.api.pb.node_run_pb2 import Failure, NodeRun
from konik.api.pb.permits_pb2 import Permit
from konik.api.pb.task_run_pb2 import LHTaskException, TaskAttempt, TaskRun
from konik.api.pb.values_pb2 import StructField, VariableValue
from konik.api.pb.variable_pb2 import Variable
from konik.api.pb.wf_run_pb2 import ThreadRun
from konik.api.pb.wf_spec_pb2 import ThreadVarDef
from konik.api.pb.workflow_migration_pb2 import MigrationVars
from konik.api.programs.walker import closure
from konik.statemachine.values.errors import InvalidValue
from konik.statemachine.values.ingest import ingest
from konik.statemachine.values.struct_defs import StructDefs
from konik.statemachine.values.value import MASK, is_null


def visible[M: Message](answer: M) -> M:
    """Masks the answer in place and returns it. The message must not be shared."""
    kind: type = type(answer)
    hide, singles, lists, maps = _layout(kind)
    if hide is not None:
        hide(answer)
    for name in singles:
        if answer.HasField(name):
            visible(getattr(answer, name))
    for name in lists:
        for part in getattr(answer, name)[:]:  # A list is faster to iterate.
            visible(part)
    for name in maps:
        for part in getattr(answer, name).values():
            visible(part)
    return answer


def hide_inputs(inputs: Any, declared: Mapping[str, ThreadVarDef]) -> None:
    """Masks the inputs of a thread that has not started, and so has no Variables with a `masked` flag yet.

    Inputs without a known declaration are masked too, to be safe.
    """
    for name in list(inputs):
        if name not in declared or declared[name].var_def.type_def.masked:
            inputs[name].CopyFrom(MASK)


def hide_declared(inputs: Any, declared: Mapping[str, ThreadVarDef], struct_defs: StructDefs) -> None:
    """Masks inputs that have not been validated, according to their declarations.

    Masked fields of structs are flagged for `visible`. A container that does not fit its type is masked as a whole.
    """
    for name in sorted(declared.keys() & set(inputs)):
        given, type_def = inputs[name], declared[name].var_def.type_def
        if type_def.masked:
            given.CopyFrom(MASK)
        elif given.WhichOneof("value") in ("struct", "array", "map"):
            try:
                given.CopyFrom(ingest(given, type_def, name, struct_defs))
            except InvalidValue:
                given.CopyFrom(MASK)


def _hide_in_variable(variable: Variable | StructField) -> None:
    """Also masks NULL, because the absence of a value is information too."""
    if variable.masked:
        variable.value.CopyFrom(MASK)


def _hide_in_task_run(task_run: TaskRun) -> None:
    task_run.ClearField("next_attempt")
    task_run.ClearField("late_failure")
    task_run.is_fresh = False
    for variable in task_run.input_variables[:]:  # A list is faster to iterate.
        if variable.masked:
            variable.value.CopyFrom(MASK)
    if task_run.is_queue_masked:
        task_run.queue = MASK.str
    for attempt in task_run.attempts[:]:
        if task_run.masked and attempt.HasField("start_time"):  # Otherwise no worker has written to it.
            _hide_report(attempt)
        if attempt.masked_value and attempt.HasField("output"):
            attempt.output.CopyFrom(MASK)


def _hide_report(attempt: TaskAttempt) -> None:
    """Leaves the status, the exception's classes, the name of a business error, and that a task has no result."""
    attempt.masked_value |= not is_null(attempt.output)
    if attempt.HasField("log_output"):
        attempt.log_output.CopyFrom(MASK)
    if attempt.HasField("exception"):
        attempt.exception.masked = True
    # A timeout without classes is the server's own message, which has no user data.
    elif attempt.HasField("error") and (attempt.status != TASK_TIMEOUT or attempt.error.classes):
        attempt.error.message, attempt.error.text = ": ".join((*attempt.error.classes[:1], MASK.str)), MASK.str
        attempt.error.ClearField("attributes")
        attempt.error.ClearField("causes")


def _hide_in_exception(exception: LHTaskException) -> None:
    if exception.masked:
        exception.message = MASK.str
        exception.ClearField("attributes")
        exception.ClearField("causes")
        exception.content.CopyFrom(MASK)


def _hide_in_node_run(node_run: NodeRun) -> None:
    if node_run.HasField("external_event"):
        event = node_run.external_event
        if event.mask_correlation_key and event.HasField("correlation_key"):
            event.correlation_key = MASK.str


def _hide_in_failure(failure: Failure) -> None:
    if failure.masked:
        failure.text = MASK.str
        failure.ClearField("unmasked_message")
        failure.ClearField("attributes")
        if failure.HasField("content"):
            failure.content.CopyFrom(MASK)


def _hide_in_thread_run(thread: ThreadRun) -> None:
    if thread.output_masked:
        thread.output.CopyFrom(MASK)


def _hide_in_migration(given: MigrationVars) -> None:
    """Masks every value, because there are no Variables yet that say which are masked."""
    for assignment in given.var_assignment_by_var_name.values():
        assignment.CopyFrom(VariableAssignment(literal_value=MASK))


def _hide_in_permit(permit: Permit) -> None:
    permit.ClearField("joint")  # Both have digests of the owner's other keys, which may be masked.
    permit.ClearField("lane")
    if permit.masked:
        permit.limit.key, permit.share = permit.limit.key and MASK.str, permit.share and MASK.str


def _hide_in_limit_key(key: LimitKey) -> None:
    if key.masked and key.id.key:
        key.id.key = MASK.str


_HIDE: Final[dict[type[Message], Callable[[Any], None]]] = {
    Variable: _hide_in_variable,
    TaskRun: _hide_in_task_run,
    LHTaskException: _hide_in_exception,
    NodeRun: _hide_in_node_run,
    Failure: _hide_in_failure,
    ThreadRun: _hide_in_thread_run,
    StructField: _hide_in_variable,
    MigrationVars: _hide_in_migration,
    Permit: _hide_in_permit,
    LimitKey: _hide_in_limit_key,
}
_SENSITIVE: Final = frozenset(each.DESCRIPTOR.full_name for each in (VariableValue, Permit, LimitKey))


@cache
def _layout(kind: Any) -> tuple[Callable[[Any], None] | None, list[str], list[str], list[str]]:
    """Returns a message's own mask, and its single, repeated and map fields that can contain a run's data."""
    fields = [each for each in kind.DESCRIPTOR.fields if each.message_type and _has_values(each.message_type)]
    maps = [each.name for each in fields if each.message_type.GetOptions().map_entry]
    lists = [each.name for each in fields if each.is_repeated and each.name not in maps]
    return _HIDE.get(kind), [each.name for each in fields if not each.is_repeated], lists, maps


@cache
def _has_values(of: Descriptor) -> bool:
    inside = closure([of], lambda message: [each.message_type for each in message.fields if each.message_type])
    return any(each.full_name in _SENSITIVE for each in inside)
