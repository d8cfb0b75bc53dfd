"""Finds the fields of the contract's requests whose size a caller chooses."""

import importlib
import pkgutil
from collections import deque

from konik.api import pb

REQUESTS = sorted(
    {
        method.input_type
        for module in pkgutil.iter_modules(pb.__path__)
        if module.name.endswith("_pb2")
        for service in importlib.import_module(f"{pb.__name__}.{module.name}").DESCRIPTOR.services_by_name.values()
        for method in service.methods
    },
    # A shared field is tested in the last request that has it, and reports are not refused.
    key=lambda request: (request.name not in ("ReportTaskRun", "WorkRequest"), request.name),
)


def is_map(field):
    return field.message_type is not None and field.message_type.GetOptions().map_entry


def message_type(field):
    """The type of the field's messages, or None."""
    return field.message_type.fields_by_name["value"].message_type if is_map(field) else field.message_type


def limit_names(field):
    """The rows that the table of limits needs for the field."""
    name = field.full_name.removeprefix("konik.v1.")
    assert not is_map(field) or message_type(field), f"the limits do not cover the scalar values of the map {name}"
    text = field.message_type.fields_by_name["key"] if is_map(field) else field
    has_text = text.type in (field.TYPE_STRING, field.TYPE_BYTES)
    return [name] * (has_text or field.is_repeated) + [f"{name}[]"] * (has_text and field.is_repeated)


def sized_fields(request):
    """Maps the name of each limit that the request needs to the shortest path of fields that leads to it."""
    found, seen, pending = {}, {request}, deque([(request, ())])
    while pending:
        message, path = pending.popleft()
        for field in message.fields:
            found |= dict.fromkeys(limit_names(field), (*path, field))
            # Each report of a stream is a request of its own.
            if (inner := message_type(field)) and inner not in seen and inner.name != "ReportTaskRun":
                seen.add(inner)
                pending.append((inner, (*path, field)))
    return found


def descend(message, path):
    """Follows the fields, through the first item of each list or map. Creates what is missing."""
    for field in path:
        content = getattr(message, field.name)
        if is_map(field):
            message = content[min(content, default="a")]
        elif field.is_repeated:
            message = content[0] if content else content.add()
        else:
            message = content
        message.SetInParent()
    return message
