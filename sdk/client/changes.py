"""The change feed as users see it: changes, and the status of subscriptions."""

from collections.abc import Callable, Coroutine, Iterable
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta
from typing import Any, Final, Literal, get_args

from google.protobuf.empty_pb2 import Empty

from konik.api.pb import changes_pb2 as pb
from konik.api.pb.ids_pb2 import WfRunId
from konik.api.pb.output_topic_pb2 import MetadataOutputTopicRecord, OutputTopicRecord
from konik.api.pb.wf_run_pb2 import WfRun
from konik.sdk.client.machine_version import CHANGE_FEED, require_version
from konik.sdk.errors import WorkflowError
from konik.sdk.transport.interfaces import ApiClient

Kind = Literal[
    "wf_run",
    "task_run",
    "task_checkpoint",
    "user_task_run",
    "variable",
    "external_event",
    "correlated_event",
    "workflow_event",
    "definition",
    "deleted",
    "gap",
]

_NUMBERS: Final[dict[Kind, Any]] = {kind: pb.ChangeKind.Value(f"CHANGE_{kind.upper()}") for kind in get_args(Kind)}
KINDS: Final[dict[int, Kind]] = {number: kind for kind, number in _NUMBERS.items()}

_EPOCH: Final = datetime(1970, 1, 1, tzinfo=UTC)


class _Content:
    """What `Change` and `SyncChange` share."""

    def __init__(self, message: pb.Change, acknowledge: Callable[[], Coroutine[Any, Any, None]]) -> None:
        self._message, self._acknowledge = message, acknowledge

    def __repr__(self) -> str:
        return f"{type(self).__name__}(id={self.id!r}, kind={self.kind!r}, root_id={self.root_id!r})"

    @property
    def id(self) -> str:
        """The same in every delivery of this change, and different from that of every other change in the cluster."""
        return self._message.id

    @property
    def kind(self) -> Kind:
        """The field of `record` that is set, or `"definition"`, `"deleted"` or `"gap"`."""
        return KINDS[self._message.kind]

    @property
    def time(self) -> datetime:
        """When it happened, in cluster time. For a gap, the time of the last change that was dropped."""
        return _EPOCH + timedelta(milliseconds=self._message.time_ms)

    @property
    def root_id(self) -> str | None:
        """The id of its run, or of that run's topmost ancestor. None for a definition, a correlated event or a gap."""
        run = _run_of(self._message, self.kind)
        while run is not None and run.HasField("parent_wf_run_id"):
            run = run.parent_wf_run_id
        return None if run is None else run.id

    @property
    def record(self) -> OutputTopicRecord | None:
        """The object after the change, with masked values hidden. None for a definition, a deletion or a gap."""
        return self._message.record if self._message.HasField("record") else None

    @property
    def definition(self) -> MetadataOutputTopicRecord | None:
        """The definition that was registered or changed, if that is the kind."""
        return self._message.definition if self._message.HasField("definition") else None

    @property
    def deleted(self) -> WfRun | None:
        """The run that was deleted, if that is the kind. It has its ids, status and times, but no threads or values."""
        return self._message.deleted if self._message.HasField("deleted") else None


class Change(_Content):
    """One change of a subscription. `Client.changes` yields them."""

    async def ack(self) -> None:
        """Acknowledges this change and all that its iterator has yielded before it. The cluster then deletes them.

        Acknowledgements are sent in batches, and one that meets an outage is sent later. After a crash, the latest
        acknowledged changes can therefore arrive again. Raises NotFound or PermissionDenied.
        """
        await self._acknowledge()


class SyncChange(_Content):
    """One change of a subscription. `SyncClient.changes` yields them."""

    def __init__(self, change: Change, wait_for: Callable[[Coroutine[Any, Any, None]], None]) -> None:
        super().__init__(change._message, change._acknowledge)
        self._wait_for = wait_for

    def ack(self) -> None:
        """Acknowledges this change and all before it. See `Change.ack`."""
        self._wait_for(self._acknowledge())


def _run_of(change: pb.Change, kind: Kind) -> WfRunId | None:
    match kind:
        case "definition" | "correlated_event" | "gap":
            return None
        case "deleted":
            return change.deleted.id
        case "wf_run":
            return change.record.wf_run.id
        case "task_checkpoint":
            return change.record.task_checkpoint.id.task_run.wf_run_id
        case _:
            run: WfRunId = getattr(change.record, kind).id.wf_run_id
            return run


@dataclass(frozen=True)
class SubscriptionStatus:
    """A subscription, with its backlog in all partitions."""

    name: str
    created_at: datetime
    kinds: list[Kind]
    max_bytes: int
    """What it may store in each partition."""
    size_bytes: int
    waiting: int
    """The changes that are not acknowledged. Until they are, those from before a split count twice."""
    waiting_since: datetime | None
    """The time of the oldest of them."""
    has_gap: bool
    """Whether changes were dropped, and no reader has acknowledged the gap yet."""


async def require_feed(client: ApiClient) -> None:
    await require_version(client, "the change feed", needed=CHANGE_FEED)


async def subscribe(client: ApiClient, name: str, kinds: Iterable[Kind] | None, max_bytes: int | None) -> None:
    if max_bytes is not None and (type(max_bytes) is not int or not 0 < max_bytes < 2**64):
        raise WorkflowError(f"max_bytes is a positive number of bytes or None, not {max_bytes!r}")
    request = pb.PutSubscriptionRequest(
        name=name, kinds=None if kinds is None else kind_numbers(kinds), max_bytes=max_bytes
    )
    await require_feed(client)
    await client.call("PutSubscription", request, pb.Subscription)


def kind_numbers(kinds: Iterable[Kind]) -> list[pb.ChangeKind]:
    if isinstance(kinds, str):
        raise WorkflowError(f"kinds is a list; write kinds=[{kinds!r}]")
    chosen: list[Kind] = [kind for kind in kinds if kind != "gap"]
    choices = [kind for kind in _NUMBERS if kind != "gap"]
    if unknown := [kind for kind in chosen if kind not in choices]:
        raise WorkflowError(f"{unknown[0]!r} is not a kind of change; choose from {', '.join(choices)}")
    if not chosen:
        raise WorkflowError(f"kinds selects no change; pass None for all, or choose from {', '.join(choices)}")
    return [_NUMBERS[kind] for kind in chosen]


async def unsubscribe(client: ApiClient, name: str) -> None:
    await require_feed(client)
    await client.call("DeleteSubscription", pb.DeleteSubscriptionRequest(name=name), Empty)


async def summaries(client: ApiClient) -> list[pb.SubscriptionSummary]:
    await require_feed(client)
    return list((await client.call("ListSubscriptions", Empty(), pb.SubscriptionList)).results)


async def statuses(client: ApiClient) -> list[SubscriptionStatus]:
    return [
        SubscriptionStatus(
            name=each.subscription.name,
            created_at=each.subscription.created_at.ToDatetime(UTC),
            kinds=[KINDS[kind] for kind in each.subscription.kinds],
            max_bytes=each.subscription.max_bytes,
            size_bytes=each.size_bytes,
            waiting=each.waiting,
            waiting_since=each.waiting_since.ToDatetime(UTC) if each.waiting else None,
            has_gap=each.has_gap,
        )
        for each in await summaries(client)
    ]
