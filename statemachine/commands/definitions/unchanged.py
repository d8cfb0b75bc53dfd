"""GetUnchangedDefinition, with which a deploy or a starting worker skips the commands that would change nothing.

The query runs the command itself, and discards its writes. It never refuses: the client then sends the command, and
gets the refusal from there. The exceptions are refusals that a deploy must know before it changes anything.
"""

from contextlib import suppress

from google.protobuf.message import Message

from konik.api.pb.metadata_requests_pb2 import PutWfSpecRequest
from konik.api.pb.registrations_pb2 import Registration, UnchangedDefinition
from konik.statemachine import version
from konik.statemachine.commands.definitions import wf_specs
from konik.statemachine.context import Context, Plans, Reader
from konik.statemachine.partitions import definitions
from konik.statemachine.registry import query
from konik.statemachine.rejection import Code, Rejection, invalid
from konik.statemachine.security.subject import name_of
from konik.statemachine.values.work import WorkExceeded


@query("GetUnchangedDefinition", Registration, None)
def get_unchanged_definition(reader: Reader, registration: Registration) -> UnchangedDefinition:
    """Answers only a caller that has the command's permission. Raises INVALID_ARGUMENT without a request."""
    if (field := registration.WhichOneof("request")) is None:
        raise invalid("the registration has no request; set one of its fields")
    # An earlier version would drop fields of the request, and the command waits until all partitions have a change.
    is_upgrading = version.active(reader.txn) < reader.release.known
    if is_upgrading or not definitions.is_copied(reader.txn, definitions.latest(reader.txn)):
        return UnchangedDefinition()
    reader.plans = Plans()  # The replica's cache must not see the discarded writes.
    with suppress(WorkExceeded), reader.as_context() as context:
        try:
            response = _response(context, getattr(registration, field))
        except Rejection as rejection:
            if field == "webhook" and rejection.code in (Code.ALREADY_EXISTS, Code.PERMISSION_DENIED):
                raise  # A deploy registers its webhooks last, and must not stop halfway.
            if field in ("task_owners", "workflow_owners") and rejection.code is Code.ALREADY_EXISTS:
                raise
            return UnchangedDefinition()
        context.flush()
        if not (context.txn.has_writes or context.sent or context.effects):
            return UnchangedDefinition(response=response.SerializeToString(deterministic=True))
    return UnchangedDefinition()


def _response(context: Context, request: Message) -> Message:
    """Runs the request's command. Raises Rejection."""
    method = context.release.methods[request.DESCRIPTOR.name.removesuffix("Request")]
    if not method.traits.filters_names:  # Such a command checks each of its names.
        context.require(method.permission, name_of(context.txn, context.tenant, method, request))
    if isinstance(request, PutWfSpecRequest) and (stored := wf_specs.identical(context, request)) is not None:
        return stored
    response = method.run(context, request)
    assert isinstance(response, Message), f"the response of {method.name} depends on its messages"
    return response
