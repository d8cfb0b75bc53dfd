"""Finds the runs of all workflows and jobs by the words of a value, or the start of an id."""

from dataclasses import dataclass, field
from datetime import UTC, datetime
from typing import Final, Literal

from konik.api.pb.enums_pb2 import LHStatus
from konik.api.pb.overview_pb2 import FindRunsRequest, RunMatch, RunMatchList
from konik.sdk.ids import wf_run_id_text
from konik.sdk.resources.searches import pages
lazy from konik.sdk.transport.interfaces import Caller

Source = Literal["id", "input", "variable"]

_SOURCES: Final[dict[int, Source]] = {RunMatch.ID: "id", RunMatch.INPUT: "input", RunMatch.VARIABLE: "variable"}
_PAGE_MATCHES: Final = 100


@dataclass(frozen=True, slots=True)
class FoundRun:
    """A run, and its best match."""

    id: str
    workflow: str
    """For a job, `task:NAME`."""
    status: LHStatus
    started: datetime
    source: Source
    field: str
    """Such as `order.customer`. Empty for the id."""
    value: str
    """The whole value, up to 1,000 characters."""


@dataclass(frozen=True, slots=True)
class FoundRuns:
    """The result of `Client.find`."""

    runs: list[FoundRun]
    has_more: bool
    """More than `limit` runs match."""
    is_incomplete: bool
    """The cluster has skipped candidates, for the `reasons`."""
    unsearched: tuple[str, ...] = field(default=(), compare=False)
    """Up to 20 inputs that are not searchable, such as `bill: invoice_number`."""
    reasons: tuple[str, ...] = field(default=(), compare=False)
    """Sentences that say why the result is incomplete."""


async def best_matches(client: Caller, text: str, wf_spec: str, limit: int) -> RunMatchList:
    """Returns the first match of each run. It has more than `limit` if there are more. Raises ValueError."""
    if limit < 1:
        raise ValueError(f"limit must be at least 1, but is {limit}")
    request = FindRunsRequest(text=text, wf_spec_name=wf_spec, limit=min(limit + 1, _PAGE_MATCHES))
    best, is_incomplete, unsearched = dict[str, RunMatch](), False, dict[str, None]()
    reasons = dict[str, None]()
    async for page in pages(client, "FindRuns", request, RunMatchList):
        is_incomplete |= page.incomplete
        unsearched |= dict.fromkeys(page.unsearched)
        reasons |= dict.fromkeys(page.reasons)
        for each in page.results:
            best.setdefault(wf_run_id_text(each.run.id), each)
        if len(best) > limit:
            break
    return RunMatchList(results=best.values(), incomplete=is_incomplete, unsearched=unsearched, reasons=reasons)


async def find_runs(client: Caller, text: str, wf_spec: str, limit: int) -> FoundRuns:
    found = await best_matches(client, text, wf_spec, limit)
    runs = [_found(each) for each in found.results[:limit]]
    return FoundRuns(runs, len(found.results) > limit, found.incomplete, tuple(found.unsearched), tuple(found.reasons))


def _found(match: RunMatch) -> FoundRun:
    run, source = match.run, _SOURCES[match.source]
    started = run.start_time.ToDatetime(UTC)
    return FoundRun(wf_run_id_text(run.id), run.wf_spec_id.name, run.status, started, source, match.field, match.value)
