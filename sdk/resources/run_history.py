"""Who did what to a run, as `Run.history` returns it."""

from dataclasses import dataclass
from datetime import UTC, datetime
from typing import TYPE_CHECKING, Final

from konik.api.pb import run_actions_pb2 as pb
from konik.api.pb.ids_pb2 import WfRunId
from konik.sdk.resources.searches import pages

if TYPE_CHECKING:
    from konik.sdk.transport.interfaces import Caller

_PAGE: Final = 1_000


@dataclass(frozen=True, slots=True)
class RunAction:
    """One action on a run or on one of its forms. A string that is unknown or does not apply is empty."""

    time: datetime
    kind: str
    """Such as "started", "answered", "paused" or "rewound"."""
    caller: str
    """The authenticated caller that did or ordered it."""
    user: str
    """For an answer: the name that the caller gave."""
    reason: str
    detail: str
    """For display, such as a form's title or the new version."""
    via: str
    """One of "direct", "bulk_job", "schedule", "parent", "child", "switch_rule" and "migration_plan"."""
    via_id: str
    """The id of that bulk job, schedule, run or plan."""


@dataclass(frozen=True, slots=True)
class RunHistory:
    """The actions on a run, oldest first."""

    actions: list[RunAction]
    has_dropped_steps: bool
    """A restart or `keep_steps` has dropped earlier steps, and any actions at them."""
    has_hidden_forms: bool
    """It leaves out forms that the caller may not read."""


async def read(client: "Caller", id: WfRunId) -> pb.RunActionList:
    """Returns all pages as one."""
    found, request = pb.RunActionList(), pb.ListRunActionsRequest(wf_run_id=id, limit=_PAGE)
    async for page in pages(client, "ListRunActions", request, pb.RunActionList):
        found.MergeFrom(page)
    found.ClearField("bookmark")
    found.results.sort(key=lambda each: each.time.ToNanoseconds())
    return found


def history_of(found: pb.RunActionList) -> RunHistory:
    return RunHistory([described(each) for each in found.results], found.has_dropped_steps, found.has_hidden_forms)


def described(action: pb.RunAction) -> RunAction:
    kind, via = pb.RunAction.Kind.Name(action.kind).lower(), pb.RunAction.Via.Name(action.via).lower()
    time = action.time.ToDatetime(UTC)
    return RunAction(time, kind, action.caller, action.user, action.reason, action.detail, via, action.via_id)
