"""Rejections of requests: a gRPC status, and a message that says what was wrong and what is expected."""

from collections.abc import Mapping
from enum import Enum, IntEnum, auto

from konik.api.pb.schemas_pb2 import WrongField, WrongFields


class Code(IntEnum):
    """The gRPC status codes that the state machine answers with."""

    OK = 0
    INVALID_ARGUMENT = 3
    DEADLINE_EXCEEDED = 4
    NOT_FOUND = 5
    ALREADY_EXISTS = 6
    PERMISSION_DENIED = 7
    RESOURCE_EXHAUSTED = 8
    FAILED_PRECONDITION = 9
    ABORTED = 10
    UNIMPLEMENTED = 12
    INTERNAL = 13
    UNAVAILABLE = 14
    UNAUTHENTICATED = 16


class RefusalCause(Enum):
    """Why the cluster has refused a call, for code that must tell refusals with one status apart.

    The state machine gives no cause, so none is stored.
    """

    NO_LEADER = auto()
    """The replica has not reached a leader in time. The call has changed nothing."""
    STOPPING = auto()
    """The replica is stopping, and another one may serve the call."""
    UNKNOWN_OUTCOME = auto()
    """The command was sent, and may have run."""


class RefusalTag(bytes, Enum):
    """The `body` by which the JSON routes recognise a refusal of the state machine. It is stored with the result."""

    TOO_LARGE = b"too large"
    OTHER_VERSION = b"other version"
    REUSED_KEY = b"reused key"
    UNUSED_KEY = b"unused key"
    NEEDS_VERDICTS = b"needs verdicts"
    """The questions follow it (`questions.py`)."""


class Rejection(Exception):
    """The request is rejected and has changed nothing. The caller receives `code` and `message`."""

    def __init__(
        self,
        code: Code,
        message: str,
        awaits: bytes = b"",
        retry_ms: int = 0,
        body: bytes = b"",
        cause: RefusalCause | None = None,
    ) -> None:
        """Creates a rejection.

        `awaits` is the key whose change may let a waiting query succeed. `retry_ms` tells the caller to retry after
        that delay. `body` has the `wrong_fields` of INVALID_ARGUMENT. With another code, it is only for the gateway.
        """
        super().__init__(code, message)
        self.code = code
        self.message = message
        self.awaits = awaits
        self.retry_ms = retry_ms
        self.body = body
        self.cause = cause


def invalid(message: str) -> Rejection:
    return Rejection(Code.INVALID_ARGUMENT, message)


class Reason(str):
    """Why a class has refused a part of a value. It stands in place of what is expected of that part."""

    __slots__ = ()


def remark_on(expected: str) -> str:
    """Returns what a refusal says about one wrong part."""
    return expected if isinstance(expected, Reason) else f"expected {expected}"


def wrong_fields(problem: str, expected: Mapping[str, str]) -> Rejection:
    """Refuses a value, given what is expected at the JSON Pointer of each wrong part, or its `Reason`."""
    listed = "; ".join(f"{path[1:]}: {remark_on(what)}".removeprefix(": ") for path, what in expected.items())
    body = WrongFields()
    for path, what in expected.items():
        body.fields.append(
            WrongField(path=path, reason=what) if isinstance(what, Reason) else WrongField(path=path, expected=what)
        )
    return Rejection(Code.INVALID_ARGUMENT, f"{problem}: {listed}", body=body.SerializeToString())


def fields_of(code: Code, body: bytes) -> dict[str, str]:
    """Returns the `wrong_fields` of any result."""
    fields = WrongFields.FromString(body if code == Code.INVALID_ARGUMENT else b"").fields
    return {field.path: Reason(field.reason) if field.reason else field.expected for field in fields}


def not_found(message: str) -> Rejection:
    return Rejection(Code.NOT_FOUND, message)


def already_exists(message: str) -> Rejection:
    return Rejection(Code.ALREADY_EXISTS, message)


def failed_precondition(message: str) -> Rejection:
    return Rejection(Code.FAILED_PRECONDITION, message)


def not_yet(place: bytes, message: str) -> Rejection:
    """Makes a query wait for a change of the key `place`. The caller sees the rejection only if it times out."""
    return Rejection(Code.DEADLINE_EXCEEDED, message, awaits=place)
