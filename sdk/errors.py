"""The SDK's exceptions. Catch `KonikError` for all of them, or a subclass for one cause.

A `RequestError` names its request and says what to do next.
"""

import re
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from types import MappingProxyType
from typing import Any, NamedTuple, override

lazy import grpc

from konik.objectstore.errors import KonikError as KonikError
from konik.objectstore.errors import SettingError as SettingError
from konik.objectstore.errors import ValueAccessError as ValueAccessError
from konik.objectstore.errors import ValueConversionError as ValueConversionError

_WORD_CHARACTERS_MAX = 300
"""More than a chosen run id has."""
_MESSAGE_LINE_CHARACTERS_MAX = 2_000

_REPAIRS = (
    "RepairWfRun",
    "GetVariablesAtStep",
    "RescueThreadRun",
    "FailWfRun",
    "RetryCompensations",
    "SupplyResult",
    "EraseWfRun",
)
"""Their refusals explain themselves, and the general hint of a status would mislead."""
_SENDS = ("PutCorrelatedEvent", "PutExternalEvent")
"""So do their refusals of an event that no run can take."""


def lacks_permission(message: str) -> bool:
    """Returns whether the message is about the caller's ACLs. No ACL helps against any other denial."""
    return message.startswith("Missing permissions")


def abridged(message: str) -> str:
    """Drops the middle of each very long word and line, so that an error does not repeat a huge id or name."""

    def cut(text: str, most: int) -> str:
        return text if len(text) <= most else f"{text[: most // 3]}…{text[-most // 6 :]}"

    message = re.sub(r"\S+", lambda word: cut(word[0], _WORD_CHARACTERS_MAX), message)
    return "\n".join(cut(line, _MESSAGE_LINE_CHARACTERS_MAX) for line in message.split("\n"))


def _blank(kind: type[KonikError]) -> KonikError:
    """Creates an exception for pickle to fill in. By default, pickle would pass only the text to the constructor."""
    return kind.__new__(kind)


class AddressError(KonikError, ValueError):
    """No server is given, or its address is not HOST:PORT."""


class TokenError(KonikError):
    """No access token could be obtained. `code` is UNAUTHENTICATED if a retry cannot help."""

    def __init__(self, message: str, code: grpc.StatusCode) -> None:
        super().__init__(message)
        self.code = code

    @override
    def __reduce__(self) -> tuple[Any, ...]:
        return _blank, (type(self),), {**vars(self), "args": self.args}


class WorkflowError(KonikError):
    """A workflow cannot be compiled into a WfSpec."""


class DeployError(KonikError):
    """A deploy or a rollback was refused, and has changed nothing. The message has one line for each reason."""


class TaskSignatureError(KonikError):
    """A task function's parameters or result cannot be described to the cluster."""


class WorkerError(KonikError):
    """A worker is misconfigured or misused, or a task continues after its attempt is over."""


class StreamError(KonikError):
    """A reader of a stream or of published events cannot continue without skipping or repeating a part."""


class TaskException(KonikError):
    """A business error that a task raises for its workflow to handle. It is not retried.

    `handle_exception` matches `name`, and `content` becomes the handler's variable INPUT.
    """

    def __init__(self, name: str, message: str = "", content: object = None) -> None:
        super().__init__(f"{name}: {message}" if message else name)
        self.name = name
        self.message = message
        self.content = content


class TaskFailed(KonikError):
    """A step failed with a technical error, and its retries are exhausted. A workflow can catch this."""


@dataclass(frozen=True)
class Cause:
    """An exception as a run recorded it."""

    classes: tuple[str, ...]
    """The names of its class and that class's ancestors, the most specific first. Never empty."""
    text: str
    """Python's `str(error)`."""
    place: str = ""
    """Where it was first raised, such as `orders.py:32`."""
    cause: Cause | None = None
    """Python's `__cause__`."""

    @override
    def __str__(self) -> str:
        own = self.classes[0] + (self.text and f": {self.text}") + (self.place and f" ({self.place})")
        return own if self.cause is None else f"{own}\ncaused by {self.cause}"


class FailedCompensation(NamedTuple):
    """A task that `undo` registered and that has failed after all its retries."""

    task: str
    cause: Cause


class RunFailed(KonikError):
    """A run has no result. `failure` is the name of the failure that ended it, such as `out-of-stock` or `aborted`.

    `cause` is the original exception, which compensation does not change. It is None for workflows made with the
    builder. `failed_compensations` lists what could not be undone, and `compensations_failed` counts that, including
    what the cluster had no capacity to list. `content` is the argument of a `Failure`, as the type that its class
    declares, or None.
    """

    def __init__(
        self,
        run: str,
        failure: str,
        message: str,
        *,
        cause: Cause | None = None,
        failed_compensations: Sequence[FailedCompensation] = (),
        compensations_failed: int = 0,
        content: Any = None,
    ) -> None:
        self.run, self.failure, self.message, self.cause = run, failure, message, cause
        self.content = content
        self.failed_compensations = list(failed_compensations)
        self.compensations_failed = max(compensations_failed, len(failed_compensations))
        super().__init__("\n".join(self._lines()))

    @override
    def __reduce__(self) -> tuple[Any, ...]:
        return _blank, (type(self),), {**vars(self), "args": self.args}

    def _lines(self) -> list[str]:
        lines = [] if self.cause is None else [str(self.cause)]
        lines += [f"compensation {task} failed: {cause}" for task, cause in self.failed_compensations]
        if unlisted := self.compensations_failed - len(self.failed_compensations):
            lines.append(f"{unlisted} more compensations failed")
        return [*lines, f"run {self.run}: {self.failure}" + (f": {self.message}" if self.message else "")]


class HandlerFailed(KonikError):
    """The handler of a request has raised an exception. The run continues.

    The error is also an instance of the exception's class, if that is built in, a `Failure`, or a name in the
    workflow's module. `request` is the request's name, `cause` describes the exception, and `content` is the argument
    of a `Failure`.
    """

    def __init__(self, request: str, cause: Cause, content: Any = None) -> None:
        self.args = (cause.text,)
        self.request, self.cause, self.content = request, cause, content

    @override
    def __reduce__(self) -> tuple[Any, ...]:
        return _blank, (type(self),), {**vars(self), "args": self.args}

    @override
    def __str__(self) -> str:
        return self.cause.text or self.cause.classes[0]


class WorkflowSyntaxError(WorkflowError, SyntaxError):
    """A workflow function uses code that the cluster cannot run. As a SyntaxError, it carries the file and line.

    Those belong to the first refusal. `others` has an error for each further one, and the text has a line for each.
    """

    others: tuple[WorkflowSyntaxError, ...] = ()

    @override
    def __str__(self) -> str:
        return "\n".join(map(SyntaxError.__str__, (self, *self.others)))


class RequestError(KonikError):
    """A request got no response, or a status other than OK.

    `request` is the name of the RPC, `code` is the gRPC status, `message` is the cluster's message, and `hint` says
    what to do next.
    """

    hint: str = "see the message"

    def __init__(self, request: str, code: grpc.StatusCode, message: str) -> None:
        is_explained = request in _REPAIRS and isinstance(self, InvalidArgument | NotFound | FailedPrecondition)
        is_explained |= request in _SENDS and isinstance(self, FailedPrecondition)
        is_explained |= isinstance(self, PermissionDenied) and not lacks_permission(message)
        if is_explained:
            self.hint = RequestError.hint
        advice = "" if is_explained else f" ({self.hint})"
        super().__init__(f"{request}: {code.name}: {abridged(message) or 'no message'}{advice}")
        self.request = request
        self.code = code
        self.message = message

    @override
    def __reduce__(self) -> tuple[Any, ...]:
        return _blank, (type(self),), {**vars(self), "args": self.args}


class StartsFailed(KonikError):
    """`start_many` has not started all its runs. The index of each item is a key of exactly one of three dicts.

    `started` has the ids of the runs. `not_started` has the errors of the items that can safely be started again, and
    `uncertain` those of the items whose runs may exist.
    """

    def __init__(
        self,
        workflow: str,
        started: dict[int, str],
        not_started: dict[int, RequestError],
        uncertain: dict[int, RequestError],
    ) -> None:
        self.started, self.not_started, self.uncertain = started, not_started, uncertain
        lines = [f"{len(started):,} of {len(started) + len(not_started) + len(uncertain):,} runs of {workflow} started"]
        for name, errors in (("not_started", not_started), ("uncertain", uncertain)):
            if errors:
                lines.append(f"`{name}` has {len(errors):,}. The first is item {min(errors)}: {errors[min(errors)]}")
        super().__init__("\n".join(lines))

    @override
    def __reduce__(self) -> tuple[Any, ...]:
        return _blank, (type(self),), {**vars(self), "args": self.args}


class InvalidArgument(RequestError):
    """The request is invalid. A retry fails in the same way.

    For a refused answer, `fields` says what each wrong part must be, by its JSON Pointer, such as `/items/0/amount`.
    """

    hint = "correct the request as the message says"
    fields: Mapping[str, str] = MappingProxyType({})


class NotFound(RequestError):
    """The object that the request names does not exist."""

    hint = "check the id and the tenant, or register the definition first"


class AlreadyExists(RequestError):
    """An object with this name or id already exists. It was not changed."""

    hint = "choose another name or id, or use the existing object"


class FailedPrecondition(RequestError):
    """The object is in a state that does not allow this request."""

    hint = "read the object again and check its current state"


class Unauthenticated(RequestError):
    """The cluster could not authenticate the caller."""

    hint = "pass a valid token or client certificate"


class PermissionDenied(RequestError):
    """The caller may not make this request."""

    hint = "ask an administrator for an ACL that allows it"


class ResourceExhausted(RequestError):
    """The request exceeds a quota or a size limit, or the cluster lacks the space for it."""

    hint = "the message names the limit or the resource that has run out"


class Throttled(ResourceExhausted):
    """A quota was exhausted until the request's deadline. The request had no effect, and can be retried."""

    hint = "retry later, lower the request rate, or ask an administrator for a larger quota"


class OutcomeUnknown(RequestError):
    """The command may have taken effect. The cluster no longer has its result, and refuses to run it again."""

    hint = "read the object to see whether the command took effect"


class Unimplemented(RequestError):
    """The server does not support this request, or a part of it."""

    hint = "upgrade the cluster, or leave out what the message names"


class InternalError(RequestError):
    """The server met an internal error. Its log has the traceback."""

    hint = "check the server's log"


class DeadlineExceeded(RequestError):
    """No response arrived before the deadline. A command may have taken effect."""

    hint = "raise timeout_s, or read the object to see whether the command took effect"


class Unavailable(RequestError):
    """No server was reachable, or none had a leader, before the deadline. A command may have taken effect.

    It is also raised, at once and without any effect, if a value needs its class's verdict and no worker can give it.
    """

    hint = "check that the servers run and that a majority of them can see each other (`konik status`)"


class ValidatorUnavailable(Unavailable):
    """A value needs the verdict of its class, and no worker has given it. The command has had no effect."""

    hint = "send it again when a worker runs"


class ClientClosed(Unavailable):
    """The client was closed while the call was in flight. A command may have taken effect."""

    hint = "close the client only after its calls have returned"
