"""The type and the JSON body of a change's webhook."""

import json
from collections.abc import Collection, Iterable
from typing import Any, Final

from google.protobuf.json_format import MessageToDict

from konik.api.pb.output_topic_pb2 import MetadataOutputTopicRecord, OutputTopicRecord
from konik.api.pb.run_actions_pb2 import RunAction
from konik.sdk.client.changes import Change
from konik.sdk.errors import SettingError
from konik.sdk.export.relay import content_of

GAP: Final = "feed.gap"
DELETED: Final = "wf_run.deleted"

_OBJECTS: Final[dict[str, Any]] = {
    field.message_type.name: field
    for record in (OutputTopicRecord, MetadataOutputTopicRecord)
    for field in record.DESCRIPTOR.oneofs[0].fields
    if field.message_type is not None
}
"""The field of a record for each type of object."""


def _types_of(field: Any) -> dict[int | None, str]:
    """Returns the webhook types of an object, by its status."""
    status = field.message_type.fields_by_name.get("status")
    if status is None or field.containing_type is MetadataOutputTopicRecord.DESCRIPTOR:
        return {None: f"{field.name}.changed"}
    return {each.number: f"{field.name}.{each.name.removeprefix('TASK_').lower()}" for each in status.enum_type.values}


_TYPES: Final = {name: _types_of(field) for name, field in _OBJECTS.items()}
_ACTIONS: Final = {number: f"action.{name.lower()}" for name, number in RunAction.Kind.items()}
ALL_TYPES: Final = frozenset(
    {GAP, DELETED, *_ACTIONS.values(), *(type for types in _TYPES.values() for type in types.values())}
)


def type_of(change: Change) -> str:
    """Returns the kind of object with its status, such as `wf_run.completed`, or with `changed` if it has none."""
    if change.action is not None:
        return _ACTIONS[change.action.kind]
    content: Any = content_of(change)
    if content is None or change.kind == "deleted":
        return GAP if content is None else DELETED
    name = content.DESCRIPTOR.name
    return _TYPES[name].get(getattr(content, "status", None), f"{_OBJECTS[name].name}.changed")


def selected(patterns: Iterable[str]) -> Collection[str]:
    """Returns the types that are named in full or by their first part, and the gap. Raises SettingError."""
    types = {GAP}
    for pattern in patterns:
        if not (matches := {type for type in ALL_TYPES if pattern in (type, type.partition(".")[0])}):
            similar = {type for type in ALL_TYPES if type.partition(".")[0] == pattern.partition(".")[0]}
            choices = ", ".join(sorted(similar or {type.partition(".")[0] for type in ALL_TYPES}))
            raise SettingError(f"{pattern!r} is not a type of webhook; choose from {choices}")
        types |= matches
    return types


def body_of(change: Change, tenant: str) -> str:
    """Returns the payload. `data` has the JSON of the HTTP API."""
    content = content_of(change)
    payload = {
        "type": type_of(change),
        "timestamp": change.time.isoformat(timespec="milliseconds").replace("+00:00", "Z"),
        "tenant": tenant,
        "rootId": change.root_id,
        "runId": change.run_id,
        "workflow": change.workflow,
        "data": {} if content is None else MessageToDict(content),
    }
    # Maps have no order of their own, and every delivery of a change must have the same body.
    return json.dumps(payload, separators=(",", ":"), sort_keys=True)
