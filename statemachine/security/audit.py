"""Builds the audit record of a command: who did what, to which object.

User data in a WfRun, an event or a form must not outlive the state in the audit trail, and masked values must not
appear in it. So requests are filtered by an allowlist: numbers, enums, times, ids, permissions, and the strings in
`TEXTS`. A repair is kept without the values that it sets. A string or message field that a later release adds is
omitted until it is allowed here.
"""

from collections.abc import Mapping
from functools import lru_cache
from typing import Any, Final, NamedTuple

from google.protobuf import timestamp_pb2
from google.protobuf.descriptor import FieldDescriptor
from google.protobuf.message import Message
from google.protobuf.message_factory import GetMessageClass

from konik.api.pb import (
    bulk_job_pb2,
    changes_pb2,
    forms_pb2,
    ids_pb2,
    limits_pb2,
    runs_pb2,
    schedule_control_pb2,
    security_pb2,
    service_pb2,
)
from konik.api.pb.calls_pb2 import QueueSelection
from konik.api.pb.cluster_pb2 import AuditRecord
from konik.api.pb.ids_pb2 import CorrelatedEventId, WfRunId
from konik.api.pb.repairs_pb2 import RepairAction
from konik.statemachine.entry import Accepted
from konik.statemachine.registry import METHODS, Method, MethodKind
from konik.statemachine.security import identity
from konik.statemachine.storage import keys

REQUEST_BYTES_MAX: Final = 4_096
"""A request that is larger after filtering is omitted. Its subject is still recorded."""

ABOUT_CHARACTERS_MAX: Final = 1_024

TEXTS: Final = frozenset(("id", "name", "guid", "wf_spec_name", "cron_expression", "user_id", "user_group", "to_queue"))
"""The string fields that are kept: names of objects and people, and a schedule's cron expression."""

_HARMLESS: Final = (bulk_job_pb2.DESCRIPTOR, ids_pb2.DESCRIPTOR, security_pb2.DESCRIPTOR, timestamp_pb2.DESCRIPTOR)
_SECRET_ID: Final = CorrelatedEventId.DESCRIPTOR
"""The only id that contains user data: its key may come from a masked variable."""
_DECISIONS: Final = (
    RepairAction.DESCRIPTOR,
    RepairAction.Migrate.DESCRIPTOR,
    limits_pb2.LimitSettings.DESCRIPTOR,
    QueueSelection.DESCRIPTOR,
)

_CONTRACT: Final = {
    **service_pb2.DESCRIPTOR.services_by_name["LittleHorse"].methods_by_name,
    **runs_pb2.DESCRIPTOR.services_by_name["Runs"].methods_by_name,
    **schedule_control_pb2.DESCRIPTOR.services_by_name["Schedules"].methods_by_name,
    **forms_pb2.DESCRIPTOR.services_by_name["Forms"].methods_by_name,
    **limits_pb2.DESCRIPTOR.services_by_name["Limits"].methods_by_name,
    **changes_pb2.DESCRIPTOR.services_by_name["Changes"].methods_by_name,
}


def audited(methods: Mapping[str, Method]) -> frozenset[str]:
    """Returns the names of the audited commands: all public ones except those of workers."""
    public = (method for method in methods.values() if method.kind is MethodKind.COMMAND and method.name in _CONTRACT)
    return frozenset(method.name for method in public if not method.traits.from_worker)


def record(accepted: Accepted) -> AuditRecord:
    """Returns the audit record of a command that has succeeded."""
    command = accepted.command
    kinds = _kinds(command.method)
    request = kinds.request.FromString(command.request)
    subject = _subject(METHODS[command.method], request, kinds.answer.FromString(accepted.answer))
    for field, content in request.ListFields():
        if field.name in kinds.omitted:
            request.ClearField(field.name)
        elif isinstance(content, RepairAction):
            for value in content.assign.variables.values():
                value.Clear()
    request.DiscardUnknownFields()
    kept = request.SerializeToString(deterministic=True)
    return AuditRecord(
        index=accepted.entry,
        step=accepted.transaction,
        time_ms=accepted.time_ms,
        tenant=command.tenant,
        principal=identity.name_in(command.principal),
        method=command.method,
        about="/".join(_parts(subject))[:ABOUT_CHARACTERS_MAX],
        wf_run_id=_wf_run(subject),
        request=kept if len(kept) <= REQUEST_BYTES_MAX else b"",
    )


class _Kinds(NamedTuple):
    """The message types of a method, and the request fields that are omitted."""

    request: type[Message]
    answer: type[Message]
    omitted: frozenset[str]


@lru_cache(maxsize=256)
def _kinds(method: str) -> _Kinds:
    contract = _CONTRACT[method]
    omitted = frozenset(field.name for field in contract.input_type.fields if not _is_kept(field))
    return _Kinds(GetMessageClass(contract.input_type), GetMessageClass(contract.output_type), omitted)


def _is_kept(field: FieldDescriptor) -> bool:
    kind = field.message_type
    if kind is not None and kind.GetOptions().map_entry:
        kind = kind.fields_by_name["value"].message_type
    if kind is not None:
        return (kind.file in _HARMLESS and kind is not _SECRET_ID) or kind in _DECISIONS
    return field.name in TEXTS if field.cpp_type == FieldDescriptor.CPPTYPE_STRING else True


def _subject(method: Method, request: Message, answer: Message) -> Any:
    """Returns the id of the object that the command created or changed. A new id may be only in the answer."""
    for message in (answer, request):
        if isinstance(id := getattr(message, "id", None), Message):
            return id
    return method.about(request)


def _parts(subject: Any) -> list[str]:
    if isinstance(subject, WfRunId):
        return [keys.wf_run_text(subject)]
    if not isinstance(subject, Message):
        return [str(subject)]
    found: list[str] = []
    for field in subject.DESCRIPTOR.fields:
        if not (field.containing_type is _SECRET_ID and field.name == "key"):
            found += _parts(getattr(subject, field.name))
    return found


def _wf_run(subject: Any) -> str:
    """Returns the id of the WfRun that the subject is or belongs to, or an empty string."""
    wf_run_id = subject if isinstance(subject, WfRunId) else getattr(subject, "wf_run_id", None)
    return keys.wf_run_text(wf_run_id) if isinstance(wf_run_id, WfRunId) else ""
