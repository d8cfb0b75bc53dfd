"""Skips the commands that would change nothing, so that an unchanged deploy or a restart writes no log entry."""

from contextlib import suppress
from typing import Final

from google.protobuf.message import Message

from konik.api.pb.registrations_pb2 import Registration, UnchangedDefinition
from konik.sdk.errors import InvalidArgument, PermissionDenied, ResourceExhausted, Unimplemented
from konik.sdk.transport.interfaces import Caller

_FIELDS: Final = {field.message_type: field.name for field in Registration.DESCRIPTOR.fields}


async def put[Response: Message](client: Caller, name: str, request: Message, answer: type[Response]) -> Response:
    """Calls the command `name`, which registers a definition, unless it would change nothing."""
    return await response(client, request, answer) or await client.call(name, request, answer)


async def response[Response: Message](client: Caller, request: Message, answer: type[Response]) -> Response | None:
    """Returns the response of the request's command, or None if the command must be sent."""
    registration = Registration()
    getattr(registration, _FIELDS[request.DESCRIPTOR]).CopyFrom(request)
    # LittleHorse lacks the query. For any other refusal, the command's own names the right request.
    with suppress(Unimplemented, InvalidArgument, PermissionDenied, ResourceExhausted):
        found = await client.call("GetUnchangedDefinition", registration, UnchangedDefinition)
        if found.HasField("response"):
            return answer.FromString(found.response)
    return None
