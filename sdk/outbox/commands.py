"""Checks a start or an event at the application's call, and turns it into the columns of a row.

The relay cannot report a mistake to that caller, so everything that can be checked without a cluster is checked here.
"""

import inspect
import json
import re
import typing
from abc import ABC, abstractmethod
from collections.abc import Callable, Generator, Iterable, Mapping, Sequence
from contextlib import AbstractContextManager, ExitStack, contextmanager
from datetime import date
from decimal import Decimal
from enum import Enum
from typing import Any, Final, cast, override
from uuid import UUID, uuid4

from google.protobuf.message import Message

from konik.api.pb.event_requests_pb2 import PutCorrelatedEventRequest
from konik.api.pb.ids_pb2 import ExternalEventDefId
from konik.api.pb.run_requests_pb2 import IF_EXISTS_USE, RunWfRequest
from konik.api.pb.values_pb2 import Header, VariableValue
from konik.objectstore.names import Owner
from konik.sdk import tracing
from konik.sdk.arguments import content_for, require_event, require_workflow
from konik.sdk.client import standalone
from konik.sdk.client.start_batches import items_of, naming_item
from konik.sdk.errors import SettingError, ValueConversionError, WorkflowError, abridged
from konik.sdk.ids import id_text, new_run_id, wants_random_run_ids
from konik.sdk.language.interceptors import Interceptor, enter_start
from konik.sdk.language.primitives import Event
from konik.sdk.language.tasks import Task, TaskStart
from konik.sdk.outbox.rows import LIMIT_PREFIX, NAME_CHARACTERS_MAX, Kind
from konik.sdk.resources.schedules import Repeated
from konik.sdk.resources.starts import WithOptions
from konik.sdk.transport.sizes import LARGE_REQUEST_BYTES_MAX, LARGE_VALUE_BYTES_MAX, too_large
from konik.sdk.values import sending, transfers
from konik.sdk.values.conversion import require_readable, to_value
from konik.sdk.workflow_function import WorkflowFunction

VALUE_BYTES_MAX: Final = 1_040_000
RUN_ID_CHARACTERS_MAX: Final = 200
KEY_BYTES_MAX: Final = 4_096
HEADERS_MAX: Final = 32
HEADERS_BYTES_MAX: Final = 8_192
HEADER_NAME_BYTES_MAX: Final = 1_024
JSON_DEPTH_MAX: Final = 100
JSON_ELEMENTS_MAX: Final = 600_000
START_JSON_ELEMENTS_MAX: Final = 2_500_000
"""These are the cluster's limits. A test compares them."""

_RUN_ID: Final = re.compile(r"[-_/.:@+=]*[A-Za-z0-9][-_/.:@+=A-Za-z0-9]*")

type Startable[**P] = (
    WorkflowFunction[P, Any] | WithOptions[P, Any] | Task[Callable[P, Any]] | TaskStart[Callable[P, Any]]
)
Columns = dict[str, Any]


class Command[Request: Message](ABC):
    """A start or an event whose values have the declared types."""

    def __init__(self, owner: Owner) -> None:
        self._owner = owner

    def request(self) -> Request:
        """Converts the values, and uploads those that are `Stored`."""
        with transfers.owned_by(lambda: self._owner):
            return self._request()

    async def request_async(self) -> Request:
        """Like `request`, but an upload does not block the event loop."""

        async def owner() -> Owner:
            return self._owner

        return await transfers.converted(self._request, owner)

    @abstractmethod
    def _request(self) -> Request: ...

    @abstractmethod
    def writing(self, request: Request) -> AbstractContextManager[Columns]:
        """Surrounds the insertion of the row, and yields its columns."""


class Start(Command[RunWfRequest]):
    """The start of a run. `id` is the chosen id, or else a random one, so that a repetition starts no second run."""

    def __init__(
        self,
        started: Startable[...],
        args: tuple[Any, ...],
        kwargs: dict[str, Any],
        interceptors: Iterable[Interceptor],
        tenant: str,
    ) -> None:
        workflow: WorkflowFunction[..., Any] | WithOptions[..., Any] = standalone.startable(started)
        require_workflow(workflow)
        if isinstance(typing.cast(object, workflow), Repeated):
            raise WorkflowError("the outbox starts runs, not schedules; pass the schedule to client.start")
        if isinstance(workflow, WithOptions):
            function, options = workflow.workflow.function, workflow._options  # pyright: ignore[reportPrivateUsage]
            if (with_event := workflow._event) is not None:  # pyright: ignore[reportPrivateUsage]
                _check_event(*with_event, {"id": options.event_guid})
        else:
            function, options = workflow.function, RunWfRequest()
        hints = typing.get_type_hints(function, include_extras=True)
        for name, value in inspect.signature(function).bind(*args, **kwargs).arguments.items():
            _check(f"the argument {name} of {function.__name__}", value, hints.get(name, object))
        self.id = options.id if options.HasField("id") else new_run_id(is_random=wants_random_run_ids())
        if len(self.id) > RUN_ID_CHARACTERS_MAX or not _RUN_ID.fullmatch(self.id):
            raise WorkflowError(
                f"{abridged(repr(self.id))} is not a valid run id. An id has up to {RUN_ID_CHARACTERS_MAX} ASCII "
                "letters, digits and characters of - _ / . : @ + =, with at least one letter or digit"
            )
        self._workflow, self._args, self._kwargs, self._interceptors = workflow, args, kwargs, interceptors
        task = standalone.task_in(started)
        self._limits = [each.limit for each in task.permits if each not in task.declared.permits] if task else []
        super().__init__(Owner(tenant, "runs", (self.id,)))

    @override
    def _request(self) -> RunWfRequest:
        request = self._workflow.request(*self._args, **self._kwargs)
        if not request.HasField("id"):
            request.id, request.if_exists = self.id, IF_EXISTS_USE
        if request.delay_ms:  # The delay counts from the application's call, not from the relay's.
            request.delay_from.GetCurrentTime()
        if request.expires_ms:
            request.expires_from.GetCurrentTime()
        if request.HasField("event_def_id") and not request.event_guid:
            request.event_guid = uuid4().hex
        arguments = {f"the argument {name}": value for name, value in request.variables.items()}
        content = {"the event's content": request.event_content}
        _check_limits(content)
        _check_limits(arguments | content, bytes_max=LARGE_VALUE_BYTES_MAX, elements_max=START_JSON_ELEMENTS_MAX)
        for limit in self._limits:
            request.variables[LIMIT_PREFIX + limit.name].bytes = limit.definition().settings.SerializeToString()
        return request

    @contextmanager
    @override
    def writing(self, request: RunWfRequest) -> Generator[Columns]:
        """Headers and the trace are the application's, at the time of its call."""
        with ExitStack() as stack:
            enter_start(stack, self._interceptors, request)
            _check_headers(request.wf_spec_name, request.headers)
            if (context := stack.enter_context(tracing.start_span(request.wf_spec_name))) is not None:
                request.trace_parent = f"{tracing.VERSION}{context}"
            if (size := request.ByteSize()) > LARGE_REQUEST_BYTES_MAX:
                raise ValueConversionError(too_large(request.DESCRIPTOR.name, size))
            yield _columns("start", request.wf_spec_name, request.id, request)


def starts_of(
    workflow: object, items: Iterable[object], interceptors: Iterable[Interceptor], tenant: str
) -> list[Start]:
    """Checks the items of `start_many`."""
    starts = list[Start]()
    for index, (_, options, args) in enumerate(items_of(workflow, items)):
        with naming_item(index):
            starts.append(Start(options, args, {}, interceptors, tenant))
    return starts


_KEYS: Final = (str, int, float, Decimal, UUID, Enum, date, tuple)


class Send(Command[PutCorrelatedEventRequest]):
    """An event for a key. It has the given id, or else a random one, so that a repetition is ignored."""

    def __init__(
        self,
        event: Event[Any],
        key: object,
        content: object,
        id: str | UUID | None,
        tenant: str,
        needs_receiver: bool = False,
    ) -> None:
        require_event(event)
        content = content_for(event, content)
        self._needs_receiver = needs_receiver
        if not isinstance(key, _KEYS):  # The text of a model instance is no key that a run waits for.
            raise ValueConversionError(
                f"the key of the event {event.name} is {type(key).__name__}; pass a string, a number or a UUID"
            )
        self._event, self._key, self._content = event, str(cast(object, key)), content
        self._id = uuid4().hex if id is None else id_text(id)
        if not self._id:
            raise WorkflowError(f"the id of the event {event.name} is empty. Pass None to send it without one")
        _check_event(event, content, {"key": self._key, "id": self._id})
        super().__init__(Owner(tenant, "events", (event.name, self._key)))

    @override
    def _request(self) -> PutCorrelatedEventRequest:
        name = ExternalEventDefId(name=self._event.name)
        content = sending.sent(self._content, self._event.content, f"the event {self._event.name}")
        request = PutCorrelatedEventRequest(key=self._key, external_event_def_id=name, content=content, guid=self._id)
        request.needs_receiver = self._needs_receiver
        _check_limits({"the event's content": content}, request.ByteSize() - content.ByteSize())
        return request

    @contextmanager
    @override
    def writing(self, request: PutCorrelatedEventRequest) -> Generator[Columns]:
        yield _columns("event", self._event.name, self._key, request)


def _check(what: str, value: object, declared: Any) -> None:
    try:
        require_readable(value, declared)
    except ValueConversionError as error:
        raise ValueConversionError(f"{what}: {error}") from None


def _check_event(event: Event[Any], content: object, texts: Mapping[str, str]) -> None:
    for what, text in texts.items():
        if len(to_value(text).str.encode()) > KEY_BYTES_MAX:
            raise WorkflowError(f"the {what} of the event {event.name} has more than {KEY_BYTES_MAX:,} bytes")
    _check(f"the content of the event {event.name}", content, event.content)


def _check_limits(
    values: Mapping[str, VariableValue],
    overhead: int = 0,
    *,
    bytes_max: int = VALUE_BYTES_MAX,
    elements_max: int = JSON_ELEMENTS_MAX,
) -> None:
    """`overhead` is the number of bytes that are stored with a value."""
    elements, advice = 0, "Declare it as Annotated[…, Stored()]"
    for what, value in values.items():
        if (size := value.ByteSize() + overhead) > bytes_max:
            raise ValueConversionError(f"{what} has {size:,} bytes, and the limit is {bytes_max:,}. {advice}")
        if text := value.json_obj or value.json_arr:
            if (elements := elements + sum(map(text.count, ",[{"))) > elements_max:
                raise ValueConversionError(f"{what} exceeds a call's {elements_max:,} JSON elements. {advice}")
            _check_json(what, text)


def _check_json(what: str, text: str) -> None:
    level: list[Any] = [json.loads(text)]
    try:
        json.dumps(level, ensure_ascii=False).encode()
    except UnicodeEncodeError:
        raise ValueConversionError(f"{what} has half of a surrogate pair, which UTF-8 cannot hold") from None
    for _ in range(JSON_DEPTH_MAX):
        level = [part for each in level for part in _parts(each) if isinstance(part, list | dict)]
    if level:
        raise ValueConversionError(f"{what} is nested more than {JSON_DEPTH_MAX} deep. Flatten it")


def _parts(document: list[Any] | dict[str, Any]) -> Iterable[Any]:
    return document.values() if isinstance(document, dict) else document


def _check_headers(workflow: str, headers: Sequence[Header]) -> None:
    names = [len(each.name.encode()) for each in headers]
    size = sum(names) + sum(len(each.value.encode()) for each in headers)
    if len(headers) > HEADERS_MAX or size > HEADERS_BYTES_MAX or max(names, default=0) > HEADER_NAME_BYTES_MAX:
        raise SettingError(
            f"the start of {workflow} has {len(headers)} headers of {size:,} bytes. Keep them within "
            f"{HEADERS_MAX} headers, {HEADERS_BYTES_MAX:,} bytes in all, and {HEADER_NAME_BYTES_MAX:,} for a name"
        )


def _columns(kind: Kind, name: str, key: str, request: Message) -> Columns:
    # Keys that become equal here are ordered together, which is harmless. PostgreSQL cannot store a NUL.
    name, key = (text[:NAME_CHARACTERS_MAX].replace("\0", " ") for text in (name, key))
    return {"kind": kind, "name": name, "ordering_key": key, "request": request.SerializeToString()}
