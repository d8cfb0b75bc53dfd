"""Maps gRPC statuses to the SDK's exceptions."""

import shlex

import grpc

from konik.sdk.errors import (
    AlreadyExists,
    ClientClosed,
    DeadlineExceeded,
    FailedPrecondition,
    InternalError,
    InvalidArgument,
    NotFound,
    OutcomeUnknown,
    PermissionDenied,
    RequestError,
    ResourceExhausted,
    Throttled,
    Unauthenticated,
    Unavailable,
    Unimplemented,
    ValidatorUnavailable,
)
from konik.sdk.names import ANONYMOUS

CODES = {code.value[0]: code for code in grpc.StatusCode}
"""The statuses by their numbers."""

BY_STATUS: dict[grpc.StatusCode, type[RequestError]] = {
    grpc.StatusCode.INVALID_ARGUMENT: InvalidArgument,
    grpc.StatusCode.OUT_OF_RANGE: InvalidArgument,
    grpc.StatusCode.NOT_FOUND: NotFound,
    grpc.StatusCode.ALREADY_EXISTS: AlreadyExists,
    grpc.StatusCode.FAILED_PRECONDITION: FailedPrecondition,
    grpc.StatusCode.UNAUTHENTICATED: Unauthenticated,
    grpc.StatusCode.PERMISSION_DENIED: PermissionDenied,
    grpc.StatusCode.RESOURCE_EXHAUSTED: ResourceExhausted,
    grpc.StatusCode.ABORTED: OutcomeUnknown,
    grpc.StatusCode.UNIMPLEMENTED: Unimplemented,
    grpc.StatusCode.INTERNAL: InternalError,
    grpc.StatusCode.DEADLINE_EXCEEDED: DeadlineExceeded,
    grpc.StatusCode.UNAVAILABLE: Unavailable,
    grpc.StatusCode.CANCELLED: Unavailable,
}

_BEYOND_ROLES = ("[ACL_TENANT]", "[ACL_PRINCIPAL]", "[ACL_QUOTA]")

_UNKNOWN_METHOD = ("Method not found!", "is not implemented by this server yet")
"""What a node of an earlier release says, and what a new one says while it has such a node in its cluster."""


def from_status(
    request: str,
    code: grpc.StatusCode,
    message: str,
    retry_after_s: float | None = None,
    fields: dict[str, str] | None = None,
) -> RequestError:
    """Returns the exception for a status. A status without its own class becomes a plain `RequestError`.

    `retry_after_s` is the delay that the server asked for, if any.
    """
    if code is grpc.StatusCode.RESOURCE_EXHAUSTED and retry_after_s is not None:
        return Throttled(request, code, message)
    if lacks_validator(code, retry_after_s):
        return ValidatorUnavailable(request, code, message)
    if code is grpc.StatusCode.UNIMPLEMENTED and message.endswith(_UNKNOWN_METHOD):
        message = f"the cluster does not support {request}. This SDK needs Konik 0.8 or later on every node"
    error = BY_STATUS.get(code, RequestError)(request, code, message)
    if fields and isinstance(error, InvalidArgument):
        error.fields = fields
    return error


def lacks_validator(code: grpc.StatusCode, retry_after_s: float | None) -> bool:
    """Returns whether a healthy node has found no worker for a value. No other outage names a delay."""
    return code is grpc.StatusCode.UNAVAILABLE and retry_after_s is not None


def denied_to(caller: str, denial: str) -> str:
    """Adds the caller's name to the message about a missing permission, and how it can get one."""
    if caller == ANONYMOUS:
        advice = "Pass the certificate or token of a principal that has a role from `konik role grant`"
    elif any(resource in denial for resource in _BEYOND_ROLES):
        advice = "No role covers this resource, so it needs a global ACL"
    else:
        advice = f"To give it a role, run `konik role grant ROLE --user {shlex.quote(caller)}`"
    return f"{denial}. The caller is {caller}. {advice}"


def client_closed(request: str) -> ClientClosed:
    """Returns the exception for a call that the client's `close` has ended."""
    return ClientClosed(request, grpc.StatusCode.CANCELLED, "the client was closed during the call")
