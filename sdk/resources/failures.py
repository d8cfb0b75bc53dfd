"""Converts recorded failures to Python: their classes, content and causes, `RunFailed` and `HandlerFailed`."""

import builtins
from collections.abc import Iterator, Mapping
from contextlib import suppress
from typing import Any, cast, get_type_hints

from konik.api.pb.ids_pb2 import NodeRunId
from konik.api.pb.node_run_pb2 import Failure as RecordedFailure
from konik.api.pb.node_run_pb2 import NodeRun
from konik.api.pb.task_run_pb2 import LHTaskError
from konik.api.pb.wf_run_pb2 import WfRun
from konik.sdk.errors import (
    Cause,
    FailedCompensation,
    HandlerFailed,
    NotFound,
    PermissionDenied,
    RunFailed,
    SettingError,
    TaskException,
    TaskFailed,
    ValueAccessError,
    ValueConversionError,
)
from konik.sdk.language.class_paths import class_path
from konik.sdk.language.primitives import Failure
from konik.sdk.language.sealed_errors import opened
from konik.sdk.language.stand_ins import StandIn
from konik.sdk.lazy_imports import if_importable
from konik.sdk.values.conversion import from_value
from konik.sdk.values.settings import keyring
lazy from konik.sdk.transport.interfaces import ApiClient

Namespace = Mapping[str, object]
"""The globals of the workflow's module."""

_OWN: Namespace = {each.__name__: each for each in (Failure, TaskException, TaskFailed)}


def cause_of(failure: RecordedFailure) -> Cause:
    """Converts a failure. Without Python classes, its name and message stand in for the class and the text."""
    cause = cause_of(failure.cause) if failure.HasField("cause") else None
    classes = tuple(each.rpartition(".")[2] for each in failure.classes)
    text = opened(failure.text if classes else failure.text or failure.message, failure.attributes)
    return Cause(classes or (failure.failure_name,), text, failure.place, cause)


def message_of(failure: RecordedFailure | LHTaskError) -> str:
    """The message of a failure or of a task's error. A sealed one is opened if this process has the key."""
    return opened(failure.message, failure.attributes)


async def read_sealed_compensations(client: ApiClient, run: WfRun) -> None:
    """Adds the envelopes of their texts to the run's failed compensations. Only their steps have those."""
    for each in run.compensations:
        with suppress(NotFound, PermissionDenied, SettingError):
            if not each.succeeded and not keyring().is_empty:
                at = NodeRunId(
                    wf_run_id=run.id, thread_run_number=each.thread_run_number, position=each.node_run_position
                )
                for failure in (await client.call("GetNodeRun", at, NodeRun)).failures[-1:]:
                    each.failure.attributes = failure.attributes


def run_failed(id: str, run: WfRun, namespace: Namespace | None = None) -> RunFailed:
    """The error for a run that has `WfRun.failure`."""
    failed = [
        FailedCompensation(each.task_name, cause_of(each.failure)) for each in run.compensations if not each.succeeded
    ]
    return RunFailed(
        id,
        run.failure.failure_name,
        message_of(run.failure),
        cause=cause_of(run.failure),
        failed_compensations=failed,
        compensations_failed=run.compensations_failed,
        content=content_of(run.failure, namespace or {}),
    )


def content_of(failure: RecordedFailure, namespace: Namespace) -> Any:
    """Returns the failure's content, as the type that its class declares if the class is known and that fits."""
    kind = _class_of(failure, namespace)
    # Masked content is asterisks, which are no value of the declared type.
    if kind is not None and issubclass(kind, Failure) and not failure.masked:
        with suppress(ValueAccessError, ValueConversionError, NameError):
            return from_value(failure.content, get_type_hints(kind, include_extras=True)["content"])
    return from_value(failure.content)


def handler_failed(request: str, failure: RecordedFailure, cause: Cause, namespace: Namespace) -> HandlerFailed:
    """Returns an exception that both HandlerFailed and the nearest known class of the failure catch."""
    error = _blank(_class_of(failure, namespace))
    HandlerFailed.__init__(error, request, cause, content_of(failure, namespace))
    if isinstance(error, TaskException):
        error.name, error.message = failure.failure_name, failure.message
    return error


def _blank(base: type[Exception] | None) -> HandlerFailed:
    def reduce(error: HandlerFailed) -> tuple[Any, ...]:
        """Pickle cannot find the combined class by its name, so it is combined again."""
        return _blank, (base,), {**vars(error), "args": error.args}

    if base is not None:
        with suppress(TypeError):  # Some classes cannot be subclassed or created without arguments.
            members: dict[str, object] = {"__module__": base.__module__, "__reduce__": reduce}
            kind = cast(type[HandlerFailed], type(base.__name__, (HandlerFailed, base), members))
            return kind.__new__(kind)  # The constructor of the user's class may take any arguments.
    return HandlerFailed.__new__(HandlerFailed)


def _class_of(failure: RecordedFailure, namespace: Namespace) -> type[Exception] | None:
    """Looks for each class by its path, and by name in the workflow's module, the built-ins and business errors."""
    for given in failure.classes:
        name = given.rpartition(".")[2]
        paths = {given, *failure.origins.paths} - {name}
        exact = {
            each for each in _subclasses(Exception) if paths and each.__name__ == name and class_path(each) in paths
        }
        if len(exact) == 1:
            return exact.pop()
        imported = {each for each in _subclasses(Failure) if each.__name__ == name}
        unique = imported.pop() if len(imported) == 1 else None
        for found in (if_importable(namespace.get(name)), vars(builtins).get(name), _OWN.get(name), unique):
            # The module may use the name for something else, or for another class that it has imported under it.
            if isinstance(found, type) and issubclass(found, Exception) and found.__name__ == name:
                return None if found is Exception else found
    return None


def _subclasses(kind: type[Exception]) -> Iterator[type[Exception]]:
    for each in type.__subclasses__(kind):
        if not issubclass(each, HandlerFailed | StandIn):
            yield each
            yield from _subclasses(each)
