"""Searches for runs by what needs no knowledge of their types: workflow, status, id and period."""

from datetime import datetime, tzinfo
from typing import NamedTuple

from konik.api.exports.order import is_latest_first
from konik.api.inputs.times import parse_time
from konik.api.pb.overview_pb2 import RunList, RunSummary
from konik.api.pb.queries_pb2 import SearchWfRunRequest
from konik.sdk.cli.errors import UsageError, as_usage_error
from konik.sdk.cli.spec_names import current_spec, spec_name
from konik.sdk.errors import InvalidArgument
from konik.sdk.ids import wf_run_id_text
from konik.sdk.resources.machine_version import require_konik
from konik.sdk.transport.connection import Connection


class Matches(NamedTuple):
    """The first runs of a search, and the request that finds all of them."""

    runs: list[RunSummary]
    search: SearchWfRunRequest


def period(since: str | None, until: str | None, zone: tzinfo | None = None) -> tuple[datetime | None, datetime | None]:
    """Parses --since and --until. A date includes its whole day. Raises UsageError."""

    def parse(option: str, text: str | None, is_end: bool) -> datetime | None:
        with as_usage_error(ValueError, about=option):
            return None if text is None else parse_time(text, zone=zone, durations_are_past=True, is_end=is_end)

    start, end = parse("--since", since, False), parse("--until", until, True)
    if start is not None and end is not None and start > end:
        raise UsageError(f"--since {since} is after --until {until}, so nothing can match; swap them")
    return start, end


async def latest_of(workflow: str | None, request: SearchWfRunRequest, limit: int, client: Connection) -> Matches:
    """Like `latest`, for a workflow or a task as the user has named it. Raises UsageError if there is none."""
    if workflow is None:
        return Matches(await latest(client, request, limit), request)
    request.wf_spec_name = await spec_name(client, workflow)
    try:
        runs = await latest(client, request, limit)
    except InvalidArgument:
        await current_spec(client, workflow)  # Its message for an unknown name is clearer than the cluster's.
        raise
    if not runs:
        await current_spec(client, workflow)  # Raises if the name is misspelt.
    return Matches(runs, request)


async def latest(client: Connection, request: SearchWfRunRequest, limit: int) -> list[RunSummary]:
    """Returns up to `limit` runs, the latest first, or by id if the request has only a prefix."""
    if request.input_filters or request.statuses or request.id_prefix or request.call_state or request.started_by:
        await require_konik(client, "this search")
    runs, page = dict[str, RunSummary](), RunList(bookmark=b"")
    while len(runs) < limit and page.HasField("bookmark"):
        request.bookmark, request.limit = page.bookmark, limit - len(runs)
        page = await client.call("ListRuns", request, RunList, last_first=is_latest_first(request))
        runs |= {wf_run_id_text(run.id): run for run in page.results}  # A run can be on several pages.
    return list(runs.values())
