"""Creates exceptions, and converts them to and from the engine's `Failure`."""

from typing import Final

from konik.api.pb.node_run_pb2 import Failure
from konik.statemachine import limits, version
from konik.statemachine.programs.errors import BUILT_IN_ERRORS, Error, raised, type_error, unsupported
from konik.statemachine.programs.meter import OBJECT_COST, Meter
from konik.statemachine.programs.objects import Value, loaded
from konik.statemachine.programs.operations import exception_arguments, exception_attributes
from konik.statemachine.programs.operations.text import charged, to_str
from konik.statemachine.programs.runtime import Runtime
from konik.statemachine.programs.storage.heap import UNBOUND
from konik.statemachine.programs.values.classes import ExceptionClass
from konik.statemachine.programs.values.kinds import type_name

_CAUSES_MAX: Final = 8
_CLASSES_MAX: Final = 64

RAISED: Final = "%raised"
"""The name under which a thread keeps an exception that has left its program, until `caught` takes it."""


def charge_error(meter: Meter, error: Error) -> Error:
    """Charges for an exception that a program now holds and may store."""
    meter.spend(OBJECT_COST + sum(map(len, error.classes)) // 4 + len(error.place) // 4)
    meter.spend_items(len(error.arguments))
    return error


def new_error(runtime: Runtime, cls: ExceptionClass, arguments: list[Value]) -> Error:
    cls.refuse("__init__", "__new__")
    if cls.failure is None:
        if len(arguments) > 1 and "OSError" in cls.ancestry:
            raise unsupported("an OSError with an error number")
        return charge_error(runtime, Error(cls.ancestry, arguments))
    if len(arguments) > 1:
        raise type_error(f"{cls.name}() takes at most 1 argument ({len(arguments)} given)")
    content = arguments[0] if arguments else None
    text = f"{cls.failure}: {content}" if type(content) is str and content else cls.failure
    error = Error(cls.ancestry, [charged(runtime, text)])
    error.content = content
    return charge_error(runtime, error)


def initialize(runtime: Runtime, error: Value, arguments: list[Value]) -> None:
    """Implements the `__init__` of a built-in exception class or of `Failure`."""
    cls = runtime.definitions.exception_class(error)[0] if type(error) is Error and not error.failure else None
    if cls is None:
        raise unsupported(f"__init__ of this {type_name(error)}")
    made = new_error(runtime, cls, arguments)
    error.arguments, error.content, error.is_literal = made.arguments, made.content, False


def keep(runtime: Runtime, error: Error, failure: Failure) -> None:
    """Stores the exception that has become `failure`. A thread has at most one on its way to an `except` clause."""
    failure.raising_thread = runtime.frame.thread
    slot = runtime.slot(runtime.frame.thread, RAISED)
    slot.value, slot.changed = charge_error(runtime, error), True


def caught(runtime: Runtime, failure: Failure) -> Error:
    """Returns the exception for an `except` clause: the object itself if the run's code has raised it."""
    if failure.HasField("raising_thread"):
        slot = runtime.slot(failure.raising_thread, RAISED)
        if type(error := runtime.read(slot)) is Error:
            slot.value, slot.changed = UNBOUND, True
            error.is_masked |= failure.masked
            return error
    return from_failure(runtime, failure)


def from_failure(runtime: Runtime, failure: Failure) -> Error:
    runtime.spend(40 + failure.ByteSize() // 16)
    classes = tuple(failure.classes[-_CLASSES_MAX:]) or BUILT_IN_ERRORS["Exception"]
    error = Error(classes, [failure.text] if failure.text else [], failure.SerializeToString(deterministic=True))
    error.place = failure.place
    return charge_error(runtime, error)


def _original(runtime: Runtime, error: Error) -> Failure | None:
    stored = loaded(error.failure)
    runtime.spend(10 + len(stored) // 32)
    return Failure.FromString(stored) if stored else None


def cause_of(runtime: Runtime, error: Error) -> Value:
    if error.cause is None and (original := _original(runtime, error)) is not None:
        if original.has_lost_cause:
            raise unsupported(f"reading more than {_CAUSES_MAX} causes of the exception of a task or a child workflow")
        if original.HasField("cause"):
            error.cause = from_failure(runtime, original.cause)
    return loaded(error.cause)


def set_cause(runtime: Runtime, error: Error, cause: Value) -> None:
    if cause is not None and type(cause) is not Error:
        raise type_error("exception causes must derive from BaseException")
    # An exception that came as a `Failure` keeps those bytes, which must not bring back the replaced cause.
    if (original := _original(runtime, error)) is not None and (original.HasField("cause") or original.has_lost_cause):
        original.ClearField("cause")
        original.has_lost_cause = False
        runtime.spend(original.ByteSize() // 16)
        error.failure = original.SerializeToString(deterministic=True)
    error.cause, error.is_literal = cause, False


def content_of(runtime: Runtime, error: Error) -> Value:
    if "TaskException" not in error.classes:
        raise unsupported(f"{error.classes[0]}.content")
    if error.content is None and (original := _original(runtime, error)) is not None:
        if original.has_lost_content:
            raise raised(
                "Unsupported",
                f"{error.classes[0]}.content has not arrived from its task or workflow. It can have "
                f"{limits.FAILURE_CONTENT_BYTES_MAX:,} bytes. In a cause it can have {limits.CAUSE_BYTES_MAX:,}, "
                "and no masked, Stored or Sealed part",
            )
        error.content = runtime.definitions.exception_class(error)[1].decode(original.content, runtime)
    return loaded(error.content)


def business_failure(runtime: Runtime, error: Error, attribute: str) -> Failure:
    """Returns the failure that has the name and message of a TaskException."""
    if "TaskException" not in error.classes:
        raise unsupported(f"{error.classes[0]}.{attribute}")
    failure = to_failure(runtime, error, causes=0)
    if failure.HasField("unmasked_message"):
        failure.message = failure.unmasked_message
    runtime.spend_text(len(failure.message))
    return failure


def to_failure(runtime: Runtime, error: Error, causes: int = _CAUSES_MAX) -> Failure:
    failure = _original(runtime, error)
    if failure is None:
        failure = _new_failure(runtime, error)
    if error.cause is not None and causes:
        failure.cause.CopyFrom(to_failure(runtime, loaded(error.cause), causes - 1))
    elif version.TASK_CAUSES.is_in(runtime.language):
        last = failure
        while causes and last.HasField("cause"):
            last, causes = last.cause, causes - 1
        last.has_lost_cause |= error.cause is not None or last.HasField("cause")
        last.ClearField("cause")
    return failure


def _new_failure(runtime: Runtime, error: Error) -> Failure:
    text = to_str(runtime, error)
    runtime.spend(100 + min(len(text), limits.FAILURE_MESSAGE_BYTES_MAX) // 32)
    failure = plain_failure(error.classes, text, error.place)
    cls, content_type = runtime.definitions.exception_class(error)
    if cls is not None and cls.failure is not None:
        content = loaded(error.content)
        failure.failure_name = cls.failure
        failure.message = shortened(content) if type(content) is str else ""
        failure.content.CopyFrom(content_type.encode(content, runtime))
    else:
        exception_arguments.attach(runtime, error, failure)
    exception_attributes.attach(runtime, error, failure)
    return failure


def plain_failure(classes: tuple[str, ...], text: str, place: str) -> Failure:
    return Failure(
        failure_name="TIMEOUT" if "TimeoutError" in classes else "VAR_ERROR",
        message=shortened(f"{classes[0]}: {text}" if text else classes[0]),
        classes=classes,
        text=shortened(text),
        place=place,
    )


def shortened(text: str, size: int = limits.FAILURE_MESSAGE_BYTES_MAX) -> str:
    """Returns valid Unicode of at most `size` bytes."""
    encoded = text[: size + 1].encode(errors="backslashreplace")
    return (encoded if len(encoded) <= size else encoded[: size - 3] + b"...").decode(errors="ignore")
