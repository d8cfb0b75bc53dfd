"""Reads searches and lists page by page, and finds runs by their workflow, status, inputs and start time."""

from collections import deque
from collections.abc import AsyncGenerator, AsyncIterator, Callable, Iterator, Mapping, Sequence
from contextlib import suppress
from datetime import datetime
from enum import Enum
from typing import (
    Any,
    Final,
    Literal,
    TypeAlias,
    TypedDict,
    get_args,
    get_origin,
    get_type_hints,
)

from google.protobuf.message import Message
from typing_extensions import is_typeddict

from konik.api.pb.calls_pb2 import OpenCall
from konik.api.pb.enums_pb2 import COMPLETED, ERROR, EXCEPTION, HALTED, HALTING, RUNNING, STARTING, LHStatus
from konik.api.pb.ids_pb2 import WfRunId
from konik.api.pb.queries_pb2 import ListNodeRunsRequest, NodeRunList, SearchWfRunRequest, WfRunIdList
from konik.api.programs import stages
from konik.sdk.errors import NotFound, PermissionDenied, ValueConversionError
from konik.sdk.resources.machine_version import require_konik
from konik.sdk.values.codec.times import require_aware
from konik.sdk.values.conversion import to_value
from konik.sdk.values.records import is_record, record_of
lazy from konik.sdk.transport.interfaces import Caller

_INT_BITS: Final = 64
_PAGE_IDS: Final = 1_000

Status: TypeAlias = Literal["running", "paused", "halted", "completed", "failed", "error", "exception"]

STATUSES: Final[Mapping[str, tuple[LHStatus, ...]]] = {
    "running": (RUNNING,),
    "paused": (HALTED,),
    "halted": (HALTED,),
    "completed": (COMPLETED,),
    "failed": (ERROR, EXCEPTION),
    "error": (ERROR,),
    "exception": (EXCEPTION,),
    "starting": (STARTING,),
    "halting": (HALTING,),
}

CallState: TypeAlias = Literal["delayed", "limited", "queued", "running", "retrying", "paused"]

STATES: Final[Mapping[str, OpenCall.State]] = {name: getattr(OpenCall, name.upper()) for name in get_args(CallState)}


class RunFilters(TypedDict, total=False):
    """The filters of `Client.runs`, which describes them."""

    status: Status | None
    state: CallState | None
    where: Mapping[str, object] | None
    stage: str | None
    started_by: str | None
    since: datetime | None
    until: datetime | None


async def pages[Page: Message](
    client: Caller, method: str, request: Any, page_type: type[Page]
) -> AsyncGenerator[Page]:
    """Yields each page. It starts at the first one, and overwrites `request.bookmark`."""
    request.ClearField("bookmark")
    while True:
        page: Any = await client.call(method, request, page_type)
        yield page
        if not page.HasField("bookmark"):
            return
        request.bookmark = page.bookmark


async def every_page(client: Caller, method: str, request: Any, page_type: type[Any]) -> list[Any]:
    """Returns the results of all `pages`."""
    return [result async for page in pages(client, method, request, page_type) for result in page.results]


async def descendants(client: Caller, run: WfRunId) -> AsyncIterator[WfRunId]:
    """Yields a run's children at any depth, the nearest first, as far as the caller may read their parents.

    A search for the whole tree goes by the ids' text, and would take the run `order_17` for a child of `order`.
    """
    parents = deque([run])
    while parents:
        with suppress(NotFound, PermissionDenied):
            async for child in _children(client, parents.popleft()):
                parents.append(child)
                yield child


async def _children(client: Caller, run: WfRunId) -> AsyncIterator[WfRunId]:
    try:
        request = SearchWfRunRequest(parent_wf_run_id=run, limit=_PAGE_IDS)
        async for page in pages(client, "SearchWfRun", request, WfRunIdList):
            for child in page.results:
                yield child
    except PermissionDenied:  # That search needs READ on all workflows.
        steps = await every_page(client, "ListNodeRuns", ListNodeRunsRequest(wf_run_id=run), NodeRunList)
        started = (step.run_child_wf.child_wf_run_id for step in steps if step.run_child_wf.child_wf_run_id.id)
        for child in {id.SerializeToString(): id for id in started}.values():
            yield child


async def count_runs(client: Caller, request: SearchWfRunRequest) -> int:
    """Returns how many runs match. It overwrites `request.limit`."""
    request.limit = _PAGE_IDS
    return sum([len(page.results) async for page in pages(client, "SearchWfRun", request, WfRunIdList)])


def search_request(
    workflow: str | None,
    *,
    status: str | None = None,
    state: str | None = None,
    where: Mapping[str, object] | None = None,
    stage: str | None = None,
    started_by: str | None = None,
    since: datetime | None = None,
    until: datetime | None = None,
) -> SearchWfRunRequest:
    """Builds the request for `Client.runs`. Raises ValueError for an unknown status, and ValueConversionError."""
    if started_by is not None and not started_by.strip():
        raise ValueError("the name of the starter is empty; give a name, or leave the filter out")
    request = SearchWfRunRequest(wf_spec_name=workflow, started_by=started_by)
    if state is not None:
        if (call_state := STATES.get(state.strip().lower())) is None:
            raise ValueError(f"{state!r} is not the state of a call; write one of {', '.join(STATES)}")
        request.call_state = call_state
    if status is not None:
        statuses = STATUSES.get(status.strip().lower())
        if statuses is None:
            hint = ". Held runs are listed as incidents" * (status.strip().lower() == "held")
            hint += ". It is the state of a call, so filter by state" * (status.strip().lower() in STATES)
            raise ValueError(f"{status!r} is not a status; write one of {', '.join(STATUSES)}{hint}")
        if len(statuses) == 1:
            request.status = statuses[0]
        else:
            request.statuses.extend(statuses)
    for path, value in (where or {}).items():
        is_huge = isinstance(value, int) and value.bit_length() >= _INT_BITS
        try:
            request.input_filters.add(path=path, value=to_value(str(value) if is_huge else value))
        except ValueConversionError as error:
            raise ValueConversionError(f"the filter on {path}: {error}") from error
    if stage is not None:
        request.input_filters.add(path=stages.PATH, value=to_value(stage))
    if since is not None:
        request.earliest_start.FromDatetime(require_aware(since))
    if until is not None:
        request.latest_start.FromDatetime(require_aware(until))
    return request


def with_members(function: Callable[..., Any], where: Mapping[str, object]) -> dict[str, object]:
    """Replaces the name of an enum's member with that member, unless the input can also have the name as its value."""
    hints, found = get_type_hints(function), dict(where)
    for path, text in where.items():
        name, *fields = path.split(".")
        kinds = list(_types_at(hints.get(name), fields))
        if isinstance(text, str) and str not in kinds:
            members = {key: each for kind in kinds if issubclass(kind, Enum) for key, each in kind.__members__.items()}
            if all(each.value != text for each in members.values()):
                found[path] = members.get(text, text)
    return found


def _types_at(hint: Any, fields: Sequence[str]) -> Iterator[Any]:
    """Yields the alternatives for the type at a path of field names and keys."""
    if arguments := get_args(hint):
        if get_origin(hint) in (dict, Mapping):
            arguments, fields = arguments[1:], fields[1:]
        for each in arguments:
            yield from _types_at(each, fields)
    elif not fields:
        yield hint if isinstance(hint, type) else type(hint)  # The arguments of a Literal are values.
    elif is_typeddict(hint):
        yield from _types_at(get_type_hints(hint).get(fields[0]), fields[1:])
    elif is_record(hint) and (field := record_of(hint).fields.get(fields[0])):
        yield from _types_at(field.type, fields[1:])


async def matching_ids(client: Caller, request: SearchWfRunRequest) -> AsyncIterator[WfRunId]:
    """Yields the ids of the matching runs, the latest first. It asks for each page when the previous one is used up."""
    if request.input_filters or request.statuses or request.call_state:
        await require_konik(client, "a search by inputs, for failed runs, or by the state of a call")
    if request.started_by:
        await require_konik(client, "a search by starter")
    page, seen = WfRunIdList(bookmark=b""), set[bytes]()
    while page.HasField("bookmark"):
        request.bookmark = page.bookmark
        page = await client.call("SearchWfRun", request, WfRunIdList, last_first=True)
        for id in page.results:
            if id.SerializeToString() not in seen:
                yield id
        if request.call_state:  # A run with several calls can be on several pages.
            seen.update(id.SerializeToString() for id in page.results)
