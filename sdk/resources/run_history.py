"""Who did what to a run, as `Run.history` returns it."""

from collections.abc import Iterable
from dataclasses import dataclass, field
from datetime import UTC, datetime
from typing import Any, Final

from konik.api.pb import run_actions_pb2 as pb
from konik.api.pb.ids_pb2 import WfRunId
from konik.sdk.errors import NotFound, PermissionDenied
from konik.sdk.ids import wf_run_id_text
from konik.sdk.resources.searches import pages
from konik.sdk.values.codec.messages import document_of
lazy from konik.sdk.transport.interfaces import Caller

_PAGE: Final = 1_000


@dataclass(frozen=True, slots=True)
class ChangedValue:
    """A variable that an operator has set. A value is JSON data, `*****` if it is masked, and None if it is large."""

    name: str
    old: Any
    new: Any


@dataclass(frozen=True, slots=True)
class RunAction:
    """One action on a run or on one of its forms. A string that is unknown or does not apply is empty."""

    time: datetime
    kind: str
    """Such as "started", "answered", "stage", "paused", "sent", "requested", "escalated" or "timed_out"."""
    caller: str
    """The authenticated caller that did or ordered it."""
    user: str
    """For an answer: the name that the caller gave."""
    reason: str
    detail: str
    """For display, such as a form's title, an event's name or the new version."""
    via: str
    """One of "direct", "bulk_job", "schedule", "parent", "child", "switch_rule", "migration_plan" and "run"."""
    via_id: str
    """The id of that bulk job, schedule, run or plan."""
    run: str = field(default="", compare=False)
    """The id of the run that it concerns."""
    changes: tuple[ChangedValue, ...] = field(default=(), compare=False)
    """For "set"."""


@dataclass(frozen=True, slots=True)
class RunHistory:
    """The actions on a run, oldest first."""

    actions: list[RunAction]
    has_dropped_steps: bool
    """A restart or `keep_steps` has dropped earlier steps, and any actions at them."""
    has_hidden_forms: bool
    """It leaves out forms or child runs that the caller may not read."""


async def read(client: Caller, id: WfRunId) -> pb.RunActionList:
    """Returns the actions on a run as one page."""
    found = pb.RunActionList()
    request = pb.ListRunActionsRequest(wf_run_id=id, limit=_PAGE, with_details=True, with_events=True)
    async for page in pages(client, "ListRunActions", request, pb.RunActionList):
        found.MergeFrom(page)
    _put_in_order(found)
    return found


async def add_children(client: Caller, found: pb.RunActionList, children: Iterable[WfRunId]) -> None:
    """Adds the actions on these children to those on their ancestor."""
    for child in children:
        try:
            found.MergeFrom(await read(client, child))
        except NotFound:
            continue  # It was deleted meanwhile.
        except PermissionDenied:
            found.has_hidden_forms = True
    _put_in_order(found)


def _put_in_order(found: pb.RunActionList) -> None:
    found.ClearField("bookmark")
    found.results.sort(key=lambda action: action.time.ToNanoseconds())


def history_of(found: pb.RunActionList) -> RunHistory:
    return RunHistory([described(each) for each in found.results], found.has_dropped_steps, found.has_hidden_forms)


def described(action: pb.RunAction) -> RunAction:
    kind, via = pb.RunAction.Kind.Name(action.kind).lower(), pb.RunAction.Via.Name(action.via).lower()
    time = action.time.ToDatetime(UTC)
    changes = tuple(ChangedValue(x.name, document_of(x.old_value), document_of(x.new_value)) for x in action.changes)
    texts = action.caller, action.user, action.reason, action.detail, via, action.via_id
    return RunAction(time, kind, *texts, wf_run_id_text(action.wf_run_id), changes)
